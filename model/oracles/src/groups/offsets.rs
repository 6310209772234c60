//! Committed offsets: the newest write counts, a transaction's only once it commits, and none goes without a cause.

use tribunal_common::SaferPath;
use tribunal_contract::{SortedMap, SortedSet, Span};
use tribunal_groups::{Offset, State as Phase};
use tribunal_protocol::Uuid;
use tribunal_protocol::{ErrorCode as E, RequestBody as R, ResponseBody, Str};

use super::{Known, Place, State, Step};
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

    fn is_unstable(&self, place: &Place) -> bool {
        self.open.keys().any(|(own, _)| own == place)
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

/// The offsets in a request that a coordinator stores, with the producer id of a transactional one.
fn commits(view: &View<'_>, request: &R) -> Vec<(Place, Option<i64>, Value)> {
    let mut all = Vec::new();
    macro_rules! take {
        ($topic:expr, $name:expr, $producer:expr) => {{
            let (name, count) = ($name, view.partitions($name));
            let valid =
                $topic.partitions.iter().filter(|one| $producer.is_some() || (0..count).contains(&one.partition_index));
            all.extend(valid.map(|one| {
                (
                    (name.clone(), one.partition_index),
                    $producer,
                    (
                        one.committed_offset,
                        one.committed_leader_epoch,
                        one.committed_metadata.clone().unwrap_or_default(),
                    ),
                )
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
    all.retain(|(.., value)| {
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
    pub(super) fn check(&mut self, step: &Step<'_>, has_changed: bool) -> Finding {
        let Step { view, old, new, .. } = *step;
        for (place, _, sent) in step
            .only()
            .filter(|one| one.takes_effect() && matches!(one.request, R::OffsetCommit(_)))
            .into_iter()
            .flat_map(|one| commits(view, &one.request))
        {
            require!(
                new.offset(&place).is_some_and(|one| value(one) == sent && one.committed_ms == view.now_ms),
                "accepts {} for {}/{}, but stores {}",
                in_words(&sent),
                place.0,
                place.1,
                new.offset(&place).map_or("nothing".to_owned(), |one| {
                    format!("{}, committed {} ms ago", in_words(&value(one)), view.now_ms - one.committed_ms)
                })
            );
            self.replace(&place, u64::MAX);
        }
        if step.only().is_some_and(|one| one.takes_effect() && matches!(one.request, R::DeleteGroups(_))) {
            require!(new.offsets().next().is_none(), "keeps offsets of the deleted group");
        }
        require!(
            step.markers.is_empty()
                || !step.asked.is_empty()
                || new.open.keys().all(|(_, producer)| step.markers.iter().all(|(of, _)| of != producer)),
            "keeps offsets pending after their transaction's marker"
        );
        if !has_changed {
            return Ok(());
        }
        let may_act = |one: &&&Exchange| {
            one.is_new && matches!(one.predicted.error, None | Some(E::None))
                || !one.is_exact
                || matches!(one.request, R::TxnOffsetCommit(_))
        };
        let mut written: SortedSet<_> =
            step.asked.iter().filter(may_act).flat_map(|one| commits(view, &one.request)).collect();
        if step.asked.iter().any(|one| !one.is_exact || one.predicted.error.is_none()) {
            self.open.clear();
        }
        let is_deleted = |place: &Place| {
            step.has_removed_topic
                || step.fresh().any(|one| match &one.request {
                    R::DeleteGroups(_) => true,
                    R::OffsetDelete(request) => {
                        !old.reads(&place.0)
                            && request.topics.iter().any(|topic| {
                                topic.name == place.0
                                    && topic.partitions.iter().any(|one| one.partition_index == place.1)
                            })
                    }
                    _ => false,
                })
        };
        for (key @ (place, producer), offset) in &old.open {
            let (marker, (topic, partition)) = (step.markers.iter().find(|(of, _)| of == producer), place);
            require!(
                new.open.contains_key(key) || marker.is_some() || is_deleted(place),
                "drops the offset of {topic}/{partition} in an open transaction"
            );
            let known = marker.and_then(|_| self.open.remove(key));
            if marker.is_some_and(|(_, commits)| *commits) && known.is_none_or(|(is_replaced, _)| !is_replaced) {
                require!(
                    known.is_none() || step.markers.len() > 1 || new.offset(place) == Some(offset),
                    "ignores offset {} of {topic}/{partition} of a committed transaction",
                    offset.offset
                );
                written.insert((place.clone(), None, value(offset)));
                self.replace(place, known.map_or(0, |(_, order)| order));
            }
        }
        for (key @ (place, producer), offset) in
            new.open.iter().filter(|(key, offset)| old.open.get(key) != Some(offset))
        {
            require!(
                written.contains(&(place.clone(), Some(*producer), value(offset))),
                "has offset {} of {}/{} pending, which producer {producer} has not sent",
                offset.offset,
                place.0,
                place.1
            );
            self.open.insert(key.clone(), (false, self.written));
        }
        self.written += 1;
        for (place, offset) in new.offsets().filter(|(place, offset)| old.offset(place) != Some(offset)) {
            require!(
                written.contains(&(place.clone(), None, value(offset))),
                "moves {}/{} to offset {}, which is not its newest commit",
                place.0,
                place.1,
                offset.offset
            );
        }
        for (place, offset) in old.offsets().filter(|(place, _)| new.offset(place).is_none()) {
            require!(
                is_deleted(&place) || old.expiry_ms(view, &place, offset).is_some_and(|due| due <= view.now_ms),
                "removes the offset of {}/{} without a cause, {} ms after its commit",
                place.0,
                place.1,
                view.now_ms - offset.committed_ms
            );
        }
        Ok(())
    }

    fn replace(&mut self, place: &Place, before: u64) {
        self.open
            .iter_mut()
            .filter(|((own, _), _)| own == place)
            .for_each(|(_, (is_replaced, order))| *is_replaced |= *order < before);
    }
}

/// The offsets of an empty group do expire.
pub(super) fn look(view: &View<'_>, calm: Span, Known { state, changed, .. }: &Known) -> Finding {
    let period = view.broker.config().groups.offsets_retention_check.as_millis() as i64;
    if state.members().next().is_none() && state.open.is_empty() && view.is_overdue(calm, *changed, period) {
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
