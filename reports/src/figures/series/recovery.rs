//! The effects of each fault: elections, shrunken ISRs and failures, and the times until the partition had a leader, an
//! acknowledgement and a full ISR again.

use tribunal_contract::{SortedMap, SortedSet};

use super::availability::Availability;
use super::blame::{Election, Suspects};
use super::elections::elections;
use crate::Scope;
use crate::figures::data::Data;
use crate::figures::operations::{is_internal, topic_of};
use crate::figures::replicas::{IsrChange, LeaderStart};
use crate::figures::statistics::Mean;
use crate::figures::totals::Tenures;
use crate::files::run::FaultRecord;

/// An election within this time after a fault's end and a broker's session timeout, in seconds, can count as its effect.
const BLAME_S: f64 = 5.0;

/// The effects of faults.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Recovery {
    /// The recovery of each partition whose leader changed because of a fault.
    pub rows: Vec<RecoveryRow>,
    /// The effects of each fault, in the order of [`Data::faults`].
    pub effects: Vec<Effect>,
}

/// The recovery of a partition after a fault. Its lengths are seconds since `began_s`.
#[derive(Clone, Debug, PartialEq)]
pub struct RecoveryRow {
    /// The index of the fault in [`Data::faults`].
    pub fault: usize,
    /// When the fault began, or for a series of restarts the one that has caused this election.
    pub began_s: f64,
    /// Whether the partition has lost its leader. Otherwise it is new, or an operator has asked for the change.
    pub is_failover: bool,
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

    /// The mean time in seconds from a fault to the next leader, over the failovers of a topic or of all the user's topics.
    /// `None` without any.
    pub(crate) fn failover_s(&self, scope: &Scope) -> Option<f64> {
        let is_counted = |row: &&RecoveryRow| scope.has_partition(&row.partition) && !is_internal(&row.partition);
        let failovers = self.rows.iter().filter(|row| row.is_failover).filter(is_counted);
        Mean::of(failovers.map(|row| row.leader_s)).map(|mean| mean.mean)
    }
}

/// The end of a fault. A fault without length ends when it begins.
fn end_of(fault: &FaultRecord) -> f64 {
    fault.ended_s.unwrap_or(fault.began_s)
}

/// The strikes of a run's faults. A broker that has returned may be fenced only when its old session ends.
fn suspects(data: &Data) -> Suspects<'_> {
    let voters = data.brokers().filter(|node| node.controller).map(|node| node.name.as_str()).collect();
    let session = data.conditions.timeouts.iter().find(|(_, name, _)| name == "broker.session.timeout.ms");
    let session_s = session.map_or(0.0, |(_, _, millis)| *millis as f64 / 1e3);
    Suspects::new(&data.faults, voters, session_s + BLAME_S)
}

/// A row for the first election that each strike has caused in each partition. Elections of the warm-up do not count.
fn rows(data: &Data) -> Vec<RecoveryRow> {
    let brokers = SortedMap::from_iter(data.brokers().map(|node| (node.id, node.name.as_str())));
    let (suspects, ends) = (suspects(data), Ends::of(data));
    let elections = elections(data);
    let mut leaders = SortedMap::<&str, u32>::new();
    let mut counted = SortedSet::<(usize, &str)>::new();
    let mut rows = Vec::new();
    for start in &elections {
        let before = leaders.insert(&start.partition, start.broker);
        let election = Election {
            time_s: start.time_s,
            old_leader: before.and_then(|id| brokers.get(&id).copied()),
            new_leader: brokers.get(&start.broker).copied().unwrap_or_default(),
        };
        let Some(cause) = suspects.cause(&election) else { continue };
        if start.time_s < 0.0 || !counted.insert((cause, &start.partition)) {
            continue;
        }
        let strike = &suspects.strikes[cause];
        rows.push(RecoveryRow {
            fault: strike.fault,
            began_s: strike.began_s,
            is_failover: before.is_some() && !strike.moves_leadership(),
            partition: start.partition.clone(),
            before,
            leader: start.broker,
            epoch: start.epoch,
            leader_s: start.time_s - strike.began_s,
            acknowledged_s: ends.first_acknowledgement(start).map(|at| at - strike.began_s),
            full_isr_s: ends.full_isr(start).map(|at| at - strike.began_s),
        });
    }
    rows
}

/// What ends the recoveries of partitions.
struct Ends<'d> {
    /// By partition.
    tenures: SortedMap<&'d str, &'d Tenures>,
    /// By partition.
    isr: std::collections::BTreeMap<&'d str, Vec<&'d IsrChange>>,
    /// The replication factor of each topic.
    replication: SortedMap<&'d str, u32>,
}

impl<'d> Ends<'d> {
    fn of(data: &'d Data) -> Ends<'d> {
        let partitions = data.totals.labels.partitions.names().iter().zip(&data.totals.writes.partitions);
        Ends {
            tenures: partitions.map(|(name, writes)| (&name[..], &writes.tenures)).collect(),
            isr: data.replicas.isr_by_partition(),
            replication: data.run.topics.iter().map(|topic| (topic.name.as_str(), topic.replication)).collect(),
        }
    }

    /// The time of the first acknowledgement of a send to the partition by this leader or a later one.
    fn first_acknowledgement(&self, start: &LeaderStart) -> Option<f64> {
        self.tenures.get(start.partition.as_str())?.first_acknowledgement_since(start.time_s)
    }

    /// The first time since the start of this leader at which every replica was in sync.
    fn full_isr(&self, start: &LeaderStart) -> Option<f64> {
        let replication = *self.replication.get(topic_of(&start.partition))?;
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
