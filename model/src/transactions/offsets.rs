//! The offsets that groups commit in transactions.

use tribunal_contract::{IndexedMap, SortedMap, SortedSet};
use tribunal_protocol::Str;

/// A group, topic and partition.
pub(super) type Place = (Str, Str, i32);

/// The offsets that were committed in transactions, by what the coordinators of the transactions have decided. Group
/// coordinators are not asked: it is they who are judged.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Offsets {
    /// The offsets of open transactions, by producer id.
    open: SortedMap<i64, Vec<(Place, i64)>>,
    /// The offsets that no committed transaction has, with the producer id.
    void: IndexedMap<Place, SortedMap<i64, i64>>,
    /// The committed offsets. All are kept, because the answer to a member may be late.
    counted: IndexedMap<Place, SortedSet<i64>>,
}

impl Offsets {
    /// A producer has committed an offset in its transaction.
    pub(super) fn add(&mut self, producer_id: i64, place: Place, offset: i64) {
        self.open.entry(producer_id).or_default().push((place.clone(), offset));
        if !self.counted.get(&place).is_some_and(|counted| counted.contains(&offset)) {
            self.void.entry(place).or_default().insert(offset, producer_id);
        }
    }

    /// The outcome of a producer's transaction is decided.
    pub(super) fn end(&mut self, producer_id: i64, commits: bool) {
        for (place, offset) in self.open.remove(&producer_id).into_iter().flatten().filter(|_| commits) {
            self.count(place, offset);
        }
    }

    /// An offset was committed without a transaction. The end of a transaction is reported in the same way, but without a member.
    pub(super) fn add_plain(&mut self, place: Place, offset: i64, is_of_member: bool) {
        if is_of_member || !self.void.get(&place).is_some_and(|void| void.contains_key(&offset)) {
            self.count(place, offset);
        }
    }

    fn count(&mut self, place: Place, offset: i64) {
        if let Some(void) = self.void.get_mut(&place) {
            void.remove(&offset);
        }
        self.counted.entry(place).or_default().insert(offset);
    }

    /// The producer id, and whether its transaction is open, if only that transaction has committed the offset and is not
    /// committed itself.
    pub(super) fn uncommitted_by(&self, place: &Place, offset: i64) -> Option<(i64, bool)> {
        let producer_id = *self.void.get(place)?.get(&offset)?;
        let is_open =
            self.open.get(&producer_id).is_some_and(|open| open.iter().any(|(of, at)| of == place && *at == offset));
        Some((producer_id, is_open))
    }
}
