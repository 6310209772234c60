//! The words for a cause that an experiment has found. A setting without words of its own is named with its value.

use std::collections::BTreeSet;

use serde::Serialize;
use tribunal_explain::remedy::Remedy;
use tribunal_language::Topic;
use tribunal_reports::words::{count, list};

use crate::base::Base;
use crate::changes::{Edit, Goal};
use crate::placement::{Flaw, Internal, WeakPartition, Weakness, weak_partitions, zones};
use crate::settings::{BROKER_SESSION, MIN_INSYNC, Stated};

/// Of two risks with the same harm, the earlier cause ranks first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Cause {
    EphemeralStorage,
    OneBroker,
    OneReplica,
    WeakAcks,
    UncleanElections,
    MinInsyncOne,
    NoSpareReplica,
    /// A partition has fewer replicas than others of its topic.
    FewerReplicas,
    FewControllers,
    QuorumInOneZone,
    ReplicasInOneZone,
    OffsetsTopic,
    TransactionLog,
    EarlyCommit,
    LatestReset,
    FewRetries,
    NoIdempotence,
    LongBrokerSession,
    LongRequestTimeout,
    /// Any other setting.
    Setting,
    /// A failover takes longer than an objective allows, even in the sound cluster.
    Timeouts,
    Unknown,
    NotSimulated,
    IsolatedLeader,
    StalledLeader,
    TwoBrokersAway,
}

impl Cause {
    /// Whether the sound cluster stops in the same way.
    pub(crate) fn is_by_design(self) -> bool {
        matches!(self, Cause::IsolatedLeader | Cause::StalledLeader | Cause::TwoBrokersAway)
    }

    /// The words for a harm that no difference from the sound cluster explains.
    pub(crate) fn shared_text(self) -> &'static str {
        match self {
            Cause::LatestReset => "a group without a valid offset goes to the end (auto.offset.reset=latest)",
            Cause::Timeouts => "clients wait for longer than your objective allows",
            Cause::IsolatedLeader => Remedy::MetadataAge.cause(),
            Cause::StalledLeader => "a broker with a stalled disk still sends heartbeats, so it stays the leader",
            Cause::TwoBrokersAway => "without two brokers, too few replicas or controllers are left",
            _ => "no setting explains it; the row's report has the events",
        }
    }
}

/// What the user's cluster has where an edit would change it. `topics` are those that the edit concerns.
pub(crate) fn describe(base: &Base, edit: &Edit, topics: &BTreeSet<String>) -> (Cause, String) {
    let (cluster, voter) = (&base.scenario.cluster, base.voter());
    let topics = Vec::from_iter(base.scenario.topics.iter().filter(|topic| topics.contains(&topic.name)));
    let is_minimum = matches!(edit, Edit::Setting(stated) if stated.name == MIN_INSYNC);
    let zone = cluster.racks_that_hold_the_quorum().into_iter().next().filter(|_| cluster.voters() > 2);
    match (edit, zone) {
        _ if cluster.brokers == 1
            && (edit.adds_brokers(cluster)
                || is_minimum
                || matches!(edit, Edit::Controllers) && !base.has_zookeeper()) =>
        {
            (Cause::OneBroker, "the cluster has one broker".to_owned())
        }
        (Edit::Setting(stated), _) => of_setting(base, stated, &topics),
        (Edit::Replicas(_), _) => {
            let replicas = topics[0].replication;
            let setting = match base.has_example_topic() {
                _ if edit.is_of_lowered_factor(base) => format!("the cluster has {}", count(replicas.into(), "broker")),
                true => format!("default.replication.factor={replicas}"),
                false => format!("replication factor {replicas}"),
            };
            match (topics[0].replication, topics[0].min_insync) {
                (1, _) => (Cause::OneReplica, format!("a partition has one replica ({setting})")),
                (_, 1) => (Cause::Setting, format!("a partition has only two replicas ({setting})")),
                _ => no_spare(topics[0]),
            }
        }
        (Edit::Reassign(weakness), _) => weak_lists(base, *weakness),
        (Edit::OffsetsTopic, _) => internal(base, Internal::Offsets),
        (Edit::TransactionLog, _) => internal(base, Internal::Transactions),
        (Edit::SpreadBrokers, _) if zone.is_none() || cluster.controllers == 0 => {
            (Cause::ReplicasInOneZone, "one zone holds too many replicas or controllers (broker.rack)".to_owned())
        }
        (Edit::Controllers | Edit::SpreadBrokers | Edit::SpreadControllers, Some((zone, held))) => {
            (Cause::QuorumInOneZone, format!("{held} of {} controllers are in zone {zone}", cluster.voters()))
        }
        (Edit::Controllers | Edit::SpreadBrokers | Edit::SpreadControllers, None) => match cluster.voters() {
            1 => (Cause::FewControllers, format!("no leader is elected while the only {voter} is away")),
            voters => (
                Cause::FewControllers,
                format!("a quorum of {} elects no leader while one is away", count(voters.into(), voter)),
            ),
        },
        (Edit::Volumes, _) => {
            (Cause::EphemeralStorage, "the brokers' storage is ephemeral, so a replaced pod starts empty".to_owned())
        }
        (Edit::CommitAfter(_), _) => (Cause::EarlyCommit, Remedy::CommitAfterProcessing.cause().to_owned()),
        (Edit::Tuning(remedy), _) => (Cause::Timeouts, remedy.cause().to_owned()),
        (Edit::ForZones(_) | Edit::Flush, _) => (Cause::Setting, Remedy::SpreadBrokers.cause().to_owned()),
    }
}

fn of_setting(base: &Base, stated: &Stated, topics: &[&Topic]) -> (Cause, String) {
    let (name, is_above) = (stated.shown_name(base), stated.is_above_sound());
    let (cause, words) = match (stated.name.as_str(), stated.value.as_str()) {
        ("acks", "0") => return (Cause::WeakAcks, Remedy::AcksAllForNone.cause().to_owned()),
        ("acks", "1") => return (Cause::WeakAcks, Remedy::AcksAllForLeader.cause().to_owned()),
        (MIN_INSYNC, _) if topics.is_empty() => return internal(base, Internal::Offsets),
        (MIN_INSYNC, "1") => (Cause::MinInsyncOne, "a leader may acknowledge alone"),
        (MIN_INSYNC, _)
            if let Some(topic) = topics.iter().find(|own| (2..=own.min_insync).contains(&own.replication)) =>
        {
            return no_spare(topic);
        }
        ("unclean.leader.election.enable", _) => (Cause::UncleanElections, "a replica that is out of sync may lead"),
        ("retries" | "delivery.timeout.ms", _) if !is_above => {
            (Cause::FewRetries, "the producer gives up before a failover ends")
        }
        ("enable.idempotence", _) => (Cause::NoIdempotence, Remedy::Idempotence.cause()),
        ("max.in.flight.requests.per.connection", _) if is_above => (Cause::NoIdempotence, Remedy::Idempotence.cause()),
        (BROKER_SESSION, _) if is_above => (Cause::LongBrokerSession, Remedy::BrokerSession.cause()),
        ("request.timeout.ms", _) if is_above && stated.is_of_clients() => {
            (Cause::LongRequestTimeout, Remedy::RequestTimeout.cause())
        }
        (_, value) => {
            let sound = stated.sound.map_or(String::new(), |sound| format!(", instead of {sound}"));
            return (Cause::Setting, format!("{name}={value} {}{sound}", base.whose(name, &stated.places)));
        }
    };
    (cause, format!("{words} ({name}={})", stated.value))
}

fn no_spare(Topic { replication, min_insync, .. }: &Topic) -> (Cause, String) {
    let left = replication - 1;
    (
        Cause::NoSpareReplica,
        format!("a partition keeps {left} of {replication} replicas, below {MIN_INSYNC}={min_insync}"),
    )
}

impl Internal {
    fn cause(self) -> Cause {
        match self {
            Internal::Offsets => Cause::OffsetsTopic,
            Internal::Transactions => Cause::TransactionLog,
        }
    }
}

fn internal(base: &Base, internal: Internal) -> (Cause, String) {
    let (cluster, topic, [factor, minimum]) = (&base.scenario.cluster, internal.name(), internal.settings());
    let [replicas, least] = internal.replicas(cluster);
    let reason = match cluster.replicas_of(topic) {
        Some(_) if base.whole.broker_settings().get(factor) != Some(replicas) => "by its replica lists".to_owned(),
        None if base.chosen.in_force(factor).is_some() => {
            format!("the cluster has {}", count(replicas.into(), "broker"))
        }
        _ => format!("{factor}={replicas}"),
    };
    let why = base.chosen.why_missing(internal, cluster.brokers).unwrap_or_else(|| match replicas {
        1 => format!("{topic} has 1 replica ({reason})"),
        _ => format!("{topic} has {replicas} replicas and needs {least} ({reason}, {minimum}={least})"),
    });
    (internal.cause(), why)
}

/// The user's partitions with a weakness, also those that a large cluster leaves out, and their names.
fn partitions_with(base: &Base, weakness: Weakness) -> (Vec<WeakPartition<'_>>, String) {
    let mut all = weak_partitions(&base.whole, &base.all_topics);
    all.retain(|one| one.weakness == weakness);
    let names = list(all.iter().map(|one| format!("{}/{}", one.topic, one.index)));
    (all, names)
}

fn weak_lists(base: &Base, weakness: Weakness) -> (Cause, String) {
    let ((all, names), Weakness { replicas, least, .. }) = (partitions_with(base, weakness), weakness);
    let [has, needs] = if all.len() == 1 { ["has", "needs"] } else { ["have", "need"] };
    let (cause, words) = match weakness.flaw {
        Flaw::Short if replicas == 1 => (Cause::OneReplica, "one replica".to_owned()),
        Flaw::Short => (Cause::FewerReplicas, format!("only {replicas} replicas and {needs} {least}")),
        Flaw::InOneZone(held) => {
            let fullest = BTreeSet::from_iter(all.iter().map(|one| zones(&base.whole, one.list)[0].1));
            let zone = fullest.first().filter(|_| fullest.len() == 1);
            let zone = zone.map_or("one zone".to_owned(), |zone| format!("zone {zone}"));
            (Cause::ReplicasInOneZone, format!("{held} of {replicas} replicas in {zone}"))
        }
    };
    (weakness.internal.map_or(cause, Internal::cause), format!("{names} {has} {words}"))
}

/// The step of a remedy that repairs a weakness.
pub(crate) fn reassignment(base: &Base, weakness: Weakness) -> String {
    let (_, names) = partitions_with(base, weakness);
    match weakness.flaw {
        Flaw::Short => format!("a reassignment that gives {names} as many replicas as the other partitions"),
        Flaw::InOneZone(_) => format!("a reassignment that spreads the replicas of {names} over the zones"),
    }
}

/// What an edit costs, whether or not a run shows that.
pub(crate) fn cost(base: &Base, edit: &Edit) -> Option<&'static str> {
    let remedy = match edit {
        Edit::Setting(stated) => match (stated.name.as_str(), stated.is_above_sound()) {
            ("acks", _) => Remedy::AcksAllForLeader,
            ("unclean.leader.election.enable", _) => Remedy::CleanElections,
            (MIN_INSYNC, false) => Remedy::RaiseMinInsync,
            (MIN_INSYNC, true) => Remedy::LowerMinInsync,
            (BROKER_SESSION, true) => Remedy::BrokerSession,
            ("replica.lag.time.max.ms", true) => Remedy::ReplicaLag,
            ("request.timeout.ms", true) if stated.is_of_clients() => Remedy::RequestTimeout,
            _ => return None,
        },
        Edit::Replicas(_) | Edit::ForZones(Goal::OutlastZone) => Remedy::MoreReplicas,
        Edit::Reassign(_) => return Some("a reassignment copies each partition to its new brokers"),
        Edit::ForZones(Goal::AcknowledgeInTwoZones) => return Some("with two zones, writes stop while either is away"),
        Edit::OffsetsTopic => Remedy::OffsetsReplicas,
        Edit::TransactionLog => Remedy::TransactionReplicas,
        Edit::Controllers if base.has_zookeeper() => return None,
        Edit::Controllers => Remedy::MoreControllers,
        Edit::SpreadBrokers => Remedy::SpreadBrokers,
        Edit::SpreadControllers => Remedy::SpreadControllers,
        Edit::Flush => Remedy::Flush,
        Edit::Volumes => Remedy::PersistentStorage,
        Edit::CommitAfter(_) => Remedy::CommitAfterProcessing,
        Edit::Tuning(remedy) => *remedy,
    };
    remedy.cost()
}
