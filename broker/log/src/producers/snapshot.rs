//! The file `<offset>.snapshot`: the producers when the log ended at that offset, in Kafka's format 1.
//!
//! Version (2 bytes), CRC-32C of everything after it (4), number of entries (4), and for each entry: producer id (8),
//! epoch (2), last sequence (4), last offset (8), offset delta (4), timestamp (8), coordinator epoch (4), first offset
//! of the open transaction (8, or -1).
//!
//! Kafka's format contains only the last batch of a producer. A leader that restarts would not recognize the four
//! earlier ones, and would append them twice if their answers were lost. So they follow after the entries, where Kafka
//! does not read: a mark (4 bytes), and for each entry a count (1) and that many batches, oldest first, with last
//! sequence (4), last offset (8), offset delta (4) and timestamp (8). Kafka's own files end before the mark.

use bytes::{BufMut, Bytes, BytesMut};
use tribunal_records::NO_SEQUENCE;

use super::Producers;
use super::entry::{ProducerEntry, REMEMBERED, WrittenBatch};

const VERSION: i16 = 1;
/// The offset at which the checksummed bytes begin, after version and checksum.
const CHECKED_FROM: usize = 6;
const ENTRY_LEN: usize = 46;
/// The mark before the part that Kafka's format does not have.
const OLDER_BATCHES: [u8; 4] = *b"+b/1";
const BATCH_LEN: usize = 24;

/// The reason that a snapshot cannot be used. The log is read instead, because its batches contain the same
/// information.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SnapshotError {
    /// The file is too short, or its length does not fit the number of entries.
    Length,
    /// The version is unknown.
    Version(i16),
    /// The checksum does not match.
    Crc,
    /// A producer id, offset or sequence number is impossible.
    Entry,
}

/// Encodes the contents of the file.
pub fn encode_snapshot(producers: &Producers) -> Bytes {
    let mut out = BytesMut::with_capacity(CHECKED_FROM + 4 + ENTRY_LEN * producers.len());
    out.put_i16(VERSION);
    out.put_u32(0);
    out.put_i32(producers.len() as i32);
    for (id, entry) in producers.iter() {
        let none = WrittenBatch {
            last_sequence: NO_SEQUENCE,
            last_offset: -1,
            offset_delta: 0,
            timestamp: entry.last_timestamp,
        };
        let last = entry.batches.back().copied().unwrap_or(none);
        out.put_i64(id);
        out.put_i16(entry.epoch);
        out.put_i32(last.last_sequence);
        out.put_i64(last.last_offset);
        out.put_i32(last.offset_delta);
        out.put_i64(entry.last_timestamp);
        out.put_i32(entry.coordinator_epoch);
        out.put_i64(entry.first_offset_of_transaction.unwrap_or(-1));
    }
    put_older_batches(producers, &mut out);
    let crc = crc_fast::crc32_iscsi(&out[CHECKED_FROM..]);
    out[2..CHECKED_FROM].copy_from_slice(&crc.to_be_bytes());
    out.freeze()
}

/// Decodes the contents of the file.
///
/// # Errors
/// [`SnapshotError`]. No byte of a refused file is used.
pub fn decode_snapshot(bytes: &[u8]) -> Result<Producers, SnapshotError> {
    let (version, rest) = split::<2>(bytes)?;
    let (crc, rest) = split::<4>(rest)?;
    let version = i16::from_be_bytes(version);
    if version != VERSION {
        return Err(SnapshotError::Version(version));
    }
    if crc_fast::crc32_iscsi(rest) != u32::from_be_bytes(crc) {
        return Err(SnapshotError::Crc);
    }
    let (count, entries) = split::<4>(rest)?;
    let count = usize::try_from(i32::from_be_bytes(count)).map_err(|_| SnapshotError::Length)?;
    let len = count.checked_mul(ENTRY_LEN).ok_or(SnapshotError::Length)?;
    let (entries, mut rest) = entries.split_at_checked(len).ok_or(SnapshotError::Length)?;
    let mut producers = Producers::default();
    let has_older = !rest.is_empty();
    if has_older {
        rest = rest.strip_prefix(&OLDER_BATCHES).ok_or(SnapshotError::Length)?;
    }
    for bytes in entries.as_chunks::<ENTRY_LEN>().0 {
        let (id, mut entry) = decode_entry(bytes)?;
        *entry.last_offset_in_snapshot = entry.last_offset().unwrap_or(-1);
        if has_older {
            rest = take_older_batches(&mut entry, rest)?;
        }
        producers.open.extend(entry.first_offset_of_transaction.map(|first| (first, id)));
        producers.entries.insert(id, entry);
    }
    if rest.is_empty() { Ok(producers) } else { Err(SnapshotError::Length) }
}

fn put_older_batches(producers: &Producers, out: &mut BytesMut) {
    if producers.iter().all(|(_, entry)| entry.batches.len() < 2) {
        return;
    }
    out.put_slice(&OLDER_BATCHES);
    for (_, entry) in producers.iter() {
        let older = entry.batches.len().saturating_sub(1);
        out.put_u8(older as u8);
        for batch in entry.batches.iter().take(older) {
            out.put_i32(batch.last_sequence);
            out.put_i64(batch.last_offset);
            out.put_i32(batch.offset_delta);
            out.put_i64(batch.timestamp);
        }
    }
}

/// Inserts a producer's older batches before its last one. Returns the bytes after them.
fn take_older_batches<'a>(entry: &mut ProducerEntry, bytes: &'a [u8]) -> Result<&'a [u8], SnapshotError> {
    let ([count], rest) = split::<1>(bytes)?;
    let count = usize::from(count);
    let (older, rest) = rest.split_at_checked(count * BATCH_LEN).ok_or(SnapshotError::Length)?;
    if count >= REMEMBERED || count > 0 && entry.batches.is_empty() {
        return Err(SnapshotError::Entry);
    }
    for bytes in older.as_chunks::<BATCH_LEN>().0.iter().rev() {
        let (sequence, bytes) = split::<4>(bytes)?;
        let (offset, bytes) = split::<8>(bytes)?;
        let (delta, bytes) = split::<4>(bytes)?;
        let (timestamp, _) = split::<8>(bytes)?;
        let batch = WrittenBatch {
            last_sequence: i32::from_be_bytes(sequence),
            last_offset: i64::from_be_bytes(offset),
            offset_delta: i32::from_be_bytes(delta),
            timestamp: i64::from_be_bytes(timestamp),
        };
        if batch.last_sequence < 0 || !batch.is_sound() {
            return Err(SnapshotError::Entry);
        }
        entry.batches.push_front(batch);
    }
    Ok(rest)
}

fn decode_entry(bytes: &[u8]) -> Result<(i64, ProducerEntry), SnapshotError> {
    let (id, rest) = split::<8>(bytes)?;
    let (epoch, rest) = split::<2>(rest)?;
    let (sequence, rest) = split::<4>(rest)?;
    let (offset, rest) = split::<8>(rest)?;
    let (delta, rest) = split::<4>(rest)?;
    let (timestamp, rest) = split::<8>(rest)?;
    let (coordinator_epoch, rest) = split::<4>(rest)?;
    let (transaction, _) = split::<8>(rest)?;
    let (id, timestamp) = (i64::from_be_bytes(id), i64::from_be_bytes(timestamp));
    let batch = WrittenBatch {
        last_sequence: i32::from_be_bytes(sequence),
        last_offset: i64::from_be_bytes(offset),
        offset_delta: i32::from_be_bytes(delta),
        timestamp,
    };
    let first_offset = i64::from_be_bytes(transaction);
    let wrote = batch.last_sequence >= 0 && batch.last_offset >= 0;
    if id < 0 || wrote && !batch.is_sound() {
        return Err(SnapshotError::Entry);
    }
    let mut entry = ProducerEntry {
        epoch: i16::from_be_bytes(epoch),
        coordinator_epoch: i32::from_be_bytes(coordinator_epoch),
        last_timestamp: timestamp,
        first_offset_of_transaction: (first_offset >= 0).then_some(first_offset),
        ..ProducerEntry::default()
    };
    if wrote {
        entry.batches.push_back(batch);
    }
    Ok((id, entry))
}

fn split<const N: usize>(bytes: &[u8]) -> Result<([u8; N], &[u8]), SnapshotError> {
    bytes.split_first_chunk::<N>().map(|(first, rest)| (*first, rest)).ok_or(SnapshotError::Length)
}
