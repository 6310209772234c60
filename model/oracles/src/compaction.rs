//! compaction-spec: a cleaning removes only what it may, and changes nothing that it keeps.

use std::fmt;
use std::ops::Range;

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::{SortedMap, StableSort};
use tribunal_model::Property;
use tribunal_protocol::Bytes;
use tribunal_records::{BatchHeader, Batches, ControlType, Record};

use crate::{About, Finding, Tally, View};

#[derive(Clone, Default)]
pub(crate) struct Cleanings {
    /// The logs that are being cleaned, as they were at the start.
    before: SortedMap<TopicIdPartition, Before>,
    /// The cleanings that have begun in this step, and those that have ended, with their offsets.
    news: Vec<(TopicIdPartition, Option<Range<i64>>)>,
    /// The logs that have got a new segment in this step.
    rolled: Vec<TopicIdPartition>,
    rolls: SortedMap<TopicIdPartition, Rolls>,
}

/// The log end and the broker's clock whenever a log has got a new segment. Those of deleted segments are dropped.
type Rolls = Vec<(i64, i64)>;

#[derive(Clone)]
struct Before {
    rolls: Rolls,
    segments: Vec<Bytes>,
    stable: i64,
    now_ms: i64,
}

struct Entry {
    header: BatchHeader,
    record: Record,
    /// Whether it counts: none while its transaction is open.
    is_committed: Option<bool>,
}

fn entries(segments: &[Bytes]) -> SortedMap<i64, Entry> {
    let batches: Vec<_> = segments.iter().flat_map(|bytes| Batches::new(bytes.clone()).map_while(Result::ok)).collect();
    let (mut outcomes, mut all) = (SortedMap::new(), Vec::new());
    for batch in batches.into_iter().rev() {
        let header = batch.header;
        for record in batch.decompressed_records().into_iter().flatten().map_while(Result::ok) {
            if header.attributes.is_control() {
                outcomes.insert(
                    header.producer_id,
                    record.key.as_deref().and_then(ControlType::from_key) == Some(ControlType::Commit),
                );
            }
            let is_committed = if header.attributes.is_transactional() {
                outcomes.get(&header.producer_id).copied()
            } else {
                Some(true)
            };
            all.push((record.offset, Entry { header, record, is_committed }));
        }
    }
    // A map is built fastest from ascending keys.
    all.stable_sort_by_key(|(offset, _)| *offset);
    all.into_iter().collect()
}

impl Cleanings {
    pub(crate) fn observe(&mut self, obs: &Obs) {
        match *obs {
            Obs::BatchCleaned { log, first: true, .. } => self.news.push((log, None)),
            Obs::SegmentRolled { log } => self.rolled.push(log),
            Obs::LogCleaned { log, from, to } => self.news.push((log, Some(from..to))),
            Obs::Truncated { log, .. } | Obs::LogDeleted { log } => _ = self.before.remove(&log),
            _ => {}
        }
    }

    pub(crate) fn stepped(&mut self, view: &View<'_>, tally: &mut Tally) {
        while let Some(id) = self.rolled.pop() {
            let Some(replica) = view.replica(id) else { continue };
            let rolls = self.rolls.entry(id).or_default();
            let deleted = rolls.iter().take_while(|(end, _)| *end <= replica.log.start_offset()).count();
            rolls.drain(..deleted);
            rolls.push((replica.log.end_offset(), view.now_ms));
        }
        for (id, offsets) in self.news.drain(..) {
            let Some(replica) = view.replica(id) else { continue };
            match (offsets, self.before.remove(&id)) {
                (None, _) => self.before.extend(view.segments(id, Property::CompactionSpec).map(|segments| {
                    let rolls = self.rolls.get(&id).cloned().unwrap_or_default();
                    (id, Before { segments, rolls, stable: replica.high_watermark, now_ms: view.now_ms })
                })),
                (Some(offsets), Some(before)) => {
                    let after =
                        view.read(id, ".log.swap").filter(|swap| !swap.is_empty()).or_else(|| view.read(id, ".log"));
                    let (Some(after), Some(image)) = (after, view.broker.image()) else { continue };
                    let settings = image.topic_config(&replica.topic, view.broker.config());
                    let offsets = offsets.start.max(replica.log.start_offset())..offsets.end;
                    tally.record(
                        view,
                        Property::CompactionSpec,
                        || About::Partition(id),
                        compare(
                            view,
                            &before,
                            &entries(&after),
                            offsets,
                            (settings.min_lag_ms, settings.delete_retention_ms),
                        ),
                    );
                }
                _ => {}
            }
        }
    }
}

/// A key as text. The keys of markers and of internal topics have bytes that are no text.
fn printable(key: &[u8]) -> String {
    String::from_utf8_lossy(key).replace(char::is_control, "·")
}

fn compare(
    view: &View<'_>,
    before: &Before,
    after: &SortedMap<i64, Entry>,
    offsets: Range<i64>,
    (min_lag_ms, retention_ms): (i64, i64),
) -> Finding {
    let all = entries(&before.segments);
    let counts = |entry: &&Entry| {
        entry.is_committed == Some(true) && !entry.header.attributes.is_control() && entry.record.offset < before.stable
    };
    let newest: SortedMap<_, _> =
        all.values().filter(counts).map(|entry| (&entry.record.key, entry.record.offset)).collect();
    let horizon = |header: &BatchHeader| header.attributes.has_delete_horizon().then_some(header.base_timestamp);
    let is_past =
        |millis: i64| millis <= view.now_ms || view.excuses_age(Property::CompactionSpec, millis - view.now_ms);
    for (offset, Entry { header, record, is_committed }) in all.iter().filter(|(offset, _)| offsets.contains(offset)) {
        let key = fmt::from_fn(|f| write!(f, "{:?}", printable(record.key.as_deref().unwrap_or_default())));
        let is_control = header.attributes.is_control();
        if let Some(kept) = after.get(offset) {
            let identity = |of: &BatchHeader| {
                (
                    of.base_offset,
                    of.last_offset(),
                    of.producer_id,
                    of.producer_epoch,
                    of.base_sequence,
                    of.partition_leader_epoch,
                    of.attributes.is_transactional(),
                )
            };
            require!(
                kept.record == *record && identity(&kept.header) == identity(header),
                "changes the record or the batch of key {key} at offset {offset}"
            );
            let is_fair = match (horizon(header), horizon(&kept.header)) {
                (Some(old), Some(new)) => old == new,
                // A cleaning reads the clock once, at its start. The record's segment was closed by then, whatever its timestamp.
                (None, Some(new)) => {
                    let closed = before.rolls.iter().find(|(end, _)| end > offset).map_or(i64::MAX, |(_, at)| *at);
                    let least = record.timestamp.min(before.now_ms).min(closed).saturating_add(retention_ms)
                        - view.skew.as_millis() as i64;
                    new >= least || view.excuses_age(Property::CompactionSpec, least.saturating_sub(new))
                }
                _ => true,
            };
            require!(is_fair, "gives key {key} at offset {offset} a wrong time for its removal");
            continue;
        }
        let is_expired = || (is_control || record.value.is_none()) && horizon(header).is_some_and(is_past);
        let is_obsolete = !is_control
            && (*is_committed == Some(false) || record.key.is_none() || newest.get(&record.key) > Some(offset));
        require!(
            is_obsolete || is_expired(),
            "removes key {key} at offset {offset}, which is neither replaced, aborted nor an expired tombstone"
        );
        require!(
            min_lag_ms == 0 || is_expired() || is_past(record.timestamp.saturating_add(min_lag_ms)),
            "removes key {key} at offset {offset} after {} ms, and min.compaction.lag.ms is {min_lag_ms}",
            view.now_ms - record.timestamp
        );
        let older = after
            .range(offsets.start..*offset)
            .take_while(|_| !is_obsolete && !is_control)
            .find(|(_, other)| other.record.key == record.key && other.is_committed == Some(true));
        require!(older.is_none(), "removes the tombstone of key {key} at offset {offset}, and keeps an older value");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tribunal_records::{BatchBuilder, BatchOptions};

    use super::*;

    #[test]
    fn only_a_replaced_record_of_sufficient_age_may_go() {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        for (key, value) in [("a", Some("old")), ("a", Some("new")), ("b", None)] {
            batch.append(0, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
        }
        let segments = vec![batch.build()];
        crate::view::with_view(|view| {
            let may_go = |offset, stable, min_lag_ms| {
                let mut after = entries(&segments);
                after.remove(&offset);
                compare(
                    view,
                    &Before { segments: segments.clone(), rolls: Vec::new(), stable, now_ms: 1_000 },
                    &after,
                    0..3,
                    (min_lag_ms, 0),
                )
                .is_ok()
            };
            assert_eq!([0, 1, 2].map(|offset| may_go(offset, 3, 1_000)), [true, false, false]);
            assert!(!may_go(0, 1, 0), "its successor is not committed");
            assert!(!may_go(0, 3, 1_001), "it is too young");
        });
    }
}
