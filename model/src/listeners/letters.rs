//! dead-letter-intact: what a record in a retry topic, or a dead letter, must have of the record that failed.
//!
//! The names and encodings of headers are Spring's. They are read here without the code that writes them.

use bytes::Bytes;

/// The beginnings of the headers that a failure adds. The others are the application's.
const ADDED: [&str; 5] = ["kafka_dlt-", "kafka_exception-", "kafka_original-", "retry_topic-", "tribunal_"];
/// The beginnings of the headers that say where a record was first.
const ORIGINAL: [&str; 2] = ["kafka_dlt-original-", "kafka_original-"];

/// A record as the auditor has read it.
#[derive(Clone, Debug)]
pub(super) struct Content {
    pub(super) timestamp: i64,
    pub(super) key: Option<Bytes>,
    pub(super) value: Option<Bytes>,
    pub(super) headers: Vec<(Bytes, Option<Bytes>)>,
}

impl Content {
    fn own_headers(&self) -> impl Iterator<Item = &(Bytes, Option<Bytes>)> {
        self.headers.iter().filter(|(name, _)| !ADDED.iter().any(|added| name.starts_with(added.as_bytes())))
    }

    /// What the headers say of the record's first `topic`, `partition`, `offset` or `timestamp`.
    fn original(&self, field: &str) -> Option<&[u8]> {
        let is_it = |name: &Bytes| ORIGINAL.iter().any(|of| name.strip_prefix(of.as_bytes()) == Some(field.as_bytes()));
        self.headers.iter().rev().find(|(name, _)| is_it(name))?.1.as_deref()
    }

    /// Whether `letter` has the size of this record's value in place of the value, and lacks nothing else.
    pub(super) fn is_shortened_to(&self, letter: &Content, place: (&str, i32, i64)) -> bool {
        let size = (self.value.as_ref().map_or(0, Bytes::len) as i64).to_be_bytes();
        letter
            .headers
            .iter()
            .any(|(name, value)| name == "tribunal_omitted-value-size" && value.as_deref() == Some(&size))
            && Content { value: None, ..self.clone() }.damage_in(letter, place).is_none()
    }

    /// What `letter` lacks of this record, which is at this topic, partition and offset.
    pub(super) fn damage_in(&self, letter: &Content, (topic, partition, offset): (&str, i32, i64)) -> Option<String> {
        let differs = [
            ("another key", self.key != letter.key),
            ("another value", self.value != letter.value),
            ("other headers", !self.own_headers().eq(letter.own_headers())),
        ];
        if let Some((what, _)) = differs.into_iter().find(|(_, differs)| *differs) {
            return Some(what.to_owned());
        }
        let coordinates: [(&str, &[u8]); 4] = [
            ("topic", topic.as_bytes()),
            ("partition", &partition.to_be_bytes()),
            ("offset", &offset.to_be_bytes()),
            ("timestamp", &self.timestamp.to_be_bytes()),
        ];
        // A record that has failed before passes on what it was told.
        let is_wrong = |(field, own): &(&str, &[u8])| letter.original(field) != self.original(field).or(Some(own));
        coordinates.into_iter().find(is_wrong).map(|(field, _)| format!("no header with its original {field}"))
    }
}
