//! The batches of a Fetch response that a consumer hands to its application.

use tribunal_contract::SortedSet;
use tribunal_protocol::messages::fetch_response::PartitionData;
use tribunal_records::{Batch, Batches, ControlType};

/// The batches of an answer from the fetch offset on, and the next fetch offset. A reader of committed records leaves out
/// the transactions that the answer lists as aborted, each up to its marker (KIP-98).
pub(crate) fn visible(data: &PartitionData, from: i64, committed: bool) -> (Vec<Batch>, i64) {
    let aborted = data.aborted_transactions.iter().flatten().filter(|_| committed);
    let mut aborted: SortedSet<(i64, i64)> = aborted.map(|one| (one.producer_id, one.first_offset)).collect();
    let (mut found, mut next) = (Vec::new(), from);
    for batch in Batches::new(data.records.clone().unwrap_or_default()).map_while(Result::ok) {
        let header = batch.header;
        next = header.next_offset();
        let begun = (header.producer_id, i64::MIN)..(header.producer_id, next);
        if header.attributes.is_control() {
            let mut records = batch.decompressed_records().into_iter().flatten().map_while(Result::ok);
            if records.next().and_then(|marker| ControlType::from_key(&marker.key?)) == Some(ControlType::Abort) {
                aborted.extract_if(begun, |_| true).for_each(drop);
            }
        } else if !header.attributes.is_transactional() || aborted.range(begun).next().is_none() {
            found.extend((next > from).then_some(batch));
        }
    }
    (found, next)
}
