//! What a remedy changes in a scenario.

use tribunal_common::FlushPolicy;
use tribunal_contract::Span;
use tribunal_language::{Acks, Aspect, Cluster, From, Group, Plan, Producer, Protocol, Topic, Workload};
use tribunal_reports::words::list;

use super::Remedy;

const MIN_INSYNC: &str = "min.insync.replicas";

/// A table of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// `[cluster]`.
    Cluster,
    /// The topic at this index.
    Topic(usize),
    /// The workload at this index.
    Workload(usize),
}

/// One value for one key.
#[derive(Clone, Debug)]
pub struct Change {
    /// The tables that get it.
    pub places: Vec<Place>,
    /// The key.
    pub key: &'static str,
    /// The value, in TOML.
    pub value: String,
    /// The change in Kafka's terms, without its places.
    pub text: String,
    /// The broker setting from which these tables inherit the key, unless they have their own.
    pub inherits: Option<&'static str>,
}

/// How far a remedy shortens a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shorten {
    /// To this fraction.
    DividedBy(u64),
    /// To Kafka's default if it is longer, and else to a value that is common where failovers must be quick.
    ToUsual,
}

/// The tables that a remedy looks at.
#[derive(Clone, Copy)]
pub struct Setup<'s> {
    /// The cluster.
    pub cluster: &'s Cluster,
    /// The topics.
    pub topics: &'s [Topic],
    /// The workloads.
    pub workloads: &'s [Workload],
    /// Whether a topic and its producers may be changed.
    pub concerns: &'s dyn Fn(&str) -> bool,
}

impl std::fmt::Debug for Setup<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Setup").field("cluster", self.cluster).finish_non_exhaustive()
    }
}

fn change(places: Vec<Place>, key: &'static str, value: impl ToString, text: impl Into<String>) -> Change {
    Change { places, key, value: value.to_string(), text: text.into(), inherits: None }
}

fn inherited(places: Vec<Place>, key: &'static str, name: &'static str, value: &str) -> Change {
    Change { inherits: Some(name), ..change(places, key, value, format!("{name}={value}")) }
}

fn cluster_if(applies: bool) -> Vec<Place> {
    Vec::from_iter(applies.then_some(Place::Cluster))
}

impl Setup<'_> {
    /// Empty if the remedy is in place, is a change of a program, or changes the shape of the cluster, which only a drill does.
    pub fn changes(&self, remedy: Remedy, shorten: Shorten) -> Vec<Change> {
        let cluster = self.cluster;
        let mut all = match remedy {
            Remedy::AcksAllForNone | Remedy::AcksAllForLeader => {
                let weak = if remedy == Remedy::AcksAllForNone { Acks::None } else { Acks::Leader };
                vec![change(self.producers(|own| own.acks == weak), "acks", "\"all\"", "acks=all")]
            }
            Remedy::EarliestReset => vec![change(
                self.groups(|own| own.from != From::Earliest),
                "from",
                "\"earliest\"",
                "auto.offset.reset=earliest",
            )],
            Remedy::CleanElections => {
                let unclean = self.topics(|topic| topic.unclean_election);
                vec![inherited(unclean, "unclean_election", "unclean.leader.election.enable", "false")]
            }
            Remedy::RaiseMinInsync => {
                let low = self.topics(|topic| topic.min_insync < 2 && topic.replication > 2);
                // On the brokers it would take the spare replica from a topic with fewer replicas.
                let suits_all =
                    self.topics.iter().all(|topic| topic.replication > 2) && cluster.offsets_replicas()[0] > 2;
                vec![Change {
                    inherits: suits_all.then_some(MIN_INSYNC),
                    ..inherited(low, "min_insync", MIN_INSYNC, "2")
                }]
            }
            Remedy::LowerMinInsync => {
                vec![inherited(self.topics(|topic| topic.min_insync > 2), "min_insync", MIN_INSYNC, "2")]
            }
            Remedy::OffsetsMinInsync => {
                let [replicas, least] = cluster.offsets_replicas();
                vec![inherited(cluster_if(replicas > 2 && least != 2), "offsets_min_insync", MIN_INSYNC, "2")]
            }
            Remedy::ThreeReplicas => {
                vec![change(self.topics(|topic| topic.replication < 3), "replication", 3, "replication factor 3")]
            }
            Remedy::Flush => {
                let unflushed = self.topics(|topic| topic.flush.unwrap_or(cluster.flush) != FlushPolicy::EveryWrite);
                vec![change(unflushed, "flush", "\"every-write\"", "flush.messages=1")]
            }
            _ => self.timeouts(remedy, shorten),
        };
        all.retain(|change| !change.places.is_empty());
        all
    }

    fn may_change(&self, aspect: Aspect) -> bool {
        self.cluster.deployment.as_ref().is_none_or(|known| !known.unchangeable.contains(&aspect))
    }

    fn topics(&self, applies: impl Fn(&Topic) -> bool) -> Vec<Place> {
        let all = self.topics.iter().enumerate().filter(|_| self.may_change(Aspect::Topics));
        all.filter(|(_, topic)| (self.concerns)(&topic.name) && applies(topic))
            .map(|(at, _)| Place::Topic(at))
            .collect()
    }

    fn producers(&self, applies: impl Fn(&Producer) -> bool) -> Vec<Place> {
        let all = self.workloads.iter().enumerate().filter(|_| self.may_change(Aspect::Producers));
        let fits =
            |one: &Workload| matches!(one, Workload::Producer(own) if (self.concerns)(&own.topic) && applies(own));
        all.filter(|(_, one)| fits(one)).map(|(at, _)| Place::Workload(at)).collect()
    }

    fn groups(&self, applies: impl Fn(&Group) -> bool) -> Vec<Place> {
        let all =
            self.workloads.iter().enumerate().filter(|(_, one)| matches!(one, Workload::Group(own) if applies(own)));
        all.map(|(at, _)| Place::Workload(at)).collect()
    }

    fn timeouts(&self, remedy: Remedy, shorten: Shorten) -> Vec<Change> {
        // Kafka's default and the usual short value, in seconds.
        let (key, name, [default, short]) = match remedy {
            Remedy::BrokerSession => ("session_timeout", "broker.session.timeout.ms", [9, 6]),
            Remedy::GroupSession => ("session_timeout", "session.timeout.ms", [45, 10]),
            Remedy::GroupHeartbeat => ("heartbeat_interval", "heartbeat.interval.ms", [3, 1]),
            Remedy::MetadataAge => ("metadata_max_age", "metadata.max.age.ms", [300, 5]),
            Remedy::ReplicaLag => ("replica_lag", "replica.lag.time.max.ms", [30, 10]),
            Remedy::RequestTimeout => ("request_timeout", "request.timeout.ms", [30, 10]),
            _ => return Vec::new(),
        };
        let mut all: Vec<Change> = Vec::new();
        for (place, [now, least]) in self.present_timeouts(remedy) {
            let seconds = match shorten {
                Shorten::DividedBy(divisor) => now.as_millis() / divisor / 1_000,
                Shorten::ToUsual if now > Span::from_secs(default) => default,
                Shorten::ToUsual => short,
            };
            let shorter = Span::from_secs(seconds).max(least);
            let value = format!("\"{shorter:?}\"");
            match all.iter_mut().find(|known| known.value == value) {
                _ if shorter >= now => {}
                Some(known) => known.places.push(place),
                None => all.push(change(vec![place], key, value, format!("{name}={}", shorter.as_millis()))),
            }
        }
        all
    }

    /// Each table that has the timeout, with its value and the least that the table's other keys allow.
    fn present_timeouts(&self, remedy: Remedy) -> Vec<(Place, [Span; 2])> {
        let (cluster, second) = (self.cluster, Span::from_secs(1));
        let age = |given: Option<Span>| [given.unwrap_or(Span::from_secs(300)), second];
        // A session needs room for two heartbeats.
        let of_cluster = match remedy {
            Remedy::BrokerSession if self.may_change(Aspect::BrokerSession) => {
                Some([cluster.session_timeout, cluster.heartbeat_interval.times(2)])
            }
            Remedy::ReplicaLag => Some([cluster.replica_lag, cluster.replica_fetch_wait.times(2)]),
            _ => None,
        };
        let of_clients = self.workloads.iter().enumerate().filter_map(|(at, workload)| {
            let spans = match (remedy, workload) {
                (_, Workload::Producer(_)) if !self.may_change(Aspect::Producers) => return None,
                (Remedy::GroupSession, Workload::Group(own)) => [own.session_timeout, own.heartbeat_interval.times(2)],
                (Remedy::GroupHeartbeat, Workload::Group(own)) if own.protocol == Protocol::Classic => {
                    [own.heartbeat_interval, second]
                }
                (Remedy::MetadataAge, Workload::Consumer(own)) => age(own.metadata_max_age),
                (Remedy::MetadataAge, Workload::Group(own)) => age(Some(own.metadata_max_age)),
                (Remedy::MetadataAge, Workload::Producer(own)) => age(own.metadata_max_age),
                (Remedy::RequestTimeout, Workload::Consumer(own)) => [own.request_timeout, own.fetch_max_wait + second],
                (Remedy::RequestTimeout, Workload::Group(own)) => [own.request_timeout, own.fetch_max_wait + second],
                (Remedy::RequestTimeout, Workload::Producer(own)) => [own.request_timeout, second],
                _ => return None,
            };
            Some((Place::Workload(at), spans))
        });
        of_cluster.map(|spans| (Place::Cluster, spans)).into_iter().chain(of_clients).collect()
    }

    /// The topics or the kind of clients that a change is made in. `None` for the cluster.
    pub fn whose(&self, change: &Change) -> Option<String> {
        let mut names = Vec::new();
        for place in &change.places {
            let name = match *place {
                Place::Topic(at) => self.topics[at].name.as_str(),
                Place::Workload(at) => match self.workloads[at] {
                    Workload::Producer(_) => "producers",
                    Workload::Group(_) => "groups",
                    Workload::Consumer(_) | Workload::Registry(_) => "consumers",
                },
                Place::Cluster => return None,
            };
            names.extend((!names.contains(&name)).then_some(name));
        }
        Some(list(names))
    }
}

impl Change {
    /// An error says why a key does not take the value.
    pub(super) fn apply(&self, plan: &mut Plan) -> Result<(), tribunal_language::InvalidValue> {
        let (key, value) = (self.key, &self.value);
        self.places.iter().try_for_each(|place| match *place {
            Place::Cluster => plan.cluster.set_key(key, value),
            Place::Topic(at) => plan.topics[at].set_key(key, value),
            Place::Workload(at) => match &mut plan.workloads[at] {
                Workload::Consumer(own) => own.set_key(key, value),
                Workload::Group(own) => own.set_key(key, value),
                Workload::Producer(own) => own.set_key(key, value),
                Workload::Registry(_) => Ok(()),
            },
        })
    }
}
