//! What became of each acknowledged record for each reader, and the records that a reader was owed and never got.

use std::collections::BTreeMap;

use tribunal_contract::{SortedMap, SortedSet, Time};

use super::analysis::{Ack, Analysis};
use super::{Begin, OpKind, PartitionRef, Promises, ValueRef};
use crate::{Entity, Excuse, Property, RunEvent, Subject, Violation};

/// The acknowledged records of the partitions that a group or a consumer has read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// The group or the consumer.
    pub reader: String,
    /// The records that it polled once.
    pub once: u64,
    /// Those that it polled again, by cause.
    pub repeated: BTreeMap<&'static str, u64>,
    /// Those that it never polled, by cause.
    pub missed: BTreeMap<&'static str, u64>,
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
}

const COMPACTED: &str = "compaction removed them";
const POLLED_PAST: &str = "it polled past them";
const DELETED: &str = "they were deleted before it read them; raise retention.ms or retention.bytes";
const TOPIC_DELETED: &str = "their topic was deleted before it read them";
const BEGAN_LATER: &str = "it began after them; set auto.offset.reset=earliest";
const RESET: &str = "its offset was out of range and it went past them; set auto.offset.reset=earliest";

#[derive(Default)]
struct Reading<'p> {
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

pub(super) fn of(analysis: &Analysis, promises: &Promises, violations: &mut Vec<Violation>) -> Vec<Account> {
    let names: SortedMap<_, _> = promises
        .readers
        .iter()
        .map(|(node, group)| {
            (*node, group.as_ref().map_or_else(|| analysis.names.of_node(*node), |group| format!("group {group}")))
        })
        .collect();
    // Readers are numbered in the order of their names, which spares each record a comparison of texts.
    let ordered = Vec::from_iter(SortedSet::from_iter(names.values().map(String::as_str)));
    let numbers: SortedMap<_, _> =
        names.iter().map(|(node, name)| (*node, ordered.partition_point(|other| **other < **name))).collect();
    let mut readings: SortedMap<PartitionRef, SortedMap<usize, Reading<'_>>> = SortedMap::new();
    for op in analysis.history.ops().iter().take_while(|_| !names.is_empty()) {
        let (OpKind::Polled { partition, offset, .. }
        | OpKind::Assigned { partition, offset }
        | OpKind::Reset { partition, offset, .. }) = op.kind
        else {
            continue;
        };
        let Some(&number) = numbers.get(&op.node) else { continue };
        let reading = readings.entry(partition).or_default().entry(number).or_insert_with(|| Reading {
            group: promises.readers[&op.node].as_deref(),
            is_from_earliest: match promises.begins.get(&op.node) {
                Some((_, begin)) => *begin == Begin::Earliest,
                None => promises.to_earliest.contains(&op.node),
            },
            may_seek: promises.seeking.contains(&op.node),
            is_committed: promises.read_committed.contains(&op.node),
            ..Reading::default()
        });
        match op.kind {
            OpKind::Polled { value, .. } => reading.polls.push((offset, value)),
            kind => reading.jumps.push((offset, op.at, matches!(kind, OpKind::Reset { .. }))),
        }
    }
    readings.values_mut().flat_map(SortedMap::values_mut).for_each(|reading| reading.polls.sort_unstable());
    let (mut accounts, mut skipped) = (SortedMap::<&str, Account>::new(), SortedMap::new());
    for acks in analysis.acks.chunk_by(|a, b| a.partition == b.partition).take_while(|_| !names.is_empty()) {
        for (number, reading) in readings.get(&acks[0].partition).into_iter().flatten() {
            let (name, mut next) = (&ordered[*number], 0);
            let account =
                accounts.entry(name).or_insert_with(|| Account { reader: (*name).to_owned(), ..Account::default() });
            for ack in acks {
                let record = (ack.offset, ack.value);
                // Mostly the polls of one record follow those of the record before.
                if reading.polls.get(next) != Some(&record) {
                    next = reading.polls.partition_point(|poll| *poll < record);
                }
                let times = reading.polls[next..].iter().take_while(|poll| **poll == record).count();
                next += times;
                match times {
                    _ if times == 0 || !analysis.is_read(ack) => {
                        let cause = reading.missed(analysis, ack, promises);
                        *account.missed.entry(cause).or_default() += 1;
                        let excuse = reading.excuse_needed(analysis, ack, cause);
                        let is_skip = reading.group.is_none() && [DELETED, BEGAN_LATER, RESET].contains(&cause);
                        if is_skip || excuse.is_some() {
                            // A violation has one topic, which `allow_on` may name.
                            let topic = excuse.map(|_| analysis.history.partition(ack.partition).topic);
                            let skip = Skip { group: reading.group, cause, excuse, records: Vec::new() };
                            skipped.entry((*name, cause, excuse, topic)).or_insert(skip).records.push(ack);
                        }
                    }
                    1 => account.once += 1,
                    _ => {
                        let is_reset =
                            reading.jumps.iter().rfind(|jump| jump.0 <= ack.offset).is_some_and(|jump| jump.2);
                        *account
                            .repeated
                            .entry(if is_reset {
                                "its position was reset"
                            } else {
                                "it resumed from an earlier offset"
                            })
                            .or_default() += 1;
                    }
                }
            }
        }
    }
    violations.extend(skipped.into_iter().map(|((reader, ..), skip)| skip.violation(analysis, reader)));
    accounts.into_values().collect()
}

/// The records that one reader has skipped for one cause.
struct Skip<'a> {
    group: Option<&'a str>,
    cause: &'static str,
    /// `None` if the reader was not owed these records.
    excuse: Option<Excuse>,
    records: Vec<&'a Ack>,
}

impl Skip<'_> {
    /// Says that `reader` has skipped these records, at the place of the first one.
    fn violation(&self, analysis: &Analysis, reader: &str) -> Violation {
        let property = if self.group.is_some() { Property::GroupSkipped } else { Property::ReaderSkipped };
        let first = self.records[0];
        let count_in_words = crate::groups::records(self.records.len() as u64);
        let detail = format!("{reader} never polled {count_in_words}: {}", self.cause);
        let mut violation = analysis.violation(property, first.partition, first.at, detail);
        // A user can accept the harm by naming its excuse. That is matched record by record, so each one becomes a subject.
        if self.excuse.is_some() {
            let entity = self.group.map(|group| Entity::Group(group.into()));
            violation.subjects.extend(self.records.iter().map(|ack| {
                let record = Subject::between(analysis.history.partition(ack.partition), ack.offset, ack.offset);
                Subject { entity: entity.clone(), excuse: self.excuse, ..record }
            }));
        }
        violation
    }
}

/// Whether the record's topic was deleted after its acknowledgement. A later record may have reached the next topic of that name.
fn is_deleted_with_topic(analysis: &Analysis, ack: &Ack) -> bool {
    let (Some(truth), topic) = (analysis.events, analysis.history.partition(ack.partition).topic) else { return false };
    let was_there = truth.events.get(&RunEvent::DeletingTopic(topic)).is_some_and(|asked| ack.at < asked.first);
    was_there && truth.events.contains_key(&RunEvent::DeletedTopic(topic))
}

impl Reading<'_> {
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

    fn missed(&self, analysis: &Analysis, ack: &Ack, promises: &Promises) -> &'static str {
        let (partition, offset) = (ack.partition, ack.offset);
        let next = self.polls.get(self.polls.partition_point(|poll| poll.0 < offset)).map(|poll| poll.0);
        let jump = self.jumps.iter().find(|jump| offset < jump.0 && next.is_none_or(|next| jump.0 <= next));
        // Without the final reads, only another record at its offset shows that an unread record is gone.
        let is_gone = !analysis.is_read(ack) && (promises.final_polls || next == Some(offset));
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
            Some(&(_, at, false)) if analysis.is_compacted(partition, offset, at) && !analysis.is_read(ack) => {
                COMPACTED
            }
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
