//! How a correct Kafka cluster comes to violate a property, and which settings prevent it.

use tribunal_explain::remedy::Remedy as R;
use tribunal_model::Property;

const LOSS: &[R] = &[R::AcksAllForLeader, R::RaiseMinInsync, R::CleanElections, R::Flush, R::PersistentStorage];
const WRITE_WAIT: &[R] =
    &[R::BrokerSession, R::LowerMinInsync, R::MoreControllers, R::SpreadControllers, R::RequestTimeout, R::ReplicaLag];
const READ_WAIT: &[R] = &[R::GroupSession, R::GroupHeartbeat, R::OffsetsReplicas, R::MoreMembers, R::MetadataAge];
const SKIPPED: &[R] = &[R::EarliestReset, R::Retention, R::OffsetsRetention, R::CommitAfterProcessing];

/// Empty for a property that only a defect violates.
pub(super) fn text(property: Property) -> String {
    use Property as P;
    let causes = match property {
        P::InconsistentOffsets | P::LostWrite | P::Unseen => LOSS,
        // These concern committed records, which acks=1 does not affect.
        P::ConsistentRead | P::LeaderCompleteness | P::NoCommittedRecordLost => &LOSS[1..],
        P::AvailabilityObjective | P::LatencyObjective | P::OutageObjective => WRITE_WAIT,
        P::LagObjective => READ_WAIT,
        P::RebalanceObjective => &READ_WAIT[..3],
        P::GroupSkipped => SKIPPED,
        P::ReaderSkipped => &SKIPPED[..2],
        P::DeletedKeyReturns => &[R::TombstoneRetention],
        _ => return String::new(),
    };
    causes.iter().fold("How it happens:\n".to_owned(), |text, remedy| {
        let cost = remedy.cost().map_or(String::new(), |cost| format!("    What it costs: {cost}\n"));
        text + &format!("  - {}\n    What helps: {}\n{cost}", remedy.cause(), remedy.advice())
    })
}
