//! The commits in a log of `__consumer_offsets`, as the observations of its coordinator.

use tribunal_common::{Obs, TransactionState};
use tribunal_protocol::GroupRecord;
use tribunal_records::{Batch, ControlType};

/// `None` if a record cannot be read, because it might be the commit that explains an offset.
pub(super) fn commits(log: &[Batch]) -> Option<Vec<Obs>> {
    let (mut plain, mut transactional) = (Vec::new(), Vec::new());
    for batch in log {
        let (attributes, producer_id) = (batch.header.attributes, batch.header.producer_id);
        for record in batch.decompressed_records().ok()? {
            let record = record.ok()?;
            if attributes.is_control() {
                let commits = ControlType::from_key(&record.key?)? == ControlType::Commit;
                let state = if commits { TransactionState::Committing } else { TransactionState::Aborting };
                let ((id, partitions), producer) = (Default::default(), (producer_id, batch.header.producer_epoch));
                transactional.push(Obs::TransactionMoved { id, producer, state, partitions });
            } else if let Some(GroupRecord::Offset(key, Some(value))) =
                GroupRecord::decode(record.key?, record.value).ok()?
            {
                let (group, topic, partition, offset) = (key.group, key.topic, key.partition, value.offset);
                if attributes.is_transactional() {
                    transactional.push(Obs::TransactionalOffset { group, topic, partition, offset, producer_id });
                } else {
                    let (member, end) = (Default::default(), record.offset + 1);
                    plain.push(Obs::OffsetCommitted { group, topic, partition, offset, generation: -1, member, end });
                }
            }
        }
    }
    // The check takes a plain commit that follows a transaction's for a report about that transaction.
    plain.append(&mut transactional);
    Some(plain)
}
