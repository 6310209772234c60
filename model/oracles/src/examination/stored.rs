//! The batches of a replica as its files have them. Nothing of the broker's log is used to read them.

use bytes::Bytes;
use tribunal_contract::SortedMap;
use tribunal_records::{Batch, BatchHeader, BatchHeaders, Record};
use tribunal_sim::NodeDisk;

/// The files of a partition's folder, by name.
#[derive(Clone)]
pub(super) struct Folder(pub(super) SortedMap<String, Bytes>);

impl Folder {
    pub(super) fn read(disk: &NodeDisk, dir: &str) -> Folder {
        let file = |path: &str| Some((path[dir.len() + 1..].to_owned(), disk.contents(path)?));
        Folder(disk.paths_in(dir).filter_map(file).collect())
    }

    /// The files with this suffix, each with the base offset in its name.
    pub(super) fn of_kind<'f>(&'f self, suffix: &'f str) -> impl Iterator<Item = (i64, &'f Bytes)> {
        self.0.iter().filter_map(move |(name, bytes)| Some((name.strip_suffix(suffix)?.parse().ok()?, bytes)))
    }
}

/// A file of records.
pub(super) struct Segment {
    pub(super) base: i64,
    pub(super) bytes: Bytes,
    /// Each batch, after its position in the file.
    pub(super) batches: Vec<(usize, BatchHeader)>,
}

impl Segment {
    pub(super) fn records(&self, position: usize, header: &BatchHeader) -> impl Iterator<Item = Record> + use<> {
        let batch = Batch { header: *header, bytes: self.bytes.slice(position..position + header.total_size()) };
        batch.decompressed_records().into_iter().flatten().map_while(Result::ok)
    }
}

/// The segments of a log, in order.
pub(super) struct Stored(pub(super) Vec<Segment>);

impl Stored {
    /// `None` while compaction swaps segments. The error names bytes that are not the next batch.
    pub(super) fn of(folder: &Folder) -> Result<Option<Stored>, String> {
        if folder.0.keys().any(|name| name.ends_with(".swap")) {
            return Ok(None);
        }
        let (mut segments, mut end) = (Vec::new(), 0);
        for (base, bytes) in folder.of_kind(".log") {
            let (mut batches, mut position) = (Vec::new(), 0);
            for (_, header) in BatchHeaders::new(bytes).map_while(Result::ok) {
                if header.base_offset < end.max(base) {
                    break;
                }
                batches.push((position, header));
                (position, end) = (position + header.total_size(), header.next_offset());
            }
            if position < bytes.len() {
                return Err(format!(
                    "has bytes at {position} of {base:020}.log that are no batch from offset {end} on"
                ));
            }
            segments.push(Segment { base, bytes: bytes.clone(), batches });
        }
        Ok(Some(Stored(segments)))
    }

    /// Every batch, after its segment and its position there.
    pub(super) fn batches(&self) -> impl Iterator<Item = (&Segment, usize, &BatchHeader)> {
        self.0.iter().flat_map(|segment| segment.batches.iter().map(move |(at, header)| (segment, *at, header)))
    }
}
