//! Which topics, groups and partitions of a run have fared worst.

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use super::{Availability, Condition, Health, SendCounts};
use crate::figures::data::Data;
use crate::figures::operations::{by_partition, is_internal};
use crate::files::key_figures::sort_worst_first;
use crate::{KeyFigures, Scope};

/// What one partition has suffered.
#[derive(Clone, Debug, Default)]
pub(crate) struct PartitionHarm {
    pub(crate) partition: String,
    /// Its acknowledged records that are lost. `None` if the run does not know.
    pub(crate) lost: Option<u64>,
    pub(crate) sends: SendCounts,
    /// The lengths of its outages, in seconds.
    pub(crate) outages_s: Vec<f64>,
    /// The times at which its leader has changed during the workload.
    pub(crate) leader_changes: usize,
    /// The seconds in which it was under-replicated, under its minimum and offline, each including the next.
    pub(crate) unhealthy_s: [f64; 3],
}

/// How badly a partition has fared. An earlier field outweighs the later ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Badness {
    lost: u64,
    unavailability: (u64, u64),
    /// The milliseconds in which it was offline, under its minimum and under-replicated.
    unhealthy_ms: [u64; 3],
    leader_changes: usize,
}

impl PartitionHarm {
    /// The length of all its outages together, in seconds.
    pub(crate) fn outages_in_all_s(&self) -> f64 {
        // An empty `sum` is a negative zero, which would be printed with its sign.
        self.outages_s.iter().fold(0.0, |sum, length_s| sum + length_s)
    }

    /// The milliseconds of its outages, and its unavailable sends.
    pub(crate) fn unavailability(&self) -> (u64, u64) {
        ((self.outages_in_all_s() * 1e3) as u64, self.sends.sends.saturating_sub(self.sends.available))
    }

    pub(crate) fn badness(&self) -> Badness {
        let millis = |seconds: f64| (seconds * 1e3) as u64;
        let [under_replicated_s, under_minimum_s, offline_s] = self.unhealthy_s;
        Badness {
            lost: self.lost.unwrap_or(0),
            unavailability: self.unavailability(),
            unhealthy_ms: [offline_s, under_minimum_s, under_replicated_s].map(millis),
            leader_changes: self.leader_changes,
        }
    }
}

/// The harm to each partition of the user's topics, in the order of the partitions.
pub(super) fn harms(
    availability: &Availability,
    health: &Health,
    figures: Option<&KeyFigures>,
    end_s: f64,
) -> Vec<PartitionHarm> {
    let mut by_name = SortedMap::<&str, PartitionHarm>::new();
    for history in &health.own {
        let harm = by_name.entry(&history.partition).or_default();
        harm.leader_changes = history.leader_changes();
        harm.unhealthy_s = Condition::UNHEALTHY.map(|condition| history.time_in_s(condition, end_s));
    }
    for share in &availability.partitions {
        by_name.entry(&share.name).or_default().sends = share.sum();
    }
    for window in &availability.windows {
        by_name.entry(&window.partition).or_default().outages_s.push(window.length_s());
    }
    // A folder of an earlier release has only the total of its losses.
    let losses = figures.filter(|figures| figures.lost == Some(0) || !figures.lost_by_partition.is_empty());
    let mut all = Vec::new();
    for (name, harm) in by_name {
        let lost = losses.map(|figures| figures.lost_by_partition.get(name).copied().unwrap_or(0));
        all.push(PartitionHarm { partition: name.to_owned(), lost, ..harm });
    }
    all.stable_sort_by(|a, b| by_partition(&a.partition, &b.partition));
    all
}

/// The topics and then the groups of a run, each with the worst first.
pub(super) fn parts(data: &Data, harms: &[PartitionHarm], figures: Option<&KeyFigures>) -> Vec<Scope> {
    let labels = &data.totals.labels;
    let declared = data.run.topics.iter().map(|topic| &topic.name);
    let topics = SortedSet::from_iter(declared.chain(labels.topics.names()).filter(|name| !is_internal(name)));
    let groups = SortedSet::from_iter(labels.groups.names());
    let mut parts = Vec::from_iter(topics.into_iter().cloned().map(Scope::Topic));
    parts.extend(groups.into_iter().cloned().map(Scope::Group));
    // The key figures decide. Among equals, and in a folder without them, the worst partition does.
    sort_worst_first(&mut parts, |scope| {
        let severity = figures.and_then(|figures| figures.of(scope)).map(|own| own.severity());
        let partitions = scope.partitions_of(harms, |harm| &harm.partition);
        (severity.unwrap_or_default(), partitions.iter().map(PartitionHarm::badness).max())
    });
    parts
}
