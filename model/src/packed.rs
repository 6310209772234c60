//! A list that takes a few bytes for each row, for what the checks keep of every record.

use std::hash::{Hash, Hasher};
use std::marker::PhantomData;

use tribunal_contract::Time;
use tribunal_records::varint;

/// The rows of a block. A lookup decodes one block.
const BLOCK: usize = 32;

/// A value that consists of `N` numbers.
pub(crate) trait Row<const N: usize>: Copy {
    fn to_numbers(self) -> [i64; N];
    fn from_numbers(numbers: [i64; N]) -> Self;
}

/// A list of rows. Each number is stored as a varint of its difference from the row before, so offsets and times take few bytes.
#[derive(Clone, Debug)]
pub(crate) struct Packed<T, const N: usize> {
    bytes: Vec<u8>,
    len: usize,
    /// The last row. Zeros in an empty list.
    last: [i64; N],
    /// The beginning of each block except the first.
    blocks: Vec<Cursor<N>>,
    row: PhantomData<T>,
}

/// A place between two rows.
#[derive(Clone, Copy, Debug)]
struct Cursor<const N: usize> {
    /// The index of the next row's first byte.
    position: usize,
    /// The row before. Zeros at the beginning of the list.
    previous: [i64; N],
}

impl<const N: usize> Cursor<N> {
    /// Moves over the next row, which must exist, and returns it.
    #[inline]
    fn advance(&mut self, bytes: &[u8]) -> [i64; N] {
        for number in &mut self.previous {
            let difference = varint::read_i64(bytes, &mut self.position).expect("`push` writes whole rows");
            *number = number.wrapping_add(difference);
        }
        self.previous
    }
}

impl<T, const N: usize> Packed<T, N> {
    pub(crate) const fn new() -> Self {
        Packed { bytes: Vec::new(), len: 0, last: [0; N], blocks: Vec::new(), row: PhantomData }
    }
}

impl<T: Row<N>, const N: usize> Packed<T, N> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[inline]
    pub(crate) fn last(&self) -> Option<T> {
        (self.len > 0).then(|| T::from_numbers(self.last))
    }

    #[inline]
    pub(crate) fn push(&mut self, row: T) {
        if self.len > 0 && self.len.is_multiple_of(BLOCK) {
            self.blocks.push(Cursor { position: self.bytes.len(), previous: self.last });
        }
        let numbers = row.to_numbers();
        for (number, before) in numbers.into_iter().zip(self.last) {
            varint::write(&mut self.bytes, number.wrapping_sub(before));
        }
        self.last = numbers;
        self.len += 1;
    }

    /// The place before the row with this index, which is at most the length.
    fn cursor_before(&self, index: usize) -> Cursor<N> {
        let block = (index / BLOCK).min(self.blocks.len());
        let mut cursor = if block == 0 { Cursor { position: 0, previous: [0; N] } } else { self.blocks[block - 1] };
        for _ in block * BLOCK..index {
            cursor.advance(&self.bytes);
        }
        cursor
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = T> {
        self.iter_from(0)
    }

    /// The row with this index and all later ones.
    pub(crate) fn iter_from(&self, index: usize) -> impl Iterator<Item = T> {
        let mut cursor = self.cursor_before(index.min(self.len));
        (index..self.len).map(move |_| T::from_numbers(cursor.advance(&self.bytes)))
    }

    pub(crate) fn get(&self, index: usize) -> Option<T> {
        self.iter_from(index).next()
    }

    /// The index at which the block begins that has the first row which `is_before` rejects.
    fn block_start(&self, is_before: impl Fn(T) -> bool) -> usize {
        self.blocks.partition_point(|block| is_before(T::from_numbers(block.previous))) * BLOCK
    }

    /// The number of rows that `is_before` accepts. As for a slice, they must precede all others.
    pub(crate) fn partition_point(&self, is_before: impl Fn(T) -> bool) -> usize {
        let start = self.block_start(&is_before);
        start + self.iter_from(start).take_while(|row| is_before(*row)).count()
    }

    /// The first row that `is_before` rejects. The rows that it accepts must precede all others.
    pub(crate) fn first_after(&self, is_before: impl Fn(T) -> bool) -> Option<T> {
        self.iter_from(self.block_start(&is_before)).find(|row| !is_before(*row))
    }

    /// Removes the row with this index and all later ones, and returns them.
    pub(crate) fn split_off(&mut self, index: usize) -> Vec<T> {
        if index >= self.len {
            return Vec::new();
        }
        let removed = self.iter_from(index).collect();
        let cursor = self.cursor_before(index);
        self.bytes.truncate(cursor.position);
        self.blocks.truncate(index.saturating_sub(1) / BLOCK);
        self.last = cursor.previous;
        self.len = index;
        removed
    }
}

impl<T, const N: usize> Default for Packed<T, N> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T, const N: usize> Hash for Packed<T, N> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.bytes.hash(hasher);
    }
}

impl<T: Row<N>, const N: usize> FromIterator<T> for Packed<T, N> {
    fn from_iter<I: IntoIterator<Item = T>>(rows: I) -> Self {
        let mut packed = Self::new();
        rows.into_iter().for_each(|row| packed.push(row));
        packed
    }
}

/// An offset, and the time of something that has happened to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimedOffset {
    pub(crate) offset: i64,
    pub(crate) at: Time,
}

impl Row<2> for TimedOffset {
    fn to_numbers(self) -> [i64; 2] {
        [self.offset, self.at.0 as i64]
    }

    fn from_numbers([offset, at]: [i64; 2]) -> Self {
        TimedOffset { offset, at: Time(at as u64) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(count: usize) -> Vec<TimedOffset> {
        (0..count as u64)
            .map(|n| TimedOffset { offset: 3 * n as i64 - 1, at: Time(n.wrapping_mul(u64::MAX / 7)) })
            .collect()
    }

    #[test]
    fn a_packed_list_answers_like_a_slice() {
        let all = rows(3 * BLOCK);
        let packed = Packed::from_iter(all.iter().copied());
        for offset in -2..10 * BLOCK as i64 {
            let index = all.partition_point(|row| row.offset < offset);
            assert_eq!(packed.partition_point(|row| row.offset < offset), index);
            assert_eq!(packed.first_after(|row| row.offset < offset), all.get(index).copied());
            assert_eq!(packed.get(index), all.get(index).copied());
        }
    }

    #[test]
    fn a_list_grows_again_after_a_cut() {
        let all = rows(2 * BLOCK + 2);
        for cut in 0..=all.len() {
            let mut packed = Packed::from_iter(all.iter().copied());
            assert_eq!(packed.split_off(cut), all[cut..]);
            assert_eq!(packed.last(), all[..cut].last().copied());
            all[cut..].iter().for_each(|row| packed.push(*row));
            assert!((0..all.len()).all(|index| packed.get(index) == Some(all[index])), "{cut}");
        }
    }
}
