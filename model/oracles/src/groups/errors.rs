//! The error that a group's coordinator owes each request.

use tribunal_common::SaferPath;
use tribunal_groups::{ConsumerGroup, Group, State as Phase};
use tribunal_protocol::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use tribunal_protocol::messages::join_group_request::JoinGroupRequest;
use tribunal_protocol::{ErrorCode as E, RequestBody as R, Str};

use super::state::State;
use crate::View;
use crate::exchange::Exchange;

/// What TxnOffsetCommit passes on from the transaction coordinator or the log.
pub(super) const OF_VERIFICATION: [E; 6] = [
    E::ConcurrentTransactions,
    E::InvalidProducerEpoch,
    E::InvalidProducerIdMapping,
    E::InvalidTxnState,
    E::ProducerFenced,
    E::TransactionAbortable,
];

/// The refusal, or `Err(None)` where the specification leaves the response open.
type Outcome<T = ()> = Result<T, Option<E>>;

fn unless(holds: bool, error: E) -> Outcome {
    if holds { Ok(()) } else { Err(Some(error)) }
}

pub(super) fn predict(view: &View<'_>, state: &State, is_downgrading: bool, exchange: &Exchange) -> Option<E> {
    outcome(view, state, is_downgrading, exchange).err().unwrap_or(Some(E::None))
}

fn outcome(view: &View<'_>, state: &State, is_downgrading: bool, exchange: &Exchange) -> Outcome {
    let classic = state.classic.as_ref();
    let in_generation = |member, instance: &Option<Str>, generation| {
        state.identify(member, instance.as_ref())?;
        match &state.consumer {
            // A classic member of a consumer group is told to rejoin according to its reconciliation.
            Some(group) => unless(group.members[member].classic.is_some(), E::UnknownMemberId)
                .and(unless(group.members[member].epoch == generation, E::IllegalGeneration))
                .and(Err(None)),
            None => classic.filter(|group| group.generation == generation).ok_or(Some(E::IllegalGeneration)),
        }
    };
    match &exchange.request {
        R::JoinGroup(_) if state.consumer.is_some() => Err(None),
        R::JoinGroup(request) => join(view, state, exchange.version, request),
        R::Heartbeat(request) => unless(
            in_generation(&request.member_id, &request.group_instance_id, request.generation_id)?.state
                != Phase::PreparingRebalance,
            E::RebalanceInProgress,
        ),
        R::SyncGroup(request) => {
            unless(
                exchange.version < 5 || request.protocol_type.is_some() && request.protocol_name.is_some(),
                E::InconsistentGroupProtocol,
            )?;
            let group = in_generation(&request.member_id, &request.group_instance_id, request.generation_id)?;
            let agrees = |given: &Option<Str>, own: &Option<Str>| {
                given.as_ref().zip(own.as_ref()).is_none_or(|(given, own)| given == own)
            };
            unless(
                agrees(&request.protocol_type, &group.protocol_type) && agrees(&request.protocol_name, &group.protocol),
                E::InconsistentGroupProtocol,
            )?;
            // A group that has just been downgraded has no leader, and is about to rebalance.
            group.leader.as_ref().ok_or(None)?;
            // A static member that returns meanwhile gives it a leader.
            unless(group.state != Phase::PreparingRebalance && !is_downgrading, E::RebalanceInProgress)
        }
        R::LeaveGroup(request) => match request
            .members
            .first()
            .map_or((&request.member_id, None), |one| (&one.member_id, one.group_instance_id.as_ref()))
        {
            (member, _) if classic.is_some_and(|group| group.pending().contains_key(member)) => Ok(()),
            (member, Some(instance)) if member.is_empty() => {
                unless(state.holder(instance).is_some(), E::UnknownMemberId)
            }
            (member, instance) => state.identify(member, instance),
        },
        R::ConsumerGroupHeartbeat(request) => heartbeat(view, state, request),
        R::OffsetCommit(request) => {
            let is_new = state
                .consumer
                .as_ref()
                .and_then(|group| group.members.get(&request.member_id))
                .is_some_and(|one| one.classic.is_none());
            unless(!is_new || exchange.version >= 9, E::UnsupportedVersion)?;
            let absent = if exchange.version >= 9 { E::GroupIdNotFound } else { E::IllegalGeneration };
            commit(
                state,
                (&request.member_id, request.group_instance_id.as_ref()),
                request.generation_id_or_member_epoch,
                absent,
            )?;
            unless(classic.is_none_or(|group| group.state != Phase::CompletingRebalance), E::RebalanceInProgress)?;
            // A batch must fit into a segment.
            let sizes = request
                .topics
                .iter()
                .flat_map(|topic| &topic.partitions)
                .map(|one| 200 + one.committed_metadata.as_ref().map_or(0, |text| text.len()));
            if sizes.sum::<usize>() < view.broker.config().groups.topic_segment_bytes as usize {
                Ok(())
            } else {
                Err(None)
            }
        }
        R::TxnOffsetCommit(request)
            if request.generation_id < 0 && request.member_id.is_empty() && request.group_instance_id.is_none() =>
        {
            Ok(())
        }
        R::TxnOffsetCommit(request) => match commit(
            state,
            (&request.member_id, request.group_instance_id.as_ref()),
            request.generation_id,
            E::IllegalGeneration,
        ) {
            Err(Some(E::StaleMemberEpoch)) => Err(Some(E::IllegalGeneration)),
            other => other,
        },
        R::OffsetFetch(request) => match (&state.consumer, &request.groups[0]) {
            (Some(group), asked) if asked.member_id.is_some() || asked.member_epoch >= 0 => {
                in_epoch(group, &asked.member_id.clone().unwrap_or_default(), asked.member_epoch)
            }
            _ => Ok(()),
        },
        R::DeleteGroups(_)
            if state.members().next().is_some() || classic.is_some_and(|group| !group.pending().is_empty()) =>
        {
            Err(Some(E::NonEmptyGroup))
        }
        R::DeleteGroups(_) | R::OffsetDelete(_) if state.is_absent() => Err(Some(E::GroupIdNotFound)),
        R::DeleteGroups(_) if classic.is_some_and(|group| group.state == Phase::Empty && !group.offsets.is_empty()) => {
            Ok(())
        }
        _ => Err(None),
    }
}

impl State {
    fn identify(&self, member: &Str, instance: Option<&Str>) -> Outcome {
        match instance {
            Some(instance) => unless(self.holder(instance).ok_or(E::UnknownMemberId)? == member, E::FencedInstanceId),
            None => unless(self.has(member), E::UnknownMemberId),
        }
    }
}

fn in_epoch(group: &ConsumerGroup, member: &Str, epoch: i32) -> Outcome {
    let member = group.members.get(member).ok_or(E::UnknownMemberId)?;
    unless(member.epoch == epoch, if member.classic.is_some() { E::IllegalGeneration } else { E::StaleMemberEpoch })
}

fn commit(state: &State, (member, instance): (&Str, Option<&Str>), generation: i32, absent: E) -> Outcome {
    let is_empty =
        state.members().next().is_none() && state.classic.as_ref().is_none_or(|group| group.state == Phase::Empty);
    match (&state.consumer, &state.classic) {
        _ if generation < 0 && is_empty => Ok(()),
        (Some(group), _) => in_epoch(group, member, generation),
        (_, Some(group)) => {
            state.identify(member, instance).and(unless(group.generation == generation, E::IllegalGeneration))
        }
        _ => Err(Some(if state.open.is_empty() { absent } else { E::UnknownMemberId })),
    }
}

fn join(view: &View<'_>, state: &State, version: i16, request: &JoinGroupRequest) -> Outcome {
    let (cfg, member) = (&view.broker.config().groups, &request.member_id);
    unless(
        (cfg.min_session_timeout_ms..=cfg.max_session_timeout_ms).contains(&request.session_timeout_ms),
        E::InvalidSessionTimeout,
    )?;
    unless(member.is_empty() || state.classic.is_some(), E::UnknownMemberId)?;
    let active = state.classic.as_ref().filter(|group| group.state != Phase::Empty);
    // During a rebalance the places go to those who join first.
    let (seated, is_seated) = match active {
        None => (0, false),
        Some(group) if group.state == Phase::PreparingRebalance => {
            (state.index.joining, group.members.get(member).is_some_and(|one| one.is_joining()))
        }
        Some(group) => (group.members.len(), group.members.contains_key(member)),
    };
    unless(seated < cfg.max_size as usize || is_seated, E::GroupMaxSizeReached)?;
    let fits = |group: &Group, name: &Str| {
        group.protocol_type.as_ref() == Some(&request.protocol_type) && state.all_support(name)
    };
    unless(
        !request.protocol_type.is_empty()
            && request.protocols.iter().any(|one| active.is_none_or(|group| fits(group, &one.name))),
        E::InconsistentGroupProtocol,
    )?;
    match &request.group_instance_id {
        instance if member.is_empty() => unless(instance.is_some() || version < 4, E::MemberIdRequired),
        None if state.classic.as_ref().is_some_and(|group| group.pending().contains_key(member)) => Ok(()),
        instance => state.identify(member, instance.as_ref()),
    }
}

fn heartbeat(view: &View<'_>, state: &State, request: &ConsumerGroupHeartbeatRequest) -> Outcome {
    let (id, epoch, cfg) = (&request.member_id, request.member_epoch, &view.broker.config().groups.consumer);
    let is_complete = request.rebalance_timeout_ms != -1
        && request.topic_partitions.as_ref().is_some_and(Vec::is_empty)
        && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some());
    if id.is_empty() {
        return Err(None);
    }
    unless(
        match epoch {
            0 => is_complete,
            -2 => request.instance_id.is_some(),
            _ => epoch >= -1,
        },
        E::InvalidRequest,
    )?;
    unless(
        request
            .server_assignor
            .as_ref()
            .is_none_or(|name| cfg.assignors.iter().any(|known| known.name() == name.as_str())),
        E::UnsupportedAssignor,
    )?;
    let Some(group) = &state.consumer else {
        unless(epoch == 0, E::GroupIdNotFound)?;
        // An upgrade depends on the policy and on the members' subscriptions.
        return if state.classic.is_none() { Ok(()) } else { Err(None) };
    };
    unless(epoch < 0 || group.members.len() < cfg.max_size as usize || state.has(id), E::GroupMaxSizeReached)?;
    match request.instance_id.as_ref().and_then(|instance| state.holder(instance)) {
        Some(holder) if epoch == 0 && group.members[holder].epoch == -2 => return Ok(()),
        Some(holder) if epoch == 0 && (holder != id || !view.takes(SaferPath::RepeatedStaticJoin)) => {
            return unless(group.members[holder].classic.is_some(), E::UnreleasedInstanceId);
        }
        _ if epoch == 0 => {}
        _ => state.identify(id, request.instance_id.as_ref())?,
    }
    let Some(member) = group.members.get(id).filter(|_| epoch >= 0) else { return Ok(()) };
    // A member that has missed one response may repeat its request, if it claims nothing that it has lost.
    let is_modest = || {
        super::consumer::owned(request).is_some_and(|owned| owned.is_subset(&super::consumer::flat(&member.assigned)))
    };
    unless(
        epoch == member.epoch || epoch == member.previous_epoch && epoch < member.epoch && is_modest(),
        E::FencedMemberEpoch,
    )
}
