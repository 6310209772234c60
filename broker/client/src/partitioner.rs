//! The choice of a partition for a record.

use tribunal_common::DynFx;
use tribunal_contract::Effects;
use tribunal_records::{murmur2, to_positive};

use crate::metadata::{Metadata, Topic};

/// The distribution of records that name no partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Partitioner {
    /// By the hash of the key, or sticky without a key. This is Kafka's default.
    KeyHash,
    /// In turn over the partitions that have a leader, with or without keys (`RoundRobinPartitioner`).
    RoundRobin,
    /// One partition until it got about a batch of bytes, then another, with or without keys (KIP-480, KIP-794 with
    /// `partitioner.ignore.keys`).
    Sticky,
}

/// The partition of a key among `partitions`. It is the same in every Kafka client, and stays the same as long as the
/// number of partitions does not change.
///
/// # Panics
/// If there are no partitions.
pub fn partition_for_key(key: &[u8], partitions: i32) -> i32 {
    to_positive(murmur2(key)) % partitions
}

/// A partitioner's state for one topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Spread {
    /// The next position in the round. It is below the number of positions of the last round.
    next: u32,
    /// The sticky partition, and the number of bytes that still go there.
    sticky: Option<(i32, u32)>,
}

impl Spread {
    /// The partition of a record with this key and size, for this partitioner and batch size. `None` if the topic has
    /// no partitions.
    pub(crate) fn choose(
        &mut self,
        (how, batch_size): (Partitioner, u32),
        (key, size): (Option<&[u8]>, u32),
        metadata: &Metadata,
        topic: &Topic,
        fx: &mut DynFx<'_>,
    ) -> Option<i32> {
        if topic.count == 0 {
            return None;
        }
        Some(match (how, key) {
            (Partitioner::KeyHash, Some(key)) => partition_for_key(key, topic.count as i32),
            (Partitioner::RoundRobin, _) => self.round_robin(metadata, topic),
            (Partitioner::Sticky, _) | (Partitioner::KeyHash, None) => {
                self.sticky(size, batch_size, metadata, topic, fx)
            }
        })
    }

    fn round_robin(&mut self, metadata: &Metadata, topic: &Topic) -> i32 {
        let places = metadata.available(topic).count() as u32;
        // While no partition has a leader, any partition may be chosen, and the records wait there.
        let all = if places == 0 { topic.count } else { places };
        let place = self.next % all;
        self.next = (place + 1) % all;
        if places == 0 {
            return place as i32;
        }
        metadata.available(topic).nth(place as usize).unwrap_or(0)
    }

    fn sticky(&mut self, size: u32, batch_size: u32, metadata: &Metadata, topic: &Topic, fx: &mut DynFx<'_>) -> i32 {
        let valid = |partition: i32| (partition as u32) < topic.count;
        let partition = match self.sticky {
            Some((partition, left)) if left > 0 && valid(partition) => partition,
            _ => {
                let places = metadata.available(topic).count() as u32;
                let all = if places == 0 { topic.count } else { places };
                let place = if all > 1 { fx.choose(all) } else { 0 };
                let chosen = if places == 0 { None } else { metadata.available(topic).nth(place as usize) };
                let chosen = chosen.unwrap_or(place as i32);
                self.sticky = Some((chosen, batch_size.max(1)));
                chosen
            }
        };
        if let Some((_, left)) = &mut self.sticky {
            *left = left.saturating_sub(size);
        }
        partition
    }
}
