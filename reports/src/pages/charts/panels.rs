//! The list of the charts of a run, a topic or a group.

use super::panel::Panel;
use super::{availability, groups, latency, objectives, replicas, resources};
use crate::Scope;
use crate::figures::data::Data;
use crate::figures::selection::Worst;
use crate::figures::series::{PartitionHarm, Series, Sums};

/// The number of partitions whose offsets are among the charts. The page has those of more.
const MOST_OFFSET_CHARTS: usize = 12;

/// What the charts and tables of the cluster, a topic or a group are made from.
#[derive(Clone, Copy)]
pub(crate) struct View<'v> {
    pub(crate) data: &'v Data,
    pub(crate) series: &'v Series,
    pub(crate) sums: &'v Sums,
}

impl<'v> View<'v> {
    pub(crate) fn scope(&self) -> &'v Scope {
        &self.sums.scope
    }

    /// At most `most` of its partitions.
    pub(crate) fn worst_partitions(&self, most: usize) -> Worst<&'v PartitionHarm> {
        let own = self.scope().partitions_of(&self.series.harms, |harm| &harm.partition);
        Worst::of(own, most, |harm| harm.badness())
    }

    /// Its charts without those of single partitions, in the order of the page.
    pub(crate) fn panels(self) -> Vec<Panel> {
        let topics = self.worst_topics();
        let mut all = latency::panels(self, &topics);
        all.extend(availability::panels(self, &topics));
        all.extend(replicas::panels(self));
        all.extend(groups::panels(self));
        if *self.scope() == Scope::Cluster {
            all.extend(resources::panels(self.data, &self.series.activity));
            all.extend(replicas::internal_panels(self));
            all.extend(objectives::panels(self.data));
        }
        all.retain(|panel| !panel.is_empty());
        all
    }

    /// The charts of the offsets of its worst partitions.
    pub(crate) fn offset_panels(self) -> Vec<Panel> {
        let worst = self.worst_partitions(MOST_OFFSET_CHARTS).shown;
        let all = worst.into_iter().map(|harm| replicas::offsets(self.data, &harm.partition));
        all.filter(|panel| !panel.is_empty()).collect()
    }

    /// For a cluster with several written topics: the sums of those that get a line of their own.
    fn worst_topics(&self) -> Worst<Sums> {
        let has_sends = |scope: &&Scope| {
            scope.partitions_of(&self.series.harms, |harm| &harm.partition).iter().any(|harm| harm.sends.sends > 0)
        };
        let mut written = Vec::from_iter(self.series.parts.iter().filter(has_sends));
        if *self.scope() != Scope::Cluster || written.len() < 2 {
            written.clear();
        }
        // The parts have the worst first, and the cluster itself needs a line.
        Worst::of(written, super::parts::MOST_LINES - 1, |_| ()).map(|scope| self.series.sums_of(self.data, scope))
    }
}

/// The charts of the cluster, a topic or a group, with the offsets of its worst partitions.
pub fn panels(data: &Data, series: &Series, sums: &Sums) -> Vec<Panel> {
    let view = View { data, series, sums };
    [view.panels(), view.offset_panels()].concat()
}
