//! Recognises situations in which a replica is safer than Kafka's.

use tribunal_common::{DynIo, SaferPath};
use tribunal_log::{Duplicate, Log, LogError, OffsetCheckpoint};
use tribunal_records::BatchHeader;

/// Reads an offset checkpoint. One that cannot be read counts as empty.
pub(crate) fn read_checkpoint(path: &str, io: &mut DynIo<'_>) -> OffsetCheckpoint {
    let read = OffsetCheckpoint::read(path, io.disk);
    if matches!(read, Err(LogError::Refused { .. })) {
        SaferPath::DamagedCheckpoint.report(io.fx);
    }
    read.unwrap_or_default()
}

/// Whether the leader recognises a duplicate. Kafka's producer snapshot holds only the last batch (KAFKA-12207).
pub(crate) fn recognises(log: &Log, batch: &[u8], duplicate: Duplicate, io: &mut DynIo<'_>) -> bool {
    let producer = BatchHeader::parse(batch).ok().and_then(|header| log.producers().get(header.producer_id));
    let kafka_has_forgotten =
        producer.is_some_and(|producer| duplicate.last_offset < producer.last_offset_in_snapshot());
    if !kafka_has_forgotten {
        return true;
    }
    let remembers_all = io.cfg.bugs.takes(SaferPath::RetryAfterRestart);
    if remembers_all {
        SaferPath::RetryAfterRestart.report(io.fx);
    }
    remembers_all
}
