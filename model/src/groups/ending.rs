//! group-missed and group-repeated: what groups have processed by the end of a run, against their promises.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{SortedMap, Time};
use tribunal_protocol::Str;

use super::processed::Repeat;
use super::{Group, GroupPromise, Groups, records};
use crate::offset_set::OffsetSet;
use crate::{Excused, Names, Property, Subject, Truth, Violation};

/// The partitions that have acknowledged records, by the name of their topic.
pub(super) struct WrittenTopics<'n>(SortedMap<&'n str, Vec<TopicIdPartition>>);

impl WrittenTopics<'_> {
    /// The partitions of the topics that a group reads, in ascending order, each with the name of its topic.
    pub(super) fn read_by<'p>(&self, promise: &'p GroupPromise) -> SortedMap<TopicIdPartition, &'p Str> {
        let mut read = SortedMap::new();
        for topic in &promise.topics {
            let partitions = self.0.get(topic.as_str()).into_iter().flatten();
            read.extend(partitions.map(|id| (*id, topic)));
        }
        read
    }
}

impl Groups {
    /// Judges what was processed. `audited` tells whether the auditor has read everything and the groups have caught
    /// up, without which nothing can be missed. With `truth`, records that were deleted in time do not count.
    pub fn finish(&self, at: Time, audited: bool, names: &Names, truth: Option<&Truth>) -> Vec<Violation> {
        let written = self.written_topics(names);
        let mut violations = Vec::new();
        for promise in &self.promises {
            let name = &promise.group;
            if promise.at_least_once && audited {
                for id in written.read_by(promise).into_keys() {
                    violations.extend(tell_missed(name, id, &self.missed(name, id, truth), at, names));
                }
            }
            if promise.at_most_once
                && let Some(group) = self.groups.get(name)
            {
                for (id, processed) in &group.processed {
                    let unexcused =
                        processed.repeats().filter(|repeat| group.excuse(name, *id, *repeat, names).is_none());
                    violations.extend(tell_repeated(name, *id, &Vec::from_iter(unexcused), at, names));
                }
            }
        }
        violations
    }

    /// The anomalies that standing excuses have covered.
    pub fn excused(&self, names: &Names) -> Vec<Excused> {
        let mut all = self.excused.clone();
        for promise in self.promises.iter().filter(|promise| promise.at_most_once) {
            let Some(group) = self.groups.get(&promise.group) else { continue };
            for (id, processed) in &group.processed {
                all.extend(processed.repeats().filter_map(|repeat| group.excuse(&promise.group, *id, repeat, names)));
            }
        }
        all
    }

    pub(super) fn written_topics<'n>(&self, names: &'n Names) -> WrittenTopics<'n> {
        let mut topics: SortedMap<&str, Vec<TopicIdPartition>> = SortedMap::new();
        for id in self.acknowledged.keys() {
            if let Some(topic) = names.of_topic(*id) {
                topics.entry(topic).or_default().push(*id);
            }
        }
        WrittenTopics(topics)
    }

    /// The acknowledged offsets of a partition that a group has not processed. The partition must have one.
    pub(super) fn unprocessed(&self, group: &Str, id: TopicIdPartition) -> OffsetSet {
        let acknowledged = &self.acknowledged[&id];
        match self.groups.get(group).and_then(|group| group.processed.get(&id)) {
            Some(processed) => processed.lacking(acknowledged),
            None => acknowledged.clone(),
        }
    }

    /// Whether the auditor has read a record at this offset.
    pub(super) fn is_audited(&self, id: TopicIdPartition, offset: i64) -> bool {
        self.audited.get(&id).is_some_and(|audited| audited.contains(offset))
    }

    /// The acknowledged offsets that are in the log at the end, and that a group has not processed although it had the time.
    fn missed(&self, group: &Str, id: TopicIdPartition, truth: Option<&Truth>) -> Vec<i64> {
        // A group that is slower than retention begins where the log does now.
        let reported = self.log_starts.get(&id).copied().unwrap_or(0);
        let start = truth.map_or(reported, |truth| truth.deleted_below(id));
        let end = self.awaited.get(&id).copied().unwrap_or(i64::MAX);
        self.unprocessed(group, id).within(start..end).filter(|offset| self.is_audited(id, *offset)).collect()
    }
}

impl Group {
    /// The excuse of the group `name`, which commits before it processes, for processing a record several times.
    fn excuse(&self, name: &str, id: TopicIdPartition, repeat: Repeat, names: &Names) -> Option<Excused> {
        let Repeat { offset, times } = repeat;
        let resets = self.undeleted.iter().filter(|(of, offsets)| *of == id && offsets.contains(&offset)).count();
        let event = format!("{name} goes back to offset {offset} of {}", names.of_partition(id));
        let key = (Str::from(names.of_topic(id).unwrap_or_default()), id.partition);
        self.rewinds(&key).excuse_repeats(offset, times - 1, resets, event)
    }
}

/// The violation by the offsets of a partition that a group has missed. `None` if there are none.
fn tell_missed(group: &Str, id: TopicIdPartition, missed: &[i64], at: Time, names: &Names) -> Option<Violation> {
    let first = missed.first()?;
    let (called, count) = (names.of_partition(id), records(missed.len() as u64));
    let detail = format!("{called}: group {group} has not processed {count}, the first one is offset {first}");
    let subjects = missed.iter().map(|offset| Subject::read_by(group, id, *offset)).collect();
    Some(Violation { subjects, ..Violation::new(Property::GroupMissed, Some(id), at, detail) })
}

/// The violation by the records of a partition that a group has processed again. `None` if there are none.
fn tell_repeated(group: &Str, id: TopicIdPartition, again: &[Repeat], at: Time, names: &Names) -> Option<Violation> {
    let Repeat { offset, times } = again.first()?;
    let (called, count) = (names.of_partition(id), records(again.len() as u64));
    let detail = format!(
        "{called}: group {group} has processed {count} more than once, the first one is offset {offset}, {times} times"
    );
    let subjects = again.iter().map(|repeat| Subject::read_by(group, id, repeat.offset)).collect();
    Some(Violation { subjects, ..Violation::new(Property::GroupRepeated, Some(id), at, detail) })
}
