//! What client libraries have reported.

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_model::libraries::{LIBRARY_ERROR, error_name};

/// Where the reports of libraries differ from their requests and the brokers' responses.
#[derive(Debug, Default)]
pub struct LibraryEvidence {
    /// The partitions of records that a library has reported as delivered, and no broker as stored.
    pub unstored: Vec<TopicIdPartition>,
    /// Whether a call of a producer has not completed after the last fault.
    pub has_stalled: bool,
    /// The properties that drivers have reported. Their own sentences name the client.
    pub violated: Vec<tribunal_model::Property>,
    /// A sentence for each kind of difference.
    pub details: Vec<String>,
}

/// The first messages of the errors without a code of Kafka, by operation.
#[derive(Clone, Debug, Default)]
pub struct LibraryMessages(SortedMap<&'static str, Vec<String>>);

impl LibraryMessages {
    const MOST: usize = 3;

    /// Keeps the start of a message, unless the operation has enough, or has one that differs only in digits.
    pub fn note(&mut self, operation: &'static str, message: &str) {
        let known = self.0.entry(operation).or_default();
        let start = format!("\"{:.160}\"", message.lines().next().unwrap_or_default());
        let without_digits = |text: &str| text.replace(char::is_numeric, "");
        let is_new = known.iter().all(|earlier| without_digits(earlier) != without_digits(&start));
        if is_new && known.len() < Self::MOST {
            known.push(start);
        }
    }

    /// The name of an operation's error: Kafka's name for its code, or the library's own messages if it has no code.
    pub fn name(&self, operation: &str, code: i16) -> String {
        match self.0.get(operation) {
            Some(messages) if code == LIBRARY_ERROR => messages.join(" or "),
            _ => error_name(code).to_owned(),
        }
    }
}
