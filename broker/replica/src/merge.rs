//! Requests that name a partition twice, or a topic without partitions. Kafka keeps a request as a map by partition:
//! the last entry of a partition counts, and a topic without partitions is not answered.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use tribunal_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use tribunal_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use tribunal_protocol::{Str, Uuid};

/// The topic of a request, by name or by id.
pub(crate) type TopicKey = (Str, Uuid);

/// A topic of a request with its partitions.
pub(crate) trait Asked {
    /// The request for one partition.
    type Partition;
    /// The topic's name or id.
    fn key(&self) -> TopicKey;
    /// The partitions of the topic.
    fn partitions(&mut self) -> &mut Vec<Self::Partition>;
    /// The number of a partition.
    fn number(partition: &Self::Partition) -> i32;
}

macro_rules! asked {
    ($topic:ty, $partition:ty, $key:expr, $partitions:ident, $number:ident) => {
        impl Asked for $topic {
            type Partition = $partition;
            fn key(&self) -> TopicKey {
                let key: fn(&$topic) -> TopicKey = $key;
                key(self)
            }
            fn partitions(&mut self) -> &mut Vec<$partition> {
                &mut self.$partitions
            }
            fn number(partition: &$partition) -> i32 {
                partition.$number
            }
        }
    };
}

asked!(DeleteRecordsTopic, DeleteRecordsPartition, |t| (t.name.clone(), Uuid::ZERO), partitions, partition_index);
asked!(FetchTopic, FetchPartition, |t| (t.topic.clone(), t.topic_id), partitions, partition);
asked!(ListOffsetsTopic, ListOffsetsPartition, |t| (t.name.clone(), Uuid::ZERO), partitions, partition_index);
asked!(TopicProduceData, PartitionProduceData, |t| (t.name.clone(), t.topic_id), partition_data, index);

/// Keeps the last entry of each partition, and drops topics without partitions. Returns the partitions that were named
/// more than once.
pub(crate) fn merge<T: Asked>(topics: &mut Vec<T>) -> SortedSet<(TopicKey, i32)> {
    let mut twice = SortedSet::new();
    let sound = |topic: &mut T| {
        let partitions = topic.partitions();
        !partitions.is_empty() && are_distinct::<T>(partitions)
    };
    // A request of a well-behaved client needs no change.
    if topics.iter_mut().all(sound) && (topics.len() <= 1 || topics.is_sorted_by(|a, b| a.key() < b.key())) {
        return twice;
    }
    let mut merged: Vec<T> = Vec::with_capacity(topics.len());
    let (mut of_topic, mut of_partition) = (SortedMap::new(), SortedMap::new());
    for mut topic in std::mem::take(topics) {
        let partitions = std::mem::take(topic.partitions());
        if partitions.is_empty() {
            continue;
        }
        let key = topic.key();
        let at = *of_topic.entry(key.clone()).or_insert_with(|| {
            merged.push(topic);
            merged.len() - 1
        });
        let all = merged[at].partitions();
        for partition in partitions {
            let number = T::number(&partition);
            match of_partition.get(&(at, number)) {
                Some(&place) => {
                    all[place] = partition;
                    twice.insert((key.clone(), number));
                }
                None => {
                    of_partition.insert((at, number), all.len());
                    all.push(partition);
                }
            }
        }
    }
    *topics = merged;
    twice
}

/// Up to this number, partitions that are not in order are compared each with each. A consumer sends them out of order:
/// it names first the partition that it asked for longest ago.
const FEW: usize = 16;

/// Whether no partition is named twice.
fn are_distinct<T: Asked>(partitions: &[T::Partition]) -> bool {
    let named_before = |(n, partition): (usize, &T::Partition)| {
        partitions[..n].iter().any(|before| T::number(before) == T::number(partition))
    };
    if partitions.is_sorted_by(|a, b| T::number(a) < T::number(b)) {
        return true;
    }
    if partitions.len() <= FEW {
        return !partitions.iter().enumerate().any(named_before);
    }
    let mut numbers: Vec<i32> = partitions.iter().map(T::number).collect();
    numbers.sort_unstable();
    numbers.is_sorted_by(|a, b| a < b)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &'static str, partitions: &[(i32, i64)]) -> ListOffsetsTopic {
        let partition = |&(partition_index, timestamp): &(i32, i64)| ListOffsetsPartition {
            partition_index,
            timestamp,
            ..Default::default()
        };
        ListOffsetsTopic { name: Str::from_static(name), partitions: partitions.iter().map(partition).collect() }
    }

    #[test]
    fn the_last_entry_of_a_partition_counts() {
        let mut topics = vec![topic("a", &[(1, 1), (0, 2), (1, 3)]), topic("none", &[]), topic("a", &[(2, 4), (0, 5)])];
        let twice = merge(&mut topics);
        assert_eq!(topics, [topic("a", &[(1, 3), (0, 5), (2, 4)])]);
        let a = (Str::from_static("a"), Uuid::ZERO);
        assert_eq!(twice.into_iter().collect::<Vec<_>>(), [(a.clone(), 0), (a, 1)]);
    }

    #[test]
    fn a_request_without_repeats_stays_unchanged() {
        let many: Vec<_> = (0..40).rev().map(|number| (number, 1)).collect();
        for first in [&[(0, 1), (3, 2)][..], &[(3, 2), (0, 1), (1, 5)], &many] {
            let asked = vec![topic("a", first), topic("b", &[(0, 1)])];
            let mut topics = asked.clone();
            assert!(merge(&mut topics).is_empty());
            assert_eq!(topics, asked);
        }
    }
}
