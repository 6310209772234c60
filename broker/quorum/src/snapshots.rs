//! Snapshots on disk (KIP-630): their names, writing and retention.
//!
//! The log begins at the end of the older of the two kept snapshots, so that a follower only slightly behind needs
//! none.

use bytes::{Bytes, BytesMut};
use tribunal_common::{DynIo, Obs, syncs};
use tribunal_contract::{Disk, DiskError, DynDisk, Effects, FileId, SyncOp};
use tribunal_records::{BatchBuilder, BatchOptions, Batches, validate};

use crate::metadata_log::MAX_BATCH_BYTES;
use crate::snapshot_fetch::Fetching;
use crate::wire::LogEnd;
use crate::{FOLDER, QuorumError, control};

const SUFFIX: &str = ".checkpoint";
const PARTIAL: &str = ".checkpoint.part";
/// The number of snapshots that are kept.
const KEPT: usize = 2;

/// The sync index of a snapshot's content.
pub(crate) const CONTENT: u32 = 0;
/// The sync index of a snapshot's name.
pub(crate) const NAME: u32 = 1;
/// The sync index of a fetched snapshot's content.
pub(crate) const FETCHED_CONTENT: u32 = 2;
/// The sync index of a fetched snapshot's name.
pub(crate) const FETCHED_NAME: u32 = 3;

/// The identity of a snapshot: it covers all records below `end`, and the last of them has epoch `epoch`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SnapshotId {
    /// The offset after the last record that it covers.
    pub end: i64,
    /// The epoch of the last record that it covers.
    pub epoch: i32,
}

/// The snapshots of this node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Snapshots {
    /// The snapshots on disk, ascending.
    pub(crate) kept: Vec<SnapshotId>,
    /// The snapshot being written. Its file is `None` once only its name is still being synced.
    taking: Option<(SnapshotId, Option<FileId>, u32)>,
    /// The snapshot being fetched from the leader.
    pub(crate) fetching: Option<Fetching>,
}

impl SnapshotId {
    /// The end of the log that the snapshot stands for.
    pub(crate) const fn log_end(self) -> LogEnd {
        LogEnd { epoch: self.epoch, offset: self.end }
    }

    /// The error of a damaged snapshot that is needed.
    pub(crate) fn damaged(self) -> QuorumError {
        QuorumError::SnapshotDamaged { file: self.path() }
    }

    pub(crate) fn path(self) -> String {
        format!("{FOLDER}/{:020}-{:010}{SUFFIX}", self.end, self.epoch)
    }

    pub(crate) fn partial_path(self) -> String {
        format!("{FOLDER}/{:020}-{:010}{PARTIAL}", self.end, self.epoch)
    }

    /// The snapshot whose file has this name, if it is a snapshot's name.
    fn from_name(name: &str) -> Option<SnapshotId> {
        let (end, epoch) = name.strip_suffix(SUFFIX)?.split_once('-')?;
        let digits = |text: &str, n| text.len() == n && text.bytes().all(|b| b.is_ascii_digit());
        if !digits(end, 20) || !digits(epoch, 10) {
            return None;
        }
        Some(SnapshotId { end: end.parse().ok()?, epoch: epoch.parse().ok()? })
    }
}

impl Snapshots {
    /// Finds the snapshots on disk, and removes incomplete ones. Reports them: the power may have failed between the
    /// renaming of a file and its report, so the observer may not know of the snapshot yet. Also returns the damaged
    /// snapshots, which are not used.
    pub(crate) fn open(io: &mut DynIo<'_>) -> Result<(Snapshots, Vec<SnapshotId>), DiskError> {
        let (mut kept, mut damaged) = (Vec::new(), Vec::new());
        let mut names = io.disk.list(FOLDER)?;
        names.retain(|name| name.ends_with(PARTIAL) || SnapshotId::from_name(name).is_some());
        for name in names {
            let Some(id) = SnapshotId::from_name(&name) else {
                io.disk.remove(&format!("{FOLDER}/{name}"))?;
                continue;
            };
            match Snapshots::read(id, io.disk) {
                Ok(content) if is_whole(&content) => {
                    let crc = crc_fast::crc32_iscsi(&content);
                    io.fx.observe(Obs::SnapshotTaken { end: id.end, epoch: id.epoch, crc });
                    kept.push(id);
                }
                Ok(_) | Err(DiskError::NotAFile) => damaged.push(id),
                Err(error) => return Err(error),
            }
        }
        kept.sort_unstable();
        damaged.sort_unstable();
        Ok((Snapshots { kept, ..Default::default() }, damaged))
    }

    pub(crate) fn latest(&self) -> Option<SnapshotId> {
        self.kept.last().copied()
    }

    pub(crate) fn is_taking(&self) -> bool {
        self.taking.is_some()
    }

    /// Writes a snapshot of `records`. `last_timestamp` is the timestamp of the last record covered, in milliseconds.
    pub(crate) fn take(
        &mut self,
        id: SnapshotId,
        records: &[Bytes],
        last_timestamp: i64,
        io: &mut DynIo<'_>,
    ) -> Result<(), DiskError> {
        let content = encode(id.epoch, records, last_timestamp);
        let crc = crc_fast::crc32_iscsi(&content);
        let file = io.disk.create(&id.partial_path())?;
        io.disk.append(file, content)?;
        io.disk.sync(file, SyncOp { class: syncs::SNAPSHOT, index: CONTENT });
        self.taking = Some((id, Some(file), crc));
        Ok(())
    }

    /// Handles a completed sync of the snapshot being written. Returns the snapshot once it is durable.
    pub(crate) fn taken(
        &mut self,
        result: Result<(), DiskError>,
        io: &mut DynIo<'_>,
    ) -> Result<Option<SnapshotId>, DiskError> {
        result?;
        let Some((id, file, crc)) = self.taking.take() else { return Ok(None) };
        if let Some(file) = file {
            io.disk.close(file);
            io.disk.rename(&id.partial_path(), &id.path())?;
            io.disk.sync_dir(FOLDER, SyncOp { class: syncs::SNAPSHOT, index: NAME });
            self.taking = Some((id, None, crc));
            return Ok(None);
        }
        io.fx.observe(Obs::SnapshotTaken { end: id.end, epoch: id.epoch, crc });
        Ok(Some(id))
    }

    /// Adds a durable snapshot to the kept ones, and removes those no longer needed. Returns the oldest kept one, after
    /// which the log may begin, if more than one is kept.
    pub(crate) fn keep(&mut self, id: SnapshotId, disk: &mut DynDisk<'_>) -> Result<Option<SnapshotId>, DiskError> {
        if let Err(at) = self.kept.binary_search(&id) {
            self.kept.insert(at, id);
        }
        while self.kept.len() > KEPT {
            disk.remove(&self.kept.remove(0).path())?;
        }
        Ok((self.kept.len() == KEPT).then(|| self.kept[0]))
    }

    /// Removes the snapshots that end before `start`. Nothing refers to them any more.
    pub(crate) fn remove_before(&mut self, start: i64, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        while self.kept.first().is_some_and(|id| id.end < start) {
            disk.remove(&self.kept.remove(0).path())?;
        }
        Ok(())
    }

    /// Reads all bytes of a snapshot.
    pub(crate) fn read(id: SnapshotId, disk: &mut DynDisk<'_>) -> Result<Bytes, DiskError> {
        let file = disk.open(&id.path())?;
        let bytes = disk.len(file).and_then(|len| disk.read(file, 0, len as usize));
        disk.close(file);
        bytes
    }
}

/// The bytes of a snapshot: header, batches of records, footer. Timestamps come from the log and not from this node's
/// clock, so that snapshots of one end offset have the same bytes on every node.
fn encode(epoch: i32, records: &[Bytes], last_timestamp: i64) -> Bytes {
    let mut out = BytesMut::from(&control::snapshot_header(epoch, last_timestamp)[..]);
    let options = |base_offset| BatchOptions { base_offset, partition_leader_epoch: epoch, ..Default::default() };
    let mut offset = 1;
    let mut batch = BatchBuilder::new(options(offset));
    for record in records {
        if !batch.is_empty() && batch.size_with(last_timestamp, None, Some(record), &[]) > MAX_BATCH_BYTES as usize {
            out.extend_from_slice(&std::mem::replace(&mut batch, BatchBuilder::new(options(offset))).build());
        }
        batch.append(last_timestamp, None, Some(record), &[]);
        offset += 1;
    }
    if !batch.is_empty() {
        out.extend_from_slice(&batch.build());
    }
    out.extend_from_slice(&control::snapshot_footer(offset, epoch, last_timestamp));
    out.freeze()
}

/// Whether the bytes are whole, intact batches from header to footer.
pub(crate) fn is_whole(content: &Bytes) -> bool {
    let mut batches = Batches::new(content.clone());
    let mut kinds = Vec::new();
    let mut covered = 0;
    for batch in batches.by_ref() {
        let Ok(batch) = batch else { return false };
        if validate(&batch.bytes).is_err() {
            return false;
        }
        covered += batch.bytes.len();
        if batch.header.attributes.is_control() {
            let Ok(records) = batch.records() else { return false };
            kinds.extend(records.flatten().filter_map(|r| tribunal_records::ControlType::from_key(&r.key?)));
        }
    }
    use tribunal_records::ControlType::{SnapshotFooter, SnapshotHeader};
    covered == content.len() && kinds.first() == Some(&SnapshotHeader) && kinds.last() == Some(&SnapshotFooter)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_are_kafkas() {
        let id = SnapshotId { end: 17, epoch: 4 };
        assert_eq!(id.path(), "__cluster_metadata-0/00000000000000000017-0000000004.checkpoint");
        assert_eq!(SnapshotId::from_name("00000000000000000017-0000000004.checkpoint"), Some(id));
        for other in ["17-4.checkpoint", "00000000000000000017-0000000004.checkpoint.part", "00000000000000000017.log"]
        {
            assert_eq!(SnapshotId::from_name(other), None, "{other}");
        }
    }

    #[test]
    fn a_snapshot_without_its_end_is_not_whole() {
        let content = encode(3, &[Bytes::from_static(b"a"), Bytes::from_static(b"b")], 5);
        assert!(is_whole(&content));
        for cut in 0..content.len() {
            assert!(!is_whole(&content.slice(..cut)), "{cut}");
        }
    }

    proptest! {
        #[test]
        fn records_come_back_in_order(records in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..40), 0..30)) {
            let records: Vec<Bytes> = records.into_iter().map(Bytes::from).collect();
            let content = encode(3, &records, 5);
            prop_assert!(is_whole(&content));
            let mut found = Vec::new();
            let mut next = 0;
            for batch in Batches::new(content) {
                let batch = batch.unwrap();
                prop_assert_eq!(batch.header.base_offset, next);
                next = batch.header.next_offset();
                if !batch.header.attributes.is_control() {
                    found.extend(batch.records().unwrap().map(|r| r.unwrap().value.unwrap()));
                }
            }
            prop_assert_eq!(found, records);
        }
    }
}
