//! Checks a `[[delivery]]`: compares the output and dead-letter topics with the input.

use serde_json::Value;
use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::live::{Delivery, Guarantee, Identity};
use tribunal_records::Record;

use super::reader::Topic;

/// The result of a comparison.
#[derive(Debug, Default)]
pub(super) struct Compared {
    /// The number of input records that have not arrived.
    pub(super) missing: usize,
    /// Each violated expectation, with a sentence.
    pub(super) violations: Vec<(String, String)>,
    /// What the comparison could not check.
    pub(super) warning: Option<String>,
    /// The counts, in a line.
    pub(super) summary: String,
    /// The inputs that violate `at-least-once`.
    pub(super) absent: Vec<Input>,
    /// The inputs that violate `at-most-once`.
    pub(super) repeated: Vec<Input>,
    /// The number of outputs that match no input.
    pub(super) unmatched: usize,
}

/// An identity that has arrived too seldom or too often.
#[derive(Debug)]
pub(super) struct Input {
    pub(super) id: Vec<u8>,
    /// The partition and offset of its last input record.
    pub(super) place: (i32, i64),
    /// Whether only that record has it.
    pub(super) is_unique: bool,
    /// The number of arrivals that are missing, or too many.
    pub(super) excess: usize,
}

/// A command prints the identities themselves, unless `match_output` says otherwise.
pub(super) fn output_identity(delivery: &Delivery) -> &Identity {
    let default = if delivery.to_command.is_some() { &Identity::Value } else { &delivery.matched_by };
    delivery.output_matched_by.as_ref().unwrap_or(default)
}

/// A record without the part that identifies it, such as malformed JSON, is identified by its value.
pub(super) fn identify(record: &Record, identity: &Identity) -> Vec<u8> {
    part(record, identity).unwrap_or_else(|| record.value.as_deref().unwrap_or_default().to_vec())
}

fn part(record: &Record, identity: &Identity) -> Option<Vec<u8>> {
    match identity {
        Identity::Key => Some(record.key.as_ref()?.to_vec()),
        Identity::Value => Some(record.value.as_ref()?.to_vec()),
        Identity::Header(name) => {
            Some(record.headers.iter().rfind(|header| header.key == *name)?.value.as_ref()?.to_vec())
        }
        Identity::Json(path) => {
            let json: Value = serde_json::from_slice(split_schema_id(record.value.as_deref()?)?.1).ok()?;
            let field = path.split('.').try_fold(&json, |value, name| value.get(name))?;
            Some(field.as_str().map_or_else(|| field.to_string(), str::to_owned).into_bytes())
        }
    }
}

/// Serializers of a schema registry write a zero and the schema's id before the JSON.
pub(super) fn split_schema_id(value: &[u8]) -> Option<(&[u8], &[u8])> {
    value.split_at_checked(if value.first() == Some(&0) { 5 } else { 0 })
}

pub(super) fn records(topic: &Topic) -> impl Iterator<Item = (i32, &Record)> {
    topic.iter().flat_map(|(partition, records)| records.iter().map(|record| (*partition, record)))
}

fn shown(bytes: &[u8]) -> String {
    const LONGEST: usize = 40;
    let more = if bytes.len() > LONGEST { "…" } else { "" };
    format!("{:?}{more}", String::from_utf8_lossy(&bytes[..bytes.len().min(LONGEST)]))
}

/// The input records with one identity, and how often that identity has arrived.
type Inputs<'r> = SortedMap<Vec<u8>, (Vec<(i32, &'r Record)>, usize)>;

pub(super) fn compare(delivery: &Delivery, input: &Topic, output: &Topic, dead: &Topic) -> Compared {
    let Delivery { from, matched_by, guarantee, filter, .. } = delivery;
    let to = if delivery.to_command.is_some() { "the command's output" } else { &delivery.to };
    let (of_output, mut inputs, mut excluded) = (output_identity(delivery), Inputs::new(), Inputs::new());
    for record in records(input) {
        let among = if filter.passes(|which| part(record.1, which)) { &mut inputs } else { &mut excluded };
        among.entry(identify(record.1, matched_by)).or_default().0.push(record);
    }
    let outputs = records(output).map(|(_, record)| (identify(record, of_output), false));
    let mut strangers = Vec::new();
    for (id, is_dead) in outputs.chain(records(dead).map(|(_, record)| (identify(record, matched_by), true))) {
        match (inputs.get_mut(&id), excluded.get_mut(&id)) {
            (Some((_, arrived)), _) => *arrived += 1,
            // A malformed record fails the filter, and may still become a dead letter.
            (None, Some((_, arrived))) => *arrived += usize::from(!is_dead),
            (None, None) => strangers.push(id),
        }
    }
    let [all, written, dead] = [input, output, dead].map(|topic| records(topic).count());
    let sent: usize = inputs.values().map(|(same, _)| same.len()).sum();
    let mut absent = excesses(&inputs, usize::saturating_sub);
    let mut repeated = excesses(&inputs, |sent, arrived| arrived.saturating_sub(sent));
    let total = |inputs: &[Input]| inputs.iter().map(|input| input.excess).sum::<usize>();
    let (missing, duplicates, unmatched) = (total(&absent), total(&repeated), strangers.len());
    absent.retain(|_| *guarantee != Guarantee::AtMostOnce);
    repeated.retain(|_| *guarantee != Guarantee::AtLeastOnce);
    let sentence = |inputs: &[Input], what: String| {
        let Input { id, place: (partition, offset), .. } = inputs.iter().min_by_key(|input| input.place.1)?;
        Some(format!(
            "{to} has {} {what}, such as {matched_by} {} from {from}/{partition} offset {offset}",
            total(inputs),
            shown(id)
        ))
    };
    // Other records may come from another input. If nothing matches, the check has seen nothing.
    let vacuous = match strangers.first() {
        _ if all == 0 => Some(format!("{from} has no records; add a producer [[workload]] for it")),
        _ if sent == 0 => Some(format!("no record of {from} has {filter}; check `filter` and the workload")),
        Some(id) if missing == sent => {
            Some(format!("no output matches an input: {to} has {of_output} {}; check `match`", shown(id)))
        }
        _ => None,
    };
    let plural = if duplicates == 1 { "" } else { "s" };
    let found = [
        ("delivery-checked", vacuous),
        ("at-least-once", sentence(&absent, format!("missing of {sent} input records"))),
        ("at-most-once", sentence(&repeated, format!("duplicate{plural} of {sent} input records"))),
        (
            "filtered-out",
            sentence(&excesses(&excluded, |_, arrived| arrived), "records that `filter` excludes".to_owned()),
        ),
        ("order-per-key", delivery.order_per_key.then(|| disorder(&inputs, output, of_output, to)).flatten()),
    ];
    let filtered = if all > sent { format!(" {} filtered out,", all - sent) } else { String::new() };
    Compared {
        missing,
        violations: found.into_iter().filter_map(|(name, sentence)| Some((name.to_owned(), sentence?))).collect(),
        summary: format!(
            "delivery {from} → {to}: {all} in,{filtered} {written} out, {dead} dead letters, {missing} missing, {duplicates} duplicates, {unmatched} unmatched"
        ),
        warning: (*filter != Default::default() && all > 0 && all == sent).then(|| {
            format!("every record of {from} has {filter}, so `filter` excludes none; check it and the workload")
        }),
        absent,
        repeated,
        unmatched,
    }
}

/// The identities for which `excess` of the numbers of inputs and arrivals is positive.
fn excesses(inputs: &Inputs<'_>, excess: fn(usize, usize) -> usize) -> Vec<Input> {
    let found = inputs.iter().filter_map(|(id, (same, arrived))| {
        let ((partition, record), excess) = (same.last()?, excess(same.len(), *arrived));
        (excess > 0).then(|| Input {
            id: id.clone(),
            place: (*partition, record.offset),
            is_unique: same.len() == 1,
            excess,
        })
    });
    found.collect()
}

/// The first record that arrives out of order. Only the first arrival counts, and Kafka orders only within a partition.
fn disorder(inputs: &Inputs<'_>, output: &Topic, identity: &Identity, to: &str) -> Option<String> {
    let (mut seen, mut last, mut keyed) = (SortedSet::new(), SortedMap::new(), 0);
    for (partition, record) in records(output) {
        let Some((id, (same, _))) = inputs.get_key_value(&identify(record, identity)) else { continue };
        let [(source, Record { key: Some(key), offset, .. })] = same[..] else { continue };
        keyed += 1;
        if !seen.insert(id) {
            continue;
        }
        match last.insert((source, key), (partition, offset, id)) {
            Some((other, ..)) if other != partition => {
                return Some(format!(
                    "the records of key {} are spread over {to}/{other} and {to}/{partition}",
                    shown(key)
                ));
            }
            Some((_, later, first)) if later > offset => {
                return Some(format!(
                    "{} overtook {} of key {} in {to}/{partition}",
                    shown(first),
                    shown(id),
                    shown(key)
                ));
            }
            _ => {}
        }
    }
    let unchecked = keyed == 0 && records(output).next().is_some();
    unchecked.then(|| "no input has both a key and a unique identity; give the workload `keys`".to_owned())
}

#[cfg(test)]
mod tests {
    use tribunal_records::Header;

    use super::*;

    fn record(offset: i64, value: &str) -> Record {
        Record {
            offset,
            timestamp: 0,
            key: Some("k".into()),
            value: Some(value.to_owned().into()),
            headers: Vec::new(),
        }
    }

    fn violated(guarantee: Guarantee, topics: [&str; 3]) -> Vec<String> {
        let topic = |values: &str| (0..).zip(values.split_whitespace()).map(|(at, value)| record(at, value)).collect();
        let [input, output, dead] = topics.map(|values| Topic::from([(0, topic(values))]));
        let mut delivery = Delivery::default();
        (delivery.guarantee, delivery.order_per_key) = (guarantee, true);
        compare(&delivery, &input, &output, &dead).violations.into_iter().map(|(name, _)| name).collect()
    }

    #[test]
    fn each_guarantee_forbids_only_its_own_anomaly() {
        use Guarantee::*;
        let cases: [(_, _, &[&str]); 10] = [
            (ExactlyOnce, ["a b c", "a c", "b"], &[]),
            (ExactlyOnce, ["a b c", "a b", "b"], &["at-least-once", "at-most-once"]),
            (ExactlyOnce, ["a a b", "a a b", ""], &[]),
            (AtLeastOnce, ["a b c", "a b a b c", ""], &[]),
            (AtLeastOnce, ["a a b", "a b", ""], &["at-least-once"]),
            (AtLeastOnce, ["a b c", "a c b", ""], &["order-per-key"]),
            (AtMostOnce, ["a b c", "a c", ""], &[]),
            (AtMostOnce, ["a b c", "a a", ""], &["at-most-once"]),
            (AtMostOnce, ["", "", ""], &["delivery-checked"]),
            (AtMostOnce, ["a b", "A B", ""], &["delivery-checked", "order-per-key"]),
        ];
        for (guarantee, topics, expected) in cases {
            assert_eq!(violated(guarantee, topics), expected, "{guarantee:?} {topics:?}");
        }
    }

    #[test]
    fn records_match_by_key_header_or_json_field() {
        let mut order = record(0, r#"{"order": {"id": 7}}"#);
        order.headers.push(Header::new("trace", Some("t".into())));
        let id = Identity::Json("order.id".into());
        assert_eq!(
            [Identity::Key, Identity::Header("trace".into()), id.clone()].map(|by| identify(&order, &by)),
            [b"k", b"t", b"7"]
        );
        assert_eq!(identify(&record(0, "\0\0\0\0\x01{\"order\": {\"id\": \"7\"}}"), &id), b"7");
        assert_eq!(identify(&record(0, "{poison"), &id), b"{poison");
    }
}
