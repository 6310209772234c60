//! How a hunt draws faults: the kinds, and the targets and times that their strategies share.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::faults::{Action, EachType, Fault, FaultType};
use crate::target::{Partition, Target};

/// A kind of fault that a hunt draws. A generated scenario either uses a kind or leaves it out. Each type of fault defines its own.
#[derive(Clone, Copy, Debug)]
pub struct HuntKind {
    pub(crate) name: &'static str,
    /// How often it is chosen as the reaction to a moment of a run, in relation to other kinds.
    pub weight: u64,
    pub(crate) strategy: fn(&HuntSpace) -> BoxedStrategy<Fault>,
}

impl HuntKind {
    /// Every kind, in the order of their names.
    pub fn all() -> Vec<HuntKind> {
        struct Kinds(Vec<HuntKind>);
        impl EachType for Kinds {
            fn visit<T: FaultType>(&mut self) {
                self.0.extend(T::HUNT_KINDS);
            }
        }
        let mut kinds = Kinds(Vec::new());
        Action::for_each_type(&mut kinds);
        kinds.0.sort_unstable_by_key(|kind| kind.name);
        kinds.0
    }

    /// The faults of this kind, without their triggers.
    pub fn faults(self, space: &HuntSpace) -> BoxedStrategy<Fault> {
        (self.strategy)(space)
    }
}

impl PartialEq for HuntKind {
    fn eq(&self, other: &HuntKind) -> bool {
        self.name == other.name
    }
}

impl Eq for HuntKind {}

/// What the faults of a generated scenario can aim at.
#[derive(Clone, Debug)]
pub struct HuntSpace {
    /// The number of brokers, including those that join later.
    pub brokers: u32,
    /// The topics, of which there is at least one.
    pub topics: Vec<TopicShape>,
    /// The rack of each broker; empty without racks.
    pub racks: Vec<String>,
    /// Whether the fault waits for a condition, so that it may aim at the node where that comes true.
    pub has_subject: bool,
}

/// The properties of a topic that faults depend on.
#[derive(Clone, Debug)]
pub struct TopicShape {
    /// Its name.
    pub name: String,
    /// The number of its partitions.
    pub partitions: u32,
    /// The number of replicas of each partition.
    pub replication: u32,
    /// Its `min.insync.replicas`.
    pub min_insync: u32,
    /// Whether it allows unclean elections.
    pub unclean: bool,
}

impl HuntSpace {
    /// A limit for batches, in bytes, that small records keep and large ones exceed.
    pub const SMALL_BATCH_LIMIT: u64 = 1_500;

    /// Any partition.
    pub fn partition(&self) -> impl Strategy<Value = Partition> + Clone + use<> {
        self.partition_with_topic().prop_map(|(partition, _)| partition)
    }

    pub(crate) fn partition_with_topic(&self) -> impl Strategy<Value = (Partition, TopicShape)> + Clone + use<> {
        let mut all = Vec::new();
        for topic in &self.topics {
            all.extend(
                (0..topic.partitions).map(|index| (Partition { topic: topic.name.clone(), index }, topic.clone())),
            );
        }
        prop::sample::select(all)
    }

    /// A broker by its role or id, or a rack.
    pub fn broker(&self) -> BoxedStrategy<Target> {
        let subject = if self.has_subject { Target::Subject } else { Target::Any };
        let single = prop_oneof![
            4 => self.partition().prop_map(Target::Leader),
            2 => self.partition().prop_map(Target::Follower),
            1 => Just(Target::Controller),
            1 => Just(subject),
            3 => (1..=self.brokers).prop_map(Target::Broker),
        ];
        if self.racks.is_empty() {
            return single.boxed();
        }
        let rack = prop::sample::select(self.racks.clone()).prop_map(Target::Rack);
        prop_oneof![8 => single, 3 => rack].boxed()
    }

    /// Two nodes that exchange messages.
    pub fn pair(&self) -> impl Strategy<Value = [Target; 2]> + use<> {
        let brokers = self.brokers;
        let two_brokers = (1..=brokers, 1..brokers).prop_map(move |(first, distance)| {
            let second = (first - 1 + distance) % brokers + 1;
            [Target::Broker(first), Target::Broker(second)]
        });
        prop_oneof![
            3 => self.partition().prop_map(|of| [Target::Leader(of.clone()), Target::Followers(of)]),
            2 => self.partition().prop_map(|of| [Target::Leader(of.clone()), Target::Follower(of)]),
            2 => self.partition().prop_map(|of| [Target::Leader(of), Target::Controller]),
            2 => self.partition().prop_map(|of| [Target::Follower(of), Target::Controller]),
            1 => self.partition().prop_map(|of| [Target::Leader(of), Target::Clients]),
            2 => two_brokers,
        ]
    }
}

/// Lengths that are shorter than the timeouts of a generated scenario, about as long, or longer.
pub(crate) fn lengths() -> impl Strategy<Value = Span> + Clone {
    prop_oneof![2 => 20u64..300, 3 => 300u64..1_500, 2 => 1_500u64..5_000].prop_map(Span::from_millis)
}

/// Times in whole milliseconds.
pub fn millis(range: std::ops::Range<u64>) -> impl Strategy<Value = Span> + Clone {
    range.prop_map(Span::from_millis)
}
