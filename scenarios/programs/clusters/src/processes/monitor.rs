//! Polls each broker past the proxy, for leaders, ISRs, offsets and the quorum.

use std::rc::Rc;
use std::time::{Duration, Instant};

use tribunal_common::{Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_host::Versions;
use tribunal_hosts::caller::Caller;
use tribunal_hosts::clock::{self, sleep};
use tribunal_language::Action;
use tribunal_model::Property;
use tribunal_model::processes::ReplacedLeader;
use tribunal_protocol::messages::describe_quorum_request::{DescribeQuorumRequest, PartitionData, TopicData};
use tribunal_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use tribunal_protocol::messages::metadata_response::{MetadataResponse, MetadataResponsePartition};
use tribunal_protocol::messages::{ApiVersionsRequest, MetadataRequest};
use tribunal_protocol::{ApiKey, ResponseBody, Str, Uuid};
use tribunal_records::BatchHeader;
use tribunal_world::external::{Offsets, ProcessState, RealCluster};

use super::brokers::Kind;
use super::cluster::Cluster;
use super::error::UnsuitableBroker;
use super::node::{Listener, Node};
use crate::drivers::DrivenCluster;

const POLL: Duration = Duration::from_millis(100);
/// The most polls in a row that an idle broker is spared.
const SPARED_POLLS: u32 = 4;
/// The timestamps by which ListOffsets names the ends of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// What brokers have said so far.
#[derive(Default)]
pub(super) struct View {
    pub(super) partitions: SortedMap<TopicIdPartition, PartitionState>,
    /// The log end of each replica.
    pub(super) ends: SortedMap<(TopicIdPartition, NodeId), i64>,
    /// The last leader epoch that each broker has listed.
    pub(super) epochs: SortedMap<(TopicIdPartition, NodeId), i32>,
    /// The last epoch in which each broker has named itself as leader, and whether it has appended since. The entry goes when it
    /// fetches or restarts, and the epoch is -1 if it then appends before a poll has shown its election.
    pub(super) leading: SortedMap<(TopicIdPartition, NodeId), (i32, bool)>,
    /// The batches that were acknowledged to a user's program, each with that epoch.
    pub(super) acknowledged: Vec<(TopicIdPartition, i32, BatchHeader)>,
    /// Why the last attempt to create the plan's topics has failed.
    pub(super) refusal: Option<String>,
    removed: SortedSet<Uuid>,
    /// When each broker last responded.
    polled: SortedMap<NodeId, Instant>,
    pub(super) unfenced: SortedSet<i32>,
    /// The number of Produce requests to which each broker has responded.
    pub(super) produced: SortedMap<NodeId, u64>,
    /// For each broker that has ended by itself, its entry in `Facts::epochs` then.
    pub(super) exited: SortedMap<NodeId, Option<i64>>,
    /// The errors in responses.
    pub(super) errors: SortedSet<(ApiKey, i16)>,
    pub(super) log_lines: super::log_lines::LogLines,
}

impl Cluster {
    pub(super) fn monitor(self: &Rc<Self>, id: NodeId) {
        clock::spawn(self.clone().poll_process(id));
        let votes = self.plan.cluster.voter_number(id.0).is_some();
        for of_quorum in (!self.is_dedicated(id)).then_some(false).into_iter().chain(votes.then_some(true)) {
            let cluster = self.clone();
            clock::spawn(async move {
                while let Some(node) = cluster.node(id) {
                    _ = if of_quorum { cluster.poll_quorum(node).await } else { cluster.poll_broker(node).await };
                    sleep(POLL).await;
                }
            });
        }
    }

    /// Puts off a poll of a simulated Kafka broker while its log is as long as at the last two polls: Kafka logs each change of
    /// its roles and ISRs. Polls would otherwise be half of the requests of a run with a light workload.
    async fn wait_while_idle(
        &self,
        earlier: &mut [u64; 2],
        node: &Node,
        mut meanwhile: impl AsyncFnMut() -> Option<()>,
    ) -> Option<()> {
        for _ in 0..SPARED_POLLS {
            let is_starting = self.facts.borrow().names.is_none();
            if self.hosts.is_none() || self.brokers.are_ours() || is_starting || *earlier != [node.log_length(); 2] {
                break;
            }
            meanwhile().await?;
            sleep(POLL).await;
        }
        *earlier = [earlier[1], node.log_length()];
        Some(())
    }

    pub(super) fn see_process(&self, node: &Node) {
        let state = match &*node.running.borrow() {
            Some(running) if running.process.is_stopping() => ProcessState::Stopping,
            Some(_) if self.facts.borrow().serving.contains(&node.id) => ProcessState::Serving,
            _ => ProcessState::Unready,
        };
        self.checks.borrow_mut().see_process(node.id, state);
    }

    async fn poll_process(self: Rc<Self>, id: NodeId) {
        while let Some(node) = self.node(id) {
            self.see_process(node);
            self.read_log_lines(node);
            sleep(POLL).await;
        }
    }

    /// Polls one process of a broker, until it ends.
    async fn poll_broker(&self, node: &Node) -> Option<()> {
        let (started, mut caller) = (node.started()?, Caller::connect(node.own(Listener::Client)).await?);
        let versions = Versions::of(&caller.call(0, ApiVersionsRequest::default().into()).await?)?;
        let version = versions.choose(ApiKey::Metadata, 12).map_err(|why| self.fail(why.into())).ok()?;
        node.versions.replace(Some(versions));
        self.checks.borrow_mut().see_restart(node.id);
        self.view.borrow_mut().leading.retain(|(_, own), (epoch, _)| *own != node.id || *epoch < 0);
        // The leader epoch in which it has taken up each of its partitions, and its topics at the last poll.
        let (mut roles, mut listed) = (SortedMap::new(), SortedSet::new());
        let (mut earlier, mut produced) = ([0; 2], [None; 2]);
        loop {
            let request = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
            let ResponseBody::Metadata(metadata) = caller.call(version, request.into()).await? else { return None };
            node.started().filter(|now| *now == started)?;
            self.view.borrow_mut().polled.insert(node.id, clock::now());
            node.write_back();
            self.see_brokers(node, &metadata);
            self.checks.borrow_mut().see_metadata(node.id, &metadata);
            let before = std::mem::replace(&mut listed, metadata.topics.iter().map(|topic| topic.topic_id).collect());
            before.difference(&listed).for_each(|topic| self.remove_topic(node.id, *topic));
            if self.facts.borrow().serving.contains(&node.id) {
                self.facts.borrow_mut().listed.insert(node.id, listed.iter().copied().collect());
            }
            let mut led = Vec::new();
            for topic in metadata.topics.iter().filter(|topic| topic.error_code == 0) {
                let Some(name) = topic.name.as_ref().filter(|_| !self.view.borrow().removed.contains(&topic.topic_id))
                else {
                    continue;
                };
                let earlier = self.facts.borrow_mut().topics.insert(name.clone(), topic.topic_id);
                // The topic may have been deleted and created again before the first poll of this process.
                if let Some(topic) = earlier.filter(|earlier| *earlier != topic.topic_id)
                    && self.view.borrow().epochs.contains_key(&(TopicIdPartition { topic, partition: 0 }, node.id))
                {
                    self.remove_topic(node.id, topic);
                }
                for one in &topic.partitions {
                    let id = TopicIdPartition { topic: topic.topic_id, partition: one.partition_index };
                    self.see_partition(node.id, id, one, roles.insert(id, one.leader_epoch) != Some(one.leader_epoch));
                    led.extend((one.leader_id == node.id.0 as i32).then(|| (name.clone(), id.partition)));
                }
            }
            if !led.is_empty() {
                self.poll_offsets(node.id, &mut caller, &led).await?;
            }
            sleep(POLL).await;
            // Records change only offsets, and most partitions are those of internal topics.
            led.retain(|(topic, _)| {
                !["__consumer_offsets", "__share_group_state", "__transaction_state"].contains(&topic.as_str())
            });
            let follow_records = async || {
                let (before, now) = (produced, self.view.borrow().produced.get(&node.id).copied());
                produced = [before[1], now];
                if before == [now; 2] || led.is_empty() {
                    Some(())
                } else {
                    self.poll_offsets(node.id, &mut caller, &led).await
                }
            };
            self.wait_while_idle(&mut earlier, node, follow_records).await?;
        }
    }

    /// A broker serves once its own metadata lists it.
    fn see_brokers(&self, node: &Node, metadata: &MetadataResponse) {
        let (broker, unfenced) =
            (node.id.0 as i32, metadata.brokers.iter().map(|one| one.node_id).collect::<SortedSet<_>>());
        let is_ready = || {
            node.running.borrow().as_ref().is_some_and(|running| match &self.brokers.kind {
                _ if running.process.is_stopping() => false,
                Kind::Adapter(adapter) if let Some(text) = &adapter.ready_log => {
                    std::fs::read(node.log()).is_ok_and(|log| {
                        String::from_utf8_lossy(log.get(running.log_start as usize..).unwrap_or_default())
                            .contains(text)
                    })
                }
                _ => true,
            })
        };
        let port = i32::from(node.proxy(Listener::Client).port());
        let wrong = metadata.brokers.iter().find(|one| (one.node_id == broker) != (one.port == port));
        if let Some(wrong) = wrong.filter(|_| !node.is_simulated() && is_ready()) {
            let error = UnsuitableBroker::WrongAdvertisement {
                broker,
                port,
                advertised_id: wrong.node_id,
                advertised_port: wrong.port,
            };
            return self.fail(error.into());
        }
        if unfenced.contains(&broker) && !self.facts.borrow().serving.contains(&node.id) && is_ready() {
            self.facts.borrow_mut().serving.insert(node.id);
            let epoch = *self.facts.borrow_mut().epochs.entry(node.id).and_modify(|epoch| *epoch += 1).or_default();
            self.observe(node.id, Obs::BrokerRegistered { offset: -1, broker, epoch });
        }
        if self.best_informed() == Some(node.id) {
            let before = std::mem::replace(&mut self.view.borrow_mut().unfenced, unfenced.clone());
            before
                .difference(&unfenced)
                .for_each(|&broker| self.observe(node.id, Obs::BrokerFenced { offset: -1, broker }));
        }
    }

    /// The broker whose list of unfenced brokers counts: the active controller, or the first that reaches a dedicated one.
    fn best_informed(&self) -> Option<NodeId> {
        let (facts, links) = (self.facts.borrow(), self.links.borrow());
        let (_, controller) = facts.controller?;
        if !self.is_dedicated(controller) {
            return Some(controller);
        }
        let is_linked = |node: &NodeId| !links.get(*node, controller).is_cut && !links.get(controller, *node).is_cut;
        let responds =
            |node: &NodeId| self.view.borrow().polled.get(node).is_some_and(|at| clock::since(*at) < POLL * 10);
        facts.serving.iter().copied().filter(is_linked).find(responds)
    }

    fn remove_topic(&self, node: NodeId, topic: Uuid) {
        if self.view.borrow_mut().removed.insert(topic) {
            self.view.borrow_mut().partitions.retain(|id, _| id.topic != topic);
            self.facts.borrow_mut().topics.retain(|_, id| *id != topic);
            self.facts.borrow_mut().offsets.retain(|id, _| id.topic != topic);
            self.observe(node, Obs::TopicRemoved { offset: -1, topic });
        }
    }

    /// Metadata has no partition epoch, and brokers lag. So within a leader epoch only the leader's word counts.
    fn see_partition(
        &self,
        node: NodeId,
        partition: TopicIdPartition,
        said: &MetadataResponsePartition,
        is_new_to_it: bool,
    ) {
        let (view, me, epoch, leader) =
            (&mut *self.view.borrow_mut(), node.0 as i32, said.leader_epoch, said.leader_id);
        let known = view.partitions.get(&partition);
        let mut state = PartitionState {
            partition,
            replicas: said.replica_nodes.clone(),
            isr: said.isr_nodes.clone(),
            elr: Vec::new(),
            leader,
            leader_epoch: epoch,
            partition_epoch: known.map_or(0, |known| known.partition_epoch),
            unclean: false,
        };
        if known.is_none_or(|known| {
            known.leader_epoch < epoch || (known.leader_epoch == epoch && leader == me && *known != state)
        }) {
            if known.is_some_and(|known| state.isr.iter().any(|id| !known.isr.contains(id))) {
                self.observe(node, Obs::IsrProposed { partition, size: state.isr.len() as u32, shrink: false });
            }
            let epochs = known.map_or(epoch, |known| known.leader_epoch) + 1..=epoch;
            state.partition_epoch += 1;
            view.partitions.insert(partition, state.clone());
            state.unclean = self.has_logged_unclean_election(partition, epochs);
            self.observe(node, Obs::PartitionCommitted { offset: -1, state });
        }
        view.epochs.insert((partition, node), epoch);
        if leader == me {
            let (known, has_appended) = view.leading.entry((partition, node)).or_insert((epoch, false));
            *has_appended &= *known < 0 || *known == epoch;
            *known = epoch;
        }
        if is_new_to_it && leader == me {
            // It may have lost records since its log end was last seen, and may have accepted new ones before this poll. So only
            // those that were committed count as the log with which it began.
            let committed = self.facts.borrow().offsets.get(&partition).map_or(0, |offsets| offsets.high_watermark);
            let end = view.ends.get(&(partition, node)).map_or(0, |end| committed.min(*end));
            // The next poll gives the end of its log, which may be lower.
            view.ends.insert((partition, node), end);
            self.observe(node, Obs::LeaderStarted { partition, epoch, end });
        } else if is_new_to_it && said.replica_nodes.contains(&me) {
            self.observe(node, Obs::FollowerStarted { partition, epoch, leader });
        }
    }

    async fn poll_offsets(&self, node: NodeId, caller: &mut Caller, led: &[(Str, i32)]) -> Option<()> {
        let asked = Time(self.now().as_nanos() as u64);
        let highs = offsets(caller, led, LATEST, 0).await?;
        let has_transactions = !self.facts.borrow().transactional.is_empty();
        let stable = if has_transactions { offsets(caller, led, LATEST, 1).await? } else { SortedMap::new() };
        let deleting: Vec<_> = led.iter().filter(|(topic, _)| self.may_delete(topic)).cloned().collect();
        let starts =
            if deleting.is_empty() { SortedMap::new() } else { offsets(caller, &deleting, EARLIEST, 0).await? };
        for (key, high_watermark) in highs {
            let Some(topic) = self.facts.borrow().topics.get(&key.0).copied() else { continue };
            let id = TopicIdPartition { topic, partition: key.1 };
            if self.view.borrow().partitions.get(&id).is_none_or(|state| state.leader != node.0 as i32) {
                // A replaced leader still deletes records, and tells readers to begin after them.
                let known = self.facts.borrow().offsets.get(&id).map(|offsets| offsets.start);
                if let Some((&start, _)) = starts.get(&key).zip(known).filter(|(start, known)| *start > known) {
                    self.observe(node, Obs::LogStart { log: id, start, emptied: false });
                }
                continue;
            }
            let [last_stable, log_start] = [&stable, &starts].map(|offsets| offsets.get(&key).copied());
            self.checks.borrow_mut().see_offsets(node, id, high_watermark, last_stable, log_start);
            self.see_high_watermark(node, id, high_watermark);
            let before = self.facts.borrow().offsets.get(&id).copied().unwrap_or_default();
            let (start, stable) =
                (*starts.get(&key).unwrap_or(&before.start), *stable.get(&key).unwrap_or(&high_watermark));
            let end = self.view.borrow().ends[&(id, node)];
            self.facts.borrow_mut().offsets.insert(id, Offsets { start, stable, high_watermark, end, asked });
            if high_watermark != before.high_watermark {
                self.observe(node, Obs::HighWatermark { partition: id, value: high_watermark, leader: true });
            }
            if start > before.start {
                self.observe(node, Obs::LogStart { log: id, start, emptied: false });
            }
        }
        Some(())
    }

    /// Whether a topic's log start may move. Elsewhere a moved one excuses no lost record.
    pub(super) fn may_delete(&self, name: &str) -> bool {
        let deletes = |action: &Action| match action {
            Action::AlterTopic(alter) => alter.topic == name && alter.retention_ms.or(alter.retention_bytes).is_some(),
            Action::DeleteRecords(delete) => delete.partition.topic == name,
            action => action.broker_settings().any(|(setting, _)| setting.starts_with("log.retention.")),
        };
        self.program.is_some()
            || self.plan.faults.iter().any(|fault| deletes(&fault.action))
            || self.plan.topics.iter().any(|topic| topic.name == name && self.plan.may_reach_retention(topic))
    }

    /// Follows the active controller, and checks that a replaced one resigns.
    async fn poll_quorum(&self, node: &Node) -> Option<()> {
        let mut caller = Caller::connect(node.own(Listener::Controller)).await?;
        let mut stale: Option<ReplacedLeader> = None;
        let mut earlier = [0; 2];
        loop {
            sleep(POLL * 2).await;
            if stale.is_none() {
                self.wait_while_idle(&mut earlier, node, async || Some(())).await?;
            }
            let topics =
                vec![TopicData { topic_name: "__cluster_metadata".into(), partitions: vec![PartitionData::default()] }];
            let ResponseBody::DescribeQuorum(response) =
                caller.call(0, DescribeQuorumRequest { topics }.into()).await?
            else {
                return None;
            };
            let runs = node.running.borrow().as_ref().is_some_and(|running| !running.process.is_stopping());
            if runs && self.is_dedicated(node.id) {
                self.facts.borrow_mut().serving.insert(node.id);
            }
            let claim = response
                .topics
                .iter()
                .flat_map(|topic| &topic.partitions)
                .find(|one| one.error_code == 0 && one.leader_id == node.id.0 as i32);
            self.checks.borrow_mut().see_quorum(node.id, claim.map(|claim| (claim.leader_epoch, claim.high_watermark)));
            for (claim, voter) in
                claim.iter().flat_map(|claim| claim.current_voters.iter().map(move |one| (claim, one)))
            {
                let end = voter.log_end_offset.min(claim.high_watermark);
                self.checks.borrow_mut().see_voter(NodeId(voter.replica_id as u32), end);
            }
            let newest = self.facts.borrow().controller;
            if let Some(claim) = claim.filter(|claim| newest.is_none_or(|(epoch, _)| epoch <= claim.leader_epoch)) {
                let voters = claim.current_voters.iter().map(|one| NodeId(one.replica_id as u32)).collect();
                self.checks.borrow_mut().see_voters(&voters);
                self.facts.borrow_mut().voters = voters.into_iter().collect();
            }
            match (claim.map(|claim| claim.leader_epoch), newest) {
                (Some(epoch), Some((newer, other))) if epoch < newer => {
                    let (now, interval) = (Time(self.now().as_nanos() as u64), Span((POLL * 2).as_nanos() as u64));
                    let stale =
                        stale.get_or_insert(ReplacedLeader::new(now, self.plan.cluster.fetch_timeout, interval));
                    if let Some(detail) = stale.check(now, (epoch, node.id), (newer, other)) {
                        self.facts.borrow_mut().findings.push((Property::IsolatedLeaderEnds, None, detail));
                    }
                }
                (Some(epoch), _) if newest != Some((epoch, node.id)) => {
                    self.facts.borrow_mut().controller = Some((epoch, node.id));
                    self.count(Property::IsolatedLeaderEnds, newest.is_some().into(), "replaced quorum leader");
                    self.observe(node.id, Obs::ControllerActive { epoch });
                }
                _ => stale = None,
            }
        }
    }
}

/// The offsets that the broker gives, of those that are asked for.
async fn offsets(
    caller: &mut Caller,
    of: &[(Str, i32)],
    timestamp: i64,
    isolation_level: i8,
) -> Option<SortedMap<(Str, i32), i64>> {
    let topics = of.chunk_by(|a, b| a.0 == b.0).map(|same| {
        let partitions =
            same.iter().map(|one| ListOffsetsPartition { partition_index: one.1, timestamp, ..Default::default() });
        ListOffsetsTopic { name: same[0].0.clone(), partitions: partitions.collect() }
    });
    let request =
        ListOffsetsRequest { replica_id: -1, isolation_level, topics: topics.collect(), ..Default::default() };
    let ResponseBody::ListOffsets(response) = caller.call(5, request.into()).await? else { return None };
    let found = response.topics.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .filter(|one| one.error_code == 0)
            .map(|one| ((topic.name.clone(), one.partition_index), one.offset))
    });
    Some(found.collect())
}
