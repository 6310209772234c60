//! The membership: joining, assigning, staying and leaving.

use std::collections::BTreeMap;

use bytes::Bytes;
use tribunal_contract::{Effects, SortedSet};
use tribunal_protocol::messages::{HeartbeatResponse, JoinGroupResponse, SyncGroupResponse};
use tribunal_protocol::{ErrorCode, Str};

use crate::group::coordinator::Coordinator;
use crate::group::owned::Change;
use crate::group::requests::MAX_CALLS;
use crate::group::wire::{Subscription, decode_assignment, encode_assignment};
use crate::group::{Assignor, GroupConsumer, GroupEvent, HEARTBEAT, RETRY, Subscriber, TopicPartition};
use crate::io::DynClientIo;

/// The stage of the membership.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stage {
    /// In no generation, and not joining at present.
    Out,
    /// Partitions are being revoked before the member joins or leaves.
    GivingUp { what: Vec<TopicPartition>, step: Step },
    /// A JoinGroup is due.
    Join,
    /// A JoinGroup is in flight.
    Joining,
    /// This member leads the generation, and waits for the topics' metadata before it assigns.
    Leading { protocol: Str, members: Vec<Subscriber>, renewed: bool, skips: bool },
    /// A SyncGroup is due. The leader's contains the assignments.
    Sync { protocol: Str, assignments: Vec<(Str, Bytes)> },
    /// A SyncGroup is in flight.
    Syncing { protocol: Str },
    /// In a generation with an assignment.
    Stable,
    /// The member is leaving the group.
    Leaving,
    /// The member has ended.
    Ended,
}

/// The steps of revoking partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    /// The auto commit is in flight.
    Committing,
    /// The application was told.
    Releasing,
    /// The application has released the partitions. Its commits may be in flight.
    Released,
}

/// An assignment that the member has not applied yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Given(pub(super) Vec<TopicPartition>);

impl Stage {
    pub(super) fn must_release(&self) -> bool {
        matches!(self, Stage::GivingUp { step: Step::Releasing, .. })
    }

    pub(super) fn release(&mut self) {
        if let Stage::GivingUp { step, .. } = self {
            *step = Step::Released;
        }
    }

    /// Whether heartbeats, commits and lookups of offsets may be sent. No request is sent behind a parked one.
    pub(super) fn is_free(&self) -> bool {
        matches!(self, Stage::Stable | Stage::GivingUp { .. })
    }
}

impl GroupConsumer {
    /// Takes all steps that are possible now.
    pub(super) fn go_on(&mut self, io: &mut DynClientIo<'_>) {
        if self.stage == Stage::Ended {
            return;
        }
        if self.generation < 0 {
            self.drop_commits(ErrorCode::UnknownMemberId, io);
        }
        if !self.busy {
            if self.stage == Stage::Stable
                && let Some(given) = self.given.take()
            {
                self.take_assignment(given, io);
            }
            if self.rejoin && !self.overrun && matches!(self.stage, Stage::Out | Stage::Stable) {
                self.begin_giving_up();
            }
            if self.commits.auto_due && self.stage == Stage::Stable {
                self.auto_commit_due(io);
            }
        }
        self.assign_if_known();
        self.give_up_further(io);
        self.send_what_is_due(io);
        self.await_coordinator(io);
        // The revoked partitions may have been the last that the consumer waited for.
        self.consumer.pump(io);
    }

    fn begin_giving_up(&mut self) {
        self.rejoin = false;
        let everything = self.closing || !self.config.is_cooperative() || self.generation < 0;
        let what: Vec<TopicPartition> =
            self.owned.partitions().filter(|(topic, _)| everything || !self.topics.contains(topic)).cloned().collect();
        if !self.config.is_cooperative() && !what.is_empty() {
            self.given_up = what.clone();
        }
        if self.generation >= 0 {
            self.auto_commit();
        }
        self.stage = Stage::GivingUp { what, step: Step::Committing };
    }

    fn give_up_further(&mut self, io: &mut DynClientIo<'_>) {
        let Stage::GivingUp { what, step } = &mut self.stage else { return };
        if *step == Step::Committing && (self.generation < 0 || self.commits.is_idle()) {
            let what = std::mem::take(what);
            let waits = self.generation >= 0 && !what.is_empty();
            *step = if waits { Step::Releasing } else { Step::Released };
            if self.generation >= 0 {
                self.give_up(what, Change::Revoked, io);
            }
            if waits {
                self.set_busy(true, io);
            }
        }
        let released = matches!(self.stage, Stage::GivingUp { step: Step::Released, .. });
        if !released || !(self.generation < 0 || self.commits.is_idle()) {
            return;
        }
        if self.generation < 0 && !self.owned.is_empty() {
            let lost = self.owned.partitions().cloned().collect();
            self.give_up(lost, Change::Lost, io);
            (self.last_generation, self.given_up) = (-1, Vec::new());
        }
        if self.closing && !self.owned.is_empty() {
            // The revocation that was under way has taken only some partitions.
            (self.stage, self.rejoin) = (Stage::Stable, true);
            return self.go_on(io);
        }
        if self.is_reconciled() && self.generation >= 0 && !self.closing {
            self.stage = Stage::Stable;
            self.set_auto_commit(io);
            return self.acknowledge();
        }
        self.stage = Stage::Join;
        if self.closing {
            io.fx.cancel_timer(HEARTBEAT);
            self.leaving = self.leaver();
            self.stage = Stage::Leaving;
            if self.leaving.is_none() {
                self.end(GroupEvent::Closed);
            }
        }
    }

    /// The member id to be removed from the group. A static member of the classic protocol leaves without a word.
    fn leaver(&self) -> Option<Str> {
        let tells = self.is_reconciled() || self.config.instance.is_none();
        (tells && !self.member.is_empty()).then(|| self.member.clone())
    }

    fn send_what_is_due(&mut self, io: &mut DynClientIo<'_>) {
        if self.leaving.is_some()
            && (!self.resting || matches!(self.coordinator, Coordinator::Known(_)))
            && let Some(node) = self.coordinator_ready(MAX_CALLS, io)
            && let Some(member) = self.leaving.take()
        {
            match self.is_reconciled() {
                true => self.send_consumer_leave(node, member, io),
                false => self.send_leave(node, member, io),
            }
        }
        if self.resting {
            return;
        }
        let commits = self.stage.is_free() && self.commits.are_waiting();
        let places = self.stage.is_free() && self.is_unplaced() && !self.unconfirmed;
        let beats = self.stage.is_free() && self.generation >= 0 && self.heartbeat_due && !self.heartbeat_out;
        if (commits || places || beats)
            && let Some(node) = self.coordinator_ready(MAX_CALLS, io)
        {
            if commits {
                self.send_commit(node, io);
            }
            if places {
                self.send_offset_fetch(node, io);
            }
            if beats {
                match self.is_reconciled() {
                    true => self.send_consumer_heartbeat(node, io),
                    false => self.send_heartbeat(node, io),
                }
            }
        }
        if matches!(self.stage, Stage::Join | Stage::Sync { .. })
            && let Some(node) = self.coordinator_ready(1, io)
        {
            match std::mem::replace(&mut self.stage, Stage::Joining) {
                Stage::Sync { protocol, assignments } => {
                    self.send_sync(node, &protocol, assignments, io);
                    self.stage = Stage::Syncing { protocol };
                }
                _ => {
                    io.fx.cancel_timer(HEARTBEAT);
                    self.rejoin = false;
                    match self.is_reconciled() {
                        true => self.send_consumer_heartbeat(node, io),
                        false => self.send_join(node, io),
                    }
                }
            }
        }
    }

    pub(super) fn on_join(&mut self, response: JoinGroupResponse, io: &mut DynClientIo<'_>) {
        if self.stage != Stage::Joining {
            return;
        }
        self.stage = Stage::Join;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => self.joined(response, io),
            ErrorCode::MemberIdRequired => self.member = response.member_id.clone(),
            ErrorCode::CoordinatorLoadInProgress | ErrorCode::RebalanceInProgress => self.rest(io),
            ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator => {
                self.forget_coordinator();
                self.rest(io);
            }
            error @ (ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) => {
                self.lose_generation(error, io);
                self.rest(io);
            }
            error => self.fail(error, io),
        }
    }

    fn joined(&mut self, response: JoinGroupResponse, io: &mut DynClientIo<'_>) {
        self.failures = 0;
        self.member = response.member_id.clone();
        // A static member stays in its group through a generation that it misses, in which others may get its partitions.
        let has_missed_one =
            self.config.instance.is_some() && response.generation_id.saturating_sub(self.generation) > 1;
        if has_missed_one && !self.owned.is_empty() {
            return self.lose_generation(ErrorCode::IllegalGeneration, io);
        }
        self.generation = response.generation_id;
        let protocol = response.protocol_name.unwrap_or_default();
        let leads = response.leader == self.member;
        let assignor = Assignor::from_name(&protocol).filter(|assignor| self.config.assignors.contains(assignor));
        let Some(assignor) = assignor else { return self.fail(ErrorCode::InconsistentGroupProtocol, io) };
        self.counts.clear();
        if !leads {
            self.stage = Stage::Sync { protocol, assignments: Vec::new() };
            return;
        }
        let members = response.members.into_iter().map(|member| {
            // A member whose subscription cannot be read gets no partitions.
            let subscription = Subscription::decode(&member.metadata).unwrap_or(Subscription {
                topics: Vec::new(),
                user_data: None,
                owned: Vec::new(),
                generation: -1,
                rack: None,
            });
            let instance = member.group_instance_id;
            assignor.subscriber(member.member_id.clone(), instance, subscription)
        });
        self.stage =
            Stage::Leading { protocol, members: members.collect(), renewed: false, skips: response.skip_assignment };
    }

    /// Assigns as leader, once it knows for each topic the number of partitions, or that the topic does not exist.
    fn assign_if_known(&mut self) {
        let Stage::Leading { protocol, members, renewed, skips } = &self.stage else { return };
        let topics: SortedSet<&Str> = members.iter().flat_map(|member| &member.topics).collect();
        let counts: BTreeMap<Str, u32> =
            topics.into_iter().map(|topic| (topic.clone(), self.consumer.partition_count(topic))).collect();
        if counts.values().any(|count| *count == 0) && !renewed {
            return self.consumer.want_metadata();
        }
        let assignor = Assignor::from_name(protocol).unwrap_or(Assignor::Range);
        // A static leader that has returned keeps the assignment, and only watches the topics of all members (KIP-814).
        let assignment = if *skips { BTreeMap::new() } else { assignor.assign(members, &counts) };
        let assignments =
            assignment.into_iter().map(|(member, assigned)| (member, encode_assignment(&assigned))).collect();
        self.stage = Stage::Sync { protocol: protocol.clone(), assignments };
        self.counts = counts;
    }

    pub(super) fn on_sync(&mut self, generation: i32, response: &SyncGroupResponse, io: &mut DynClientIo<'_>) {
        if generation != self.generation || !matches!(self.stage, Stage::Syncing { .. }) {
            return;
        }
        self.stage = Stage::Join;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                (self.failures, self.unconfirmed) = (0, false);
                self.stage = Stage::Stable;
                self.given = Some(Given(decode_assignment(&response.assignment).unwrap_or_default()));
                self.set_heartbeat(self.config.heartbeat_interval, io);
            }
            ErrorCode::RebalanceInProgress => {}
            ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator => {
                self.forget_coordinator();
                self.rest(io);
            }
            ErrorCode::CoordinatorLoadInProgress => self.rest(io),
            error @ (ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) => self.lose_generation(error, io),
            error => self.fail(error, io),
        }
    }

    fn take_assignment(&mut self, Given(assigned): Given, io: &mut DynClientIo<'_>) {
        (self.last_generation, self.last_member) = (self.generation, self.member.clone());
        self.given_up.clear();
        let gone: Vec<TopicPartition> =
            self.owned.partitions().filter(|partition| assigned.binary_search(partition).is_err()).cloned().collect();
        let new = assigned.into_iter().filter(|partition| !self.owned.contains(partition)).collect();
        self.take(new, io);
        if gone.is_empty() {
            self.set_auto_commit(io);
        } else {
            // A cooperative member revokes the partitions that move, and joins again so that they can be assigned
            // (KIP-429).
            self.auto_commit();
            self.stage = Stage::GivingUp { what: gone, step: Step::Committing };
        }
    }

    pub(super) fn on_heartbeat(&mut self, generation: i32, response: &HeartbeatResponse, io: &mut DynClientIo<'_>) {
        self.heartbeat_out = false;
        if generation != self.generation {
            return;
        }
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => (self.failures, self.unconfirmed) = (0, false),
            ErrorCode::RebalanceInProgress => self.rejoin = true,
            ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator => {
                self.forget_coordinator();
                self.heartbeat_due = true;
                self.rest(io);
            }
            error @ (ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) => self.lose_generation(error, io),
            error @ (ErrorCode::FencedInstanceId | ErrorCode::GroupAuthorizationFailed) => self.fail(error, io),
            _ => {}
        }
    }

    /// Handles the loss of the generation: the member's partitions are lost, and it joins again.
    pub(super) fn lose_generation(&mut self, error: ErrorCode, io: &mut DynClientIo<'_>) {
        io.fx.cancel_timer(HEARTBEAT);
        self.heartbeat_due = false;
        self.generation = -1;
        self.losses += 1;
        self.revoked_at.clear();
        self.forget_assignment();
        if error != ErrorCode::IllegalGeneration && !self.is_reconciled() {
            self.member = Str::new();
        }
        self.given = None;
        self.rejoin = true;
        if !self.must_release() && self.stage != Stage::Leaving {
            self.stage = Stage::Out;
        }
    }

    /// Handles an application that has not polled for `max.poll.interval.ms`. A static member keeps its place until its
    /// session ends.
    pub(super) fn poll_overrun(&mut self, io: &mut DynClientIo<'_>) {
        self.abandon_rebalance(io);
        self.leaving = self.leaver().or(self.leaving.take());
        self.lose_generation(ErrorCode::UnknownMemberId, io);
        self.stage = Stage::Out;
        (self.overrun, self.rejoin, self.busy) = (true, false, false);
    }

    /// Abandons a request that the coordinator has parked, so that others can be sent.
    pub(super) fn abandon_rebalance(&mut self, io: &mut DynClientIo<'_>) {
        if matches!(self.stage, Stage::Joining | Stage::Syncing { .. })
            && let Coordinator::Known(node) = self.coordinator
        {
            self.stage = Stage::Out;
            let lost = self.links.abandon(io.fx, node);
            self.unreachable(node, lost, io);
        } else if matches!(self.stage, Stage::Join | Stage::Sync { .. } | Stage::Leading { .. }) {
            self.stage = Stage::Out;
        }
    }

    pub(super) fn metadata_renewed(&mut self, io: &mut DynClientIo<'_>) {
        self.follow_pattern();
        if let Stage::Leading { renewed, .. } = &mut self.stage {
            *renewed = true;
        } else if self.is_reconciled() {
            self.name_assignment();
        } else if self.stage == Stage::Stable {
            let counts = std::mem::take(&mut self.counts);
            // Partitions were added, or a topic was created or deleted, so the leader asks for a rebalance.
            self.rejoin |= counts.iter().any(|(topic, count)| self.consumer.partition_count(topic) != *count);
            self.counts = counts;
        }
        self.go_on(io);
    }

    pub(super) fn on_left(&mut self) {
        if self.stage == Stage::Leaving {
            self.end(GroupEvent::Closed);
        }
    }

    /// Ends a member that cannot continue.
    pub(super) fn fail(&mut self, error: ErrorCode, io: &mut DynClientIo<'_>) {
        self.abandon(error, GroupEvent::Failed(error), io);
    }

    /// Ends the member without a word to its coordinator. Its partitions are lost, and waiting commits fail with `error`.
    pub(super) fn abandon(&mut self, error: ErrorCode, last: GroupEvent, io: &mut DynClientIo<'_>) {
        let lost = self.owned.partitions().cloned().collect();
        self.give_up(lost, Change::Lost, io);
        self.generation = -1;
        self.drop_commits(error, io);
        for timer in [HEARTBEAT, RETRY] {
            io.fx.cancel_timer(timer);
        }
        self.set_busy(false, io);
        self.end(last);
    }

    fn end(&mut self, event: GroupEvent) {
        self.stage = Stage::Ended;
        self.events.push_back(event);
    }
}
