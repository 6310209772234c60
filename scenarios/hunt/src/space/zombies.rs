//! Old machines that run on beside those that have replaced them.

use tribunal_language::{Action, DiskLoss, Fault, Scenario, ScenarioFault};

use super::draws::Draws;

/// The percentage of the lost disks whose machine was only frozen.
const FROZEN: u64 = 50;

/// Lets some of the brokers that return with another disk leave a zombie behind.
pub(super) fn add(seed: u64, scenario: &mut Scenario) {
    let mut draws = Draws::new(seed, "zombies");
    for fault in &mut scenario.faults {
        if let ScenarioFault::Once(Fault { action: Action::Crash(what), lasts: Some(_), .. }) = fault {
            what.zombie = what.disk != DiskLoss::Kept && draws.percent(FROZEN);
        }
    }
}
