//! A consumer group and its rules.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal_common::GroupMember;
use tribunal_contract::{SharedMap, SortedMap, SortedSet};
use tribunal_protocol::messages::group_metadata_value::{GroupMetadataValue, MemberMetadata};
use tribunal_protocol::messages::join_group_response::{JoinGroupResponse, JoinGroupResponseMember};
use tribunal_protocol::{ErrorCode, Str};

use crate::consumer_protocol;
use crate::member::Member;
use crate::members::Members;
use crate::offsets::Offsets;

/// The state of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// It has no members. It may have committed offsets.
    Empty,
    /// The members are asked to join the next generation.
    PreparingRebalance,
    /// The members have joined, and the leader's assignment is pending.
    CompletingRebalance,
    /// Every member has its assignment.
    Stable,
}

impl State {
    /// Kafka's name of the state.
    pub const fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::PreparingRebalance => "PreparingRebalance",
            State::CompletingRebalance => "CompletingRebalance",
            State::Stable => "Stable",
        }
    }
}

/// A consumer group. Its copies share their members and offsets, so a copy costs little.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Group {
    /// The group's state.
    pub state: State,
    /// Whether the present rebalance began without members. It then waits some time for others to join.
    pub(crate) initial: bool,
    /// Whether a member has joined during the initial delay.
    pub(crate) grew: bool,
    /// The time by which the initial delay may still be extended, in milliseconds.
    pub(crate) delay_left_ms: i32,
    /// The time at which it entered its state, in milliseconds since the epoch.
    pub state_since_ms: i64,
    /// The generation, which grows with every rebalance.
    pub generation: i32,
    /// The type of the members, `consumer` for consumers. `None` for a group that only stores offsets.
    pub protocol_type: Option<Str>,
    /// The protocol of the generation. `None` if there is none.
    pub protocol: Option<Str>,
    /// The id of the member that computes the assignment. `None` if there is none.
    pub leader: Option<Str>,
    /// The members by member id.
    pub members: Members,
    /// The static members: member ids by instance id.
    pub(crate) instances: SharedMap<Str, Str>,
    /// The member ids that were given out and whose clients have not joined yet (KIP-394).
    pub(crate) pending: SharedMap<Str, ()>,
    /// The ids of members that have not asked for their assignment yet.
    pub(crate) unsynced: SharedMap<Str, ()>,
    /// The number of assignments of this generation that the leader has sent and that are not committed yet.
    pub(crate) assigning: u32,
    /// The committed offsets by topic and partition.
    pub offsets: Offsets,
}

impl Group {
    /// The member ids that were handed out and have not joined yet.
    pub fn pending(&self) -> &SharedMap<Str, ()> {
        &self.pending
    }

    pub(crate) fn new(now_ms: i64) -> Group {
        Group {
            state: State::Empty,
            initial: false,
            grew: false,
            delay_left_ms: 0,
            state_since_ms: now_ms,
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            members: Members::default(),
            instances: SharedMap::new(),
            pending: SharedMap::new(),
            unsynced: SharedMap::new(),
            assigning: 0,
            offsets: SharedMap::new(),
        }
    }

    pub(crate) fn enter(&mut self, state: State, now_ms: i64) {
        self.initial = state == State::PreparingRebalance && self.state == State::Empty;
        self.state = state;
        self.state_since_ms = now_ms;
    }

    pub(crate) fn is_leader(&self, member: &Str) -> bool {
        self.leader.as_ref() == Some(member)
    }

    pub(crate) fn all_joined(&self) -> bool {
        self.pending.is_empty() && self.members.joining() == self.members.len()
    }

    /// The longest time that a rebalance waits for a member, in milliseconds.
    pub(crate) fn rebalance_timeout_ms(&self) -> i32 {
        self.members.values().map(|member| member.rebalance_timeout_ms).max().unwrap_or(0)
    }

    /// Adds a member. The first one determines the protocol type and becomes leader.
    pub(crate) fn add(&mut self, member: Member, protocol_type: &Str) {
        if self.members.is_empty() {
            self.protocol_type = Some(protocol_type.clone());
        }
        if self.leader.is_none() {
            self.leader = Some(member.id.clone());
        }
        if let Some(instance) = &member.instance {
            self.instances.insert(instance.clone(), member.id.clone());
        }
        self.pending.remove(&member.id);
        self.members.insert(member);
    }

    /// Removes a member, or a member id that was given out. If it was the leader, another member becomes leader.
    pub(crate) fn remove(&mut self, id: &Str) -> Option<Member> {
        self.pending.remove(id);
        self.unsynced.remove(id);
        let removed = self.members.remove(id);
        if let Some(instance) = removed.as_ref().and_then(|member| member.instance.as_ref())
            && self.instances.get(instance) == Some(id)
        {
            self.instances.remove(instance);
        }
        if self.is_leader(id) {
            self.leader = self.members.keys().next().cloned();
        }
        removed
    }

    /// Whether a member with these protocols can join.
    pub(crate) fn accepts<'a>(&self, protocol_type: &Str, mut names: impl Iterator<Item = &'a Str>) -> bool {
        if self.state == State::Empty || self.members.is_empty() && self.protocol_type.is_none() {
            return !protocol_type.is_empty() && names.next().is_some();
        }
        self.protocol_type.as_ref() == Some(protocol_type) && names.any(|name| self.members.all_support(name))
    }

    /// Checks that the request comes from a member, and that its instance id, if any, belongs to that member.
    pub(crate) fn check_member(&self, member: &Str, instance: Option<&Str>) -> Result<(), ErrorCode> {
        if let Some(instance) = instance {
            match self.instances.get(instance) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(current) if current != member => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        if self.members.contains_key(member) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// The protocol that all members support and most of them prefer. The first by name if there are several.
    pub(crate) fn select_protocol(&self) -> Option<Str> {
        let mut votes: SortedMap<&Str, usize> = SortedMap::new();
        for member in self.members.values() {
            let choice = member.protocols.iter().find(|(name, _)| self.members.all_support(name));
            if let Some((name, _)) = choice {
                *votes.entry(name).or_default() += 1;
            }
        }
        let most = votes.values().copied().max()?;
        votes.into_iter().find(|(_, count)| *count == most).map(|(name, _)| name.clone())
    }

    /// The answer to a member's JoinGroup for this generation. Only the leader gets the list of members.
    pub(crate) fn join_response(&self, member: &Str) -> JoinGroupResponse {
        let members = match (self.is_leader(member), &self.protocol) {
            (true, Some(protocol)) => self
                .members
                .values()
                .map(|other| JoinGroupResponseMember {
                    member_id: other.id.clone(),
                    group_instance_id: other.instance.clone(),
                    metadata: other.metadata(protocol),
                })
                .collect(),
            _ => Vec::new(),
        };
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            leader: self.leader.clone().unwrap_or_default(),
            member_id: member.clone(),
            members,
            ..JoinGroupResponse::default()
        }
    }

    /// The record of the generation with these assignments. Without members the group is empty.
    pub(crate) fn to_record(&self, assignment: &BTreeMap<Str, Bytes>) -> GroupMetadataValue {
        GroupMetadataValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            current_state_timestamp: self.state_since_ms,
            members: self
                .members
                .values()
                .map(|member| MemberMetadata {
                    member_id: member.id.clone(),
                    group_instance_id: member.instance.clone(),
                    client_id: member.client_id.clone(),
                    client_host: member.client_host.clone(),
                    rebalance_timeout: member.rebalance_timeout_ms,
                    session_timeout: member.session_timeout_ms,
                    subscription: self.protocol.as_ref().map(|protocol| member.metadata(protocol)).unwrap_or_default(),
                    assignment: assignment.get(&member.id).cloned().unwrap_or_default(),
                })
                .collect(),
        }
    }

    /// Whether the members are consumers.
    pub(crate) fn of_consumers(&self) -> bool {
        self.protocol_type.as_ref().is_some_and(|kind| *kind == *consumer_protocol::TYPE)
    }

    /// The topics that members subscribe to. `None` if they cannot be read, or if the members are not consumers.
    pub fn subscribed(&self) -> Option<BTreeSet<Str>> {
        if !self.of_consumers() {
            return None;
        }
        let mut topics = BTreeSet::new();
        if let Some(protocol) = &self.protocol {
            for member in self.members.values() {
                topics.extend(consumer_protocol::topics(&member.metadata(protocol))?);
            }
        } else if !self.members.is_empty() {
            return None;
        }
        Some(topics)
    }

    /// Tells whether a member may subscribe to a topic, so that its offsets are in use. The subscriptions are parsed once.
    pub(crate) fn subscribes_to(&self) -> impl Fn(&Str) -> bool {
        let topics = LazyCell::new(|| self.subscribed());
        move |topic| (*topics).as_ref().map_or(self.of_consumers(), |topics| topics.contains(topic))
    }

    /// Whether this generation took a partition from the member and gave it to nobody. Only the member's next JoinGroup
    /// begins the rebalance that assigns it (KIP-429).
    pub(crate) fn awaits_join_of(&self, member: &Member) -> bool {
        let protocol = self.protocol.as_ref().filter(|_| self.of_consumers());
        let subscription = protocol.and_then(|protocol| consumer_protocol::subscription(&member.metadata(protocol)));
        let mut revoked: SortedSet<_> = subscription.into_iter().flat_map(|subscription| subscription.owned).collect();
        // The member itself comes first: it has mostly kept everything.
        for owner in std::iter::once(member).chain(self.members.values()) {
            if revoked.is_empty() {
                break;
            }
            for partition in consumer_protocol::partitions(&owner.assignment).unwrap_or_default() {
                revoked.remove(&partition);
            }
        }
        !revoked.is_empty()
    }

    /// The members with the partitions that they own. One that missed the rebalance knows nothing of this generation, and
    /// may still read what it had. It is left out unless it has asked for its assignment.
    pub(crate) fn owners(&self) -> Vec<GroupMember> {
        let owned = |member: &Member| match self.of_consumers() {
            true => consumer_protocol::partitions(&member.assignment).unwrap_or_default(),
            false => Vec::new(),
        };
        let as_owner = |member: &Member| GroupMember {
            id: member.id.clone(),
            instance: member.instance.clone(),
            owned: owned(member),
        };
        self.members
            .values()
            .filter(|member| !(member.is_absent && self.unsynced.contains_key(&member.id)))
            .map(as_owner)
            .collect()
    }
}
