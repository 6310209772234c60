//! Changes as records of the client, with a header that says what their writer knew.

use bytes::Bytes;
use tribunal_client::ProducerRecord;
use tribunal_protocol::Str;
use tribunal_records::Header;
use tribunal_registry::TOPIC;
use tribunal_registry::record::Change;
use tribunal_registry::state::Basis;

/// The header of a record that repairs another one. Like the next one, it has the offset up to which the writer had read the
/// topic, in decimal digits. Confluent's registries do not look at headers.
const REPAIR: &str = "tribunal.repair";
/// The header of every other change.
const READ: &str = "tribunal.read";

pub(crate) fn record(change: &Change, basis: Basis) -> ProducerRecord {
    let (key, value) = change.encode();
    let record = ProducerRecord::new(Str::from_static(TOPIC), Bytes::new()).with_key(key).to_partition(0);
    let headers = match basis {
        Basis::Unknown => Vec::new(),
        Basis::Read(end) => vec![Header::new(READ, Some(end.to_string().into()))],
        Basis::Repair(end) => vec![Header::new(REPAIR, Some(end.to_string().into()))],
    };
    ProducerRecord { value, headers, ..record }
}

/// What the writer of a record knew, according to its headers.
pub(crate) fn basis(headers: &[Header]) -> Basis {
    let read = |value: &Bytes| core::str::from_utf8(value).ok()?.parse().ok();
    let value =
        |key: &str| headers.iter().find(|header| header.key == key).and_then(|header| read(header.value.as_ref()?));
    value(REPAIR).map(Basis::Repair).or_else(|| value(READ).map(Basis::Read)).unwrap_or_default()
}
