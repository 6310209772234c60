//! Static members (KIP-345) that join while their group rebalances. Faults that are drawn one by one seldom meet that moment.

use tribunal_contract::Span;
use tribunal_language::{Action, After, Crash, Fault, Group, SlowLink, SpanRange, Target, Trigger};

use super::dice::Dice;

/// The percentage of these groups in which two processes have the same instance id. In the others one member restarts.
const TWINS: u64 = 35;

/// The time from the start of one member to that of the next, in milliseconds. Each start begins a rebalance.
const APART: u64 = 800;

/// Makes the members of a group of the classic protocol static, and returns the faults that they meet.
pub(super) fn amid_rebalance(group: &mut Group, dice: &mut Dice) -> Vec<Fault> {
    let last = 1 + dice.below(2);
    (group.fixed, group.members, group.session_timeout) = (true, last as u32 + 1, Span::from_secs(2));
    if dice.percent(TWINS) {
        (group.instances, group.start_apart) = (Some(last as u32), Span::ZERO);
        return Vec::new();
    }
    (group.instances, group.start_apart) = (None, Span::from_millis(APART));
    let member = |number: u64| Target::Member(group.group.clone(), number as u32);
    let fault = |after: u64, action| Fault {
        trigger: Trigger::At(Span::from_millis(APART * last + after)),
        after: Span::ZERO,
        action,
        line: 0,
    };
    // The first member leads the group, so the generation waits long for its assignment.
    let latency = SpanRange { min: Span::from_millis(150), max: Span::from_millis(300) };
    let what = SlowLink { between: [member(0), Target::All], latency, bandwidth: None };
    let slow = fault(0, Action::SlowLink { what, lasts: Span::from_millis(2_500) });
    let first = 400 + dice.below(400);
    let restarts = (0..3).map(|n| {
        let what = Crash { broker: member(last), ..Crash::default() };
        fault(first + n * 350, Action::Crash { what, restart: After::Span(Span::from_millis(50)) })
    });
    std::iter::once(slow).chain(restarts).collect()
}
