//! The batches of a replica as its files have them. Nothing of the broker's log is used to read them.

use bytes::Bytes;
use tribunal_contract::SortedMap;
use tribunal_records::{Batch, BatchHeader, BatchHeaders, Record};

/// The files of a partition's folder, by name.
#[derive(Clone)]
pub struct Folder(pub SortedMap<String, Bytes>);

impl Folder {
    /// The files with this suffix, each with the base offset in its name.
    pub fn of_kind<'f>(&'f self, suffix: &'f str) -> impl Iterator<Item = (i64, &'f Bytes)> {
        self.0.iter().filter_map(move |(name, bytes)| Some((name.strip_suffix(suffix)?.parse().ok()?, bytes)))
    }
}

/// A file of records.
pub struct Segment {
    pub base: i64,
    pub bytes: Bytes,
    /// Each batch, after its position in the file.
    pub batches: Vec<(usize, BatchHeader)>,
}

impl Segment {
    pub fn records(&self, position: usize, header: &BatchHeader) -> impl Iterator<Item = Record> + use<> {
        let batch = Batch { header: *header, bytes: self.bytes.slice(position..position + header.total_size()) };
        batch.decompressed_records().into_iter().flatten().map_while(Result::ok)
    }
}

/// The segments of a log, in order.
pub struct Stored(pub Vec<Segment>);

impl Stored {
    /// `None` while compaction swaps segments. The error names bytes that are not the next batch.
    pub fn of(folder: &Folder) -> Result<Option<Stored>, String> {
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
    pub fn batches(&self) -> impl Iterator<Item = (&Segment, usize, &BatchHeader)> {
        self.0.iter().flat_map(|segment| segment.batches.iter().map(move |(at, header)| (segment, *at, header)))
    }

    /// The greatest timestamp of the batches that `count`.
    pub(super) fn greatest_timestamp(&self, count: impl Fn(&BatchHeader) -> bool) -> Option<i64> {
        self.batches().filter(|(.., header)| count(header)).map(|(.., header)| header.max_timestamp).max()
    }
}
