//! membership-spec and offsets-spec: follows each group from step to step.
//!
//! `shard.rs` and `state.rs` find what a step has changed, and `known.rs` has the checks of a step. `errors.rs` predicts responses.
//! `members.rs` requires causes for evictions and keeps their clocks. `classic.rs` and `consumer.rs` have the two protocols, and
//! `offsets.rs` the committed offsets.

mod classic;
mod consumer;
mod errors;
mod known;
mod members;
mod offsets;
mod shard;
mod state;
mod step;

use tribunal_common::Obs;
use tribunal_contract::{IndexedMap, Span};
use tribunal_model::Entity;
use tribunal_protocol::{RequestBody as R, Str};

use self::known::Known;
pub(crate) use self::offsets::Stored;
use self::shard::Shard;
use self::step::Step;
use crate::exchange::Exchange;
use crate::open::Open;
use crate::{Tally, View};

#[derive(Clone, Default)]
pub(crate) struct Groups {
    /// The loaded partitions.
    shards: IndexedMap<i32, Shard>,
    /// The groups that may have changed in this step.
    touched: Vec<Str>,
    /// Whether any group may have changed in this step.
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
        let Some(Known { state, past }) = self.shards.get(&log.partition).and_then(|shard| shard.groups.get(id)) else {
            return;
        };
        exchange.predicted.log_end = view.led(log).map(|led| led.log.end_offset());
        exchange.predicted.error = errors::predict(view, state, past.is_downgrading, exchange);
        offsets::predict(view, state, exchange);
    }

    /// Notes that the connection of a request has closed before its response.
    pub(crate) fn abandon(&mut self, exchange: &Exchange) {
        let Some(Entity::Group(id)) = exchange.entity.as_ref().filter(|_| exchange.is_dormant()) else { return };
        for known in self.shards.values_mut().filter_map(|shard| shard.groups.get_mut(id)) {
            known.past.clocks.end_wait(exchange);
        }
    }

    pub(crate) fn stepped(&mut self, view: &View<'_>, open: &Open, done: &[Exchange], tally: &mut Tally) {
        let topics = view.broker.replicas().map_or(0, |all| all.topics_version());
        if std::mem::replace(&mut self.topics, topics) != topics && std::mem::take(&mut self.is_removal_due) {
            (self.has_removed_topic, self.all_touched) = (true, true);
        }
        if self.all_touched {
            self.touch_changed(view);
        }
        if !self.shards.is_empty() {
            self.touch_answered(open, done);
        }
        self.touched.sort_unstable_by(|one, other| other.cmp(one));
        self.touched.dedup();
        while let Some(id) = self.touched.pop() {
            self.follow(view, &id, open, done, tally);
        }
        self.markers.clear();
        self.has_removed_topic = false;
    }

    /// Takes over the partitions that the coordinator has loaded, and marks each group that has changed as touched.
    fn touch_changed(&mut self, view: &View<'_>) {
        let Some(runtime) = view.broker.coordinator() else { return };
        self.all_touched = false;
        for (at, all) in runtime.states() {
            let shard = self.shards.entry(at.partition).or_insert_with(|| Shard::loaded(view, all));
            shard.find_changes(all, &mut self.touched);
        }
    }

    /// Marks the group of each answered request as touched, and that of the next request on its connection, which now begins.
    fn touch_answered(&mut self, open: &Open, done: &[Exchange]) {
        let begun = done.iter().filter_map(|one| open.first(one.conn));
        for exchange in done.iter().chain(begun) {
            if let Some(Entity::Group(id)) = &exchange.entity {
                self.touched.push(id.clone());
            }
        }
    }

    /// Checks what has happened to a group since it was last seen.
    fn follow(&mut self, view: &View<'_>, id: &Str, open: &Open, done: &[Exchange], tally: &mut Tally) {
        let entity = &Entity::Group(id.clone());
        let log = view.log_of(entity);
        let Some(shard) = self.shards.get_mut(&log.partition) else { return };
        let Some(all) = view.broker.coordinator().and_then(|runtime| runtime.state(log.partition)) else { return };
        let Known { state, past } = shard.groups.entry(id.clone()).or_default();
        let new = if state.is(all, id) { None } else { Some(state.next(all, id)) };
        let step = Step {
            view,
            entity,
            old: state,
            new: new.as_ref().unwrap_or(state),
            asked: open.acting(entity, done).collect(),
            open,
            markers: self.markers.iter().filter(|(of, _)| *of == log).map(|(_, marker)| *marker).collect(),
            has_removed_topic: self.has_removed_topic,
        };
        if new.is_some() || step.requests().next().is_some() {
            past.check(&step, new.is_some(), tally);
        }
        if let Some(new) = new {
            *state = new;
            shard.moved.insert(id.clone());
        }
    }

    pub(crate) fn look(&self, view: &View<'_>, calm: Span, open: &Open, tally: &mut Tally) {
        for (id, known) in self.shards.values().flat_map(|shard| &shard.groups) {
            known.look(view, id, calm, open, tally);
        }
    }
}
