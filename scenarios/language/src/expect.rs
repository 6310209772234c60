//! `[expect]`: what a run must show, may show, and must not show.

pub(crate) mod objectives;

use toml::Spanned;
use toml::de::DeValue;
use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_model::{Excuse, Property};
use tribunal_protocol::{ApiKey, ErrorCode};

use crate::expect::objectives::Objectives;
use crate::nearest::UnknownName;
use crate::syntax::keys::{Context, Keys, Value, Visitor, defaults, read_inline, tables, write_inline};
use crate::syntax::units::{string_value, word_value};

/// The expectations of a scenario. Invariants are always judged, unless they are expected or allowed to break.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Expect {
    /// Anomalies of the history that fail a run.
    pub never: Vec<Property>,
    /// The defaults of `never` that the file has also named, so that a run says if it cannot check them.
    pub also_never: Option<Vec<Property>>,
    /// Properties that at least one run over the seeds must break. These violations are reported as expected.
    pub must: Vec<Property>,
    /// Properties that runs may break. The violations are counted.
    pub allow: Vec<Property>,
    /// Properties that runs may break on partitions of some topics.
    pub allow_on: Vec<AllowOn>,
    /// The required progress in the liveness phase.
    pub eventually: Eventually,
    /// Observations that at least one run over the seeds must reach.
    pub sometimes: Vec<ObsKind>,
    /// How often an observation or a request may occur in a run.
    pub at_most: Vec<AtMost>,
    /// The anomalies that are accepted where their cause is observed.
    pub excuses: Option<Vec<Excuse>>,
    /// Whether each step is checked against the rules of its protocol.
    pub protocol_rules: Option<bool>,
    /// The service objectives.
    pub objectives: Objectives,
    /// The bounds that grow with the timeouts of libraries.
    pub unwritten: crate::Unwritten,
}

/// `{ topic = "audit", properties = ["lost-write"] }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AllowOn {
    /// The topic.
    pub topic: String,
    /// The properties that may break on its partitions.
    pub properties: Vec<Property>,
}

/// `{ event = "quorum-leader-elected", count = 0 }` or `{ request = "Fetch", count = 100, from = "5s", until = "10s" }`
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AtMost {
    /// The observation that is counted, unless requests are.
    pub event: Option<ObsKind>,
    /// The API whose requests are counted when they reach a broker, from clients and from other brokers.
    pub request: Option<ApiKey>,
    /// The error that is counted. With `request`, only the responses of that API count.
    pub error: Option<CountedError>,
    /// The key figure that is bounded.
    pub records: Option<CountedRecords>,
    /// The topic whose records count; none is all.
    pub topic: Option<String>,
    /// The group whose records count; none is all readers.
    pub group: Option<String>,
    /// The maximum number of occurrences.
    pub count: u64,
    /// The time from which they count; none is the workload's zero.
    pub from: Option<Span>,
    /// The time from which they no longer count; none is the end of the run.
    pub until: Option<Span>,
}

/// The errors of clients that a bound counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CountedError {
    /// Those after which an application must replace its client.
    Fatal,
    /// One of Kafka's.
    Named(ErrorCode),
}

/// A key figure that counts records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "they have the names of the key figures")]
pub enum CountedRecords {
    Duplicated,
    Failed,
    Lost,
    Redelivered,
    Skipped,
}

impl CountedRecords {
    /// Its name in a scenario and in the key figures.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

defaults! {
    AllowOn AllowOn { topic: String::new(), properties: Vec::new() };
}

tables! {
    AllowOn, "a table such as { topic = \"audit\", properties = [\"lost-write\"] }", |this, v| {
        v.required("topic", "The topic.", &mut this.topic);
        v.required("properties", "What may be broken on its partitions.", &mut this.properties);
    };
    AtMost, "a table such as { event = \"quorum-leader-elected\", count = 0 }", |this, v| {
        v.key("event", "What happens; `tribunal list observations` has the names.", &mut this.event);
        v.key("request", "Or an API, such as \"Fetch\": its requests that reach a broker, also from other brokers.", &mut this.request);
        v.key("error", "Or an error, such as \"NOT_ENOUGH_REPLICAS\": the responses to clients that have it, and the sends that fail with it. \"fatal\" is any error after which a client must be replaced. With `request`, only responses of that API count.", &mut this.error);
        v.key("records", "Or a key figure of the whole run: \"redelivered\", \"duplicated\", \"skipped\", \"failed\" or \"lost\".", &mut this.records);
        v.key("topic", "With `records`: count only those of this topic.", &mut this.topic);
        v.key("group", "With `records`: count only those that this group has got again or has skipped.", &mut this.group);
        v.required("count", "How often it may.", &mut this.count);
        v.key("from", "Time from which it is counted; the workload's zero if left out.", &mut this.from);
        v.key("until", "Time until which it is counted; the end of the run if left out.", &mut this.until);
    };
}

/// The progress that is required after healing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Eventually {
    /// The time within which a record must be acknowledged on every partition.
    pub produce_within: Span,
    /// The time within which a record must be polled from every partition.
    pub consume_within: Span,
    /// Every group has read its partitions to their ends within this time.
    pub group_within: Span,
    /// The time within which every replica must be in its ISR, except for replicas on brokers that the scenario leaves
    /// down for good; none does not require it.
    pub in_sync_within: Option<Span>,
    /// The start of these times.
    pub after: Milestone,
}

/// A point of a run from which times count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Milestone {
    /// The start of the liveness phase.
    Heal,
}

/// The default of `never`: every anomaly of the history that Kafka promises to prevent, and what a cluster owes to those who
/// can reach it while faults are on. Kafka's transactions are not isolated from each other, so cycles of dependencies are
/// legal.
pub(crate) const NEVER_BY_DEFAULT: [Property; 28] = [
    Property::LostWrite,
    Property::Unseen,
    Property::InconsistentOffsets,
    Property::Duplicate,
    Property::SendOrder,
    Property::AbortedRead,
    Property::PollSkip,
    Property::NonmonotonicPoll,
    Property::IntPollSkip,
    Property::IntNonmonotonicPoll,
    Property::PrecommittedRead,
    Property::IntNonmonotonicSend,
    Property::NonmonotonicSend,
    Property::OffsetLookup,
    Property::DeletedKeyReturns,
    Property::FollowerRejoins,
    Property::HighWatermarkAdvances,
    Property::IsolatedLeaderEnds,
    Property::MajorityElects,
    Property::MinInsyncHeld,
    Property::NoNeedlessElection,
    Property::NoNeedlessShrink,
    Property::NoNeedlessStop,
    Property::ReplicasSpread,
    Property::RetainedAsSet,
    Property::ServedInTime,
    Property::StalledFollowerLeaves,
    Property::TransactionTimesOut,
];

impl Default for Expect {
    fn default() -> Expect {
        Expect {
            never: NEVER_BY_DEFAULT.into_iter().collect(),
            also_never: None,
            must: Vec::new(),
            allow: Vec::new(),
            allow_on: Vec::new(),
            eventually: Eventually::default(),
            sometimes: Vec::new(),
            at_most: Vec::new(),
            excuses: None,
            protocol_rules: None,
            objectives: Objectives::default(),
            unwritten: Default::default(),
        }
    }
}

impl Default for Eventually {
    fn default() -> Eventually {
        Eventually {
            produce_within: Span::from_secs(15),
            consume_within: Span::from_secs(15),
            group_within: Span::from_secs(30),
            in_sync_within: None,
            after: Milestone::Heal,
        }
    }
}

impl Keys for Expect {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "never",
            "Anomalies of the history, and failures of service, that no run may show. A list replaces the default one. Invariants are always checked and need not be named.",
            &mut self.never,
        );
        v.key(
            "also_never",
            "Properties that no run may show, in addition to those of `never` or its default.",
            &mut self.also_never,
        );
        for property in self.also_never.take().unwrap_or_default() {
            if NEVER_BY_DEFAULT.contains(&property) {
                self.also_never.get_or_insert_default().push(property);
            }
            self.never.extend((!self.never.contains(&property)).then_some(property));
        }
        v.key(
            "must",
            "Properties that at least one run over the seeds must break: losses that this configuration is known for.",
            &mut self.must,
        );
        v.key("allow", "Properties that runs may break; they are counted.", &mut self.allow);
        v.key(
            "allow_on",
            "Properties that runs may break on partitions of a topic; they are counted.",
            &mut self.allow_on,
        );
        v.key("excuse", "Anomalies that Kafka has too, accepted only where their cause is observed, such as [\"unclean-election\"].", &mut self.excuses);
        v.key("protocol_rules", "Also check each step of Tribunal's brokers and clients, in simulated time, against the rules of the quorum, the controller and replication, so that a bug shows before it does harm. Hunts set it in the scenarios that they draw.", &mut self.protocol_rules);
        v.key("eventually", "Progress that is required after healing.", &mut self.eventually);
        v.key("sometimes", "Observations that at least one run over the seeds must reach.", &mut self.sometimes);
        v.key(
            "at_most",
            "How often an `event`, a `request` or an `error` may occur in a run, or `from` one time `until` another, and how many `records` may be redelivered: its `count`.",
            &mut self.at_most,
        );
        self.objectives.keys(v);
    }
}

impl Keys for Eventually {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "produce_within",
            "Time within which a record must be acknowledged on every partition.",
            &mut self.produce_within,
        );
        v.key(
            "consume_within",
            "Time within which a record must be polled from every partition.",
            &mut self.consume_within,
        );
        v.key(
            "group_within",
            "Time within which every group must have read its partitions to their ends.",
            &mut self.group_within,
        );
        v.key(
            "in_sync_within",
            "Time within which every replica must be in its ISR, except on brokers that stay down; not required if left out.",
            &mut self.in_sync_within,
        );
        v.key("after", "Start of that time: \"heal\".", &mut self.after);
    }
}

impl Value for Eventually {
    const FORM: &'static str = "a table such as { produce_within = \"10s\", after = \"heal\" }";
    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Eventually> {
        read_inline(cx, path, value, Self::FORM)
    }
    fn write(&self) -> Option<String> {
        Some(write_inline(self))
    }
}

word_value! {
    Milestone, "\"heal\"", { "heal" => Milestone::Heal };
    CountedRecords, "\"redelivered\", \"duplicated\", \"skipped\", \"failed\" or \"lost\"", {
        "duplicated" => CountedRecords::Duplicated, "failed" => CountedRecords::Failed, "lost" => CountedRecords::Lost,
        "redelivered" => CountedRecords::Redelivered, "skipped" => CountedRecords::Skipped
    };
}

impl Expect {
    /// Whether a property may break, everywhere or on the partitions of this topic.
    pub fn allows(&self, property: Property, topic: Option<&str>) -> bool {
        let on = |on: &AllowOn| topic == Some(&on.topic[..]) && on.properties.contains(&property);
        self.allow.contains(&property) || self.allow_on.iter().any(on)
    }

    /// Whether the scenario says anything about a property.
    pub fn names(&self, property: Property) -> bool {
        [&self.never, &self.must, &self.allow].iter().any(|list| list.contains(&property))
    }

    /// Removes the defaults that contradict what the file expects or allows.
    pub(crate) fn yield_defaults(&mut self) {
        let Expect { never, also_never, must, allow, .. } = self;
        never.retain(|name| !must.contains(name) && !allow.contains(name));
        also_never.iter_mut().for_each(|named| named.retain(|name| never.contains(name)));
        also_never.take_if(|named| named.is_empty());
    }
}

string_value! {
    Excuse, "the name of an excuse", parse_excuse, |rule: &Excuse| rule.name().to_owned();
    CountedError, "\"fatal\", or an error such as \"NOT_ENOUGH_REPLICAS\"", parse_error, |error: &CountedError| error_name(*error);
}

fn error_name(error: CountedError) -> &'static str {
    match error {
        CountedError::Fatal => "fatal",
        CountedError::Named(error) => error.name(),
    }
}

fn parse_error(text: &str) -> Result<CountedError, UnknownName> {
    let all = || {
        ErrorCode::ALL
            .into_iter()
            .filter(|error| error.is_error())
            .map(CountedError::Named)
            .chain([CountedError::Fatal])
    };
    all()
        .find(|error| error_name(*error) == text)
        .ok_or_else(|| UnknownName::new(text, &Vec::from_iter(all().map(error_name))))
}

fn parse_excuse(text: &str) -> Result<Excuse, UnknownName> {
    let optional = || Excuse::ALL.iter().copied().filter(|rule| rule.can_be_named());
    optional()
        .find(|rule| rule.name() == text)
        .ok_or_else(|| UnknownName::new(text, &Vec::from_iter(optional().map(Excuse::name))))
}
