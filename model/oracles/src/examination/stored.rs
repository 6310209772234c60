//! The batches of a replica as its files have them. Nothing of the broker's log is used to read them.

use std::rc::Rc;

use bytes::Bytes;
use tribunal_contract::SortedMap;
use tribunal_records::{Batch, BatchHeader, HEADER_LEN, Record};

/// A segment is read in pieces of so many bytes, because it may have a gigabyte.
const PIECE: usize = if cfg!(test) { 200 } else { 1 << 20 };

/// The files of a partition's folder, by name.
#[derive(Clone)]
pub struct Folder(pub SortedMap<String, Bytes>);

impl Folder {
    /// The files with this suffix, each with the base offset in its name.
    pub fn of_kind<'f>(&'f self, suffix: &'f str) -> impl Iterator<Item = (i64, &'f Bytes)> {
        self.0.iter().filter_map(move |(name, bytes)| Some((name.strip_suffix(suffix)?.parse().ok()?, bytes)))
    }
}

/// The bytes of a file, which are read only when they are needed.
pub struct Contents {
    pub size: usize,
    /// Takes a position and a length within the file.
    pub read: Rc<dyn Fn(usize, usize) -> Bytes>,
}

impl From<Bytes> for Contents {
    fn from(bytes: Bytes) -> Contents {
        Contents { size: bytes.len(), read: Rc::new(move |position, len| bytes.slice(position..position + len)) }
    }
}

impl Contents {
    /// The position and the header of each whole batch, up to the first bytes that are none.
    fn headers(&self) -> impl Iterator<Item = (usize, BatchHeader)> {
        let (mut piece, mut piece_start) = (Bytes::new(), 0);
        let mut next = 0;
        std::iter::from_fn(move || {
            let position = next;
            if position + HEADER_LEN > piece_start + piece.len() {
                piece = (self.read)(position, PIECE.min(self.size - position));
                piece_start = position;
            }
            let header = BatchHeader::parse(&piece[position - piece_start..]).ok()?;
            if position + header.total_size() > self.size {
                return None;
            }
            next = position + header.total_size();
            Some((position, header))
        })
    }
}

/// A file of records.
pub struct Segment {
    pub base: i64,
    pub contents: Contents,
    /// Each batch, after its position in the file.
    pub batches: Vec<(usize, BatchHeader)>,
}

impl Segment {
    pub fn records(&self, position: usize, header: &BatchHeader) -> impl Iterator<Item = Record> + use<> {
        let batch = Batch { header: *header, bytes: (self.contents.read)(position, header.total_size()) };
        batch.decompressed_records().into_iter().flatten().map_while(Result::ok)
    }
}

/// The segments of a log, in order.
pub struct Stored(pub Vec<Segment>);

impl Stored {
    /// `None` while compaction swaps segments. The error names bytes that are not the next batch.
    pub fn of(folder: &Folder) -> Result<Option<Stored>, String> {
        let files = folder.of_kind(".log").map(|(base, bytes)| (base, bytes.clone().into()));
        Stored::of_files(folder, files.collect())
    }

    /// Like [`Stored::of`], for a folder without its `.log` files. `files` has those in order, each after its base offset.
    pub fn of_files(folder: &Folder, files: Vec<(i64, Contents)>) -> Result<Option<Stored>, String> {
        if folder.0.keys().any(|name| name.ends_with(".swap")) {
            return Ok(None);
        }
        let (mut segments, mut end) = (Vec::new(), 0);
        for (base, contents) in files {
            let (mut batches, mut position) = (Vec::new(), 0);
            for (_, header) in contents.headers() {
                if header.base_offset < end.max(base) {
                    break;
                }
                batches.push((position, header));
                (position, end) = (position + header.total_size(), header.next_offset());
            }
            if position < contents.size {
                return Err(format!(
                    "has bytes at {position} of {base:020}.log that are no batch from offset {end} on"
                ));
            }
            segments.push(Segment { base, contents, batches });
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

#[cfg(test)]
mod tests {
    use tribunal_records::{BatchBuilder, BatchHeaders, BatchOptions};

    use super::*;

    #[test]
    fn pieces_have_the_batches_of_the_whole_file() {
        let mut file = Vec::new();
        for (base_offset, size) in (0..).zip([1, 90, 3 * PIECE, 0, 75, 130]) {
            let mut builder = BatchBuilder::new(BatchOptions { base_offset, ..BatchOptions::default() });
            builder.append(0, None, Some(&vec![b'.'; size]), &[]);
            file.extend_from_slice(&builder.build());
        }
        for size in 0..=file.len() {
            let whole = Vec::from_iter(BatchHeaders::new(&file[..size]).map_while(Result::ok));
            let contents = Contents::from(Bytes::copy_from_slice(&file[..size]));
            assert_eq!(Vec::from_iter(contents.headers()), whole, "{size}");
        }
    }
}
