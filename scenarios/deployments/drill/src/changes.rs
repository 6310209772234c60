//! The changes that lead from the user's cluster to the sound one.
//!
//! The sound cluster has Kafka's defaults, at least three replicas of which two must be in sync, at least three controllers, three
//! zones if it has any, replicas that are spread over them as the controller would, and persistent storage. Whether a difference
//! does harm is not decided here.

use std::collections::BTreeSet;

use tribunal_contract::StableSort;
use tribunal_explain::remedy::{Place, Remedy};
use tribunal_language::{Aspect, Cluster, Commit, Scenario, Topic};

use crate::base::Base;
use crate::causes::Cause;
use crate::load::groups;
use crate::placement::{Internal, Weakness, weak_partitions};
use crate::settings::{BROKER_SESSION, OFFSETS_REPLICAS, Stated};
use crate::variant::Variant;
use crate::{causes, settings};

/// Indexes of changes.
pub(crate) type Set = BTreeSet<usize>;

/// What may help where the sound cluster has a harm too.
const TUNINGS: [Remedy; 6] = [
    Remedy::EarliestReset,
    Remedy::BrokerSession,
    Remedy::MetadataAge,
    Remedy::RequestTimeout,
    Remedy::GroupHeartbeat,
    Remedy::ReplicaLag,
];

#[derive(Clone)]
pub(crate) enum Edit {
    Setting(Stated),
    /// Three replicas for the topics at these indexes.
    Replicas(Vec<usize>),
    /// New replica lists for the partitions with this weakness.
    Reassign(Weakness),
    OffsetsTopic,
    TransactionLog,
    Controllers,
    SpreadBrokers,
    SpreadControllers,
    Volumes,
    /// For the groups at these indexes.
    CommitAfter(Vec<usize>),
    /// A step beyond Kafka's defaults, which the sound cluster does not take.
    Tuning(Remedy),
    /// Other numbers of replicas, for a cluster that cannot have the zones of the sound one.
    ForZones(Goal),
    /// A sync of every write, for such a cluster when all its zones lose power.
    Flush,
}

/// What each partition is to do. With two zones, no numbers of replicas give both.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Goal {
    /// It has `min.insync.replicas` replicas outside each zone.
    OutlastZone,
    /// No zone has that many.
    AcknowledgeInTwoZones,
}

/// What an experiment applies or leaves as a whole.
pub(crate) struct Change {
    pub(crate) edits: Vec<Edit>,
    pub(crate) cause: Cause,
    /// What the user's cluster has instead.
    pub(crate) why: String,
    /// The topics that it concerns; empty for all.
    pub(crate) topics: BTreeSet<String>,
}

pub(crate) struct Changes {
    /// The resets, and then the changes that the sound cluster lacks.
    pub(crate) all: Vec<Change>,
}

impl Changes {
    /// Also returns the sound cluster.
    pub(crate) fn of(base: &Base, has_real_brokers: bool) -> (Changes, Scenario) {
        let stated = settings::unsound(base, has_real_brokers).into_iter().map(Edit::Setting);
        let mut all = Vec::<Change>::new();
        for change in topology(base).into_iter().chain(stated).filter_map(|edit| Change::of(base, edit)) {
            // One broker forces several weak settings, and a topic lacks a spare replica by two settings together.
            let is_joint = matches!(change.cause, Cause::OneBroker | Cause::NoSpareReplica);
            match all.iter_mut().find(|known| is_joint && known.cause == change.cause) {
                Some(known) => known.join(change),
                None => all.push(change),
            }
        }
        all.stable_sort_by_key(|change| change.cause);
        let sound = Variant::of(base, all.iter()).map_or_else(|| keep_valid(base, &mut all), |sound| sound.scenario);
        all.extend(TUNINGS.into_iter().filter_map(|remedy| Change::of(base, Edit::Tuning(remedy))));
        let last_resorts =
            [Edit::ForZones(Goal::OutlastZone), Edit::ForZones(Goal::AcknowledgeInTwoZones), Edit::Flush];
        all.extend(last_resorts.into_iter().filter_map(|edit| Change::of(base, edit)));
        (Changes { all }, sound)
    }

    /// The changes that give the sound cluster.
    pub(crate) fn resets(&self) -> Set {
        self.matching(|change| !matches!(change.edits[..], [Edit::Tuning(_)]) && !change.is_last_resort())
    }

    pub(crate) fn matching(&self, test: impl Fn(&Change) -> bool) -> Set {
        (0..self.all.len()).filter(|at| test(&self.all[*at])).collect()
    }

    pub(crate) fn of_set<'c>(&'c self, set: &'c Set) -> impl Iterator<Item = &'c Change> + Clone {
        set.iter().map(|at| &self.all[*at])
    }
}

/// Drops the resets that conflict with the load, such as that of `static` beside `instances`. Returns the cluster with the others.
fn keep_valid(base: &Base, all: &mut Vec<Change>) -> Scenario {
    let (mut waiting, mut sound) = (std::mem::take(all), base.scenario.clone());
    while let Some((at, valid)) =
        waiting.iter().enumerate().find_map(|(at, next)| Some((at, Variant::of(base, all.iter().chain([next]))?)))
    {
        all.push(waiting.remove(at));
        sound = valid.scenario;
    }
    sound
}

/// The edits that are more than a value of one setting.
fn topology(base: &Base) -> Vec<Edit> {
    let Scenario { cluster, topics, .. } = &base.scenario;
    let kind = |topic: &Topic| (topic.replication, topic.min_insync);
    let kinds = BTreeSet::from_iter(topics.iter().filter(|topic| topic.replication < 3).map(kind));
    let replicas =
        kinds.into_iter().map(|own| Edit::Replicas((0..topics.len()).filter(|at| kind(&topics[*at]) == own).collect()));
    let weaknesses = BTreeSet::from_iter(weak_partitions(cluster, topics).iter().map(|one| one.weakness));
    let [[offsets, least], [transactions, transactions_least]] = Internal::BOTH.map(|own| own.replicas(cluster));
    let zones = BTreeSet::from_iter(&cluster.racks).len();
    let with_three =
        Cluster { controllers: cluster.controllers.max(3u32.saturating_sub(cluster.dedicated())), ..cluster.clone() };
    let is_in_one_zone = !with_three.racks_that_hold_the_quorum().is_empty();
    // However four voters are spread over three zones, one zone has half of them.
    let needs_voters = cluster.voters() < 3 || cluster.voters() == 4 && is_in_one_zone;
    let early =
        Vec::from_iter(groups(&base.scenario).filter(|(_, own)| own.commit == Commit::Before).map(|(at, _)| at));
    let others = [
        (offsets < 3 || least != 2 && base.draft.cluster.contains_key("offsets_min_insync"), Edit::OffsetsTopic),
        (transactions < 3 || transactions_least != 2, Edit::TransactionLog),
        (needs_voters, Edit::Controllers),
        ((1..3).contains(&zones) || is_in_one_zone && cluster.controllers > 0, Edit::SpreadBrokers),
        (is_in_one_zone && cluster.dedicated() > 0 && !needs_voters, Edit::SpreadControllers),
        (!cluster.ephemeral_brokers().is_empty(), Edit::Volumes),
        (!early.is_empty(), Edit::CommitAfter(early)),
    ];
    let others = others.into_iter().filter_map(|(applies, edit)| applies.then_some(edit));
    replicas.chain(weaknesses.into_iter().map(Edit::Reassign)).chain(others).collect()
}

impl Change {
    /// None if the edit changes nothing, as for `acks=-1`.
    fn of(base: &Base, edit: Edit) -> Option<Change> {
        let scenario = &base.scenario;
        let of_workload = |at: &usize| scenario.workloads[*at].topics().to_vec();
        let topics = match &edit {
            Edit::Replicas(all) => all.iter().map(|at| scenario.topics[*at].name.clone()).collect(),
            Edit::Reassign(weakness) if weakness.internal.is_none() => {
                let all = weak_partitions(&base.whole, &base.all_topics).into_iter();
                all.filter(|one| one.weakness == *weakness).map(|one| one.topic.to_owned()).collect()
            }
            Edit::CommitAfter(all) => all.iter().flat_map(of_workload).collect(),
            Edit::Setting(stated) => {
                let mut draft = base.draft.clone();
                stated.reset(&mut draft, scenario);
                let reset = draft.parse(&scenario.path).ok();
                if reset.as_ref() == Some(scenario) {
                    return None;
                }
                let pairs = || scenario.topics.iter().zip(reset.iter().flat_map(|reset| &reset.topics));
                BTreeSet::from_iter(stated.places.iter().flat_map(|place| match place {
                    Place::Cluster => {
                        pairs().filter(|(own, reset)| own != reset).map(|(own, _)| own.name.clone()).collect()
                    }
                    Place::Topic(at) => vec![scenario.topics[*at].name.clone()],
                    Place::Workload(at) => of_workload(at),
                }))
            }
            _ => BTreeSet::new(),
        };
        let (cause, why) = causes::describe(base, &edit, &topics);
        Some(Change { edits: vec![edit], cause, why, topics })
    }

    fn join(&mut self, other: Change) {
        self.edits.extend(other.edits);
        self.topics.extend(other.topics);
        if !self.why.contains(&other.why) {
            self.why += &format!("; {}", other.why);
        }
    }

    /// Whether it has these words, and concerns this topic.
    pub(crate) fn is(&self, cause: Cause, topic: &str) -> bool {
        self.cause == cause && (self.topics.is_empty() || self.topics.contains(topic))
    }

    /// Whether it costs so much that a remedy has it only if the sound settings that are possible do not help.
    pub(crate) fn is_last_resort(&self) -> bool {
        matches!(self.edits[..], [Edit::ForZones(_) | Edit::Flush])
    }

    /// Whether the user's platform allows it.
    pub(crate) fn is_possible(&self, base: &Base) -> bool {
        self.edits.iter().flat_map(|edit| edit.aspects(&base.scenario.cluster)).all(|aspect| base.may_change(aspect))
    }
}

impl Edit {
    pub(crate) fn is_of_clients(&self) -> bool {
        matches!(self, Edit::CommitAfter(_))
            || matches!(self, Edit::Setting(stated) if matches!(stated.places[0], Place::Workload(_)))
    }

    /// Whether it needs more brokers than the cluster has.
    pub(crate) fn adds_brokers(&self, cluster: &Cluster) -> bool {
        cluster.brokers < 3
            && match self {
                Edit::Replicas(_) | Edit::OffsetsTopic | Edit::TransactionLog | Edit::SpreadBrokers => true,
                Edit::Controllers => cluster.dedicated() == 0,
                _ => false,
            }
    }

    /// The parts of a deployment that it changes.
    pub(crate) fn aspects(&self, cluster: &Cluster) -> impl Iterator<Item = Aspect> {
        let own = match self {
            Edit::Setting(stated) => match stated.places[0] {
                Place::Cluster => (stated.name == BROKER_SESSION).then_some(Aspect::BrokerSession),
                Place::Topic(_) => Some(Aspect::Topics),
                Place::Workload(_) => stated.is_of_producers.then_some(Aspect::Producers),
            },
            Edit::Replicas(_) | Edit::Reassign(_) | Edit::ForZones(_) => Some(Aspect::Topics),
            Edit::Controllers | Edit::SpreadControllers => Some(Aspect::Controllers),
            Edit::SpreadBrokers => Some(Aspect::Racks),
            _ => None,
        };
        own.into_iter().chain(self.adds_brokers(cluster).then_some(Aspect::Brokers))
    }

    /// Whether it may move the harm of losing one zone to another zone.
    pub(crate) fn moves_between_zones(&self) -> bool {
        matches!(self, Edit::Controllers | Edit::ForZones(_) | Edit::SpreadBrokers | Edit::SpreadControllers)
    }

    /// Whether it raises a replication factor that Tribunal has lowered to the number of brokers.
    pub(crate) fn is_of_lowered_factor(&self, base: &Base) -> bool {
        let is_lowered = |own: Internal| base.chosen.in_force(own.settings()[0]).is_some();
        match self {
            Edit::Replicas(all) => {
                all.iter().any(|at| base.chosen.is_lowered(&base.scenario.topics[*at], base.whole.brokers))
            }
            Edit::OffsetsTopic => is_lowered(Internal::Offsets),
            Edit::TransactionLog => is_lowered(Internal::Transactions),
            _ => false,
        }
    }

    /// Kafka's names of the settings that it resets.
    pub(crate) fn names(&self, base: &Base) -> Vec<&str> {
        match self {
            _ if self.is_of_lowered_factor(base) => Vec::new(),
            Edit::Setting(stated) => vec![stated.shown_name(base)],
            Edit::Replicas(all) => {
                let is_own = all.iter().any(|at| base.draft.topics[*at].contains_key("replication"));
                vec![if is_own && !base.has_example_topic() {
                    "replication.factor"
                } else {
                    "default.replication.factor"
                }]
            }
            Edit::OffsetsTopic if Internal::Offsets.replicas(&base.scenario.cluster)[0] < 3 => vec![OFFSETS_REPLICAS],
            Edit::OffsetsTopic => vec![settings::MIN_INSYNC],
            Edit::TransactionLog => Internal::Transactions.settings().to_vec(),
            Edit::SpreadBrokers => vec!["broker.rack"],
            _ => Vec::new(),
        }
    }
}
