//! The life of a group of the consumer protocol (KIP-848).

use tribunal_protocol::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequestTopicPartitions;
use tribunal_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, DeleteGroupsRequest, DescribeGroupsRequest,
    ListGroupsRequest,
};
use tribunal_protocol::{ApiKey, Str};

use super::Case;
use super::groups::{commits, joins, text};
use super::produce::id_of;
use super::story::Story;

/// The first version in which every member chooses its id, and may subscribe by regular expression.
const MEMBER_ID_SINCE: i16 = 1;
const ANNA: &str = "anna";
const BERT: &str = "bert";

pub(super) fn stories() -> Vec<Case> {
    let others = [0, 1].into_iter().flat_map(|step| [two_members(step), static_members(step)]);
    [0, 1, 8].into_iter().map(one_member).chain(others).flat_map(Story::cases).collect()
}

fn heartbeat(group: &Str, member: &'static str, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: group.clone(),
        member_id: text(member),
        member_epoch,
        ..Default::default()
    }
}

/// The heartbeat with which a member joins.
fn entry(group: &Str, member: &'static str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some(vec![text("plain")]),
        topic_partitions: Some(Vec::new()),
        ..heartbeat(group, member, 0)
    }
}

fn owned(partitions: &[i32]) -> Option<Vec<ConsumerGroupHeartbeatRequestTopicPartitions>> {
    let topic_id = id_of("plain");
    Some(vec![ConsumerGroupHeartbeatRequestTopicPartitions { topic_id, partitions: partitions.to_vec() }])
}

fn one_member(step: i16) -> Story {
    let mut story = Story::new(step);
    let group = &Str::from(format!("consumers-{step}"));
    let beats = |member, epoch| heartbeat(group, member, epoch);
    let enters = |member| entry(group, member);
    let describes = ConsumerGroupDescribeRequest { group_ids: vec![group.clone()], ..Default::default() };
    story.ask("a group that is not there", describes.clone());
    story.ask(
        "a group without a name",
        ConsumerGroupDescribeRequest { group_ids: vec![Str::new()], ..Default::default() },
    );
    story.ask("heartbeat without a group", ConsumerGroupHeartbeatRequest { group_id: Str::new(), ..enters(ANNA) });
    if story.version(ApiKey::ConsumerGroupHeartbeat) >= MEMBER_ID_SINCE {
        story.ask("joins without an id", enters(""));
        let subscribed_topic_regex = Some(text("("));
        story.ask(
            "joins with a wrong pattern",
            ConsumerGroupHeartbeatRequest { subscribed_topic_regex, ..enters(ANNA) },
        );
    }
    story.ask("joins without a timeout", ConsumerGroupHeartbeatRequest { rebalance_timeout_ms: -1, ..enters(ANNA) });
    story.ask("joins without topics", ConsumerGroupHeartbeatRequest { subscribed_topic_names: None, ..enters(ANNA) });
    story.ask("joins with partitions", ConsumerGroupHeartbeatRequest { topic_partitions: owned(&[0]), ..enters(ANNA) });
    story.ask(
        "joins without saying what it owns",
        ConsumerGroupHeartbeatRequest { topic_partitions: None, ..enters(ANNA) },
    );
    let with_assignor =
        |assignor| ConsumerGroupHeartbeatRequest { server_assignor: Some(text(assignor)), ..enters(ANNA) };
    story.ask("joins with an unknown assignor", with_assignor("odd"));
    story.ask("a stranger's heartbeat in no group", beats("a-stranger", 3));
    story.ask("joins", with_assignor("range"));
    story.ask("a stranger's heartbeat", beats("a-stranger", 3));
    story.ask("heartbeat", ConsumerGroupHeartbeatRequest { topic_partitions: owned(&[0, 1, 2]), ..beats(ANNA, 1) });
    story.ask("heartbeat of a later epoch", beats(ANNA, 7));
    story.ask("heartbeat of an odd epoch", beats(ANNA, -7));
    story.ask("joins again", enters(ANNA));
    story.ask("stable", describes.clone());
    story.ask(
        "described as a classic group",
        DescribeGroupsRequest { groups: vec![group.clone()], ..Default::default() },
    );
    story.ask("consumer groups", ListGroupsRequest { types_filter: vec![text("consumer")], ..Default::default() });
    for (name, epoch, member) in [
        ("commits", 1, ANNA),
        ("commits in an old epoch", 0, ANNA),
        ("commits in a later epoch", 9, ANNA),
        ("a stranger commits", 1, "a-stranger"),
        ("nobody commits", -1, ""),
    ] {
        let commit = commits(&story, group, epoch, member, &[("plain", 0, 3, None)]);
        story.ask(name, commit);
    }
    story.ask("a classic member of another kind joins", {
        let protocol_type = text("connect");
        tribunal_protocol::messages::JoinGroupRequest { protocol_type, ..joins(group, "") }
    });
    story.ask("is deleted with a member", DeleteGroupsRequest { groups_names: vec![group.clone()] });
    story.ask("leaves", beats(ANNA, -1));
    story.ask("leaves again", beats(ANNA, -1));
    story.ask("empty", describes);
    story.ask("is deleted", DeleteGroupsRequest { groups_names: vec![group.clone()] });
    story
}

/// A partition changes hands only after its owner has revoked it.
fn two_members(step: i16) -> Story {
    let mut story = Story::new(step);
    let group = &Str::from(format!("two-consumers-{step}"));
    let enters =
        |member| ConsumerGroupHeartbeatRequest { server_assignor: Some(text("range")), ..entry(group, member) };
    let owns = |member, epoch, partitions: &[i32]| ConsumerGroupHeartbeatRequest {
        topic_partitions: owned(partitions),
        ..heartbeat(group, member, epoch)
    };
    let describes = ConsumerGroupDescribeRequest { group_ids: vec![group.clone()], ..Default::default() };
    story.ask("the first of two joins", enters(ANNA));
    story.ask("the first owns all", owns(ANNA, 1, &[0, 1, 2]));
    story.ask("the second joins", enters(BERT));
    story.ask("the first is told to revoke", heartbeat(group, ANNA, 1));
    story.ask("the second waits", heartbeat(group, BERT, 2));
    story.ask("the first has not revoked", owns(ANNA, 1, &[0, 1, 2]));
    story.ask("reconciling", describes.clone());
    let commit = commits(&story, group, 1, ANNA, &[("plain", 2, 3, None)]);
    story.ask("the first commits before it revokes", commit.clone());
    story.ask("the first has revoked", owns(ANNA, 1, &[0, 1]));
    story.ask("the first has missed its new epoch", owns(ANNA, 1, &[0, 1]));
    story.ask("the first commits in its former epoch", commit);
    story.ask("the first claims too much in its former epoch", owns(ANNA, 1, &[0, 1, 2]));
    story.ask("the second gets its partition", heartbeat(group, BERT, 2));
    story.ask("both are stable", describes);
    story.ask("the first of two leaves", heartbeat(group, ANNA, -1));
    story.ask("the second gets all", owns(BERT, 2, &[2]));
    story.ask("the second leaves", heartbeat(group, BERT, -1));
    story.ask("the group of two is deleted", DeleteGroupsRequest { groups_names: vec![group.clone()] });
    story
}

/// An instance id passes to another member only after the first one has left for a while (epoch -2).
fn static_members(step: i16) -> Story {
    let mut story = Story::new(step);
    let group = &Str::from(format!("static-consumers-{step}"));
    let on = |instance, request| ConsumerGroupHeartbeatRequest { instance_id: Some(text(instance)), ..request };
    let describes = ConsumerGroupDescribeRequest { group_ids: vec![group.clone()], ..Default::default() };
    story.ask("joins with an empty instance id", on("", entry(group, ANNA)));
    story.ask("a static member joins", on("desk", entry(group, ANNA)));
    story.ask("another joins with its instance id", on("desk", entry(group, BERT)));
    story.ask("another's heartbeat with its instance id", on("desk", heartbeat(group, BERT, 1)));
    story.ask("heartbeat with an unknown instance id", on("odd", heartbeat(group, ANNA, 1)));
    story.ask("leaves for a while without an instance id", heartbeat(group, ANNA, -2));
    story.ask("another leaves for it", on("desk", heartbeat(group, BERT, -2)));
    story.ask("leaves for a while", on("desk", heartbeat(group, ANNA, -2)));
    story.ask("the static member is away", describes.clone());
    story.ask("its successor joins", on("desk", entry(group, BERT)));
    story.ask("the predecessor's heartbeat", on("desk", heartbeat(group, ANNA, 1)));
    story.ask("the successor has its partitions", describes);
    story.ask("the successor leaves for good", on("desk", heartbeat(group, BERT, -1)));
    story.ask("the static group is deleted", DeleteGroupsRequest { groups_names: vec![group.clone()] });
    story
}
