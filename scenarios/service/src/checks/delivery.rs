//! Identifies the records of a `[[delivery]]`, and hands them to the model's comparison.

use serde_json::Value;
use tribunal_language::live::{Delivery, Guarantee, Identity};
use tribunal_model::ProgramProperty;
use tribunal_model::delivery::{Arrival, Compared, Comparison};
use tribunal_records::Record;

use super::reader::Topic;
use crate::copies::split_schema_id;
use crate::run::further_input::is_odd;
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
    let Delivery { from, matched_by, guarantee, filter, .. } = delivery;
    let (of_output, mut comparison) = (output_identity(delivery), Comparison::default());
    comparison.from = delivery.from_command.is_none().then(|| from.clone());
    comparison.to = if delivery.to_command.is_some() { "the command's output" } else { &delivery.to }.to_owned();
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
        (*guarantee != Guarantee::AtMostOnce).then_some(ProgramProperty::AtLeastOnce),
        (*guarantee != Guarantee::AtLeastOnce).then_some(ProgramProperty::AtMostOnce),
        delivery.order_per_key.then_some(ProgramProperty::OrderPerKey),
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
