//! `reassign`: a partition is reassigned, or its reassignment is cancelled.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::{Checks, Reading};
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom, TopicShape};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::{Partition, Target};

/// `reassign = { partition, replicas, cancel, throttle }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Reassign {
    /// The partition.
    pub partition: Partition,
    /// The new replicas, preferred leader first.
    pub replicas: Vec<u32>,
    /// Whether to cancel the reassignment under way instead.
    pub cancel: bool,
    /// The replication throttle of the brokers involved, in bytes per second; none is unlimited.
    pub throttle: Option<u64>,
}

impl Keys for Reassign {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("partition", "The partition.", &mut self.partition);
        v.key("replicas", "Ids of the brokers that will hold it, preferred leader first.", &mut self.replicas);
        v.key("cancel", "Whether the reassignment under way is cancelled instead.", &mut self.cancel);
        v.key(
            "throttle",
            "On Kafka: bytes per second for copying, as --throttle of kafka-reassign-partitions.",
            &mut self.throttle,
        );
    }
}

inline_table!(Reassign, "a table such as { partition = \"orders/0\", replicas = [4, 2, 3] }");

impl Reassign {
    /// Moves a partition to these brokers, or cancels its move instead.
    fn or_cancel(partition: Partition, replicas: Vec<u32>, cancel: bool) -> Fault {
        let replicas = if cancel { Vec::new() } else { replicas };
        Fault::new(Reassign { partition, replicas, cancel, throttle: None })
    }
}

impl FaultType for Reassign {
    const PROFILE: Profile = Profile {
        key: "reassign",
        summary: "A partition is reassigned to other brokers, or its reassignment is cancelled.",
        family: Family::Admin,
        symptom: Symptom::Change,
        length: Length::Instant,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::REASSIGN];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::REASSIGN];

    fn targets(&self) -> Vec<&Target> {
        Vec::new()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        Vec::new()
    }

    fn complete(self, reading: &mut Reading<'_>) -> Option<Self> {
        if self.replicas.is_empty() && !self.cancel {
            reading.refuse_table("a reassignment without replicas", "needs `replicas`, or `cancel = true`");
            return None;
        }
        if !self.replicas.is_empty() && self.cancel {
            reading.refuse("cancel", "`cancel` does not go with `replicas`", "leave one out");
            return None;
        }
        Some(self)
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.partition("partition", &self.partition);
        for (index, id) in self.replicas.iter().enumerate() {
            let key = format!("replicas[{index}]");
            if self.replicas[..index].contains(id) {
                checks.refuse(&key, format!("broker {id} would hold two replicas"), "this is the second");
            } else {
                checks.target(&key, &Target::Broker(*id));
            }
        }
        if self.throttle.is_some() && self.cancel {
            checks.refuse("throttle", "`throttle` does not go with `cancel`", "leave one out");
        } else if self.throttle == Some(0) {
            checks.refuse("throttle", "a throttle of zero", "leave it out for no limit");
        }
    }

    fn needs(&self) -> Vec<Need> {
        if self.throttle.is_some() { vec![Need::of_key("throttle", Feature::KafkaRequests)] } else { Vec::new() }
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        if self.cancel {
            format!("the reassignment of {} is cancelled", self.partition)
        } else {
            format!("{} is reassigned to {}", self.partition, scene.who)
        }
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// A partition is reassigned to as many brokers as before, or its reassignment is cancelled.
    pub const REASSIGN: FaultKind = FaultKind { name: "reassign", requires: Requires::Partition, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let partition = draw.partition()?;
    let topic = draw.topics.iter().find(|topic| topic.name == partition.topic)?;
    let mut replicas = draw.shuffled_ids(draw.cluster.first_brokers());
    replicas.truncate(topic.replication as usize);
    Some(Reassign::or_cancel(partition, replicas, draw.stream.percent(20)))
}

impl HuntKind {
    /// A partition gets other replicas: at least its minimum ISR, and at most one more than before.
    pub const REASSIGN: HuntKind = HuntKind { name: "reassign", weight: 5, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let ids = Vec::from_iter(1..=space.brokers);
    let new_replicas = move |(partition, topic): (Partition, TopicShape)| {
        let most = (topic.replication as usize + 1).min(ids.len());
        let replicas = prop::sample::subsequence(ids.clone(), topic.min_insync as usize..=most);
        (Just(partition), replicas.prop_shuffle())
    };
    let moves = space.partition_with_topic().prop_flat_map(new_replicas);
    let reassignment = |((partition, replicas), cancel)| Reassign::or_cancel(partition, replicas, cancel);
    (moves, prop::bool::weighted(0.15)).prop_map(reassignment).boxed()
}
