//! The rate of operations, by kind and outcome.

use std::collections::BTreeMap;

use crate::figures::data::Data;
use crate::figures::operations::{Kind, Outcome};
use crate::figures::selection::NumberedScope;

/// The rate of operations, by kind and outcome.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rate {
    /// A series for each kind and outcome that occurred.
    pub all: Vec<RateSeries>,
    /// The number of records by kind and outcome, over the whole run.
    pub totals: BTreeMap<(Kind, Outcome), u64>,
    /// The number of failed and unknown operations, by error.
    pub errors: BTreeMap<String, u64>,
}

/// A kind of operation with one outcome.
#[derive(Clone, Debug, PartialEq)]
pub struct RateSeries {
    /// The kind.
    pub kind: Kind,
    /// The outcome.
    pub outcome: Outcome,
    /// Records a second in each bin. An operation counts in the bin of its end, or of its start if the end is unknown.
    pub per_second: Vec<f64>,
}

impl Rate {
    /// The rates of a topic, a group or the cluster.
    pub(super) fn of(data: &Data, scope: NumberedScope) -> Rate {
        let (totals, bins) = (&data.totals, data.bins);
        let mut rate = Rate::default();
        let mut counts = BTreeMap::<(Kind, Outcome), Vec<u64>>::new();
        for records in totals.records.iter().filter(|records| scope.has(records.class.topic, records.class.group)) {
            let sums = counts.entry((records.class.kind, records.class.outcome)).or_insert_with(|| vec![0; bins.count]);
            for (sum, count) in sums.iter_mut().zip(records.counts.dense(bins)) {
                *sum += count;
            }
            for (error, count) in &records.errors {
                *rate.errors.entry(totals.labels.errors.name(*error).to_owned()).or_default() += count;
            }
        }
        for ((kind, outcome), sums) in counts {
            rate.totals.insert((kind, outcome), sums.iter().sum());
            let per_second = sums.into_iter().map(|count| count as f64 / bins.width_s).collect();
            rate.all.push(RateSeries { kind, outcome, per_second });
        }
        rate
    }
}
