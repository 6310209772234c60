//! The sorted lists that all validations share: the sends of each value, the values known at each offset, the polls.

use std::collections::BTreeMap;
use std::ops::Range;

use tribunal_common::TransactionOutcome;
use tribunal_contract::{NodeId, SortedMap, Span, StableSort, Time};
use tribunal_protocol::Uuid;

use super::by_id::ById;
use super::compacted::Compacted;
use super::{Evidence, History, Op, OpKind, PartitionRef, ValueRef};
use crate::truth::{Leadership, Lost};
use crate::{Case, CauseStep, Excuses, Names, Property, Truth, Violation};

/// An acknowledged send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ack {
    pub(super) partition: PartitionRef,
    pub(super) offset: i64,
    pub(super) value: ValueRef,
    pub(super) at: Time,
    pub(super) producer: NodeId,
    /// The number of the record at its producer, and the producer's incarnation.
    pub(super) id: u64,
    pub(super) incarnation: u32,
    /// Time of the send.
    pub(super) sent: Time,
    /// The index of its transaction, if it has one.
    pub(super) transaction: Option<usize>,
}

/// The first poll of a value at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Read {
    pub(super) partition: PartitionRef,
    pub(super) offset: i64,
    pub(super) value: ValueRef,
    pub(super) at: Time,
    pub(super) consumer: NodeId,
}

/// All sends of one value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sends {
    pub(super) count: u32,
    pub(super) producer: NodeId,
    /// Time of the first send.
    pub(super) first: Time,
    /// Time of the first send that definitely failed, if any. A value that was sent only once must then never be
    /// polled.
    pub(super) failed: Option<Time>,
    /// Whether a send of it had a transaction that is not known to be committed.
    pub(super) uncommitted: bool,
    /// Whether the transaction of a send of it is aborted.
    pub(super) aborted: bool,
}

/// An acknowledged send whose transaction is not known to be committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Uncommitted {
    pub(super) partition: PartitionRef,
    pub(super) offset: i64,
    /// Whether the transaction is aborted. Otherwise its outcome is unknown.
    pub(super) aborted: bool,
}

pub(super) struct Analysis<'a> {
    pub(super) history: &'a History,
    pub(super) names: &'a Names,
    pub(super) truth: Option<&'a Truth>,
    pub(super) events: Option<&'a Truth>,
    pub(super) excuses: Option<&'a Excuses>,
    /// Without ground truth: the offsets of each partition from its first loss to its last.
    pub(super) lost_offsets: SortedMap<PartitionRef, Range<i64>>,
    /// The sends of each value, indexed by value; the null value comes last. None if nobody sent it.
    sends: Vec<Option<Sends>>,
    /// Sorted by partition, offset, value.
    pub(super) acks: Vec<Ack>,
    /// The successes that a library has reported without an offset, although it waits for the brokers.
    pub(super) without_offset: Vec<Ack>,
    /// The first poll of each (partition, offset, value), in that order.
    pub(super) reads: Vec<Read>,
    /// (partition, value) of `reads`, sorted.
    read_values: Vec<(PartitionRef, ValueRef)>,
    /// Each (partition, offset, value) that an acknowledgement or a poll reported: sorted, without repetition.
    pub(super) known: Vec<(PartitionRef, i64, ValueRef)>,
    /// The same by value: sorted by partition, value, offset.
    pub(super) places: Vec<(PartitionRef, ValueRef, i64)>,
    /// For each partition, the highest offset at which a polled value was first seen.
    bounds: Vec<i64>,
    log_starts: Vec<i64>,
    compacted: Compacted,
    /// Whether a producer has begun a transaction.
    pub(super) has_transactions: bool,
    /// Sorted by partition and offset.
    uncommitted: Vec<Uncommitted>,
    /// Time of the last operation.
    pub(super) end: Time,
}

impl<'a> Analysis<'a> {
    pub(super) fn new(
        history: &'a History,
        names: &'a Names,
        Evidence { truth, events, excuses }: Evidence<'a>,
        compacted: &BTreeMap<Uuid, Span>,
    ) -> Analysis<'a> {
        let mut sent: ById<(ValueRef, Option<usize>, Time)> = ById::new();
        // The outcome of each transaction, and the open one of each producer.
        let (mut outcomes, mut open): (Vec<Option<TransactionOutcome>>, SortedMap<NodeId, usize>) = Default::default();
        // A producer that starts again uses its ids again, so `sent` does not keep every send.
        let (mut sent_in_transaction, mut in_transaction) = (Vec::new(), Vec::new());
        let mut lives: SortedMap<NodeId, (u64, u32)> = SortedMap::new();
        let mut sends: Vec<Option<Sends>> = vec![None; history.values().len() + 1];
        let (mut acks, mut reads) = (Runs::default(), Runs::default());
        let mut without_offset = Vec::new();
        for Op { at, node, kind } in history.ops().iter().copied() {
            match kind {
                OpKind::Send { id, value, .. } => {
                    let transaction = open.get(&node).copied();
                    sent.insert(node, id, (value, transaction, at));
                    sent_in_transaction.extend(transaction.map(|transaction| (value, transaction)));
                    let (last, incarnation) = lives.entry(node).or_insert((id, 0));
                    *incarnation += u32::from(id < *last);
                    *last = id;
                    let none =
                        Sends { count: 0, producer: node, first: at, failed: None, uncommitted: false, aborted: false };
                    sends[history.values().place(value)].get_or_insert(none).count += 1;
                }
                OpKind::Acknowledged { id, partition, offset }
                    if offset >= 0 || history.waiting_producers.contains(&node) =>
                {
                    let Some(&(value, transaction, sent)) = sent.get(node, id) else { continue };
                    let incarnation = lives.get(&node).map_or(0, |(_, incarnation)| *incarnation);
                    let ack = Ack { partition, offset, value, at, producer: node, id, incarnation, sent, transaction };
                    match transaction {
                        _ if offset < 0 => without_offset.push(ack),
                        None => acks.push(partition, node, ack),
                        Some(transaction) => in_transaction.push((transaction, ack)),
                    }
                }
                OpKind::Failed { id, definite: true, .. } => {
                    let value = sent.get(node, id).map(|(value, ..)| history.values().place(*value));
                    if let Some(sends) = value.and_then(|place| sends[place].as_mut()) {
                        sends.failed.get_or_insert(at);
                    }
                }
                OpKind::Polled { partition, offset, value, .. } => {
                    reads.push(partition, node, Read { partition, offset, value, at, consumer: node });
                }
                OpKind::TransactionBegun { .. } => {
                    open.insert(node, outcomes.len());
                    outcomes.push(None);
                }
                OpKind::TransactionEnded { outcome, .. } => {
                    if let Some(transaction) = open.remove(&node) {
                        outcomes[transaction] = Some(outcome);
                    }
                }
                _ => {}
            }
        }
        let is_committed = |transaction: usize| outcomes[transaction] == Some(TransactionOutcome::Committed);
        for (value, transaction) in sent_in_transaction {
            if let Some(sends) = &mut sends[history.values().place(value)] {
                sends.uncommitted |= !is_committed(transaction);
                sends.aborted |= outcomes[transaction] == Some(TransactionOutcome::Aborted);
            }
        }
        without_offset.retain(|ack| ack.transaction.is_none_or(is_committed));
        let mut uncommitted = Vec::new();
        for (transaction, ack) in in_transaction {
            if is_committed(transaction) {
                acks.push(ack.partition, ack.producer, ack);
            } else {
                let aborted = outcomes[transaction] == Some(TransactionOutcome::Aborted);
                uncommitted.push(Uncommitted { partition: ack.partition, offset: ack.offset, aborted });
            }
        }
        uncommitted.sort_unstable();
        // The lists are almost in order already, and a stable sort is fast on such input.
        let (acks, mut reads) = (acks.sorted(), reads.sorted());
        reads.dedup_by_key(|read| (read.partition, read.offset, read.value));
        let mut known: Vec<_> = acks.iter().map(|ack| (ack.partition, ack.offset, ack.value)).collect();
        known.extend(reads.iter().map(|read| (read.partition, read.offset, read.value)));
        known.stable_sort();
        known.dedup();
        let mut places: Vec<_> = known.iter().map(|(partition, offset, value)| (*partition, *value, *offset)).collect();
        places.stable_sort();
        let mut read_values: Vec<_> = reads.iter().map(|read| (read.partition, read.value)).collect();
        read_values.stable_sort();
        read_values.dedup();
        let bounds = bounds(history.partitions.len(), &places, &read_values);
        let log_start =
            |id| truth.map_or(history.log_starts.get(&id).copied().unwrap_or(0), |truth| truth.deleted_below(id));
        let log_starts = history.partitions.iter().map(|id| log_start(*id)).collect();
        let compacted = Compacted::new(history, names, compacted, &uncommitted);
        let end = history.ops().last().map_or(Time(0), |op| op.at);
        Analysis {
            history,
            names,
            truth,
            events,
            excuses,
            lost_offsets: SortedMap::new(),
            sends,
            acks,
            without_offset,
            reads,
            read_values,
            known,
            places,
            bounds,
            log_starts,
            compacted,
            has_transactions: !outcomes.is_empty(),
            uncommitted,
            end,
        }
    }

    /// What is known of a record whose transaction may not be committed. `None` for committed ones.
    pub(super) fn uncommitted(&self, partition: PartitionRef, offset: i64) -> Option<&Uncommitted> {
        let place = self.uncommitted.binary_search_by_key(&(partition, offset), |one| (one.partition, one.offset));
        place.ok().map(|place| &self.uncommitted[place])
    }

    /// Whether consumers of committed records may leave out this record.
    ///
    /// A listener sends the values that it read again, to another topic and without a transaction. So a producer that never
    /// learned the offset of its record may have sent this one, even if another send of the value is committed.
    pub(super) fn may_be_left_out(&self, partition: PartitionRef, offset: i64, value: ValueRef) -> bool {
        let key = (partition, offset, value);
        let is_committed =
            || self.acks.binary_search_by_key(&key, |ack| (ack.partition, ack.offset, ack.value)).is_ok();
        self.has_transactions
            && (self.uncommitted(partition, offset).is_some()
                || self.sends(value).is_some_and(|sends| sends.uncommitted) && !is_committed())
    }

    /// Whether the record belongs to an aborted transaction. A producer that never learned the offset of its record still
    /// knows the value.
    pub(super) fn is_aborted(&self, partition: PartitionRef, offset: i64, value: ValueRef) -> bool {
        self.uncommitted(partition, offset).is_some_and(|one| one.aborted)
            || self.identifies(value) && self.sends(value).is_some_and(|sends| sends.aborted)
    }

    /// All sends of a value, or none if no client sent it.
    pub(super) fn sends(&self, value: ValueRef) -> Option<&Sends> {
        self.sends[self.history.values().place(value)].as_ref()
    }

    /// Whether the value identifies one record: it is not null and was sent at most once.
    pub(super) fn identifies(&self, value: ValueRef) -> bool {
        value != ValueRef::NULL && self.sends(value).is_none_or(|sends| sends.count == 1)
    }

    /// The (partition, value) pairs that one consumer polled, sorted.
    pub(super) fn polled_by(&self, consumer: NodeId) -> Vec<(PartitionRef, ValueRef)> {
        let polls = self.history.ops().iter().filter(|op| op.node == consumer);
        let mut polled: Vec<_> = polls
            .filter_map(|op| match op.kind {
                OpKind::Polled { partition, value, .. } => Some((partition, value)),
                _ => None,
            })
            .collect();
        polled.stable_sort();
        polled.dedup();
        polled
    }

    /// Whether any consumer polled the acknowledged record.
    pub(super) fn is_read(&self, ack: &Ack) -> bool {
        if self.identifies(ack.value) {
            return self.read_values.binary_search(&(ack.partition, ack.value)).is_ok();
        }
        let key = (ack.partition, ack.offset, ack.value);
        self.reads.binary_search_by_key(&key, |read| (read.partition, read.offset, read.value)).is_ok()
    }

    /// The highest offset of a partition that is known to have been read; -1 if none was.
    pub(super) fn bound(&self, partition: PartitionRef) -> i64 {
        self.bounds[partition.0 as usize]
    }

    /// Whether `offset` is below the log start: retention or an administrator has deleted it.
    pub(super) fn is_below_start(&self, partition: PartitionRef, offset: i64) -> bool {
        offset < self.log_starts[partition.0 as usize]
    }

    /// Whether retention or compaction may have deleted `offset` by the end.
    pub(super) fn is_deleted(&self, partition: PartitionRef, offset: i64) -> bool {
        self.is_below_start(partition, offset) || self.compacted.may_lack(partition, offset, self.end)
    }

    /// The same for one record. A log start from before its send has deleted another record, whose offset it has got after a loss.
    pub(super) fn is_record_deleted(&self, ack: &Ack) -> bool {
        self.is_record_below_start(ack) || self.compacted.may_lack(ack.partition, ack.offset, self.end)
    }

    pub(super) fn is_record_below_start(&self, ack: &Ack) -> bool {
        let is_after_send = |moved: &Vec<(Time, NodeId, i64)>| {
            let mut later = moved.iter().rev().take_while(|(at, ..)| ack.sent <= *at);
            later.any(|(.., start)| ack.offset < *start)
        };
        self.is_below_start(ack.partition, ack.offset)
            && self.history.moved_starts.get(&self.history.partition(ack.partition)).is_none_or(is_after_send)
    }

    /// Whether compaction may have removed `offset` by `at`.
    pub(super) fn is_compacted(&self, partition: PartitionRef, offset: i64, at: Time) -> bool {
        self.compacted.may_lack(partition, offset, at)
    }

    /// Whether compaction may have removed a record that no client knows of: one that took the place of a lost record at
    /// `offset`. The loss itself is a `lost-write`.
    pub(super) fn is_unknown_and_compacted(&self, partition: PartitionRef, offset: i64, at: Time) -> bool {
        if !self.compacted.covers(partition)
            || self.reads.binary_search_by_key(&(partition, offset), |read| (read.partition, read.offset)).is_ok()
        {
            return false;
        }
        let from = self.acks.partition_point(|ack| (ack.partition, ack.offset) < (partition, offset));
        let here = self.acks[from..].iter().take_while(|ack| (ack.partition, ack.offset) == (partition, offset));
        here.map(|ack| ack.at).max().is_some_and(|last| self.was_replaced(partition, offset, last, at))
    }

    fn truth_of(&self, partition: PartitionRef) -> Option<&crate::truth::Partition> {
        self.truth?.partition(self.history.partition(partition))
    }

    /// The highest log start of any replica by `at`. None without ground truth.
    pub(super) fn log_start_by(&self, partition: PartitionRef, at: Time) -> Option<i64> {
        Some(self.truth_of(partition)?.start_by(at))
    }

    /// Whether a leader that lacks the record at `offset` was elected by `until`, and the one before it still led at `since`,
    /// or a replica has cut the record off after `since`. The offset then has another record.
    pub(super) fn was_replaced(&self, partition: PartitionRef, offset: i64, since: Time, until: Time) -> bool {
        let without = |pair: &[Leadership]| {
            let (old, new) = (pair[0], pair[1]);
            new.agreed <= offset && new.at <= until && (since <= new.at || old.until.is_none_or(|ended| since <= ended))
        };
        let cuts = |(at, gone): &(Time, Range<i64>)| since <= *at && gone.contains(&offset);
        self.truth_of(partition)
            .is_some_and(|truth| truth.leaderships.windows(2).any(without) || truth.truncations.iter().any(cuts))
    }

    /// Whether the record at `offset` is one that a leader took again, because it had rightly forgotten the producer.
    #[inline]
    pub(super) fn was_taken_again(&self, partition: PartitionRef, offset: i64) -> bool {
        self.truth_of(partition).is_some_and(|truth| truth.taken_again.contains(&offset))
            || !self.history.taken_again.is_empty()
                && self.history.taken_again.contains(&(self.history.partition(partition), offset))
    }

    /// The step by which a leader's high watermark first passed `offset`. None without ground truth.
    pub(super) fn commit_of(&self, partition: PartitionRef, offset: i64) -> Option<CauseStep> {
        let exposure = self.truth_of(partition)?.committed.exposure_of(offset)?;
        Some(CauseStep { at: exposure.at, node: exposure.node, text: format!("commits the record at offset {offset}") })
    }

    /// The offset from which the only unclean election of a partition has taken records back. None if records were deleted by `at`,
    /// because a leader then may not know where old epochs end.
    pub(super) fn divergence(&self, partition: PartitionRef, at: Time) -> Option<i64> {
        self.truth_of(partition)?.only_divergence().filter(|_| self.log_start_by(partition, at) == Some(0))
    }

    /// Whether this had been the end of what is committed by `at`, although a later leader lacks it.
    pub(super) fn was_committed_end(&self, partition: PartitionRef, end: i64, at: Time) -> bool {
        self.truth_of(partition).is_some_and(|truth| truth.committed.was_end(end, at))
    }

    /// The end of what was committed by `at`. None without ground truth.
    pub(super) fn committed_by(&self, partition: PartitionRef, at: Time) -> Option<i64> {
        Some(self.truth_of(partition)?.committed.end_by(at))
    }

    /// Whether a leader that was elected after the acknowledgement began without the record. False without ground truth.
    pub(super) fn is_lacked_by_later_leader(&self, ack: &Ack) -> bool {
        let mut all = self.truth_of(ack.partition).into_iter().flat_map(|truth| &truth.leaderships);
        // In real time a broker's report of its election can come a few milliseconds after its first acknowledgement.
        let is_of_earlier_leader = |one: &Leadership| {
            let first =
                self.acks.partition_point(|other| (other.partition, other.offset) < (ack.partition, ack.offset));
            let mut here = self.acks[first..]
                .iter()
                .take_while(|other| (other.partition, other.offset) == (ack.partition, ack.offset));
            let end =
                self.truth_of(ack.partition).and_then(|truth| truth.replica(one.node)).map_or(0, |own| own.log.end());
            one.at.since(ack.at) > Span::from_millis(100) || end <= ack.offset || here.any(|other| other.at > ack.at)
        };
        all.any(|one| ack.at < one.at && one.end <= ack.offset && is_of_earlier_leader(one))
            && !self.is_record_deleted(ack)
    }

    /// The node that has led the partition's newest epoch at this time. None without ground truth.
    pub(super) fn leader_at(&self, partition: PartitionRef, at: Time) -> Option<NodeId> {
        let earlier = self.truth_of(partition)?.leaderships.iter().filter(|one| one.at <= at);
        Some(earlier.max_by_key(|one| one.epoch)?.node)
    }

    pub(super) fn lost(&self, partition: PartitionRef) -> Option<Lost> {
        self.truth_of(partition)?.lost()
    }

    /// The excuse for an anomaly at this time.
    pub(super) fn excuse(&self, property: Property, case: Case<'_>, at: Time) -> Option<crate::Excused> {
        self.truth?.excuse_for(property, case, at..=at)
    }

    pub(super) fn excuses(&self, property: Property, case: Case<'_>) -> bool {
        self.truth.is_some_and(|truth| truth.excuses(property, case))
    }

    /// The end of what was committed by `asked` and known to every node that may have answered as leader until `at`. None
    /// without ground truth.
    pub(super) fn known_to_leaders(&self, partition: PartitionRef, asked: Time, at: Time) -> Option<i64> {
        Some(self.truth_of(partition)?.known_to_leaders(asked, at))
    }

    /// The first log start above `offset`, if the record was deleted and no administrator had asked for that: the time, the
    /// replica and the log start.
    pub(super) fn deletion_of(&self, partition: PartitionRef, offset: i64) -> Option<(Time, NodeId, i64)> {
        let truth = self.truth_of(partition)?;
        let starts = &truth.starts;
        let first = starts.get(starts.partition_point(|start| start.start <= offset))?;
        let is_asked = truth.asked_starts.iter().any(|(at, start)| *at <= first.at && offset < *start);
        (!is_asked).then_some((first.at, first.node, first.start))
    }

    pub(super) fn called(&self, partition: PartitionRef) -> String {
        self.names.of_partition(self.history.partition(partition))
    }

    /// The value as shown in a violation's sentence.
    pub(super) fn shown(&self, value: ValueRef) -> String {
        const MAX: usize = 32;
        match self.history.values().get(value) {
            None => "null".to_owned(),
            Some(bytes) if bytes.len() <= MAX => format!("\"{}\"", bytes.escape_ascii()),
            Some(bytes) => format!("\"{}…\"", bytes[..MAX].escape_ascii()),
        }
    }

    /// How an acknowledged record was lost: a phrase for the sentence (`absent after epoch 4`), none if it is not
    /// known, and the causes.
    pub(super) fn loss(&self, ack: &Ack) -> (Option<String>, Vec<CauseStep>) {
        let id = self.history.partition(ack.partition);
        match self.truth.and_then(|truth| truth.loss(id, ack.offset, ack.at)) {
            None => (None, Vec::new()),
            Some(loss) => (loss.last_epoch.map(|epoch| format!("absent after epoch {epoch}")), loss.cause),
        }
    }

    pub(super) fn violation(&self, property: Property, partition: PartitionRef, at: Time, detail: String) -> Violation {
        let partition = Some(self.history.partition(partition));
        Violation { property, partition, at, node: None, detail, cause: Vec::new(), subjects: Vec::new() }
    }
}

/// Lists that grow almost in order, one for each client and partition.
struct Runs<T>(SortedMap<(PartitionRef, NodeId), Vec<T>>);

impl<T> Default for Runs<T> {
    fn default() -> Runs<T> {
        Runs(SortedMap::new())
    }
}

impl<T: Ord> Runs<T> {
    fn push(&mut self, partition: PartitionRef, client: NodeId, item: T) {
        self.0.entry((partition, client)).or_default().push(item);
    }

    /// All of them as one list, in order.
    fn sorted(self) -> Vec<T> {
        let mut all = Vec::with_capacity(self.0.values().map(Vec::len).sum());
        self.0.into_values().for_each(|run| all.extend(run));
        all.stable_sort();
        all
    }
}

/// For each partition, the highest of the first offsets of its polled values. `places` and `read_values` are sorted.
fn bounds(
    partitions: usize,
    places: &[(PartitionRef, ValueRef, i64)],
    read_values: &[(PartitionRef, ValueRef)],
) -> Vec<i64> {
    let mut bounds = vec![-1; partitions];
    let mut read = read_values.iter().copied().peekable();
    for same in places.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
        let (partition, value, offset) = same[0];
        while read.next_if(|read| *read < (partition, value)).is_some() {}
        if read.peek() == Some(&(partition, value)) {
            let bound = &mut bounds[partition.0 as usize];
            *bound = offset.max(*bound);
        }
    }
    bounds
}
