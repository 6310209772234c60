//! The earlier observations that a wrong act contradicts: the generation that a late commit ignores, the marker of a record
//! that must not be read.

use tribunal_common::{ClientObs, Obs, TopicIdPartition, TransactionState};
use tribunal_contract::{NodeId, Time};
use tribunal_model::{Property, Violation};
use tribunal_protocol::Str;

/// The observations before an act.
#[derive(Clone, Copy)]
struct Earlier<'a>(&'a [(Time, NodeId, Obs)]);

/// The places in `record` of the evidence against the observation at `act`, which has shown the violation.
pub(super) fn against(violation: &Violation, record: &[(Time, NodeId, Obs)], act: usize) -> Vec<usize> {
    let Some((_, actor, obs)) = record.get(act) else { return Vec::new() };
    let earlier = Earlier(&record[..act]);
    let found = match obs {
        Obs::OffsetCommitted { group, generation, .. } => {
            vec![earlier.generation(group, Some(*generation)), earlier.generation(group, None)]
        }
        Obs::OffsetsExpired { group, .. } => vec![earlier.generation(group, None)],
        Obs::Client(ClientObs::PartitionsAssigned { group, partitions, .. }) => {
            vec![earlier.other_owner(*actor, group, partitions), earlier.generation(group, None)]
        }
        Obs::Client(ClientObs::OffsetFetched { group, topic, partition, offset, .. }) => {
            earlier.commits((group, topic, partition), *offset)
        }
        Obs::Client(ClientObs::Polled { partition, offset, .. }) => earlier.transaction_at(*partition, *offset),
        Obs::Client(ClientObs::TransactionEnded { .. }) => {
            violation.partition.map(|partition| earlier.first_sent(*actor, partition)).unwrap_or_default()
        }
        Obs::TransactionMarked { partition, producer, .. } | Obs::TransactionWritten { partition, producer, .. } => {
            let (partition, id) = (*partition, producer.0);
            vec![
                earlier.last(|_, obs| writer(obs, partition).is_some_and(|(by, _)| by == id)),
                earlier.last(|_, obs| is_marker(obs, partition, id)),
                earlier.last(|_, obs| is_decision(obs, id)),
            ]
        }
        Obs::LogCleaned { log, .. } => vec![earlier.high_watermark(*actor, *log)],
        Obs::Appended { log, .. } if violation.property == Property::HighWatermarkNotBelowStart => {
            let start =
                earlier.last(|by, obs| by == *actor && matches!(obs, Obs::LogStart { log: of, .. } if of == log));
            vec![earlier.high_watermark(*actor, *log), start]
        }
        Obs::PartitionCommitted { state, .. } if violation.property == Property::IsrJoinedByActive => {
            vec![earlier.last(|by, obs| match obs {
                Obs::BrokerFenced { broker, .. } | Obs::ControlledShutdown { broker, .. } => {
                    by == *actor && state.isr.contains(broker)
                }
                _ => false,
            })]
        }
        _ => Vec::new(),
    };
    found.into_iter().flatten().collect()
}

impl Earlier<'_> {
    fn last(self, is: impl Fn(NodeId, &Obs) -> bool) -> Option<usize> {
        self.0.iter().rposition(|(_, node, obs)| is(*node, obs))
    }

    fn first_after(self, place: usize, is: impl Fn(&Obs) -> bool) -> Option<usize> {
        self.0[place..].iter().position(|(_, _, obs)| is(obs)).map(|later| place + later)
    }

    fn high_watermark(self, node: NodeId, log: TopicIdPartition) -> Option<usize> {
        self.last(|by, obs| by == node && matches!(obs, Obs::HighWatermark { partition, .. } if *partition == log))
    }

    /// The start of a generation of a group, or of its newest one.
    fn generation(self, of: &Str, number: Option<i32>) -> Option<usize> {
        self.last(|_, obs| match obs {
            Obs::GenerationStarted { group, generation, .. } => group == of && number.is_none_or(|n| n == *generation),
            _ => false,
        })
    }

    /// The last time that another member took one of these partitions.
    fn other_owner(self, member: NodeId, of: &Str, taken: &[(Str, i32)]) -> Option<usize> {
        self.last(|by, obs| match obs {
            Obs::Client(ClientObs::PartitionsAssigned { group, partitions, .. }) => {
                by != member && group == of && partitions.iter().any(|partition| taken.contains(partition))
            }
            _ => false,
        })
    }

    /// The last plain commit of a group for a partition, and the transaction that has `given`, with its decision.
    fn commits(self, of: (&Str, &Str, &i32), given: i64) -> Vec<Option<usize>> {
        let mut found = vec![self.last(|_, obs| match obs {
            Obs::OffsetCommitted { group, topic, partition, .. } => (group, topic, partition) == of,
            _ => false,
        })];
        for (place, (_, _, obs)) in self.0.iter().enumerate().rev() {
            if let Obs::TransactionalOffset { group, topic, partition, offset, producer_id } = obs
                && ((group, topic, partition), *offset) == (of, given)
            {
                found.extend([Some(place), self.first_after(place, |obs| is_decision(obs, *producer_id))]);
                break;
            }
        }
        found
    }

    /// The write of a transaction's record, and the decision and the marker that followed.
    fn transaction_at(self, partition: TopicIdPartition, offset: i64) -> Vec<Option<usize>> {
        for (place, (_, _, obs)) in self.0.iter().enumerate().rev() {
            if let Some((id, _)) =
                writer(obs, partition).filter(|(_, (first, last))| (*first..=*last).contains(&offset))
            {
                let marker = self.first_after(place, |obs| is_marker(obs, partition, id));
                return vec![Some(place), self.first_after(place, |obs| is_decision(obs, id)), marker];
            }
        }
        Vec::new()
    }

    /// The same for the first record of a producer's last transaction in a partition.
    fn first_sent(self, producer: NodeId, to: TopicIdPartition) -> Vec<Option<usize>> {
        let begun =
            self.last(|by, obs| by == producer && matches!(obs, Obs::Client(ClientObs::TransactionBegun { .. })));
        let offset = self.0[begun.unwrap_or(0)..].iter().find_map(|(_, by, obs)| match obs {
            Obs::Client(ClientObs::Acknowledged { partition, offset, .. }) if (*by, *partition) == (producer, to) => {
                Some(*offset)
            }
            _ => None,
        });
        offset.map(|offset| self.transaction_at(to, offset)).unwrap_or_default()
    }
}

/// The producer id and the first and last offset, if a transaction writes to this partition.
fn writer(obs: &Obs, to: TopicIdPartition) -> Option<(i64, (i64, i64))> {
    let Obs::TransactionWritten { partition, producer, offsets, .. } = obs else { return None };
    (*partition == to).then_some((producer.0, *offsets))
}

fn is_marker(obs: &Obs, to: TopicIdPartition, id: i64) -> bool {
    matches!(obs, Obs::TransactionMarked { partition, producer, .. } if (*partition, producer.0) == (to, id))
}

fn is_decision(obs: &Obs, id: i64) -> bool {
    use TransactionState::{Aborting, Committing};
    matches!(obs, Obs::TransactionMoved { producer, state: Aborting | Committing, .. } if producer.0 == id)
}
