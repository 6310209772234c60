//! The key figures of a run, and of each of its topics and groups.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_contract::StableSort;

use crate::words::{count, duration, percent};
use crate::{Scope, thousands};

/// A terminal has a line for this many topics, and for as many groups.
const MOST_LINES: usize = 6;

/// What the clients of a run's workload experienced. Times are seconds since the workload's zero.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyFigures {
    /// The records that their producer reported as written.
    pub acknowledged: u64,
    /// Those of them that are missing at the end. `None` if the run did not finish its final reads.
    pub lost: Option<u64>,
    /// The surplus copies of records in the final logs. `None` as for `lost`.
    pub duplicated: Option<u64>,
    /// The records that are in the log behind one that their producer has sent later, or that a service has passed on behind a later
    /// one of their key.
    #[serde(skip_serializing_if = "is_zero")]
    pub reordered: u64,
    /// The failed sends whose records are in the log all the same.
    #[serde(skip_serializing_if = "is_zero")]
    pub failed_but_written: u64,
    /// The share of the sends that were acknowledged within the scenario's `available_within`, from 0 to 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub availability: Option<f64>,
    /// The sends that count as available or as unavailable.
    #[serde(skip_serializing_if = "is_zero")]
    pub sends: u64,
    /// Those of them that failed or took too long.
    #[serde(skip_serializing_if = "is_zero")]
    pub unavailable_sends: u64,
    /// The records that a group or consumer polled more than once, added over all of them.
    pub redelivered: u64,
    /// The acknowledged records that a group or consumer went past without processing them, added over all of them. `None` if the
    /// run has followed no reader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<u64>,
    /// The sends that ended with an error.
    pub failed: u64,
    /// The longest time in which a partition acknowledged nothing while a record waited.
    pub write_outage: Option<Outage>,
    /// The longest time in which a group or consumer got nothing from a partition although a record had been sent to it.
    pub consumer_stall: Option<Outage>,
    /// The most records that a group or consumer had yet to poll, of those written since it began.
    pub peak_lag: Option<u64>,
    /// The median time from a send to its outcome.
    pub send_p50_s: Option<f64>,
    /// Its 99th percentile.
    pub send_p99_s: Option<f64>,
    /// The records that were due, and that a blocked producer never sent.
    #[serde(skip_serializing_if = "is_zero")]
    pub unsent: u64,
    /// The clients that could not go on, so that their application had to replace them.
    #[serde(skip_serializing_if = "is_zero")]
    pub replaced_clients: u64,
    /// The longest call in which an application waited for its client, if it took more than 0.5 s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked_call: Option<BlockedCall>,
    /// The topics that no longer exist, although nobody has deleted them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub vanished_topics: Vec<String>,
    /// The lost records of each partition that has any, such as `orders/0`. Only the figures of a whole run have them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub lost_by_partition: BTreeMap<String, u64>,
    /// The figures of each topic that a client has used. Only the figures of a whole run have them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub topics: BTreeMap<String, KeyFigures>,
    /// The figures of each consumer group. Only the figures of a whole run have them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<String, GroupFigures>,
}

/// Those of the [`KeyFigures`] that a consumer group has.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[expect(missing_docs, reason = "each field means what the key figure of its name means")]
pub struct GroupFigures {
    pub redelivered: u64,
    pub skipped: Option<u64>,
    pub consumer_stall: Option<Outage>,
    pub peak_lag: Option<u64>,
    #[serde(skip_serializing_if = "is_zero")]
    pub replaced_clients: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked_call: Option<BlockedCall>,
}

impl From<KeyFigures> for GroupFigures {
    fn from(all: KeyFigures) -> GroupFigures {
        let KeyFigures { redelivered, skipped, consumer_stall, peak_lag, replaced_clients, blocked_call, .. } = all;
        GroupFigures { redelivered, skipped, consumer_stall, peak_lag, replaced_clients, blocked_call }
    }
}

impl From<GroupFigures> for KeyFigures {
    fn from(group: GroupFigures) -> KeyFigures {
        let GroupFigures { redelivered, skipped, consumer_stall, peak_lag, replaced_clients, blocked_call } = group;
        let others = KeyFigures::default();
        KeyFigures { redelivered, skipped, consumer_stall, peak_lag, replaced_clients, blocked_call, ..others }
    }
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// A call in which an application waited for its client.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BlockedCall {
    /// The client's name.
    pub client: String,
    /// The call, such as `commit_transaction`.
    pub call: String,
    /// When it began.
    pub start_s: f64,
    /// How long it took.
    pub length_s: f64,
}

/// A time in which a partition did not serve a client.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Outage {
    /// The partition's topic.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The brokers that hold it at the end of the run.
    pub replicas: Vec<u32>,
    /// When it began.
    pub start_s: f64,
    /// How long it took.
    pub length_s: f64,
}

/// A key figure. Less is better, except for a share.
pub(crate) struct Figure {
    /// Its name in JSON.
    pub(crate) key: &'static str,
    pub(crate) name: &'static str,
    pub(crate) of: fn(&KeyFigures) -> Option<f64>,
    pub(crate) kind: Kind,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    /// What became of records.
    Records,
    /// A count that is shown only if it is not zero.
    Rare,
    Seconds,
    Lag,
    /// A part of 1, of which more is better.
    Share,
}

pub(crate) const FIGURES: [Figure; 17] = [
    Figure { key: "lost", name: "lost", of: |run| Some(run.lost? as f64), kind: Kind::Records },
    Figure { key: "duplicated", name: "duplicated", of: |run| Some(run.duplicated? as f64), kind: Kind::Records },
    Figure { key: "reordered", name: "reordered", of: |run| Some(run.reordered as f64), kind: Kind::Rare },
    Figure { key: "skipped", name: "skipped", of: |run| Some(run.skipped? as f64), kind: Kind::Rare },
    Figure { key: "failed", name: "failed", of: |run| Some(run.failed as f64), kind: Kind::Rare },
    Figure {
        key: "failed_but_written",
        name: "failed but written",
        of: |run| Some(run.failed_but_written as f64),
        kind: Kind::Rare,
    },
    Figure {
        key: "redelivered",
        name: "redelivered",
        of: |run| Some(run.observed_redelivered()? as f64),
        kind: Kind::Rare,
    },
    Figure { key: "unsent", name: "unsent", of: |run| Some(run.unsent as f64), kind: Kind::Rare },
    Figure {
        key: "vanished_topics",
        name: "vanished topics",
        of: |run| Some(run.vanished_topics.len() as f64),
        kind: Kind::Rare,
    },
    Figure {
        key: "replaced_clients",
        name: "replaced clients",
        of: |run| Some(run.replaced_clients as f64),
        kind: Kind::Rare,
    },
    Figure { key: "availability", name: "availability", of: |run| run.availability, kind: Kind::Share },
    Figure {
        key: "write_outage_s",
        name: "longest outage",
        of: |run| Some(run.write_outage.as_ref()?.length_s),
        kind: Kind::Seconds,
    },
    Figure { key: "send_p50_s", name: "send p50", of: |run| run.send_p50_s, kind: Kind::Seconds },
    Figure { key: "send_p99_s", name: "send p99", of: |run| run.send_p99_s, kind: Kind::Seconds },
    Figure {
        key: "consumer_stall_s",
        name: "consumer stall",
        of: |run| Some(run.consumer_stall.as_ref()?.length_s),
        kind: Kind::Seconds,
    },
    Figure { key: "peak_lag", name: "peak lag", of: |run| Some(run.peak_lag? as f64), kind: Kind::Lag },
    Figure {
        key: "blocked_call_s",
        name: "blocked call",
        of: |run| Some(run.blocked_call.as_ref()?.length_s),
        kind: Kind::Seconds,
    },
];

impl Figure {
    /// Its value in a cluster, a topic or a group. `None` if it was not observed, or if a group has no such figure.
    pub(crate) fn value(&self, figures: &KeyFigures, scope: &Scope) -> Option<f64> {
        const OF_GROUPS: [&str; 6] =
            ["blocked_call_s", "consumer_stall_s", "peak_lag", "redelivered", "replaced_clients", "skipped"];
        if scope.is_group() && !OF_GROUPS.contains(&self.key) { None } else { (self.of)(figures) }
    }

    pub(crate) fn shown(&self, value: f64) -> String {
        match self.kind {
            Kind::Seconds => duration(value),
            Kind::Share => percent(value),
            Kind::Lag | Kind::Rare | Kind::Records => thousands(value as u64),
        }
    }
}

impl KeyFigures {
    /// The name and the text of each figure that the run has. Rare figures are left out if they are zero.
    pub(crate) fn named(&self, scope: &Scope) -> Vec<(&'static str, String)> {
        let mut named = Vec::new();
        if !scope.is_group() {
            named.push(("acknowledged", thousands(self.acknowledged)));
        }
        for figure in &FIGURES {
            let Some(value) = figure.value(self, scope) else {
                // Silence about losses would read as if there were none.
                if figure.key == "lost" && !scope.is_group() {
                    named.push((figure.name, "unknown".to_owned()));
                }
                continue;
            };
            if figure.kind == Kind::Rare && value == 0.0 {
                continue;
            }
            let mut text = figure.shown(value);
            if figure.key == "blocked_call_s"
                && let Some(blocked) = &self.blocked_call
            {
                text += &format!(" ({})", blocked.call);
            }
            named.push((figure.name, text));
        }
        named
    }

    /// The redelivered records. `None` if the run has followed no reader.
    pub fn observed_redelivered(&self) -> Option<u64> {
        (self.redelivered > 0 || self.skipped.or(self.peak_lag).is_some()).then_some(self.redelivered)
    }

    /// The figures of a whole run on one line.
    pub fn line(&self) -> String {
        self.line_as(&Scope::Cluster)
    }

    /// The figures on one line. `scope` says whose they are.
    pub fn line_as(&self, scope: &Scope) -> String {
        Vec::from_iter(self.named(scope).into_iter().map(|(name, value)| format!("{name} {value}"))).join(" · ")
    }

    /// The line of the whole run, and then one for each of the worst topics and groups if it has several.
    pub fn lines(&self) -> Vec<String> {
        let line = |scope: &Scope| self.of(scope).map(|own| own.line_as(scope)).unwrap_or_default();
        let mut lines = vec![self.line()];
        lines.extend(lines_of_parts(&self.distinct_parts(), line));
        lines
    }

    /// The figures of a topic or a group of this run. `None` if the run has not measured it.
    pub fn of(&self, scope: &Scope) -> Option<Cow<'_, KeyFigures>> {
        match scope {
            Scope::Cluster => Some(Cow::Borrowed(self)),
            Scope::Topic(name) => self.topics.get(name).map(Cow::Borrowed),
            Scope::Group(name) => self.groups.get(name).map(|group| Cow::Owned(group.clone().into())),
        }
    }

    /// The topics and then the groups, each with the worst first. Empty for a run with at most one of each, whose figures
    /// say it all.
    pub(crate) fn distinct_parts(&self) -> Vec<Scope> {
        let topics = self.topics.keys().cloned().map(Scope::Topic);
        let mut parts = Vec::from_iter(topics.chain(self.groups.keys().cloned().map(Scope::Group)));
        if !Scope::are_several_of_a_kind(&parts) {
            return Vec::new();
        }
        sort_worst_first(&mut parts, |scope| self.of(scope).map(|own| own.severity()).unwrap_or_default());
        parts
    }

    /// A value that is greater for worse figures.
    pub(crate) fn severity(&self) -> Severity {
        let millis = |seconds: Option<f64>| (seconds.unwrap_or(0.0) * 1e3) as u64;
        let length = |wait: &Option<Outage>| millis(wait.as_ref().map(|wait| wait.length_s));
        Severity {
            missing_records: self.lost.unwrap_or(0) + self.skipped.unwrap_or(0),
            unavailable_per_million: ((1.0 - self.availability.unwrap_or(1.0)) * 1e6).round() as u64,
            longest_wait_ms: length(&self.write_outage).max(length(&self.consumer_stall)),
            send_p99_ms: millis(self.send_p99_s),
        }
    }
}

/// How badly a topic or a group has fared. An earlier field outweighs the later ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Severity {
    missing_records: u64,
    unavailable_per_million: u64,
    longest_wait_ms: u64,
    send_p99_ms: u64,
}

/// Puts the topics before the groups, and among each the worst first. Equals keep their order.
pub(crate) fn sort_worst_first<S: Ord + Copy>(parts: &mut Vec<Scope>, severity: impl Fn(&Scope) -> S) {
    let mut ranked = Vec::from_iter(parts.drain(..).map(|scope| (severity(&scope), scope)));
    ranked.stable_sort_by_key(|(severity, scope)| (scope.is_group(), std::cmp::Reverse(*severity)));
    parts.extend(ranked.into_iter().map(|(_, scope)| scope));
}

/// A line for each of the first topics and groups among `parts`, and one that counts the others. `figures` gives a line's text.
pub(crate) fn lines_of_parts(parts: &[Scope], figures: impl Fn(&Scope) -> String) -> Vec<String> {
    let mut lines = Vec::new();
    for same_kind in parts.chunk_by(|a, b| a.is_group() == b.is_group()) {
        for scope in same_kind.iter().take(MOST_LINES) {
            lines.push(format!("  {scope}: {}", figures(scope)));
        }
        if same_kind.len() > MOST_LINES {
            let [kind, _] = same_kind[0].columns();
            let all = count(same_kind.len() as u64, kind);
            lines.push(format!(
                "  these are the worst {MOST_LINES} of {all}; `tribunal report --{kind} NAME` gives any other"
            ));
        }
    }
    lines
}
