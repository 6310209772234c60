//! `request = { … }`: a fault of single requests.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;
use tribunal_protocol::{ApiKey, ErrorCode};

use super::action::{defaults, tables};
use super::api::Api;
use super::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use super::nearest::suggestion;
use super::target::Target;
use super::units::{quote, read_str, string_value, word_value};

/// A fault of single requests: which ones match, and what happens to them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RequestFault {
    /// The API.
    pub api: Api,
    /// The version; none for any.
    pub version: Option<u32>,
    /// A topic of the request; none for any.
    pub topic: Option<String>,
    /// A partition of the request; none for any.
    pub partition: Option<u32>,
    /// The group or transactional id of the request; none for any.
    pub group: Option<String>,
    /// The client id; none for any.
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
    /// The time after which the fault ends, from `for` beside the table; none if only `times` ends it.
    pub lasts: Option<Span>,
}

defaults! {
    RequestFault RequestFault {
        api: Api::Ours(ApiKey::Produce),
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
        percent: None,
        partial: None,
        late: None,
        event: None,
        down: None,
        hold: None,
        release: None,
        from: None,
        lasts: None,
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
        v.key("late", "Or time after which the request arrives, while its sender is disconnected at once.", &mut this.late);
        v.key("hold", "Or whether its sender is disconnected, and the request arrives at a `release`.", &mut this.hold);
        v.key("release", "Or whether the faults of this API end, and their held requests arrive.", &mut this.release);
        v.key("from", "The senders, as a target such as \"followers:orders/0\". If left out: clients, or brokers for an API that only they use.", &mut this.from);
        v.key(
            "event",
            "Or what happens at the request: \"rebalance\", \"failover\" of its broker, or \"kill\", \"pause\" or \"restart\" of the app that sent it.",
            &mut this.event,
        );
        v.key("down", "With `event`: time for which the broker or process is away.", &mut this.down);
        v.key("partial", "With `error`: whether only `topic` and `partition` fail, and the rest is served.", &mut this.partial);
        v.key("percent", "Share of the matching requests that count, evenly spaced; `times` then defaults to all.", &mut this.percent);
    };
}

string_value! {
    ApiKey, "an API, such as \"Produce\"",
        |text| {
            let names = ApiKey::ALL.map(ApiKey::name);
            ApiKey::ALL.into_iter().find(|api| api.name() == text).ok_or_else(|| suggestion(text, &names))
        },
        |api: &ApiKey| api.name();
    Api, "an API, such as \"Produce\"",
        |text| {
            let names = Vec::from_iter(Api::all().map(Api::name));
            Api::all().find(|api| api.name() == text).ok_or_else(|| suggestion(text, &names))
        },
        |api: &Api| api.name();
    ErrorCode, "an error, such as \"NOT_LEADER_OR_FOLLOWER\"",
        |text| {
            let named = ErrorCode::ALL.into_iter().find(|error| error.name() == text && error.is_error());
            named.ok_or_else(|| suggestion(text, &ErrorCode::ALL.map(ErrorCode::name)))
        },
        |error: &ErrorCode| error.name();
}

/// Something that happens to the cluster or to the sender at a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RequestEvent {
    /// The sender's group session expires, and its group rebalances.
    Rebalance,
    /// The broker that has received the request is killed.
    Failover,
    /// The sender gets SIGKILL.
    Kill,
    /// The sender is stopped for longer than its session.
    Pause,
    /// The sender gets SIGTERM.
    Restart,
}

word_value! {
    RequestEvent, "\"rebalance\", \"failover\", \"kill\", \"pause\" or \"restart\"", {
        "rebalance" => RequestEvent::Rebalance,
        "failover" => RequestEvent::Failover,
        "kill" => RequestEvent::Kill,
        "pause" => RequestEvent::Pause,
        "restart" => RequestEvent::Restart,
    };
}

impl RequestEvent {
    /// Its name in a file.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

impl RequestFault {
    /// Requires one effect, and only keys that go with it.
    pub(crate) fn resolve(mut self, cx: &mut Context, path: &str) -> Option<RequestFault> {
        let at = |key: &str| format!("{path}.{key}");
        let effects = self.effects(|key| cx.has(&at(key)));
        let effect = match effects[..] {
            [] => {
                let label = "needs `error`, `delay`, `close`, `throttle`, `late`, `hold`, `release` or `event`";
                cx.error_at(path, "a request to which nothing happens", label);
                return None;
            }
            [only] => self.event.map_or(only.to_owned(), RequestEvent::name),
            [first, second, ..] => {
                let message = format!("a request has one fault, this one has `{first}` and `{second}`");
                cx.error_at(&at(second), message, "write two [[fault]] tables");
                return None;
            }
        };
        let partial = self.partial == Some(true);
        let companions: [(&str, bool, &[&str]); 3] = [
            ("applied", self.applied, &["error", "close", "delay", "failover", "kill"]),
            ("down", self.down.is_some(), &["failover", "kill", "pause", "restart"]),
            ("partial", partial, &["error"]),
        ];
        for (key, given, effects) in companions {
            if given && !effects.contains(&effect.as_str()) {
                cx.error_at(&at(key), format!("`{key}` does not go with `{effect}`"), "leave it out");
            }
        }
        if partial && self.topic.is_none() && self.partition.is_none() {
            cx.error_at(&at("partial"), "`partial` needs the part that fails", "add `topic`, `partition` or both");
        }
        if self.percent.is_some_and(|percent| !(1..=100).contains(&percent)) {
            cx.error_at(&at("percent"), "`percent` is out of range", "write a number from 1 to 100");
        }
        if (self.percent.is_some() || self.lasts.is_some()) && !cx.has(&at("times")) {
            self.times = 0;
        }
        if matches!(effect.as_str(), "kill" | "pause" | "restart") && !cx.has("app[0]") {
            cx.error_at(&at("event"), format!("there is no process to {effect}"), "declare it as an [[app]]");
        }
        let only_api = RequestFault {
            api: self.api,
            release: self.release,
            hold: self.hold,
            partial: self.partial,
            down: self.down,
            ..RequestFault::default()
        };
        if effect == "release" && self != only_api {
            cx.error_at(&at("release"), "`release` ends every fault of its API", "give only `api`");
        }
        Some(self)
    }

    /// The keys that say what happens to a request, as far as they are given. A sound fault has one.
    fn effects(&self, has: impl Fn(&str) -> bool) -> Vec<&'static str> {
        let given = [
            ("error", self.error.is_some()),
            ("delay", self.delay.is_some()),
            ("close", self.close),
            ("throttle", self.throttle.is_some()),
            ("late", has("late")),
            ("event", has("event")),
            ("hold", self.hold == Some(true)),
            ("release", self.release == Some(true)),
        ];
        given.into_iter().filter(|(_, given)| *given).map(|(key, _)| key).collect()
    }
}
