//! What became of each acknowledged record for each reader, and the records that a reader was owed and never got.

use std::collections::BTreeMap;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, NodeId, SortedMap, SortedSet, Time};
use tribunal_protocol::Uuid;

use super::analysis::Analysis;
use super::records::Ack;
use super::{Begin, OpKind, Promises, ValueRef};
use crate::{Entity, Excuse, Names, Property, RunEvent, Subject, Violation};

/// The acknowledged records of the partitions that a group or a consumer has read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// The group or the consumer.
    pub reader: String,
    /// The name of the group. `None` for a consumer without one.
    pub group: Option<String>,
    /// The records that it polled once.
    pub once: u64,
    /// Those of them that are the prober's, and no part of the workload.
    pub probes: u64,
    /// Those that it polled again, by cause.
    pub repeated: BTreeMap<&'static str, u64>,
    /// Those that it never polled, by cause.
    pub missed: BTreeMap<&'static str, u64>,
    /// The counts in each topic that it has read.
    pub by_topic: SortedMap<Uuid, ReadCounts>,
}

/// The records that a reader has not polled exactly once through its own doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadCounts {
    /// Those that it polled again.
    pub redelivered: u64,
    /// Those that it [went past](Account::skipped).
    pub skipped: u64,
}

impl ReadCounts {
    /// Adds the counts of other records.
    pub fn add(&mut self, other: &ReadCounts) {
        self.redelivered += other.redelivered;
        self.skipped += other.skipped;
    }
}

impl Account {
    /// The records that it went past, although they were committed and neither lost nor compacted.
    pub fn skipped(&self) -> u64 {
        self.skips().map(|(_, records)| records).sum()
    }

    /// The same by cause.
    pub fn skips(&self) -> impl Iterator<Item = (&'static str, u64)> {
        [DELETED, TOPIC_DELETED, BEGAN_LATER, RESET, POLLED_PAST]
            .into_iter()
            .filter_map(|cause| Some((cause, *self.missed.get(cause)?)))
    }

    fn add(&mut self, other: Account) {
        self.once += other.once;
        self.probes += other.probes;
        self.group = other.group;
        for (topic, counts) in &other.by_topic {
            self.by_topic.entry(*topic).or_default().add(counts);
        }
        for (cause, records) in other.repeated {
            *self.repeated.entry(cause).or_default() += records;
        }
        for (cause, records) in other.missed {
            *self.missed.entry(cause).or_default() += records;
        }
    }

    fn records(&self) -> u64 {
        self.once + self.repeated.values().chain(self.missed.values()).sum::<u64>()
    }
}

const COMPACTED: &str = "compaction removed them";
const POLLED_PAST: &str = "it polled past them";
const DELETED: &str = "they were deleted before it read them; raise retention.ms or retention.bytes";
const TOPIC_DELETED: &str = "their topic was deleted before it read them";
const BEGAN_LATER: &str = "it began after them; set auto.offset.reset=earliest";
const RESET: &str = "its offset was out of range and it went past them; set auto.offset.reset=earliest";

/// What one reader has done in one partition.
struct Reading<'p> {
    /// The index of the reader.
    reader: usize,
    /// After a loss, one offset has had two records.
    polls: Vec<(i64, ValueRef)>,
    /// Each new position, its time, and whether a reset led there.
    jumps: Vec<(i64, Time, bool)>,
    /// `None` for a consumer without a group.
    group: Option<&'p str>,
    is_committed: bool,
    /// Whether it asks for the first records of the log.
    is_from_earliest: bool,
    /// Whether it belongs to a program, which may go to any offset on purpose.
    may_seek: bool,
}

/// The groups and consumers to account for.
pub(super) struct Readers<'p> {
    promises: &'p Promises,
    /// Their names, in ascending order.
    names: Vec<String>,
    /// The index in `names` for each client.
    indices: IndexedMap<NodeId, usize>,
}

/// The accounts of some parts of a history.
#[derive(Default)]
pub(super) struct Accounts {
    /// By the index of the reader. They have no names yet.
    by_reader: SortedMap<usize, Account>,
    skips: SortedMap<SkipKind, Skip>,
}

/// What the skipped records of one violation have in common.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SkipKind {
    reader: usize,
    cause: &'static str,
    /// The excuse that they need, and their topic, which `allow_on` may name. `None` if the reader was not owed them.
    owed: Option<(Excuse, Uuid)>,
}

/// The records of one [`SkipKind`].
struct Skip {
    /// `None` for a consumer without a group.
    group: Option<String>,
    first_partition: TopicIdPartition,
    first_acknowledged: Time,
    count: u64,
    /// The partition and offset of each, if the reader was owed them.
    owed: Vec<(TopicIdPartition, i64)>,
}

impl<'p> Readers<'p> {
    pub(super) fn new(promises: &'p Promises, names: &Names) -> Readers<'p> {
        let name = |node: NodeId, group: &Option<String>| match group {
            Some(group) => format!("group {group}"),
            None => names.of_node(node),
        };
        let of_clients = Vec::from_iter(promises.readers.iter().map(|(node, group)| (*node, name(*node, group))));
        let names = Vec::from_iter(SortedSet::from_iter(of_clients.iter().map(|(_, name)| name.clone())));
        let indices =
            of_clients.iter().map(|(node, name)| (*node, names.partition_point(|other| other < name))).collect();
        Readers { promises, names, indices }
    }

    /// The accounts of one part of a history.
    pub(super) fn accounts(&self, analysis: &Analysis, prober: Option<NodeId>) -> Accounts {
        let mut accounts = Accounts::default();
        if self.names.is_empty() {
            return accounts;
        }
        let readings = self.readings(analysis);
        for acks in analysis.acks.chunk_by(|a, b| a.partition == b.partition) {
            for reading in readings[acks[0].partition.index()].values() {
                accounts.count(analysis, self.promises, reading, acks, prober);
            }
        }
        accounts
    }

    /// For each partition, the reading of each reader that has one.
    fn readings(&self, analysis: &Analysis) -> Vec<SortedMap<usize, Reading<'p>>> {
        let mut readings = Vec::from_iter(analysis.history.partitions.iter().map(|_| SortedMap::new()));
        for op in analysis.history.ops() {
            let (OpKind::Polled { partition, offset, .. }
            | OpKind::Assigned { partition, offset }
            | OpKind::Reset { partition, offset, .. }) = op.kind
            else {
                continue;
            };
            let Some(&reader) = self.indices.get(&op.node) else { continue };
            let reading = readings[partition.index()].entry(reader).or_insert_with(|| self.begin(reader, op.node));
            match op.kind {
                OpKind::Polled { value, .. } => reading.polls.push((offset, value)),
                kind => reading.jumps.push((offset, op.at, matches!(kind, OpKind::Reset { .. }))),
            }
        }
        readings.iter_mut().flat_map(SortedMap::values_mut).for_each(|reading| reading.polls.sort());
        readings
    }

    /// An empty reading, with the settings of the reader's client `node`.
    fn begin(&self, reader: usize, node: NodeId) -> Reading<'p> {
        let promises = self.promises;
        Reading {
            reader,
            polls: Vec::new(),
            jumps: Vec::new(),
            group: promises.readers[&node].as_deref(),
            is_committed: promises.read_committed.contains(&node),
            is_from_earliest: match promises.begins.get(&node) {
                Some((_, begin)) => *begin == Begin::Earliest,
                None => promises.to_earliest.contains(&node),
            },
            may_seek: promises.seeking.contains(&node),
        }
    }

    /// The account of each reader in the order of their names, and a violation for each kind of skipped records.
    pub(super) fn conclude(&self, Accounts { by_reader, skips }: Accounts) -> (Vec<Account>, Vec<Violation>) {
        let named =
            by_reader.into_iter().map(|(index, account)| Account { reader: self.names[index].clone(), ..account });
        let violations = skips.into_iter().map(|(kind, skip)| skip.violation(kind, &self.names[kind.reader]));
        (named.collect(), violations.collect())
    }
}

impl Accounts {
    /// Counts each of `acks`, which are those of the partition of `reading`, as polled once, polled again or missed.
    fn count(
        &mut self,
        analysis: &Analysis,
        promises: &Promises,
        reading: &Reading<'_>,
        acks: &[Ack],
        prober: Option<NodeId>,
    ) {
        let mut account = Account { group: reading.group.map(str::to_owned), ..Account::default() };
        let mut next = 0;
        for ack in acks {
            let record = (ack.offset, ack.value);
            // Mostly the polls of one record follow those of the record before.
            if reading.polls.get(next) != Some(&record) {
                next = reading.polls.partition_point(|poll| *poll < record);
            }
            let times = reading.polls[next..].iter().take_while(|poll| **poll == record).count();
            next += times;
            // A poll with this offset and value may have been of another record, which `is_read` tells apart.
            if times == 0 || !ack.is_read {
                let cause = reading.cause_of_miss(analysis, ack, promises);
                *account.missed.entry(cause).or_default() += 1;
                self.note_missed(analysis, reading, ack, cause);
            } else if times == 1 {
                account.once += 1;
                if Some(ack.producer) == prober {
                    account.probes += 1;
                }
            } else {
                *account.repeated.entry(reading.cause_of_repeat(ack.offset)).or_default() += 1;
            }
        }
        let counts = ReadCounts { redelivered: account.repeated.values().sum(), skipped: account.skipped() };
        account.by_topic.insert(analysis.history.partition(acks[0].partition).topic, counts);
        self.by_reader.entry(reading.reader).or_default().add(account);
    }

    /// Keeps a missed record for a violation, if the reader was owed it, or has no group and went past it.
    fn note_missed(&mut self, analysis: &Analysis, reading: &Reading<'_>, ack: &Ack, cause: &'static str) {
        let excuse = reading.excuse_needed(analysis, ack, cause);
        let is_skip = reading.group.is_none() && [DELETED, BEGAN_LATER, RESET].contains(&cause);
        if !is_skip && excuse.is_none() {
            return;
        }
        let id = analysis.history.partition(ack.partition);
        let kind = SkipKind { reader: reading.reader, cause, owed: excuse.map(|excuse| (excuse, id.topic)) };
        let skip = self.skips.entry(kind).or_insert_with(|| Skip {
            group: reading.group.map(str::to_owned),
            first_partition: id,
            first_acknowledged: ack.at,
            count: 0,
            owed: Vec::new(),
        });
        skip.count += 1;
        if excuse.is_some() {
            skip.owed.push((id, ack.offset));
        }
    }

    /// Adds the accounts of a later part.
    pub(super) fn add(&mut self, other: Accounts) {
        for (reader, account) in other.by_reader {
            self.by_reader.entry(reader).or_default().add(account);
        }
        for (kind, skip) in other.skips {
            if let Some(known) = self.skips.get_mut(&kind) {
                known.count += skip.count;
                known.owed.extend(skip.owed);
            } else {
                self.skips.insert(kind, skip);
            }
        }
    }

    pub(super) fn has_missed_records(&self) -> bool {
        self.by_reader.values().any(|account| !account.missed.is_empty())
    }

    /// Whether every account has exactly so many records.
    pub(super) fn all_cover(&self, records: u64) -> bool {
        self.by_reader.values().all(|account| account.records() == records)
    }
}

impl Skip {
    /// Says that `reader` has skipped these records, at the place of the first one.
    fn violation(self, kind: SkipKind, reader: &str) -> Violation {
        let property = if self.group.is_some() { Property::GroupSkipped } else { Property::ReaderSkipped };
        let detail = format!("{reader} never polled {}: {}", crate::groups::records(self.count), kind.cause);
        // A user can accept the harm by naming its excuse. That is matched record by record, so each one becomes a subject.
        let entity = self.group.map(|group| Entity::Group(group.as_str().into()));
        let excuse = kind.owed.map(|(excuse, _)| excuse);
        let subject = |(id, offset)| Subject { entity: entity.clone(), excuse, ..Subject::between(id, offset, offset) };
        let subjects = self.owed.into_iter().map(subject).collect();
        Violation { subjects, ..Violation::new(property, Some(self.first_partition), self.first_acknowledged, detail) }
    }
}

/// Whether the record's topic was deleted after its acknowledgement. A later record may have reached the next topic of that name.
fn is_deleted_with_topic(analysis: &Analysis, ack: &Ack) -> bool {
    let (Some(truth), topic) = (analysis.events, analysis.history.partition(ack.partition).topic) else { return false };
    let was_there = truth.events.get(&RunEvent::DeletingTopic(topic)).is_some_and(|asked| ack.at < asked.first);
    was_there && truth.events.contains_key(&RunEvent::DeletedTopic(topic))
}

impl Reading<'_> {
    /// Why the reader has polled the record at this offset again.
    fn cause_of_repeat(&self, offset: i64) -> &'static str {
        let last_jump = self.jumps.iter().rfind(|(position, ..)| *position <= offset);
        let is_reset = last_jump.is_some_and(|(.., is_reset)| *is_reset);
        if is_reset { "its position was reset" } else { "it resumed from an earlier offset" }
    }

    /// The excuse that a strict run needs for a record that was missed for this cause. `None` if the reader was not owed it.
    fn excuse_needed(&self, analysis: &Analysis, ack: &Ack, cause: &str) -> Option<Excuse> {
        let excuse = match cause {
            DELETED | TOPIC_DELETED => Excuse::DeletedUnread,
            BEGAN_LATER | RESET if self.may_seek => return None,
            // The time at which a real broker has moved its log start is unknown. So a skipped record that is now below it counts
            // as deleted before the reader came.
            BEGAN_LATER | RESET if self.is_from_earliest && analysis.is_below_start(ack.partition, ack.offset) => {
                Excuse::DeletedUnread
            }
            BEGAN_LATER | RESET => Excuse::ResetToEnd,
            _ => return None,
        };
        // The first jump is where the reader began. A reader that never got a position was owed nothing.
        let &(first_position, ..) = self.jumps.first()?;
        let is_wanted = self.is_from_earliest || first_position <= ack.offset;
        let is_superseded = analysis.is_compacted(ack.partition, ack.offset, analysis.end);
        (analysis.is_strict() && is_wanted && !is_superseded).then_some(excuse)
    }

    fn cause_of_miss(&self, analysis: &Analysis, ack: &Ack, promises: &Promises) -> &'static str {
        let (partition, offset) = (ack.partition, ack.offset);
        let next = self.polls.get(self.polls.partition_point(|poll| poll.0 < offset)).map(|poll| poll.0);
        let jump = self.jumps.iter().find(|jump| offset < jump.0 && next.is_none_or(|next| jump.0 <= next));
        // Without the final reads, only another record at its offset shows that an unread record is gone.
        let is_gone = !ack.is_read && (promises.final_polls || next == Some(offset));
        match jump {
            _ if self.is_committed && analysis.may_be_left_out(partition, offset, ack.value) => {
                "their transactions did not commit"
            }
            None if next.is_none() && analysis.is_strict() && is_deleted_with_topic(analysis, ack) => TOPIC_DELETED,
            _ if is_gone && !analysis.is_deleted(partition, offset) && promises.covers(ack.at) => {
                "the cluster lost them"
            }
            Some(jump) if analysis.log_start_by(partition, jump.1) > Some(offset) => DELETED,
            // A library's first position is known only from its first record.
            Some(&(_, at, false)) if analysis.is_compacted(partition, offset, at) && !ack.is_read => COMPACTED,
            Some(jump) => {
                if jump.2 {
                    RESET
                } else {
                    BEGAN_LATER
                }
            }
            None if next.is_none() => "the run ended first",
            None if analysis.is_deleted(partition, offset) => COMPACTED,
            None => POLLED_PAST,
        }
    }
}
