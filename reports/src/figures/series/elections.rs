//! The elections of partition leaders, including those of a broker that never learned of its election.

use std::collections::BTreeMap;

use tribunal_contract::StableSort;

use crate::figures::cluster_records::ClusterChange;
use crate::figures::data::Data;
use crate::figures::replicas::LeaderStart;

/// All elections in the order of time. Each has the time at which its leader started, or the controller's if it never did.
pub(crate) fn elections(data: &Data) -> Vec<LeaderStart> {
    let mut starts = BTreeMap::<&str, Vec<&LeaderStart>>::new();
    for start in &data.replicas.leader_starts {
        starts.entry(&start.partition).or_default().push(start);
    }
    let mut all = data.replicas.leader_starts.clone();
    for (partition, decisions) in decisions_of_controller(data) {
        let starts = starts.get(partition).map_or(&[][..], Vec::as_slice);
        for (index, decision) in decisions.iter().enumerate() {
            // A broker may learn of several changes at once, and so start in a later epoch of its term.
            let term = decision.epoch..decisions.get(index + 1).map_or(i32::MAX, |next| next.epoch);
            let has_started = starts.iter().any(|start| term.contains(&start.epoch));
            // Each partition gets its first leader when it is created, which is no election.
            if !has_started && index > 0 {
                all.push(decision.clone());
            }
        }
    }
    all.stable_sort_by(|a, b| a.time_s.total_cmp(&b.time_s));
    all
}

/// For each partition, the states in which the controller has named a leader that the state before did not have.
fn decisions_of_controller(data: &Data) -> BTreeMap<&str, Vec<LeaderStart>> {
    let mut leaders = BTreeMap::new();
    let mut decisions = BTreeMap::<&str, Vec<LeaderStart>>::new();
    for record in &data.changes {
        let ClusterChange::Partition { partition, state } = &record.change else { continue };
        let leader = state.leader.and_then(|id| u32::try_from(id).ok());
        let previous = leaders.insert(partition, leader).flatten();
        if let Some(broker) = leader
            && leader != previous
        {
            let decision =
                LeaderStart { time_s: record.time_s, partition: partition.clone(), broker, epoch: state.epoch };
            decisions.entry(partition).or_default().push(decision);
        }
    }
    decisions
}
