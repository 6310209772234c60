//! What the cluster does during a run, and which faults meet it. A hunt times its next faults by that.

use tribunal_common::ObsKind;
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_protocol::{ApiKey, ResponseBody};

/// A fault meets the activities that were observed at most this long before it.
const JUST_AFTER: Span = Span::from_millis(30);
/// A run keeps this many occurrences of an activity.
const MOST_OCCURRENCES: usize = 16;

/// Something that a fault can interrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Activity {
    /// An observation.
    Observed(ObsKind),
    /// A broker's response with this error code.
    Error(ApiKey, i16),
}

/// One time that an activity occurred.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Occurrence {
    /// Its number, as a trigger counts it.
    pub count: u32,
    /// The time after the workload's zero.
    pub at: Span,
    /// The node that was active.
    pub node: NodeId,
}

/// The activities of a run before its cluster was healed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Activities {
    /// The first occurrence of each after each fault, and those whose number is a power of two.
    pub occurrences: SortedMap<Activity, Vec<Occurrence>>,
    /// Each activity with the names of the faults that have met it.
    pub pairs: SortedSet<(Activity, &'static str)>,
}

/// Collects them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ActivityLog {
    /// The time in which faults can be injected.
    pub(crate) period: std::ops::Range<Time>,
    pub(crate) found: Activities,
    /// The count and the last time of each.
    last: SortedMap<Activity, (u32, Time)>,
    last_fault: Time,
}

impl ActivityLog {
    pub(crate) fn note(&mut self, at: Time, node: NodeId, activity: Activity) {
        if !self.period.contains(&at) {
            return;
        }
        let (count, last) = self.last.entry(activity).or_default();
        *count += 1;
        if std::mem::replace(last, at) < self.last_fault || count.is_power_of_two() {
            let all = self.found.occurrences.entry(activity).or_default();
            let one = Occurrence { count: *count, at: at.since(self.period.start), node };
            all.extend((all.len() < MOST_OCCURRENCES).then_some(one));
        }
    }

    pub(crate) fn fault(&mut self, at: Time, name: &'static str) {
        self.last_fault = at;
        let met = self.last.iter().filter(|(_, (_, last))| at <= *last + JUST_AFTER);
        self.found.pairs.extend(met.map(|(activity, _)| (*activity, name)));
    }
}

/// The first error code of a response, for the APIs that workloads and replication use.
pub(crate) fn error_of(response: &ResponseBody) -> Option<i16> {
    macro_rules! first {
        ($all:expr) => {
            $all.iter().map(|one| one.error_code).find(|code| *code != 0)?
        };
        ($topics:expr, $partitions:ident) => {
            $topics.iter().flat_map(|topic| &topic.$partitions).map(|one| one.error_code).find(|code| *code != 0)?
        };
    }
    use ResponseBody as R;
    let code = match response {
        R::AddOffsetsToTxn(body) => body.error_code,
        R::AllocateProducerIds(body) => body.error_code,
        R::AlterConfigs(body) => first!(body.responses),
        R::AlterPartition(body) if body.error_code != 0 => body.error_code,
        R::AlterPartition(body) => first!(body.topics, partitions),
        R::AlterPartitionReassignments(body) if body.error_code != 0 => body.error_code,
        R::AlterPartitionReassignments(body) => first!(body.responses, partitions),
        R::BrokerHeartbeat(body) => body.error_code,
        R::BrokerRegistration(body) => body.error_code,
        R::ConsumerGroupHeartbeat(body) => body.error_code,
        R::CreatePartitions(body) => first!(body.results),
        R::CreateTopics(body) => first!(body.topics),
        R::DeleteTopics(body) => first!(body.responses),
        R::ElectLeaders(body) if body.error_code != 0 => body.error_code,
        R::ElectLeaders(body) => first!(body.replica_election_results, partition_result),
        R::EndTxn(body) => body.error_code,
        R::Fetch(body) if body.error_code != 0 => body.error_code,
        R::Fetch(body) => first!(body.responses, partitions),
        R::FetchSnapshot(body) => first!(body.topics, partitions),
        R::Heartbeat(body) => body.error_code,
        R::IncrementalAlterConfigs(body) => first!(body.responses),
        R::InitProducerId(body) => body.error_code,
        R::JoinGroup(body) => body.error_code,
        R::ListOffsets(body) => first!(body.topics, partitions),
        R::OffsetCommit(body) => first!(body.topics, partitions),
        R::OffsetForLeaderEpoch(body) => first!(body.topics, partitions),
        R::Produce(body) => first!(body.responses, partition_responses),
        R::SyncGroup(body) => body.error_code,
        R::TxnOffsetCommit(body) => first!(body.topics, partitions),
        R::UnregisterBroker(body) => body.error_code,
        R::Vote(body) => first!(body.topics, partitions),
        R::WriteTxnMarkers(body) => first!(body.markers.first()?.topics, partitions),
        _ => 0,
    };
    (code != 0).then_some(code)
}
