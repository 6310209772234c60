//! What is known of one group, and the checks of each of its steps.

use tribunal_contract::{Span, Time};
use tribunal_groups::{Groups, State as Phase};
use tribunal_model::{Entity, Property};
use tribunal_protocol::{ErrorCode as E, RequestBody as R, Str};

use super::state::State;
use super::step::Step;
use super::{classic, consumer, errors, members, offsets};
use crate::exchange::Exchange;
use crate::open::Open;
use crate::{About, Finding, Tally, View};

#[derive(Clone, Default)]
pub(super) struct Known {
    pub(super) state: State,
    pub(super) past: Past,
}

/// What the earlier steps of a group have left for later checks.
#[derive(Clone, Default)]
pub(super) struct Past {
    /// When the members, the epochs or the phase last changed.
    changed: Time,
    pub(super) clocks: members::Clocks,
    pending: classic::Pending,
    target: consumer::CheckedTarget,
    order: offsets::Order,
    /// Whether the group has left the consumer protocol, and its first rebalance as a classic group has not begun.
    pub(super) is_downgrading: bool,
}

impl Known {
    /// A group that has just been loaded.
    pub(super) fn loaded(view: &View<'_>, all: &Groups, id: &Str) -> Known {
        let state = State::default().next(all, id);
        let past = Past { clocks: members::Clocks::of(view, &state), changed: view.at, ..Past::default() };
        Known { state, past }
    }

    /// Checks that timeouts have fired and offsets have expired, at a broker that has been undisturbed for `calm`.
    pub(super) fn look(&self, view: &View<'_>, id: &Str, calm: Span, open: &Open, tally: &mut Tally) {
        let entity = Entity::Group(id.clone());
        for property in [Property::MembershipSpec, Property::OffsetsSpec] {
            let look = |view: &View<'_>, calm| match property {
                Property::MembershipSpec => self.past.clocks.look(view, calm, &self.state, (open, &entity)),
                _ => offsets::look(view, calm, &self.state, self.past.changed),
            };
            let mut finding = look(view, calm);
            if finding.is_ok() || !view.is_writable(view.log_of(&entity)) {
                continue;
            }
            if view.excuses_delay(property, calm, |view, calm| look(view, calm).is_err()) {
                finding = Ok(());
            }
            tally.record(view, property, || About::Entity(entity.clone()), finding);
        }
    }
}

impl Past {
    /// Checks a step, and notes what later ones depend on. `is_changed` says whether its old and new state differ.
    pub(super) fn check(&mut self, step: &Step<'_>, is_changed: bool, tally: &mut Tally) {
        let changes_membership = is_changed && step.changes_membership();
        if changes_membership {
            self.changed = step.view.at;
        }
        let mut record = |property, finding| {
            tally.record(step.view, property, || About::Entity(step.entity.clone()), finding);
        };
        record(Property::MembershipSpec, self.check_membership(step));
        record(Property::OffsetsSpec, self.order.check(step, is_changed));
        self.clocks.advance(step, changes_membership);
        for early in early_responses(step) {
            record(Property::CoordinatorReloads, Err(early));
        }
        for exchange in step.asked.iter().filter(|one| one.response.is_some() && self.is_predicted(one)) {
            let (property, finding) = self.compare(step, exchange, changes_membership);
            record(property, finding);
        }
        if is_changed {
            let is_stable = step.new.classic.as_ref().is_some_and(|group| group.state == Phase::Stable);
            let was_consumer_group = self.is_downgrading || step.old.consumer.is_some();
            self.is_downgrading = was_consumer_group && step.new.consumer.is_none() && is_stable;
        }
    }

    fn check_membership(&mut self, step: &Step<'_>) -> Finding {
        self.target.forget_if_changed(step);
        self.clocks.check(step)?;
        classic::check(step, &mut self.pending)?;
        consumer::check(step, &mut self.target)
    }

    /// Whether the prediction of a response holds. For a request that has waited behind another, or for a verification, it
    /// holds only if the group has stood still meanwhile.
    fn is_predicted(&self, exchange: &Exchange) -> bool {
        let was_served_at_once = exchange.is_exact && !matches!(exchange.request, R::TxnOffsetCommit(_));
        was_served_at_once || self.changed < exchange.asked
    }

    /// Compares a response with its prediction. Returns the property that covers it, too.
    fn compare(&self, step: &Step<'_>, exchange: &Exchange, changes_membership: bool) -> (Property, Finding) {
        let has_waited = !exchange.is_new && exchange.predicted.error == Some(E::None);
        match exchange.request {
            R::JoinGroup(_) | R::SyncGroup(_)
                if has_waited && (changes_membership || self.is_fenced(step, exchange)) =>
            {
                let later = [E::RebalanceInProgress, E::UnknownMemberId, E::FencedInstanceId];
                (Property::MembershipSpec, exchange.compare(&later))
            }
            R::TxnOffsetCommit(_) => (Property::OffsetsSpec, exchange.compare(&errors::OF_VERIFICATION)),
            R::OffsetCommit(_) | R::OffsetFetch(_) | R::OffsetDelete(_) | R::DeleteGroups(_) => {
                (Property::OffsetsSpec, exchange.compare(&[]).and_then(|()| offsets::compare(exchange)))
            }
            _ => (Property::MembershipSpec, exchange.compare(&[])),
        }
    }

    /// Whether a response fences its member, and something has happened since the request that can explain it.
    fn is_fenced(&self, step: &Step<'_>, exchange: &Exchange) -> bool {
        exchange.error() == Some(E::FencedInstanceId)
            && (self.changed > exchange.asked
                || has_rival(exchange, step.requests())
                || is_replaced(exchange, step.new))
    }
}

/// What is wrong with each response that tells something before it is committed.
fn early_responses(step: &Step<'_>) -> impl Iterator<Item = String> {
    // A classic group stores a rebalance only when it ends.
    let is_rebalancing = step.new.classic.as_ref().is_some_and(|group| group.state == Phase::CompletingRebalance);
    let stored = step.asked.iter().filter(move |one| !(is_rebalancing && matches!(one.request, R::JoinGroup(_))));
    stored.filter_map(|exchange| exchange.is_durable(step.view).err())
}

/// Whether another client joins with the same instance id. A broker that wakes from a pause serves both at one instant.
fn has_rival<'e>(own: &Exchange, mut asked: impl Iterator<Item = &'e Exchange>) -> bool {
    let instance = |one: &Exchange| match &one.request {
        R::JoinGroup(request) => request.group_instance_id.clone(),
        _ => None,
    };
    instance(own).is_some() && asked.any(|other| other.conn != own.conn && instance(other) == instance(own))
}

/// Whether another member holds the instance id of a SyncGroup. Its JoinGroup may have been answered already.
fn is_replaced(own: &Exchange, state: &State) -> bool {
    let R::SyncGroup(request) = &own.request else { return false };
    request
        .group_instance_id
        .as_ref()
        .and_then(|id| state.holder(id))
        .is_some_and(|holder| *holder != request.member_id)
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::messages::join_group_request::JoinGroupRequest;

    #[test]
    fn only_a_join_with_the_same_instance_id_fences() {
        let join = |id: Option<&str>| JoinGroupRequest { group_instance_id: id.map(Into::into), ..Default::default() };
        let open = crate::open::open_with([Some("a"), Some("a"), Some("b"), None, None].map(|id| join(id).into()));
        let asked = Vec::from_iter(open.serving());
        assert_eq!(
            Vec::from_iter(asked.iter().map(|one| super::has_rival(one, open.serving()))),
            [true, true, false, false, false]
        );
    }
}
