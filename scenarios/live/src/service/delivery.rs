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
    /// The counts, in a line.
    pub(super) summary: String,
}

/// A record without the part that identifies it, such as malformed JSON, is identified by its value.
fn identify(record: &Record, identity: &Identity) -> Vec<u8> {
    let part = || match identity {
        Identity::Key => Some(record.key.as_ref()?.to_vec()),
        Identity::Value => None,
        Identity::Header(name) => {
            Some(record.headers.iter().rfind(|header| header.key == *name)?.value.as_ref()?.to_vec())
        }
        Identity::Json(path) => {
            let bytes = record.value.as_deref()?;
            // Serializers of a schema registry write a zero and the schema's id first.
            let json: Value =
                serde_json::from_slice(if bytes.first() == Some(&0) { bytes.get(5..)? } else { bytes }).ok()?;
            let field = path.split('.').try_fold(&json, |value, name| value.get(name))?;
            Some(field.as_str().map_or_else(|| field.to_string(), str::to_owned).into_bytes())
        }
    };
    part().unwrap_or_else(|| record.value.as_deref().unwrap_or_default().to_vec())
}

fn records(topic: &Topic) -> impl Iterator<Item = (i32, &Record)> {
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
    let Delivery { from, to, matched_by, guarantee, .. } = delivery;
    let of_output = delivery.output_matched_by.as_ref().unwrap_or(matched_by);
    let mut inputs = Inputs::new();
    records(input).for_each(|record| inputs.entry(identify(record.1, matched_by)).or_default().0.push(record));
    let outputs = records(output).map(|(_, record)| identify(record, of_output));
    let mut strangers = Vec::new();
    for id in outputs.chain(records(dead).map(|(_, record)| identify(record, matched_by))) {
        match inputs.get_mut(&id) {
            Some((_, arrived)) => *arrived += 1,
            None => strangers.push(id),
        }
    }
    let [sent, written, dead] = [input, output, dead].map(|topic| records(topic).count());
    let count = |excess: fn(usize, usize) -> usize, what: &str| {
        let excesses = inputs.iter().map(|(id, (same, arrived))| (excess(same.len(), *arrived), id, same[0]));
        let total: usize = excesses.clone().map(|(excess, ..)| excess).sum();
        let first = excesses.filter(|(excess, ..)| *excess > 0).min_by_key(|(.., (_, record))| record.offset);
        let sentence = first.map(|(_, id, (partition, record))| {
            let example = format!("{matched_by} {} from {from}/{partition} offset {}", shown(id), record.offset);
            format!("{to} has {total} {what} of {sent} input records, such as {example}")
        });
        (total, sentence)
    };
    let (missing, lost) = count(usize::saturating_sub, "missing");
    let (repeated, duplicated) = count(|sent, arrived| arrived.saturating_sub(sent), "duplicates");
    // Other records may come from another input. If nothing matches, the check has seen nothing.
    let vacuous = match strangers.first() {
        _ if sent == 0 => Some(format!("{from} has no records; add a producer [[workload]] for it")),
        Some(id) if missing == sent => {
            Some(format!("no output matches an input: {to} has {of_output} {}; check `match`", shown(id)))
        }
        _ => None,
    };
    let found = [
        ("delivery-checked", vacuous),
        ("at-least-once", lost.filter(|_| *guarantee != Guarantee::AtMostOnce)),
        ("at-most-once", duplicated.filter(|_| *guarantee != Guarantee::AtLeastOnce)),
        ("order-per-key", delivery.order_per_key.then(|| disorder(&inputs, output, of_output, to)).flatten()),
    ];
    Compared {
        missing,
        violations: found.into_iter().filter_map(|(name, sentence)| Some((name.to_owned(), sentence?))).collect(),
        summary: format!(
            "delivery {from} → {to}: {sent} in, {written} out, {dead} dead letters, {missing} missing, {repeated} duplicates, {} unmatched",
            strangers.len()
        ),
    }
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
