//! Equal blocks of all disks share their memory.
//!
//! A log that grows by small batches would cost more for its list of writes than for its bytes. So writes are joined into
//! blocks. Replicas have the same bytes at the same positions, and their blocks are then kept once. So is the padding of large values.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use tribunal_contract::SortedMap;
use twox_hash::XxHash3_64;

/// The size of a block in bytes. Blocks begin at its multiples.
pub(super) const BLOCK: u64 = 16 << 10;

/// The blocks that files hold, by the hash of their bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedBlocks {
    by_hash: SortedMap<u64, Weak<Vec<u8>>>,
    /// The number of entries after those of dropped blocks were last removed.
    alive: usize,
}

/// A block as the owner of [`Bytes`].
struct Block(Arc<Vec<u8>>);

impl AsRef<[u8]> for Block {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl SharedBlocks {
    /// These bytes, in the memory of an equal block if a file has one.
    pub(super) fn share(&mut self, bytes: &[u8]) -> Bytes {
        self.forget_dropped();
        let known = self.by_hash.entry(XxHash3_64::oneshot(bytes)).or_default();
        let block = match known.upgrade() {
            Some(equal) if **equal == *bytes => equal,
            _ => Arc::new(bytes.to_vec()),
        };
        *known = Arc::downgrade(&block);
        Bytes::from_owner(Block(block))
    }

    /// Removes the entries of blocks that no file has any more, each time that their number has doubled.
    fn forget_dropped(&mut self) {
        if self.by_hash.len() > 2 * self.alive {
            self.by_hash.retain(|_, block| block.strong_count() > 0);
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
        assert!(blocks.by_hash.values().all(|block| block.strong_count() == 0));
    }
}
