//! log-matching and lost-write on the files of brokers whose processes have ended.

use std::ops::Range;

use tribunal_contract::SortedMap;
use tribunal_records::BatchHeader;

/// A replica's batches by base offset.
pub type Log = SortedMap<i64, BatchHeader>;

/// What compaction leaves unchanged of a batch that it keeps.
fn identity(batch: &BatchHeader) -> (i64, i32, i32) {
    (batch.producer_id, batch.base_sequence, batch.last_offset_delta)
}

/// The first committed offset at which two replicas differ. Each deletes and compacts in its own time.
pub fn difference(a: &Log, b: &Log, committed: Range<i64>, (deletes, compacts): (bool, bool)) -> Option<i64> {
    let first = |log: &Log| log.keys().next().copied().unwrap_or(committed.end);
    let start = if deletes { committed.start.max(first(a)).max(first(b)) } else { committed.start };
    let differs = |offset: &i64| match (a.get(offset), b.get(offset)) {
        (Some(a), Some(b)) => {
            (a.partition_leader_epoch, identity(a)) != (b.partition_leader_epoch, identity(b))
                || (a.crc != b.crc && !compacts)
        }
        _ => !compacts,
    };
    a.keys().chain(b.keys()).copied().filter(|offset| (start..committed.end).contains(offset)).filter(differs).min()
}

/// Whether a log lacks an acknowledged batch. A gap before its end may come from compaction.
pub fn lacks(log: &Log, batch: &BatchHeader) -> bool {
    match log.range(..=batch.base_offset).next_back().filter(|(_, found)| found.next_offset() > batch.base_offset) {
        Some((base, found)) => *base != batch.base_offset || identity(found) != identity(batch),
        None => log.range(batch.base_offset..).next().is_none(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Batches of two records, each as base offset, leader epoch and checksum.
    fn log(batches: &[(i64, i32, u32)]) -> Log {
        let mut bytes = [0; 61];
        (bytes[11], bytes[16]) = (49, 2);
        let blank = BatchHeader { last_offset_delta: 1, ..BatchHeader::parse(&bytes).unwrap() };
        let batch = |&(base_offset, partition_leader_epoch, crc)| {
            (base_offset, BatchHeader { base_offset, partition_leader_epoch, crc, ..blank })
        };
        batches.iter().map(batch).collect()
    }

    #[test]
    fn replicas_may_differ_only_by_what_their_topic_allows() {
        let leader = log(&[(0, 1, 7), (2, 1, 8), (4, 1, 9)]);
        let found = |other: &[_]| {
            [(false, false), (true, false), (false, true)].map(|may| difference(&leader, &log(other), 0..4, may))
        };
        assert_eq!(found(&[(0, 1, 7), (2, 1, 8)]), [None; 3]);
        assert_eq!(found(&[(0, 1, 7), (2, 2, 8)]), [Some(2); 3]);
        assert_eq!(found(&[(0, 1, 7), (2, 1, 5)]), [Some(2), Some(2), None]);
        assert_eq!(found(&[(0, 1, 7)]), [Some(2), Some(2), None]);
        assert_eq!(found(&[(2, 1, 8)]), [Some(0), None, None]);
    }

    #[test]
    fn an_acknowledged_batch_is_lost_if_it_is_replaced_or_past_the_end() {
        let log = log(&[(0, 1, 7), (4, 1, 9)]);
        let lost = [0, 1, 2, 4, 6].map(|base_offset| lacks(&log, &BatchHeader { base_offset, ..log[&0] }));
        assert_eq!(lost, [false, true, false, false, true]);
        assert!(lacks(&log, &BatchHeader { base_sequence: 9, ..log[&4] }));
    }
}
