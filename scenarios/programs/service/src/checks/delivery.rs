//! Identifies the records of a `[[delivery]]`, and hands them to the model's comparison.

use serde_json::Value;
use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::{Delivery, Guarantee, Identity};
use tribunal_model::Property;
use tribunal_model::delivery::{Arrival, Compared, Comparison, LastValues};
use tribunal_records::Record;

use super::reader::Topic;
use crate::copies::split_schema_id;
use crate::run::further_input::{has_odd_key, is_odd};
use crate::run::inputs::Given;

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

pub(super) fn records(topic: &Topic) -> impl Iterator<Item = (i32, &Record)> {
    topic.iter().flat_map(|(partition, records)| records.iter().map(|record| (*partition, record)))
}

pub(super) fn compare(delivery: &Delivery, input: &Topic, given: &[Given], output: &Topic, dead: &Topic) -> Compared {
    let mut compared = match delivery.last_value {
        true => last_values(delivery, input, output, dead),
        false => arrivals(delivery, input, given, output, dead),
    };
    if let Some(name) = &delivery.name {
        compared.summary = compared.summary.replacen("delivery ", &format!("delivery {name}, "), 1);
        let violations = compared.checks.iter_mut().filter_map(|check| check.violation.as_mut());
        violations.for_each(|sentence| *sentence = format!("delivery {name}: {sentence}"));
    }
    compared
}

fn name_of_output(delivery: &Delivery) -> String {
    if delivery.to_command.is_some() { "the command's output" } else { &delivery.to }.to_owned()
}

/// An output topic counts as it would be after compaction. A record that the filter excludes changes nothing.
fn last_values(delivery: &Delivery, input: &Topic, output: &Topic, dead: &Topic) -> Compared {
    let Delivery { from, matched_by, filter, .. } = delivery;
    let (of_output, mut values) = (output_identity(delivery), LastValues::default());
    (values.from, values.to) = (from.clone(), name_of_output(delivery));
    values.matched_by = [matched_by, of_output].map(Identity::to_string);
    let rejected = SortedSet::from_iter(records(dead).map(|(_, record)| identify(record, matched_by)));
    for (partition, record) in records(input).filter(|(_, record)| !has_odd_key(record.key.as_deref())) {
        let id = record.value.as_ref().map(|_| identify(record, matched_by));
        if id.is_none() || filter.passes(|which| part(record, which)) {
            let is_rejected = id.as_ref().is_some_and(|id| rejected.contains(id));
            values.input(record.key.clone(), id, (partition, record.offset), is_rejected);
        }
    }
    // The lines of a command have no keys, and all of them count.
    let compacted = SortedMap::from_iter(
        records(output).map(|(partition, record)| ((partition, record.key.as_ref().ok_or(record.offset)), record)),
    );
    for record in compacted.into_values().filter(|record| record.value.is_some()) {
        values.output(identify(record, of_output));
    }
    values.finish()
}

fn arrivals(delivery: &Delivery, input: &Topic, given: &[Given], output: &Topic, dead: &Topic) -> Compared {
    let Delivery { from, matched_by, guarantee, filter, .. } = delivery;
    let (of_output, mut comparison) = (output_identity(delivery), Comparison::default());
    comparison.from = delivery.from_command.is_none().then(|| from.clone());
    comparison.to = name_of_output(delivery);
    comparison.matched_by = [matched_by, of_output].map(Identity::to_string);
    comparison.filter = (*filter != Default::default()).then(|| filter.to_string());
    for (partition, record) in records(input).filter(|(_, record)| !is_odd(record)) {
        let arrival = if filter.passes(|which| part(record, which)) { Arrival::Required } else { Arrival::Forbidden };
        comparison.input(identify(record, matched_by), (partition, record.offset), record.key.clone(), arrival);
    }
    for &Given { id, is_accepted } in given {
        comparison.input(
            id.to_string().into(),
            (0, id),
            None,
            if is_accepted { Arrival::Required } else { Arrival::Optional },
        );
    }
    records(output)
        .for_each(|(partition, record)| comparison.output(identify(record, of_output), partition, record.key.clone()));
    records(dead).for_each(|(_, record)| comparison.dead_letter(identify(record, matched_by)));
    let promised = [
        (*guarantee != Guarantee::AtMostOnce).then_some(Property::AtLeastOnce),
        (*guarantee != Guarantee::AtLeastOnce).then_some(Property::AtMostOnce),
        delivery.order_per_key.then_some(Property::OrderPerKey),
    ];
    comparison.finish(&Vec::from_iter(promised.into_iter().flatten()))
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
        compare(&delivery, &input, &[], &output, &dead).violated().map(|property| property.to_string()).collect()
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
    fn each_key_must_end_with_its_last_value() {
        // `a1` is a record of key `a`, and `a` is its tombstone.
        let topic = |words: &str, has_keys: bool| {
            let of_word = |(at, word): (i64, &str)| Record {
                key: has_keys.then(|| word[..1].to_owned().into()),
                value: (word.len() > 1).then(|| word.to_owned().into()),
                ..record(at, "")
            };
            Topic::from([(0, (0..).zip(words.split_whitespace()).map(of_word).collect())])
        };
        let cases = [
            (["a1 b1 a2", "a2 b1", ""], [None; 2]),
            (["a1 b1 a2", "a1 b1", ""], [Some(r#"key "a" has "a1", but its last input is "a2" at /0 offset 2"#); 2]),
            (["a1 b1 a2", "a1 a2 b1", ""], [Some(r#"key "a" also has "a1""#), None]),
            (["a1 b1 a2", "a2 a1 b1", ""], [Some("also has"), Some(r#"key "a" has "a1""#)]),
            (["a1 b1", "b1", ""], [Some(r#"key "a" is missing"#); 2]),
            (["a1 b1 a", "b1", ""], [None; 2]),
            (["a1 b1 a", "a1 b1", ""], [Some(r#"still has "a1", but its last input is a tombstone"#); 2]),
            (["a1 a a2", "a2", ""], [None; 2]),
            (["a1 a2", "a1", "a2"], [None; 2]),
            (["a1 a2 a3", "a1", "a3"], [Some(r#"its last input is "a2""#); 2]),
        ];
        let mut delivery = Delivery::default();
        delivery.last_value = true;
        for ([input, output, dead], expected) in cases {
            for (is_topic, expected) in [false, true].into_iter().zip(expected) {
                let compared =
                    compare(&delivery, &topic(input, true), &[], &topic(output, is_topic), &topic(dead, true));
                let found = compared.checks.into_iter().find_map(|check| check.violation);
                assert!(
                    found
                        .as_deref()
                        .zip(expected)
                        .map_or(found.is_none() && expected.is_none(), |(all, part)| all.contains(part)),
                    "{input} → {output}: {found:?}"
                );
            }
        }
    }

    #[test]
    fn an_input_that_was_not_accepted_may_arrive_once() {
        let given = [Given { id: 1, is_accepted: true }, Given { id: 2, is_accepted: false }];
        for (values, expected) in [("1", (0, 0)), ("1 2", (0, 0)), ("1 2 2", (0, 1)), ("2", (1, 0))] {
            let output = Topic::from([(0, values.split(' ').map(|value| record(0, value)).collect())]);
            let compared = compare(&Delivery::default(), &Topic::new(), &given, &output, &Topic::new());
            assert_eq!((compared.missing, compared.duplicates), expected, "{values}");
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
