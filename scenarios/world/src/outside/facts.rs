//! What a run learns from the brokers and programs outside its kernel.

use std::collections::{BTreeMap, BTreeSet};
use std::task::Waker;

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::{NodeId, Time};
use tribunal_explain::evidence::LibraryMessages;
use tribunal_model::libraries::Outage;
use tribunal_model::{AppEvent, ExcuseUses, Names, Property};
use tribunal_protocol::{Str, Uuid};

use crate::apps::calls::ClientCall;
use crate::apps::client_errors::SeenError;
use crate::outside::LibraryIncident;

/// What a cluster has seen of a broker.
#[derive(Debug)]
pub enum News {
    /// Something that its responses show.
    Observed(Obs),
    /// It has acknowledged records to a client.
    Acknowledged {
        /// Their partition.
        partition: TopicIdPartition,
        /// Their offsets.
        offsets: std::ops::Range<i64>,
        /// Whether the request had `acks=all`.
        all: bool,
    },
    /// A topic has this name.
    Named(Uuid, Str),
    /// Its process has started. Only brokers that report their internals say so.
    Started {
        /// Whether its disk has no metadata.
        is_new: bool,
    },
    /// Its process has made its last observation. Only brokers that report their internals say so.
    Ended {
        /// Whether unsynced data may be gone.
        power_lost: bool,
    },
    /// Its process has ended by itself.
    Exited,
}

/// The offsets of a partition, as its leader last gave them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Offsets {
    /// The log start offset.
    pub start: i64,
    /// The last stable offset.
    pub stable: i64,
    /// The high watermark.
    pub high_watermark: i64,
    /// The log end offset.
    pub end: i64,
    /// The time at which they were asked for.
    pub asked: Time,
}

/// What a run and its cluster tell each other.
#[derive(Debug, Default)]
pub struct Facts {
    /// The brokers whose present process has served a request.
    pub serving: BTreeSet<NodeId>,
    /// The number of each broker's processes that have served.
    pub epochs: BTreeMap<NodeId, i64>,
    /// The newest quorum epoch, and its leader.
    pub controller: Option<(i32, NodeId)>,
    /// The voters that this leader last listed.
    pub voters: BTreeSet<NodeId>,
    /// The number of the changes of voters, feature levels and group settings that Kafka has not confirmed yet.
    pub pending_changes: usize,
    /// A sentence for each that it has refused.
    pub refused_changes: Vec<String>,
    /// The topics that exist.
    pub topics: BTreeMap<Str, Uuid>,
    /// The offsets of the partitions that have a leader.
    pub offsets: BTreeMap<TopicIdPartition, Offsets>,
    /// The transactional ids that clients have used.
    pub transactional: BTreeSet<Str>,
    /// Whether the brokers serve the topics of the plan before the run starts.
    pub is_prepared: bool,
    /// Whether the run waits for `offsets`.
    pub wants_offsets: bool,
    /// What the run has not heard yet, with causes before their effects.
    pub news: Vec<(NodeId, News)>,
    /// The violations that the cluster has found itself.
    pub findings: Vec<(Property, Option<TopicIdPartition>, String)>,
    /// A broker that has ended by itself twice, and has not served in between.
    pub cannot_start: Option<NodeId>,
    /// The cases that its checks have excused since the run last asked.
    pub excused: ExcuseUses,
    /// The properties that only the cluster checks, each with its number of cases and what those are.
    pub checked: BTreeMap<Property, (u64, &'static str)>,
    /// The settings that faults have written into each broker's `server.properties`.
    pub properties: BTreeMap<NodeId, BTreeMap<String, String>>,
    /// Notes for the verdict.
    pub notes: Vec<String>,
    /// The names of the run's nodes. `None` until the workload begins.
    pub names: Option<Names>,
    /// What `RealCluster::now` showed when the workload began.
    pub zero: Time,
    /// The nodes of a user's clients: [`FOREIGN`](crate::ids::FOREIGN), and each `client.id` that a fault names.
    pub guests: BTreeMap<String, NodeId>,
    /// The nodes of the workloads whose requests faults can select.
    pub clients: BTreeSet<NodeId>,
    /// The nodes of the clients that have a driver.
    pub driven: Vec<NodeId>,
    /// What the cluster offers them now, if brokers are stopped and nothing else is wrong.
    pub outage: Option<Outage>,
    /// The producers whose library promises no order.
    pub unordered: Vec<NodeId>,
    /// The calls of the driven client whose step is under way.
    pub calls: Vec<ClientCall>,
    /// The errors that its library has reported in that step.
    pub errors: Vec<SeenError>,
    /// The first messages of the library's errors that have no Kafka error code.
    pub library_messages: LibraryMessages,
    /// What its application has reported in that step.
    pub events: Vec<AppEvent>,
    /// The replaced clients and the long calls of all libraries.
    pub incidents: Vec<LibraryIncident>,
    /// The topics that each polled broker listed when it last served.
    pub listed: BTreeMap<NodeId, BTreeSet<Uuid>>,
    /// The names of the topics that a client has asked such brokers to delete.
    pub deleted: BTreeSet<Str>,
    /// Wakes the run.
    pub waker: Option<Waker>,
}

impl Facts {
    /// Wakes the run.
    pub fn wake(&self) {
        self.waker.iter().for_each(Waker::wake_by_ref);
    }

    /// Tells the run what was seen of a node.
    pub fn tell(&mut self, node: NodeId, news: News) {
        self.news.push((node, news));
        self.wake();
    }

    /// The name of a topic that exists.
    pub fn topic_name(&self, id: Uuid) -> Option<Str> {
        self.topics.iter().find(|(_, known)| **known == id).map(|(name, _)| name.clone())
    }

    /// A partition as a message names it: by the name of its topic, or without one by its id.
    pub fn partition(&self, name: &Str, id: Uuid, partition: i32) -> Option<TopicIdPartition> {
        Some(TopicIdPartition { topic: if name.is_empty() { id } else { *self.topics.get(name)? }, partition })
    }
}
