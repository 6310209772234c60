//! Controller quorums other than an odd number of the first brokers.

use tribunal_language::{Action, Scenario, ScenarioFault, Target};

use super::draws::Draws;

/// The percentage of scenarios that get one.
const OTHER_QUORUM: u64 = 20;

pub(super) fn draw(seed: u64, scenario: &mut Scenario) {
    let (draws, cluster) = (&mut Draws::new(seed, "topology"), &mut scenario.cluster);
    if !draws.percent(OTHER_QUORUM) {
        return;
    }
    // No further broker votes, because the scenario may decommission it.
    let (combined, dedicated) =
        draws.pick(&[(0, 1), (0, 2), (0, 3), (0, 3), (0, 3), (0, 4), (0, 5), (1, 2), (2, 0), (3, 1)]);
    cluster.controllers = cluster.controllers.min(combined);
    cluster.dedicated_controllers = Some(dedicated).filter(|dedicated| *dedicated > 0);
    if dedicated > 0 && draws.percent(30) {
        cluster.controller_racks = cluster.racks.first().map(|rack| vec![rack.clone()]);
    }
    for fault in &mut scenario.faults {
        let ScenarioFault::Once(fault) = fault else { continue };
        let fits = matches!(
            fault.action,
            Action::Crash(_)
                | Action::Disk(_)
                | Action::Pause(_)
                | Action::RestartLoop(_)
                | Action::Shutdown(_)
                | Action::StallDisk(_)
        );
        for target in
            fault.action.targets_mut().into_iter().filter(|target| fits && matches!(target, Target::Broker(_)))
        {
            match draws.pick(&[0, 1, 2, 3, 4, 5]) {
                0 if cluster.voters() > 1 => *target = Target::Standby,
                1 => *target = Target::Voter(cluster.voters()),
                _ => {}
            }
        }
    }
}
