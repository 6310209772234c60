//! membership-spec and offsets-spec: follows each group from step to step.
//!
//! `errors.rs` predicts responses. `members.rs` requires causes for evictions and keeps their clocks. `classic.rs` and `consumer.rs` have
//! the two protocols, and `offsets.rs` the committed offsets.

mod classic;
mod consumer;
mod errors;
mod members;
mod offsets;

use tribunal_common::Obs;
use tribunal_contract::{SortedMap, Span, Time};
use tribunal_groups::{ConsumerGroup, Group, Offset};
use tribunal_model::{Entity, Property};
use tribunal_protocol::{ErrorCode as E, RequestBody as R, Str};

pub(crate) use self::offsets::Stored;
use crate::exchange::Exchange;
use crate::open::Open;
use crate::{About, Tally, View};

type Place = (Str, i32);

/// A group between two steps.
#[derive(Clone, Default, PartialEq)]
struct State {
    /// The classic group. It has the offsets under both protocols.
    classic: Option<Group>,
    consumer: Option<ConsumerGroup>,
    /// The offsets of open transactions, with their producer ids.
    open: SortedMap<(Place, i64), Offset>,
}

impl State {
    fn of(all: &tribunal_groups::Groups, id: &Str) -> State {
        State {
            classic: all.get(id).cloned(),
            consumer: all.consumer_group(id).cloned(),
            open: State::open_of(all, id),
        }
    }

    fn open_of(all: &tribunal_groups::Groups, id: &Str) -> SortedMap<(Place, i64), Offset> {
        let own = all.open_offsets().filter(|(_, (group, ..), _)| group == id);
        own.map(|(producer, (_, topic, partition), offset)| (((topic.clone(), *partition), producer), offset.clone()))
            .collect()
    }

    fn is(&self, all: &tribunal_groups::Groups, id: &Str) -> bool {
        self.classic.as_ref() == all.get(id)
            && self.consumer.as_ref() == all.consumer_group(id)
            && self.open == State::open_of(all, id)
    }
}

/// One step of a group.
struct Step<'s> {
    view: &'s View<'s>,
    old: &'s State,
    new: &'s State,
    /// The requests for the group that have ended in this step or are being served.
    asked: Vec<&'s Exchange>,
    /// The producer id of each marker that was written, and whether it commits.
    markers: Vec<(i64, bool)>,
    has_removed_topic: bool,
}

impl<'s> Step<'s> {
    /// The request of this step, if it is certainly the only one that was carried out.
    fn only(&self) -> Option<&'s Exchange> {
        self.asked.iter().copied().find(|one| one.is_new).filter(|_| self.asked.iter().all(|one| one.is_exact))
    }

    /// The requests that may have been carried out in this step.
    fn fresh(&self) -> impl Iterator<Item = &'s Exchange> {
        self.asked.iter().copied().filter(|one| one.is_new || !one.is_exact)
    }
}

#[derive(Clone, Default)]
struct Known {
    state: State,
    /// When the members, the epochs or the phase last changed.
    changed: Time,
    clocks: members::Clocks,
    pending: classic::Pending,
    order: offsets::Order,
    /// Whether the group has left the consumer protocol, and its first rebalance as a classic group has not begun.
    is_downgrading: bool,
}

#[derive(Clone, Default)]
pub(crate) struct Groups {
    /// The loaded partitions.
    shards: SortedMap<i32, SortedMap<Str, Known>>,
    /// The groups that may have changed in this step.
    touched: Vec<Str>,
    pub(crate) all_touched: bool,
    markers: Vec<(tribunal_common::TopicIdPartition, (i64, bool))>,
    has_removed_topic: bool,
    /// Whether the metadata has a removal that the replicas lack. A broker that is not registered holds changes back.
    is_removal_due: bool,
    /// The version of the replicas' topics after the last step.
    topics: u64,
}

impl Groups {
    pub(crate) fn observe(&mut self, obs: &Obs) {
        match obs {
            Obs::GenerationStarted { group, .. } | Obs::RebalanceStarted { group, .. } => {
                return self.touched.push(group.clone());
            }
            Obs::CoordinatorLoaded { partition, .. } | Obs::CoordinatorUnloaded { partition, .. } => {
                _ = self.shards.remove(&partition.partition)
            }
            Obs::TransactionMarked { partition, producer, committed, .. } => {
                self.markers.push((*partition, (producer.0, *committed)))
            }
            Obs::TopicRemoved { .. } | Obs::SnapshotInstalled { .. } => {
                (self.has_removed_topic, self.is_removal_due) = (true, true)
            }
            Obs::TransactionWritten { .. } | Obs::TransactionalOffset { .. } => {}
            _ => return,
        }
        self.all_touched = true;
    }

    pub(crate) fn predict(&mut self, view: &View<'_>, exchange: &mut Exchange, open: &Open, tally: &mut Tally) {
        self.all_touched |= matches!(exchange.request, R::DeleteGroups(_));
        let Some(entity @ Entity::Group(id)) = &exchange.entity else { return };
        self.follow(view, id, open, &[], tally);
        self.touched.push(id.clone());
        let log = view.log_of(entity);
        let Some(Known { state, is_downgrading, .. }) = self.shards.get(&log.partition).and_then(|shard| shard.get(id))
        else {
            return;
        };
        exchange.predicted.log_end = view.led(log).map(|led| led.log.end_offset());
        exchange.predicted.error = errors::predict(view, state, *is_downgrading, exchange);
        offsets::predict(view, state, exchange);
    }

    pub(crate) fn stepped(&mut self, view: &View<'_>, open: &Open, done: &[Exchange], tally: &mut Tally) {
        let topics = view.broker.replicas().map_or(0, |all| all.topics_version());
        if std::mem::replace(&mut self.topics, topics) != topics && std::mem::take(&mut self.is_removal_due) {
            (self.has_removed_topic, self.all_touched) = (true, true);
        }

        let mut touched = std::mem::take(&mut self.touched);
        if let Some(runtime) = view.broker.coordinator().filter(|_| std::mem::take(&mut self.all_touched)) {
            for (partition, all) in
                runtime.partitions().filter_map(|(log, ..)| Some((log.partition, runtime.state(log.partition)?)))
            {
                let ids = || {
                    all.iter()
                        .map(|(id, _)| id)
                        .chain(all.consumer_groups().map(|(id, _)| id))
                        .chain(all.open_offsets().map(|(_, place, _)| &place.0))
                };
                let loaded = |id: &Str| {
                    let state = State::of(all, id);
                    (
                        id.clone(),
                        Known {
                            clocks: members::Clocks::of(view, &state),
                            state,
                            changed: view.at,
                            ..Known::default()
                        },
                    )
                };
                let shard = self.shards.entry(partition).or_insert_with(|| ids().map(loaded).collect());
                touched.extend(
                    ids()
                        .filter(|id| !shard.contains_key(*id))
                        .chain(shard.iter().filter(|(id, known)| !known.state.is(all, id)).map(|(id, _)| id))
                        .cloned(),
                );
            }
        }
        if !self.shards.is_empty() && !done.is_empty() {
            // A response lets the next request of its connection begin.
            let begun = done.iter().chain(done.iter().filter_map(|one| open.first(one.conn)));
            touched.extend(
                begun.filter_map(|one| if let Some(Entity::Group(id)) = &one.entity { Some(id.clone()) } else { None }),
            );
        }
        touched.sort_unstable();
        touched.dedup();
        touched.drain(..).for_each(|id| self.follow(view, &id, open, done, tally));
        self.markers.clear();
        (self.touched, self.has_removed_topic) = (touched, false);
    }

    /// Checks what has happened to a group since it was last seen.
    fn follow(&mut self, view: &View<'_>, id: &Str, open: &Open, done: &[Exchange], tally: &mut Tally) {
        let entity = Entity::Group(id.clone());
        let log = view.log_of(&entity);
        let (Some(shard), Some(all)) = (
            self.shards.get_mut(&log.partition),
            view.broker.coordinator().and_then(|runtime| runtime.state(log.partition)),
        ) else {
            return;
        };
        let Known { state, changed, clocks, pending, order, is_downgrading } = shard.entry(id.clone()).or_default();
        let new = (!state.is(all, id)).then(|| State::of(all, id));
        let markers = self.markers.iter().filter(|(of, _)| *of == log).map(|(_, marker)| *marker).collect();
        let step = Step {
            view,
            old: state,
            new: new.as_ref().unwrap_or(state),
            asked: open.acting(&entity, done).chain(open.dormant(&entity)).collect(),
            markers,
            has_removed_topic: self.has_removed_topic,
        };
        if new.is_none() && step.asked.is_empty() {
            return;
        }
        let phase = |state: &State| {
            state
                .classic
                .as_ref()
                .map(|group| (group.state, group.generation, group.members.clone(), group.pending().clone()))
        };
        let has_changed = new.is_some()
            && (step.old.consumer != step.new.consumer
                || phase(step.old) != phase(step.new)
                || step.old.open.is_empty() != step.new.open.is_empty());
        if has_changed {
            *changed = view.at;
        }
        let mut record = |property, finding| tally.record(view, property, || About::Entity(entity.clone()), finding);
        record(
            Property::MembershipSpec,
            clocks.check(&step).and_then(|()| classic::check(&step, pending)).and_then(|()| consumer::check(&step)),
        );
        record(Property::OffsetsSpec, order.check(&step, new.is_some()));
        clocks.advance(&step, has_changed);
        // A classic group stores a rebalance only when it ends.
        let is_rebalancing =
            step.new.classic.as_ref().is_some_and(|group| group.state == tribunal_groups::State::CompletingRebalance);
        for exchange in step.asked.iter().filter(|one| !is_rebalancing || !matches!(one.request, R::JoinGroup(_))) {
            if let early @ Err(_) = exchange.is_durable(view) {
                record(Property::CoordinatorReloads, early);
            }
        }
        // The prediction holds for a request that has waited only if the group has stood still meanwhile.
        let is_predicted =
            |one: &&&Exchange| one.is_exact && !matches!(one.request, R::TxnOffsetCommit(_)) || *changed < one.asked;
        for exchange in step.asked.iter().filter(|one| one.response.is_some()).filter(is_predicted) {
            match exchange.request {
                R::JoinGroup(_) | R::SyncGroup(_)
                    if !exchange.is_new
                        && exchange.predicted.error == Some(E::None)
                        && (has_changed
                            || (*changed > exchange.asked
                                || has_rival(exchange, &step.asked)
                                || is_replaced(exchange, step.new))
                                && exchange.error() == Some(E::FencedInstanceId)) =>
                {
                    record(
                        Property::MembershipSpec,
                        exchange.compare(&[E::RebalanceInProgress, E::UnknownMemberId, E::FencedInstanceId]),
                    )
                }
                R::TxnOffsetCommit(_) => record(Property::OffsetsSpec, exchange.compare(&errors::OF_VERIFICATION)),
                R::OffsetCommit(_) | R::OffsetFetch(_) | R::OffsetDelete(_) | R::DeleteGroups(_) => {
                    record(Property::OffsetsSpec, exchange.compare(&[]).and_then(|()| offsets::compare(exchange)))
                }
                _ => record(Property::MembershipSpec, exchange.compare(&[])),
            }
        }
        if let Some(new) = new {
            let is_stable = new.classic.as_ref().is_some_and(|group| group.state == tribunal_groups::State::Stable);
            *is_downgrading = (*is_downgrading || state.consumer.is_some()) && new.consumer.is_none() && is_stable;
            *state = new;
        }
    }

    pub(crate) fn look(&self, view: &View<'_>, calm: Span, tally: &mut Tally) {
        for (id, known) in self.shards.values().flatten() {
            let entity = Entity::Group(id.clone());
            for property in [Property::MembershipSpec, Property::OffsetsSpec] {
                let look = |view: &View<'_>, calm| match property {
                    Property::MembershipSpec => known.clocks.look(view, calm, &known.state),
                    _ => offsets::look(view, calm, known),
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
}

/// Whether another client joins with the same instance id. A broker that wakes from a pause serves both at one instant.
fn has_rival(own: &Exchange, asked: &[&Exchange]) -> bool {
    let instance = |one: &Exchange| match &one.request {
        R::JoinGroup(request) => request.group_instance_id.clone(),
        _ => None,
    };
    instance(own).is_some() && asked.iter().any(|other| other.conn != own.conn && instance(other) == instance(own))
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
            Vec::from_iter(asked.iter().map(|one| super::has_rival(one, &asked))),
            [true, true, false, false, false]
        );
    }
}
