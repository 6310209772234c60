//! Explains properties, and how to read the report of a run that broke one.

use tribunal_common::Bug;
use tribunal_language::Expect;
use tribunal_model::{Property, PropertyKind};

use super::bugs;

/// The explanation of a property: its promise, when it is judged, which bugs break it, and where to look in the report.
pub(super) fn text(property: Property) -> String {
    let judged = match property.kind() {
        PropertyKind::Invariant => "after every event",
        PropertyKind::Liveness => "after healing",
        PropertyKind::Service => "all the time, also during faults",
        PropertyKind::Validation => "at the end, on the history of all clients",
        PropertyKind::Program => return program_text(property),
    };
    let name = property.name();
    let asked = if property.always_on() {
        "always".to_owned()
    } else if Expect::default().never.contains(&property) {
        format!("unless [expect] has `allow = [\"{name}\"]`, or a `never` without it")
    } else {
        format!("if [expect] names it: `never = [\"{name}\"]`")
    };
    let broke = Bug::ALL.iter().filter(|bug| bugs::known(**bug).0.contains(&property));
    let broke: String = broke.map(|bug| format!("  {:<20} {}\n", bug.id(), bug.about())).collect();
    let broke = match broke.is_empty() {
        true => "No planted bug is known to break it.\n".to_owned(),
        false => format!("Planted bugs that break it (`--bug ID`):\n{broke}"),
    };
    let sentence = property.about();
    format!(
        "{sentence}\n{}Checked {judged}, {asked}.\n{broke}In the report: {}\n",
        super::causes::text(property),
        reading(property)
    )
}

fn program_text(property: Property) -> String {
    let (sentence, enabled_by) = (property.about(), property.enabled_by().unwrap_or_default());
    format!("{sentence}\nIt is enabled by {enabled_by}. docs/services.md says how your program is checked.\n")
}

/// The first places to look at in the report.
fn reading(property: Property) -> &'static str {
    use Property as P;
    match property {
        P::LostWrite | P::Unseen | P::NoCommittedRecordLost => {
            "find the replica whose log end falls under \"Partitions\": the truncation there, or the election\n\
             just before it, lost the record. The steps under the verdict name both. history.jsonl has the acknowledgement."
        }
        P::DeletedKeyReturns => {
            "the steps under the verdict name the deletion and the read. Under \"Partitions\", find the replica that was\n\
             away in between and leads at the end: the tombstone was compacted away before it returned."
        }
        P::CompactionBelowHighWatermark | P::CompactionKeepsOffsets => {
            "the steps under the verdict name the broker and the offsets that it compacted. Compare them, under\n\
             \"Partitions\", with the partition's high watermark."
        }
        P::CompactionKeepsMarkers => {
            "the steps under the verdict name the broker and the offsets. A restart of that broker would find a transaction\n\
             that nobody ends, and its last stable offset would stand still."
        }
        P::DeletedAsAsked => {
            "the steps under the verdict name the broker and the offset. Compare, under \"Partitions\", its log start\n\
             with the high watermark, and look for what moved the start before: retention, or the leader's fetch response."
        }
        P::StrongIsr | P::ValidHighWatermark | P::ElrHoldsHighWatermark => {
            "compare, under \"Partitions\", the high watermark of the leader with the log end of the replica that\n\
             the violation names. The last change of the ISR before it let that replica in, or let the high watermark pass it."
        }
        P::IsrJoinedByActive | P::IsrWithinReplicas | P::ReplacedReplicasHeld => {
            "look at the ISR under \"Partitions\" and at the faults around it. \"Space-time\" shows the AlterPartition\n\
             request and what the controller had heard of the broker by then."
        }
        P::LogMatching | P::LeaderCompleteness | P::LogContiguous | P::InconsistentOffsets | P::ConsistentRead => {
            "two logs differ at one offset. Compare both replicas' log ends under \"Partitions\" around the last\n\
             change of the leader epoch: one of them did not truncate, or truncated too little or too much.\n\
             `tribunal replay FOLDER --log brokerN` prints where a broker cut its log."
        }
        P::NoProgress => {
            "\"Availability\" shows which partition did not serve after healing, \"Partitions\" whether it has a leader\n\
             and whether its ISR grows again, \"Faults\" what was still broken."
        }
        P::OneOwnerPerGeneration | P::LateCommitsRefused | P::CommittedOffsetsKept | P::StaticMemberKept => {
            "observations.jsonl has every generation with its members, and what each member took, gave up, lost and\n\
             committed. Follow the group from the last generation before the violation; \"Space-time\" shows the requests."
        }
        P::AttemptsBounded | P::RetryDelayed => {
            "observations.jsonl has each attempt with its time: `attempt-failed` or `record-processed`. `record-given-up` tells\n\
             the offset in the next topic, where the attempts go on."
        }
        P::DeadLetterIntact | P::KeyOrder => {
            "observations.jsonl has what each member did: `Processed` for a record that it has processed, `GivenUp` for one that\n\
             it has written to its next topic, with both offsets. history.jsonl has the keys and values."
        }
        P::MessageKept | P::OneSender | P::OutboxStuck => {
            "look up the value in history.jsonl: each send of the application's producers, and its outcome. \"Faults\" shows\n\
             when the application or its disk had a fault; observations.jsonl has what it accepted, reported and found at the end."
        }
        P::GroupMissed | P::GroupSkipped | P::GroupRepeated => {
            "look up the offset in observations.jsonl: the commit that passed it, the generation in which it was\n\
             written, and the offset that the next owner was given."
        }
        P::GroupStuck | P::StaticMemberFenced => {
            "observations.jsonl ends with what the members of the group did last: whether a generation began after\n\
             healing, and which member did not join it. \"Faults\" shows what was still broken."
        }
        P::TransactionAtomicity
        | P::TransactionEpochs
        | P::TransactionMarkers
        | P::HangingTransaction
        | P::LastStableOffset => {
            "observations.jsonl has each step of a transaction: what its coordinator decided, which leader wrote records or\n\
             a marker, and in which epochs. Follow the producer id from the last decision before the violation."
        }
        P::TransactionalOffsets => {
            "observations.jsonl has each offset that was committed in a transaction, and what the coordinator of that\n\
             transaction decided. Follow the producer id to the member that was given the offset."
        }
        P::TransactionIsolation | P::ExactlyOnce => {
            "look up the offset in observations.jsonl: the transaction that wrote it, and its marker. history.jsonl has what\n\
             the producer was told about its end."
        }
        P::SchemaIdsKept
        | P::SchemaVersionsKept
        | P::SchemasCompatible
        | P::SchemasKept
        | P::RegistriesAgree
        | P::RegistryStuck => {
            "observations.jsonl has every response of the registries. Follow the id or the subject that the violation names,\n\
             and look for two registries that registered at the same time."
        }
        P::G0 | P::G0Process | P::G0Realtime | P::G1c | P::G1cProcess | P::G1cRealtime | P::GSingle | P::G2Item => {
            "the message walks once around the cycle. Each step names a record; history.jsonl has who sent and who read it."
        }
        P::AnswersAgree | P::FilesAgree => {
            "the message names the broker and what differs. It is noticed at the end, so look for the last truncation, recovery\n\
             or compaction of that replica: `tribunal replay FOLDER --log brokerN` prints them."
        }
        P::AvailabilityObjective
        | P::LagObjective
        | P::LatencyObjective
        | P::OutageObjective
        | P::RebalanceObjective => {
            "\"Objectives\" plots the measure and its limit over the faults. `tribunal shrink` finds the faults that cause the miss."
        }
        P::CompactionSpec
        | P::CoordinatorReloads
        | P::ErrorHasCause
        | P::FetchSpec
        | P::MembershipSpec
        | P::OffsetsSpec
        | P::ProducerSpec
        | P::TransactionSpec => {
            "the message says what the broker did and what was due. `replay --log` with that broker shows the step."
        }
        P::ReaderSkipped => "\"Readers\" in the report counts what each reader missed, by cause.",
        P::AtMost => {
            "\"Reached\" lists how often each observation occurred; \"Space-time\" shows the first one too many."
        }
        P::OwnProperty => {
            "with --deterministic, a command has failed or a delivery is violated, and \"Output\" has what the program printed. \
             In a Rust test the message is the test's own, and TRIBUNAL_SEED repeats it."
        }
        P::Panic => {
            "the message has file and line. `tribunal replay FOLDER --log brokerN` prints what the broker did before."
        }
        P::HighWatermarkAdvances | P::FollowerRejoins | P::NoNeedlessShrink | P::StalledFollowerLeaves => {
            "compare, under \"Partitions\", the leader's high watermark with the log ends of its ISR, and look at the\n\
             fetches between the two brokers under \"Space-time\". The violation says since when no fault has affected them:\n\
             what happened at that time is the first suspect."
        }
        P::IsolatedLeaderEnds | P::MajorityElects | P::NoNeedlessElection => {
            "\"Space-time\" shows the votes, fetches and heartbeats that the brokers named there exchanged, and \"Faults\"\n\
             what last kept them apart. `tribunal replay FOLDER --log brokerN` prints what a broker decided."
        }
        P::MinInsyncHeld => {
            "the message names the replicas that had the record. \"Partitions\" shows the ISR of that moment: either it was too\n\
             small to commit anything, or the leader has not waited for a member."
        }
        P::NoNeedlessStop => {
            "the message has the broker's own reason. `tribunal replay FOLDER --log brokerN` prints what it did before;\n\
             \"Faults\" shows whether a crash or a power loss left behind what it does not accept."
        }
        P::TransactionTimesOut => {
            "The violation names the coordinator. Its log (`replay --log`) shows whether the timer of the transaction fired. A \
             coordinator that has just loaded the transaction must set that timer too."
        }
        P::ServedInTime => {
            "\"Availability\" shows since when the partition has not served, history.jsonl what the producer was told, and\n\
             \"Space-time\" its requests."
        }
        P::ReplicasSpread => "the message names the replicas; `racks` in the plan has the rack of each broker.",
        P::RetainedAsSet => {
            "the violation names the log start, the broker that moved it, and the setting. \"Partitions\" shows the log\n\
             starts of the other replicas."
        }
        P::OffsetLookup => {
            "look up the consumer's first record in history.jsonl, and the timestamps of the records before it.\n\
             `tribunal replay FOLDER --log brokerN` prints the response to its ListOffsets request."
        }
        P::NonmonotonicSend | P::IntNonmonotonicSend | P::IntSendSkip => {
            "find both records in history.jsonl. `DuplicateBatch` in observations.jsonl, or an election between the two\n\
             acknowledgements, tells which of the offsets is wrong."
        }
        P::Duplicate | P::SendOrder | P::AbortedRead => {
            "look up the value in history.jsonl: how often it was sent, and how each attempt ended."
        }
        P::NonmonotonicPoll | P::PollSkip | P::IntNonmonotonicPoll | P::IntPollSkip => {
            "\"Operations\" shows the consumer's polls. Compare the offsets around the one that is named with the\n\
             truncations and elections of that partition under \"Partitions\"."
        }
        P::RefinesKip320 => {
            "the message names the step that the model does not allow. `tribunal replay FOLDER --log brokerN` prints\n\
             the steps before it."
        }
        _ if property.name().starts_with("quorum-") => {
            "\"Space-time\" shows votes and fetches between the voters; the lane's colour is the epoch it knows.\n\
             `tribunal replay FOLDER --log brokerN` prints when a voter voted, synced and restarted."
        }
        _ => match property.kind() {
            PropertyKind::Invariant => {
                "the steps under the verdict lead to it. \"Partitions\" shows the replica that is named, \"Space-time\" its\n\
                 messages."
            }
            PropertyKind::Program | PropertyKind::Validation => {
                "look up the record in history.jsonl, then its partition under \"Partitions\"."
            }
            PropertyKind::Service | PropertyKind::Liveness => {
                "\"Availability\" shows what did not serve, \"Faults\" what was still broken."
            }
        },
    }
}
