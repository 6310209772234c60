//! What each broker knows, for the console and for deliveries: from the polls, and from the admin APIs.

use std::net::SocketAddr;
use std::time::Duration;

use tribunal_contract::StableSort;
use tribunal_hosts::caller::Caller;
use tribunal_hosts::clock;
use tribunal_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, DescribeTransactionsRequest, ListGroupsRequest,
    OffsetFetchRequest,
};
use tribunal_protocol::{ResponseBody, Str};
use tribunal_server::{GroupView, PartitionView, ReplicaView, TopicView, TransactionView, View};

use super::cluster::Cluster;
use super::node::{Listener, Node};
use crate::drivers::DrivenCluster;

const TRANSACTION_STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "PrepareEpochFence",
    "Dead",
];

impl Cluster {
    /// A broker that does not answer within the time is left out.
    pub(super) fn ask_views(&self, within: Duration) -> impl Future<Output = Vec<View>> + use<> {
        let ids = Vec::from_iter(self.facts.borrow().transactional.iter().cloned());
        let running = self.nodes.iter().filter(|node| node.started().is_some());
        let asked = Vec::from_iter(running.map(|node| {
            complete(
                self.polled_view(node),
                (!self.is_dedicated(node.id)).then(|| node.own(Listener::Client)),
                ids.clone(),
            )
        }));
        let shared = self.share_views();
        async move {
            let (all, mut views) = (asked.into_iter().map(|view| clock::timeout(within, view)), Vec::<View>::new());
            if clock::is_simulated() {
                // A simulated run has no runtime of tokio's, and its waits take no real time.
                for view in all {
                    views.extend(view.await.flatten());
                }
            } else {
                views.extend(tokio::task::JoinSet::from_iter(all).join_all().await.into_iter().flatten().flatten());
            }
            views.stable_sort_by_key(|view| view.broker);
            views.first_mut().into_iter().for_each(|first| first.groups.extend(shared.clone()));
            views
        }
    }

    fn polled_view(&self, node: &Node) -> View {
        let (facts, polled) = (self.facts.borrow(), self.view.borrow());
        let mut view = View {
            broker: node.id.0 as i32,
            controller_epoch: facts.controller.filter(|(_, active)| *active == node.id).map(|(epoch, _)| epoch),
            unfenced: facts
                .serving
                .iter()
                .map(|node| node.0 as i32)
                .filter(|id| polled.unfenced.is_empty() || polled.unfenced.contains(id))
                .collect(),
            ..View::default()
        };
        for (id, state) in &polled.partitions {
            let Some(topic) = self.topic_name(id.topic).map(|name| name.to_string()) else { continue };
            let (leader, leader_epoch, replicas, isr) =
                (state.leader, state.leader_epoch, state.replicas.clone(), state.isr.clone());
            let known = view.topics.entry(topic.clone()).or_insert(TopicView { id: id.topic, partitions: Vec::new() });
            known.partitions.push(PartitionView { index: id.partition, leader, leader_epoch, replicas, isr });
            if state.replicas.contains(&view.broker) {
                let (offsets, end) =
                    (facts.offsets.get(id).copied().unwrap_or_default(), polled.ends.get(&(*id, node.id)));
                view.replicas.push(ReplicaView {
                    topic,
                    partition: id.partition,
                    leads: leader == view.broker && end.is_some(),
                    start: offsets.start,
                    high_watermark: offsets.high_watermark,
                    end: end.copied().unwrap_or(offsets.end),
                    bytes: 0,
                });
            }
        }
        view
    }
}

/// Adds the groups that the broker coordinates, and those of these transactional ids. A dedicated controller has no `address`.
async fn complete(mut view: View, address: Option<SocketAddr>, transactional_ids: Vec<Str>) -> Option<View> {
    let Some(address) = address else { return Some(view) };
    let mut caller = Caller::connect(address).await?;
    let ResponseBody::ListGroups(listed) = caller.call(2, ListGroupsRequest::default().into()).await? else {
        return None;
    };
    for one in listed.groups.into_iter().filter(|one| one.protocol_type != *"share") {
        view.groups.push(group(&mut caller, one.group_id).await?);
    }
    if !transactional_ids.is_empty()
        && let Some(ResponseBody::DescribeTransactions(described)) =
            caller.call(0, DescribeTransactionsRequest { transactional_ids }.into()).await
    {
        view.transactions.extend(described.transaction_states.iter().filter(|one| one.error_code == 0).map(|one| {
            TransactionView {
                id: one.transactional_id.to_string(),
                state: TRANSACTION_STATES
                    .into_iter()
                    .find(|state| **state == *one.transaction_state)
                    .unwrap_or("Unknown"),
                producer: (one.producer_id, one.producer_epoch),
                partitions: one
                    .topics
                    .iter()
                    .flat_map(|topic| topic.partitions.iter().map(|index| format!("{}/{index}", topic.topic)))
                    .collect(),
            }
        }));
    }
    Some(view)
}

async fn group(caller: &mut Caller, id: Str) -> Option<GroupView> {
    let request = OffsetFetchRequest { group_id: id.clone(), topics: None, ..Default::default() };
    let ResponseBody::OffsetFetch(fetched) = caller.call(5, request.into()).await? else { return None };
    let mut offsets = Vec::new();
    for topic in &fetched.topics {
        let committed = topic.partitions.iter().filter(|one| one.committed_offset >= 0);
        offsets.extend(committed.map(|one| (topic.name.to_string(), one.partition_index, one.committed_offset)));
    }
    let request = DescribeGroupsRequest { groups: vec![id.clone()], ..Default::default() };
    let ResponseBody::DescribeGroups(mut described) = caller.call(2, request.into()).await? else { return None };
    let classic = described.groups.pop()?;
    let subscriptions = classic
        .members
        .iter()
        .filter(|_| classic.protocol_type == *"consumer")
        .filter_map(|one| subscription(&one.member_metadata));
    let mut view = GroupView {
        group: id.to_string(),
        state: classic.group_state.to_string(),
        members: classic.members.iter().map(|one| (one.member_id.to_string(), one.client_id.to_string())).collect(),
        topics: subscriptions.flatten().collect(),
        offsets,
    };
    // DescribeGroups says that of a group with the protocol of KIP-848.
    if view.state == "Dead" {
        let request = ConsumerGroupDescribeRequest { group_ids: vec![id], ..Default::default() };
        let ResponseBody::ConsumerGroupDescribe(mut described) = caller.call(0, request.into()).await? else {
            return None;
        };
        let group = described.groups.pop()?;
        view.state = group.group_state.to_string();
        view.members = group.members.iter().map(|one| (one.member_id.to_string(), one.client_id.to_string())).collect();
        view.topics = group.members.iter().flat_map(|one| &one.subscribed_topic_names).map(Str::to_string).collect();
    }
    Some(view)
}

/// The topics of a classic member's metadata, which follow its version.
fn subscription(metadata: &[u8]) -> Option<Vec<String>> {
    let (count, mut rest) = metadata.get(2..)?.split_first_chunk()?;
    let topics = (0..i32::from_be_bytes(*count)).map(|_| {
        let (length, text) = rest.split_first_chunk()?;
        let (name, after) = text.split_at_checked(u16::from_be_bytes(*length).into())?;
        rest = after;
        Some(String::from_utf8_lossy(name).into_owned())
    });
    topics.collect()
}
