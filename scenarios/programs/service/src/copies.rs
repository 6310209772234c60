//! Continues the input of a file with copies of its records, each under a new identity.

use serde_json::Value;
use tribunal_client::ProducerRecord;
use tribunal_contract::SortedSet;
use tribunal_language::{Delivery, Identity, Plan, Producer};

/// New identities count from here: above those of a test file, and within a 32-bit column.
const FIRST_ID: u64 = 1_000_000_000;

/// The part that all deliveries from this topic identify a record by. A whole value cannot be replaced.
pub fn replaceable<'d>(deliveries: &'d [Delivery], topic: &str) -> Option<&'d Identity> {
    let mut parts = deliveries.iter().filter(|one| one.from == topic).map(|one| &one.matched_by);
    parts.next().filter(|first| **first != Identity::Value && parts.all(|other| other == *first))
}

/// The same for a producer's file. Without a delivery it is a JSON field such as `id` or `order_id`, if that differs in all records.
pub(crate) fn identity_of_copies(plan: &Plan, producer: &Producer) -> Option<Identity> {
    if plan.live.deliveries.iter().any(|one| one.from == producer.topic) {
        return replaceable(&plan.live.deliveries, &producer.topic).cloned();
    }
    let values: Vec<Value> =
        producer.records.iter().filter_map(|one| serde_json::from_str(one.value.as_ref()?).ok()).collect();
    let is_unique = |name: &&String| {
        SortedSet::from_iter(values.iter().map(|value| value[*name].to_string())).len() == values.len()
    };
    let names = values
        .first()?
        .as_object()?
        .keys()
        .filter(|name| *name == "id" || name.ends_with("_id") || name.ends_with("Id"));
    names.filter(is_unique).min_by_key(|name| name.len()).cloned().map(Identity::Json)
}

/// The record with the identity `number`. `None` if it has no such part, as malformed JSON has none.
pub fn renamed(mut record: ProducerRecord, identity: &Identity, number: u64) -> Option<ProducerRecord> {
    let id = FIRST_ID + number;
    let old = match identity {
        Identity::Key => String::from_utf8(record.key.as_ref()?.to_vec()).ok()?,
        Identity::Header(name) => {
            let value = record.headers.iter_mut().rfind(|header| header.key == *name)?.value.as_mut()?;
            let old = String::from_utf8(value.to_vec()).ok()?;
            *value = shaped_like(&old, id).into();
            old
        }
        Identity::Json(path) => {
            let (schema_id, text) = split_schema_id(record.value.as_deref()?)?;
            let mut json: Value = serde_json::from_slice(text).ok()?;
            let field = path.split('.').try_fold(&mut json, |value, name| value.get_mut(name))?;
            let old;
            (old, *field) = match &*field {
                Value::Number(old) => (old.to_string(), id.into()),
                Value::String(old) => (old.clone(), shaped_like(old, id).into()),
                _ => return None,
            };
            record.value = Some([schema_id, json.to_string().as_bytes()].concat().into());
            old
        }
        Identity::Value => return None,
    };
    if record.key.as_deref() == Some(old.as_bytes()) {
        record.key = Some(shaped_like(&old, id).into());
    }
    Some(record)
}

/// A service may parse an identity, so a UUID stays one, and other text keeps its prefix.
pub(crate) fn shaped_like(old: &str, id: u64) -> String {
    match old.split('-').map(str::len).eq([8, 4, 4, 4, 12]) {
        true => format!("{}{id:012}", &old[..24]),
        false => format!("{}{id}", old.trim_end_matches(|letter: char| letter.is_ascii_digit())),
    }
}

/// Serializers of a schema registry write a zero and the schema's id before the JSON.
pub(crate) fn split_schema_id(value: &[u8]) -> Option<(&[u8], &[u8])> {
    value.split_at_checked(if value.first() == Some(&0) { 5 } else { 0 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_identity_has_the_shape_of_the_old() {
        let copy = |key: &'static str, value: &'static str| {
            let (key, value) = (Some(key.into()), Some(value.into()));
            let record =
                ProducerRecord { topic: "t".into(), partition: None, timestamp: None, key, value, headers: vec![] };
            let copy = renamed(record, &Identity::Json("id".into()), 7)?;
            String::from_utf8([copy.key?, copy.value?].join(&b' ')).ok()
        };
        assert_eq!(copy("k", r#"{"id": 3, "n": 3}"#).unwrap(), r#"k {"id":1000000007,"n":3}"#);
        assert_eq!(copy("o-3", r#"{"id": "o-3"}"#).unwrap(), r#"o-1000000007 {"id":"o-1000000007"}"#);
        assert_eq!(copy("k", "{poison"), None);
        assert_eq!(shaped_like("123e4567-e89b-12d3-a456-42661417400f", 7), "123e4567-e89b-12d3-a456-000000000007");
    }
}
