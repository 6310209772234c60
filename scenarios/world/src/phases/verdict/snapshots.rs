//! The field in which two snapshots of the metadata differ. The property knows only their checksums.

use bytes::Bytes;
use tribunal_contract::NodeId;
use tribunal_model::{Names, Property, Violation};
use tribunal_protocol::MetadataRecord;
use tribunal_records::Batches;

use crate::kernel::SimKernel;

/// Adds the first difference to a violation by a snapshot, if another broker still has its file of the same end.
pub(crate) fn compare(violation: &mut Violation, kernel: &SimKernel, brokers: &[NodeId], names: &Names) {
    // One of `images.rs` has a cause, and names its field already.
    let is_by_checksum = violation.property == Property::QuorumStateMachineSafety && violation.cause.is_empty();
    let Some(node) = violation.node.filter(|_| is_by_checksum) else {
        return;
    };
    let disk = kernel.disk(node);
    let snapshots = disk.paths().filter(|path| path.ends_with(".checkpoint"));
    let found = snapshots.flat_map(|path| brokers.iter().map(move |other| (path, *other))).find_map(|(path, other)| {
        let (kind, [ours, theirs]) =
            difference(&records(disk.contents(path)?), &records(kernel.disk(other).contents(path)?))?;
        Some(format!("; in a {kind}, {} has {ours} and {} has {theirs}", names.of_node(node), names.of_node(other)))
    });
    violation.detail += &found.unwrap_or_default();
}

fn records(snapshot: Bytes) -> Vec<MetadataRecord> {
    let batches = Batches::new(snapshot).flatten().filter(|batch| !batch.header.attributes.is_control());
    let values = batches.filter_map(|batch| batch.records().ok()).flatten().filter_map(|record| record.ok()?.value);
    values.filter_map(|value| Some(MetadataRecord::decode(value).ok()?.0)).collect()
}

/// The kind of the first record that differs, and its first field that differs, as each side has it.
fn difference(ours: &[MetadataRecord], theirs: &[MetadataRecord]) -> Option<(String, [String; 2])> {
    let at = (0..ours.len().max(theirs.len())).find(|&at| ours.get(at) != theirs.get(at))?;
    let [ours, theirs] = [ours, theirs].map(|side| side.get(at).map_or_else(|| vec!["nothing".to_owned()], fields));
    let kind = if ours[0] == theirs[0] { ours[0].clone() } else { "place".to_owned() };
    let differing = ours.into_iter().zip(theirs).find(|(ours, theirs)| ours != theirs)?;
    Some((kind, differing.into()))
}

/// The kind of a record and then its fields, as `isr: [1, 2]`. Generated records know the names of their fields only for `Debug`.
fn fields(record: &MetadataRecord) -> Vec<String> {
    let text = format!("{record:?}");
    let inner = text.split_once('(').map_or(&*text, |(_, inner)| inner.trim_end_matches(')'));
    let (kind, fields) = inner.strip_suffix(" }").and_then(|inner| inner.split_once(" { ")).unwrap_or((inner, ""));
    let mut depth = 0;
    let fields = fields.split(|letter| {
        depth += i32::from("([{".contains(letter)) - i32::from(")]}".contains(letter));
        letter == ',' && depth == 0
    });
    [kind].into_iter().chain(fields).map(|part| part.trim().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::messages::{PartitionRecord, TopicRecord};

    use super::*;

    #[test]
    fn the_first_difference_is_named_with_both_values() {
        let topic = || MetadataRecord::from(TopicRecord::default());
        let with = |isr| [topic(), PartitionRecord { replicas: vec![1, 2, 3], isr, ..Default::default() }.into()];
        let told =
            |theirs: &[_]| difference(&with(vec![1, 2]), theirs).map(|(kind, sides)| format!("{kind} {sides:?}"));
        assert_eq!(told(&with(vec![1, 2])), None);
        assert_eq!(told(&with(vec![1, 3])).unwrap(), r#"PartitionRecord ["isr: [1, 2]", "isr: [1, 3]"]"#);
        assert_eq!(told(&[topic()]).unwrap(), r#"place ["PartitionRecord", "nothing"]"#);
    }
}
