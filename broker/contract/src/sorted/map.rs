//! The map.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::ops::{Bound, Index, RangeBounds};
use std::{fmt, mem};

use super::iter::{IntoIter, IntoKeys, Iter, IterMut, Keys, Values};

/// The most entries of a chunk, and so the most that an insertion or a removal moves.
pub(super) const CHUNK: usize = if cfg!(test) { 8 } else { 128 };

/// The most entries that are searched one by one.
pub(super) const FEW: usize = if cfg!(test) { 4 } else { 12 };

/// The index of a chunk, and an index in it.
pub(super) type Place = (usize, usize);

#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// The chunks before the last one. None is empty.
    earlier: Vec<Vec<(K, V)>>,
    last: Vec<(K, V)>,
    len: usize,
}

pub struct Entry<'m, K, V> {
    map: &'m mut SortedMap<K, V>,
    key: K,
    found: Result<Place, Place>,
}

impl<'m, K, V> Entry<'m, K, V> {
    #[inline]
    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'m mut V {
        let place = match self.found {
            Ok(place) => place,
            Err(place) => self.map.insert_at(place, (self.key, make())),
        };
        self.map.value_mut(place)
    }

    pub fn or_insert_with_key(self, make: impl FnOnce(&K) -> V) -> &'m mut V {
        let made = self.found.is_err().then(|| make(&self.key));
        self.or_insert_with(|| made.expect("the key is new"))
    }

    pub fn or_insert(self, value: V) -> &'m mut V {
        self.or_insert_with(|| value)
    }

    pub fn or_default(self) -> &'m mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Sets the value, and returns the earlier one.
    pub(super) fn replace(self, value: V) -> Option<V> {
        match self.found {
            Ok(place) => return Some(mem::replace(self.map.value_mut(place), value)),
            Err(place) => self.map.insert_at(place, (self.key, value)),
        };
        None
    }

    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if let Ok(place) = self.found {
            change(self.map.value_mut(place));
        }
        self
    }
}

impl<K, V> SortedMap<K, V> {
    pub const fn new() -> Self {
        SortedMap { earlier: Vec::new(), last: Vec::new(), len: 0 }
    }

    fn chunk(&self, chunk: usize) -> &[(K, V)] {
        self.earlier.get(chunk).unwrap_or(&self.last)
    }

    fn chunk_mut(&mut self, chunk: usize) -> &mut Vec<(K, V)> {
        self.earlier.get_mut(chunk).unwrap_or(&mut self.last)
    }

    /// The entry at a place, if there is one.
    #[inline]
    pub(super) fn at(&self, (chunk, index): Place) -> Option<&(K, V)> {
        if chunk == self.earlier.len() { self.last.get(index) } else { self.earlier.get(chunk)?.get(index) }
    }

    /// The entry of a key whose place has been looked up.
    pub(super) fn entry_at(&mut self, key: K, found: Result<Place, Place>) -> Entry<'_, K, V> {
        Entry { map: self, key, found }
    }

    pub(super) fn value_mut(&mut self, (chunk, index): Place) -> &mut V {
        &mut self.chunk_mut(chunk)[index].1
    }

    /// Whether the entries are so few that they are searched one by one.
    #[inline]
    pub(super) fn has_few(&self) -> bool {
        self.last.len() <= FEW && self.earlier.is_empty()
    }

    /// The place of a key. A test for equality costs less than the comparison with which [`SortedMap::find`] searches.
    #[inline]
    pub(super) fn place_of<Q: Ord + ?Sized>(&self, key: &Q) -> Option<Place>
    where
        K: Borrow<Q>,
    {
        if !self.has_few() {
            return self.search(key).ok();
        }
        let index = self.last.iter().position(|(known, _)| known.borrow() == key)?;
        Some((0, index))
    }

    /// The place of a key, or else where it belongs.
    #[inline]
    pub(super) fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        if !self.has_few() {
            return self.search(key);
        }
        let mut index = 0;
        while index < self.last.len() {
            match key.cmp(self.last[index].0.borrow()) {
                Ordering::Greater => index += 1,
                Ordering::Equal => return Ok((0, index)),
                Ordering::Less => break,
            }
        }
        Err((0, index))
    }

    #[inline(never)]
    pub(super) fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        // Many maps are keyed by an offset or a time, and are mostly asked for their newest entry or the next one.
        match self.last.last().map(|(greatest, _)| key.cmp(greatest.borrow())) {
            Some(Ordering::Greater) => return Err((self.earlier.len(), self.last.len())),
            Some(Ordering::Equal) => return Ok((self.earlier.len(), self.last.len() - 1)),
            Some(Ordering::Less) | None => {}
        }
        let chunk = self.earlier.partition_point(|chunk| chunk[chunk.len() - 1].0.borrow().cmp(key).is_lt());
        match self.chunk(chunk).binary_search_by(|entry| entry.0.borrow().cmp(key)) {
            Ok(index) => Ok((chunk, index)),
            Err(index) => Err((chunk, index)),
        }
    }

    fn places<Q: Ord + ?Sized>(&self, range: impl RangeBounds<Q>) -> (Place, Place)
    where
        K: Borrow<Q>,
    {
        let place = |key, after| match self.find(key) {
            Ok((chunk, index)) => (chunk, index + after),
            Err(place) => place,
        };
        let start = match range.start_bound() {
            Bound::Included(key) => place(key, 0),
            Bound::Excluded(key) => place(key, 1),
            Bound::Unbounded => (0, 0),
        };
        let end = match range.end_bound() {
            Bound::Included(key) => place(key, 1),
            Bound::Excluded(key) => place(key, 0),
            Bound::Unbounded => (self.earlier.len(), self.last.len()),
        };
        (start, end)
    }

    #[inline(never)]
    fn insert_at(&mut self, (mut chunk, mut index): Place, entry: (K, V)) -> Place {
        let entries = self.chunk_mut(chunk);
        if entries.len() == CHUNK {
            // Keys that ascend leave full chunks behind.
            let cut = if index == CHUNK { CHUNK } else { CHUNK / 2 };
            let upper = entries.split_off(cut);
            let lower = mem::replace(entries, upper);
            self.earlier.insert(chunk, lower);
            if index >= cut {
                (chunk, index) = (chunk + 1, index - cut);
            }
        }
        self.chunk_mut(chunk).insert(index, entry);
        self.len += 1;
        (chunk, index)
    }

    #[inline(never)]
    fn remove_at(&mut self, (chunk, index): Place) -> (K, V) {
        let entry = self.chunk_mut(chunk).remove(index);
        self.len -= 1;
        self.tidy(chunk);
        entry
    }

    /// Frees a chunk that has become empty, or the room of one that is nearly so.
    #[inline(never)]
    fn tidy(&mut self, chunk: usize) {
        match self.earlier.get_mut(chunk) {
            Some(entries) if entries.is_empty() => _ = self.earlier.remove(chunk),
            Some(entries) if entries.len() < entries.capacity() / 4 => entries.shrink_to_fit(),
            _ => {}
        }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn clear(&mut self) {
        self.earlier.clear();
        self.last.clear();
        self.len = 0;
    }

    #[inline]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        Some(self.get_key_value(key)?.1)
    }

    #[inline]
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (key, value) = if self.has_few() {
            self.last.iter().find(|(known, _)| known.borrow() == key)?
        } else {
            self.at(self.search(key).ok()?)?
        };
        Some((key, value))
    }

    #[inline]
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        if !self.has_few() {
            return Some(self.value_mut(self.search(key).ok()?));
        }
        let (_, value) = self.last.iter_mut().find(|(known, _)| known.borrow() == key)?;
        Some(value)
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.place_of(key).is_some()
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        Some(self.remove_entry(key)?.1)
    }

    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        Some(self.remove_at(self.place_of(key)?))
    }

    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next_back()
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        (self.len > 0).then(|| self.remove_at((0, 0)))
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { front: [].iter(), middle: self.earlier.iter(), back: self.last.iter() }
    }

    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut { front: [].iter_mut(), middle: self.earlier.iter_mut(), back: self.last.iter_mut() }
    }

    pub fn keys(&self) -> Keys<'_, K, V> {
        self.iter().keys()
    }

    pub fn values(&self) -> Values<'_, K, V> {
        let Iter { front, middle, back } = self.iter();
        Values { front, middle, back }
    }

    pub fn values_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    pub fn into_keys(self) -> IntoKeys<K, V> {
        let IntoIter { front, middle, back } = self.into_iter();
        IntoKeys { front, middle, back }
    }

    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    /// A range that ends before it starts is empty.
    pub fn range<Q: Ord + ?Sized>(&self, range: impl RangeBounds<Q>) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        self.between(self.places(range))
    }

    #[inline(never)]
    fn between(&self, (start, end): (Place, Place)) -> Iter<'_, K, V> {
        let ((first, from), (last, to)) = (start.min(end), end);
        let back = &self.chunk(last)[..to];
        match &self.earlier[first..last] {
            [] => Iter { front: back[from..].iter(), middle: [].iter(), back: [].iter() },
            [front, middle @ ..] => Iter { front: front[from..].iter(), middle: middle.iter(), back: back.iter() },
        }
    }

    pub fn range_mut<Q: Ord + ?Sized>(&mut self, range: impl RangeBounds<Q>) -> IterMut<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let (start, end) = self.places(range);
        let ((first, from), (last, to)) = (start.min(end), end);
        let (before, rest) = self.earlier.split_at_mut(last);
        let back = &mut rest.first_mut().unwrap_or(&mut self.last)[..to];
        match &mut before[first..] {
            [] => IterMut { front: back[from..].iter_mut(), middle: [].iter_mut(), back: [].iter_mut() },
            [front, middle @ ..] => {
                IterMut { front: front[from..].iter_mut(), middle: middle.iter_mut(), back: back.iter_mut() }
            }
        }
    }

    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        // Counted from the end, a chunk keeps its number when an earlier one is freed.
        for later in (0..self.earlier.len() + 1).rev() {
            let chunk = self.earlier.len() - later;
            let entries = self.chunk_mut(chunk);
            let before = entries.len();
            entries.retain_mut(|(key, value)| keep(key, value));
            self.len -= before - entries.len();
            self.tidy(chunk);
        }
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.entry(key).replace(value)
    }

    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        Entry { found: self.find(&key), key, map: self }
    }

    pub fn append(&mut self, other: &mut Self) {
        self.extend(mem::take(other));
    }

    pub fn split_off(&mut self, key: &K) -> Self {
        let (Ok((chunk, index)) | Err((chunk, index))) = self.find(key);
        let entries = self.chunk_mut(chunk);
        let upper = entries.split_off(index);
        let lower = mem::replace(entries, upper);
        let (earlier, last) = (self.earlier.split_off(chunk), mem::replace(&mut self.last, lower));
        let len = last.len() + earlier.iter().map(Vec::len).sum::<usize>();
        self.len -= len;
        SortedMap { earlier, last, len }
    }

    /// Removes the entries at once, whether or not the result is read.
    pub fn extract_if(
        &mut self,
        range: impl RangeBounds<K>,
        mut take: impl FnMut(&K, &mut V) -> bool,
    ) -> std::vec::IntoIter<(K, V)>
    where
        K: Clone,
    {
        let keys =
            Vec::from_iter(self.range_mut(range).filter_map(|(key, value)| take(key, value).then(|| key.clone())));
        Vec::from_iter(keys.iter().filter_map(|key| self.remove_entry(key))).into_iter()
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().zip(other).all(|(one, other)| one == other)
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: Hash, V: Hash> Hash for SortedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len);
        for entry in self {
            entry.hash(state);
        }
    }
}

impl<K: Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("no entry found for key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        Self::from_iter(entries)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        IntoIter { front: Default::default(), middle: self.earlier.into_iter(), back: self.last.into_iter() }
    }
}

impl<'m, K, V> IntoIterator for &'m SortedMap<K, V> {
    type Item = (&'m K, &'m V);
    type IntoIter = Iter<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'m, K, V> IntoIterator for &'m mut SortedMap<K, V> {
    type Item = (&'m K, &'m mut V);
    type IntoIter = IterMut<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}
