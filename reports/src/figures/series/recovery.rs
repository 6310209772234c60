//! The effects of each fault: elections, shrunken ISRs and failures, and the times until the partition had a leader, an
//! acknowledgement and a full ISR again.

use tribunal_contract::{SortedMap, SortedSet};

use super::availability::Availability;
use crate::figures::data::Data;
use crate::figures::replicas::{IsrChange, LeaderStart};
use crate::figures::totals::PartitionWrites;
use crate::files::run::FaultRecord;

/// An election within this time after a fault's beginning or end, in seconds, counts as its effect.
const BLAME_S: f64 = 5.0;

/// The effects of faults.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Recovery {
    /// The recovery of each partition whose leader changed because of a fault.
    pub rows: Vec<RecoveryRow>,
    /// The effects of each fault, in the order of [`Data::faults`].
    pub effects: Vec<Effect>,
}

/// The recovery of a partition after a fault. Times are seconds since the beginning of the fault.
#[derive(Clone, Debug, PartialEq)]
pub struct RecoveryRow {
    /// The index of the fault in [`Data::faults`].
    pub fault: usize,
    /// The partition.
    pub partition: String,
    /// The broker that led before, if any.
    pub before: Option<u32>,
    /// The broker that leads now.
    pub leader: u32,
    /// The leader epoch.
    pub epoch: i32,
    /// The time until the partition had a leader.
    pub leader_s: f64,
    /// The time until the new leader acknowledged a send. `None` if it did not.
    pub acknowledged_s: Option<f64>,
    /// The time until every replica was in sync again. `None` if that was not seen.
    pub full_isr_s: Option<f64>,
}

/// The effects of a fault while it lasted and shortly after.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Effect {
    /// The number of elections attributed to it.
    pub elections: usize,
    /// The number of times an ISR shrank while it lasted.
    pub isr_shrinks: usize,
    /// The number of sends due while it lasted that failed.
    pub failed: usize,
    /// The number of sends due while it lasted whose outcome is unknown.
    pub unknown: usize,
    /// The largest latency of a send due while it lasted, in milliseconds. 0 without such a send.
    pub slowest_ms: f64,
    /// The sum over partitions of their unavailable time because of the fault, until they were back, in seconds.
    pub unavailable_s: f64,
}

impl Recovery {
    pub(super) fn of(data: &Data, availability: &Availability) -> Recovery {
        let rows = rows(data);
        let shrinks_s = isr_shrinks_s(data);
        let mut effects = Vec::from_iter(data.faults.iter().map(|fault| effect(data, availability, &shrinks_s, fault)));
        for row in &rows {
            effects[row.fault].elections += 1;
        }
        Recovery { rows, effects }
    }
}

/// The end of a fault. A fault without length ends when it begins.
fn end_of(fault: &FaultRecord) -> f64 {
    fault.ended_s.unwrap_or(fault.began_s)
}

/// The kinds of faults that can take a leader away, and those that move leadership without harming a broker.
const STOPS: [&str; 6] = ["crash", "partition", "pause", "restart_loop", "rolling_restart", "shutdown"];
const MOVES: [&str; 2] = ["elect", "reassign"];

/// The fault that an election is attributed to, among those that began before it and did not end long before it.
///
/// Those that stopped the old leader or moved leadership come first, and then the others that struck that leader. Among them,
/// the one that lasted closest to the election decides, and then the earliest. Without any of them, it is the newest fault.
fn blamed(faults: &[FaultRecord], start: &LeaderStart, old_leader: Option<&String>) -> Option<usize> {
    let is_recent = |fault: &FaultRecord| {
        fault.happened() && fault.began_s <= start.time_s && start.time_s <= end_of(fault) + BLAME_S
    };
    let recent = Vec::from_iter((0..faults.len()).filter(|&index| is_recent(&faults[index])));
    let struck_leader = |fault: &FaultRecord| old_leader.is_some_and(|name| fault.nodes.contains(name));
    let took_leadership = |fault: &FaultRecord| {
        let kind = fault.kind.as_str();
        MOVES.contains(&kind) || (STOPS.contains(&kind) && struck_leader(fault))
    };
    let since_end_s = |index: usize| (start.time_s - end_of(&faults[index])).max(0.0);
    let closest = |is_suspect: &dyn Fn(&FaultRecord) -> bool| {
        let suspects = recent.iter().copied().filter(|&index| is_suspect(&faults[index]));
        suspects.min_by(|&a, &b| since_end_s(a).total_cmp(&since_end_s(b)))
    };
    let newest = recent.last().copied();
    closest(&took_leadership).or_else(|| closest(&struck_leader)).or(newest)
}

/// A row for the first election that each fault has caused in each partition. Elections of the warm-up do not count.
fn rows(data: &Data) -> Vec<RecoveryRow> {
    let brokers = SortedMap::from_iter(data.brokers().map(|node| (node.id, &node.name)));
    let ends = Ends::of(data);
    let mut leaders = SortedMap::<&str, u32>::new();
    let mut counted = SortedSet::<(usize, &str)>::new();
    let mut rows = Vec::new();
    for start in &data.replicas.leader_starts {
        let before = leaders.insert(&start.partition, start.broker);
        if start.time_s < 0.0 {
            continue;
        }
        let old_leader = before.and_then(|id| brokers.get(&id).copied());
        let Some(fault) = blamed(&data.faults, start, old_leader) else { continue };
        if !counted.insert((fault, &start.partition)) {
            continue;
        }
        let began_s = data.faults[fault].began_s;
        rows.push(RecoveryRow {
            fault,
            partition: start.partition.clone(),
            before,
            leader: start.broker,
            epoch: start.epoch,
            leader_s: start.time_s - began_s,
            acknowledged_s: ends.first_acknowledgement(start).map(|at| at - began_s),
            full_isr_s: ends.full_isr(start).map(|at| at - began_s),
        });
    }
    rows
}

/// What ends the recoveries of partitions.
struct Ends<'d> {
    /// By partition.
    writes: SortedMap<&'d str, &'d PartitionWrites>,
    /// By partition.
    isr: std::collections::BTreeMap<&'d str, Vec<&'d IsrChange>>,
    /// The replication factor of each topic.
    replication: SortedMap<&'d str, u32>,
}

impl<'d> Ends<'d> {
    fn of(data: &'d Data) -> Ends<'d> {
        let partitions = data.totals.labels.partitions.names().iter().zip(&data.totals.writes.partitions);
        Ends {
            writes: partitions.map(|(name, writes)| (&name[..], writes)).collect(),
            isr: data.replicas.isr_by_partition(),
            replication: data.run.topics.iter().map(|topic| (topic.name.as_str(), topic.replication)).collect(),
        }
    }

    /// The time of the first acknowledgement of a send to the partition since the start of this leader.
    fn first_acknowledgement(&self, start: &LeaderStart) -> Option<f64> {
        self.writes.get(start.partition.as_str())?.first_acknowledgement_since(start.time_s)
    }

    /// The first time since the start of this leader at which every replica was in sync.
    fn full_isr(&self, start: &LeaderStart) -> Option<f64> {
        let topic = start.partition.rsplit_once('/').map_or("", |(topic, _)| topic);
        let replication = *self.replication.get(topic)?;
        let changes = self.isr.get(start.partition.as_str())?;
        let at_start = changes.iter().take_while(|change| change.time_s <= start.time_s).last();
        if at_start.is_some_and(|change| change.size == replication) {
            return Some(start.time_s);
        }
        let is_full_again = |change: &&&IsrChange| change.time_s >= start.time_s && change.size == replication;
        changes.iter().find(is_full_again).map(|change| change.time_s)
    }
}

/// The time of each change that has made an ISR smaller.
fn isr_shrinks_s(data: &Data) -> Vec<f64> {
    let mut sizes = SortedMap::<&str, u32>::new();
    let mut times_s = Vec::new();
    for change in &data.replicas.isr {
        let previous = sizes.insert(&change.partition, change.size);
        if previous.is_some_and(|previous| previous > change.size) {
            times_s.push(change.time_s);
        }
    }
    times_s
}

/// The effects of one fault on ISRs, sends and availability, without its elections. `shrinks_s` are the times of all shrinks
/// of ISRs.
fn effect(data: &Data, availability: &Availability, shrinks_s: &[f64], fault: &FaultRecord) -> Effect {
    let (began_s, ended_s) = (fault.began_s, end_of(fault));
    let sends = data.totals.writes.during_fault(began_s, ended_s);
    let mut effect = Effect {
        isr_shrinks: shrinks_s.iter().filter(|time_s| (began_s..=ended_s).contains(time_s)).count(),
        failed: sends.failed,
        unknown: sends.unknown,
        slowest_ms: sends.slowest_ms,
        ..Effect::default()
    };
    // A window counts from the fault's beginning to its own end, which may be after the fault's.
    for window in availability.windows.iter().filter(|window| window.start_s <= ended_s && window.end_s >= began_s) {
        effect.unavailable_s += window.end_s - window.start_s.max(began_s);
    }
    effect
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_election_belongs_to_the_fault_that_took_the_old_leader_away() {
        let of = |faults: &[(&str, &str, f64, f64)]| {
            let record = |&(kind, node, began_s, ended_s): &(&str, &str, f64, f64)| FaultRecord {
                fault: 0,
                kind: kind.into(),
                began_s,
                ended_s: Some(ended_s),
                nodes: vec![node.into()],
                spared: Vec::new(),
                text: String::new(),
            };
            let start = LeaderStart { time_s: 5.0, partition: "t/0".into(), broker: 2, epoch: 1 };
            blamed(&Vec::from_iter(faults.iter().map(record)), &start, Some(&"b1".to_owned()))
        };
        let cut = ("partition", "b1", 3.0, 9.0);
        assert_eq!(of(&[cut, ("shutdown", "b3", 4.0, 8.0)]), Some(0));
        assert_eq!(of(&[cut, ("pause", "b1", 4.5, 4.6)]), Some(0));
        assert_eq!(of(&[("slow_link", "b1", 0.0, 9.0), ("pause", "b1", 1.0, 1.1), cut]), Some(2));
        assert_eq!(of(&[("crash", "b1", 1.0, 2.0), ("elect", "", 4.9, 4.9)]), Some(1));
        assert_eq!(of(&[("disk", "b1", 3.0, 9.0), ("pause", "b3", 4.0, 4.1)]), Some(0));
        assert_eq!(of(&[("pause", "b4", 3.0, 9.0), ("pause", "b3", 4.0, 4.1)]), Some(1));
    }
}
