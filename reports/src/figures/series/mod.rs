//! Series over simulated time, computed from a run's records. Charts, pages, tables and comparisons show them.
//!
//! [`Series`] has what is known of each partition, and [`Sums`] what is added up for the cluster, a topic or a group. Each part
//! is a module of its own and depends on neither charts nor pages. [`Series::write`] writes CSV files.

mod availability;
mod blame;
mod elections;
mod groups;
mod health;
mod lag;
mod latency;
mod ranking;
mod rate;
mod recovery;
mod sheet;
mod sum_tables;
mod tables;

pub use crate::figures::activity::{Activity, Down, LinkSeries, SyncBin};
pub use crate::figures::totals::{SendCounts, UNAVAILABLE_AFTER_S};
pub use availability::{Availability, Share, Window};
pub(crate) use elections::elections;
pub use groups::{CommitLag, GroupSeries, Owned, Rebalance};
pub(crate) use health::{Condition, Health, PartitionHistory, Steps, counts_over_time, leaders_over_time};
pub(crate) use lag::ReaderLag;
pub use lag::{Lag, LagSeries};
pub use latency::{BinQuantiles, Distribution, Latency, Timings};
pub(crate) use latency::{HEAT_ROWS_PER_DECADE, QUANTILE_NAMES, heat_row_start_ms};
pub(crate) use ranking::PartitionHarm;
pub use rate::{Rate, RateSeries};
pub use recovery::{Effect, Recovery, RecoveryRow};

use crate::figures::data::Data;
use crate::figures::operations::Sends;
use crate::{KeyFigures, Scope};

/// All series of a run.
#[derive(Debug)]
pub struct Series {
    /// The sums over all topics and clients.
    pub whole: Sums,
    /// The success of sends in each partition, and the windows without any.
    pub availability: Availability,
    /// The effects of each fault, and the recovery from it.
    pub recovery: Recovery,
    /// The lag of consumers in each partition.
    pub lag: Lag,
    /// Consumer groups: owners, rebalances, lag.
    pub groups: GroupSeries,
    /// The activity of disks and links.
    pub activity: Activity,
    /// The leader and the ISR of each partition.
    pub(crate) health: Health,
    /// The key figures that the run has measured, or those until it was cut short.
    pub(crate) key_figures: Option<KeyFigures>,
    /// The topics and then the groups, each with the worst first.
    pub(crate) parts: Vec<Scope>,
    /// What each partition has suffered, in the order of the partitions.
    pub(crate) harms: Vec<PartitionHarm>,
}

/// The series that are added up for the cluster, a topic or a group.
#[derive(Debug)]
pub struct Sums {
    /// Whose they are.
    pub scope: Scope,
    /// The latency of operations.
    pub latency: Latency,
    /// The rate of operations.
    pub rate: Rate,
    /// The success of sends.
    pub sends: Share,
    /// The lag of each reader.
    pub(crate) lags: Vec<ReaderLag>,
}

impl Series {
    /// Computes all series. `activity` comes from the trace, which is read separately. The outages follow from `sends`
    /// unless the run has measured them.
    pub(crate) fn of(data: &Data, activity: Activity, sends: &Sends, key_figures: Option<KeyFigures>) -> Series {
        let availability = Availability::of(data, sends);
        let (lag, health) = (Lag::of(data), Health::of(data));
        let harms = ranking::harms(&availability, &health, key_figures.as_ref(), data.run.end_s);
        Series {
            whole: Sums::of(data, &lag, Scope::Cluster),
            recovery: Recovery::of(data, &availability),
            groups: GroupSeries::of(data),
            parts: ranking::parts(data, &harms, key_figures.as_ref()),
            harms,
            lag,
            health,
            availability,
            activity,
            key_figures,
        }
    }

    /// The sums of a topic or a group. They are computed on request, because a run may have thousands of topics.
    pub fn sums_of(&self, data: &Data, scope: &Scope) -> Sums {
        Sums::of(data, &self.lag, scope.clone())
    }

    /// Whether the run has several topics or several groups. Otherwise the figures of the cluster say it all.
    pub(crate) fn has_distinct_parts(&self) -> bool {
        Scope::are_several_of_a_kind(&self.parts)
    }
}

impl Sums {
    fn of(data: &Data, lag: &Lag, scope: Scope) -> Sums {
        let numbered = scope.numbered(&data.totals.labels);
        Sums {
            latency: Latency::of(data, numbered),
            rate: Rate::of(data, numbered),
            sends: Share::of_scope(data, numbered),
            lags: lag.of_readers(&scope),
            scope,
        }
    }
}
