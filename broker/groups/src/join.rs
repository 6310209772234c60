//! JoinGroup.

use tribunal_common::{Obs, SaferPath, Ticket, planted};
use tribunal_protocol::messages::group_metadata_key::GroupMetadataKey;
use tribunal_protocol::messages::join_group_request::JoinGroupRequest;
use tribunal_protocol::messages::join_group_response::JoinGroupResponse;
use tribunal_protocol::{ErrorCode, GroupRecord, Str};

use crate::group::{Group, State};
use crate::groups::{Context, Groups};
use crate::member::{Member, detached};
use crate::out::{Alarm, Out, Reply, Then, Write};
use crate::rebalance::{answer_join, answer_sync, heard_of};

/// The first version whose clients must know their member id before they join (KIP-394).
pub(crate) const MEMBER_ID_SINCE: i16 = 4;
/// The first version whose clients can be told to keep the assignment (KIP-814).
const SKIP_ASSIGNMENT_SINCE: i16 = 9;
/// The maximum number of member ids given out to clients that have not returned. Kafka has no such limit.
const MAX_PENDING: usize = 1_000;
/// The maximum size of the members of a group with their protocols, in bytes. Kafka has no such limit, but fails later:
/// the record of a generation, with this for one protocol, must fit into a batch of 1 MiB.
const MAX_METADATA: usize = 8 << 20;
/// The maximum number of protocols of a member. Kafka has no such limit. Protocols are compared each with each.
pub(crate) const MAX_PROTOCOLS: usize = 64;
/// The time in milliseconds after which a waiting new member is told to ask again, because its connection may be long
/// gone.
const NEW_MEMBER_TIMEOUT_MS: i32 = 300_000;

impl Groups {
    /// Serves JoinGroup. The answer may leave much later.
    pub fn join(&mut self, ticket: Ticket, version: i16, request: JoinGroupRequest, cx: Context<'_>, out: &mut Out) {
        let refuse = |error: ErrorCode, member_id: &Str, out: &mut Out| {
            let member_id = member_id.clone();
            let response = JoinGroupResponse { error_code: error.code(), member_id, ..JoinGroupResponse::default() };
            out.reply(ticket, Reply::Join(response));
        };
        let id = request.group_id.clone();
        if id.is_empty() {
            return refuse(ErrorCode::InvalidGroupId, &request.member_id, out);
        }
        if !(cx.cfg.min_session_timeout_ms..=cx.cfg.max_session_timeout_ms).contains(&request.session_timeout_ms) {
            return refuse(ErrorCode::InvalidSessionTimeout, &request.member_id, out);
        }
        let is_unknown = request.member_id.is_empty();
        if !is_unknown && !self.groups.contains_key(&id) {
            return refuse(ErrorCode::UnknownMemberId, &request.member_id, out);
        }
        let group = self.groups.get_or_insert_with(&id, || Group::new(cx.now_ms));
        if !has_room(group, &request, cx) {
            let member = request.member_id.clone();
            let was_member = group.members.contains_key(&member);
            if !member.is_empty() {
                self.remove_member(&id, &member, out);
            }
            if was_member {
                self.after_removal(&id, cx, out);
            }
            refuse(ErrorCode::GroupMaxSizeReached, &Str::new(), out);
            return self.drop_if_idle(&id);
        }
        let names = request.protocols.iter().map(|protocol| &protocol.name);
        if request.protocols.len() > MAX_PROTOCOLS || !group.accepts(&request.protocol_type, names) {
            refuse(ErrorCode::InconsistentGroupProtocol, &request.member_id, out);
            return self.drop_if_idle(&id);
        }
        if !is_unknown {
            return self.join_again(ticket, id, request, cx, out);
        }
        let member_id = self.next_member_id(request.group_instance_id.as_ref(), cx.caller);
        let Some(group) = self.groups.get_mut(&id) else { return };
        if let Some(instance) = &request.group_instance_id {
            return match group.instances.get(instance).cloned() {
                Some(old) if planted!(cx.bugs, Kafka8500) && group.state != State::Stable => {
                    // Both processes have this member id from now on, and neither is fenced.
                    group.members.update(&old, |member| member.joining = None);
                    self.join_again(ticket, id, JoinGroupRequest { member_id: old, ..request }, cx, out)
                }
                Some(old) => self.replace(ticket, version, (id, old, member_id), &request, cx, out),
                None => self.add_member(ticket, id, member_id, &request, cx, out),
            };
        }
        if version < MEMBER_ID_SINCE {
            return self.add_member(ticket, id, member_id, &request, cx, out);
        }
        group.pending.insert(member_id.clone(), ());
        out.set(Alarm::Session { group: id, member: member_id.clone() }, request.session_timeout_ms);
        refuse(ErrorCode::MemberIdRequired, &member_id, out);
    }

    /// Handles the JoinGroup of a member, or of a client that was given its member id.
    fn join_again(&mut self, ticket: Ticket, id: Str, request: JoinGroupRequest, cx: Context<'_>, out: &mut Out) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let member_id = request.member_id.clone();
        if group.pending.contains_key(&member_id) && request.group_instance_id.is_none() {
            return self.add_member(ticket, id, member_id, &request, cx, out);
        }
        if let Err(error) = group.check_member(&member_id, request.group_instance_id.as_ref()) {
            let response = JoinGroupResponse { error_code: error.code(), member_id, ..JoinGroupResponse::default() };
            return out.reply(ticket, Reply::Join(response));
        }
        let same = group.members.get(&member_id).is_some_and(|member| member.matches(&request.protocols));
        let rejoins = match group.state {
            State::PreparingRebalance => true,
            State::CompletingRebalance => !same,
            // A leader that joins again asks for a rebalance, for a reason that the coordinator does not know.
            State::Stable => !same || group.is_leader(&member_id),
            State::Empty => {
                let error_code = ErrorCode::UnknownMemberId.code();
                let response = JoinGroupResponse { error_code, member_id, ..JoinGroupResponse::default() };
                return out.reply(ticket, Reply::Join(response));
            }
        };
        if !rejoins {
            // The answer to its JoinGroup was lost, or it is a follower whose request has no effect.
            let mut response = group.join_response(&member_id);
            if group.state == State::Stable {
                response.members.clear();
            }
            return out.reply(ticket, Reply::Join(response));
        }
        update(group, &member_id, ticket, &request, out);
        self.rebalance(&id, cx, out);
    }

    fn add_member(
        &mut self,
        ticket: Ticket,
        id: Str,
        member_id: Str,
        request: &JoinGroupRequest,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let member = Member {
            id: member_id.clone(),
            instance: request.group_instance_id.clone(),
            client_id: Str::from(cx.caller.name),
            client_host: Str::from(cx.caller.host),
            session_timeout_ms: request.session_timeout_ms,
            rebalance_timeout_ms: rebalance_timeout(request),
            protocols: detached(&request.protocols),
            assignment: Default::default(),
            joining: Some(ticket),
            syncing: None,
            is_new: true,
            is_absent: false,
        };
        group.add(member, &request.protocol_type);
        group.grew |= group.initial && group.state == State::PreparingRebalance;
        out.set(Alarm::Session { group: id.clone(), member: member_id }, NEW_MEMBER_TIMEOUT_MS);
        self.rebalance(&id, cx, out);
    }

    /// Handles a static member that returns without its member id: it gets a new one, and the old one is fenced.
    fn replace(
        &mut self,
        ticket: Ticket,
        version: i16,
        (id, old_id, new_id): (Str, Str, Str),
        request: &JoinGroupRequest,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let leader = group.leader.clone();
        let was_leader = group.is_leader(&old_id);
        let Some(mut member) = group.remove(&old_id) else { return };
        answer_join(&mut member, ErrorCode::FencedInstanceId, out);
        answer_sync(&mut member, ErrorCode::FencedInstanceId, out);
        out.cancel(Alarm::Session { group: id.clone(), member: old_id });
        let old = Box::new(member.clone());
        member.id = new_id.clone();
        // Its session replaces the time limit of a new member, and must not end while its request waits.
        member.is_new = false;
        let kind = group.protocol_type.clone().unwrap_or_default();
        group.add(member, &kind);
        if was_leader {
            group.leader = Some(new_id.clone());
        }
        update(group, &new_id, ticket, request, out);
        if let Some(member) = group.members.get(&new_id) {
            heard_of(&id, member, out);
        }
        // Kafka does not ask whether the old member still owed a JoinGroup, and its partition then stays without an owner.
        let owes_join = cx.bugs.takes(SaferPath::ReplacedBetweenRounds) && group.awaits_join_of(&old);
        match group.state {
            State::Stable if group.select_protocol() == group.protocol && !owes_join => {
                let assignment = group.members.values().map(|m| (m.id.clone(), m.assignment.clone())).collect();
                let record = group.to_record(&assignment);
                let record = GroupRecord::Group(GroupMetadataKey { group: id.clone() }, Some(record));
                let skips = version >= SKIP_ASSIGNMENT_SINCE;
                let generation = group.generation;
                let then = Then::Replaced { group: id, generation, old, new: new_id, leader, skips };
                let records = if planted!(cx.bugs, Kafka10284) { Vec::new() } else { vec![record] };
                out.writes.push(Write { records, then });
            }
            State::CompletingRebalance if planted!(cx.bugs, Kafka9801) => {
                let response = group.join_response(&new_id);
                if let Some(ticket) = group.members.update(&new_id, |member| member.joining.take()).flatten() {
                    out.reply(ticket, Reply::Join(response));
                }
            }
            State::Stable if group.select_protocol() == group.protocol => {
                self.safer.add(SaferPath::ReplacedBetweenRounds);
                self.prepare(&id, cx, out);
            }
            // The leader may assign partitions to the old member id.
            State::Stable | State::CompletingRebalance => self.prepare(&id, cx, out),
            State::PreparingRebalance | State::Empty => self.complete_if_all_joined(&id, cx, out),
        }
    }

    /// Handles the commit of a static member's new id.
    pub(crate) fn replaced(
        &mut self,
        id: &Str,
        generation: i32,
        new_id: &Str,
        leader: Option<Str>,
        skips: bool,
        out: &mut Out,
    ) {
        let Some(group) = self.groups.get_mut(id) else { return };
        if group.state != State::Stable || group.generation != generation {
            // A rebalance has begun, and the member waits for it.
            return;
        }
        // The old member id is no member any more, also for those who watch.
        let members = group.owners();
        out.observed.push(Obs::GenerationStarted { group: id.clone(), generation, members, end: -1 });
        let mut response = group.join_response(new_id);
        if skips {
            response.skip_assignment = group.is_leader(new_id);
        } else {
            // A client that cannot be told to keep the assignment must not believe that it leads.
            response.members.clear();
            response.leader = leader.unwrap_or_default();
        }
        group.members.update(new_id, |member| {
            if let Some(ticket) = member.joining.take() {
                out.reply(ticket, Reply::Join(response));
            }
            // Its session may have ended without effect while its request waited.
            heard_of(id, member, out);
        });
    }

    /// Handles a failure to write a static member's new id: the member is restored.
    pub(crate) fn replacement_lost(
        &mut self,
        id: &Str,
        old: Member,
        new_id: &Str,
        leader: Option<Str>,
        error: ErrorCode,
        out: &mut Out,
    ) {
        let Some(group) = self.groups.get_mut(id) else { return };
        let Some(mut removed) = group.remove(new_id) else { return };
        removed.id = Str::new();
        answer_join(&mut removed, error, out);
        out.cancel(Alarm::Session { group: id.clone(), member: new_id.clone() });
        heard_of(id, &old, out);
        let kind = group.protocol_type.clone().unwrap_or_default();
        group.add(old, &kind);
        group.leader = leader;
    }
}

/// Takes over the contents of a member's request.
fn update(group: &mut Group, member_id: &Str, ticket: Ticket, request: &JoinGroupRequest, out: &mut Out) {
    group.members.update(member_id, |member| {
        // An earlier request of the member waits on a connection that the client has given up.
        answer_join(member, ErrorCode::UnknownMemberId, out);
        answer_sync(member, ErrorCode::RebalanceInProgress, out);
        member.protocols = detached(&request.protocols);
        member.session_timeout_ms = request.session_timeout_ms;
        member.rebalance_timeout_ms = rebalance_timeout(request);
        member.joining = Some(ticket);
    });
}

/// Version 0 has no rebalance timeout. The session timeout serves for both.
pub(crate) fn rebalance_timeout(request: &JoinGroupRequest) -> i32 {
    match request.rebalance_timeout_ms {
        ..0 => request.session_timeout_ms,
        given => given,
    }
}

/// Whether the group has room for the member of a request (`group.max.size`, KIP-389).
fn has_room(group: &Group, request: &JoinGroupRequest, cx: Context<'_>) -> bool {
    let member = &request.member_id;
    let max = usize::try_from(cx.cfg.max_size).unwrap_or(usize::MAX);
    let known = group.members.get(member);
    let room = match group.state {
        State::Empty => true,
        State::PreparingRebalance => {
            known.is_some_and(|member| member.joining.is_some()) || group.members.joining() < max
        }
        State::CompletingRebalance | State::Stable => known.is_some() || group.members.len() < max,
    };
    let new: usize = request.protocols.iter().map(|protocol| protocol.name.len() + protocol.metadata.len()).sum();
    let said_by_others = group.members.weight() - known.map_or(0, Member::weight);
    room && (!member.is_empty() || group.pending.len() < MAX_PENDING) && new + said_by_others <= MAX_METADATA
}
