//! The rate of operations, by kind and outcome.

use std::collections::BTreeMap;

use tribunal_contract::StableSort;

use crate::figures::data::Data;
use crate::figures::operations::Outcome;

/// The rate of operations, by kind and outcome.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rate {
    /// A series for each kind and outcome that occurred.
    pub all: Vec<RateSeries>,
    /// The number of operations by kind and outcome, over the whole run.
    pub totals: BTreeMap<(String, Outcome), u64>,
    /// The number of failed and unknown operations, by error.
    pub errors: BTreeMap<String, u64>,
}

/// A kind of operation with one outcome.
#[derive(Clone, Debug, PartialEq)]
pub struct RateSeries {
    /// The kind.
    pub kind: String,
    /// The outcome.
    pub outcome: Outcome,
    /// Records a second in each bin. An operation counts in the bin of its end, or of its start if the end is unknown.
    pub per_second: Vec<f64>,
}

impl Rate {
    pub(super) fn of(data: &Data) -> Rate {
        let (totals, bins) = (&data.totals, data.bins);
        let mut rate = Rate::default();
        let mut all = Vec::from_iter(&totals.records);
        all.stable_sort_by_key(|records| (records.kind, records.outcome));
        for records in all {
            let (kind, outcome) = (records.kind.name().to_owned(), records.outcome);
            rate.totals.insert((kind.clone(), outcome), records.counts.values().sum());
            let per_second = records.counts.dense(bins).into_iter().map(|count| count as f64 / bins.width_s).collect();
            rate.all.push(RateSeries { kind, outcome, per_second });
        }
        for (error, count) in &totals.errors {
            rate.errors.insert(totals.labels.errors.name(*error).to_owned(), *count);
        }
        rate
    }
}
