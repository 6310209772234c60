//! Counts the errors that clients get.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_explain::evidence::LibraryMessages;
use tribunal_language::{AtMost, CountedError};
use tribunal_model::libraries::LIBRARY_ERROR;
use tribunal_protocol::{ApiKey, ErrorCode, ResponseBody};
use tribunal_reports::ClientError;

/// An error that a client has got.
#[derive(Clone, Copy, Debug)]
pub struct SeenError {
    operation: Operation,
    code: i16,
    /// Whether the application must replace its client.
    pub(crate) is_fatal: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Operation {
    /// A send may fail without a request, so it has no API.
    Send,
    /// Another call of a client library.
    Call(&'static str),
    Response(ApiKey),
    /// The replacement of a library's client after a failed send or call, whose error is counted already.
    Closing,
}

impl SeenError {
    pub(crate) fn of_send(code: i16) -> SeenError {
        SeenError { operation: Operation::Send, code, is_fatal: false }
    }

    /// A client library has failed a call, with Kafka's error code if it has one.
    pub fn of_call(call: &'static str, code: Option<i16>) -> SeenError {
        SeenError { operation: Operation::Call(call), code: code.unwrap_or(LIBRARY_ERROR), is_fatal: false }
    }

    /// An application has had to replace its library's client.
    pub fn of_replacement() -> SeenError {
        SeenError { operation: Operation::Closing, code: 0, is_fatal: true }
    }

    /// The error of a response, if a client cannot go on after it.
    pub fn fatal(api: ApiKey, error: ErrorCode) -> Option<SeenError> {
        let seen = SeenError { operation: Operation::Response(api), code: error.code(), is_fatal: true };
        (error.is_error() && is_fatal(api, error)).then_some(seen)
    }

    /// Each error of a response, once.
    pub(crate) fn of_response(response: &ResponseBody) -> impl Iterator<Item = SeenError> {
        let (api, mut codes) = (response.api_key(), SortedSet::new());
        response.for_each_error(&mut |code| _ = codes.insert(code));
        let operation = Operation::Response(api);
        codes.into_iter().map(move |code| SeenError {
            operation,
            code,
            is_fatal: is_fatal(api, ErrorCode::from_code(code)),
        })
    }

    pub(crate) fn is_bounded_by(self, bound: &AtMost) -> bool {
        let is_meant = |error| match error {
            CountedError::Fatal => self.is_fatal,
            CountedError::Named(named) => named.code() == self.code,
        };
        bound.error.is_some_and(is_meant) && bound.request.is_none_or(|api| self.operation == Operation::Response(api))
    }
}

/// The counts by operation and error code.
#[derive(Default)]
pub(crate) struct ClientErrors(SortedMap<(Operation, i16), u64>);

impl ClientErrors {
    pub(crate) fn note(&mut self, error: SeenError) {
        *self.0.entry((error.operation, error.code)).or_default() += 1;
    }

    pub(crate) fn records(&self, messages: &LibraryMessages) -> Vec<ClientError> {
        Vec::from_iter(self.0.iter().filter_map(|(&(operation, code), &count)| {
            let (mut record, error) = (ClientError::default(), ErrorCode::from_code(code));
            let (name, failed) = match operation {
                Operation::Send => ("send", true),
                Operation::Call(call) => (call, true),
                Operation::Response(api) => {
                    (api.name(), is_call_of_application(api) && !error.is_retriable() || is_fatal(api, error))
                }
                Operation::Closing => return None,
            };
            (record.operation, record.failed) = (name.to_owned(), failed);
            (record.error, record.count) = (messages.name(name, code), count);
            Some(record)
        }))
    }
}

/// Whether the API serves a commit or a transaction, which fails with any error that is not retriable.
fn is_call_of_application(api: ApiKey) -> bool {
    use ApiKey::*;
    matches!(api, AddOffsetsToTxn | EndTxn | InitProducerId | OffsetCommit | TxnOffsetCommit)
}

/// Whether a producer or a member of a group cannot go on after this response.
fn is_fatal(api: ApiKey, error: ErrorCode) -> bool {
    use ApiKey::*;
    match api {
        AddOffsetsToTxn | AddPartitionsToTxn | EndTxn | InitProducerId | Produce | TxnOffsetCommit => {
            tribunal_client::is_fatal_for_producer(api, error)
        }
        _ => matches!(
            error,
            ErrorCode::FencedInstanceId
                | ErrorCode::GroupMaxSizeReached
                | ErrorCode::InconsistentGroupProtocol
                | ErrorCode::InvalidSessionTimeout
                | ErrorCode::UnreleasedInstanceId
                | ErrorCode::UnsupportedAssignor
        ),
    }
}
