//! Replicas that stop just after DeleteRecords. A log start becomes durable within milliseconds, so faults that are drawn
//! separately seldom strike before it has, or right after the answer.

use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_language::{Action, Condition, Fault, Scenario, ScenarioFault, Target, Trigger};

use super::commit_steps::stop;
use super::draws::Draws;

/// The percentage of the scenarios with DeleteRecords that get such stops.
const INTERRUPTED: u64 = 70;
/// The leader has moved its log start, or has answered.
const STEPS: [ObsKind; 2] = [ObsKind::RecordsDeleted, ObsKind::DeletionAcknowledged];

/// Stops replicas of the partition of the first DeleteRecords, once or twice, if the seed draws that.
pub(super) fn interrupt(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "deletions");
    let first = scenario.faults.iter().find_map(|fault| match fault {
        ScenarioFault::Once(Fault { action: Action::DeleteRecords(what), .. }) => Some(what.partition.clone()),
        _ => None,
    });
    let Some(partition) = first.filter(|_| draws.percent(INTERRUPTED)) else { return };
    for _ in 0..=draws.below(2) {
        let trigger = Trigger::When(Condition::Observed { event: draws.pick(&STEPS), of: None, count: 1 });
        let after = Span::from_millis(draws.pick(&[0, 0, 2, 10, 300]));
        let target = match draws.below(4) {
            0 => Target::Follower(partition.clone()),
            1 => Target::Isr(partition.clone()),
            _ => Target::Subject,
        };
        // A short stop ends before another replica is elected.
        let untimed = stop(target, Span::from_millis(draws.pick(&[50, 700, 3_000])), draws);
        scenario.faults.push(ScenarioFault::Once(Fault { trigger, after, ..untimed }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::space::draw;

    #[test]
    fn drawn_faults_strike_at_steps_of_deletions() {
        let waits = |fault: &ScenarioFault| {
            let ScenarioFault::Once(Fault { trigger: Trigger::When(condition), .. }) = fault else { return false };
            matches!(condition, Condition::Observed { event, .. } if STEPS.contains(event))
        };
        let with = (0..500).filter(|seed| draw(*seed, "drawn").faults.iter().any(waits)).count();
        assert!((10..60).contains(&with), "{with} of 500");
    }
}
