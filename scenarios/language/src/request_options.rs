//! More keys of `request = { … }`. They are apart from [`RequestFault`] because programs build that type by its fields.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use crate::action::tables;
use crate::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use crate::request_action::RequestFault;
use crate::units::{quote, read_str, word_value};

/// The keys `percent`, `partial`, `late`, `event` and `down`.
#[derive(Clone, Debug, Default)]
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

impl RequestKeys {
    /// Requires one effect, and only keys that go with it. The options stay in `cx`.
    pub(crate) fn resolve(self, cx: &mut Context, path: &str) -> Option<RequestFault> {
        let RequestKeys(mut request, options) = self;
        let at = |key: &str| format!("{path}.{key}");
        let mut effects = request.effects();
        effects.extend(["late", "event"].into_iter().filter(|key| cx.has(&at(key))));
        let effect = match effects[..] {
            [] => {
                let label = "needs `error`, `delay`, `close`, `throttle`, `late` or `event`";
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
        cx.live.requests.push((cx.line(path), request.clone(), options));
        Some(request)
    }
}
