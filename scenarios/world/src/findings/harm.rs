//! What a violation means to the users of a cluster.

use tribunal_contract::SortedSet;
use tribunal_model::{Measure, Measured, Property, PropertyKind, Violation};
use tribunal_reports::words::{count, duration, list};
use tribunal_reports::{Finding, KeyFigures, thousands};

use super::{Facts, Scoped};

/// The properties whose violations are told as a loss, if their partition lacks acknowledged records.
pub(crate) const LOSSES: [Property; 4] =
    [Property::InconsistentOffsets, Property::LostWrite, Property::NoCommittedRecordLost, Property::Unseen];

/// The properties of readers that go past acknowledged records.
pub(crate) const SKIPS: [Property; 2] = [Property::GroupSkipped, Property::ReaderSkipped];

/// The kinds of harm, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    Loss,
    /// A client got a wrong result, or a process panicked.
    WrongResult,
    /// Something that should work does not.
    Stop,
    /// The brokers' state is wrong, and no client has noticed.
    Risk,
    /// A missed objective of producers.
    WriteWait,
    /// A missed objective of consumers.
    ReadWait,
}

impl Class {
    pub(super) fn is_wait(self) -> bool {
        self >= Class::WriteWait
    }
}

/// The order within a class: first what says most to a user.
pub(super) fn rank(property: Property) -> u8 {
    use Property as P;
    match property {
        P::LostWrite | P::Panic | P::OwnProperty | P::OutageObjective | P::ServedInTime => 0,
        _ if property.is_of_program() => 0,
        P::ExactlyOnce
        | P::GroupMissed
        | P::GroupRepeated
        | P::Duplicate
        | P::TransactionAtomicity
        | P::TransactionIsolation => 1,
        _ if tribunal_oracles::SPECIFICATIONS.contains(&property) => 3,
        _ => 2,
    }
}

impl Facts<'_> {
    pub(super) fn class(&self, found: &Violation) -> Class {
        use Property as P;
        if let Some(missed) = self.missed(found) {
            return match missed.objective.measure {
                Measure::Availability | Measure::Latency(_) | Measure::Outage => Class::WriteWait,
                Measure::Delivery(_) | Measure::Lag | Measure::Rebalance => Class::ReadWait,
            };
        }
        match found.property {
            property if LOSSES.contains(&property) && self.loss(found).is_some() => Class::Loss,
            P::ConsistentRead
            | P::OwnProperty
            | P::Panic
            | P::RetainedAsSet
            | P::TransactionAtomicity
            | P::TransactionIsolation => Class::WrongResult,
            P::AnswersAgree | P::AtMost | P::FilesAgree | P::MinInsyncHeld | P::ReplicasSpread => Class::Risk,
            other => match other.kind() {
                PropertyKind::Invariant => Class::Risk,
                PropertyKind::Liveness | PropertyKind::Service => Class::Stop,
                PropertyKind::Program | PropertyKind::Validation => Class::WrongResult,
            },
        }
    }

    /// The first line of a finding. `None` where the check's own sentence says it best.
    pub(super) fn harm(&self, lead: &Scoped<'_>, cause: &[Scoped<'_>]) -> Option<String> {
        if lead.class == Class::Loss {
            return Some(self.lost(cause));
        }
        if let Some(missed) = self.missed(lead.found) {
            return Some(self.waited(lead, missed));
        }
        let property = lead.told.property;
        // Its detail names the client, which the usual sentence would hide.
        let is_of_client = lead.found.node.is_some_and(|node| node.0 > self.plan.cluster.nodes());
        if property == Property::NoProgress && (self.libraries.has_stalled || is_of_client)
            || property == Property::ServedInTime && is_of_client && lead.found.partition.is_none()
            || self.libraries.violated.contains(&property) && lead.found.node.is_none()
        {
            return None;
        }
        let places: SortedSet<_> =
            cause.iter().filter(|one| one.told.property == property).map(|one| one.found.partition).collect();
        let cases = places.iter().filter_map(|place| self.measures.cases.get(&(property, *place))).sum::<u64>().max(1);
        let place = list(places.iter().flatten().map(|id| self.place(*id)));
        let place = if place.is_empty() { "a partition" } else { &place };
        let group = lead.group.map_or("a group".to_owned(), |group| format!("group {}", group.group));
        match property {
            Property::GroupStuck if lead.group.is_some() && self.first_overrun(lead.group).is_some() => {
                return Some(format!(
                    "{group} does not catch up, and a member needs longer than max.poll.interval.ms for one poll"
                ));
            }
            Property::GroupStuck if self.faults.is_empty() => return Some(format!("{group} does not catch up")),
            Property::NoProgress if self.faults.is_empty() => return None,
            Property::RetainedAsSet if lead.found.needs_named_excuse() => {
                let records = count(cases, "acknowledged record");
                return Some(format!("a moved clock made retention delete {records} of {place} too early"));
            }
            _ => {}
        }
        sentence(property, cases, place, &group)
    }

    fn lost(&self, cause: &[Scoped<'_>]) -> String {
        let ids: SortedSet<_> =
            cause.iter().filter(|one| one.class == Class::Loss).filter_map(|one| one.partition).collect();
        let losses: Vec<_> = ids.iter().filter_map(|id| self.measures.losses.get(id)).collect();
        let lost: u64 = losses.iter().map(|lost| lost.count).sum();
        let offsets = match losses[..] {
            [only] if only.offsets[0] < 0 => String::new(),
            [only] if lost == 1 => format!(" (offset {})", only.offsets[0]),
            [only] if only.offsets[0].abs_diff(only.offsets[1]) + 1 == lost => {
                format!(" (offsets {} to {})", only.offsets[0], only.offsets[1])
            }
            [only] => format!(" (between offsets {} and {})", only.offsets[0], only.offsets[1]),
            _ => String::new(),
        };
        let (all, were) =
            (count(self.measures.acknowledged, "acknowledged record"), if lost == 1 { "was" } else { "were" });
        format!("{} of {all} {were} lost from {}{offsets}", thousands(lost), list(ids.iter().map(|id| self.place(*id))))
    }

    /// A finding's first line is also the headline of a hunt, a test case or a ticket. So one that has a part of the run's loss
    /// names the whole, as does the first if none is about a loss.
    pub(crate) fn add_whole_loss(&self, findings: &mut [Finding], figures: &KeyFigures) {
        let Some(lost) = figures.lost.filter(|lost| *lost > 0) else { return };
        let is_loss = |finding: &Finding| {
            LOSSES.iter().any(|one| finding.properties.first().is_some_and(|own| own == one.name()))
        };
        let is_of_program = self.measures.losses.is_empty() && !findings.iter().any(is_loss);
        let whole = format!("{} ", thousands(lost));
        for (index, finding) in findings.iter_mut().enumerate().filter(|_| !is_of_program) {
            if (is_loss(finding) || index == 0) && !finding.harm.starts_with(&whole) {
                finding.harm += &format!("; the run has lost {} in all", count(lost, "record"));
            }
        }
    }

    fn waited(&self, lead: &Scoped<'_>, missed: &Measured) -> String {
        let (measure, both) = (missed.objective.measure, [missed.value, missed.objective.allowed]);
        let exact = both.map(|value| format!("{} {}", measure.shown(value).0, measure.shown(value).1));
        let [value, allowed] = match (measure, both.map(|nanos| duration(nanos as f64 / 1e9))) {
            (Measure::Lag, _) => both.map(|records| count(records, "record")),
            // A miss must not look like its limit.
            (_, [value, allowed]) if measure == Measure::Availability || value == allowed => exact,
            (_, rounded) => rounded,
        };
        let place = lead.partition.map_or("a partition".to_owned(), |id| self.place(id));
        let is_named = !lead.found.subjects.is_empty();
        let reader =
            lead.group.filter(|_| is_named).map_or("a consumer".to_owned(), |group| format!("group {}", group.group));
        let harm = match measure {
            Measure::Availability => format!("only {value} of the sends were acknowledged within 0.5 s"),
            Measure::Delivery(_) => format!("the {} was {value}, from a send to its poll", measure.name()),
            Measure::Lag => format!("{reader} fell {value} behind"),
            Measure::Latency(_) => format!("the {} of sends was {value}", measure.name()),
            Measure::Outage => format!("{place} acknowledged no write for {value}"),
            Measure::Rebalance => format!("a partition of {reader} had no consumer for {value}"),
        };
        format!("{harm}; the objective is {allowed}")
    }
}

fn sentence(property: Property, cases: u64, place: &str, group: &str) -> Option<String> {
    use Property as P;
    let (records, were) = (count(cases, "record"), if cases == 1 { "was" } else { "were" });
    let times = if cases == 1 { "once".to_owned() } else { count(cases, "time") };
    Some(match property {
        P::AbortedRead => format!("consumers got {records} of {place} whose send had failed or was aborted"),
        P::CommittedOffsetsKept => format!("{group} has lost or wrong committed offsets, so it may repeat or skip records"),
        P::CompactionBelowHighWatermark => {
            format!("compaction of {place} covered uncommitted records, so it may delete a key's last committed value")
        }
        P::CompactionKeepsMarkers => {
            format!("compaction of {place} removed a transaction's marker before its records, so its outcome is lost")
        }
        P::ConsistentRead | P::InconsistentOffsets => {
            format!("clients saw different records at the same offset of {place}")
        }
        P::DeletedKeyReturns => format!("a deleted key of {place} has its old value again"),
        P::Duplicate => format!("{records} of an idempotent producer {were} written more than once to {place}"),
        P::ElrHoldsHighWatermark | P::StrongIsr | P::ValidHighWatermark => {
            format!("committed records of {place} are at risk: a replica that can become leader lacks them")
        }
        P::ExactlyOnce => format!("the output of {group} is not exactly once for {records} of {place}"),
        P::FollowerRejoins => {
            format!("a healthy follower stays out of the ISR of {place}, which runs with fewer copies")
        }
        P::GroupMissed => format!("{group} never processed {} of {place}", count(cases, "acknowledged record")),
        P::GroupRepeated => format!("{group} processed {records} of {place} more than once, although it commits first"),
        P::GroupStuck => format!("{group} does not catch up after all faults have ended"),
        P::HangingTransaction => format!("a transaction on {place} never ends, which blocks read_committed consumers"),
        P::HighWatermarkAdvances => {
            format!("replicated records of {place} are not committed, so clients wait for them")
        }
        P::HighWatermarkNotBelowStart | P::HighWatermarkWithinLog => {
            format!(
                "a replica of {place} has a high watermark outside its log, and as leader would serve wrong offsets"
            )
        }
        P::IsrJoinedByActive => format!(
            "a fenced or stopping broker joined the ISR of {place}, so acks=all relies on a broker that cannot lead"
        ),
        P::LateCommitsRefused => {
            format!("a former owner's commit was accepted {times} in {group}, so records may be repeated or skipped")
        }
        P::LeaderCompleteness | P::NoCommittedRecordLost => {
            format!("the leader of {place} lacks records that were committed")
        }
        P::LogContiguous => {
            format!("a replica of {place} appended records that do not continue its log, so the replicas diverge")
        }
        P::LogMatching => {
            format!("replicas of {place} hold different committed records, so a failover changes what consumers read")
        }
        P::LostWrite => format!("{} of {place} {were} lost", count(cases, "acknowledged record")),
        P::Unseen => format!("{} of {place} {were} never read", count(cases, "acknowledged record")),
        P::MinInsyncHeld => format!(
            "{place} committed records on fewer replicas than min.insync.replicas, so one failure can lose them"
        ),
        P::NonmonotonicPoll | P::IntNonmonotonicPoll => {
            format!("a consumer of {place} went back to earlier offsets {times}")
        }
        P::NonmonotonicSend | P::IntNonmonotonicSend | P::SendOrder => {
            format!("records of {place} are not in the order in which they were sent")
        }
        P::OneLeaderPerEpoch => format!("{place} had two leaders in one epoch, so its logs may diverge"),
        P::OneOwnerPerGeneration => {
            format!("two members of {group} owned a partition at once: one got it before the other was told to give it up")
        }
        P::PollSkip | P::IntPollSkip => format!("a consumer of {place} skipped records {times}"),
        P::QuorumElectionSafety | P::QuorumSingleLeader | P::QuorumVoteSafety => {
            "two controllers can be active in one epoch, so the cluster's metadata may diverge".to_owned()
        }
        P::QuorumStateMachineSafety => "brokers disagree about the cluster's metadata".to_owned(),
        P::SequencesContiguous => format!(
            "{place} accepted an idempotent producer's batch out of sequence, so records may be missing or repeated"
        ),
        P::ServedInTime => {
            format!("{place} acknowledges no writes, although it has a leader and enough in-sync replicas")
        }
        P::TransactionAtomicity => {
            format!("a transaction ended differently on {place} than its producer or coordinator decided")
        }
        P::TransactionEpochs => {
            format!("{place} accepted a write of a fenced producer or coordinator, which can end the wrong transaction")
        }
        P::TransactionIsolation => {
            format!("read_committed consumers of {place} got a record of an open or aborted transaction {times}")
        }
        P::TransactionTimesOut => {
            "a transaction stays open past its timeout, which blocks read_committed consumers".to_owned()
        }
        P::TransactionalOffsets => {
            format!("{group} resumed from the offset of an uncommitted transaction, so it may skip records")
        }
        P::NoNeedlessElection => {
            "a healthy leader or controller was replaced, which interrupts clients without need".to_owned()
        }
        P::NoNeedlessShrink => {
            format!("a healthy follower was removed from the ISR of {place}, which runs with fewer copies")
        }
        P::NoProgress => "the cluster does not recover, although no fault is active any more".to_owned(),
        P::RetainedAsSet => format!("retention of {place} deletes records earlier or later than its settings say"),
        P::StaticMemberFenced => format!("a healthy static member of {group} ends with FENCED_INSTANCE_ID"),
        P::StaticMemberKept => {
            "a coordinator forgot the newest id of a static member, so it will fence a healthy consumer".to_owned()
        }
        P::CompactionSpec => format!("compaction of {place} removed or changed a record that it must keep"),
        P::CoordinatorReloads => "a coordinator's state differs from its log, so a failover loses or changes it".to_owned(),
        P::FetchSpec => "a broker gave a wrong response to a fetch, so a consumer may miss records or get wrong ones".to_owned(),
        P::MembershipSpec => format!("the coordinator of {group} broke the rebalance protocol, so partitions may have no owner or two"),
        P::OffsetsSpec => format!("{group} has a wrong committed offset, so it may repeat or skip records"),
        P::ProducerSpec => format!("{place} handled a producer's batch wrongly, so records may be missing or repeated"),
        P::TransactionSpec => "a coordinator broke the transaction protocol, so a transaction may hang or end wrongly".to_owned(),
        P::AttemptsBounded | P::RetryDelayed => "a failed record was retried sooner or more often than its settings say".to_owned(),
        P::DeadLetterIntact => "a dead letter lacks a part of its original record".to_owned(),
        P::KeyOrder => "a record overtook an earlier one with the same key".to_owned(),
        P::MessageKept => format!("an outbox lost {}, or sent one without its business row", count(cases, "message")),
        P::OneSender => "two pollers of an outbox sent the same message at once".to_owned(),
        P::RegistriesAgree | P::SchemaIdsKept | P::SchemaVersionsKept | P::SchemasKept => {
            "the schema registry forgot or changed a schema that it had confirmed, so records may be read with the wrong one".to_owned()
        }
        P::SchemasCompatible => "the schema registry accepted an incompatible schema, so consumers may fail on older records".to_owned(),
        _ => return None,
    })
}
