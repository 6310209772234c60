//! The classic protocol: when a group rebalances, and what its members are told.

use tribunal_contract::SortedMap;
use tribunal_groups::{Group, State as Phase};
use tribunal_protocol::messages::join_group_request::JoinGroupRequest;
use tribunal_protocol::messages::join_group_response::JoinGroupResponse;
use tribunal_protocol::{Bytes, ErrorCode as E, RequestBody as R, ResponseBody, Str};

use super::state::State;
use super::step::Step;
use crate::Finding;

/// What earlier steps of a group have left open.
#[derive(Clone, Default)]
pub(super) struct Pending {
    /// A generation, and what its leader has last assigned.
    assignment: Option<(i32, SortedMap<Str, Bytes>)>,
    /// The generation that came from the consumer protocol. It ends once the downgrade is stored.
    downgraded: Option<i32>,
}

pub(super) fn check(step: &Step<'_>, Pending { assignment, downgraded }: &mut Pending) -> Finding {
    if step.old.classic.is_none() || step.old.consumer.is_some() {
        *assignment = None;
        *downgraded = step.old.consumer.as_ref().and(step.new.classic.as_ref()).map(|group| group.generation);
    }
    let (Some(old), Some(new), None, None) =
        (&step.old.classic, &step.new.classic, &step.old.consumer, &step.new.consumer)
    else {
        return Ok(());
    };
    if step.asked.iter().any(|one| !one.is_exact) {
        *assignment = None;
        return Ok(());
    }
    require!(
        (0..=1).contains(&(new.generation - old.generation)) || old.state == Phase::Empty,
        "goes from generation {} to {}",
        old.generation,
        new.generation
    );
    rebalance(step, old, new, *downgraded == Some(old.generation))?;
    if let Some(R::SyncGroup(request)) = step.only().filter(|one| one.takes_effect()).map(|one| &one.request)
        && old.state == Phase::CompletingRebalance
        && old.leader.as_ref() == Some(&request.member_id)
    {
        *assignment = Some((
            old.generation,
            request.assignments.iter().map(|one| (one.member_id.clone(), one.assignment.clone())).collect(),
        ));
    }
    if let Some((generation, given)) = assignment.take_if(|_| new.state != Phase::CompletingRebalance)
        && (generation, Phase::Stable) == (new.generation, new.state)
    {
        require!(
            new.members.iter().all(|(id, one)| one.assignment == given.get(id).cloned().unwrap_or_default()),
            "begins generation {generation} with another assignment than its leader's"
        );
    }
    for exchange in step.asked.iter().filter(|one| one.error() == Some(E::None)) {
        match (&exchange.request, &exchange.response) {
            // A response of a consumer group may arrive after its downgrade.
            _ if exchange.predicted.error.is_none() => {}
            (_, Some(ResponseBody::JoinGroup(response))) => joined(step.new, new, response)?,
            (R::SyncGroup(request), Some(ResponseBody::SyncGroup(response))) => {
                require!(
                    (new.state, new.generation) == (Phase::Stable, request.generation_id)
                        && new.members.get(&request.member_id).is_some_and(|one| one.assignment == response.assignment),
                    "gives {} an assignment that is not its own in a stable generation",
                    request.member_id
                );
            }
            _ => {}
        }
    }
    Ok(())
}

fn is_same(group: &Group, id: &Str, request: &JoinGroupRequest) -> bool {
    group.members.get(id).is_some_and(|one| {
        one.protocols
            .iter()
            .map(|(name, metadata)| (name, metadata))
            .eq(request.protocols.iter().map(|one| (&one.name, &one.metadata)))
    })
}

fn rebalance(step: &Step<'_>, old: &Group, new: &Group, is_downgraded: bool) -> Finding {
    let rebalances = new.state == Phase::PreparingRebalance || new.generation != old.generation;
    let has_other_members = step.new.classic_changes(step.old).any(|one| one.old.is_none() || one.new.is_none());
    let mut is_due = Some(has_other_members);
    match step.only().map(|one| (one, &one.request)) {
        Some((one, R::JoinGroup(request))) if one.takes_effect() => {
            let id = request
                .group_instance_id
                .as_ref()
                .and_then(|instance| step.new.holder(instance))
                .unwrap_or(&request.member_id);
            require!(
                id.is_empty() || is_same(new, id, request),
                "does not keep the subscription with which {id} joins"
            );
            let is_updated = new.members.get(id).is_none_or(|one| {
                one.session_timeout_ms == request.session_timeout_ms
                    && (one.rebalance_timeout_ms == request.rebalance_timeout_ms || request.rebalance_timeout_ms < 0)
            });
            require!(is_updated || !rebalances, "does not keep the timeouts with which {id} joins");
            is_due = match request.group_instance_id.as_ref().and_then(|instance| step.old.holder(instance)) {
                // `static-member-kept` checks the return of a static member to a stable group.
                Some(_) if request.member_id.is_empty() && old.state == Phase::Stable => None,
                _ => Some(!is_same(old, id, request) || old.state == Phase::Stable && old.leader.as_ref() == Some(id)),
            };
        }
        // The assignment or an upgrade could not be stored, or a member left that had not finished joining.
        Some((one, R::SyncGroup(_) | R::LeaveGroup(_) | R::ConsumerGroupHeartbeat(_)))
            if is_due == Some(false)
                && (one.error().is_some_and(crate::causes::is_of_coordinator) || old.pending() != new.pending()) =>
        {
            is_due = None
        }
        _ => {}
    }
    if matches!(old.state, Phase::Stable | Phase::CompletingRebalance) && old.leader.is_some() {
        require!(
            is_due != Some(true) || rebalances,
            "does not rebalance generation {}, although its members or their subscriptions have changed",
            old.generation
        );
        require!(
            is_due != Some(false) || !rebalances || is_downgraded,
            "rebalances generation {} without a cause",
            old.generation
        );
    }
    Ok(())
}

/// Checks a successful response to JoinGroup. `group` is the classic group of `state`.
fn joined(state: &State, group: &Group, response: &JoinGroupResponse) -> Finding {
    let id = &response.member_id;
    require!(
        group.members.contains_key(id)
            && (response.generation_id, &response.protocol_name) == (group.generation, &group.protocol),
        "tells {id} generation {} and protocol {}, which are not the group's",
        response.generation_id,
        response.protocol_name.as_deref().unwrap_or("none")
    );
    let Some(protocol) = group.protocol.as_ref().filter(|protocol| state.all_support(protocol)) else {
        return Err("chooses a protocol that a member does not support".to_owned());
    };
    if group.state == Phase::CompletingRebalance {
        require!(
            group.leader.as_ref() == Some(&response.leader) && group.members.contains_key(&response.leader),
            "names {} as the leader",
            response.leader
        );
        let told = response.members.iter().map(|one| (&one.member_id, &one.group_instance_id, &one.metadata));
        let subscriptions = group.members.values().filter_map(|one| {
            let (_, metadata) = one.protocols.iter().find(|(name, _)| name == protocol)?;
            Some((&one.id, &one.instance, metadata))
        });
        require!(
            if response.leader == *id { told.eq(subscriptions) } else { response.members.is_empty() },
            "tells {id} the wrong members: only the leader gets them, with their subscriptions"
        );
    } else {
        require!(
            response.leader != *id || response.skip_assignment,
            "lets {id} assign partitions in a stable generation"
        );
    }
    Ok(())
}
