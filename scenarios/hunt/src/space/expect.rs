//! The expectations of a scenario.

use tribunal_contract::Span;
use tribunal_language::{Eventually, Expect, Milestone, Scenario};
use tribunal_model::Excuse;

/// The time in which a group must read everything, unless its application is slow.
pub(super) const GROUP_WITHIN: Span = Span::from_secs(60);

/// The expectations of every drawn scenario. Nothing is allowed by configuration: see [`accept_excuses`].
pub(super) fn expect() -> Expect {
    let eventually = Eventually {
        produce_within: Span::from_secs(20),
        consume_within: Span::from_secs(20),
        group_within: GROUP_WITHIN,
        in_sync_within: Some(Span::from_secs(60)),
        after: Milestone::Heal,
    };
    Expect { eventually, ..Expect::default() }
}

/// A hunt looks for what Kafka would not do, so it accepts every anomaly whose cause is observed.
pub(super) fn accept_excuses(mut scenario: Scenario) -> Scenario {
    let is_needed = |rule: &Excuse| !rule.is_standing() && !Excuse::OF_SKIPS.contains(rule);
    scenario.expect.excuses = Some(Excuse::ALL.iter().copied().filter(is_needed).collect());
    scenario
}
