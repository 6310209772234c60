//! The headers that a failed record carries, as Spring for Apache Kafka 3.3 and 4.0 write them.
//!
//! Integers are big-endian. The two timestamps of `retry_topic-*` are an exception: they are as short as two's complement
//! allows, which is what `BigInteger.toByteArray` gives.

use bytes::Bytes;
use tribunal_protocol::Str;
use tribunal_records::{Header, TimestampType};

use crate::{Failure, Received};

/// The exception in which Spring wraps what a handler throws. Its name and message come first in the headers.
const WRAPPER: &str = "org.springframework.kafka.listener.ListenerExecutionFailedException";
/// The group whose listener failed. It has this name on retry topics too.
const GROUP: &str = "kafka_dlt-original-consumer-group";
/// The number of attempts, including the next one.
pub(crate) const ATTEMPTS: &str = "retry_topic-attempts";
/// The time of the next attempt.
pub(crate) const BACKOFF_TIMESTAMP: &str = "retry_topic-backoff-timestamp";
/// The timestamp of the record in its first topic.
pub(crate) const ORIGINAL_TIMESTAMP: &str = "retry_topic-original-timestamp";
/// The size of a value that a dead letter had no room for, in bytes (i64). The record's coordinates say where it still is.
pub const OMITTED: &str = "tribunal_omitted-value-size";

/// The beginnings of headers that tell of a failure. A replayed record does not have them.
const OWN: [&str; 5] = ["kafka_dlt-", "kafka_exception-", "kafka_original-", "retry_topic-", OMITTED];

/// The two sets of names: a dead letter has other ones than a record of a retry topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Names {
    /// The beginning of the names that describe the failure.
    pub exception: &'static str,
    /// The beginning of the names that describe the record.
    pub original: &'static str,
}

/// The sets of names.
pub mod names {
    use super::Names;

    /// For dead letters of a listener without retry topics.
    pub const DEAD_LETTER: Names = Names { exception: "kafka_dlt-exception-", original: "kafka_dlt-original-" };
    /// For retry topics, and for the dead letters at their end.
    pub const RETRY_TOPIC: Names = Names { exception: "kafka_exception-", original: "kafka_original-" };
}

/// Where a failed record was read first.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Origin {
    /// The topic.
    pub topic: Str,
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
    /// The timestamp in milliseconds since the Unix epoch.
    pub timestamp: i64,
}

impl Origin {
    /// What the headers say of the origin, in either set of names. `None` if they say nothing, or nothing that can be read.
    pub fn of(headers: &[Header]) -> Option<Origin> {
        [names::DEAD_LETTER, names::RETRY_TOPIC].into_iter().find_map(|names| {
            let value = |name: &str| last(headers, &format!("{}{name}", names.original));
            Some(Origin {
                topic: Str::from_utf8(value("topic")?).ok()?,
                partition: i32::from_be_bytes(value("partition")?[..].try_into().ok()?),
                offset: long(value("offset")?)?,
                timestamp: long(value("timestamp")?)?,
            })
        })
    }
}

/// Describes a failure, in place of an earlier one.
pub(crate) fn describe(headers: &mut Vec<Header>, names: Names, failure: &Failure) {
    let Failure { class, message, trace } = failure;
    let stack = format!("{WRAPPER}: Listener failed\nCaused by: {class}: {message}\n{trace}");
    let fields = [
        ("fqcn", WRAPPER.to_owned()),
        ("cause-fqcn", class.clone()),
        ("message", format!("Listener failed; {message}")),
        ("stacktrace", stack),
    ];
    for (field, text) in fields {
        let name = format!("{}{field}", names.exception);
        headers.retain(|header| header.key != name.as_bytes());
        headers.push(Header::new(&name, Some(text.into())));
    }
}

/// Says where the record was read. What an earlier failure said stays.
pub(crate) fn locate(headers: &mut Vec<Header>, names: Names, record: &Received, group: &Str) {
    let kind = match record.timestamp_type {
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    };
    let fields = [
        ("topic", Bytes::copy_from_slice(record.topic.as_bytes())),
        ("partition", Bytes::copy_from_slice(&record.partition.to_be_bytes())),
        ("offset", Bytes::copy_from_slice(&record.offset.to_be_bytes())),
        ("timestamp", Bytes::copy_from_slice(&record.timestamp.to_be_bytes())),
        ("timestamp-type", Bytes::from_static(kind.as_bytes())),
    ];
    for (field, value) in fields {
        add_once(headers, &format!("{}{field}", names.original), value);
    }
    add_once(headers, GROUP, Bytes::copy_from_slice(group.as_bytes()));
}

/// Whether a header tells of a failure. The others are the application's.
pub(crate) fn is_own(header: &Header) -> bool {
    OWN.iter().any(|own| header.key.starts_with(own.as_bytes()))
}

/// Removes what failures have added.
pub(crate) fn strip(headers: &mut Vec<Header>) {
    headers.retain(|header| !is_own(header));
}

fn add_once(headers: &mut Vec<Header>, name: &str, value: Bytes) {
    if last(headers, name).is_none() {
        headers.push(Header::new(name, Some(value)));
    }
}

/// The value of the last header with this name.
pub(crate) fn last<'h>(headers: &'h [Header], name: &str) -> Option<&'h Bytes> {
    headers.iter().rev().find(|header| header.key == name.as_bytes())?.value.as_ref()
}

fn long(bytes: &Bytes) -> Option<i64> {
    Some(i64::from_be_bytes(bytes[..].try_into().ok()?))
}

/// The shortest bytes in two's complement, big-endian, at least one.
pub(crate) fn shortest(number: i64) -> Bytes {
    let bytes = number.to_be_bytes();
    let is_spare = |at: usize| {
        let sign = bytes[at + 1] & 0x80 != 0;
        bytes[at] == if sign { 0xff } else { 0 }
    };
    let begin = (0..7).find(|&at| !is_spare(at)).unwrap_or(7);
    Bytes::copy_from_slice(&bytes[begin..])
}

/// The number of such bytes. `None` for no bytes or more than 8.
pub(crate) fn from_shortest(bytes: &[u8]) -> Option<i64> {
    if bytes.is_empty() || bytes.len() > 8 {
        return None;
    }
    let mut all = [if bytes[0] & 0x80 != 0 { 0xff } else { 0 }; 8];
    all[8 - bytes.len()..].copy_from_slice(bytes);
    Some(i64::from_be_bytes(all))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn timestamps_are_as_short_as_in_java() {
        assert_eq!(shortest(0)[..], [0]);
        assert_eq!(shortest(127)[..], [127]);
        assert_eq!(shortest(128)[..], [0, 128]);
        assert_eq!(shortest(-1)[..], [255]);
        assert_eq!(shortest(1_700_000_000_000).len(), 6);
    }

    proptest! {
        #[test]
        fn shortest_bytes_give_the_number_back(number: i64) {
            prop_assert_eq!(from_shortest(&shortest(number)), Some(number));
        }
    }
}
