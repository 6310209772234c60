//! The sorted lists that all validations share: the sends of each value, the values known at each offset, the polls.

use std::ops::Range;

use tribunal_contract::{NodeId, SortedMap, Span, Time};

use super::compacted::Compacted;
use super::records::{Ack, FinalRead, Read, Records, Sends, Uncommitted};
use super::value_set::ValueSet;
use super::{Evidence, Excerpt, PartitionRef, Promises, ValueRef};
use crate::truth::{Leadership, Lost};
use crate::{Case, CauseStep, Excuses, Names, Property, Truth, Violation};

/// Every offset of a partition.
pub(super) const ALL_OFFSETS: Range<i64> = i64::MIN..i64::MAX;

/// What is known of the records of one excerpt.
pub(super) struct Analysis<'a> {
    pub(super) history: &'a Excerpt<'a>,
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
    /// What the auditor has polled, sorted by partition and offset.
    pub(super) final_reads: Vec<FinalRead>,
    /// The values of `final_reads`. `None` if the run has no auditor.
    pub(super) audited: Option<ValueSet<'a>>,
    /// Each (partition, offset, value) that an acknowledgement or a poll reported: sorted, without repetition.
    pub(super) known: Vec<(PartitionRef, i64, ValueRef)>,
    /// The same by value: sorted by partition, value, offset.
    pub(super) places: Vec<(PartitionRef, ValueRef, i64)>,
    /// For each partition, the highest offset at which a polled value was first seen.
    bounds: Vec<i64>,
    log_starts: Vec<i64>,
    /// The ground truth of each partition, where there is one.
    truths: Vec<Option<&'a crate::truth::Partition>>,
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
        history: &'a Excerpt<'a>,
        names: &'a Names,
        Evidence { truth, events, excuses }: Evidence<'a>,
        promises: &Promises,
    ) -> Analysis<'a> {
        let records = Records::of(history, promises.auditor);
        let known = known(&records);
        let mut places = Vec::from_iter(known.iter().map(|(partition, offset, value)| (*partition, *value, *offset)));
        places.sort();
        let read_values = ValueSet::of(history.values(), records.reads.iter().map(|read| (read.partition, read.value)));
        let final_values = records.final_reads.iter().map(|read| (read.partition, read.value));
        let log_start = |id| match truth {
            Some(truth) => truth.deleted_below(id),
            None => history.whole.log_starts.get(&id).copied().unwrap_or(0),
        };
        let mut analysis = Analysis {
            history,
            names,
            truth,
            events,
            excuses,
            lost_offsets: SortedMap::new(),
            audited: promises.auditor.map(|_| ValueSet::of(history.values(), final_values)),
            bounds: bounds(history.partitions.len(), &places, &read_values),
            log_starts: history.partitions.iter().map(|id| log_start(*id)).collect(),
            truths: history.partitions.iter().map(|id| truth?.partition(*id)).collect(),
            compacted: Compacted::new(history, names, &promises.compacted, &records.uncommitted),
            sends: records.sends,
            acks: records.acks,
            without_offset: records.without_offset,
            reads: records.reads,
            final_reads: records.final_reads,
            known,
            places,
            has_transactions: records.has_transactions,
            uncommitted: records.uncommitted,
            end: history.end,
        };
        analysis.mark_read(&read_values);
        analysis
    }

    /// Sets `is_read` in every acknowledgement. A value that identifies its record may have been polled at any offset.
    fn mark_read(&mut self, read_values: &ValueSet<'_>) {
        let mut lists = [std::mem::take(&mut self.acks), std::mem::take(&mut self.without_offset)];
        for ack in lists.iter_mut().flatten() {
            ack.is_read = if self.identifies(ack.value) {
                read_values.contains(ack.partition, ack.value)
            } else {
                self.read_of(ack.partition, ack.offset, ack.value).is_some()
            };
        }
        [self.acks, self.without_offset] = lists;
    }

    /// The first poll of a value at an offset.
    pub(super) fn read_of(&self, partition: PartitionRef, offset: i64, value: ValueRef) -> Option<&Read> {
        let key = (partition, offset, value);
        let index = self.reads.binary_search_by_key(&key, |read| (read.partition, read.offset, read.value)).ok()?;
        Some(&self.reads[index])
    }

    /// The acknowledgements at these offsets of a partition.
    pub(super) fn acks_in(&self, partition: PartitionRef, offsets: Range<i64>) -> &[Ack] {
        let place = |offset| self.acks.partition_point(|ack| (ack.partition, ack.offset) < (partition, offset));
        &self.acks[place(offsets.start)..place(offsets.end.max(offsets.start))]
    }

    /// The first polls at these offsets of a partition.
    pub(super) fn reads_in(&self, partition: PartitionRef, offsets: Range<i64>) -> &[Read] {
        let place = |offset| self.reads.partition_point(|read| (read.partition, read.offset) < (partition, offset));
        &self.reads[place(offsets.start)..place(offsets.end.max(offsets.start))]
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

    /// The highest offset of a partition that is known to have been read; -1 if none was.
    pub(super) fn bound(&self, partition: PartitionRef) -> i64 {
        self.bounds[partition.index()]
    }

    /// Whether `offset` is below the log start: retention or an administrator has deleted it.
    pub(super) fn is_below_start(&self, partition: PartitionRef, offset: i64) -> bool {
        offset < self.log_starts[partition.index()]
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
            && self.history.whole.moved_starts.get(&self.history.partition(ack.partition)).is_none_or(is_after_send)
    }

    /// Whether a partition of the excerpt belongs to a compacted topic.
    pub(super) fn has_compacted_partition(&self) -> bool {
        !self.compacted.is_empty()
    }

    /// Whether compaction may have removed `offset` by `at`.
    pub(super) fn is_compacted(&self, partition: PartitionRef, offset: i64, at: Time) -> bool {
        self.compacted.may_lack(partition, offset, at)
    }

    /// Whether compaction may have removed a record that no client knows of: one that took the place of a lost record at
    /// `offset`. The loss itself is a `lost-write`.
    pub(super) fn is_unknown_and_compacted(&self, partition: PartitionRef, offset: i64, at: Time) -> bool {
        if !self.compacted.covers(partition) || !self.reads_in(partition, offset..offset + 1).is_empty() {
            return false;
        }
        let last = self.acks_in(partition, offset..offset + 1).iter().map(|ack| ack.at).max();
        last.is_some_and(|last| self.was_replaced(partition, offset, last, at))
    }

    fn truth_of(&self, partition: PartitionRef) -> Option<&crate::truth::Partition> {
        self.truths[partition.index()]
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
            || !self.history.whole.taken_again.is_empty()
                && self.history.whole.taken_again.contains(&(self.history.partition(partition), offset))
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
            let mut here = self.acks_in(ack.partition, ack.offset..ack.offset + 1).iter();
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

/// Each partition, offset and value that an acknowledgement or a poll has reported: sorted, without repetition.
fn known(records: &Records) -> Vec<(PartitionRef, i64, ValueRef)> {
    let acknowledged = records.acks.iter().map(|ack| (ack.partition, ack.offset, ack.value));
    let polled = records.reads.iter().map(|read| (read.partition, read.offset, read.value));
    let mut known = Vec::from_iter(acknowledged.chain(polled));
    known.sort();
    known.dedup();
    known
}

/// For each partition, the highest of the first offsets of its polled values. `places` is sorted.
fn bounds(partitions: usize, places: &[(PartitionRef, ValueRef, i64)], read_values: &ValueSet<'_>) -> Vec<i64> {
    let mut bounds = vec![-1; partitions];
    for same in places.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
        let (partition, value, offset) = same[0];
        if read_values.contains(partition, value) {
            let bound = &mut bounds[partition.index()];
            *bound = offset.max(*bound);
        }
    }
    bounds
}
