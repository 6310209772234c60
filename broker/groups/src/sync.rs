//! SyncGroup and Heartbeat.

use std::collections::BTreeMap;

use bytes::Bytes;
use tribunal_common::{Obs, Ticket};
use tribunal_protocol::messages::group_metadata_key::GroupMetadataKey;
use tribunal_protocol::messages::{HeartbeatRequest, HeartbeatResponse, SyncGroupRequest, SyncGroupResponse};
use tribunal_protocol::{ErrorCode, GroupRecord, Str};

use crate::group::{Group, State};
use crate::groups::{Context, Groups};
use crate::member::Member;
use crate::out::{Out, Reply, Then, Write};
use crate::rebalance::{answer_sync, heard_of};

impl Groups {
    /// Serves SyncGroup. The answer to a follower waits for the leader's assignment.
    pub fn sync(&mut self, ticket: Ticket, request: SyncGroupRequest, out: &mut Out) {
        if let Err(error) = self.try_sync(ticket, request, out) {
            let response = SyncGroupResponse { error_code: error.code(), ..SyncGroupResponse::default() };
            out.reply(ticket, Reply::Sync(response));
        }
    }

    fn try_sync(&mut self, ticket: Ticket, request: SyncGroupRequest, out: &mut Out) -> Result<(), ErrorCode> {
        if request.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let id = request.group_id.clone();
        let group = self.groups.get_mut(&id).ok_or(ErrorCode::UnknownMemberId)?;
        group.check_member(&request.member_id, request.group_instance_id.as_ref())?;
        if request.generation_id != group.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        // Before its first generation, a group has no protocol.
        let differs = |theirs: &Option<Str>, ours: &Option<Str>| theirs.is_some() && ours.is_some() && theirs != ours;
        if differs(&request.protocol_type, &group.protocol_type) || differs(&request.protocol_name, &group.protocol) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        match group.state {
            State::Empty => Err(ErrorCode::UnknownMemberId),
            State::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
            // Its assignment is the target of the consumer protocol, parts of which others may still own.
            State::Stable if self.downgrading.contains(&id) => Err(ErrorCode::RebalanceInProgress),
            State::Stable => {
                group.unsynced.remove(&request.member_id);
                if let Some(member) = group.members.get(&request.member_id) {
                    out.reply(ticket, Reply::Sync(sync_response(group, member)));
                }
                Ok(())
            }
            State::CompletingRebalance => {
                group.unsynced.remove(&request.member_id);
                let leads = group.is_leader(&request.member_id);
                group.members.update(&request.member_id, |member| {
                    answer_sync(member, ErrorCode::RebalanceInProgress, out);
                    member.syncing = Some(ticket);
                });
                if leads {
                    let given = request.assignments.iter().filter(|given| group.members.contains_key(&given.member_id));
                    let mut assignment: BTreeMap<Str, Bytes> = given
                        .map(|given| (given.member_id.clone(), Bytes::copy_from_slice(&given.assignment)))
                        .collect();
                    // By its members the assignment is told from that of another group with this id and generation.
                    for member in group.members.keys() {
                        assignment.entry(member.clone()).or_default();
                    }
                    let record = group.to_record(&assignment);
                    let record = GroupRecord::Group(GroupMetadataKey { group: id.clone() }, Some(record));
                    let then = Then::Assigned { group: id, generation: group.generation, assignment };
                    group.assigning += 1;
                    out.writes.push(Write { records: vec![record], then });
                }
                Ok(())
            }
        }
    }

    /// Handles the commit of an assignment: every waiting member gets its part.
    ///
    /// A leader that was not answered in time joins and assigns again, perhaps with partitions that it did not know before.
    /// The last assignment counts, because it is the one that the leader and the log know. In Kafka the first one counts,
    /// and nobody reads the new partitions until the next rebalance.
    pub(crate) fn assigned(
        &mut self,
        id: &Str,
        generation: i32,
        mut assignment: BTreeMap<Str, Bytes>,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let Some(group) = self.awaiting(id, generation) else { return };
        // The group may have expired or been deleted since the write, and begun again with the same generation.
        if !assignment.keys().any(|member| group.members.contains_key(member)) {
            return;
        }
        group.assigning = group.assigning.saturating_sub(1);
        if group.assigning > 0 {
            return;
        }
        group.members.update_all(|member| member.assignment = assignment.remove(&member.id).unwrap_or_default());
        group.enter(State::Stable, cx.now_ms);
        let answers: Vec<(Str, SyncGroupResponse)> = group
            .members
            .values()
            .filter(|member| member.syncing.is_some())
            .map(|member| (member.id.clone(), sync_response(group, member)))
            .collect();
        for (member, response) in answers {
            group.members.update(&member, |member| {
                if let Some(ticket) = member.syncing.take() {
                    out.reply(ticket, Reply::Sync(response));
                }
                // Its session may have ended without effect while its request waited.
                heard_of(id, member, out);
            });
        }
        let members = group.owners();
        out.observed.push(Obs::GenerationStarted { group: id.clone(), generation, members, end: -1 });
    }

    /// Handles a failure to write the assignment: the members join again.
    pub(crate) fn assignment_lost(
        &mut self,
        id: &Str,
        generation: i32,
        error: ErrorCode,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let Some(group) = self.awaiting(id, generation) else { return };
        group.members.update_all(|member| {
            if member.syncing.is_some() {
                heard_of(id, member, out);
            }
            answer_sync(member, error, out);
        });
        self.prepare(id, cx, out);
    }

    fn awaiting(&mut self, id: &Str, generation: i32) -> Option<&mut Group> {
        let group = self.groups.get_mut(id)?;
        (group.state == State::CompletingRebalance && group.generation == generation).then_some(group)
    }

    /// Serves Heartbeat.
    pub fn heartbeat(&mut self, ticket: Ticket, request: &HeartbeatRequest, out: &mut Out) {
        let error = self.try_heartbeat(request, out).err().unwrap_or(ErrorCode::None);
        out.reply(ticket, Reply::Heartbeat(HeartbeatResponse { error_code: error.code(), ..Default::default() }));
    }

    fn try_heartbeat(&mut self, request: &HeartbeatRequest, out: &mut Out) -> Result<(), ErrorCode> {
        if request.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let (id, group) = self.groups.get_key_value(&request.group_id).ok_or(ErrorCode::UnknownMemberId)?;
        group.check_member(&request.member_id, request.group_instance_id.as_ref())?;
        if request.generation_id != group.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        if let Some(member) = group.members.get(&request.member_id) {
            heard_of(id, member, out);
        }
        match group.state {
            State::Empty => Err(ErrorCode::UnknownMemberId),
            State::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
            State::CompletingRebalance | State::Stable => Ok(()),
        }
    }
}

fn sync_response(group: &Group, member: &Member) -> SyncGroupResponse {
    SyncGroupResponse {
        protocol_type: group.protocol_type.clone(),
        protocol_name: group.protocol.clone(),
        assignment: member.assignment.clone(),
        ..SyncGroupResponse::default()
    }
}
