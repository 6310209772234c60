//! Runs the validations on each part of a history, and adds up what they find.

use std::collections::BTreeMap;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, StableSort, Time};

use super::accounts::{Accounts, Readers};
use super::analysis::Analysis;
use super::counts::{self, SendCounts};
use super::excerpt::Excerpt;
use super::op::PartitionRef;
use super::parts::Parts;
use super::seams::Seams;
use super::send_order::KeyPlaces;
use super::{
    Begin, Evidence, Judgement, Promises, aborted_read, deleted_early, deleted_key, duplicate, exactly_once,
    inconsistent_offsets, lost_write, nonmonotonic_poll, nonmonotonic_send, offset_lookup, poll_skip, polled_deletions,
    polls, send_order, transactions, unseen,
};
use crate::{CycleStep, Excused, Names, Property, Violation};

/// The validations, in the order in which their violations are reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Validation {
    InconsistentOffsets,
    Duplicate,
    SendOrder,
    NonmonotonicSend,
    OffsetLookup,
    DeletedEarly,
    PolledDeletions,
    AbortedRead,
    LostWrite,
    Unseen,
    DeletedKey,
    Accounts,
    PollSkip,
    NonmonotonicPoll,
    Transactions,
    ExactlyOnce,
}

impl Validation {
    /// Whether it reports its violations in the order of time, and not in that of their partitions.
    fn reports_by_time(self) -> bool {
        matches!(self, Validation::OffsetLookup | Validation::PollSkip | Validation::NonmonotonicPoll)
    }
}

/// What the validations have found in some parts of a history.
#[derive(Default)]
struct Results {
    violations: BTreeMap<Validation, Vec<Violation>>,
    excused: BTreeMap<Validation, Vec<Excused>>,
    cycles: BTreeMap<Property, Vec<CycleStep>>,
    duplicates: u64,
    deleted_unread: BTreeMap<TopicIdPartition, u64>,
    accounts: Accounts,
    sends: SendCounts,
}

impl Results {
    /// Runs one validation, keeps its violations and its excused anomalies, and returns its own result.
    fn run<T>(&mut self, validation: Validation, check: impl FnOnce(&mut Vec<Violation>, &mut Vec<Excused>) -> T) -> T {
        let mut violations = Vec::new();
        let mut excused = Vec::new();
        let result = check(&mut violations, &mut excused);
        append(&mut self.violations, validation, violations);
        append(&mut self.excused, validation, excused);
        result
    }

    /// Whether there is nothing to report but counts of records that are in order.
    fn is_plain(&self) -> bool {
        let sends = self.sends.total();
        self.violations.is_empty() && self.excused.is_empty() && sends.lost == 0 && sends.reordered == 0
    }

    fn add(&mut self, other: Results) {
        for (validation, violations) in other.violations {
            append(&mut self.violations, validation, violations);
        }
        for (validation, excused) in other.excused {
            append(&mut self.excused, validation, excused);
        }
        for (partition, records) in other.deleted_unread {
            *self.deleted_unread.entry(partition).or_default() += records;
        }
        self.cycles.extend(other.cycles);
        self.duplicates += other.duplicates;
        self.accounts.add(other.accounts);
        self.sends.add(other.sends);
    }
}

/// Appends to the list of a validation. A validation that has found nothing gets no list.
fn append<T>(lists: &mut BTreeMap<Validation, Vec<T>>, validation: Validation, found: Vec<T>) {
    if !found.is_empty() {
        lists.entry(validation).or_default().extend(found);
    }
}

/// Judges the parts of one history.
pub(super) struct Judge<'a> {
    promises: &'a Promises,
    names: &'a Names,
    evidence: Evidence<'a>,
    /// With it, the sends of all other clients are counted.
    prober: Option<NodeId>,
    /// With it, only the operations before this time are judged.
    until: Option<Time>,
    readers: Readers<'a>,
    key_places: KeyPlaces,
}

impl<'a> Judge<'a> {
    pub(super) fn new(promises: &'a Promises, names: &'a Names, evidence: Evidence<'a>) -> Judge<'a> {
        let readers = Readers::new(promises, names);
        Judge { promises, names, evidence, prober: None, until: None, readers, key_places: KeyPlaces::default() }
    }

    /// With a `prober`, also counts the sends of every other client.
    pub(super) fn counting_sends(self, prober: Option<NodeId>) -> Judge<'a> {
        Judge { prober, ..self }
    }

    /// Judges only the operations before `time`.
    pub(super) fn until(self, time: Time) -> Judge<'a> {
        Judge { until: Some(time), ..self }
    }

    pub(super) fn judge(mut self, parts: &Parts<'_>) -> Judgement {
        let mut results = Results::default();
        for part in &parts.all {
            let partition = parts.partition_with_windows(part);
            let by_windows = partition.and_then(|partition| self.judge_windows(parts, partition));
            results.add(by_windows.unwrap_or_else(|| self.judge_part(parts.unpack(part))));
        }
        self.conclude(results)
    }

    fn judge_part(&mut self, mut excerpt: Excerpt<'_>) -> Results {
        if let Some(until) = self.until {
            excerpt.end_before(until);
        }
        self.validate(&self.analyse(&excerpt))
    }

    fn analyse<'e>(&self, excerpt: &'e Excerpt<'_>) -> Analysis<'e>
    where
        'a: 'e,
    {
        let mut analysis = Analysis::new(excerpt, self.names, self.evidence, self.promises);
        if self.evidence.truth.is_none() {
            analysis.find_lost_offsets(self.promises);
        }
        analysis
    }

    /// Judges a partition window by window, which needs little memory however long it is. `None` if it must be judged whole:
    /// a window has an anomaly, which only the whole partition tells rightly, or a window's results depend on another one.
    fn judge_windows(&mut self, parts: &Parts<'_>, partition: PartitionRef) -> Option<Results> {
        let mut results = Results::default();
        let mut seams = Seams::default();
        let mut acknowledged = 0;
        for excerpt in parts.unpack_windows(partition) {
            // Why a reader has missed a record depends on what it has polled in later windows.
            if self.compares_distant_records(&excerpt) || results.accounts.has_missed_records() {
                return None;
            }
            let analysis = self.analyse(&excerpt);
            if !seams.follow(&analysis) {
                return None;
            }
            acknowledged += analysis.acks.len() as u64;
            results.add(self.validate(&analysis));
            if !results.is_plain() {
                return None;
            }
        }
        results.accounts.all_cover(acknowledged).then_some(results)
    }

    /// Whether a validation of this window's partition needs records that may be in any window.
    fn compares_distant_records(&self, window: &Excerpt<'_>) -> bool {
        let topic = window.partitions[0].topic;
        let promises = self.promises;
        let checks_polled_deletions = self.evidence.truth.is_none() && promises.kept.contains_key(&topic);
        let looks_up_distant_record = |(_, begin): &(Time, Begin)| matches!(begin, Begin::MaxTimestamp | Begin::Stable);
        self.until.is_some()
            || checks_polled_deletions
            || promises.compacted.contains_key(&topic)
            || promises.renewed.contains(&topic)
            || promises.pipelines.iter().any(|pipeline| pipeline.uses(topic))
            || promises.begins.values().any(looks_up_distant_record)
    }

    /// Runs every validation on one part or window.
    fn validate(&mut self, analysis: &Analysis) -> Results {
        let promises = self.promises;
        let mut results = Results::default();
        self.validate_writes(analysis, &mut results);
        let has_loss =
            results.run(Validation::LostWrite, |found, excused| lost_write::check(analysis, promises, found, excused));
        self.validate_reads(analysis, &mut results);
        results.cycles =
            results.run(Validation::Transactions, |found, _| transactions::check(analysis, promises, found));
        if promises.final_polls {
            results.run(Validation::Unseen, |found, excused| unseen::check(analysis, promises, found, excused));
            results.run(Validation::DeletedKey, |found, _| deleted_key::check(analysis, promises, found));
            results.run(Validation::ExactlyOnce, |found, _| exactly_once::check(analysis, promises, found));
            results.deleted_unread = unseen::deleted_unread(analysis);
        }
        if let Some(prober) = self.prober {
            results.sends = counts::count(analysis, promises, prober, has_loss);
        }
        results
    }

    /// Runs the validations of where records are in the log, and of how long they stay.
    fn validate_writes(&mut self, analysis: &Analysis, results: &mut Results) {
        use Validation::*;
        let promises = self.promises;
        let key_places = &mut self.key_places;
        results
            .run(InconsistentOffsets, |found, excused| inconsistent_offsets::check(analysis, promises, found, excused));
        results.duplicates =
            results.run(Duplicate, |found, excused| duplicate::check(analysis, promises, found, excused));
        results.run(SendOrder, |found, excused| send_order::check(analysis, promises, key_places, found, excused));
        results.run(NonmonotonicSend, |found, excused| nonmonotonic_send::check(analysis, promises, found, excused));
        results.run(DeletedEarly, |found, excused| deleted_early::check(analysis, promises, found, excused));
        results.run(PolledDeletions, |found, excused| polled_deletions::check(analysis, promises, found, excused));
    }

    /// Runs the validations of where consumers begin and of what they poll.
    fn validate_reads(&self, analysis: &Analysis, results: &mut Results) {
        use Validation::*;
        let promises = self.promises;
        results.run(OffsetLookup, |found, excused| offset_lookup::check(analysis, promises, found, excused));
        results.run(AbortedRead, |found, _| aborted_read::check(analysis, promises, found));
        results.accounts = self.readers.accounts(analysis, self.prober);
        let steps = polls::steps(analysis, promises);
        results.run(PollSkip, |found, excused| poll_skip::check(analysis, &steps, found, excused));
        results.run(NonmonotonicPoll, |found, excused| nonmonotonic_poll::check(analysis, &steps, found, excused));
    }

    fn conclude(self, mut results: Results) -> Judgement {
        let (accounts, skips) = self.readers.conclude(results.accounts);
        append(&mut results.violations, Validation::Accounts, skips);
        for (_, violations) in results.violations.iter_mut().filter(|(validation, _)| validation.reports_by_time()) {
            violations.stable_sort_by_key(|violation| violation.at);
        }
        Judgement {
            violations: results.violations.into_values().flatten().collect(),
            cycles: results.cycles,
            duplicates: results.duplicates,
            excused: results.excused.into_values().flatten().collect(),
            accounts,
            deleted_unread: results.deleted_unread,
            sends: self.prober.map(|_| results.sends),
        }
    }
}
