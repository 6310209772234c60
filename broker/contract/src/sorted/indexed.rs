//! A sorted map whose lookups cost the same at any size.

use std::borrow::Borrow;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut, Index};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use rustc_hash::FxHasher;

use super::iter::{IntoIter, Iter, IterMut};
use super::map::{CHUNK, Entry, FEW, Place, SortedMap};

/// The pairs of slots for each entry. More than two keys that share a pair displace each other, and are then searched for.
const PAIRS_PER_ENTRY: usize = 4;

/// A [`SortedMap`] that remembers where it has last found each key, in a table by the key's hash.
///
/// It suits keys that stay and are looked up often: partitions, connections, files and members. For keys that come and go,
/// such as offsets, the table only costs memory. A remembered place is verified before it is used, so no result depends on it.
pub struct IndexedMap<K, V> {
    map: SortedMap<K, V>,
    /// Empty while the map is small. The slots are atomic because a lookup takes `&self`, and the model checker shares states.
    places: Box<[[AtomicU32; 2]]>,
}

impl<K, V> IndexedMap<K, V> {
    pub fn new() -> Self {
        Self::from(SortedMap::new())
    }

    /// The place of a key.
    #[inline]
    fn place_of<Q: Ord + Hash + ?Sized>(&self, key: &Q) -> Option<Place>
    where
        K: Borrow<Q>,
    {
        if self.places.is_empty() { self.map.place_of(key) } else { self.look_up(key) }
    }

    /// The place of a key in a map that has a table. The table remembers it, if it has not done so before.
    #[inline(never)]
    fn look_up<Q: Ord + Hash + ?Sized>(&self, key: &Q) -> Option<Place>
    where
        K: Borrow<Q>,
    {
        let mut hasher = FxHasher::default();
        key.hash(&mut hasher);
        let [newer, older] = &self.places[hasher.finish() as usize & (self.places.len() - 1)];
        for slot in [newer, older] {
            let position = slot.load(Relaxed) as usize;
            let remembered = (position / CHUNK, position % CHUNK);
            if self.map.at(remembered).is_some_and(|(there, _)| there.borrow() == key) {
                return Some(remembered);
            }
        }
        let (chunk, index) = self.map.search(key).ok()?;
        older.store(newer.load(Relaxed), Relaxed);
        newer.store((chunk * CHUNK + index) as u32, Relaxed);
        Some((chunk, index))
    }

    /// Gives the map a larger table, if so many entries would outgrow the present one.
    fn grow_table(&mut self, entries: usize) {
        if entries > FEW && entries * PAIRS_PER_ENTRY / 2 > self.places.len() {
            self.places = empty_table(entries);
        }
    }

    #[inline]
    pub fn get_key_value<Q: Ord + Hash + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        if self.places.is_empty() {
            return self.map.get_key_value(key);
        }
        let (key, value) = self.map.at(self.look_up(key)?)?;
        Some((key, value))
    }

    #[inline]
    pub fn get<Q: Ord + Hash + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        Some(self.get_key_value(key)?.1)
    }

    #[inline]
    pub fn get_mut<Q: Ord + Hash + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        if self.places.is_empty() {
            return self.map.get_mut(key);
        }
        let place = self.look_up(key)?;
        Some(self.map.value_mut(place))
    }

    #[inline]
    pub fn contains_key<Q: Ord + Hash + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.place_of(key).is_some()
    }

    pub fn clear(&mut self) {
        *self = Self::new();
    }
}

impl<K: Ord + Hash, V> IndexedMap<K, V> {
    #[inline]
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        match self.place_of(&key) {
            Some(place) => self.map.entry_at(key, Ok(place)),
            None => self.vacant_entry(key),
        }
    }

    #[inline(never)]
    fn vacant_entry(&mut self, key: K) -> Entry<'_, K, V> {
        self.grow_table(self.map.len() + 1);
        self.map.entry(key)
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.entry(key).replace(value)
    }
}

/// The table for a map with so many entries. Its length is a power of two, or zero if the map is small enough to scan.
fn empty_table(entries: usize) -> Box<[[AtomicU32; 2]]> {
    let pairs = if entries > FEW { (entries * PAIRS_PER_ENTRY).next_power_of_two() } else { 0 };
    (0..pairs).map(|_| Default::default()).collect()
}

impl<K, V> From<SortedMap<K, V>> for IndexedMap<K, V> {
    fn from(map: SortedMap<K, V>) -> Self {
        IndexedMap { places: empty_table(map.len()), map }
    }
}

impl<K, V> Deref for IndexedMap<K, V> {
    type Target = SortedMap<K, V>;

    fn deref(&self) -> &SortedMap<K, V> {
        &self.map
    }
}

impl<K, V> DerefMut for IndexedMap<K, V> {
    fn deref_mut(&mut self) -> &mut SortedMap<K, V> {
        &mut self.map
    }
}

impl<K: Clone, V: Clone> Clone for IndexedMap<K, V> {
    fn clone(&self) -> Self {
        Self::from(self.map.clone())
    }
}

impl<K, V> Default for IndexedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for IndexedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.map.fmt(f)
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for IndexedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.map == other.map
    }
}

impl<K: Eq, V: Eq> Eq for IndexedMap<K, V> {}

impl<K: Hash, V: Hash> Hash for IndexedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.map.hash(state);
    }
}

impl<K: Borrow<Q>, Q: Ord + Hash + ?Sized, V> Index<&Q> for IndexedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("no entry found for key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for IndexedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        self.map.extend(entries);
        self.grow_table(self.map.len());
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for IndexedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        Self::from(SortedMap::from_iter(entries))
    }
}

impl<K, V> IntoIterator for IndexedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.map.into_iter()
    }
}

impl<'m, K, V> IntoIterator for &'m IndexedMap<K, V> {
    type Item = (&'m K, &'m V);
    type IntoIter = Iter<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.map.iter()
    }
}

impl<'m, K, V> IntoIterator for &'m mut IndexedMap<K, V> {
    type Item = (&'m K, &'m mut V);
    type IntoIter = IterMut<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.map.iter_mut()
    }
}
