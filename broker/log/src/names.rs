//! The names of files in a partition's folder.

pub(crate) const LOG: &str = "log";
pub(crate) const INDEX: &str = "index";
pub(crate) const TIME_INDEX: &str = "timeindex";
/// The suffix of snapshots of the producer state when the log ended at an offset.
pub(crate) const SNAPSHOT: &str = "snapshot";
/// The suffix of the index of aborted transactions whose markers are in a segment.
pub(crate) const TXN_INDEX: &str = "txnindex";
pub(crate) const EPOCHS: &str = "leader-epoch-checkpoint";
/// An empty file that says that compaction has left no hole between the segments, see `clean/holes.rs`.
pub(crate) const CONTIGUOUS: &str = "segments-are-contiguous";
/// The name of the file in a log's folder with the offset at which recovery begins.
pub const RECOVERY_POINT: &str = "recovery-point";
/// An empty file that says that a sync of this log has failed.
pub(crate) const SYNC_FAILED: &str = "sync-has-failed";
/// The suffix of segments that retention has removed, until their new names are durable.
pub(crate) const DELETED: &str = "deleted";
/// The suffix of segments that a truncation has removed, until their new names are durable.
pub(crate) const CUT: &str = "cut";
pub(crate) const TMP: &str = "tmp";
pub(crate) use crate::clean::{CLEANED, SWAP};

/// The path of a segment's file.
pub(crate) fn segment_file(dir: &str, base_offset: i64, kind: &str) -> String {
    // `format!` pads digit by digit, which took a hundredth of a hunt.
    const ZEROS: &str = "00000000000000000000";
    let digits = base_offset.to_string();
    [dir, "/", &ZEROS[digits.len()..], &digits, ".", kind].concat()
}

/// The parent folder of `dir`. The root is the empty path.
pub(crate) fn parent(dir: &str) -> &str {
    dir.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// The meaning of a name in a partition's folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Entry {
    /// The records of a segment.
    Log(i64),
    /// An index of a segment, of either kind.
    Index(i64),
    /// A file that retention has removed. With the base offset if it contains the records of a segment.
    Deleted(Option<i64>),
    /// The records of a cleaned segment that is to replace its group, see `clean/swap.rs`.
    Swap(i64),
    /// The records of a cleaned segment that is not complete. Safe to remove.
    Cleaned(i64),
    /// An incomplete or truncated file, which is safe to remove.
    Leftover,
    /// A file of a segment with an impossible name.
    Misnamed,
    /// Any other file, which is not ours.
    Other,
}

/// Classifies a file name.
pub(crate) fn classify(name: &str) -> Entry {
    let Some((stem, suffix)) = name.rsplit_once('.') else {
        return Entry::Other;
    };
    match suffix {
        LOG => base_offset(stem).map_or(Entry::Misnamed, Entry::Log),
        INDEX | TIME_INDEX => base_offset(stem).map_or(Entry::Misnamed, Entry::Index),
        DELETED => Entry::Deleted(stem.strip_suffix(".log").and_then(base_offset)),
        SWAP => stem.strip_suffix(".log").and_then(base_offset).map_or(Entry::Leftover, Entry::Swap),
        CLEANED => stem.strip_suffix(".log").and_then(base_offset).map_or(Entry::Leftover, Entry::Cleaned),
        TMP => Entry::Leftover,
        _ if suffix.strip_prefix(CUT).is_some_and(|n| n.bytes().all(|b| b.is_ascii_digit())) => Entry::Leftover,
        _ => Entry::Other,
    }
}

/// The offset of a snapshot of the producer state. `None` if the name is not that of a snapshot.
pub(crate) fn snapshot(name: &str) -> Option<i64> {
    of_kind(name, SNAPSHOT)
}

/// The base offset of the segment of an index of aborted transactions. `None` if the name is not that of such an index.
pub(crate) fn txn_index(name: &str) -> Option<i64> {
    of_kind(name, TXN_INDEX)
}

fn of_kind(name: &str, kind: &str) -> Option<i64> {
    name.rsplit_once('.').filter(|&(_, suffix)| suffix == kind).and_then(|(stem, _)| base_offset(stem))
}

fn base_offset(stem: &str) -> Option<i64> {
    (stem.len() == 20 && stem.bytes().all(|b| b.is_ascii_digit())).then(|| stem.parse().ok()).flatten()
}
