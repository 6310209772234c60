//! A member leaves only by request, by replacement or by a timeout, and timeouts do fire.

use tribunal_contract::{IndexedMap, SortedSet, Span, Time};
use tribunal_groups::{ConsumerMember, Progress, State as Phase};
use tribunal_model::{Entity, Property};
use tribunal_protocol::{ErrorCode as E, RequestBody as R, Str};

use super::state::State;
use super::step::Step;
use crate::exchange::Exchange;
use crate::open::Open;
use crate::{Finding, View};

#[derive(Clone, Default)]
pub(super) struct Clocks {
    members: IndexedMap<Str, Clock>,
    /// The time of the group's last step. A member with a dormant request counts as touched then.
    advanced: Time,
    /// When a classic group began to wait for joins or for syncs, and the least and greatest rebalance timeout since.
    phase: (Time, i32, i32),
    /// Whether it had a static member since. A group waits anew while only absent static members are left.
    had_static: bool,
}

#[derive(Clone, Copy, Default)]
struct Clock {
    /// The session has certainly been renewed then, for so many milliseconds.
    renewed: (Time, i32),
    /// It has certainly not been renewed later, nor for longer.
    touched: (Time, i32),
    /// Since when the member owes partitions, and when that debt last changed.
    revoking: Option<(Time, Time)>,
    /// The least and greatest rebalance timeout since it began to owe them.
    patience: (i32, i32),
    has_synced: bool,
    /// Whether its first JoinGroup still waits.
    is_new: bool,
    /// Whether it has sent another request meanwhile. As in Kafka, that starts its session, which the wait does not extend.
    is_early: bool,
}

impl Clock {
    fn is_silent(&self, has_passed: &dyn Fn(Time, i32) -> bool, waits: bool) -> bool {
        has_passed(self.renewed.0, self.renewed.1) && (!waits || self.is_new && self.is_early)
    }

    /// Follows a step at the time `at`. `before` and `after` are the member, each only if it has to revoke partitions.
    fn follow_revocation(&mut self, at: Time, before: Option<&ConsumerMember>, after: Option<&ConsumerMember>) {
        let Some(member) = after else { return self.revoking = None };
        let timeout = member.rebalance_timeout_ms;
        let Some((since, last_change)) = self.revoking else {
            self.patience = (timeout, timeout);
            return self.revoking = Some((at, at));
        };
        self.patience = (self.patience.0.min(timeout), self.patience.1.max(timeout));
        self.revoking = Some((since, if before == after { last_change } else { at }));
    }
}

/// Whether a request removes the member with this id and instance id: the member leaves, another one takes its instance id, or its
/// group is full.
fn is_removed_by(exchange: &Exchange, id: &Str, instance: Option<&Str>) -> bool {
    if is_leaving(&exchange.request, id, instance) {
        return true;
    }
    let Some((sender_id, sender_instance)) = sender(&exchange.request) else { return false };
    let is_replaced = instance.is_some() && sender_instance == instance;
    let is_refused = sender_id == id && exchange.error() == Some(E::GroupMaxSizeReached);
    is_replaced || is_refused
}

/// The member id and instance id in a request.
fn sender(request: &R) -> Option<(&Str, Option<&Str>)> {
    Some(match request {
        R::JoinGroup(request) => (&request.member_id, request.group_instance_id.as_ref()),
        R::SyncGroup(request) => (&request.member_id, None),
        R::Heartbeat(request) => (&request.member_id, None),
        R::OffsetCommit(request) => (&request.member_id, None),
        R::ConsumerGroupHeartbeat(request) => (&request.member_id, request.instance_id.as_ref()),
        _ => return None,
    })
}

/// Kafka accepts the member and renews its session before it looks at the metadata of a commit.
fn has_large_metadata(exchange: &Exchange) -> bool {
    let mut is_refused = false;
    if let Some(response) = exchange.response.as_ref().filter(|_| exchange.is_new) {
        response.for_each_error(&mut |code| is_refused |= code == E::OffsetMetadataTooLarge.code());
    }
    is_refused && exchange.predicted.error == Some(E::None)
}

fn is_leaving(request: &R, id: &Str, instance: Option<&Str>) -> bool {
    match request {
        R::LeaveGroup(request) => {
            request.member_id == *id
                || request.members.iter().any(|one| {
                    one.member_id == *id
                        || one.member_id.is_empty() && instance.is_some() && one.group_instance_id.as_ref() == instance
                })
        }
        R::ConsumerGroupHeartbeat(request) => request.member_id == *id && request.member_epoch == -1,
        _ => false,
    }
}

/// The ids of the members of `state` that leave by a request.
fn leavers<'r>(request: &'r R, state: &'r State) -> Vec<&'r Str> {
    let mut named = Vec::new();
    match request {
        R::LeaveGroup(request) => {
            named.push(&request.member_id);
            for one in &request.members {
                named.push(&one.member_id);
                named.extend(one.group_instance_id.as_ref().and_then(|instance| state.holder(instance)));
            }
        }
        R::ConsumerGroupHeartbeat(request) if request.member_epoch == -1 => named.push(&request.member_id),
        _ => {}
    }
    named.retain(|id| state.has(id) && is_leaving(request, id, state.instance_of(id)));
    named
}

/// Checks that a new member has asked to join, and that no other has its instance id.
fn check_addition(step: &Step<'_>, id: &Str) -> Finding {
    require!(
        step.fresh().any(|one| matches!(one.request, R::JoinGroup(_) | R::ConsumerGroupHeartbeat(_))),
        "adds member {id}, which has not asked"
    );
    require!(
        step.new.instance_of(id).is_none_or(|instance| step.new.holders(instance).count() == 1),
        "has two members with the instance id of {id}"
    );
    Ok(())
}

impl State {
    /// The generation of a classic group, and whether it waits for joins.
    fn classic_phase(&self) -> Option<(i32, bool)> {
        let group = self.classic.as_ref().filter(|_| self.consumer.is_none())?;
        Some((group.generation, group.state == Phase::PreparingRebalance))
    }

    /// A member of the consumer protocol, if it has to revoke partitions.
    fn revoking(&self, id: &Str) -> Option<&ConsumerMember> {
        let member = self.consumer.as_ref()?.members.get(id)?;
        (member.progress == Progress::Revoking && member.classic.is_none()).then_some(member)
    }

    fn session_ms(&self, view: &View<'_>, id: &Str) -> i32 {
        let classic = self.classic.as_ref().and_then(|group| Some(group.members.get(id)?.session_timeout_ms));
        let hosted = || Some(self.consumer.as_ref()?.members.get(id)?.classic.as_ref()?.session_timeout_ms);
        classic.or_else(hosted).unwrap_or(view.broker.config().groups.consumer.session_timeout_ms)
    }

    fn waits(&self, id: &Str) -> bool {
        self.classic
            .as_ref()
            .and_then(|group| group.members.get(id))
            .is_some_and(|one| one.is_joining() || one.is_syncing())
    }
}

impl Clocks {
    /// The clocks of a group that has just been loaded.
    pub(super) fn of(view: &View<'_>, state: &State) -> Clocks {
        let mut clocks = Clocks::default();
        clocks.follow(view, &State::default(), state);
        clocks
    }

    /// Checks that each member that has come or gone had a cause, and that a member that has asked to leave is gone.
    pub(super) fn check(&self, step: &Step<'_>) -> Finding {
        let Step { old, new, .. } = *step;
        if let Some(only) = step.only().filter(|one| one.takes_effect()) {
            for id in leavers(&only.request, old) {
                require!(!new.has(id), "keeps member {id}, which has left");
            }
        }
        let mut removed = new.changed_members(old).filter(|id| !new.has(id));
        removed.try_for_each(|id| self.check_removal(step, id))?;
        let mut added = new.changed_members(old).filter(|id| !old.has(id));
        added.try_for_each(|id| check_addition(step, id))
    }

    /// Checks that a member is gone by request, by replacement or by a timeout.
    fn check_removal(&self, step: &Step<'_>, id: &Str) -> Finding {
        let Step { view, old, .. } = *step;
        let Some(clock) = self.members.get(id) else { return Ok(()) };
        let instance = old.instance_of(id);
        if step.fresh().any(|one| is_removed_by(one, id, instance)) {
            return Ok(());
        }
        let has_timed_out = |has_passed: &dyn Fn(Time, i32) -> bool| {
            clock.is_silent(has_passed, old.waits(id)) || self.is_slow(old, id, clock, has_passed)
        };
        let by_true_time = |since, millis| view.has_passed(since, millis);
        // A broker whose clock was moved may fire a timer early.
        let by_moved_clock = |since, millis| view.excuses_timer(Property::MembershipSpec, since, millis);
        require!(
            has_timed_out(&by_true_time) || has_timed_out(&by_moved_clock),
            "evicts member {id} without a cause, {} ms into a session of {} ms",
            view.at.since(clock.renewed.0).as_millis(),
            clock.renewed.1
        );
        Ok(())
    }

    /// Whether a member has used up its rebalance timeout: to revoke partitions, to join or to sync. `has_passed` says whether
    /// so many milliseconds have passed since a time.
    fn is_slow(&self, state: &State, id: &Str, clock: &Clock, has_passed: &dyn Fn(Time, i32) -> bool) -> bool {
        let (phase_began, least_timeout, _) = self.phase;
        match state.consumer.as_ref().and_then(|group| group.members.get(id)) {
            Some(member) if member.classic.is_some() => has_passed(phase_began, member.rebalance_timeout_ms),
            Some(_) => clock.revoking.is_some_and(|(since, _)| has_passed(since, clock.patience.0)),
            None => {
                let awaits_joins = state.classic.as_ref().is_some_and(|group| group.state == Phase::PreparingRebalance);
                // A static member need not join.
                let is_missing =
                    if awaits_joins { state.instance_of(id).is_none() && !state.waits(id) } else { !clock.has_synced };
                has_passed(phase_began, least_timeout) && is_missing
            }
        }
    }

    /// Notes that a dormant request has ended without a response. Its member has counted as touched so far.
    pub(super) fn end_wait(&mut self, exchange: &Exchange) {
        if let Some(clock) = sender(&exchange.request).and_then(|(id, _)| self.members.get_mut(id)) {
            clock.touched.0 = clock.touched.0.max(self.advanced);
        }
    }

    pub(super) fn advance(&mut self, step: &Step<'_>, has_changed: bool) {
        if has_changed {
            self.follow(step.view, step.old, step.new);
        }
        self.advanced = step.view.at;
        for exchange in &step.asked {
            let Some((id, clock)) = sender(&exchange.request).and_then(|(id, _)| Some((id, self.members.get_mut(id)?)))
            else {
                continue;
            };
            clock.touched.0 = step.view.at;
            let renews = match &exchange.request {
                R::Heartbeat(_) => {
                    exchange.is_new && matches!(exchange.error(), Some(E::None | E::RebalanceInProgress))
                }
                R::OffsetCommit(_) => {
                    (exchange.takes_effect() || has_large_metadata(exchange)) && step.new.consumer.is_none()
                }
                R::ConsumerGroupHeartbeat(request) => exchange.takes_effect() && request.member_epoch >= 0,
                _ => false,
            };
            if renews {
                clock.is_early = clock.is_new;
                clock.renewed = (step.view.at, step.new.session_ms(step.view, id));
            }
            clock.has_synced |=
                matches!(exchange.request, R::SyncGroup(_)) && exchange.takes_effect() && step.only().is_some();
        }
    }

    /// Follows a change of the members, the epochs or the phase.
    fn follow(&mut self, view: &View<'_>, old: &State, new: &State) {
        let timeout = new.rebalance_timeout_ms();
        let is_next = old.classic_phase() != new.classic_phase();
        self.phase = if is_next {
            (view.at, timeout, timeout)
        } else {
            (self.phase.0, self.phase.1.min(timeout), self.phase.2.max(timeout))
        };
        self.had_static = self.had_static && !is_next || new.has_static_member();
        // While the phase and the protocol stay, a clock depends only on its own member.
        let mut affected = SortedSet::from_iter(new.changed_members(old));
        if is_next || old.consumer.is_some() != new.consumer.is_some() {
            affected.extend(new.members());
        }
        for id in affected {
            if new.has(id) {
                self.follow_member(view, (old, new), id, is_next);
            } else {
                self.members.remove(id);
            }
        }
    }

    /// Updates the clock of a member of `new`. `is_next` says that a classic group has entered another phase.
    fn follow_member(&mut self, view: &View<'_>, (old, new): (&State, &State), id: &Str, is_next: bool) {
        let session = new.session_ms(view, id);
        // A coordinator that loads a consumer group gives its classic members the group's session.
        let when_loaded =
            if new.consumer.is_some() { view.broker.config().groups.consumer.session_timeout_ms } else { session };
        let least = session.min(when_loaded);
        let most = session.max(when_loaded);
        let first = Clock { renewed: (view.at, least), touched: (view.at, most), is_new: true, ..Clock::default() };
        let clock = self.members.entry(id.clone()).or_insert(first);
        clock.renewed.1 = clock.renewed.1.min(least);
        clock.touched.1 = clock.touched.1.max(most);
        let (has_waited, waits) = (old.waits(id), new.waits(id));
        if is_next || has_waited {
            clock.touched.0 = view.at;
        }
        if has_waited && !waits && new.consumer.is_none() {
            clock.renewed.0 = view.at;
        }
        clock.has_synced &= !is_next;
        clock.is_new &= waits;
        clock.follow_revocation(view.at, old.revoking(id), new.revoking(id));
    }

    /// Checks that the group's timeouts have fired. `open` has the waiting requests about `entity`, which is this group.
    pub(super) fn look(&self, view: &View<'_>, calm: Span, state: &State, (open, entity): (&Open, &Entity)) -> Finding {
        let is_asking =
            |id: &Str| open.dormant(entity).any(|one| sender(&one.request).is_some_and(|(own, _)| own == id));
        for (id, clock) in &self.members {
            let (touched, session_ms) = clock.touched;
            if view.is_overdue(calm, touched, session_ms.into()) && !state.waits(id) {
                let touched = if is_asking(id) { touched.max(self.advanced) } else { touched };
                require!(
                    !view.is_overdue(calm, touched, session_ms.into()),
                    "keeps member {id}, which has been silent for {} ms",
                    view.at.since(touched).as_millis()
                );
            }
            if let Some((_, since)) = clock.revoking
                && let Some(member) = state.consumer.as_ref().and_then(|group| group.members.get(id))
            {
                require!(
                    member.epoch <= 0 || !view.is_overdue(calm, since, clock.patience.1.into()),
                    "keeps member {id}, which has not revoked its partitions for {} ms",
                    view.at.since(since).as_millis()
                );
            }
        }
        let Some(group) = state.classic.as_ref().filter(|_| !self.had_static) else { return Ok(()) };
        let awaited = match group.state {
            Phase::PreparingRebalance => "joins",
            Phase::CompletingRebalance if group.members.values().any(|one| !one.is_syncing()) => "syncs",
            _ => return Ok(()),
        };
        let longest = i64::from(self.phase.2) + i64::from(view.broker.config().groups.initial_rebalance_delay_ms);
        require!(
            !view.is_overdue(calm, self.phase.0, longest),
            "has waited for {awaited} for {} ms",
            view.at.since(self.phase.0).as_millis()
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiting_member_expires_only_if_it_is_new_and_its_session_has_run() {
        crate::view::with_view(|view| {
            let expires = |session, is_new, is_early| {
                Clock { renewed: (Time(0), session), is_new, is_early, ..Clock::default() }
                    .is_silent(&|since, millis| view.has_passed(since, millis), true)
            };
            assert!(expires(1_000, true, true));
            assert!(!expires(1_002, true, true) && !expires(1_000, false, true) && !expires(1_000, true, false));
        });
    }
}
