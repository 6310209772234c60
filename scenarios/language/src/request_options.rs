//! More keys of `request = { … }`. They are apart from [`RequestFault`] because programs build that type by its fields.
//!
//! For the same reason a plan has no field for them. A fault that has any carries them in its `client_id`, as an inline table
//! after a NUL. [`RequestFault::split`] takes them out again.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use crate::action::tables;
use crate::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use crate::request_action::RequestFault;
use crate::units::{quote, read_str, word_value};
use crate::{Source, Target};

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

/// Something that happens to the cluster or to the sender at a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

/// All keys of the table.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestKeys(pub(crate) RequestFault, pub(crate) RequestOptions);

tables! {
    RequestKeys, "a table such as { api = \"Produce\", error = \"NOT_LEADER_OR_FOLLOWER\" }", |this, v| {
        this.0.keys(v);
        v.key("late", "Or time after which the request arrives, while its sender is disconnected at once.", &mut this.1.late);
        v.key("hold", "Or whether its sender is disconnected, and the request arrives at a `release`.", &mut this.1.hold);
        v.key("release", "Or whether the faults of this API end, and their held requests arrive.", &mut this.1.release);
        v.key("from", "The senders, as a target such as \"followers:orders/0\". If left out: clients, or brokers for an API that only they use.", &mut this.1.from);
        v.key(
            "event",
            "Or what happens at the request: \"rebalance\", \"failover\" of its broker, or \"kill\", \"pause\" or \"restart\" of the app that sent it.",
            &mut this.1.event,
        );
        v.key("down", "With `event`: time for which the broker or process is away.", &mut this.1.down);
        v.key("partial", "With `error`: whether only `topic` and `partition` fail, and the rest is served.", &mut this.1.partial);
        v.key("percent", "Share of the matching requests that count, evenly spaced; `times` then defaults to all.", &mut this.1.percent);
    };
}

impl RequestFault {
    /// The fault with its own `client_id`, and its other keys.
    pub fn split(&self) -> (RequestFault, RequestOptions) {
        let unpacked = || {
            let text = self.client_id.as_ref()?.strip_prefix('\0')?;
            let mut cx = Context::new(Source::new("request", text), true);
            RequestKeys::read(&mut cx, "request", &DeValue::parse(text).ok()?)
        };
        match unpacked() {
            Some(RequestKeys(packed, options)) => {
                (RequestFault { client_id: packed.client_id, ..self.clone() }, options)
            }
            None => (self.clone(), RequestOptions::default()),
        }
    }
}

impl RequestKeys {
    pub(crate) fn of(request: &RequestFault) -> RequestKeys {
        let (request, options) = request.split();
        RequestKeys(request, options)
    }

    /// Requires one effect, and only keys that go with it. The options stay in `cx`.
    pub(crate) fn resolve(self, cx: &mut Context, path: &str) -> Option<RequestFault> {
        let RequestKeys(mut request, options) = self;
        let at = |key: &str| format!("{path}.{key}");
        let mut effects = request.effects();
        effects.extend(["late", "event"].into_iter().filter(|key| cx.has(&at(key))));
        effects.extend(
            [("hold", options.hold), ("release", options.release)]
                .iter()
                .filter(|(_, on)| *on == Some(true))
                .map(|(key, _)| key),
        );
        let effect = match effects[..] {
            [] => {
                let label = "needs `error`, `delay`, `close`, `throttle`, `late`, `hold`, `release` or `event`";
                cx.error_at(path, "a request to which nothing happens", label);
                return None;
            }
            [only] => options.event.map_or(only.to_owned(), RequestEvent::name),
            [first, second, ..] => {
                let message = format!("a request has one fault, this one has `{first}` and `{second}`");
                cx.error_at(&at(second), message, "write two [[fault]] tables");
                return None;
            }
        };
        let partial = options.partial == Some(true);
        let companions: [(&str, bool, &[&str]); 3] = [
            ("applied", request.applied, &["error", "close", "delay", "failover", "kill"]),
            ("down", options.down.is_some(), &["failover", "kill", "pause", "restart"]),
            ("partial", partial, &["error"]),
        ];
        for (key, given, effects) in companions {
            if given && !effects.contains(&effect.as_str()) {
                cx.error_at(&at(key), format!("`{key}` does not go with `{effect}`"), "leave it out");
            }
        }
        if partial && request.topic.is_none() && request.partition.is_none() {
            cx.error_at(&at("partial"), "`partial` needs the part that fails", "add `topic`, `partition` or both");
        }
        if options.percent.is_some_and(|percent| !(1..=100).contains(&percent)) {
            cx.error_at(&at("percent"), "`percent` is out of range", "write a number from 1 to 100");
        }
        if options.percent.is_some() && !cx.has(&at("times")) {
            request.times = 0;
        }
        if matches!(effect.as_str(), "kill" | "pause" | "restart") && !cx.has("app[0]") {
            cx.error_at(&at("event"), format!("there is no process to {effect}"), "declare it as an [[app]]");
        }
        let only_api = RequestFault { api: request.api, ..RequestFault::default() };
        if effect == "release" && (request != only_api || options.from.is_some() || options.percent.is_some()) {
            cx.error_at(&at("release"), "`release` ends every fault of its API", "give only `api`");
        }
        if options != RequestOptions::default() || request.client_id.as_ref().is_some_and(|id| id.starts_with('\0')) {
            let keys = RequestKeys(RequestFault { client_id: request.client_id.take(), ..only_api }, options.clone());
            request.client_id = Some(format!("\0{}", write_inline(&keys)));
        }
        cx.live.requests.push((cx.line(path), request.clone(), options));
        Some(request)
    }
}
