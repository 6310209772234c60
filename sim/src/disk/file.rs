//! One file: its writes, and how far they are durable.

use bytes::{Bytes, BytesMut};
use tribunal_contract::SortedMap;

use super::blocks::{BLOCK, SharedBlocks};
use super::chunk::{Chunk, Data};
use super::later_writes::LaterWrites;
use super::overwrite::Overwrites;
use crate::Seed;

/// The unit that the device writes atomically, in bytes.
pub(super) const SECTOR: u64 = 512;

#[derive(Clone, Debug)]
pub(super) struct File {
    pub(super) seed: Seed,
    /// The writes in order and without gaps. Each keeps the buffer it was appended with, until they are joined into blocks.
    chunks: Vec<Chunk>,
    len: u64,
    /// The position up to which the writes are joined. A multiple of [`BLOCK`].
    joined: u64,
    /// The position up to which completed syncs cover the file.
    synced: u64,
    /// The position from which a failed sync dropped dirty pages: no later sync makes those bytes durable.
    forgotten: Option<u64>,
    /// The time at which the latest requested sync completes.
    last_sync: u64,
    /// The number of truncations so far.
    cuts: u32,
    /// The durable bytes that an unsynced truncation removed. A power loss may undo the truncation.
    before: Option<Box<Before>>,
    overwrites: Overwrites,
    /// `None` until a sync fails.
    later: Option<Box<LaterWrites>>,
    /// The rotten bytes: for each position, the bits that every read returns flipped.
    rot: SortedMap<u64, u8>,
    /// Whether it has a name, so that processes see it.
    pub(super) named: bool,
    /// The rounds of write-back since it became dirty. `None` if write-back does not look at it.
    pub(super) dirty_rounds: Option<u8>,
}

/// A file's durable bytes before a truncation.
#[derive(Clone, Debug)]
struct Before {
    chunks: Vec<Chunk>,
    len: u64,
}

/// The part of a file that a sync covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) struct Covered {
    pub(super) len: u64,
    cuts: u32,
    overwrites: u64,
}

impl File {
    pub(super) const fn new(seed: Seed) -> File {
        File {
            seed,
            chunks: Vec::new(),
            len: 0,
            joined: 0,
            synced: 0,
            forgotten: None,
            last_sync: 0,
            cuts: 0,
            before: None,
            overwrites: Overwrites::new(),
            later: None,
            rot: SortedMap::new(),
            named: true,
            dirty_rounds: None,
        }
    }

    pub(super) const fn len(&self) -> u64 {
        self.len
    }

    /// The length that survives every power loss.
    pub(super) const fn durable(&self) -> u64 {
        self.synced
    }

    /// Whether a sync could make more of it durable.
    pub(super) fn is_dirty(&self) -> bool {
        self.synced < self.len || self.before.is_some() || !self.overwrites.is_empty()
    }

    #[inline]
    pub(super) fn append(&mut self, data: Bytes) -> u64 {
        let start = self.len;
        if !data.is_empty() {
            if let Some(later) = &mut self.later {
                later.add(self.overwrites.count(), start, data.clone());
            }
            self.len += data.len() as u64;
            self.chunks.push(Chunk { start, data: Data::Plain(data) });
        }
        start
    }

    /// Joins the writes of each block that has been filled since the last call. The contents do not change.
    pub(super) fn join_writes(&mut self, blocks: &mut SharedBlocks) {
        if self.joined + BLOCK > self.len {
            return;
        }
        // The chunks are taken out and put back block by block, so that none of them is moved twice.
        let first = self.chunk_at(self.joined);
        let mut later = self.chunks.split_off(first).into_iter();
        while self.joined + BLOCK <= self.len {
            let (start, end) = (self.joined, self.joined + BLOCK);
            while self.chunks.last().is_none_or(|last| last.end() < end) {
                self.chunks.push(later.next().expect("the chunks reach the end of the file"));
            }
            self.join_block(start, blocks);
            self.joined = end;
        }
        self.chunks.extend(later);
    }

    /// Replaces the writes in the block at `start` by one shared chunk. The last chunk must hold the block's last byte.
    fn join_block(&mut self, start: u64, blocks: &mut SharedBlocks) {
        let data = blocks.share(&self.pristine(start, BLOCK as usize));
        self.split(start);
        self.split(start + BLOCK);
        let writes = self.chunk_at(start)..=self.chunk_at(start + BLOCK - 1);
        self.chunks.splice(writes, [Chunk { start, data }]);
    }

    /// The index of the chunk that holds the byte at `position`, which must exist.
    #[inline]
    fn chunk_at(&self, position: u64) -> usize {
        let last = self.chunks.len() - 1;
        if self.chunks[last].start <= position {
            return last;
        }
        self.chunks.partition_point(|chunk| chunk.start <= position) - 1
    }

    /// Writes in the midst of the file. The bytes must be there already.
    pub(super) fn write(&mut self, position: u64, data: &[u8]) {
        let old = self.pristine(position, data.len());
        self.put(position, data);
        self.overwrites.add(position, old);
        self.later
            .iter_mut()
            .for_each(|later| later.add(self.overwrites.count(), position, Bytes::copy_from_slice(data)));
        let rotten: Vec<u64> = self.rot.range(position..position + data.len() as u64).map(|(at, _)| *at).collect();
        for at in rotten {
            self.rot.remove(&at);
        }
    }

    fn put(&mut self, position: u64, data: &[u8]) {
        let end = position + data.len() as u64;
        // A chunk may hold many pages of a database, and only the written one is to be copied.
        self.split(position);
        self.split(end);
        let first = self.chunks.partition_point(|chunk| chunk.start <= position).saturating_sub(1);
        for chunk in self.chunks[first..].iter_mut().take_while(|chunk| chunk.start < end) {
            let (from, to) = (position.max(chunk.start), end.min(chunk.end()));
            if from < to {
                chunk.patch(from, &data[(from - position) as usize..(to - position) as usize]);
            }
        }
    }

    /// Lets a chunk begin at `position`, if the file reaches beyond it.
    fn split(&mut self, position: u64) {
        let after = self.chunks.partition_point(|chunk| chunk.start < position);
        if let Some(chunk) = self.chunks[..after].last_mut()
            && position < chunk.end()
        {
            let later = chunk.split_off(position);
            self.chunks.insert(after, later);
        }
    }

    /// Reads from the medium. The read is zero-copy if one write holds all of it and no byte is rotten.
    #[inline]
    pub(super) fn read(&self, position: u64, len: usize) -> Bytes {
        let bytes = self.pristine(position, len);
        if self.rot.is_empty() { bytes } else { self.rotten(position, bytes) }
    }

    /// Whether any byte reads wrong.
    pub(super) fn is_rotten(&self) -> bool {
        !self.rot.is_empty()
    }

    #[cold]
    fn rotten(&self, position: u64, bytes: Bytes) -> Bytes {
        let mut out = BytesMut::from(&bytes[..]);
        for (&at, &bits) in self.rot.range(position..position + bytes.len() as u64) {
            out[(at - position) as usize] ^= bits;
        }
        out.freeze()
    }

    /// Makes every read of the byte at `position` return it with `bits` flipped. False beyond the end.
    pub(super) fn corrupt(&mut self, position: u64, bits: u8) -> bool {
        let there = position < self.len && bits != 0;
        if there {
            *self.rot.entry(position).or_default() ^= bits;
        }
        there
    }

    /// Overwrites the bytes at `position` with `data`, as a write meant for another file does.
    pub(super) fn overwrite(&mut self, position: u64, data: &[u8]) {
        let old = self.pristine(position, data.len());
        for (n, (&new, &old)) in data.iter().zip(&old[..]).enumerate() {
            if new != old {
                self.rot.insert(position + n as u64, new ^ old);
            }
        }
    }

    fn pristine(&self, position: u64, len: usize) -> Bytes {
        if position >= self.len || len == 0 {
            return Bytes::new();
        }
        let end = position + (self.len - position).min(len as u64);
        let first = self.chunk_at(position);
        if end <= self.chunks[first].end() {
            return self.chunks[first].read(position..end);
        }
        let mut out = Vec::with_capacity((end - position) as usize);
        for chunk in self.chunks[first..].iter().take_while(|chunk| chunk.start < end) {
            chunk.copy_to(&mut out, position..end);
        }
        out.into()
    }

    pub(super) fn truncate(&mut self, len: u64) {
        if len >= self.len {
            return;
        }
        self.cuts += 1;
        if len < self.synced && self.before.is_none() {
            self.before = Some(Box::new(Before { chunks: self.chunks_up_to(self.synced), len: self.synced }));
        }
        self.overwrites.truncate(len);
        self.later.iter_mut().for_each(|later| later.truncate(len));
        self.rot.split_off(&len);
        self.chunks.truncate(self.chunks.partition_point(|chunk| chunk.start < len));
        if let Some(last) = self.chunks.last_mut() {
            last.truncate(len);
        }
        self.len = len;
        self.joined = self.joined.min(len - len % BLOCK);
        self.synced = self.synced.min(len);
        self.forgotten = self.forgotten.filter(|&from| from < len);
    }

    /// The completion time of a sync that would take until `at`. It is not before that of earlier syncs.
    pub(super) fn sync_time(&mut self, at: u64) -> u64 {
        self.last_sync = self.last_sync.max(at);
        self.last_sync
    }

    /// The bytes up to `len`, which must not exceed the file's length.
    fn chunks_up_to(&self, len: u64) -> Vec<Chunk> {
        let mut chunks = self.chunks[..self.chunks.partition_point(|chunk| chunk.start < len)].to_vec();
        if let Some(last) = chunks.last_mut() {
            last.truncate(len);
        }
        chunks
    }

    /// The part that a sync requested now covers.
    pub(super) const fn covered(&self) -> Covered {
        Covered { len: self.len, cuts: self.cuts, overwrites: self.overwrites.count() }
    }

    pub(super) fn synced(&mut self, covers: Covered) {
        let reach = self.forgotten.unwrap_or(u64::MAX).min(covers.len).min(self.len);
        self.synced = self.synced.max(reach);
        self.dirty_rounds = self.dirty_rounds.map(|_| 0);
        self.overwrites.synced(covers.overwrites);
        self.later.iter_mut().for_each(|later| later.end_sync((covers.overwrites, covers.len), true));
        if covers.cuts == self.cuts {
            self.before = None;
        }
    }

    pub(super) fn sync_failed(&mut self, covers: Covered) {
        self.overwrites.sync_failed(covers.overwrites);
        self.later.get_or_insert_default().end_sync((covers.overwrites, covers.len), false);
        if covers.len > self.synced && self.forgotten.is_none() {
            self.forgotten = Some(self.synced);
        }
    }

    /// Makes all written bytes durable.
    pub(super) fn settle(&mut self) {
        (self.synced, self.forgotten, self.before) = (self.len, None, None);
        (self.overwrites, self.later, self.dirty_rounds) = (Overwrites::new(), None, None);
    }

    /// Applies the `nth` power loss. Synced bytes stay, and an unsynced truncation may be undone. With a chance of
    /// `percent` in 100 some unsynced bytes survive as well: a prefix that ends at any byte, or scattered sectors with
    /// other contents in place of the missing ones.
    pub(super) fn power_lost(&mut self, nth: u64, percent: u8) {
        let later = self.later.take();
        self.lose_unsynced(nth, percent);
        for (position, data) in later.into_iter().flat_map(|later| later.into_saved()) {
            self.append(vec![0; (position + data.len() as u64).saturating_sub(self.len) as usize].into());
            self.put(position, &data);
        }
        self.settle();
    }

    fn lose_unsynced(&mut self, nth: u64, percent: u8) {
        let draws = self.seed.fork("power loss").index(nth);
        self.last_sync = 0;
        for (position, old) in self.overwrites.power_lost(draws.fork("overwrites"), percent) {
            self.put(position, &old);
        }
        if let Some(before) = self.before.take()
            && draws.chance(2, percent)
        {
            (self.chunks, self.len) = (before.chunks, before.len);
            return self.settle();
        }
        let unsynced = self.len - self.synced;
        let kept = if self.forgotten.is_none() && unsynced > 0 && draws.chance(0, percent) {
            draws.below(1, unsynced + 1)
        } else {
            0
        };
        self.truncate(self.synced + kept);
        if kept > 0 && draws.chance(3, 50) {
            self.scatter(draws.fork("sectors"));
        }
        // After a power loss the page cache is empty: all that the file holds is on the device.
        self.settle();
    }

    /// Scatters the sectors behind the synced bytes: some were written, some were not, and some in part.
    fn scatter(&mut self, draws: Seed) {
        let from = self.synced;
        let mut bytes = BytesMut::from(&self.pristine(from, (self.len - from) as usize)[..]);
        let zeros = draws.chance(0, 75);
        let mut at = 0;
        while at < bytes.len() {
            let sector = (from + at as u64) / SECTOR;
            let end = bytes.len().min((((sector + 1) * SECTOR) - from) as usize);
            let written = match draws.below(1 + sector * 2, 16) {
                0..9 => end - at,
                9..15 => 0,
                _ => draws.below(2 + sector * 2, (end - at) as u64 + 1) as usize,
            };
            for (n, byte) in bytes[at + written..end].iter_mut().enumerate() {
                *byte = if zeros { 0 } else { draws.fork("old").index(sector).draw(n as u64) as u8 };
            }
            at = end;
        }
        self.truncate(from);
        self.append(bytes.freeze());
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Op {
        Append(Vec<u8>),
        Read(u64, usize),
        Truncate(u64),
        Synced(u64),
        PowerLoss,
    }

    fn ops() -> impl Strategy<Value = Vec<Op>> {
        let op = prop_oneof![
            4 => prop::collection::vec(any::<u8>(), 0..20).prop_map(Op::Append),
            3 => (0u64..120, 0usize..60).prop_map(|(at, len)| Op::Read(at, len)),
            1 => (0u64..100).prop_map(Op::Truncate),
            1 => (0u64..100).prop_map(Op::Synced),
            1 => Just(Op::PowerLoss),
        ];
        prop::collection::vec(op, 1..60)
    }

    proptest! {
        #[test]
        fn a_file_is_its_writes_and_power_leaves_what_was_synced_or_undoes_a_cut(ops in ops(), seed in any::<u64>()) {
            let mut file = File::new(Seed(seed));
            let mut bytes: Vec<u8> = Vec::new();
            let mut synced = 0u64;
            let mut before: Option<Vec<u8>> = None;
            for (nth, op) in ops.into_iter().enumerate() {
                match op {
                    Op::Append(data) => {
                        prop_assert_eq!(file.append(Bytes::from(data.clone())), bytes.len() as u64);
                        bytes.extend(data);
                    }
                    Op::Read(at, len) => {
                        let start = bytes.len().min(at as usize);
                        let end = bytes.len().min(start + len);
                        prop_assert_eq!(&file.read(at, len)[..], &bytes[start..end]);
                    }
                    Op::Truncate(len) => {
                        if len < synced && before.is_none() {
                            before = Some(bytes[..synced as usize].to_vec());
                        }
                        file.truncate(len);
                        bytes.truncate(len as usize);
                        synced = synced.min(bytes.len() as u64);
                    }
                    Op::Synced(covers) => {
                        file.synced(Covered { len: covers, cuts: file.cuts, overwrites: 0 });
                        synced = synced.max(covers.min(bytes.len() as u64));
                        before = None;
                    }
                    Op::PowerLoss => {
                        file.power_lost(nth as u64, 50);
                        let found = file.read(0, usize::MAX);
                        let undone = before.as_ref().is_some_and(|before| found[..] == before[..]);
                        if !undone {
                            prop_assert!(file.len() >= synced && file.len() <= bytes.len() as u64);
                            prop_assert_eq!(&found[..synced as usize], &bytes[..synced as usize]);
                        }
                        bytes = found.to_vec();
                        synced = file.len();
                        before = None;
                    }
                }
                prop_assert_eq!(file.len(), bytes.len() as u64);
                prop_assert_eq!(file.durable(), synced);
                prop_assert_eq!(&file.read(0, bytes.len())[..], &bytes[..]);
            }
        }
    }

    #[test]
    fn a_read_within_one_write_shares_its_memory() {
        let mut file = File::new(Seed(1));
        file.append(Bytes::from_static(b"head"));
        let data = Bytes::from(vec![7; 100]);
        file.append(data.clone());
        assert_eq!(file.read(4, 100).as_ptr(), data.as_ptr());
        assert_eq!(file.read(14, 5).as_ptr(), data[10..].as_ptr());
    }

    #[test]
    fn a_later_sync_does_not_save_data_of_a_failed_one() {
        let mut file = File::new(Seed(1));
        file.append(Bytes::from_static(b"safe"));
        file.synced(file.covered());
        file.append(Bytes::from_static(b"gone"));
        file.sync_failed(file.covered());
        file.append(Bytes::from_static(b"more"));
        file.synced(file.covered());
        assert_eq!((file.len(), file.durable()), (12, 4));
        file.truncate(4);
        file.append(Bytes::from_static(b"again"));
        file.synced(file.covered());
        assert_eq!(file.durable(), 9);
    }

    #[test]
    fn only_an_unsynced_truncation_may_be_undone() {
        let cut = |synced: bool| {
            let mut file = File::new(Seed(1));
            file.append(Bytes::from_static(b"old history"));
            file.synced(file.covered());
            file.truncate(4);
            file.append(Bytes::from_static(b"new"));
            if synced {
                file.synced(file.covered());
            }
            file.power_lost(0, 100);
            file.read(0, 100)
        };
        assert_eq!(cut(false), b"old history"[..]);
        assert_eq!(cut(true), b"old new"[..]);
    }

    #[test]
    fn rot_survives_rereads_until_its_bytes_are_truncated() {
        let mut file = File::new(Seed(1));
        file.append(Bytes::from_static(b"abc"));
        assert!(file.corrupt(1, 1) && !file.corrupt(3, 1));
        assert_eq!((file.read(0, 3), file.read(0, 3)), (Bytes::from_static(b"acc"), Bytes::from_static(b"acc")));
        file.overwrite(0, b"xyz");
        assert_eq!(file.read(0, 3), b"xyz"[..]);
        file.truncate(1);
        file.append(Bytes::from_static(b"bc"));
        assert_eq!(file.read(0, 3), b"xbc"[..]);
    }

    #[test]
    fn a_power_loss_can_keep_a_later_sector_without_an_earlier_one() {
        let holes = |seed: u64| {
            let mut file = File::new(Seed(seed));
            file.append(Bytes::from(vec![7; 8 * SECTOR as usize]));
            file.power_lost(0, 100);
            let found = file.read(0, usize::MAX);
            let first_gap = found.iter().position(|&byte| byte != 7);
            first_gap.is_some_and(|gap| found[gap..].contains(&7))
        };
        assert!((0..50).filter(|&seed| holes(seed)).count() > 5);
    }
}
