//! What the violation of each property means to the users of a cluster.

use tribunal_model::Property;
use tribunal_reports::words::count;

/// The first line of a finding for a property that was violated in `cases` cases. `place` names the partitions, and `group` the
/// group. `None` for a property whose check has a better sentence of its own.
pub(super) fn sentence(property: Property, cases: u64, place: &str, group: &str) -> Option<String> {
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
