//! Explains missing and repeated records by their requests and their groups' offsets.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_explain::remedy::Remedy;
use tribunal_hosts::clock::duration;
use tribunal_language::Delivery;
use tribunal_model::Property::AtMostOnce;
use tribunal_model::delivery::{Anomaly, Compared};
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_server::GroupView;
use tribunal_server::faults::Logged;

use super::delivery::{identify, output_identity, records};
use super::overtime::Overtime;
use super::reader::Reader;
use super::{has_committed_all, topics_of};
use crate::cluster::ServedCluster;
use crate::diagnosis::{Absence, Diagnosis};
use crate::transcript::NoRecordLog;
use crate::transcript::attempts::{Attempt, RecordLog, Transaction};

/// The most lines about one check, and the most offset ranges and attempts in a line.
const SHOWN: usize = 6;

/// What is known once the service has stopped making progress.
pub(super) struct Evidence<'e> {
    /// An error says why single records cannot be followed.
    pub(super) log: Result<&'e RecordLog, &'e NoRecordLog>,
    /// A sentence for each process that has ended for good.
    pub(super) ended: Vec<String>,
    /// Whether a process has replaced an earlier one.
    pub(super) has_restarted: bool,
    /// Whether the app that commits is the one that sends.
    pub(super) has_one_app: bool,
    pub(super) requests: &'e [Logged],
    pub(super) groups: &'e [GroupView],
    pub(super) cluster: &'e dyn ServedCluster,
    pub(super) reader: &'e Reader,
    /// Whether every partition was read to its log end.
    pub(super) is_read: bool,
    pub(super) overtime: &'e Overtime,
}

/// The facts about one input record.
#[derive(Clone, Debug, Default)]
struct Trail {
    /// `None` if unknown.
    fetches: Option<usize>,
    /// Whether a consumer has gone back to committed offsets. kafka-python also fetches records twice that it delivers once.
    has_resumed: bool,
    /// Whether a consumer has started behind it.
    is_skipped: bool,
    /// Whether a later input of its partition or its command has arrived.
    is_overtaken: bool,
    is_from_command: bool,
    /// Whether a share group reads it, which acknowledges records and commits no offsets.
    is_shared: bool,
    /// `None` if unknown, or if the output does not go to Kafka.
    attempts: Option<Vec<Attempt>>,
    /// `None` if no group reads the topic, or its groups differ.
    is_committed: Option<bool>,
    /// Whether the topic's offsets are committed with TxnOffsetCommit, and whether with OffsetCommit.
    commits: (bool, bool),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Lost,
    /// Without committed offsets: later inputs have arrived.
    PassedOver,
    /// Without committed offsets: its last send has had a final result.
    Dropped,
    Stalled,
    /// The offset is committed, but the output may be on its way.
    Pending,
    Unknown,
}

/// The partitions and offsets of the records that share a label and a description.
type Lines = SortedMap<(&'static str, String), SortedSet<(i32, i64)>>;

impl Evidence<'_> {
    /// Adds to `diagnosis`, and says in the violation whether the missing records are lost.
    pub(super) fn explain(&self, delivery: &Delivery, compared: &mut Compared, diagnosis: &mut Diagnosis) {
        if compared.absent.is_empty() && compared.repeated.is_empty() {
            return;
        }
        let (from, attempts, commits) = (&delivery.from, self.attempts(delivery), self.commits(&delivery.from));
        let has_resumed = self.has_resumed();
        let trail = |input: &Anomaly| {
            let is_overtaken = input.is_unique && compared.last_arrived.get(&input.place.0) > Some(&input.place.1);
            let trail = Trail { is_overtaken, commits, has_resumed, ..self.trail(from, input.place) };
            match input.is_unique {
                true => Trail {
                    attempts: attempts.as_ref().map(|all| all.get(&input.id).cloned().unwrap_or_default()),
                    ..trail
                },
                false => Trail { fetches: None, ..trail },
            }
        };
        let is_drained = self.groups.iter().all(|group| {
            let is_between = |topic: &String| topic != from && *topic != delivery.to;
            let mut rest = group.clone();
            rest.topics.retain(is_between);
            rest.offsets.retain(|(topic, ..)| is_between(topic));
            has_committed_all(&rest, self.reader)
        });
        let (mut lines, mut fates, mut remedies) = (Lines::new(), SortedMap::new(), SortedSet::new());
        let (lacks, repeats) = (compared.lacks_output(), compared.violated().any(|one| one == AtMostOnce));
        if compared.missing > 0 && !lacks {
            let allowed =
                format!("inputs are missing ({}), which the guarantee `at-most-once` allows", compared.missing);
            compared.warning =
                Some(compared.warning.iter().fold(allowed, |allowed, other| format!("{other}; {allowed}")));
        }
        let is_shown = |remedy: &Remedy| {
            self.has_one_app
                || matches!(remedy, Remedy::AcksAllForLeader | Remedy::AcksAllForNone | Remedy::EarliestReset)
        };
        let lost_before = diagnosis.lost;
        for input in &compared.absent {
            let trail = trail(input);
            let fate = trail.fate(self.is_read, is_drained);
            *fates.entry(fate).or_insert(0) += input.excess;
            // An output under another identity is no missing output.
            let may_be_unmatched = compared.unmatched > 0 && trail.attempts.as_ref().is_none_or(Vec::is_empty);
            // The last value of a key may have arrived, and been overwritten.
            let is_gone = matches!(fate, Fate::Lost | Fate::PassedOver | Fate::Dropped) && !delivery.last_value;
            let is_unsent = !trail.is_from_command && trail.attempts.as_ref().is_none_or(Vec::is_empty);
            diagnosis.lost += if is_gone { input.excess } else { 0 };
            diagnosis.skipped += if is_gone && is_unsent { input.excess } else { 0 };
            if !lacks {
                continue;
            }
            let absence = if matches!(fate, Fate::Pending | Fate::Stalled) { Absence::Stalled } else { Absence::Lost };
            diagnosis.of_deliveries = diagnosis.of_deliveries.max(Some(absence));
            diagnosis.most_lost = diagnosis.most_lost.max(diagnosis.lost - lost_before);
            let is_lost = is_gone && !may_be_unmatched;
            let is_forgotten = fate == Fate::Unknown && self.has_restarted && !may_be_unmatched;
            diagnosis.proves_loss |= is_lost && self.is_read;
            remedies.extend(
                trail.remedy_for_loss().filter(|_| (is_lost || is_forgotten) && !trail.is_shared).filter(is_shown),
            );
            let label = match input.is_unique {
                _ if delivery.last_value => "last of their key, but not in effect",
                true => "missing",
                false => "missing, or an earlier one with its identity",
            };
            lines.entry((label, trail.describe())).or_default().insert(input.place);
        }
        for input in compared.repeated.iter().filter(|_| repeats || lacks) {
            let trail = trail(input);
            // Outputs that no second fetch explains may be those of the missing records, under a wrong identity.
            if !repeats && trail.fetches > Some(1) {
                continue;
            }
            remedies.extend(trail.remedy_for_repeat().filter(|remedy| repeats && is_shown(remedy)));
            let label = if input.is_unique { "repeated" } else { "repeated, or an earlier one with its identity" };
            lines.entry((label, trail.describe())).or_default().insert(input.place);
        }
        let waited = match self.overtime.silence {
            Some(silence) => format!("{silence:?}"),
            None => format!("{:?} (`within`)", duration(delivery.within)),
        };
        let of_missing = compared.checks.iter_mut().filter(|check| check.property.awaits_output());
        for sentence in of_missing.filter_map(|check| check.violation.as_mut()) {
            sentence.extend(self.ended.iter().flat_map(|ended| ["; ", ended]));
            sentence.extend(fates.iter().map(|(fate, count)| match fate {
                Fate::Lost | Fate::PassedOver | Fate::Dropped if delivery.last_value => {
                    format!(
                        "; the consumer has moved past {count} of those inputs, and nothing has changed for {waited}"
                    )
                }
                Fate::Lost => {
                    format!("; {count} lost: the consumer has moved past them, and they did not arrive for {waited}")
                }
                Fate::PassedOver => {
                    format!("; {count} lost: later inputs have arrived, and these did not for {waited}")
                }
                Fate::Dropped => {
                    format!("; {count} lost: their last send has ended, and none followed for {waited}")
                }
                Fate::Stalled if !self.ended.is_empty() => {
                    format!("; {count} stalled, not lost: a new process would get them")
                }
                Fate::Stalled => {
                    format!("; {count} stalled, not lost: uncommitted, and without progress for {waited}")
                }
                Fate::Pending => {
                    format!("; {count} may still arrive: a transaction is open, or a topic is not read to its end")
                }
                Fate::Unknown if self.has_restarted => {
                    format!("; {count} lost or stalled: the restarted app has not delivered them for {waited}")
                }
                Fate::Unknown => format!("; {count} lost or stalled: nothing has arrived for {waited}"),
            }));
        }
        diagnosis.add(from, lines);
        diagnosis.facts.extend(
            self.log
                .err()
                .filter(|_| lacks || repeats)
                .map(|why| format!("fetches and sends are unknown, because {why}")),
        );
        diagnosis.remedies.extend(remedies.iter().map(Remedy::to_string));
    }

    /// Adds the inputs that have arrived after `within` to the violation of the delivery with this index.
    pub(super) fn explain_late(
        &self,
        (index, delivery): (usize, &Delivery),
        compared: &mut Compared,
        diagnosis: &mut Diagnosis,
    ) {
        let Some(late) = self.overtime.late.get(index).filter(|late| **late > 0) else { return };
        let (within, needed) = (duration(delivery.within), self.overtime.needed);
        let why = format!("late, not lost: they arrived after more than {within:?} without progress (`within`)");
        for check in compared.checks.iter_mut().filter(|check| check.property.awaits_output()) {
            check.violation = Some(match &check.violation {
                Some(of_missing) => format!("{of_missing}; {late} more were {why}"),
                None => format!("{late} of {} input records were {why}", check.cases),
            });
        }
        diagnosis.of_deliveries = diagnosis.of_deliveries.max(Some(Absence::Late));
        diagnosis.late_by = diagnosis.late_by.max(needed.saturating_sub(within).as_secs());
        let remedy = format!("if the delay is acceptable, set `within = \"{needed:?}\"` in the [[delivery]]");
        if !diagnosis.remedies.contains(&remedy) {
            diagnosis.remedies.push(remedy);
        }
    }

    /// The facts about every input record, because a verifier does not say which ones it means.
    pub(super) fn explain_input(&self, topic: &str, diagnosis: &mut Diagnosis) {
        let mut lines = Lines::new();
        for place in records(self.reader.topic(topic)).map(|(partition, record)| (partition, record.offset)) {
            lines.entry(("input", self.trail(topic, place).describe())).or_default().insert(place);
        }
        diagnosis.add(topic, lines);
    }

    fn trail(&self, topic: &str, (partition, offset): (i32, i64)) -> Trail {
        if topic.is_empty() {
            return Trail { is_from_command: true, ..Trail::default() };
        }
        let readers = self.groups.iter().filter(|group| topics_of(group).contains(topic));
        let passed = SortedSet::from_iter(readers.map(|group| {
            group.offsets.iter().any(|(name, index, next)| name == topic && *index == partition && *next > offset)
        }));
        let (fetches, is_skipped) = self.log.ok().map(|log| log.fetches(topic, partition, offset)).unzip();
        let is_committed = (passed.len() == 1).then(|| passed.contains(&true));
        if let fetches @ Some(_) = self.cluster.share_attempts(topic, (partition, offset)) {
            return Trail { fetches, is_shared: true, is_committed, ..Trail::default() };
        }
        Trail { fetches, is_skipped: is_skipped == Some(true), is_committed, ..Trail::default() }
    }

    fn has_resumed(&self) -> bool {
        let first = |test: fn(&Logged) -> bool| self.requests.iter().position(test);
        let from = first(|one| one.injected).max(first(|one| one.api == ApiKey::Fetch)).unwrap_or(0);
        self.requests[from..].iter().any(|one| one.api == ApiKey::OffsetFetch || one.aborts)
    }

    fn commits(&self, topic: &String) -> (bool, bool) {
        let has = |api| self.requests.iter().any(|request| request.api == api && request.topics.contains(topic));
        (has(ApiKey::TxnOffsetCommit), has(ApiKey::OffsetCommit))
    }

    /// The attempts to send each identity.
    fn attempts(&self, delivery: &Delivery) -> Option<SortedMap<Vec<u8>, Vec<Attempt>>> {
        let (log, mut all) = (self.log.ok().filter(|_| delivery.to_command.is_none())?, SortedMap::<_, Vec<_>>::new());
        let dead = delivery.dead_letters.iter().map(|topic| (topic, &delivery.matched_by));
        for (topic, identity) in [(&delivery.to, output_identity(delivery))].into_iter().chain(dead) {
            for (batch, attempt) in log.sent_to(topic) {
                for record in batch.decompressed_records().into_iter().flatten().map_while(Result::ok) {
                    all.entry(identify(&record, identity)).or_default().push(attempt);
                }
            }
        }
        Some(all)
    }
}

impl Diagnosis {
    fn add(&mut self, topic: &str, lines: Lines) {
        for ((label, description), places) in lines.iter().take(SHOWN) {
            let places = Vec::from_iter(places);
            let ranges =
                places.chunk_by(|a, b| (a.0, a.1 + 1) == **b).map(|range| match (range[0], range[range.len() - 1].1) {
                    ((_, first), last) if topic.is_empty() && *first == last => format!("input {first}"),
                    ((_, first), last) if topic.is_empty() => format!("inputs {first} to {last}"),
                    ((partition, first), last) if *first == last => format!("{topic}/{partition} offset {first}"),
                    ((partition, first), last) => format!("{topic}/{partition} offsets {first} to {last}"),
                });
            self.facts.push(format!("{} {label} ({}): {description}", places.len(), listed(ranges, ", ")));
        }
        let rest: usize = lines.values().skip(SHOWN).map(SortedSet::len).sum();
        self.facts.extend((rest > 0).then(|| format!("and {rest} more records")));
    }
}

/// Joins the items, without the middle of a long list.
fn listed(items: impl Iterator<Item = String>, separator: &str) -> String {
    let mut items = Vec::from_iter(items);
    if items.len() > SHOWN {
        items.splice(SHOWN - 2..items.len() - 1, ["…".to_owned()]);
    }
    items.join(separator)
}

impl Trail {
    /// `is_drained` says that no record waits in a topic between input and output, such as a retry topic.
    fn fate(&self, is_read: bool, is_drained: bool) -> Fate {
        let last = self.attempts.as_ref().and_then(|attempts| attempts.last());
        let may_be_unread = last.is_some_and(|last| last.is_acknowledged() && last.transaction != Transaction::Aborted);
        match self.is_committed {
            _ if self.fetches == Some(0) && self.is_skipped => Fate::Lost,
            Some(true) if (may_be_unread && !is_read) || (last.is_none() && !is_drained) => Fate::Pending,
            Some(true) => Fate::Lost,
            Some(false) => Fate::Stalled,
            None if self.fetches == Some(0) => Fate::Stalled,
            None if !is_read || !is_drained => Fate::Unknown,
            None if last.is_some_and(Attempt::is_final) => Fate::Dropped,
            None if self.is_overtaken => Fate::PassedOver,
            None => Fate::Unknown,
        }
    }

    fn describe(&self) -> String {
        let fetched = self.fetches.map(|count| match count {
            0 => "never fetched".to_owned(),
            1 => "fetched once".to_owned(),
            _ => format!("fetched {count} times"),
        });
        let sent = self.attempts.as_ref().map(|attempts| {
            let all = Vec::from_iter(attempts.iter().map(Attempt::describe));
            let steps = all.chunk_by(PartialEq::eq).map(|same| match same.len() {
                1 => same[0].clone(),
                count => format!("{count} times {}", same[0]),
            });
            if all.is_empty() {
                "no output sent".to_owned()
            } else {
                format!("output sent {}", listed(steps, ", then "))
            }
        });
        let committed = match self.is_committed {
            Some(true) if self.is_shared && self.fetches == Some(0) => {
                "the share group has started behind it, as its share.auto.offset.reset allows"
            }
            Some(true) if self.is_shared => "acknowledged to the share group, or at its delivery limit",
            Some(false) if self.is_shared => "not acknowledged to the share group",
            Some(true) => "offset committed",
            Some(false) => "offset not committed",
            None if self.is_from_command => "the command has succeeded",
            None => "no single group's offset applies",
        };
        listed(fetched.into_iter().chain(sent).chain([committed.to_owned()]), "; ")
    }

    fn remedy_for_loss(&self) -> Option<Remedy> {
        if !self.is_from_command && self.fetches? == 0 {
            return self.is_skipped.then_some(Remedy::EarliestReset);
        }
        let (last, earlier) = self.attempts.as_ref()?.split_last()?;
        // A library that does not retry even once may have reported success.
        let is_given_up = last.is_final() || !earlier.is_empty();
        Some(match (last.transaction, last.is_acknowledged()) {
            (Transaction::Committed, false) => Remedy::CheckSendsBeforeCommit,
            (Transaction::Aborted | Transaction::Unconfirmed, _) if self.commits.1 => Remedy::OffsetsInTransaction,
            (Transaction::Aborted, _) => Remedy::SeekAfterAbort,
            (Transaction::Outside, _) if last.acks == 0 => Remedy::AcksAllForNone,
            (Transaction::Outside, true) if last.acks == 1 => Remedy::AcksAllForLeader,
            (Transaction::Outside, false) if self.is_committed.is_none() && last.response.is_none() => return None,
            (Transaction::Outside, false) if self.is_committed.is_none() && is_given_up => Remedy::CheckSends,
            (Transaction::Outside, false) if is_given_up || last.response.is_none() => Remedy::AwaitSends,
            _ => return None,
        })
    }

    fn remedy_for_repeat(&self) -> Option<Remedy> {
        if self.is_shared && self.fetches? > 1 {
            // Acknowledgements cannot be part of a transaction.
            return None;
        }
        let is_refetched = !self.is_from_command && self.fetches? > 1 && self.has_resumed;
        let attempts = self.attempts.as_ref()?;
        let kept = Vec::from_iter(attempts.iter().filter(|attempt| attempt.transaction != Transaction::Aborted));
        let [first, .., last] = kept[..] else { return None };
        let is_outside = kept.iter().any(|attempt| attempt.transaction == Transaction::Outside);
        Some(match (is_refetched, is_outside, self.commits) {
            (true, true, (true, _)) => Remedy::OutputInTransaction,
            (true, true, _) => Remedy::OneTransaction,
            (true, false, (_, true)) => Remedy::OffsetsInTransaction,
            (false, ..) if first.is_acknowledged() => return None,
            (false, ..) if first.sequence.is_none() => Remedy::Idempotence,
            (false, ..) if first.sequence != last.sequence => Remedy::LeaveRetries,
            _ => return None,
        })
    }
}

impl Attempt {
    /// Whether no client library would send it again.
    fn is_final(&self) -> bool {
        self.transaction == Transaction::Outside
            && (self.acks == 0 || self.response.is_some_and(|error| !error.is_retriable()))
    }

    fn is_acknowledged(&self) -> bool {
        self.response == Some(ErrorCode::None)
    }

    fn describe(&self) -> String {
        let transaction = match self.transaction {
            Transaction::Aborted => "in an aborted transaction",
            Transaction::Committed => "in a committed transaction",
            Transaction::Outside => "outside a transaction",
            Transaction::Unconfirmed => "in a transaction without a confirmed end",
        };
        let response = match (self.response, self.acks) {
            (_, 0) => "acks=0",
            (None, _) => "no response",
            (Some(ErrorCode::None), 1) => "acknowledged with acks=1",
            (Some(ErrorCode::None), _) => "acknowledged",
            (Some(error), _) => error.name(),
        };
        format!("{transaction} ({response})")
    }
}

#[cfg(test)]
mod tests {
    use super::Transaction::*;
    use super::*;

    const OK: Option<ErrorCode> = Some(ErrorCode::None);

    fn trail(fetches: usize, acks: i16, sent: &[(Transaction, Option<ErrorCode>)], in_transaction: bool) -> Trail {
        let attempts =
            sent.iter().map(|&(transaction, response)| Attempt { acks, sequence: None, transaction, response });
        let (attempts, commits) = (Some(attempts.collect()), (in_transaction, !in_transaction));
        Trail {
            fetches: Some(fetches),
            attempts,
            is_committed: Some(true),
            commits,
            has_resumed: true,
            ..Trail::default()
        }
    }

    #[test]
    fn a_remedy_needs_its_facts() {
        let cases = [
            (trail(1, -1, &[], false).remedy_for_loss(), "(none)"),
            (trail(1, -1, &[(Outside, Some(ErrorCode::NotLeaderOrFollower))], false).remedy_for_loss(), "(none)"),
            (trail(1, 1, &[(Outside, OK)], false).remedy_for_loss(), "acks=1"),
            (trail(1, 1, &[(Outside, None)], false).remedy_for_loss(), "not acknowledged"),
            (trail(1, -1, &[(Outside, OK)], false).remedy_for_loss(), "(none)"),
            (
                trail(1, -1, &[(Committed, Some(ErrorCode::UnknownServerError))], true).remedy_for_loss(),
                "sends had failed",
            ),
            (trail(1, -1, &[(Aborted, OK)], true).remedy_for_loss(), "seek"),
            (trail(1, -1, &[(Outside, None), (Outside, OK)], false).remedy_for_repeat(), "idempotence is off"),
            (
                Trail { has_resumed: false, ..trail(2, -1, &[(Outside, None), (Outside, OK)], false) }
                    .remedy_for_repeat(),
                "idempotence is off",
            ),
            (trail(1, -1, &[(Outside, OK); 2], false).remedy_for_repeat(), "(none)"),
            (trail(2, -1, &[(Outside, OK); 2], true).remedy_for_repeat(), "the output is not"),
            (trail(2, -1, &[(Committed, OK); 2], false).remedy_for_repeat(), "the offsets are not"),
            (trail(2, -1, &[(Committed, OK); 2], true).remedy_for_repeat(), "(none)"),
        ];
        for (remedy, says) in cases {
            assert!(
                remedy.map_or("(none)".to_owned(), |remedy| remedy.to_string()).contains(says),
                "{says}: {remedy:?}"
            );
        }
    }

    #[test]
    fn a_loss_without_a_group_needs_a_final_result_or_a_later_arrival() {
        let after = |error| Trail { is_committed: None, ..trail(1, -1, &[(Outside, Some(error))], false) };
        assert_eq!(after(ErrorCode::MessageTooLarge).fate(true, true), Fate::Dropped);
        let retriable = after(ErrorCode::NotEnoughReplicas);
        assert_eq!(retriable.fate(true, true), Fate::Unknown);
        let overtaken = Trail { is_overtaken: true, ..retriable };
        assert_eq!([overtaken.fate(true, true), overtaken.fate(false, true)], [Fate::PassedOver, Fate::Unknown]);
    }

    #[test]
    fn only_a_passed_record_is_lost() {
        let unsent = trail(1, -1, &[], false);
        assert_eq!([unsent.fate(false, true), unsent.fate(true, false)], [Fate::Lost, Fate::Pending]);
        assert_eq!(trail(1, -1, &[(Committed, OK)], true).fate(false, true), Fate::Pending);
        let uncommitted = Trail { is_committed: Some(false), ..unsent };
        assert_eq!(uncommitted.fate(true, true), Fate::Stalled);
        assert_eq!(Trail { fetches: Some(0), is_skipped: true, ..uncommitted }.fate(true, true), Fate::Lost);
    }
}
