//! Committed offsets: the newest write counts, a transaction's only once it commits, and none goes without a cause.

use tribunal_common::SaferPath;
use tribunal_contract::{SortedMap, SortedSet, Span, Time};
use tribunal_groups::{Offset, State as Phase};
use tribunal_protocol::Uuid;
use tribunal_protocol::{ErrorCode as E, RequestBody as R, ResponseBody, Str};

use super::state::{Place, State, changes};
use super::step::Step;
use crate::exchange::Exchange;
use crate::{Finding, View};

/// An offset with its leader epoch and metadata.
type Value = (i64, i32, Str);

/// What OffsetFetch must return: none for an unstable offset.
pub(crate) type Stored = SortedMap<Place, Option<Value>>;

fn in_words((offset, epoch, metadata): &Value) -> String {
    format!("offset {offset} with leader epoch {epoch} and metadata \"{metadata}\"")
}

fn value(offset: &Offset) -> Value {
    (offset.offset, offset.leader_epoch, offset.metadata.clone())
}

impl State {
    fn offsets(&self) -> impl Iterator<Item = (Place, &Offset)> {
        self.classic
            .iter()
            .flat_map(|group| &group.offsets)
            .flat_map(|(topic, all)| all.iter().map(|(partition, offset)| ((topic.clone(), *partition), offset)))
    }

    fn offset(&self, (topic, partition): &Place) -> Option<&Offset> {
        self.classic.as_ref()?.offsets.get(topic)?.get(partition)
    }

    /// The committed offsets that differ from those in `old`: each place with its old and its new offset.
    fn offset_changes<'s>(
        &'s self,
        old: &'s State,
    ) -> impl Iterator<Item = (Place, Option<&'s Offset>, Option<&'s Offset>)> {
        let offsets = |state: &'s State| state.classic.as_ref().map(|group| &group.offsets);
        changes(offsets(old), offsets(self)).flat_map(|topic| {
            changes(topic.old, topic.new).map(move |one| ((topic.key.clone(), *one.key), one.old, one.new))
        })
    }

    fn is_unstable(&self, place: &Place) -> bool {
        self.open.iter_from(&(place.clone(), i64::MIN)).next().is_some_and(|((own, _), _)| own == place)
    }

    fn reads(&self, topic: &Str) -> bool {
        let names = |bytes: &[u8]| {
            bytes
                .windows(topic.len() + 2)
                .any(|part| part[..2] == (topic.len() as u16).to_be_bytes() && part[2..] == *topic.as_bytes())
        };
        // A classic subscription may also name the topics that its member owned before, so only a stable one of version 0 is certain.
        let classic =
            self.classic.iter().filter(|group| group.state == Phase::Stable).flat_map(|group| group.members.values());
        classic.into_iter().any(|one| one.protocols.iter().all(|(_, bytes)| bytes.starts_with(&[0, 0]) && names(bytes)))
            || self.consumer.iter().any(|group| {
                group.members.values().any(|one| one.topics.contains(topic))
                    || group.patterns.values().any(|one| one.topics.contains(topic))
            })
    }

    /// The time from which an offset may expire (KIP-211, KIP-496).
    fn expiry_ms(&self, view: &View<'_>, place: &Place, offset: &Offset) -> Option<i64> {
        let group = self.classic.as_ref().filter(|_| !self.reads(&place.0) && !self.is_unstable(place))?;
        let since = match group.state {
            Phase::PreparingRebalance | Phase::CompletingRebalance => return None,
            _ if offset.expires_ms >= 0 => return Some(offset.expires_ms),
            Phase::Empty if group.protocol_type.is_some() && self.consumer.is_none() => {
                group.state_since_ms.max(offset.committed_ms)
            }
            _ => offset.committed_ms,
        };
        Some(since.saturating_add(view.broker.config().groups.offsets_retention_ms))
    }
}

pub(super) fn predict(view: &View<'_>, state: &State, exchange: &mut Exchange) {
    let (R::OffsetFetch(request), true) = (&exchange.request, exchange.is_exact) else { return };
    // Kafka answers such a request from the committed log, and `state` is ahead of that while a write is uncommitted.
    let reads_committed_log = !request.require_stable && !view.takes(SaferPath::FetchDuringCommit);
    let log = exchange.entity.as_ref().and_then(|entity| view.led(view.log_of(entity)));
    if reads_committed_log && log.is_some_and(|led| led.high_watermark < led.log.end_offset()) {
        return;
    }
    // An offset belongs to one topic id, not to a later topic of the same name. As for commits, a coordinator knows a topic
    // once its broker has applied the partitions, which can be later than the metadata.
    let current = |place: &Place| {
        let applied = view.broker.replicas().filter(|_| view.partitions(&place.0) > 0);
        let topic = applied.and_then(|all| all.topic_id(&place.0)).unwrap_or(Uuid::ZERO);
        state.offset(place).filter(|one| topic == Uuid::ZERO || [Uuid::ZERO, topic].contains(&one.topic_id))
    };
    let places: Vec<Place> = match &request.groups[0].topics {
        Some(topics) if topics.iter().any(|topic| topic.name.is_empty()) => return,
        Some(topics) => topics
            .iter()
            .flat_map(|topic| topic.partition_indexes.iter().map(|one| (topic.name.clone(), *one)))
            .collect(),
        None => state.offsets().map(|(place, _)| place).filter(|place| current(place).is_some()).collect(),
    };
    let stored = |place: &Place| {
        (!request.require_stable || !state.is_unstable(place))
            .then(|| current(place).map_or((-1, -1, Str::new()), value))
    };
    exchange.predicted.offsets = Some(places.into_iter().map(|place| (place.clone(), stored(&place))).collect());
    exchange.predicted.durable = exchange.predicted.log_end.unwrap_or(0);
}

pub(super) fn compare(exchange: &Exchange) -> Finding {
    let (Some(stored), Some(ResponseBody::OffsetFetch(response)), Some(E::None)) =
        (&exchange.predicted.offsets, &exchange.response, exchange.error())
    else {
        return Ok(());
    };
    let told: Stored = response.groups[0]
        .topics
        .iter()
        .flat_map(|topic| {
            topic.partitions.iter().map(|one| {
                (
                    (topic.name.clone(), one.partition_index),
                    (one.error_code == 0).then(|| {
                        (one.committed_offset, one.committed_leader_epoch, one.metadata.clone().unwrap_or_default())
                    }),
                )
            })
        })
        .collect();
    let shown = |value: Option<&Option<Value>>| {
        value.map_or("nothing".to_owned(), |value| value.as_ref().map_or("an unstable offset".to_owned(), in_words))
    };
    for place in stored.keys().chain(told.keys()) {
        require!(
            stored.get(place) == told.get(place),
            "returns {} for {}/{}, where the specification says {}",
            shown(told.get(place)),
            place.0,
            place.1,
            shown(stored.get(place))
        );
    }
    Ok(())
}

/// An offset that a request or a marker gives the coordinator to store. The partition comes first, since it compares fastest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Commit {
    partition: i32,
    topic: Str,
    /// The producer id, if the offset stays open until the end of a transaction.
    producer: Option<i64>,
    value: Value,
}

impl Commit {
    fn new((topic, partition): &Place, producer: Option<i64>, offset: &Offset) -> Commit {
        Commit { partition: *partition, topic: topic.clone(), producer, value: value(offset) }
    }

    fn without_transaction(place: &Place, offset: &Offset) -> Commit {
        Commit::new(place, None, offset)
    }
}

/// The offsets in a request that a coordinator stores.
fn commits(view: &View<'_>, request: &R) -> Vec<Commit> {
    let mut all = Vec::new();
    macro_rules! take {
        ($topic:expr, $name:expr, $producer:expr) => {{
            let (name, count) = ($name, view.partitions($name));
            let valid =
                $topic.partitions.iter().filter(|one| $producer.is_some() || (0..count).contains(&one.partition_index));
            all.extend(valid.map(|one| {
                let metadata = one.committed_metadata.clone().unwrap_or_default();
                let value = (one.committed_offset, one.committed_leader_epoch, metadata);
                Commit { partition: one.partition_index, topic: name.clone(), producer: $producer, value }
            }));
        }};
    }
    match request {
        R::OffsetCommit(request) => {
            for topic in &request.topics {
                take!(
                    topic,
                    view.broker.replicas().and_then(|all| all.topic_name(topic.topic_id)).unwrap_or(&topic.name),
                    None::<i64>
                );
            }
        }
        R::TxnOffsetCommit(request) => {
            request.topics.iter().for_each(|topic| take!(topic, &topic.name, Some(request.producer_id)))
        }
        _ => {}
    }
    all.retain(|Commit { value, .. }| {
        value.2.encode_utf16().count() <= view.broker.config().groups.offset_metadata_max_bytes as usize
    });
    all
}

/// The offsets of open transactions whose writing was seen: whether a later write has replaced each, and their order.
#[derive(Clone, Default)]
pub(super) struct Order {
    open: SortedMap<(Place, i64), (bool, u64)>,
    written: u64,
}

impl Order {
    /// Checks what a step has done to the offsets. `is_changed` says whether its old and new state differ.
    pub(super) fn check(&mut self, step: &Step<'_>, is_changed: bool) -> Finding {
        match step.only().filter(|one| one.takes_effect()).map(|one| &one.request) {
            Some(request @ R::OffsetCommit(_)) => self.check_stored(step, request)?,
            Some(R::DeleteGroups(_)) => {
                require!(step.new.offsets().next().is_none(), "keeps offsets of the deleted group")
            }
            _ => {}
        }
        let is_still_open = |(producer, _): &(i64, bool)| step.new.open_places(*producer).next().is_some();
        require!(
            !step.markers.iter().any(is_still_open) || step.requests().next().is_some(),
            "keeps offsets pending after their transaction's marker"
        );
        if !is_changed {
            return Ok(());
        }
        let mut written = requested_commits(step);
        if step.asked.iter().any(|one| !one.is_exact || one.predicted.error.is_none()) {
            self.open.clear();
        }
        self.check_ended(step, &mut written)?;
        self.check_opened(step, &written)?;
        check_committed(step, &written)
    }

    /// Checks that the coordinator has every offset of an OffsetCommit that it has accepted in this step.
    fn check_stored(&mut self, step: &Step<'_>, request: &R) -> Finding {
        let now_ms = step.view.now_ms;
        for Commit { topic, partition, value: sent, .. } in commits(step.view, request) {
            let place = (topic, partition);
            let stored = step.new.offset(&place);
            require!(
                stored.is_some_and(|one| value(one) == sent && one.committed_ms == now_ms),
                "accepts {} for {}/{partition}, but stores {}",
                in_words(&sent),
                place.0,
                stored.map_or("nothing".to_owned(), |one| {
                    format!("{}, committed {} ms ago", in_words(&value(one)), now_ms - one.committed_ms)
                })
            );
            self.replace(&place, u64::MAX);
        }
        Ok(())
    }

    /// Checks the open offsets that are gone or whose marker was written. Adds those that a marker commits to `written`.
    fn check_ended(&mut self, step: &Step<'_>, written: &mut SortedSet<Commit>) -> Finding {
        let Step { old, new, .. } = *step;
        let gone = new.open.changes_since(&old.open).filter(|change| change.new.is_none());
        let mut ended = SortedSet::from_iter(gone.map(|change| change.key.clone()));
        for &(producer, _) in &step.markers {
            ended.extend(old.open_places(producer).map(|place| (place.clone(), producer)));
        }
        for key @ (place @ (topic, partition), producer) in &ended {
            let Some((_, commits)) = step.markers.iter().find(|(of, _)| of == producer) else {
                require!(is_deleted(step, place), "drops the offset of {topic}/{partition} in an open transaction");
                continue;
            };
            let known = self.open.remove(key);
            if !commits || known.is_some_and(|(is_replaced, _)| is_replaced) {
                continue;
            }
            let offset = &old.open[key].offset;
            require!(
                known.is_none() || step.markers.len() > 1 || new.offset(place) == Some(offset),
                "ignores offset {} of {topic}/{partition} of a committed transaction",
                offset.offset
            );
            written.insert(Commit::new(place, None, offset));
            self.replace(place, known.map_or(0, |(_, order)| order));
        }
        Ok(())
    }

    /// Checks that each open offset that is new or has changed is among those `written`, and notes its order.
    fn check_opened(&mut self, step: &Step<'_>, written: &SortedSet<Commit>) -> Finding {
        for change in step.new.open.changes_since(&step.old.open) {
            let before = change.old.map(|open| &open.offset);
            let Some(offset) = change.new.map(|open| &open.offset).filter(|now| before != Some(now)) else { continue };
            let (place @ (topic, partition), producer) = change.key;
            require!(
                written.contains(&Commit::new(place, Some(*producer), offset)),
                "has offset {} of {topic}/{partition} pending, which producer {producer} has not sent",
                offset.offset
            );
            self.open.insert(change.key.clone(), (false, self.written));
        }
        self.written += 1;
        Ok(())
    }

    /// Marks the open offsets of a place as replaced, if their order is below `before`.
    fn replace(&mut self, place: &Place, before: u64) {
        if self.open.is_empty() {
            return;
        }
        for (_, (is_replaced, order)) in self.open.range_mut((place.clone(), i64::MIN)..=(place.clone(), i64::MAX)) {
            *is_replaced |= *order < before;
        }
    }
}

/// The offsets of all requests that may have been carried out in a step.
fn requested_commits(step: &Step<'_>) -> SortedSet<Commit> {
    let may_act = |one: &&&Exchange| {
        let is_accepted = one.is_new && matches!(one.predicted.error, None | Some(E::None));
        is_accepted || !one.is_exact || matches!(one.request, R::TxnOffsetCommit(_))
    };
    step.asked.iter().filter(may_act).flat_map(|one| commits(step.view, &one.request)).collect()
}

/// Checks that each committed offset that has moved is among the newest commits, which are `written`, and that none is gone
/// without a cause.
fn check_committed(step: &Step<'_>, written: &SortedSet<Commit>) -> Finding {
    let Step { view, old, new, .. } = *step;
    for (place, before, after) in new.offset_changes(old) {
        let (topic, partition) = &place;
        match (before, after) {
            (_, Some(offset)) => require!(
                written.contains(&Commit::without_transaction(&place, offset)),
                "moves {topic}/{partition} to offset {}, which is not its newest commit",
                offset.offset
            ),
            (Some(offset), None) => require!(
                is_deleted(step, &place) || old.expiry_ms(view, &place, offset).is_some_and(|due| due <= view.now_ms),
                "removes the offset of {topic}/{partition} without a cause, {} ms after its commit",
                view.now_ms - offset.committed_ms
            ),
            (None, None) => {}
        }
    }
    Ok(())
}

/// Whether a step may have deleted the offsets of a partition: with a topic, with the group, or by OffsetDelete.
fn is_deleted(step: &Step<'_>, (name, partition): &Place) -> bool {
    let deletes = |exchange: &Exchange| match &exchange.request {
        R::DeleteGroups(_) => true,
        R::OffsetDelete(request) => {
            let mut named =
                request.topics.iter().filter(|topic| topic.name == *name).flat_map(|topic| &topic.partitions);
            named.any(|one| one.partition_index == *partition) && !step.old.reads(name)
        }
        _ => false,
    };
    step.has_removed_topic || step.fresh().any(deletes)
}

/// The offsets of an empty group do expire. `changed` is when its members, epochs or phase last changed.
pub(super) fn look(view: &View<'_>, calm: Span, state: &State, changed: Time) -> Finding {
    let period = view.broker.config().groups.offsets_retention_check.as_millis() as i64;
    if state.members().next().is_none() && state.open.is_empty() && view.is_overdue(calm, changed, period) {
        for (place, offset) in state.offsets() {
            require!(
                state.expiry_ms(view, &place, offset).is_none_or(|due| view.now_ms - due <= 2 * period),
                "keeps the offset of {}/{} after its retention",
                place.0,
                place.1
            );
        }
    }
    Ok(())
}
