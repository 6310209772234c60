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
use tribunal_contract::{ConnId, Event, NodeId, SortedMap, SortedSet};
use tribunal_core::Broker;
use tribunal_language::{Action, Plan};
use tribunal_model::{Case, Names, Property, Violation};
use tribunal_oracles::examination::{Finding, answers, descriptions, files, memory, stored};
use tribunal_protocol::{Message, RequestBody, ResponseBody};

use crate::examination::answers::Replica;
use crate::examination::stored::{Folder, Stored};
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
    let (at, mut found) = (kernel.now(), SortedMap::new());
    let controller = kernel.observer().checks.invariants.truth().quorum_leader().map(|(_, node)| node);
    let altered = match kernel.machine(ADMIN) {
        Some(Node::Admin(admin)) => admin.altered().cloned(),
        _ => None,
    };
    for &node in brokers {
        let Some(broker) = serving(kernel, node) else { continue };
        let mut note = |property, partition: Option<TopicIdPartition>, finding: Finding| {
            let Err(wrong) = finding else { return };
            let place = partition.map_or_else(String::new, |id| format!("{}: ", names.of_partition(id)));
            let detail = format!("{place}{} {wrong}", names.of_node(node));
            found
                .entry(property)
                .or_insert(Violation { node: Some(node), ..Violation::new(property, partition, at, detail) });
        };
        let interval = broker.config().log.index_interval_bytes;
        let is_controller = only.is_none() && controller == Some(node) && broker.is_active_controller();
        let states = broker
            .image()
            .filter(|_| is_controller)
            .map(|image| descriptions::states(image, &kernel.observer().known.partitions));
        let remembered = RECENT.min(broker.config().producer_id_expiration.as_millis() as i64 - 1);
        let recent = kernel.clock(node).as_millis() - remembered;
        let clock_error = kernel.observer().checks.invariants.truth().age_error(None, at);
        let mut replicas = sample(broker, plan.seed);
        replicas.retain(|replica| only.is_none_or(|only| only.contains(&(node, replica.id))));
        replicas.retain(|_| !excuses(kernel, Property::FilesAgree, Case::Disk(node)));
        // A sync round closes its files when it is complete, also those that were removed meanwhile.
        let syncs = broker.replicas().is_some_and(|all| all.iter().any(|replica| replica.log.is_syncing()));
        if only.is_none() && !syncs && !excuses(kernel, Property::FilesAgree, Case::Disk(node)) {
            note(Property::FilesAgree, None, disk::leftovers(kernel.disk(node), &replicas));
        }
        let conn = ConnId { initiator: ADMIN, acceptor: node, lane: lanes::CLIENT, attempt: u32::MAX };
        kernel.ask(conn, Event::Up { conn, peer: ADMIN, inbound: true });
        for replica in replicas {
            let folder = disk::read(kernel.disk(node), &replica.dir);
            let id = Some(replica.id);
            match Stored::of(&folder) {
                Err(wrong) => note(Property::FilesAgree, id, Err(wrong)),
                Ok(None) => {}
                Ok(Some(stored)) => {
                    let own = serving(kernel, node).and_then(|broker| broker.replicas()?.get(replica.id));
                    if let Some(own) = own.filter(|_| kernel.observer().rules.is_some()) {
                        note(Property::FilesAgree, id, memory::compare(&own.log, &stored));
                    }
                    let ask = &mut |version, body| ask(kernel, conn, version, body);
                    note(Property::FilesAgree, id, files::indexes(&folder, &stored, interval));
                    note(Property::FilesAgree, id, files::sizes(&stored, max_message_bytes(plan, &replica.topic)));
                    // Our broker searches all segments for a time, so only its newest record can be hidden.
                    let wrong_lookup = answers::lookups(&replica, &stored, ask).err().map(|wrong| {
                        let is_newest = &|asked| asked == answers::MAX_TIMESTAMP;
                        (wrong, answers::lookups_unless(&replica, &stored, ask, is_newest).is_ok())
                    });
                    note(Property::AnswersAgree, id, answers::size(&replica, &stored, ask));
                    if let Err(wrong) = answers::producers(&replica, &stored, Some(recent), ask) {
                        // Without a time, only the producers that the broker still knows are compared.
                        let is_forgotten = answers::producers(&replica, &stored, None, ask).is_ok();
                        let surely_recent = Some(recent + clock_error.as_millis() as i64);
                        let by_clock = answers::producers(&replica, &stored, surely_recent, ask).ok();
                        let by_clock = by_clock.map(|()| Case::AgeError(None, clock_error));
                        let mut cases = [Case::ProducersIn(replica.id)].into_iter().chain(by_clock);
                        if !is_forgotten || !cases.any(|case| excuses(kernel, Property::AnswersAgree, case)) {
                            note(Property::AnswersAgree, id, Err(wrong));
                        }
                    }
                    if let Some((wrong, is_only_newest)) = wrong_lookup {
                        let undeleted = replica.readable.start..i64::MAX;
                        let case = answers::lookup_case(&replica, &stored, &undeleted, answers::MAX_TIMESTAMP);
                        if !is_only_newest || !excuses(kernel, Property::OffsetLookup, case) {
                            note(Property::OffsetLookup, id, Err(wrong));
                        }
                    }
                }
            }
        }
        if let Some(states) = states {
            let ask = &mut |version, body| ask(kernel, conn, version, body);
            note(Property::AnswersAgree, None, descriptions::partitions(&states, ask));
            let given = settings::of_topics(plan, altered.as_ref());
            note(Property::AnswersAgree, None, descriptions::settings(given, altered.is_some(), node, ask));
            note(Property::AnswersAgree, None, descriptions::quorum(plan.cluster.controller_ids(), node, ask));
        }
    }
    found.into_values().collect()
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
