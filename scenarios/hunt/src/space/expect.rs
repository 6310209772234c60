//! The expectations of a scenario.

use tribunal_contract::Span;
use tribunal_language::{Acks, AllowOn, Eventually, Expect, Milestone, Topic, Workload};
use tribunal_model::Property;

/// The time in which a group must read everything, unless its application is slow.
pub(super) const GROUP_WITHIN: Span = Span::from_secs(60);

/// The expectations that are right for these topics and workloads.
pub(super) fn expect(topics: &[Topic], workloads: &[Workload]) -> Expect {
    let weak = |topic: &Topic| {
        workloads.iter().any(|workload| match workload {
            Workload::Producer(producer) => producer.topic == topic.name && producer.acks != Acks::All,
            Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => false,
        })
    };
    let mut expect = Expect {
        eventually: Eventually {
            produce_within: Span::from_secs(20),
            consume_within: Span::from_secs(20),
            group_within: GROUP_WITHIN,
            in_sync_within: Some(Span::from_secs(60)),
            after: Milestone::Heal,
        },
        ..Expect::default()
    };
    let mut allow_on: Vec<AllowOn> = Vec::new();
    for topic in topics {
        let mut properties: Vec<Property> = Vec::new();
        if weak(topic) {
            // A record that only one broker acknowledged is kept only as long as that broker leads.
            let lost = [
                Property::LostWrite,
                Property::Unseen,
                Property::InconsistentOffsets,
                Property::Duplicate,
                Property::NonmonotonicSend,
            ];
            properties.extend(lost);
        }
        if topic.unclean_election {
            // The new leader lacks records, and the others have records that it lacks.
            let lost = UNCLEAN.into_iter().filter(|name| !properties.contains(name));
            properties.extend(lost.collect::<Vec<_>>());
        }
        if topic.cleanup.compacts() {
            // Generated tombstones live for less than an outage may last, and Kafka then brings deleted keys back.
            properties.push(Property::DeletedKeyReturns);
        }
        if !properties.is_empty() {
            allow_on.push(AllowOn { topic: topic.name.clone(), properties });
        }
    }
    match (topics, allow_on.pop()) {
        ([_], Some(only)) => expect.allow = only.properties,
        (_, last) => expect.allow_on = allow_on.into_iter().chain(last).collect(),
    }
    expect.yield_defaults();
    expect
}

/// The properties that may break after an unclean election.
const UNCLEAN: [Property; 14] = [
    Property::ConsistentRead,
    Property::Duplicate,
    Property::ElrHoldsHighWatermark,
    Property::InconsistentOffsets,
    Property::LeaderCompleteness,
    Property::LogMatching,
    Property::LostWrite,
    Property::NoCommittedRecordLost,
    Property::NonmonotonicPoll,
    Property::PollSkip,
    Property::SendOrder,
    Property::SequencesContiguous,
    Property::StrongIsr,
    Property::Unseen,
];
