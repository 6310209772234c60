//! The examination of the brokers after the final reads: their files are read, and they are asked what administrators ask.
//!
//! A wrong index or a forgotten producer harms a client only when its replica leads and the right request comes. Here every
//! replica is looked at. No time passes and nothing enters the trace, so an answer is compared with the files of that moment.
//!
//! | property | what is compared | file |
//! |---|---|---|
//! | `files-agree` | indexes with the batches of their segments; sizes of batches; files and handles that should be gone | `files.rs` |
//! | `files-agree` | with `protocol_rules`: the leader epochs and transactions in memory with the batches | `memory.rs` |
//! | `offset-lookup` | ListOffsets by time with the records | `answers.rs` |
//! | `answers-agree` | DescribeProducers and DescribeLogDirs with the batches | `answers.rs` |
//! | `answers-agree` | DescribeConfigs with the plan, DescribeTopicPartitions and DescribeQuorum with ground truth | `descriptions.rs` |
//!
//! These files are in `model/oracles/src/examination`.
//! With `protocol_rules`, a replica is also examined soon after it was recovered, truncated or cleaned.
//! `running.rs` makes these comparisons for brokers in other processes.

mod disk;
pub(crate) mod running;
mod settings;
#[cfg(test)]
mod tests;

use tribunal_common::{TopicIdPartition, lanes};
use tribunal_contract::{ConnId, Event, NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_core::Broker;
use tribunal_language::{Action, Plan};
use tribunal_model::{Case, Names, Property, Violation};
use tribunal_oracles::examination::answers::{self, Replica};
use tribunal_oracles::examination::stored::{Folder, Stored};
use tribunal_oracles::examination::{Finding, descriptions, files, memory};
use tribunal_protocol::{Message, RequestBody, ResponseBody};

use crate::ids::ADMIN;
use crate::kernel::SimKernel;
use crate::node::Node;
use crate::node::packet::Packet;

/// About so many replicas of a broker are examined, so that the cost does not grow with the partitions.
const SAMPLE: usize = 32;
/// Producers that have written within this time must be known, unless `producer.id.expiration.ms` is shorter. In milliseconds.
const RECENT: i64 = 3_600_000;

/// Examines the brokers that serve, or `only` some of their replicas. Returns the first violation of each property.
pub(crate) fn examine(
    kernel: &mut SimKernel,
    plan: &Plan,
    brokers: &[NodeId],
    only: Option<&SortedSet<(NodeId, TopicIdPartition)>>,
    names: &Names,
) -> Vec<Violation> {
    let controller = kernel.observer().checks.invariants.truth().quorum_leader().map(|(_, node)| node);
    let mut examination = Examination { at: kernel.now(), kernel, plan, names, found: SortedMap::new() };
    for &node in brokers {
        examination.examine_broker(node, only, only.is_none() && controller == Some(node));
    }
    examination.found.into_values().collect()
}

/// One examination of a run's brokers.
struct Examination<'e> {
    kernel: &'e mut SimKernel,
    plan: &'e Plan,
    names: &'e Names,
    at: Time,
    /// The first violation of each property.
    found: SortedMap<Property, Violation>,
}

/// The broker under examination.
struct Examined {
    node: NodeId,
    /// The connection on which it is asked.
    conn: ConnId,
    index_interval: u32,
    /// It must know the producers that have written since this time of its clock, in milliseconds.
    recent: i64,
    /// How far a moved clock may have falsified the age of a record.
    clock_error: Span,
}

impl Examination<'_> {
    /// Examines a sample of a broker's replicas, if it serves. `only` narrows the sample. With `describes_cluster`, an active
    /// controller is also asked about the whole cluster.
    fn examine_broker(
        &mut self,
        node: NodeId,
        only: Option<&SortedSet<(NodeId, TopicIdPartition)>>,
        describes_cluster: bool,
    ) {
        let Some(broker) = serving(self.kernel, node) else { return };
        let examined = self.examined(node, broker);
        let image = if describes_cluster && broker.is_active_controller() { broker.image() } else { None };
        let states = image.map(|image| descriptions::states(image, &self.kernel.observer().known.partitions));
        // The verdict counts each use of an excuse, so it is asked for each comparison that it may spare.
        let is_disk_excused = || excuses(self.kernel, Property::FilesAgree, Case::Disk(node));
        let mut replicas = sample(broker, self.plan.seed);
        replicas.retain(|replica| only.is_none_or(|only| only.contains(&(node, replica.id))));
        replicas.retain(|_| !is_disk_excused());
        // A sync round closes its files when it is complete, also those that were removed meanwhile.
        let is_syncing = broker.replicas().is_some_and(|all| all.iter().any(|replica| replica.log.is_syncing()));
        if only.is_none() && !is_syncing && !is_disk_excused() {
            self.note(node, Property::FilesAgree, None, disk::leftovers(self.kernel.disk(node), &replicas));
        }
        self.kernel.ask(examined.conn, Event::Up { conn: examined.conn, peer: ADMIN, inbound: true });
        for replica in &replicas {
            self.examine_replica(&examined, replica);
        }
        if let Some(states) = states {
            let partitions = descriptions::partitions(&states, &mut self.asking(&examined));
            self.note(node, Property::AnswersAgree, None, partitions);
            self.examine_settings_and_quorum(&examined);
        }
    }

    fn examined(&self, node: NodeId, broker: &Broker) -> Examined {
        let remembered = RECENT.min(broker.config().producer_id_expiration.as_millis() as i64 - 1);
        Examined {
            node,
            conn: ConnId { initiator: ADMIN, acceptor: node, lane: lanes::CLIENT, attempt: u32::MAX },
            index_interval: broker.config().log.index_interval_bytes,
            recent: self.kernel.clock(node).as_millis() - remembered,
            clock_error: self.kernel.observer().checks.invariants.truth().age_error(None, self.at),
        }
    }

    /// Reads the files of a replica, and compares them with each other, with the broker's memory and with its responses.
    fn examine_replica(&mut self, broker: &Examined, replica: &Replica) {
        let (node, id) = (broker.node, Some(replica.id));
        let (folder, segments) = disk::read(self.kernel.disk(node), &replica.dir);
        let stored = match Stored::of_files(&folder, segments) {
            Ok(Some(stored)) => stored,
            Ok(None) => return,
            Err(wrong) => return self.note(node, Property::FilesAgree, id, Err(wrong)),
        };
        if self.kernel.observer().rules.is_some()
            && let Some(in_memory) = serving(self.kernel, node).and_then(|broker| broker.replicas()?.get(replica.id))
        {
            self.note(node, Property::FilesAgree, id, memory::compare(&in_memory.log, &stored));
        }
        self.note(node, Property::FilesAgree, id, files::indexes(&folder, &stored, broker.index_interval));
        self.note(node, Property::FilesAgree, id, files::sizes(&stored, max_message_bytes(self.plan, &replica.topic)));
        self.examine_lookups(broker, replica, &stored);
        let size = answers::size(replica, &stored, &mut self.asking(broker));
        self.note(node, Property::AnswersAgree, id, size);
        self.examine_producers(broker, replica, &stored);
    }

    /// Compares a broker's offset lookups with a replica's files. Our broker searches all segments for a time, so only a
    /// wrong answer about the newest record can have an excuse.
    fn examine_lookups(&mut self, broker: &Examined, replica: &Replica, stored: &Stored) {
        let Err(wrong) = answers::lookups(replica, stored, &mut self.asking(broker)) else { return };
        let is_newest = &|asked| asked == answers::MAX_TIMESTAMP;
        let others_are_right = answers::lookups_unless(replica, stored, &mut self.asking(broker), is_newest).is_ok();
        let undeleted = replica.readable.start..i64::MAX;
        let case = answers::lookup_case(replica, stored, &undeleted, answers::MAX_TIMESTAMP);
        let is_excused = others_are_right && excuses(self.kernel, Property::OffsetLookup, case);
        if !is_excused {
            self.note(broker.node, Property::OffsetLookup, Some(replica.id), Err(wrong));
        }
    }

    /// Compares the producers that a broker describes with those in a replica's files. Having forgotten a recent producer
    /// can have an excuse, such as a moved clock. Describing one wrongly has none.
    fn examine_producers(&mut self, broker: &Examined, replica: &Replica, stored: &Stored) {
        let mut compare_since = |since| answers::producers(replica, stored, since, &mut self.asking(broker));
        let Err(wrong) = compare_since(Some(broker.recent)) else { return };
        // Without a time, only the producers that the broker still knows are compared.
        let has_only_forgotten = compare_since(None).is_ok();
        let surely_recent = broker.recent + broker.clock_error.as_millis() as i64;
        let clock_may_explain = compare_since(Some(surely_recent)).is_ok();
        let is_excuse = |case| excuses(self.kernel, Property::AnswersAgree, case);
        // Asking for an excuse counts as its use, so none is asked for a wrong description.
        let has_excuse = || {
            is_excuse(Case::ProducersIn(replica.id))
                || clock_may_explain && is_excuse(Case::AgeError(None, broker.clock_error))
        };
        if !(has_only_forgotten && has_excuse()) {
            self.note(broker.node, Property::AnswersAgree, Some(replica.id), Err(wrong));
        }
    }

    /// Compares the controller's descriptions of the topics' settings and of the quorum with the plan, and with what the
    /// admin has altered.
    fn examine_settings_and_quorum(&mut self, controller: &Examined) {
        let (node, plan) = (controller.node, self.plan);
        let altered = match self.kernel.machine(ADMIN) {
            Some(Node::Admin(admin)) => admin.altered().cloned(),
            _ => None,
        };
        let given = settings::of_topics(plan, altered.as_ref());
        let settings = descriptions::settings(given, altered.is_some(), node, &mut self.asking(controller));
        self.note(node, Property::AnswersAgree, None, settings);
        let quorum = descriptions::quorum(plan.cluster.controller_ids(), node, &mut self.asking(controller));
        self.note(node, Property::AnswersAgree, None, quorum);
    }

    /// A function that gives a broker a request with its version, and returns the response.
    fn asking(&mut self, broker: &Examined) -> impl FnMut(i16, RequestBody) -> Option<ResponseBody> {
        move |version, body| ask(self.kernel, broker.conn, version, body)
    }

    /// Keeps what a comparison has found wrong, unless the property has a violation already.
    fn note(&mut self, node: NodeId, property: Property, partition: Option<TopicIdPartition>, finding: Finding) {
        let Err(wrong) = finding else { return };
        let place = partition.map_or_else(String::new, |id| format!("{}: ", self.names.of_partition(id)));
        let detail = format!("{place}{} {wrong}", self.names.of_node(node));
        let violation = Violation { node: Some(node), ..Violation::new(property, partition, self.at, detail) };
        self.found.entry(property).or_insert(violation);
    }
}

fn excuses(kernel: &SimKernel, property: Property, case: Case<'_>) -> bool {
    kernel.observer().checks.invariants.truth().excuses_during(property, case, kernel.now()..=kernel.now())
}

/// The highest `max.message.bytes` that the plan gives a topic, if it has one from the start.
fn max_message_bytes(plan: &Plan, name: &str) -> Option<u64> {
    let first = plan.topics.iter().find(|topic| topic.name == name)?.max_message_bytes?;
    let later = plan.faults.iter().filter_map(|fault| match &fault.action {
        Action::AlterTopic(alter) if alter.topic == name => alter.max_message_bytes,
        _ => None,
    });
    later.chain([first]).max()
}

fn serving(kernel: &SimKernel, node: NodeId) -> Option<&Broker> {
    let Node::Broker(broker) = kernel.machine(node)? else { return None };
    let replicas = broker.replicas()?;
    (kernel.calm_since(&[node]).is_some() && !replicas.is_offline() && !replicas.is_closing()).then_some(broker)
}

/// The replicas of a broker that the seed chooses; all of them if they are few.
fn sample(broker: &Broker, seed: u64) -> Vec<Replica> {
    let all = || broker.replicas().into_iter().flat_map(|replicas| replicas.iter());
    let step = all().count().div_ceil(SAMPLE).max(1);
    let chosen = all().skip((seed % step as u64) as usize).step_by(step);
    chosen.map(Replica::of).collect()
}

pub(crate) fn ask(kernel: &mut SimKernel, conn: ConnId, version: i16, body: RequestBody) -> Option<ResponseBody> {
    let msg = Packet(Box::new(Message::Request { version, body }));
    match *kernel.ask(conn, Event::Msg { conn, peer: ADMIN, msg })?.0 {
        Message::Response { body, .. } => Some(body),
        Message::Request { .. } => None,
    }
}
