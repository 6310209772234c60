//! A sorted map whose copies share their entries.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::ops::Index;
use std::sync::Arc;
use std::{fmt, slice};

/// The most entries of a chunk.
const CHUNK: usize = if cfg!(test) { 4 } else { 32 };

type Chunk<K, V> = Arc<Vec<Arc<(K, V)>>>;

/// The index of a chunk, and an index in it.
type Place = (usize, usize);

/// A sorted map that is copied on write. A clone costs nothing, and a later change copies only the entry, its chunk and the
/// list of chunks.
///
/// So a check can keep a clone of a broker's state, and ask after a step what has changed. Equality and
/// [`SharedMap::changes_since`] skip what both maps share. That misses nothing, because what is shared cannot be changed.
pub struct SharedMap<K, V> {
    /// No chunk is empty.
    chunks: Option<Arc<Vec<Chunk<K, V>>>>,
    len: usize,
}

/// A key whose value differs between two versions of a [`SharedMap`]. A side is `None` if that version lacks the key.
#[derive(Debug, PartialEq, Eq)]
pub struct Change<'m, K, V> {
    pub key: &'m K,
    pub old: Option<&'m V>,
    pub new: Option<&'m V>,
}

impl<K, V> SharedMap<K, V> {
    pub const fn new() -> Self {
        SharedMap { chunks: None, len: 0 }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// Whether one map is a clone of the other, and neither was opened for a change since. Other maps may be equal too.
    #[inline]
    pub fn is_clone_of(&self, other: &Self) -> bool {
        self.chunks.as_ref().map(Arc::as_ptr) == other.chunks.as_ref().map(Arc::as_ptr)
    }

    fn chunks(&self) -> &[Chunk<K, V>] {
        self.chunks.as_ref().map_or(&[], |chunks| chunks)
    }

    /// The place of a key, or else where it belongs.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        let Some(later) = self.chunks().get(1..) else { return Err((0, 0)) };
        let chunk = later.partition_point(|chunk| chunk[0].0.borrow() <= key);
        match self.chunks()[chunk].binary_search_by(|entry| entry.0.borrow().cmp(key)) {
            Ok(index) => Ok((chunk, index)),
            Err(index) => Err((chunk, index)),
        }
    }

    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (chunk, index) = self.find(key).ok()?;
        let (key, value) = &*self.chunks()[chunk][index];
        Some((key, value))
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        Some(self.get_key_value(key)?.1)
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_ok()
    }

    pub fn iter(&self) -> SharedIter<'_, K, V> {
        SharedIter { entries: [].iter(), chunks: self.chunks().iter() }
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// The entry with the greatest key.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = &**self.chunks().last()?.last()?;
        Some((key, value))
    }
}

impl<K: Ord, V> SharedMap<K, V> {
    /// The entries whose key is `first` or greater.
    pub fn iter_from(&self, first: &K) -> SharedIter<'_, K, V> {
        let (Ok((chunk, index)) | Err((chunk, index))) = self.find(first);
        match &self.chunks()[chunk..] {
            [] => self.iter(),
            [own, later @ ..] => SharedIter { entries: own[index..].iter(), chunks: later.iter() },
        }
    }

    /// The keys whose values differ from those in an `earlier` version of the map, ascending.
    pub fn changes_since<'m>(&'m self, earlier: &'m Self) -> impl Iterator<Item = Change<'m, K, V>>
    where
        V: PartialEq,
    {
        let (mut old, mut new) = (earlier.iter(), self.iter());
        if self.is_clone_of(earlier) {
            old.chunks = [].iter();
            new.chunks = [].iter();
        }
        std::iter::from_fn(move || next_unshared(&mut old, &mut new)).filter(|change| change.old != change.new)
    }
}

/// Advances two versions of a map to the next key whose entry they do not share.
fn next_unshared<'m, K: Ord, V>(
    old: &mut SharedIter<'m, K, V>,
    new: &mut SharedIter<'m, K, V>,
) -> Option<Change<'m, K, V>> {
    skip_shared(old, new);
    let order = match (old.peek(), new.peek()) {
        (Some(old), Some(new)) => old.0.cmp(&new.0),
        (Some(_), None) => Ordering::Less,
        (None, _) => Ordering::Greater,
    };
    let old = if order.is_le() { old.next() } else { None };
    let new = if order.is_ge() { new.next() } else { None };
    let (key, _) = old.or(new)?;
    Some(Change { key, old: old.map(|(_, value)| value), new: new.map(|(_, value)| value) })
}

/// Advances two versions of a map past the chunks and entries that they share.
fn skip_shared<K, V>(old: &mut SharedIter<'_, K, V>, new: &mut SharedIter<'_, K, V>) {
    fn is_shared<T>(old: Option<&Arc<T>>, new: Option<&Arc<T>>) -> bool {
        old.zip(new).is_some_and(|(old, new)| Arc::ptr_eq(old, new))
    }
    loop {
        if is_shared(old.whole_chunk(), new.whole_chunk()) {
            old.chunks.next();
            new.chunks.next();
        } else if is_shared(old.peek(), new.peek()) {
            old.next();
            new.next();
        } else {
            return;
        }
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    fn chunks_mut(&mut self) -> &mut Vec<Chunk<K, V>> {
        Arc::make_mut(self.chunks.get_or_insert_default())
    }

    fn entry_mut(&mut self, (chunk, index): Place) -> &mut Arc<(K, V)> {
        &mut Arc::make_mut(&mut self.chunks_mut()[chunk])[index]
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let place = self.find(key).ok()?;
        Some(&mut Arc::make_mut(self.entry_mut(place)).1)
    }

    /// The value of a key, which `make` gives if the key is new.
    pub fn get_or_insert_with(&mut self, key: &K, make: impl FnOnce() -> V) -> &mut V {
        let place = match self.find(key) {
            Ok(place) => place,
            Err(place) => self.insert_at(place, (key.clone(), make())),
        };
        &mut Arc::make_mut(self.entry_mut(place)).1
    }

    /// Sets the value of a key.
    pub fn insert(&mut self, key: K, value: V) {
        match self.find(&key) {
            Ok(place) => *self.entry_mut(place) = Arc::new((key, value)),
            Err(place) => _ = self.insert_at(place, (key, value)),
        }
    }

    /// Adds an entry, and returns its place.
    fn insert_at(&mut self, (chunk, index): Place, entry: (K, V)) -> Place {
        self.len += 1;
        let chunks = self.chunks_mut();
        if chunks.is_empty() {
            chunks.push(Chunk::default());
        }
        let entries = Arc::make_mut(&mut chunks[chunk]);
        entries.insert(index, Arc::new(entry));
        if entries.len() <= CHUNK {
            return (chunk, index);
        }
        let cut = entries.len() / 2;
        let upper = entries.split_off(cut);
        chunks.insert(chunk + 1, Arc::new(upper));
        if index < cut { (chunk, index) } else { (chunk + 1, index - cut) }
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (chunk, index) = self.find(key).ok()?;
        self.len -= 1;
        let chunks = self.chunks_mut();
        let entry = Arc::make_mut(&mut chunks[chunk]).remove(index);
        if chunks[chunk].is_empty() {
            chunks.remove(chunk);
        }
        Some(Arc::unwrap_or_clone(entry).1)
    }

    /// Copies every entry that a clone shares.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        let entries = self.chunks_mut().iter_mut().flat_map(Arc::make_mut);
        entries.map(|entry| &mut Arc::make_mut(entry).1)
    }
}

/// The entries of a [`SharedMap`], ascending.
pub struct SharedIter<'m, K, V> {
    /// The rest of the present chunk, and the chunks after it.
    entries: slice::Iter<'m, Arc<(K, V)>>,
    chunks: slice::Iter<'m, Chunk<K, V>>,
}

impl<'m, K, V> SharedIter<'m, K, V> {
    /// The chunk that the next entry begins, if it begins one.
    fn whole_chunk(&self) -> Option<&'m Chunk<K, V>> {
        if self.entries.len() == 0 { self.chunks.as_slice().first() } else { None }
    }

    fn peek(&self) -> Option<&'m Arc<(K, V)>> {
        self.entries.as_slice().first().or_else(|| self.whole_chunk()?.first())
    }
}

impl<'m, K, V> Iterator for SharedIter<'m, K, V> {
    type Item = (&'m K, &'m V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.entries.len() == 0 {
            self.entries = self.chunks.next()?.iter();
        }
        let (key, value) = &**self.entries.next()?;
        Some((key, value))
    }
}

impl<K, V> Clone for SharedIter<'_, K, V> {
    fn clone(&self) -> Self {
        SharedIter { entries: self.entries.clone(), chunks: self.chunks.clone() }
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SharedIter<'_, K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.clone()).finish()
    }
}

impl<K, V> Clone for SharedMap<K, V> {
    fn clone(&self) -> Self {
        SharedMap { chunks: self.chunks.clone(), len: self.len }
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.iter().fmt(f)
    }
}

impl<K: Ord, V: Eq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.is_clone_of(other) || self.len == other.len && self.changes_since(other).next().is_none()
    }
}

impl<K: Ord, V: Eq> Eq for SharedMap<K, V> {}

impl<K: Hash, V: Hash> Hash for SharedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len);
        self.iter().for_each(|entry| entry.hash(state));
    }
}

impl<K: Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SharedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("no entry found for key")
    }
}

impl<K: Ord + Clone, V: Clone> FromIterator<(K, V)> for SharedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        entries.into_iter().for_each(|(key, value)| map.insert(key, value));
        map
    }
}

impl<'m, K, V> IntoIterator for &'m SharedMap<K, V> {
    type Item = (&'m K, &'m V);
    type IntoIter = SharedIter<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// A sorted multiset that is copied on write, like a [`SharedMap`]. It suits an index over the values of such a map.
#[derive(Clone, Debug)]
pub struct SharedCounts<K>(SharedMap<K, usize>);

impl<K: Ord + Clone> SharedCounts<K> {
    /// Counts a key once more if `by` is 1, or once less if it is -1.
    ///
    /// # Panics
    /// If a count would fall below zero.
    pub fn add(&mut self, key: &K, by: isize) {
        let count = self.0.get_or_insert_with(key, || 0);
        *count = count.checked_add_signed(by).expect("only what was counted is taken back");
        if *count == 0 {
            self.0.remove(key);
        }
    }

    /// How often a key is counted.
    pub fn count(&self, key: &K) -> usize {
        self.0.get(key).copied().unwrap_or(0)
    }

    /// The keys that are counted at least once, with their counts.
    pub fn counts(&self) -> &SharedMap<K, usize> {
        &self.0
    }
}

impl<K> Default for SharedCounts<K> {
    fn default() -> Self {
        SharedCounts(SharedMap::new())
    }
}
