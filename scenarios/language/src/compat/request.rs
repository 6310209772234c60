//! The released form of a request fault. Keys without a field are in its `client_id`, as an inline table after a NUL.

use tribunal_contract::Span;
use tribunal_protocol::{ApiKey, ErrorCode};

use super::convert::{Released, Unreleased, fields};
use crate::key_by_name::parse;
use crate::keys::write_inline;
use crate::request_action::RequestEvent;
use crate::{Target, internal};

/// `request = { api, version, topic, partition, group, client_id, nth, times, error, delay, close, throttle, applied }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RequestFault {
    /// The API.
    pub api: ApiKey,
    /// The version; none for any.
    pub version: Option<u32>,
    /// A topic of the request; none for any.
    pub topic: Option<String>,
    /// A partition of the request; none for any.
    pub partition: Option<u32>,
    /// The group or transactional id of the request; none for any.
    pub group: Option<String>,
    /// The client id; none for any. Read it from [`RequestFault::split`].
    pub client_id: Option<String>,
    /// The first matching request that is struck, from 1.
    pub nth: u32,
    /// The number of requests that are struck from there on. 0 is all of them.
    pub times: u32,
    /// The error in the answer.
    pub error: Option<ErrorCode>,
    /// The time that the request takes longer.
    pub delay: Option<Span>,
    /// Whether the connection is closed without an answer.
    pub close: bool,
    /// The throttle time in the answer.
    pub throttle: Option<Span>,
    /// Whether the request takes effect before it fails.
    pub applied: bool,
}

fields! { RequestFault:
    api, version, topic, partition, group, client_id, nth, times, error, delay, close, throttle, applied;
    pack_options, unpack_options
}

impl RequestFault {
    /// The fault with its own `client_id`, and its other keys.
    pub fn split(&self) -> (RequestFault, RequestOptions) {
        let internal::RequestFault { client_id, percent, partial, late, event, down, hold, release, from, .. } =
            self.to_working();
        let from = from.and_then(|from| Target::from_working(&from).ok());
        (
            RequestFault { client_id, ..self.clone() },
            RequestOptions { percent, partial, late, event, down, hold, release, from },
        )
    }
}

/// The keys that [`RequestFault`] has no field for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RequestOptions {
    /// The share of the matching requests that count, from 1 to 100.
    pub percent: Option<u32>,
    /// Whether an error is only for the selected topic and partition.
    pub partial: Option<bool>,
    /// The time after which a request arrives whose sender was disconnected.
    pub late: Option<Span>,
    /// What happens while the request is held.
    pub event: Option<RequestEvent>,
    /// The time for which the event's broker or process is away.
    pub down: Option<Span>,
    /// Whether the sender is disconnected, and the request arrives at a `release`.
    pub hold: Option<bool>,
    /// Whether this ends the API's earlier faults, and delivers their requests.
    pub release: Option<bool>,
    /// The senders, which may be brokers.
    pub from: Option<Target>,
}

/// `base` with the client id and the options of another fault.
fn with_options(base: internal::RequestFault, other: internal::RequestFault) -> internal::RequestFault {
    let internal::RequestFault { client_id, percent, partial, late, event, down, hold, release, from, .. } = other;
    internal::RequestFault { client_id, percent, partial, late, event, down, hold, release, from, ..base }
}

fn pack_options(request: &mut RequestFault, working: &internal::RequestFault) {
    let plain = internal::RequestFault { api: working.api, client_id: working.client_id.clone(), ..Default::default() };
    let packed = with_options(plain.clone(), working.clone());
    if packed != plain || plain.client_id.is_some_and(|id| id.starts_with('\0')) {
        request.client_id = Some(format!("\0{}", write_inline(&packed)));
    }
}

fn unpack_options(request: &RequestFault, working: &mut internal::RequestFault) {
    if let Some(packed) = request.client_id.as_ref().and_then(|id| parse(id.strip_prefix('\0')?).ok()) {
        *working = with_options(std::mem::take(working), packed);
    }
}
