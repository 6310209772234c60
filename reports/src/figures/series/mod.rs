//! Series over simulated time, computed from a run's records. Charts, pages, tables and comparisons show them.
//!
//! Each part is a module of its own and depends on neither charts nor pages. [`Series::write`] writes CSV files.

mod availability;
mod groups;
mod lag;
mod latency;
mod rate;
mod recovery;
mod sheet;
mod tables;

pub use crate::figures::activity::{Activity, Down, LinkSeries, SyncBin};
pub use crate::figures::totals::{RawPoint, SendCounts, UNAVAILABLE_AFTER_S};
pub use availability::{Availability, Share, Window};
pub use groups::{CommitLag, GroupSeries, Owned, Rebalance};
pub use lag::{Lag, LagSeries};
pub(crate) use latency::QUANTILE_NAMES;
pub use latency::{BinQuantiles, Distribution, Latency};
pub use rate::{Rate, RateSeries};
pub use recovery::{Effect, Recovery, RecoveryRow};

use crate::figures::data::Data;
use crate::figures::operations::Sends;

/// All series of a run.
#[derive(Debug)]
pub struct Series {
    /// The latency of operations.
    pub latency: Latency,
    /// The rate of operations.
    pub rate: Rate,
    /// The success of operations, and the windows without any.
    pub availability: Availability,
    /// The effects of each fault, and the recovery from it.
    pub recovery: Recovery,
    /// The lag of consumers.
    pub lag: Lag,
    /// Consumer groups: owners, rebalances, lag.
    pub groups: GroupSeries,
    /// The activity of disks and links.
    pub activity: Activity,
}

impl Series {
    /// Computes all series. `activity` comes from the trace, which is read separately. The outages follow from `sends`
    /// unless the run has measured them.
    pub(crate) fn of(data: &Data, activity: Activity, sends: &Sends) -> Series {
        let availability = Availability::of(data, sends);
        Series {
            latency: Latency::of(data),
            rate: Rate::of(data),
            recovery: Recovery::of(data, &availability),
            lag: Lag::of(data),
            groups: GroupSeries::of(data),
            availability,
            activity,
        }
    }
}
