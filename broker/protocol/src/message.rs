//! The messages that machines exchange.

use crate::frame::{LENGTH_BYTES, header_size};
use crate::messages::{ApiKey, RequestBody, ResponseBody};

/// A request or response as a value, with the version that both sides agreed on.
///
/// It has no correlation id: on a connection, answers come in the order of the requests.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Message {
    /// A request.
    Request {
        /// The version of the API.
        version: i16,
        /// The body.
        body: RequestBody,
    },
    /// The answer to the oldest unanswered request of the connection.
    Response {
        /// The version of the API, which is that of the request.
        version: i16,
        /// The body.
        body: ResponseBody,
    },
}

// Messages are moved through queues by the million, so large and rare bodies are boxed (`boxed` in their table).
const _: () = assert!(size_of::<Message>() <= 192);

impl RequestBody {
    /// Whether a broker responds. It does not to a Produce with `acks=0`.
    pub fn has_response(&self) -> bool {
        !matches!(self, RequestBody::Produce(produce) if produce.acks == 0)
    }
}

impl Message {
    /// A request in a version of its API.
    pub fn request(version: i16, body: impl Into<RequestBody>) -> Message {
        Message::Request { version, body: body.into() }
    }

    /// A response in a version of its API.
    pub fn response(version: i16, body: impl Into<ResponseBody>) -> Message {
        Message::Response { version, body: body.into() }
    }

    /// The API this belongs to.
    pub const fn api_key(&self) -> ApiKey {
        match self {
            Message::Request { body, .. } => body.api_key(),
            Message::Response { body, .. } => body.api_key(),
        }
    }

    /// The version of the API.
    pub const fn version(&self) -> i16 {
        match self {
            Message::Request { version, .. } | Message::Response { version, .. } => *version,
        }
    }

    /// The size of its frame on a connection in bytes, including length field and header, if the client id is empty or
    /// null.
    pub fn wire_size(&self) -> usize {
        self.wire_size_with_client_id(0)
    }

    /// Like [`Message::wire_size`], if the client id has `client_id` bytes. Only requests carry a client id.
    pub fn wire_size_with_client_id(&self, client_id: usize) -> usize {
        let body = match self {
            Message::Request { version, body } => body.encoded_size(*version),
            Message::Response { version, body } => body.encoded_size(*version),
        };
        LENGTH_BYTES + header_size(self, client_id) + body
    }
}
