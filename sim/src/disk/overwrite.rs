//! Writes in the midst of a file, as databases make them. Brokers only append.

use bytes::{Bytes, BytesMut};
use tribunal_contract::SortedSet;

use super::file::SECTOR;
use crate::Seed;

/// The overwritten bytes that a power loss may bring back.
#[derive(Clone, Debug, Default)]
pub(super) struct Overwrites {
    list: Vec<Overwrite>,
    /// The number of writes so far.
    count: u64,
}

#[derive(Clone, Debug)]
struct Overwrite {
    nth: u64,
    position: u64,
    old: Bytes,
    /// Whether a sync of it has failed, so that no later sync saves it.
    forgotten: bool,
}

impl Overwrites {
    pub(super) const fn new() -> Overwrites {
        Overwrites { list: Vec::new(), count: 0 }
    }

    pub(super) const fn count(&self) -> u64 {
        self.count
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    pub(super) fn add(&mut self, position: u64, old: Bytes) {
        self.list.push(Overwrite { nth: self.count, position, old, forgotten: false });
        self.count += 1;
    }

    /// A sync has made the first `count` writes durable.
    pub(super) fn synced(&mut self, count: u64) {
        self.list.retain(|write| write.nth >= count || write.forgotten);
    }

    /// A sync of the first `count` writes has failed.
    pub(super) fn sync_failed(&mut self, count: u64) {
        self.list.iter_mut().filter(|write| write.nth < count).for_each(|write| write.forgotten = true);
    }

    /// The file was cut.
    pub(super) fn truncate(&mut self, len: u64) {
        for write in &mut self.list {
            write.old.truncate(len.saturating_sub(write.position) as usize);
        }
        self.list.retain(|write| !write.old.is_empty());
    }

    /// Ends all of them at a power loss. Returns the old bytes that come back, each with its position, in the order in which
    /// they have to be written. With a chance of `percent` in 100 some sectors keep what was written, and some a part of it.
    pub(super) fn power_lost(&mut self, draws: Seed, percent: u8) -> Vec<(u64, Bytes)> {
        let some = draws.chance(0, percent);
        let (mut back, mut kept) = (Vec::new(), SortedSet::new());
        // The latest write of a sector is lost first.
        for write in std::mem::take(&mut self.list).into_iter().rev() {
            let end = write.position + write.old.len() as u64;
            let mut at = write.position;
            while at < end {
                let sector = at / SECTOR;
                let next = ((sector + 1) * SECTOR).min(end);
                let old = write.old.slice((at - write.position) as usize..(next - write.position) as usize);
                let fate = if some { draws.fork("sector").index(write.nth).below(sector, 16) } else { 0 };
                match fate {
                    _ if kept.contains(&sector) => {}
                    0..8 => back.push((at, old)),
                    8..15 => drop(kept.insert(sector)),
                    _ => {
                        let written = draws.fork("part").index(write.nth).below(sector, old.len() as u64 + 1);
                        back.push((at + written, old.slice(written as usize..)));
                        kept.insert(sector);
                    }
                }
                at = next;
            }
        }
        back
    }
}

/// `old` with `new` written at `at`.
pub(super) fn patched(old: &Bytes, at: usize, new: &[u8]) -> Bytes {
    let mut bytes = BytesMut::from(&old[..]);
    bytes[at..at + new.len()].copy_from_slice(new);
    bytes.freeze()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::file::File;
    use super::*;

    proptest! {
        #[test]
        fn an_overwritten_sector_is_as_any_unsynced_write_left_it(
            writes in prop::collection::vec((0u64..2_000, 1usize..1_500, any::<u8>()), 1..8),
            synced in 0usize..8,
            seed in any::<u64>(),
        ) {
            let mut file = File::new(Seed(seed));
            file.append(Bytes::from(vec![0; 4_000]));
            file.synced(file.covered());
            // What the file was after the last sync, and after each write since.
            let mut versions = vec![file.read(0, 4_000)];
            for (nth, (position, len, byte)) in writes.into_iter().enumerate() {
                file.write(position, &vec![byte; len]);
                versions.push(file.read(0, 4_000));
                prop_assert!(versions[versions.len() - 1][position as usize..][..len].iter().all(|b| *b == byte));
                if nth < synced {
                    file.synced(file.covered());
                    versions.drain(..versions.len() - 1);
                }
            }
            file.power_lost(0, 50);
            let found = file.read(0, 4_000);
            prop_assert_eq!(found.len(), 4_000);
            for (at, byte) in found.iter().enumerate() {
                prop_assert!(versions.iter().any(|version| version[at] == *byte), "byte {at}");
            }
        }
    }
}
