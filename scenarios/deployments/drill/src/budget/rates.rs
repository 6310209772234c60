//! The rates of the producers in the runs of a budget.

use crate::base::Base;
use crate::draft::Draft;
use crate::load::{is_steady, per_second, producers, rate_of};

/// The lowest rate that the three decimal places of a draft can state.
const LEAST_RATE: f64 = 0.001;

/// Gives each topic of a draft enough sends to measure an outage, and divides them among its producers as the user has.
///
/// The rows lower each rate on its own, after which a rare producer with `acks=all` would weigh as much as a busy one without.
pub(super) fn put_in_proportion(draft: &mut Draft, base: &Base) {
    let Some(lowered) = &base.lowered_rates else { return };
    for topic in &base.scenario.topics {
        let own = producers(&base.scenario.workloads).filter(|(_, own)| own.topic == topic.name && is_steady(own));
        let in_rows = Vec::from_iter(own.filter_map(|(at, own)| Some((at, per_second(own.rate?)))));
        let written = |(at, rate): &(usize, f64)| lowered.get(at).map_or(*rate, |written| per_second(*written));

        let total_in_rows: f64 = in_rows.iter().map(|(_, rate)| rate).sum();
        let total = total_in_rows.max(rate_of(base, &topic.name) as f64);
        let factor = total / in_rows.iter().map(written).sum::<f64>();
        for producer in &in_rows {
            let rate = (written(producer) * factor).max(LEAST_RATE);
            draft.workloads[producer.0].insert("rate", format!("{rate:.3}/s").into());
        }
    }
}
