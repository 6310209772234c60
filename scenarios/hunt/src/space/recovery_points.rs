//! Recovery points that rot just before their broker loses its power. Drawn separately, the two would seldom meet.

use tribunal_language::{Action, Corrupt, Corruption, Fault, Power, Scenario, ScenarioFault, Target, Trigger};

use super::draws::Draws;
use super::{FIRST_FAULT, SMALL_SEGMENT};

/// The percentage of the scenarios with small segments and a late loss of power that get such rot.
const ROTTEN: u64 = 50;

/// Lets the points of a broker rot before the last loss of power that names its broker, if the seed draws that.
pub(super) fn rot(seed: u64, scenario: &mut Scenario) {
    if scenario.cluster.segment_bytes > SMALL_SEGMENT || !Draws::new(seed, "recovery points").percent(ROTTEN) {
        return;
    }
    let rot_before = |(index, fault): (usize, &ScenarioFault)| {
        let ScenarioFault::Once(fault @ Fault { action: Action::Crash(what), .. }) = fault else { return None };
        // The first point is written some seconds after the start.
        let is_late = matches!(fault.trigger, Trigger::At(at) if at > FIRST_FAULT.times(3));
        let is_named = matches!(what.broker, Target::Broker(_) | Target::Leader(_) | Target::Controller);
        let action = Action::Corrupt(Corrupt { broker: what.broker.clone(), how: Corruption::RecoveryPoint });
        (what.power == Power::Lost && is_late && is_named)
            .then(|| (index, Fault { action, lasts: None, ..fault.clone() }))
    };
    if let Some((index, fault)) = scenario.faults.iter().enumerate().rev().find_map(rot_before) {
        scenario.faults.insert(index, ScenarioFault::Once(fault));
    }
}
