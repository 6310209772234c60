//! The world's side of service during faults: who runs and who reaches whom, the bounds that follow from the
//! cluster's timeouts, and what clients and topics were promised.

use std::collections::BTreeMap;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::internal::{
    Acks, Action, After, Cluster, From, Group, Isolation, Partitioner, Plan, Producer, Topic, Workload,
};
use tribunal_model::{Begin, Kept, Limits, Promises, Scene, Service, TopicFacts};
use tribunal_protocol::{Str, Uuid};

use crate::build;
use crate::faults::SimKernel;
use crate::node::Node;
use crate::phases::ClientNodes;

/// The interval at which the cluster's service is judged.
pub(crate) const LOOK: Span = Span::from_millis(200);

/// The kernel's knowledge of nodes and links.
pub(crate) struct World<'k>(pub(crate) &'k SimKernel);

impl Scene for World<'_> {
    fn calm_since(&self, nodes: &[NodeId]) -> Option<Time> {
        let clients = &self.0.observer().clients;
        if nodes.iter().all(|node| clients.process(*node) == *node) {
            return self.0.free_of_faults_since(nodes);
        }
        let mut nodes: Vec<NodeId> = nodes.iter().map(|node| clients.process(*node)).collect();
        nodes.sort_unstable();
        nodes.dedup();
        self.0.free_of_faults_since(&nodes)
    }

    fn process_of(&self, client: NodeId) -> NodeId {
        self.0.observer().clients.process(client)
    }

    fn silent_since(&self, from: NodeId, to: NodeId) -> Option<Time> {
        self.0.silent_since(from, to)
    }

    fn is_harmed(&self, node: NodeId) -> bool {
        self.0.is_harmed(node)
    }

    fn has_failed_since(&self, node: NodeId, since: Time) -> bool {
        self.0.has_failed_since(node, since)
    }

    fn told_at(&self, node: NodeId) -> Option<Time> {
        self.0.commanded_at(node)
    }

    fn high_watermark(&self, node: NodeId, partition: TopicIdPartition) -> Option<i64> {
        let Some(Node::Broker(broker)) = self.0.machine(node) else { return None };
        // A log directory stays offline after its fault has ended. no-needless-stop asks whether it had a reason.
        Some(broker.replicas().filter(|replicas| !replicas.is_offline())?.get(partition)?.high_watermark)
    }

    fn min_insync(&self, node: NodeId, partition: TopicIdPartition) -> Option<i32> {
        let Some(Node::Broker(broker)) = self.0.machine(node) else { return None };
        Some(broker.replicas()?.get(partition)?.min_insync_replicas)
    }

    fn segments(&self, node: NodeId, partition: TopicIdPartition) -> Vec<(i64, u64)> {
        let Some(Node::Broker(broker)) = self.0.machine(node) else { return Vec::new() };
        let Some(replica) = broker.replicas().and_then(|replicas| replicas.get(partition)) else { return Vec::new() };
        let disk = self.0.disk(node);
        let segment = |path: &str| {
            let name = path.strip_prefix(replica.log.dir())?.strip_prefix('/')?;
            Some((name.strip_suffix(".log")?.parse().ok()?, disk.lengths(path)?.0))
        };
        disk.paths().filter_map(segment).collect()
    }

    fn transaction_log(&self, node: NodeId, id: &Str) -> Option<TopicIdPartition> {
        let Some(Node::Broker(broker)) = self.0.machine(node) else { return None };
        let topic = broker.image()?.topic_id(&Str::from_static("__transaction_state"))?;
        let partition = tribunal_core::partition_of(id, broker.config().transactions.topic_partitions);
        Some(TopicIdPartition { topic, partition })
    }
}

/// Whether a fault or the controller may give partitions back to their preferred leaders.
pub(crate) fn has_preferred_elections(plan: &Plan) -> bool {
    plan.faults.iter().any(|fault| matches!(fault.action, Action::Elect(_)))
        || plan.cluster.leader_rebalance != After::Never
}

/// The check of a plan's service.
pub(crate) fn of_plan(plan: &Plan) -> Service {
    let mut service = Service::new(limits(plan));
    service.set_preferred_elections(has_preferred_elections(plan));
    service.set_retry_backoff(greatest_backoff(plan));
    service.set_racks(plan.cluster.broker_ids().map(NodeId).zip(plan.cluster.racks.iter().cloned()));
    // The limit of the check allows for a sweep every second.
    let sweep = build::broker_settings(plan).transactions.abort_interval - Span::from_secs(1);
    for workload in &plan.workloads {
        let given = &workload.client_settings();
        let (ids, timeout) = match workload {
            Workload::Producer(producer) => (producer.transactional_ids(), producer.transaction_timeout),
            Workload::Group(group) if group.to.is_some() => (
                (0..group.members).map(|n| group.transactional_id(n)).collect(),
                build::transaction_timeout(group, given),
            ),
            _ => continue,
        };
        ids.into_iter().for_each(|id| service.set_transaction_timeout(Str::from(id), timeout + sweep));
    }
    service
}

/// The bounds of a cluster. A bound holds what its timeouts take in the worst case, once, and some time for the messages.
pub(crate) fn limits(plan: &Plan) -> Limits {
    let Cluster { session_timeout, heartbeat_interval, .. } = plan.cluster;
    let Cluster { election_timeout, fetch_timeout, request_timeout, .. } = plan.cluster;
    let replica_lag = plan.cluster.replica_lag;
    let (brokers, (message, sync)) = (build::broker_settings(plan), build::slowest(plan));
    let messages = Span::from_secs(1) + message.times(20) + sync.times(10);
    // `messages` allows for a backoff of a second.
    let fetch = brokers.replica_socket_timeout() + (brokers.replica_fetch_backoff - Span::from_secs(1)).times(3);
    let backoff = given_backoff(plan);
    let client =
        producers(plan).map(|producer| producer.request_timeout + producer.retry_backoff + producer.linger + backoff);
    let in_sync = request_timeout + fetch + heartbeat_interval.times(2) + messages.times(3);
    Limits {
        look: LOOK,
        // A leader that restarts serves nothing until the session of its former incarnation has ended.
        acknowledge: (client.max().unwrap_or_default().times(5) + request_timeout.times(2)).max(session_timeout)
            + messages.times(2),
        elect: fetch_timeout.times(2) + election_timeout.times(10) + request_timeout + messages,
        fence: session_timeout.times(2) + request_timeout + messages,
        high_watermark: request_timeout + fetch + messages.times(2),
        in_sync,
        lag: replica_lag + messages,
        // A broker waits once more if a sync is under way.
        log_start: brokers.log_start_interval.times(2) + messages,
        resign: fetch_timeout.times(2) + messages,
        retention: plan.cluster.retention_check.times(2) + plan.cluster.clock_skew.times(2) + messages.times(2),
        // Heartbeats are answered after a commit, which may wait for a voter whose fetch was lost.
        settle: fetch_timeout + session_timeout + request_timeout.times(2) + messages,
        settle_quorum: fetch_timeout.times(2) + election_timeout.times(4) + request_timeout + messages,
        settle_replica: in_sync + replica_lag.times(2),
        // The session of the broker's former incarnation may have to end first.
        unfence: session_timeout.times(2) + request_timeout.times(3) + heartbeat_interval.times(3) + messages.times(2),
    }
}

/// The longest backoff in the settings of any client.
fn given_backoff(plan: &Plan) -> Span {
    let backoffs =
        plan.workloads.iter().flat_map(|one| one.client_settings().0).filter(|(name, _)| name.contains("backoff"));
    Span::from_millis(backoffs.filter_map(|(_, millis)| millis.parse().ok()).max().unwrap_or(0))
}

/// The same, or the default of `retry.backoff.max.ms`.
pub(crate) fn greatest_backoff(plan: &Plan) -> Span {
    given_backoff(plan).max(Span::from_secs(1))
}

pub(crate) fn producers(plan: &Plan) -> impl Iterator<Item = &Producer> {
    plan.workloads.iter().filter_map(|workload| match workload {
        Workload::Producer(producer) => Some(producer),
        Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => None,
    })
}

/// The facts of each topic that has an id.
pub(crate) fn topics(plan: &Plan, ids: &BTreeMap<Str, Uuid>) -> BTreeMap<Uuid, TopicFacts> {
    let facts = |topic: &Topic| TopicFacts {
        min_insync: build::least_insync(plan, topic),
        kept: Some(kept(plan, topic, None)),
    };
    plan.topics.iter().filter_map(|topic| Some((*ids.get(topic.name.as_str())?, facts(topic)))).collect()
}

/// Tells the judge what retention must delete by now, in topics whose settings the plan alters. A setting counts once the metadata of
/// all running brokers has it; `answers-agree` compares that with what the administrator has set.
pub(crate) fn follow_settings(service: &mut Service, plan: &Plan, ids: &BTreeMap<Str, Uuid>, kernel: &SimKernel) {
    for fault in &plan.faults {
        let Action::AlterTopic(alter) = &fault.action else { continue };
        let topic = plan.topics.iter().find(|topic| topic.name == alter.topic);
        let Some((topic, (name, &id))) = topic.zip(ids.get_key_value(alter.topic.as_str())) else { continue };
        let known = kernel.machines().iter().filter_map(|(_, machine)| {
            let Node::Broker(broker) = machine else { return None };
            let config = broker.image()?.topic_config(name, broker.config());
            Some((config.retention_ms.map(|ms| ms as u64), config.retention_bytes))
        });
        service.set_topic(
            id,
            TopicFacts {
                min_insync: build::least_insync(plan, topic),
                kept: Some(kept(plan, topic, Some(known.unzip()))),
            },
        );
    }
}

/// Values of `retention.ms`, and of `retention.bytes`.
type Retentions = (Vec<Option<u64>>, Vec<Option<u64>>);

/// The records of a topic that retention must keep. Compaction never moves a log start.
/// `known` are the settings that brokers have now; without them, any of the plan may be in effect.
fn kept(plan: &Plan, topic: &Topic, known: Option<Retentions>) -> Kept {
    if !topic.cleanup.deletes() {
        return Kept::default();
    }
    let altered = plan.faults.iter().filter_map(|fault| match &fault.action {
        Action::AlterTopic(alter) if alter.topic == topic.name => Some(alter),
        _ => None,
    });
    let (mut ages, mut sizes) = (vec![topic.retention_ms], vec![topic.retention_bytes]);
    for alter in altered {
        ages.extend(alter.retention_ms.map(Some));
        sizes.extend(alter.retention_bytes.map(Some));
    }
    let of_brokers = plan.faults.iter().flat_map(|fault| fault.action.broker_settings());
    for (name, value) in of_brokers.filter_map(|(name, value)| tribunal_language::settings::of_topics(name, value)) {
        match name.as_str() {
            _ if build::creatable_topic(topic).configs.iter().any(|own| own.name == *name) => {}
            "retention.bytes" => sizes.push(value.parse().ok()),
            "retention.ms" => ages.push(value.parse().ok()),
            _ => {}
        }
    }
    let skew = plan.cluster.clock_skew.times(2);
    let lags =
        producers(plan).filter(|producer| producer.topic == topic.name).filter_map(|producer| producer.timestamp_lag);
    let lag = lags.map(|lag| lag.max).max().unwrap_or_default();
    let known = known.unwrap_or_else(|| (ages.clone(), sizes.clone()));
    // Where a setting is missing for a time, nothing has to go then.
    let all = |settings: &[Option<u64>]| settings.iter().copied().collect::<Option<Vec<u64>>>()?.into_iter().max();
    Kept {
        age: ages.iter().flatten().min().map(|age| Span::from_millis(*age) - skew - lag),
        bytes: sizes.iter().flatten().min().copied(),
        oldest: all(&known.0).map(|age| Span::from_millis(age) + skew),
        largest: all(&known.1),
    }
}

/// Adds to `promises` the order that producers may rely on, and where consumers begin. `zero` is the time at which clients
/// start.
pub(crate) fn promise(promises: &mut Promises, plan: &Plan, nodes: &ClientNodes, zero: Time, kernel: &SimKernel) {
    let mut own = nodes.producers.iter();
    for producer in producers(plan).filter(|producer| producer.outbox.is_none()) {
        let in_order = producer.acks == Acks::All
            && producer.transactional_id.is_none()
            && (producer.is_idempotent() || producer.max_in_flight == 1);
        // Keys move when partitions are added.
        let grows =
            |topic: &Topic| topic.name == producer.topic && build::partitions_at_end(plan, topic) > topic.partitions;
        let is_keyed = producer.partitioner == Partitioner::Key && !plan.topics.iter().any(grows);
        for &node in own.by_ref().take(producer.clients as usize) {
            promises.ordered.extend(in_order.then_some(node));
            promises.keyed.extend(is_keyed.then_some(node));
        }
    }
    let mut own = nodes.consumers.iter();
    for workload in &plan.workloads {
        match workload {
            Workload::Consumer(consumer) => {
                for &node in own.by_ref().take(consumer.clients as usize) {
                    let to_earliest = matches!(consumer.from, From::Earliest | From::MaxTimestamp);
                    promises.to_earliest.extend(to_earliest.then_some(node));
                    let asked = zero + consumer.start;
                    let ahead = kernel.clock(node).since(kernel.now());
                    let begin = match consumer.from {
                        From::Earliest => Begin::Earliest,
                        From::Latest => Begin::Latest,
                        From::MaxTimestamp => Begin::MaxTimestamp,
                        From::ByDuration(age) => Begin::Time((asked + ahead).as_millis() - age.as_millis() as i64),
                    };
                    // The end of what a reader of committed records may read is the last stable offset.
                    let begin = match (consumer.isolation, begin) {
                        (Isolation::ReadUncommitted, _) | (_, Begin::Earliest) => begin,
                        (Isolation::ReadCommitted, _) => Begin::Stable,
                    };
                    promises.begins.insert(node, (asked, begin));
                }
            }
            Workload::Group(Group { group, from: From::Earliest, .. }) => {
                let members = nodes.groups.iter().filter(|(name, _)| name == group);
                promises.to_earliest.extend(members.flat_map(|(_, members)| members));
            }
            Workload::Group(_) | Workload::Producer(_) | Workload::Registry(_) => {}
        }
    }
    promises.to_earliest.extend(promises.auditor);
}
