//! The keys whose records follow a dead letter, for listeners that keep the order of each key.
//!
//! The state is a fold over the dead letters that no replay has committed yet, so it survives the process and moves with
//! the partition. For that, the listener's group reads the topic of dead letters too, which needs as many partitions as the
//! topic of the records, and the range assignor, which gives partitions of equal number to the same member.

use bytes::Bytes;
use tribunal_contract::SortedMap;

use crate::{Origin, Received, TopicPartition};

/// What is known of the dead letters of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Parked {
    /// Whether the dead letters were read to their end. Records wait until then.
    pub(crate) is_open: bool,
    /// The keys that have a dead letter, each with the least offset, in the partition of the records, of a record that became
    /// one. A member that starts at an old offset gets records from before it once more: they follow no dead letter.
    keys: SortedMap<Bytes, i64>,
    /// The offsets, in the partition of the records, of records that have a dead letter already. They are at or above the
    /// next record. Each has the offset of its dead letter.
    origins: SortedMap<i64, i64>,
    /// The first dead letter of this process. A replay ends there.
    first_own: Option<i64>,
}

impl Parked {
    /// Takes in a dead letter. `main` is the partition of the records.
    pub(crate) fn note(&mut self, letter: &Received, main: &TopicPartition) {
        self.park(letter.key.as_ref(), offset_in(main, letter).unwrap_or(i64::MIN));
        self.meet(letter, main);
    }

    /// Takes in the origin of a dead letter that is replayed.
    pub(crate) fn meet(&mut self, letter: &Received, main: &TopicPartition) {
        if let Some(origin) = offset_in(main, letter) {
            self.origins.entry(origin).or_insert(letter.offset);
        }
    }

    /// Takes in that this process has written a dead letter at `offset` for a record.
    pub(crate) fn wrote(&mut self, record: &Received, main: &TopicPartition, offset: i64) {
        self.park(record.key.as_ref(), offset_in(main, record).unwrap_or(i64::MIN));
        if offset >= 0 && self.first_own.is_none_or(|first| offset < first) {
            self.first_own = Some(offset);
        }
    }

    fn park(&mut self, key: Option<&Bytes>, from: i64) {
        let Some(key) = key else { return };
        match self.keys.get_mut(key) {
            Some(first) => *first = from.min(*first),
            None => drop(self.keys.insert(Bytes::copy_from_slice(key), from)),
        }
    }

    /// Whether a dead letter was written by this process, so that no replay may take it yet.
    pub(crate) fn is_own(&self, offset: i64) -> bool {
        self.first_own.is_some_and(|first| offset >= first)
    }

    /// The dead letter that a record of the topic has already: the process died before it could commit. Records come in
    /// order.
    pub(crate) fn letter_of(&mut self, offset: i64) -> Option<i64> {
        while self.origins.first_key_value().is_some_and(|(first, _)| *first < offset) {
            self.origins.pop_first();
        }
        self.origins.get(&offset).copied()
    }

    /// Whether a record or a dead letter follows a dead letter. Records without a key follow none.
    pub(crate) fn is_parked(&self, record: &Received, main: &TopicPartition) -> bool {
        let first = record.key.as_ref().and_then(|key| self.keys.get(key));
        first.is_some_and(|first| offset_in(main, record).is_none_or(|offset| *first <= offset))
    }
}

/// The offset that a record, or the record of a dead letter, has in the partition `main`. `None` if it comes from elsewhere.
fn offset_in(main: &TopicPartition, record: &Received) -> Option<i64> {
    if (&record.topic, record.partition) == (&main.0, main.1) {
        return Some(record.offset);
    }
    let origin = Origin::of(&record.headers)?;
    ((&origin.topic, origin.partition) == (&main.0, main.1)).then_some(origin.offset)
}
