//! files-agree: the indexes of a log say what its batches say, in Kafka's formats, and nothing is left behind.

use bytes::Buf;
use tribunal_contract::SortedSet;
use tribunal_records::ControlType;

use super::Finding;
use super::stored::{Folder, Segment, Stored};

/// A quorum member keeps two snapshots, and removes the oldest once a third one is durable.
const SNAPSHOTS: usize = 3;

/// Looks for what takes space for ever: removed files that are still open, truncated segments among the `closed` files of logs,
/// and old snapshots among `all` files.
pub fn leftovers<'p>(
    removed_and_open: usize,
    mut closed: impl Iterator<Item = &'p str>,
    all: impl Iterator<Item = &'p str>,
) -> Finding {
    require!(removed_and_open == 0, "keeps removed files open: {removed_and_open}");
    if let Some(path) = closed.find(|path| path.rsplit_once('.').is_some_and(|(_, suffix)| suffix.starts_with("cut"))) {
        return Err(format!("has left {path} behind"));
    }
    let snapshots = all.filter(|path| path.ends_with(".checkpoint")).count();
    require!(snapshots <= SNAPSHOTS, "keeps {snapshots} snapshots of the metadata");
    Ok(())
}

/// Compares the indexes of a log with its batches. `interval` is `index.interval.bytes`.
pub fn indexes(folder: &Folder, stored: &Stored, interval: u32) -> Finding {
    for suffix in [".index", ".timeindex", ".txnindex"] {
        let is_orphan = |(base, _): &(i64, _)| stored.0.binary_search_by_key(base, |segment| segment.base).is_err();
        if let Some((base, _)) = folder.of_kind(suffix).find(is_orphan) {
            return Err(format!("has {base:020}{suffix} without its segment"));
        }
    }
    for (n, segment) in stored.0.iter().enumerate() {
        let stem = format!("{:020}.", segment.base);
        let compare = |suffix: &str, by: &mut dyn FnMut(&[u8]) -> Finding| {
            let name = [&stem, suffix].concat();
            by(folder.0.get(&name).map_or(&[][..], |bytes| bytes))
                .map_err(|wrong| format!("has a file {name} that {wrong}"))
        };
        let mut indexed = Vec::new();
        compare("index", &mut |bytes| offsets(segment, bytes, interval as usize).map(|found| indexed = found))?;
        // Retention and lookups take the age of a closed segment from its last entry.
        indexed.extend(segment.batches.last().filter(|_| n + 1 < stored.0.len()).map(|(position, _)| *position));
        compare("timeindex", &mut |bytes| times(segment, bytes, &indexed))?;
    }
    transaction_indexes(folder, stored, &|_| false)
}

/// Compares the indexes of aborted transactions with the batches. A marker whose offset `is_excused` needs no entry.
pub(crate) fn transaction_indexes(folder: &Folder, stored: &Stored, is_excused: &dyn Fn(i64) -> bool) -> Finding {
    let mut open = SortedSet::new();
    stored.0.iter().try_for_each(|segment| {
        let name = format!("{:020}.txnindex", segment.base);
        aborted(segment, folder.0.get(&name).map_or(&[][..], |bytes| bytes), &mut open, is_excused)
            .map_err(|wrong| format!("has a file {name} that {wrong}"))
    })
}

fn entries(bytes: &[u8], size: usize) -> Result<impl Iterator<Item = &[u8]>, String> {
    bytes.len().is_multiple_of(size).then(|| bytes.chunks(size)).ok_or_else(|| "ends within an entry".to_owned())
}

/// Each entry is the last offset and the position of a batch, and no batch is far behind one. Returns the positions.
fn offsets(segment: &Segment, bytes: &[u8], interval: usize) -> Result<Vec<usize>, String> {
    let entry = |mut bytes: &[u8]| (segment.base + i64::from(bytes.get_u32()), bytes.get_u32() as usize);
    let (mut entries, mut indexed) = (entries(bytes, 8)?.map(entry).peekable(), Vec::new());
    for &(position, header) in &segment.batches {
        if entries.next_if_eq(&(header.last_offset(), position)).is_some() {
            indexed.push(position);
        } else if position - indexed.last().unwrap_or(&0) > interval {
            return Err(format!("lacks offset {} at position {position}", header.last_offset()));
        }
    }
    match entries.next() {
        Some((offset, position)) => Err(format!("has offset {offset} at position {position}, where no such batch is")),
        None => Ok(indexed),
    }
}

/// Each entry is a batch that is newer than all before it. At each of the `indexed` positions the newest one has an entry.
fn times(segment: &Segment, bytes: &[u8], indexed: &[usize]) -> Finding {
    let entry = |mut bytes: &[u8]| (bytes.get_i64(), segment.base + i64::from(bytes.get_u32()));
    let mut entries = entries(bytes, 12)?.map(entry).peekable();
    let (mut newest, mut has_entry) = ((-1, -1), true);
    for (position, header) in &segment.batches {
        if header.max_timestamp > newest.0 {
            newest = (header.max_timestamp, header.last_offset());
            has_entry = entries.next_if_eq(&newest).is_some();
        }
        if !has_entry && indexed.binary_search(position).is_ok() {
            return Err(format!("lacks time {} at offset {}", newest.0, newest.1));
        }
    }
    entries
        .next()
        .map_or(Ok(()), |(time, offset)| Err(format!("has time {time} at offset {offset}, where no newest batch is")))
}

/// Each entry is an abort marker of the segment, and each marker after records of its producer has an entry (KIP-98). `open`
/// has the producers with records that no marker has followed yet.
fn aborted(segment: &Segment, bytes: &[u8], open: &mut SortedSet<i64>, is_excused: &dyn Fn(i64) -> bool) -> Finding {
    let entry = |bytes: &[u8]| ((&bytes[2..]).get_i64(), (&bytes[18..]).get_i64());
    let mut entries = entries(bytes, 34)?.map(entry).peekable();
    for (position, header) in segment.batches.iter().filter(|(_, header)| header.attributes.is_transactional()) {
        let (producer, offset) = (header.producer_id, header.base_offset);
        if !header.attributes.is_control() {
            open.extend((header.records_count > 0).then_some(producer));
            continue;
        }
        let had_records = open.remove(&producer);
        // Compaction may have left only the header of a marker.
        let kind = segment.records(*position, header).find_map(|record| ControlType::from_key(&record.key?));
        if kind != Some(ControlType::Commit)
            && entries.next_if_eq(&(producer, offset)).is_none()
            && had_records
            && !is_excused(offset)
        {
            return Err(format!("lacks the transaction of producer {producer} that is aborted at offset {offset}"));
        }
    }
    entries.next().map_or(Ok(()), |(producer, offset)| {
        Err(format!("has a transaction of producer {producer} that no marker aborts at offset {offset}"))
    })
}

/// No batch of a producer is larger than `max.message.bytes`. One that compaction has given a delete horizon may have grown.
pub fn sizes(stored: &Stored, limit: Option<u64>) -> Finding {
    let Some(limit) = limit else { return Ok(()) };
    let headers = stored.batches().map(|(.., header)| header);
    let mut sent = headers.filter(|header| !header.attributes.is_control() && !header.attributes.has_delete_horizon());
    sent.find(|header| header.total_size() as u64 > limit).map_or(Ok(()), |large| {
        Err(format!(
            "has a batch of {} bytes at offset {}, and max.message.bytes is {limit}",
            large.total_size(),
            large.base_offset
        ))
    })
}
