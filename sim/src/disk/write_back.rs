//! Linux writes dirty pages back without a sync: every 5 s, all of each file that has been dirty for 30 s.
//!
//! The rounds are no events. The kernel lets those that are due happen before it uses the disk.

use super::NodeDisk;
use super::blocks::SharedBlocks;

/// `vm.dirty_writeback_centisecs`, in nanoseconds.
const ROUND: u64 = 5_000_000_000;
/// The rounds that dirty pages outlast: `vm.dirty_expire_centisecs`.
const DIRTY_ROUNDS: u8 = 6;

#[derive(Clone, Debug)]
pub(super) struct WriteBack {
    /// The time of the next round, in nanoseconds.
    due: u64,
    /// The files that may be dirty. Each of them counts its rounds.
    files: Vec<u32>,
    /// The rounds in a row that have found unsynced changes of names.
    name_rounds: u8,
}

impl Default for WriteBack {
    fn default() -> WriteBack {
        WriteBack { due: ROUND, files: Vec::new(), name_rounds: 0 }
    }
}

impl NodeDisk {
    /// Performs the rounds up to `now`.
    #[inline]
    pub(crate) fn write_back(&mut self, now: u64) {
        if self.write_back.due <= now {
            self.rounds(now);
        }
    }

    /// Joins the writes of the files that have changed, if a round is due at `now`.
    #[inline]
    pub(crate) fn join_writes(&mut self, now: u64, blocks: &mut SharedBlocks) {
        if self.write_back.due > now {
            return;
        }
        for &index in &self.write_back.files {
            if let Some(file) = &mut self.files[index as usize] {
                file.join_writes(blocks);
            }
        }
    }

    #[cold]
    fn rounds(&mut self, now: u64) {
        let due = (now - self.write_back.due) / ROUND + 1;
        self.write_back.due += due * ROUND;
        if self.faults.blocks_write_back() {
            return;
        }
        let rounds = due.min(u64::from(DIRTY_ROUNDS) + 1) as u8;
        self.write_back.files.retain(|&index| {
            let Some(file) = self.files[index as usize].as_mut() else { return false };
            file.dirty_rounds = file.dirty_rounds.filter(|_| file.is_dirty()).map(|before| before + rounds);
            if file.dirty_rounds > Some(DIRTY_ROUNDS) {
                file.synced(file.covered());
                file.dirty_rounds = None;
            }
            file.dirty_rounds.is_some()
        });
        self.write_back.name_rounds = if self.names.is_dirty() { self.write_back.name_rounds + rounds } else { 0 };
        if self.write_back.name_rounds > DIRTY_ROUNDS {
            self.write_back.name_rounds = 0;
            self.names.settle();
            self.collect();
        }
    }

    /// A file has been changed.
    #[inline]
    pub(super) fn dirty(&mut self, index: u32) {
        if let Some(file) = self.files[index as usize].as_mut().filter(|file| file.dirty_rounds.is_none()) {
            file.dirty_rounds = Some(0);
            self.write_back.files.push(index);
        }
    }

    /// Lists the dirty files again, after a power loss or a change of the disk.
    pub(super) fn list_dirty(&mut self) {
        let is_dirty =
            |index: &u32| self.files[*index as usize].as_ref().is_some_and(|file| file.dirty_rounds.is_some());
        self.write_back.files = (0..self.files.len() as u32).filter(is_dirty).collect();
        if !self.names.is_dirty() {
            self.write_back.name_rounds = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tribunal_contract::Disk;

    use super::*;
    use crate::{DiskConfig, Seed};

    const SECOND: u64 = 1_000_000_000;

    /// The bytes that a power loss at `lost_at` leaves of one byte a second, appended for `seconds` without any sync.
    fn kept(seconds: u64, lost_at: u64, is_stalled: bool) -> Option<u64> {
        let mut disk = NodeDisk::new(Seed(1), DiskConfig { torn_tail_percent: 0, ..DiskConfig::default() });
        disk.set_stalled(is_stalled);
        let file = disk.create("folder/file").unwrap();
        for second in 0..seconds {
            disk.write_back(second * SECOND);
            disk.append(file, Bytes::from_static(b"x")).unwrap();
        }
        disk.write_back(lost_at * SECOND);
        disk.power_lost();
        disk.lengths("folder/file").map(|(length, _)| length)
    }

    #[test]
    fn a_power_loss_takes_at_most_35_seconds_of_appends() {
        assert_eq!(kept(34, 34, false), None);
        for seconds in 35..200 {
            assert_eq!(kept(seconds, seconds, false), Some(seconds - seconds % 35));
        }
    }

    #[test]
    fn an_idle_disk_writes_back_too() {
        assert_eq!((kept(3, 34, false), kept(3, 35, false), kept(3, 9_999, false)), (None, Some(3), Some(3)));
    }

    #[test]
    fn a_stalled_disk_writes_nothing_back() {
        assert_eq!(kept(100, 100, true), None);
    }
}
