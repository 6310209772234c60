//! Whether the controllers had a majority at a time.

use tribunal_contract::{NodeId, Time};
use tribunal_language::Action;

use crate::finished_run::FinishedRun;

impl FinishedRun<'_> {
    /// Why no voter of the controller quorum can reach a majority just after `at`. `None` if one can.
    pub(crate) fn lost_quorum(&self, at: Time) -> Option<String> {
        let active_faults = Vec::from_iter(self.faults.iter().filter(|fault| fault.is_active_at(at)));
        let is_paused = |node: NodeId| {
            let mut pauses = active_faults.iter().filter(|fault| matches!(self.action(fault), Action::Pause(_)));
            pauses.any(|pause| pause.nodes.contains(&node))
        };
        let are_linked = |a: NodeId, b: NodeId| !active_faults.iter().any(|fault| fault.cuts_between(a, b));

        let voters = Vec::from_iter(self.plan.cluster.controller_ids().map(NodeId));
        let running = Vec::from_iter(voters.iter().filter(|node| self.events.is_up(**node, at) && !is_paused(**node)));
        let is_majority = |count: usize| 2 * count > voters.len();
        let reachable_from = |node: NodeId| running.iter().filter(|other| are_linked(node, ***other)).count();
        if running.iter().any(|node| is_majority(reachable_from(**node))) {
            return None;
        }

        let all = voters.len();
        Some(if all == 1 {
            "the only controller is down".to_owned()
        } else if is_majority(running.len()) {
            format!("none of the {all} controllers reaches a majority")
        } else {
            format!("{} of {all} controllers are down", all - running.len())
        })
    }
}
