//! A piece of a file: the bytes of one write, or a block into which writes were joined.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::blocks::{BLOCK, Compressed};
use super::overwrite::patched;

#[derive(Clone, Debug)]
pub(super) struct Chunk {
    /// The position of its first byte in the file.
    pub(super) start: u64,
    pub(super) data: Data,
}

#[derive(Clone, Debug)]
pub(super) enum Data {
    Plain(Bytes),
    /// A whole block. It becomes plain when it is changed.
    Compressed(Arc<Compressed>),
}

impl Chunk {
    /// The position after its last byte.
    #[inline]
    pub(super) fn end(&self) -> u64 {
        match &self.data {
            Data::Plain(bytes) => self.start + bytes.len() as u64,
            Data::Compressed(_) => self.start + BLOCK,
        }
    }

    /// The bytes at these positions of the file, which the chunk must have.
    #[inline]
    pub(super) fn read(&self, positions: Range<u64>) -> Bytes {
        let indexes = self.index_of(positions.start)..self.index_of(positions.end);
        match &self.data {
            Data::Plain(bytes) => bytes.slice(indexes),
            Data::Compressed(block) => block.bytes().slice(indexes),
        }
    }

    /// Adds the bytes that the chunk has of these positions to `out`.
    pub(super) fn copy_to(&self, out: &mut Vec<u8>, positions: Range<u64>) {
        let indexes = self.index_of(positions.start.max(self.start))..self.index_of(positions.end.min(self.end()));
        match &self.data {
            Data::Plain(bytes) => out.extend_from_slice(&bytes[indexes]),
            Data::Compressed(block) => out.extend_from_slice(&block.bytes()[indexes]),
        }
    }

    /// Replaces the bytes from `position` on, which the chunk must have.
    pub(super) fn patch(&mut self, position: u64, new: &[u8]) {
        self.data = Data::Plain(patched(&self.read(self.start..self.end()), self.index_of(position), new));
    }

    /// Removes the bytes from `position` on, and returns them as a chunk. The position must lie within this one.
    pub(super) fn split_off(&mut self, position: u64) -> Chunk {
        let mut earlier = self.read(self.start..self.end());
        let later = earlier.split_off(self.index_of(position));
        self.data = Data::Plain(earlier);
        Chunk { start: position, data: Data::Plain(later) }
    }

    /// Removes the bytes from `position` on, if it has any.
    pub(super) fn truncate(&mut self, position: u64) {
        if position < self.end() {
            self.data = Data::Plain(self.read(self.start..position));
        }
    }

    #[inline]
    fn index_of(&self, position: u64) -> usize {
        (position - self.start) as usize
    }
}
