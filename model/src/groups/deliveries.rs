//! group-skipped: the acknowledged records that a group never processed, each with the event that made it skip them.

use std::collections::VecDeque;

use tribunal_common::{ClientObs, Obs, TopicIdPartition, TransactionOutcome};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, SortedSet, Time};
use tribunal_protocol::{Str, Uuid};

use super::{GroupPromise, Groups, TopicPartition};
use crate::Findings;
use crate::excuses::offsets::excuse_skip;
use crate::{CauseStep, Excuse, Names, Property, RunEvent, Subject, Truth, Violation};

/// The number of a group's last changes of ownership that explain why it is stuck.
const RECENT: usize = 6;

/// The reasons for which Kafka lets a group skip records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    CommittedFirst,
    Deleted,
    Expired,
    NoOffset,
    OutOfRange,
    Unknown,
}

impl Cause {
    fn text(self) -> &'static str {
        match self {
            Cause::CommittedFirst => "it commits before it processes; commit afterwards",
            Cause::Deleted => "they were deleted before it read them; raise retention.ms or retention.bytes",
            Cause::Expired => "its offsets expired; raise offsets.retention.minutes, or set auto.offset.reset=earliest",
            Cause::NoOffset => "it had no offset for a partition and began at its end; set auto.offset.reset=earliest",
            Cause::OutOfRange => "its offset was out of range and it went to the end; set auto.offset.reset=earliest",
            Cause::Unknown => "no reset of its position explains it",
        }
    }
}

/// A member's move to an offset that it has neither read to nor been given by its group.
#[derive(Clone, Debug)]
struct Jump {
    to: i64,
    cause: Cause,
    at: Time,
    member: NodeId,
}

/// Follows the positions of groups.
#[derive(Clone, Debug, Default)]
pub struct Deliveries {
    members: IndexedMap<NodeId, Str>,
    /// The members that were last told that a partition has no committed offset.
    without_offset: SortedSet<(NodeId, TopicPartition)>,
    expired: SortedSet<(Str, Str)>,
    jumps: SortedMap<(Str, TopicIdPartition), Vec<Jump>>,
    /// The acknowledged records of each producer's open transaction, and those of earlier ones that did not commit.
    open: IndexedMap<NodeId, Vec<(TopicIdPartition, i64)>>,
    uncommitted: Vec<(TopicIdPartition, i64)>,
    /// The records that each member has polled, and neither processed nor put into a transaction.
    unconfirmed: IndexedMap<NodeId, Vec<(TopicIdPartition, i64)>>,
    /// The records of transactions whose member has not learned of a commit, by group.
    in_doubt: IndexedMap<Str, SortedSet<(TopicIdPartition, i64)>>,
    recent: SortedMap<Str, VecDeque<CauseStep>>,
    /// Whether a skipped record that its group was owed needs an excuse of the scenario.
    pub(crate) is_strict: bool,
    /// The number of records that each group has skipped, once the run has ended.
    pub(crate) totals: SortedMap<(Str, Uuid), u64>,
}

impl Deliveries {
    /// Takes in an observation.
    #[inline]
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, names: &Names) {
        match obs {
            Obs::OffsetsExpired { group, topic, .. } => _ = self.expired.insert((group.clone(), topic.clone())),
            Obs::Client(client) => self.of_client(at, node, client, names),
            _ => {}
        }
    }

    fn of_client(&mut self, at: Time, node: NodeId, client: &ClientObs, names: &Names) {
        match client {
            ClientObs::Acknowledged { partition, offset, .. } => {
                if let Some(open) = self.open.get_mut(&node) {
                    open.push((*partition, *offset));
                }
            }
            ClientObs::Polled { partition, offset, .. } => {
                if let Some(polled) = self.unconfirmed.get_mut(&node) {
                    polled.push((*partition, *offset));
                }
            }
            ClientObs::Processed { group, partition, offset, .. } => {
                if let Some(polled) = self.unconfirmed.get_mut(&node) {
                    polled.clear();
                }
                if let Some(in_doubt) = self.in_doubt.get_mut(group) {
                    in_doubt.remove(&(*partition, *offset));
                }
            }
            ClientObs::TransactionBegun { .. } => {
                if let Some((group, polled)) = self.members.get(&node).zip(self.unconfirmed.get_mut(&node)) {
                    self.in_doubt.entry(group.clone()).or_default().extend(polled.drain(..));
                }
                self.uncommitted.extend(self.open.insert(node, Vec::new()).unwrap_or_default())
            }
            ClientObs::TransactionEnded { outcome: TransactionOutcome::Committed, .. } => _ = self.open.remove(&node),
            ClientObs::OffsetFetched { group, topic, partition, offset, .. } => {
                self.members.insert(node, group.clone());
                self.unconfirmed.entry(node).or_default();
                let key = (node, (topic.clone(), *partition));
                _ = if *offset < 0 { self.without_offset.insert(key) } else { self.without_offset.remove(&key) };
            }
            ClientObs::Assigned { partition, offset } | ClientObs::Reset { partition, offset, truncated: false } => {
                let (Some(group), Some(topic)) = (self.members.get(&node), names.of_topic(*partition)) else { return };
                let cause = match self.without_offset.remove(&(node, (topic.into(), partition.partition))) {
                    true if self.expired.contains(&(group.clone(), topic.into())) => Cause::Expired,
                    true => Cause::NoOffset,
                    false if matches!(client, ClientObs::Reset { .. }) => Cause::OutOfRange,
                    false => return,
                };
                let jump = Jump { to: *offset, cause, at, member: node };
                self.jumps.entry((group.clone(), *partition)).or_default().push(jump);
            }
            ClientObs::PartitionsAssigned { group, generation, partitions, .. }
            | ClientObs::PartitionsRevoked { group, generation, partitions, .. }
            | ClientObs::PartitionsLost { group, generation, partitions, .. } => {
                let Some((topic, first)) = partitions.first() else { return };
                let verb = match client {
                    ClientObs::PartitionsAssigned { .. } => "takes",
                    ClientObs::PartitionsRevoked { .. } => "gives up",
                    _ => "has lost",
                };
                let more =
                    if partitions.len() > 1 { format!(" and {} more", partitions.len() - 1) } else { String::new() };
                let recent = self.recent.entry(group.clone()).or_default();
                recent.push_back(CauseStep {
                    at,
                    node,
                    text: format!("{verb} {topic}/{first}{more} in generation {generation}"),
                });
                recent.drain(..recent.len().saturating_sub(RECENT));
            }
            _ => {}
        }
    }

    /// The last changes of ownership in a group.
    pub fn recent(&self, group: &str) -> Vec<CauseStep> {
        self.recent.get(group).into_iter().flatten().cloned().collect()
    }

    /// One entry for each group, topic and cause. The groups must have caught up, and the auditor have read everything.
    pub fn skipped(&self, at: Time, groups: &Groups, names: &Names, truth: &Truth, out: &mut Findings) {
        self.count_skipped(at, groups, names, truth, out);
    }

    /// The groups that have skipped records, with each topic and its number of those. Empty unless the run has ended with every group caught up.
    pub fn totals(&self) -> impl Iterator<Item = (&str, Uuid, u64)> {
        self.totals.iter().map(|((group, topic), count)| (&**group, *topic, *count))
    }

    /// Like [`Deliveries::skipped`]. Returns the number of records by group and topic.
    pub(crate) fn count_skipped(
        &self,
        at: Time,
        groups: &Groups,
        names: &Names,
        truth: &Truth,
        out: &mut Findings,
    ) -> SortedMap<(Str, Uuid), u64> {
        let mut totals = SortedMap::new();
        let uncommitted: SortedSet<_> = self.uncommitted.iter().chain(self.open.values().flatten()).collect();
        let mut found = SortedMap::new();
        let written = groups.written_topics(names);
        for promise in &groups.promises {
            for (id, topic) in written.read_by(promise) {
                let Some(&end) = groups.awaited.get(&id) else { continue };
                // Real brokers give no ground truth, but report their log starts.
                let reported = groups.log_starts.get(&id).copied().filter(|_| truth.partition(id).is_none());
                let (start, jumps) =
                    (reported.unwrap_or(truth.deleted_below(id)), self.jumps.get(&(promise.group.clone(), id)));

                let is_skipped = |&offset: &i64| {
                    !uncommitted.contains(&(id, offset)) && (offset < start || groups.is_audited(id, offset))
                };
                for offset in groups.unprocessed(&promise.group, id).within(0..end).filter(is_skipped) {
                    let jump = jumps.into_iter().flatten().find(|jump| offset < jump.to);
                    let cause = match jump {
                        Some(jump) if offset < truth.partition(id).map_or(start, |log| log.start_by(jump.at)) => {
                            Cause::Deleted
                        }
                        Some(jump) => jump.cause,
                        None if promise.at_most_once => Cause::CommittedFirst,
                        None => {
                            let is_in_doubt =
                                self.in_doubt.get(&promise.group).is_some_and(|all| all.contains(&(id, offset)));
                            if let Some(excused) =
                                excuse_skip(&promise.group, &names.of_partition(id), offset, is_in_doubt)
                            {
                                out.excused.push(excused);
                                continue;
                            }
                            Cause::Unknown
                        }
                    };
                    let excuse = match cause {
                        _ if !self.is_strict => None,
                        // A client library does not report why its position has moved, so it has no jumps.
                        Cause::Unknown => (promise.at_least_once && offset < start).then_some(Excuse::DeletedUnread),
                        Cause::CommittedFirst => jumps.map(|_| Excuse::CommitBeforeProcessing),
                        _ if !self.is_wanted(promise, id, offset, truth) => None,
                        Cause::Deleted => Some(Excuse::DeletedUnread),
                        Cause::Expired | Cause::NoOffset | Cause::OutOfRange => Some(Excuse::ResetToEnd),
                    };
                    let subject = Subject { excuse, ..Subject::read_by(&promise.group, id, offset) };
                    let key = (&promise.group, topic, cause, excuse);
                    found.entry(key).or_insert((Vec::new(), id, jump)).0.push(subject);
                }
            }
        }
        let violations = found.into_iter().map(|((group, topic, cause, excuse), (subjects, id, jump))| {
            let count = subjects.len() as u64;
            *totals.entry((group.clone(), id.topic)).or_default() += count;
            let step =
                |jump: &Jump| CauseStep { at: jump.at, node: jump.member, text: format!("goes to offset {}", jump.to) };
            let detail =
                format!("group {group} never processed {} of {topic}: {}", super::records(count), cause.text());
            let cause = jump.map(step).into_iter().collect();
            Violation {
                property: Property::GroupSkipped,
                partition: Some(id),
                at,
                node: None,
                detail,
                cause,
                subjects: if excuse.is_some() { subjects } else { Vec::new() },
            }
        });
        let violations = Vec::from_iter(violations);
        // The history has reported the same skips by the polls, which say less about the cause.
        out.violations.retain(|known| !violations.iter().any(|own| is_same_skip(known, own)));
        out.violations.extend(violations);
        totals
    }

    /// Whether a group has asked for this record. One that begins at the end does not want what was written before it began.
    fn is_wanted(&self, promise: &GroupPromise, id: TopicIdPartition, offset: i64, truth: &Truth) -> bool {
        let Some(first) = self.jumps.get(&(promise.group.clone(), id)).and_then(|jumps| jumps.first()) else {
            return false;
        };
        promise.at_least_once || first.to <= offset || self.is_added_under_group(&promise.group, id, first, truth)
    }

    /// Whether a partition was added while the group was reading its topic. `first` is the group's first position in it.
    fn is_added_under_group(&self, group: &Str, id: TopicIdPartition, first: &Jump, truth: &Truth) -> bool {
        let Some(added) = truth.events.get(&RunEvent::AddedPartitions(id.topic)) else { return false };
        let [lowest, highest] =
            [i32::MIN, i32::MAX].map(|partition| (group.clone(), TopicIdPartition { partition, ..id }));
        let of_topic = self.jumps.range(lowest..=highest);
        let began = of_topic.filter_map(|(_, jumps)| jumps.first()).map(|jump| jump.at).min();
        began.is_some_and(|began| began < added.last.min(first.at)) && added.first <= first.at
    }
}

/// Whether two violations are about records of one topic that one group was owed, and has skipped for one cause.
fn is_same_skip(one: &Violation, other: &Violation) -> bool {
    let key = |violation: &Violation| {
        let subject = violation.subjects.first()?;
        Some((violation.property, violation.partition?.topic, subject.entity.clone(), subject.excuse?))
    };
    key(one).is_some_and(|own| key(other) == Some(own))
}
