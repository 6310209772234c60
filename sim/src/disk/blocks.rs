//! Equal blocks of all disks share their memory, and those of a large run are compressed.
//!
//! A log that grows by small batches would cost more for its list of writes than for its bytes. So writes are joined into
//! blocks. Replicas have the same bytes at the same positions, and their blocks are then kept once. Generated values are mostly
//! padding, of which compression leaves almost nothing.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use tribunal_contract::Lookup;
use twox_hash::XxHash3_64;

use super::chunk::Data;

/// The size of a block in bytes. Blocks begin at its multiples.
pub(super) const BLOCK: u64 = 16 << 10;

/// So many blocks stay plain, so that a small run spends no time on compression.
const MOST_PLAIN: usize = if cfg!(test) { 4 } else { 512 };

/// The blocks that files hold, by the hash of their bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedBlocks {
    by_hash: Lookup<u64, Known>,
    /// The number of entries after those of dropped blocks were last removed.
    alive: usize,
}

/// A block that some file may still have.
#[derive(Clone, Debug)]
enum Known {
    Plain(Weak<Vec<u8>>),
    Compressed(Weak<Compressed>),
}

/// A plain block as the owner of [`Bytes`].
struct Plain(Arc<Vec<u8>>);

impl AsRef<[u8]> for Plain {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// A block in the format of LZ4.
#[derive(Debug)]
pub(super) struct Compressed(Box<[u8]>);

impl Compressed {
    /// `None` unless compression at least halves the bytes.
    fn new(bytes: &[u8]) -> Option<Compressed> {
        let compressed = lz4_flex::block::compress(bytes);
        // A copy leaves no hole of the compressor's larger buffer in the heap.
        (compressed.len() <= bytes.len() / 2).then(|| Compressed(compressed.as_slice().into()))
    }

    pub(super) fn bytes(&self) -> Bytes {
        lz4_flex::block::decompress(&self.0, BLOCK as usize).expect("it is a compressed block").into()
    }
}

impl Known {
    fn is_alive(&self) -> bool {
        match self {
            Known::Plain(block) => block.strong_count() > 0,
            Known::Compressed(block) => block.strong_count() > 0,
        }
    }

    /// The block, if a file still has it and it has these bytes.
    fn if_equal(&self, bytes: &[u8]) -> Option<Data> {
        match self {
            Known::Plain(block) => block.upgrade().filter(|block| **block == *bytes).map(plain_data),
            Known::Compressed(block) => block.upgrade().filter(|block| block.bytes() == bytes).map(Data::Compressed),
        }
    }
}

fn plain_data(block: Arc<Vec<u8>>) -> Data {
    Data::Plain(Bytes::from_owner(Plain(block)))
}

impl SharedBlocks {
    /// The bytes of a block, in the memory of an equal block if a file has one.
    pub(super) fn share(&mut self, bytes: &[u8]) -> Data {
        self.forget_dropped();
        let hash = XxHash3_64::oneshot(bytes);
        if let Some(equal) = self.by_hash.get(&hash).and_then(|known| known.if_equal(bytes)) {
            return equal;
        }
        if self.by_hash.len() >= MOST_PLAIN
            && let Some(compressed) = Compressed::new(bytes)
        {
            let block = Arc::new(compressed);
            self.by_hash.insert(hash, Known::Compressed(Arc::downgrade(&block)));
            return Data::Compressed(block);
        }
        let block = Arc::new(bytes.to_vec());
        self.by_hash.insert(hash, Known::Plain(Arc::downgrade(&block)));
        plain_data(block)
    }

    /// Removes the entries of blocks that no file has any more, each time that their number has doubled.
    fn forget_dropped(&mut self) {
        if self.by_hash.len() > 2 * self.alive {
            self.by_hash.retain(|_, block| block.is_alive());
            self.alive = self.by_hash.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Seed;
    use crate::disk::file::File;

    fn file_of_small_writes(contents: &[u8], write: usize, blocks: &mut SharedBlocks) -> File {
        let mut file = File::new(Seed(1));
        for bytes in contents.chunks(write) {
            file.append(Bytes::copy_from_slice(bytes));
            file.join_writes(blocks);
        }
        file
    }

    fn contents() -> Vec<u8> {
        (0..3 * BLOCK + 100).map(|n| (n % 251) as u8).collect()
    }

    #[test]
    fn replicas_keep_one_copy_however_their_writes_were_cut() {
        let blocks = &mut SharedBlocks::default();
        let [leader, follower] = [170, 333].map(|write| file_of_small_writes(&contents(), write, blocks));
        assert_eq!(leader.read(0, usize::MAX), contents());
        assert_eq!(follower.read(0, usize::MAX), contents());
        for block in 0..3 {
            assert_eq!(leader.read(block * BLOCK, 1).as_ptr(), follower.read(block * BLOCK, 1).as_ptr());
        }
    }

    #[test]
    fn a_change_of_one_replica_leaves_the_other_as_it_was() {
        let blocks = &mut SharedBlocks::default();
        let [leader, mut follower] = [170, 170].map(|write| file_of_small_writes(&contents(), write, blocks));
        follower.write(5, b"other");
        follower.truncate(BLOCK + 7);
        for bytes in contents().chunks(100) {
            follower.append(Bytes::copy_from_slice(bytes));
        }
        follower.join_writes(blocks);
        let expected = [&contents()[..5], b"other", &contents()[10..BLOCK as usize + 7], &contents()].concat();
        assert_eq!(follower.read(0, usize::MAX), expected);
        assert_eq!(leader.read(0, usize::MAX), contents());
    }

    #[test]
    fn a_deleted_file_frees_its_blocks() {
        let blocks = &mut SharedBlocks::default();
        drop(file_of_small_writes(&contents(), 170, blocks));
        assert_eq!(blocks.by_hash.len(), 3);
        assert!(blocks.by_hash.values().all(|block| !block.is_alive()));
    }

    #[test]
    fn a_compressed_block_is_shared_and_read_and_changed_like_a_plain_one() {
        let blocks = &mut SharedBlocks::default();
        let mut expected = Vec::from_iter((0..2_000).flat_map(|n| format!("{n:.<100}").into_bytes()));
        let [leader, mut follower] = [170, 333].map(|write| file_of_small_writes(&expected, write, blocks));
        let compressed = Vec::from_iter(blocks.by_hash.values().filter_map(|known| match known {
            Known::Compressed(block) => Some(block.strong_count()),
            Known::Plain(_) => None,
        }));
        assert_eq!(compressed, [2; 12 - MOST_PLAIN]);
        let block = BLOCK as usize;
        assert_eq!(leader.read(6 * BLOCK + 5, 20), expected[6 * block + 5..][..20]);
        assert_eq!(leader.read(7 * BLOCK - 5, 2 * block), expected[7 * block - 5..][..2 * block]);

        follower.write(6 * BLOCK - 2, b"other");
        follower.truncate(9 * BLOCK + 7);
        assert_eq!(leader.read(0, usize::MAX), expected);
        expected[6 * block - 2..][..5].copy_from_slice(b"other");
        assert_eq!(follower.read(0, usize::MAX), expected[..9 * block + 7]);
    }
}
