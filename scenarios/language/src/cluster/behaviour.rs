//! The keys that say what a run is for: to predict Kafka, or to test Tribunal's own broker.

use std::collections::BTreeMap;

use crate::Cluster;
use crate::syntax::key_by_name;
use crate::syntax::keys::Context;
use crate::syntax::units::word_value;

/// The values of the settings that a file leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Defaults {
    /// Those of Apache Kafka and its Java clients.
    Kafka,
    /// Shortened, so that a brief run sees several failovers.
    Short,
}

/// What brokers do where Kafka has a known weakness, and how a run is judged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Behaviour {
    /// Brokers have Kafka's weaknesses, and every harm to a client fails the run.
    Kafka,
    /// Brokers avoid those weaknesses, and only a fault of their logic fails the run.
    Safe,
}

word_value! {
    Defaults, "\"short\" or \"kafka\"", { "short" => Defaults::Short, "kafka" => Defaults::Kafka };
    Behaviour, "\"kafka\" or \"safe\"", { "kafka" => Behaviour::Kafka, "safe" => Behaviour::Safe };
}

/// Whether Tribunal has stored the file before it had the key `behaviour`, up to release ec4018cc. What such a plan, finding or
/// counterexample leaves out has the value of [`Cluster::default`].
fn is_of_earlier_release(cx: &Context) -> bool {
    let text = cx.source.text();
    let is_finding = text.starts_with("# Found by tribunal ");
    let is_counterexample = text.contains("\nabout = \"A counterexample ");
    (cx.plan || is_finding || is_counterexample) && !cx.has("cluster.behaviour")
}

impl Cluster {
    /// The keys that say what the run is for, with their values in TOML. A stored scenario has them, so that it keeps its meaning.
    pub fn purpose_keys(&self) -> BTreeMap<String, String> {
        key_by_name::get(&mut self.clone(), &["defaults", "behaviour", "fault_atlas"])
    }

    /// Whether the run predicts what Kafka does. Otherwise it tests Tribunal's own broker.
    pub fn predicts_kafka(&self) -> bool {
        self.behaviour == Behaviour::Kafka
    }

    /// Whether the timeouts and sizes that the file leaves out are Kafka's.
    pub fn has_kafka_timeouts(&self) -> bool {
        self.defaults == Defaults::Kafka
    }

    /// Whether everything that the file leaves out is Kafka's, such as retention and the number of replicas.
    pub fn has_all_kafka_defaults(&self) -> bool {
        self.has_kafka_timeouts() && self.predicts_kafka()
    }

    /// Whether a client library keeps its own defaults. A test of our own broker with Kafka's timeouts gives it those of Java.
    pub fn leaves_defaults_to_libraries(&self) -> bool {
        self.predicts_kafka() || !self.has_kafka_timeouts()
    }

    /// Fills in `defaults`, `fault_atlas` and `behaviour` where the file leaves them out.
    pub(crate) fn complete_purpose(&mut self, cx: &Context) {
        if is_of_earlier_release(cx) {
            return;
        }
        if !cx.has("cluster.defaults") {
            self.defaults = Defaults::Kafka;
        }
        if !cx.has("cluster.fault_atlas") {
            self.fault_atlas = None;
        }
        let tests_own_broker = self.defaults == Defaults::Short && self.fault_atlas == Some(true);
        if !cx.has("cluster.behaviour") && !tests_own_broker {
            self.behaviour = Behaviour::Kafka;
        }
    }
}
