//! `recreate_topic`: a topic is deleted and created again.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Action, Family, Fault, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `recreate_topic = { topic }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct RecreateTopic {
    /// The topic.
    pub topic: String,
}

impl Keys for RecreateTopic {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("topic", "The topic. It is recreated with the settings of the file.", &mut self.topic);
    }
}

inline_table!(RecreateTopic, "a table such as { topic = \"orders\" }");

impl FaultType for RecreateTopic {
    const PROFILE: Profile = Profile {
        key: "recreate_topic",
        summary: "A topic is deleted and created again: what was written before counts neither as lost nor as skipped.",
        family: Family::Admin,
        symptom: Symptom::Change,
        length: Length::Instant,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::RECREATE];

    fn targets(&self) -> Vec<&Target> {
        Vec::new()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        Vec::new()
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.topic("topic", &self.topic);
        if checks.declared.groups().any(|group| group.topics.contains(&self.topic)) {
            let label = "its committed offsets would be those of the deleted topic";
            checks.refuse("topic", format!("a group reads `{}`", self.topic), label);
        }
        let adds_partitions = |action: &Action| matches!(action, Action::AlterTopic(alter) if alter.topic == self.topic && alter.partitions.is_some());
        if checks.has_action(adds_partitions) {
            let label = "it is recreated with those of the file";
            checks.refuse("topic", format!("partitions are added to `{}`", self.topic), label);
        }
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, _: &Scene) -> String {
        format!("{} is deleted and created again", self.topic)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl HuntKind {
    /// A topic is deleted and created again.
    pub const RECREATE: HuntKind = HuntKind {
        name: "recreate",
        weight: 1,
        strategy: |space| {
            space.partition().prop_map(|partition| Fault::new(RecreateTopic { topic: partition.topic })).boxed()
        },
    };
}
