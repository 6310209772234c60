//! `alter_topic`: settings of a topic are altered, or it gets more partitions.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::{Checks, Reading};
use crate::faults::random::FaultKind;
use crate::faults::trigger::Trigger;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::limits::MAX_PARTITIONS;
use crate::target::{Partition, Target};

/// `alter_topic = { topic, partitions, retention_ms, retention_bytes, max_message_bytes, min_insync }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct AlterTopic {
    /// The topic.
    pub topic: String,
    /// The new number of partitions; none adds none.
    pub partitions: Option<u32>,
    /// The new `retention.ms`; none leaves it unchanged.
    pub retention_ms: Option<u64>,
    /// The new `retention.bytes`; none leaves it unchanged.
    pub retention_bytes: Option<u64>,
    /// The new `max.message.bytes`; none leaves it unchanged.
    pub max_message_bytes: Option<u64>,
    /// The new `min.insync.replicas`; none leaves it unchanged.
    pub min_insync: Option<u32>,
}

impl Keys for AlterTopic {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("topic", "The topic.", &mut self.topic);
        v.key("partitions", "Number of partitions from then on; they cannot become fewer.", &mut self.partitions);
        v.key("retention_ms", "retention.ms from then on", &mut self.retention_ms);
        v.key("retention_bytes", "retention.bytes from then on", &mut self.retention_bytes);
        v.key("max_message_bytes", "max.message.bytes from then on", &mut self.max_message_bytes);
        v.key("min_insync", "min.insync.replicas from then on", &mut self.min_insync);
    }
}

inline_table!(AlterTopic, "a table such as { topic = \"orders\", retention_ms = 1000 }");

impl AlterTopic {
    /// The new values by Kafka's names.
    fn changes(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let all = [
            ("partitions", self.partitions.map(u64::from)),
            ("max.message.bytes", self.max_message_bytes),
            ("min.insync.replicas", self.min_insync.map(u64::from)),
            ("retention.bytes", self.retention_bytes),
            ("retention.ms", self.retention_ms),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name, value?)))
    }
}

impl FaultType for AlterTopic {
    const PROFILE: Profile = Profile {
        key: "alter_topic",
        summary: "Settings of a topic are altered.",
        family: Family::Admin,
        symptom: Symptom::Change,
        length: Length::Instant,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::ALTER_TOPIC];

    fn targets(&self) -> Vec<&Target> {
        Vec::new()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        Vec::new()
    }

    fn complete(self, reading: &mut Reading<'_>) -> Option<Self> {
        // A wrong value of `min_insync` has its own message.
        if self.changes().next().is_none() && !reading.has("min_insync") {
            let label = "needs partitions, min_insync, retention_ms, retention_bytes or max_message_bytes";
            reading.refuse_action("an `alter_topic` that changes no setting", label);
            return None;
        }
        Some(self)
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.topic("topic", &self.topic);
        checks.largest_message("max_message_bytes", self.max_message_bytes);
        let (Some(count), Some(topic)) = (self.partitions, checks.declared.topic(&self.topic)) else { return };
        if count <= topic.partitions {
            let label = format!("`{}` has {} from the start", topic.name, topic.partitions);
            checks.refuse("partitions", format!("{count} partitions are not more than before"), label);
        } else if matches!(checks.trigger, Trigger::When(_)) {
            // At the end of a run, every partition of the plan is written to and read. So each must be certain to exist.
            checks.refuse("partitions", "partitions are added at a time", "use `at` instead of `when`");
        } else {
            checks.within("partitions", count, 1..=MAX_PARTITIONS);
        }
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, _: &Scene) -> String {
        let changes = Vec::from_iter(self.changes().map(|(name, value)| format!("{name}={value}")));
        format!("an administrator changes the settings of {}: {}", self.topic, changes.join(", "))
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl HuntKind {
    /// A topic's retention or its limit for batches changes.
    pub const ALTER_TOPIC: HuntKind = HuntKind { name: "alter_topic", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let by_size = prop::sample::select(vec![0u64, 4_096, 65_536])
        .prop_map(|bytes| AlterTopic { retention_bytes: Some(bytes), ..AlterTopic::default() });
    let by_age = prop::sample::select(vec![1u64, 1_000])
        .prop_map(|millis| AlterTopic { retention_ms: Some(millis), ..AlterTopic::default() });
    let batch_limit = prop::sample::select(vec![HuntSpace::SMALL_BATCH_LIMIT, 1 << 20])
        .prop_map(|bytes| AlterTopic { max_message_bytes: Some(bytes), ..AlterTopic::default() });
    let change = prop_oneof![3 => by_size, 2 => by_age, 1 => batch_limit];
    let of_topic = |(partition, change): (Partition, _)| Fault::new(AlterTopic { topic: partition.topic, ..change });
    (space.partition(), change).prop_map(of_topic).boxed()
}
