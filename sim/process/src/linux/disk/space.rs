//! The blocks of a disk: which of them files have, and how many a fault has left.
//!
//! The real file system is not asked, because its blocks depend on its kind and on the moment of write-back.

use std::ops::Range;

use tribunal_contract::SortedMap;

use crate::linux::calls::FileId;
use crate::linux::checkpoint::Relocation;

const BLOCK: u64 = super::PAGE as u64;

/// Ranges of block numbers in their order. No two touch.
type Extents = Vec<Range<u64>>;

#[derive(Clone, Default)]
pub(in crate::linux) struct Space {
    /// In blocks. `None` without a limit.
    free: Option<u64>,
    /// The files that have holes, blocks beyond their end or no name. Any other has all blocks up to its length.
    files: SortedMap<FileId, Extents>,
    /// The files that keep their blocks only until their last descriptor is closed.
    nameless: SortedMap<FileId, ()>,
}

fn without_holes(length: u64) -> Extents {
    Vec::from_iter((length > 0).then(|| 0..length.div_ceil(BLOCK)))
}

fn count(extents: &Extents) -> u64 {
    extents.iter().map(|extent| extent.end - extent.start).sum()
}

fn remove(extents: &mut Extents, gone: &Range<u64>) {
    let rest = extents.iter().flat_map(|one| [one.start..one.end.min(gone.start), one.start.max(gone.end)..one.end]);
    *extents = rest.filter(|part| !part.is_empty()).collect();
}

impl Space {
    pub(super) fn relocate(&mut self, to: &Relocation) {
        to.change_keys(&mut self.files);
        to.change_keys(&mut self.nameless);
    }

    /// The free bytes. `None` without a limit.
    pub(in crate::linux) fn free(&self) -> Option<u64> {
        self.free.map(|blocks| blocks.saturating_mul(BLOCK))
    }

    pub(in crate::linux) fn set_free(&mut self, bytes: Option<u64>) {
        self.free = bytes.map(|bytes| bytes / BLOCK);
    }

    /// The position up to which the free blocks let a range be written, in a file of this length.
    pub(in crate::linux) fn end_of_fitting(&self, file: FileId, length: u64, range: Range<u64>) -> u64 {
        let Some(mut free) = self.free else { return range.end };
        let (whole, mut block) = (without_holes(length), range.start / BLOCK);
        for extent in self.files.get(&file).unwrap_or(&whole) {
            let Some(left) = free.checked_sub(extent.start.saturating_sub(block)) else { break };
            (free, block) = (left, block.max(extent.end));
        }
        block.saturating_add(free).saturating_mul(BLOCK).clamp(range.start, range.end)
    }

    /// Changes the blocks of a file, which has these lengths before and after.
    fn change(&mut self, file: FileId, (before, after): (u64, u64), change: impl FnOnce(&mut Extents)) {
        let mut extents = self.files.remove(&file).unwrap_or_else(|| without_holes(before));
        let had = count(&extents);
        change(&mut extents);
        self.free = self.free.map(|free| (free + had).saturating_sub(count(&extents)));
        if extents != without_holes(after) || self.is_nameless(file) {
            self.files.insert(file, extents);
        }
    }

    /// Gives a file the blocks of a range of bytes.
    pub(in crate::linux) fn allocate(&mut self, file: FileId, lengths: (u64, u64), range: Range<u64>) {
        if range.is_empty() {
            return;
        }
        let new = range.start / BLOCK..range.end.div_ceil(BLOCK);
        self.change(file, lengths, |extents| {
            let touched =
                extents.partition_point(|one| one.end < new.start)..extents.partition_point(|one| one.start <= new.end);
            let joined =
                extents[touched.clone()].iter().fold(new, |all, one| all.start.min(one.start)..all.end.max(one.end));
            extents.splice(touched, [joined]);
        });
    }

    /// Frees the blocks that lie wholly within a range of bytes.
    pub(in crate::linux) fn punch(&mut self, file: FileId, length: u64, range: Range<u64>) {
        let gone = range.start.div_ceil(BLOCK)..range.end / BLOCK;
        if !gone.is_empty() {
            self.change(file, (length, length), |extents| remove(extents, &gone));
        }
    }

    /// A file that grows gets a hole. Any other loses the blocks beyond its new end.
    pub(super) fn resize(&mut self, file: FileId, from: u64, to: u64) {
        let first_gone = if to > from { u64::MAX } else { to.div_ceil(BLOCK) };
        self.change(file, (from, to), |extents| remove(extents, &(first_gone..u64::MAX)));
    }

    /// A folder has one block.
    pub(in crate::linux) fn count_folder(&mut self, is_new: bool) {
        self.free = self.free.map(|free| if is_new { free.saturating_sub(1) } else { free + 1 });
    }

    pub(in crate::linux) fn set_nameless(&mut self, file: FileId, length: u64) {
        self.nameless.insert(file, ());
        self.change(file, (length, length), |_| {});
    }

    pub(in crate::linux) fn is_nameless(&self, file: FileId) -> bool {
        self.nameless.contains_key(&file)
    }

    pub(in crate::linux) fn free_all(&mut self, file: FileId) {
        self.change(file, (0, 0), Vec::clear);
        self.forget(file);
    }

    pub(in crate::linux) fn forget(&mut self, file: FileId) {
        self.files.remove(&file);
        self.nameless.remove(&file);
    }

    /// Forgets the holes of files that may be gone.
    pub(super) fn retain(&mut self, is_known: impl Fn(FileId) -> bool) {
        self.files.retain(|file, _| is_known(*file) || self.nameless.contains_key(file));
    }
}
