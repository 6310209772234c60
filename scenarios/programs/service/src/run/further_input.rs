//! The records of an `input` fault.

use tribunal_client::ProducerRecord;
use tribunal_contract::{SortedMap, Span, Time};
use tribunal_hosts::clock::duration;
use tribunal_hosts::{Programs, clock};
use tribunal_language::{Input, InputKind, Workload};
use tribunal_process::Slowed;
use tribunal_records::{Header, Record};
use tribunal_world::external::Control;

use super::context::Context;
use super::handle::Handle;
use crate::copies::{identity_of_copies, renamed, shaped_like};
use crate::waiting::POLL;

/// The beginning of the key of a tombstone or a malformed record. It is new, so that a tombstone deletes nothing.
const ODD_KEY: &str = "tribunal-odd-";
/// The header of a tombstone that deletes a key of the usual input. Only a delivery with `last_value` expects anything of it.
const DELETES: &str = "tribunal-deletes";
/// JSON that is cut short, and that is neither Avro nor Protobuf.
const MALFORMED: &str = "{\"tribunal-odd\": [";
/// One in so many records is odd, and has usual ones before and after it.
const ODD_EVERY: u32 = 5;
/// The same for tombstones of usual keys. It shares no divisor with the usual numbers of keys, so that several keys get one.
const DELETES_EVERY: u32 = 7;
/// The number in the first key of a new partition. Keys that moved there would lose their order, whatever the service does.
const NEW_KEYS: u64 = 2_000_000_000;

/// The further input so far.
#[derive(Default)]
pub(crate) struct Fed {
    records: u64,
    /// The number of new identities.
    copies: u64,
    /// The time of the last batch. A producer numbers the next one only after it has taken that.
    at: Option<Time>,
}

/// Whether a record is one that the service may drop. It stays so if a stage passes on its key or its value.
pub(crate) fn is_odd(record: &Record) -> bool {
    has_odd_key(record.key.as_deref())
        || record.value.as_deref() == Some(MALFORMED.as_bytes())
        || record.value.is_none() && record.headers.iter().any(|header| header.key == *DELETES)
}

pub(crate) fn has_odd_key(key: Option<&[u8]>) -> bool {
    key.is_some_and(|key| key.starts_with(ODD_KEY.as_bytes()))
}

pub(crate) async fn perform(run: Handle, index: usize, input: Input) {
    while run.with(|context, _| context.apps.borrow().places.borrow().input_began.is_none()).await {
        clock::sleep(POLL).await;
    }
    Programs::slow_down(Slowed::Nothing);
    let length = input.length();
    run.send(move |_, run| run.note_effect(index, "the input".to_owned(), length + Span::from_millis(1)));
    for first in (0..input.records).step_by(input.batch as usize) {
        let (count, kind) = (input.batch.min(input.records - first), input.kind);
        while run.with(|context, run| context.episodes.borrow_mut().fed.at.replace(run.now()) == Some(run.now())).await
        {
            clock::sleep(POLL / 50).await;
        }
        run.send(move |context, run| context.send_batch(run, kind, (first, input.records), count));
        clock::sleep(duration(input.every)).await;
    }
}

impl Context {
    fn send_batch(&self, run: &mut Control<'_, '_>, kind: InputKind, (first, total): (u32, u32), count: u32) {
        let (plan, Fed { records, copies, .. }) = (&self.scenario.plan, &mut self.episodes.borrow_mut().fed);
        let producers =
            plan.workloads.iter().filter_map(|one| if let Workload::Producer(own) = one { Some(own) } else { None });
        let files = producers.filter(|own| own.file.is_some());
        let identities = SortedMap::from_iter(files.map(|own| (own.topic.as_str(), identity_of_copies(plan, own))));
        let partitions = SortedMap::from_iter(run.topics());
        let mut originals = SortedMap::new();
        let mut copy = |mut record: ProducerRecord| {
            if kind == InputKind::HotKey {
                record = originals.entry(record.topic.clone()).or_insert(record).clone();
            }
            let identity = identities.get(&*record.topic)?.as_ref().filter(|_| !has_odd_key(record.key.as_deref()))?;
            *copies += 1;
            renamed(record, identity, *copies)
        };
        // Copies of a file's first record share its key.
        let start = if kind == InputKind::HotKey { 0 } else { *records };
        let has_last_values = |topic: &str| plan.live.deliveries.iter().any(|one| one.last_value && one.from == topic);
        let mut change = |position: usize, record: &mut ProducerRecord| match kind {
            // The key of a file's record may also be in its value.
            InputKind::HotKey if record.key.is_some() && identities.contains_key(&*record.topic) => {}
            InputKind::HotKey if record.key.is_some() => record.key = Some("key-0".into()),
            InputKind::HotKey => record.partition = record.partition.or(Some(0)),
            InputKind::LastPartition => {
                record.partition = partitions.get(&*record.topic).map(|count| *count as i32 - 1);
                let key = record.key.as_deref().map(String::from_utf8_lossy);
                record.key = key.map(|key| shaped_like(&key, NEW_KEYS + start + position as u64).into());
            }
            // Deleted keys must stay so, and others get a value again.
            InputKind::Tombstones
                if has_last_values(&record.topic)
                    && record.key.is_some()
                    && (first + position as u32 + 1 == total
                        || (first + position as u32) % DELETES_EVERY == DELETES_EVERY / 2) =>
            {
                record.value = None;
                record.headers.push(Header::new(DELETES, None));
            }
            InputKind::Tombstones if has_last_values(&record.topic) => {}
            InputKind::Malformed | InputKind::Tombstones if (first + position as u32) % ODD_EVERY == ODD_EVERY / 2 => {
                record.key = Some(format!("{ODD_KEY}{}", start + position as u64).into());
                record.value = (kind == InputKind::Malformed).then(|| MALFORMED.into());
            }
            _ => {}
        };
        run.feed_more(start..start + u64::from(count), Span::ZERO, &mut copy, &mut change);
        *records += u64::from(count);
        // Inputs that overlap have no order, which a delivery or a verifier may expect.
        let is_ordered = plan.live.deliveries.iter().any(|one| one.order_per_key)
            || plan.live.apps.iter().any(|app| app.verify.is_some());
        let inputs = &mut *self.inputs.borrow_mut();
        inputs.may_overlap = !is_ordered;
        inputs.add(count.into());
    }
}
