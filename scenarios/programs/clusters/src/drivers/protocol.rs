//! The messages that a driver writes. docs/reference/driver-protocol.md specifies them.

use serde::{Deserialize, Serialize};
use tribunal_model::libraries::LibraryError;
use tribunal_protocol::{Bytes, ErrorCode};

pub(super) const VERSION: u32 = 1;

/// A driver's first line.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Hello {
    pub(super) protocol: u32,
    pub(super) library: String,
    pub(super) supports: Vec<String>,
    #[serde(default)]
    pub(super) groups_headers: bool,
}

impl Hello {
    pub(crate) fn supports(&self, feature: &str) -> bool {
        self.supports.iter().any(|own| own == feature)
    }
}

#[derive(Debug)]
pub(super) enum Message {
    Hello(Hello),
    Rebalance(Rebalance),
    Response(Response),
}

impl Message {
    pub(super) fn parse(line: &[u8], is_first: bool) -> serde_json::Result<Message> {
        let value: serde_json::Value = serde_json::from_slice(line)?;
        match value.get("event") {
            _ if is_first => serde_json::from_value(value).map(Message::Hello),
            Some(_) => serde_json::from_value(value).map(Message::Rebalance),
            None => serde_json::from_value(value).map(Message::Response),
        }
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct Rebalance {
    pub(super) event: Change,
    pub(super) partitions: Vec<Place>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
pub(super) enum Change {
    Assigned,
    Lost,
    Revoked,
}

#[derive(Clone, Debug, Deserialize, Serialize, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) topic: String,
    pub(super) partition: i32,
}

#[derive(Debug, Deserialize)]
pub(super) struct Response {
    pub(super) id: u64,
    pub(super) outcome: Outcome,
    pub(super) error: Option<String>,
    pub(super) code: Option<i16>,
    pub(super) partition: Option<i32>,
    pub(super) offset: Option<i64>,
    #[serde(default)]
    pub(super) fatal: bool,
    #[serde(default)]
    pub(super) rewound: bool,
    #[serde(default)]
    pub(super) ignored: Vec<String>,
    #[serde(default)]
    pub(super) translated: std::collections::BTreeMap<String, String>,
    #[serde(default)]
    pub(super) records: Vec<Record>,
    #[serde(default)]
    pub(super) confirmed: Vec<Place>,
}

impl Response {
    pub(super) fn library_error(&self) -> LibraryError {
        LibraryError {
            text: self.error.clone().unwrap_or_default(),
            code: self.code.map(ErrorCode::from_code),
            is_fatal: self.fatal,
        }
    }
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
pub(super) enum Outcome {
    Fail,
    Ok,
    Unknown,
    Unsupported,
}

#[derive(Debug, Deserialize)]
pub(super) struct Record {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// No run writes more records, and checks may add to it.
    pub(super) offset: u32,
    pub(super) timestamp: i64,
    pub(super) key: Option<Latin1>,
    pub(super) value: Option<Latin1>,
    pub(super) headers: Option<Vec<Header>>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Header {
    pub(super) key: String,
    pub(super) value: Option<Latin1>,
}

/// Bytes as a string with one character for each, which keeps text readable and carries anything.
#[derive(Debug, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Latin1(Bytes);

impl Latin1 {
    pub(super) fn bytes(&self) -> Bytes {
        self.0.clone()
    }

    pub(super) fn text(bytes: &[u8]) -> String {
        bytes.iter().copied().map(char::from).collect()
    }
}

impl TryFrom<String> for Latin1 {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Latin1, &'static str> {
        text.chars().map(u8::try_from).collect::<Result<_, _>>().map(Latin1).or(Err("bytes must be written as Latin-1"))
    }
}
