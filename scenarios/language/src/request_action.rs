//! `request = { … }`: a fault of single requests.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;
use tribunal_protocol::{ApiKey, ErrorCode};

use super::action::{defaults, tables};
use super::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use super::nearest::suggestion;
use super::units::{quote, read_str, string_value};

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

defaults! {
    RequestFault RequestFault {
        api: ApiKey::Produce,
        version: None,
        topic: None,
        partition: None,
        group: None,
        client_id: None,
        nth: 1,
        times: 1,
        error: None,
        delay: None,
        close: false,
        throttle: None,
        applied: false,
    };
}

tables! {
    RequestFault, "a table such as { api = \"Produce\", error = \"NOT_LEADER_OR_FOLLOWER\" }", |this, v| {
        v.required("api", "Kafka's name of the API, such as \"Produce\" or \"Heartbeat\".", &mut this.api);
        v.key("version", "Version of the API; any if left out.", &mut this.version);
        v.key("topic", "Topic that the request names; any if left out.", &mut this.topic);
        v.key("partition", "Partition that the request names; any if left out.", &mut this.partition);
        v.key("group", "Group or transactional id that the request is about; any if left out.", &mut this.group);
        v.key("client_id", "client.id of the client, or the name of a workload's client, such as \"producer 0\"; any if left out.", &mut this.client_id);
        v.key("nth", "First matching request that is affected, counted from 1 over all brokers, without those that an earlier fault affects.", &mut this.nth);
        v.key("times", "Number of requests affected from there on; 0 is all of them.", &mut this.times);
        v.key("error", "Error in the response, by Kafka's name: for every partition of the request.", &mut this.error);
        v.key("delay", "Or time that the request arrives later.", &mut this.delay);
        v.key("close", "Or whether the connection is closed without a response.", &mut this.close);
        v.key("throttle", "Or throttle time in the response (KIP-219).", &mut this.throttle);
        v.key(
            "applied",
            "With `error`, `close`, `delay`, a failover or a kill: whether the request takes effect first.",
            &mut this.applied,
        );
    };
}

string_value! {
    ApiKey, "an API, such as \"Produce\"",
        |text| {
            let names = ApiKey::ALL.map(ApiKey::name);
            ApiKey::ALL.into_iter().find(|api| api.name() == text).ok_or_else(|| suggestion(text, &names))
        },
        |api: &ApiKey| api.name();
    ErrorCode, "an error, such as \"NOT_LEADER_OR_FOLLOWER\"",
        |text| {
            let named = ErrorCode::ALL.into_iter().find(|error| error.name() == text && error.is_error());
            named.ok_or_else(|| suggestion(text, &ErrorCode::ALL.map(ErrorCode::name)))
        },
        |error: &ErrorCode| error.name();
}

impl RequestFault {
    /// The keys that say what happens to a request, as far as they are given. A sound fault has one.
    pub(crate) fn effects(&self) -> Vec<&'static str> {
        let given = [
            ("error", self.error.is_some()),
            ("delay", self.delay.is_some()),
            ("close", self.close),
            ("throttle", self.throttle.is_some()),
        ];
        given.into_iter().filter(|(_, given)| *given).map(|(key, _)| key).collect()
    }
}
