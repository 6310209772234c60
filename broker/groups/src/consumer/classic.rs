//! Members of the classic protocol in a group of the consumer protocol: JoinGroup, SyncGroup, Heartbeat, LeaveGroup.
//!
//! The broker assigns their partitions too. A member learns from its heartbeat that it has to join again, says with
//! JoinGroup what it owns, and is told with SyncGroup what it may own. No request waits for another member.

use std::sync::Arc;

use tribunal_common::Ticket;
use tribunal_protocol::messages::join_group_request::JoinGroupRequest;
use tribunal_protocol::messages::join_group_response::JoinGroupResponse;
use tribunal_protocol::messages::leave_group_request::MemberIdentity;
use tribunal_protocol::messages::{
    HeartbeatRequest, HeartbeatResponse, LeaveGroupRequest, SyncGroupRequest, SyncGroupResponse,
};
use tribunal_protocol::{ErrorCode, Str, Uuid};

use crate::consumer::draft::{Classic, Draft};
use crate::consumer::group::ConsumerGroup;
use crate::consumer::member::{ClassicPart, ConsumerMember, Partitions, Progress};
use crate::consumer::topics::Topics;
use crate::consumer_protocol as wire;
use crate::groups::{Context, Groups};
use crate::join::{MAX_PROTOCOLS, MEMBER_ID_SINCE, rebalance_timeout};
use crate::leave::left;
use crate::member::detached;
use crate::out::{Alarm, Out, Reply, Then, Write};

impl Groups {
    /// Whether the group uses the consumer protocol and has members, so that members of the classic protocol are served
    /// by the functions of this file.
    pub fn is_shared(&self, group: &Str) -> bool {
        self.consumers.get(group).is_some_and(|group| !group.members.is_empty())
    }

    /// Whether the group uses the consumer protocol and has no members.
    pub fn is_empty_consumer_group(&self, group: &Str) -> bool {
        self.consumers.get(group).is_some_and(|group| group.members.is_empty())
    }

    /// Ends a group of the consumer protocol that has no members, because a member of the classic protocol joins. The member
    /// may join only once the records are appended.
    pub fn end_empty_consumer_group(&mut self, id: &Str, topics: &dyn Topics, cx: Context<'_>, out: &mut Out) {
        if self.is_empty_consumer_group(id)
            && let Ok(mut draft) = self.draft(id, false, topics, cx)
        {
            let tombstones = draft.next.tombstones(&draft.id);
            tombstones.into_iter().for_each(|record| draft.write(record));
            self.finish(draft, None, out);
        }
    }

    /// Serves JoinGroup.
    pub fn join_shared(
        &mut self,
        ticket: Ticket,
        version: i16,
        request: &JoinGroupRequest,
        topics: &dyn Topics,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        if let Err((error, member_id)) = self.try_join_shared(ticket, version, request, topics, cx, out) {
            let response = JoinGroupResponse { error_code: error.code(), member_id, ..JoinGroupResponse::default() };
            out.reply(ticket, Reply::Join(response));
        }
    }

    fn try_join_shared(
        &mut self,
        ticket: Ticket,
        version: i16,
        request: &JoinGroupRequest,
        topics: &dyn Topics,
        cx: Context<'_>,
        out: &mut Out,
    ) -> Result<(), (ErrorCode, Str)> {
        let refuse = |error: ErrorCode| (error, request.member_id.clone());
        let timeout = request.session_timeout_ms;
        if !(cx.cfg.min_session_timeout_ms..=cx.cfg.max_session_timeout_ms).contains(&timeout) {
            return Err(refuse(ErrorCode::InvalidSessionTimeout));
        }
        let is_unknown = request.member_id.is_empty();
        let mut draft = self.draft(&request.group_id, false, topics, cx).map_err(|refusal| refuse(refusal.error))?;
        let has_room = usize::try_from(cx.cfg.consumer.max_size).is_ok_and(|max| draft.next.members.len() < max);
        if !has_room && !draft.next.members.contains_key(&request.member_id) {
            return Err((ErrorCode::GroupMaxSizeReached, Str::new()));
        }
        if request.protocols.len() > MAX_PROTOCOLS || !accepts(&draft.next, request) {
            return Err(refuse(ErrorCode::InconsistentGroupProtocol));
        }
        let instance = request.group_instance_id.as_ref();
        let id = if is_unknown { self.next_member_id(instance, cx.caller) } else { request.member_id.clone() };
        if is_unknown && instance.is_none() && version >= MEMBER_ID_SINCE {
            return Err((ErrorCode::MemberIdRequired, id));
        }
        let subscription = request.protocols.first().and_then(|first| wire::subscription(&first.metadata));
        let subscription = subscription.ok_or(refuse(ErrorCode::InconsistentGroupProtocol))?;
        let before = match instance {
            None => draft.dynamic_member(&id, true),
            Some(instance) => draft.static_member(&id, instance, is_unknown, true, out),
        };
        let before = before.map_err(|refusal| refuse(refusal.error))?;
        let member = ConsumerMember {
            instance: instance.cloned().or_else(|| before.instance.clone()),
            rack: subscription.rack.or_else(|| before.rack.clone()),
            client_id: Str::from(cx.caller.name),
            client_host: Str::from(cx.caller.host),
            topics: subscription.topics.into_iter().collect(),
            rebalance_timeout_ms: rebalance_timeout(request),
            classic: Some(ClassicPart { session_timeout_ms: timeout, protocols: detached(&request.protocols) }),
            ..ConsumerMember::clone(&before)
        };
        let bump = draft.describe(&id, &before, member).map_err(|refusal| refuse(refusal.error))?;
        draft.settle(bump);
        let mut owned = Partitions::new();
        for (topic, partition) in &subscription.owned {
            if let Some((topic, _)) = topics.find(topic) {
                owned.entry(topic).or_default().insert(*partition);
            }
        }
        draft.reconcile(&id, Some(&owned), out).map_err(|refusal| refuse(refusal.error))?;
        if draft.next.memory.called.contains(&id) {
            Arc::make_mut(&mut draft.next).memory.called.remove(&id);
        }
        let mut generation_id = draft.next.members.get(&id).map_or(-1, |member| member.epoch);
        if draft.downgrade(&[], out) {
            // It has replaced the last member of the consumer protocol.
            if let Classic::Begins(group) = &draft.classic {
                generation_id = group.generation;
            }
        } else {
            out.set(Alarm::Session { group: draft.id.clone(), member: id.clone() }, timeout);
            // It has this time to ask for its assignment.
            out.set(Alarm::Rebalance { group: draft.id.clone(), member: id.clone() }, rebalance_timeout(request));
        }
        let response = JoinGroupResponse {
            generation_id,
            protocol_type: Some(Str::from_static(wire::TYPE)),
            protocol_name: request.protocols.first().map(|protocol| protocol.name.clone()),
            member_id: id,
            ..JoinGroupResponse::default()
        };
        self.finish(draft, Some((ticket, Reply::Join(response))), out);
        Ok(())
    }

    /// Serves SyncGroup.
    pub fn sync_shared(&mut self, ticket: Ticket, request: &SyncGroupRequest, topics: &dyn Topics, out: &mut Out) {
        let instance = request.group_instance_id.as_ref();
        let (id, generation) = (&request.member_id, request.generation_id);
        let response = match self.classic_member(&request.group_id, id, instance, generation) {
            Ok((_, member)) if names_another(&member, request) => Err(ErrorCode::InconsistentGroupProtocol),
            Ok((group, member)) if group.epoch > member.epoch && member.progress != Progress::Revoking => {
                self.call(&request.group_id, id, member.rebalance_timeout_ms, out);
                Err(ErrorCode::RebalanceInProgress)
            }
            Ok((_, member)) => {
                let alarm = Alarm::Rebalance { group: request.group_id.clone(), member: id.clone() };
                out.cancel(alarm);
                self.heard_classic(&request.group_id, id, &member, out);
                Ok(SyncGroupResponse {
                    protocol_type: request.protocol_type.clone(),
                    protocol_name: request.protocol_name.clone(),
                    assignment: encoded(&member, topics),
                    ..SyncGroupResponse::default()
                })
            }
            Err(error) => Err(error),
        };
        let response =
            response.unwrap_or_else(|error| SyncGroupResponse { error_code: error.code(), ..Default::default() });
        let reply = Reply::Sync(response);
        // The assignment counts only once it is committed.
        match self.uncommitted {
            0 => out.reply(ticket, reply),
            _ => out.writes.push(Write { records: Vec::new(), then: Then::Reply { ticket, reply } }),
        }
    }

    /// Serves Heartbeat.
    pub fn heartbeat_shared(&mut self, ticket: Ticket, request: &HeartbeatRequest, out: &mut Out) {
        let instance = request.group_instance_id.as_ref();
        let (id, generation) = (&request.member_id, request.generation_id);
        let error = match self.classic_member(&request.group_id, id, instance, generation) {
            Ok((group, member)) => {
                self.heard_classic(&request.group_id, id, &member, out);
                let joins = member.epoch < group.epoch
                    || member.progress == Progress::Revoking
                    || member.progress == Progress::Waiting && !waits(&group, id, &member);
                if joins {
                    self.call(&request.group_id, id, member.rebalance_timeout_ms, out);
                }
                if joins { ErrorCode::RebalanceInProgress } else { ErrorCode::None }
            }
            Err(error) => error,
        };
        out.reply(ticket, Reply::Heartbeat(HeartbeatResponse { error_code: error.code(), ..Default::default() }));
    }

    /// Serves LeaveGroup, which may name members of both protocols.
    pub fn leave_shared(
        &mut self,
        ticket: Ticket,
        version: i16,
        request: LeaveGroupRequest,
        topics: &dyn Topics,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let Ok(mut draft) = self.draft(&request.group_id, false, topics, cx) else { return };
        let mut leaving: Vec<Str> = Vec::new();
        let response = left(version, request, |member| {
            let id = leaver(&draft, member)?;
            if !leaving.contains(&id) {
                leaving.push(id);
            }
            Ok(())
        });
        draft.remove(&leaving, out);
        self.finish(draft, Some((ticket, Reply::Leave(response))), out);
    }

    /// A member of the classic protocol, and its group.
    fn classic_member(
        &self,
        group: &Str,
        id: &Str,
        instance: Option<&Str>,
        generation: i32,
    ) -> Result<(Arc<ConsumerGroup>, Arc<ConsumerMember>), ErrorCode> {
        let group = self.consumers.get(group).ok_or(ErrorCode::UnknownMemberId)?;
        if let Some(instance) = instance {
            let known = group.by_instance(instance).ok_or(ErrorCode::UnknownMemberId)?;
            if known != id {
                return Err(ErrorCode::FencedInstanceId);
            }
        }
        let member = group.members.get(id).filter(|member| member.classic.is_some());
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        match member.epoch == generation {
            true => Ok((Arc::clone(group), Arc::clone(member))),
            false => Err(ErrorCode::IllegalGeneration),
        }
    }

    fn heard_classic(&self, group: &Str, id: &Str, member: &ConsumerMember, out: &mut Out) {
        let timeout = member.classic.as_ref().map_or(0, |classic| classic.session_timeout_ms);
        out.set(Alarm::Session { group: group.clone(), member: id.clone() }, timeout);
    }

    /// Gives a member that has to join again its time for that, unless the time runs already.
    fn call(&mut self, group: &Str, id: &Str, timeout_ms: i32, out: &mut Out) {
        let Some(known) = self.consumers.get_mut(group).filter(|known| !known.memory.called.contains(id)) else {
            return;
        };
        Arc::make_mut(known).memory.called.insert(id.clone());
        out.set(Alarm::Rebalance { group: group.clone(), member: id.clone() }, timeout_ms);
    }
}

/// Whether the members of the classic protocol have a protocol in common with this one.
fn accepts(group: &ConsumerGroup, request: &JoinGroupRequest) -> bool {
    let has = |classic: &ClassicPart, name: &Str| classic.protocols.iter().any(|(protocol, _)| protocol == name);
    let all_have = |name: &Str| group.members.values().filter_map(|it| it.classic.as_ref()).all(|it| has(it, name));
    request.protocol_type == *wire::TYPE && request.protocols.iter().any(|protocol| all_have(&protocol.name))
}

fn names_another(member: &ConsumerMember, request: &SyncGroupRequest) -> bool {
    let name = member.classic.as_ref().and_then(|classic| classic.protocols.first()).map(|(name, _)| name);
    request.protocol_type.as_ref().is_some_and(|kind| *kind != *wire::TYPE)
        || request.protocol_name.as_ref().is_some_and(|asked| Some(asked) != name)
}

/// Whether a member still waits for a partition that another member has not revoked.
fn waits(group: &ConsumerGroup, id: &Str, member: &ConsumerMember) -> bool {
    let target = group.target.get(id).into_iter().flat_map(|target| target.iter());
    let mut missing = target.flat_map(|(&topic, of)| of.iter().map(move |&partition| (topic, partition)));
    missing.any(|(topic, partition): (Uuid, i32)| {
        !member.assigned.get(&topic).is_some_and(|assigned| assigned.contains(&partition))
            && group.is_held(topic, partition)
    })
}

fn leaver(draft: &Draft<'_>, member: &MemberIdentity) -> Result<Str, ErrorCode> {
    let Some(instance) = &member.group_instance_id else {
        let known = draft.dynamic_member(&member.member_id, false);
        return known.map(|_| member.member_id.clone()).map_err(|refusal| refusal.error);
    };
    let known = draft.next.by_instance(instance).ok_or(ErrorCode::UnknownMemberId)?;
    // An admin client removes a static member by its instance id alone.
    match member.member_id.is_empty() || member.member_id == *known {
        true => Ok(known.clone()),
        false => Err(ErrorCode::FencedInstanceId),
    }
}

/// A member's partitions in the bytes of the classic protocol.
fn encoded(member: &ConsumerMember, topics: &dyn Topics) -> bytes::Bytes {
    let version = member.classic.as_ref().and_then(|classic| classic.protocols.first());
    let version = version.and_then(|(_, metadata)| wire::version_of(metadata)).unwrap_or(0);
    let named = member.assigned.iter().filter_map(|(topic, of)| Some((topics.name(*topic)?, of)));
    let named: Vec<(Str, i32)> = named.flat_map(|(name, of)| of.iter().map(|at| (name.clone(), *at))).collect();
    wire::encode_assignment(version, &named)
}
