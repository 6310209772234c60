//! `request`: single requests are refused, delayed, throttled or cut off.

use tribunal_contract::Span;
use tribunal_faults::{can_refuse, can_refuse_part, can_throttle, names_groups, names_partitions, names_whole_topics};
use tribunal_protocol::{ApiKey, ErrorCode};

use crate::api::{Api, KafkaApi};
use crate::cluster::Cluster;
use crate::faults::checks::{Checks, Reading};
use crate::faults::fault_type::in_words;
use crate::faults::random::FaultKind;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::word_value;
use crate::target::Target;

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

impl Default for RequestFault {
    fn default() -> RequestFault {
        RequestFault {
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
        }
    }
}

impl Keys for RequestFault {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("api", "Kafka's name of the API, such as \"Produce\" or \"Heartbeat\".", &mut self.api);
        v.key("version", "Version of the API; any if left out.", &mut self.version);
        v.key("topic", "Topic that the request names; any if left out.", &mut self.topic);
        v.key("partition", "Partition that the request names; any if left out.", &mut self.partition);
        v.key("group", "Group or transactional id that the request is about; any if left out.", &mut self.group);
        v.key(
            "client_id",
            "client.id of the client, or the name of a workload's client, such as \"producer 0\"; any if left out.",
            &mut self.client_id,
        );
        v.key("nth", "First matching request that is affected, counted from 1 over all brokers, without those that an earlier fault affects.", &mut self.nth);
        v.key("times", "Number of requests affected from there on; 0 is all of them.", &mut self.times);
        v.key("error", "Error in the response, by Kafka's name: for every partition of the request.", &mut self.error);
        v.key("delay", "Or time that the request arrives later.", &mut self.delay);
        v.key("close", "Or whether the connection is closed without a response.", &mut self.close);
        v.key("throttle", "Or throttle time in the response (KIP-219).", &mut self.throttle);
        v.key(
            "applied",
            "With `error`, `close`, `delay`, a failover or a kill: whether the request takes effect first.",
            &mut self.applied,
        );
        v.key(
            "late",
            "Or time after which the request arrives, while its sender is disconnected at once.",
            &mut self.late,
        );
        v.key("hold", "Or whether its sender is disconnected, and the request arrives at a `release`.", &mut self.hold);
        v.key("release", "Or whether the faults of this API end, and their held requests arrive.", &mut self.release);
        v.key("from", "The senders, as a target such as \"followers:orders/0\". If left out: clients, or brokers for an API that only they use.", &mut self.from);
        v.key(
            "event",
            "Or what happens at the request: \"rebalance\", \"failover\" of its broker, or \"kill\", \"pause\" or \"restart\" of the app that sent it.",
            &mut self.event,
        );
        v.key("down", "With `event`: time for which the broker or process is away.", &mut self.down);
        v.key(
            "partial",
            "With `error`: whether only `topic` and `partition` fail, and the rest is served.",
            &mut self.partial,
        );
        v.key(
            "percent",
            "Share of the matching requests that count, evenly spaced; `times` then defaults to all.",
            &mut self.percent,
        );
    }
}

inline_table!(RequestFault, "a table such as { api = \"Produce\", error = \"NOT_LEADER_OR_FOLLOWER\" }");

impl FaultType for RequestFault {
    const PROFILE: Profile = Profile {
        key: "request",
        summary: "Single requests fail, or arrive late.",
        family: Family::Request,
        symptom: Symptom::Errors,
        length: Length::Lasting,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        Vec::new()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        Vec::new()
    }

    fn complete(mut self, reading: &mut Reading<'_>) -> Option<Self> {
        let effect = self.only_effect(reading)?;
        self.check_companions(&effect, reading);
        if self.percent.is_some_and(|percent| !(1..=100).contains(&percent)) {
            reading.refuse("percent", "`percent` is out of range", "write a number from 1 to 100");
        }
        let is_limited_otherwise = self.percent.is_some() || reading.lasts.is_some();
        if is_limited_otherwise && !reading.has("times") {
            self.times = 0;
        }
        let hits_sender = matches!(self.event, Some(RequestEvent::Kill | RequestEvent::Pause | RequestEvent::Restart));
        if hits_sender && !reading.has_apps() {
            reading.refuse("event", format!("there is no process to {effect}"), "declare it as an [[app]]");
        }
        if self.release == Some(true) && (reading.lasts.is_some() || !self.names_only_api()) {
            reading.refuse("release", "`release` ends every fault of its API", "give only `api`");
        }
        Some(self)
    }

    fn check(&self, checks: &mut Checks<'_>) {
        self.check_version(checks);
        self.check_selection(checks);
        self.check_effect_is_possible(checks);
        if self.nth == 0 {
            checks.refuse("nth", "`nth` is counted from 1", "");
        }
        if let Some(delay) = self.delay {
            checks.positive("delay", delay);
        }
        if let Some(throttle) = self.throttle {
            checks.positive("throttle", throttle);
        }
        if let Some(senders) = &self.from {
            checks.target("from", senders);
        }
    }

    fn needs(&self) -> Vec<Need> {
        let mut needs = Vec::new();
        if let Api::OfKafka(api) = self.api {
            let is_of_quorum = matches!(api, KafkaApi::ControllerRegistration | KafkaApi::UpdateRaftVoter);
            let feature = if is_of_quorum { Feature::DynamicQuorum } else { Feature::ShareGroups };
            needs.push(Need::of_key("api", feature).called(self.api.name()));
        }
        if self.from.is_some() {
            needs.push(Need::of_key("from", Feature::BrokerRequests));
        }
        needs
    }

    fn own_length(&self, _: &Cluster) -> Span {
        let waits = [self.delay, self.down, self.late, self.throttle];
        let longest_wait = waits.into_iter().flatten().max().unwrap_or_default();
        longest_wait.times(self.times.max(1).into())
    }

    fn sentence(&self, scene: &Scene) -> String {
        let api = self.api.name();
        let mut effect = self.effect_in_words();
        if self.applied {
            effect += " after taking effect";
        }
        if let Some(senders) = &self.from {
            effect += &format!(", for {senders}");
        }
        match (self.times, scene.lasts) {
            (0, Some(lasts)) => format!("for {}, {api} requests are {effect}", in_words(lasts)),
            (0, None) => format!("from now on {api} requests are {effect}"),
            (1, _) => format!("one {api} request is {effect}"),
            (times, _) => format!("the next {times} {api} requests are {effect}"),
        }
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl RequestFault {
    /// The word for what happens to a request: its key, or the name of its event. Refuses a table with none, or with two.
    fn only_effect(&self, reading: &mut Reading<'_>) -> Option<String> {
        let keys = [
            ("error", self.error.is_some()),
            ("delay", self.delay.is_some()),
            ("close", self.close),
            ("throttle", self.throttle.is_some()),
            ("late", reading.has("late")),
            ("event", reading.has("event")),
            ("hold", self.hold == Some(true)),
            ("release", self.release == Some(true)),
        ];
        let given = Vec::from_iter(keys.into_iter().filter(|(_, is_given)| *is_given).map(|(key, _)| key));
        match given[..] {
            [] => {
                let label = "needs `error`, `delay`, `close`, `throttle`, `late`, `hold`, `release` or `event`";
                reading.refuse_table("a request to which nothing happens", label);
                None
            }
            [only] => Some(self.event.map_or(only.to_owned(), RequestEvent::name)),
            [first, second, ..] => {
                let message = format!("a request has one fault, this one has `{first}` and `{second}`");
                reading.refuse(second, message, "write two [[fault]] tables");
                None
            }
        }
    }

    /// Refuses the keys that mean nothing with this effect.
    fn check_companions(&self, effect: &str, reading: &mut Reading<'_>) {
        let is_partial = self.partial == Some(true);
        let companions: [(&str, bool, &[&str]); 3] = [
            ("applied", self.applied, &["error", "close", "delay", "failover", "kill"]),
            ("down", self.down.is_some(), &["failover", "kill", "pause", "restart"]),
            ("partial", is_partial, &["error"]),
        ];
        for (key, is_given, fitting_effects) in companions {
            if is_given && !fitting_effects.contains(&effect) {
                reading.refuse(key, format!("`{key}` does not go with `{effect}`"), "leave it out");
            }
        }
        if is_partial && self.topic.is_none() && self.partition.is_none() {
            reading.refuse("partial", "`partial` needs the part that fails", "add `topic`, `partition` or both");
        }
    }

    /// Whether nothing but the API selects its requests.
    fn names_only_api(&self) -> bool {
        let RequestFault { api, release, hold, partial, down, .. } = *self;
        *self == RequestFault { api, release, hold, partial, down, ..RequestFault::default() }
    }

    fn check_version(&self, checks: &mut Checks<'_>) {
        let (Some(version), Some(api)) = (self.version, self.api.ours()) else { return };
        let served = api.versions();
        if !i16::try_from(version).is_ok_and(|version| served.contains(version)) {
            let label = format!("brokers serve versions {} to {}", served.min, served.max);
            checks.refuse("version", format!("no client can send this {}", api.name()), label);
        }
    }

    /// Refuses a selection by something that requests of the API do not name. A topic may be one that a client creates, so it need
    /// not be in the file.
    fn check_selection(&self, checks: &mut Checks<'_>) {
        let (has_groups, has_partitions, has_whole_topics) = match self.api {
            Api::Ours(api) => (names_groups(api), names_partitions(api), names_whole_topics(api)),
            Api::OfKafka(api) => (api.is_decoded(), api.is_decoded() && api != KafkaApi::ShareGroupHeartbeat, false),
        };
        let wrong_key = if self.group.is_some() && !has_groups {
            "group"
        } else if self.topic.is_some() && !has_partitions && !has_whole_topics {
            "topic"
        } else if self.partition.is_some() && !has_partitions {
            "partition"
        } else {
            return;
        };
        let message = format!("{} cannot be chosen by `{wrong_key}`", self.api.name());
        checks.refuse(wrong_key, message, "leave it out, or choose by `client_id`");
    }

    /// Refuses an effect that cannot be injected into the API.
    fn check_effect_is_possible(&self, checks: &mut Checks<'_>) {
        let (is_refusable, is_throttleable, is_partly_refusable) = match self.api {
            Api::Ours(api) => (can_refuse(api), can_throttle(api), can_refuse_part(api)),
            Api::OfKafka(api) => (api.is_decoded(), api.is_of_clients(), false),
        };
        let needs_own_api = self.event.is_some_and(|event| event != RequestEvent::Failover);
        let wrong_key = if self.error.is_some() && !is_refusable {
            "error"
        } else if self.throttle.is_some() && !is_throttleable {
            "throttle"
        } else if needs_own_api && self.api.ours().is_none() {
            "event"
        } else if checks.has("partial") && !is_partly_refusable {
            "partial"
        } else {
            return;
        };
        let message = format!("`{wrong_key}` is not possible for {}", self.api.name());
        checks.refuse(wrong_key, message, "`delay` and `close` are possible for every API");
    }

    /// What happens to a request, to follow "the request is".
    fn effect_in_words(&self) -> String {
        if let Some(error) = self.error {
            format!("answered with {}", error.name())
        } else if let Some(time) = self.throttle {
            format!("throttled for {}", in_words(time))
        } else if let Some(time) = self.delay.or(self.late) {
            format!("delayed by {}", in_words(time))
        } else if let Some(event) = self.event {
            format!("followed by a {}", event.name())
        } else if self.hold == Some(true) {
            "held back".to_owned()
        } else if self.release == Some(true) {
            "no longer held back".to_owned()
        } else {
            "disconnected without a response".to_owned()
        }
    }
}
