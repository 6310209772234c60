//! `conditions.json`: the timeouts that a run used, its service objectives, and what its readers got.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Scope;
use crate::words::percent;

/// What the figures of a run depend on, and what they were held to.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Conditions {
    /// Where the timeouts come from, in a few words.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub defaults: String,
    /// Whose timeout, its name in Kafka, and its milliseconds.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub timeouts: Vec<(String, String, u64)>,
    /// The time within which a send counts as available, if the scenario gives one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub available_within_s: Option<f64>,
    /// The objectives of the scenario.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub objectives: Vec<ObjectiveRecord>,
    /// What each group and consumer has polled.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub readers: Vec<ReaderRecord>,
}

/// A service objective with its result.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ObjectiveRecord {
    /// Such as `p99 latency`.
    pub name: String,
    /// The topic that it limits. `None` for all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The unit of the values.
    pub unit: String,
    /// The limit.
    pub allowed: f64,
    /// None if the run had nothing to measure.
    pub measured: Option<f64>,
    /// Whether the measured value is beyond the limit.
    pub missed: bool,
    /// The measure in slices of the run, by their seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub series: Vec<(f64, f64)>,
}

impl ObjectiveRecord {
    pub(crate) fn chart(&self) -> String {
        format!("objective-{}", self.name.replace(|c: char| !c.is_ascii_alphanumeric(), "-"))
    }

    /// Whether it is a limit on the latency of the sends to a topic, or to the whole cluster.
    pub(crate) fn limits_send_latency_of(&self, scope: &Scope) -> bool {
        let own_scope = self.topic.clone().map_or(Scope::Cluster, Scope::Topic);
        self.unit == "ms" && !self.name.contains(" delivery latency") && own_scope == *scope
    }

    /// The measured value with its unit. An availability has the digits of the key figure, unless those make it look missed.
    pub(crate) fn shown_value(&self) -> Option<String> {
        let value = self.measured?;
        let rounded = percent(value / 100.0);
        let looks_missed = rounded.trim_end_matches('%').parse().is_ok_and(|shown: f64| shown < self.allowed);
        Some(if self.unit == "%" && looks_missed == self.missed { rounded } else { self.with_unit(value) })
    }

    /// A value with the unit of the objective.
    pub(crate) fn with_unit(&self, value: f64) -> String {
        if self.unit == "%" { format!("{value}%") } else { format!("{value} {}", self.unit) }
    }

    pub(crate) fn result(&self) -> &'static str {
        self.measured.map_or("nothing to measure", |_| if self.missed { "missed" } else { "met" })
    }
}

/// What became of the acknowledged records for one group or consumer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReaderRecord {
    /// Its name.
    pub reader: String,
    /// The records that it polled once.
    pub once: u64,
    /// Those that it polled again, by cause.
    pub repeated: BTreeMap<String, u64>,
    /// Those that it never polled, by cause.
    pub missed: BTreeMap<String, u64>,
}
