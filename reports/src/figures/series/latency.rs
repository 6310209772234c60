//! The latency of operations. The workload is an open loop: a record's latency counts from its due time, waiting
//! included.

use std::collections::BTreeMap;

use hdrhistogram::Histogram;

use crate::figures::bins::Binned;
use crate::figures::data::Data;
use crate::figures::selection::NumberedScope;
use crate::figures::totals::Latencies;

/// The quantiles that reports show.
pub(crate) const QUANTILES: [f64; 4] = [0.5, 0.95, 0.99, 1.0];

/// The label of each of [`QUANTILES`].
pub(crate) const QUANTILE_NAMES: [&str; 4] = ["p50", "p95", "p99", "max"];

/// The rows of a heat map for each power of ten.
pub(crate) const HEAT_ROWS_PER_DECADE: i32 = 8;
/// Shorter latencies count to the lowest row of a heat map, because its axis is logarithmic.
const LEAST_HEAT_MS: f64 = 0.1;

/// The latencies of operations.
#[derive(Clone, Debug, PartialEq)]
pub struct Latency {
    /// Sends, as in the key figures: from the due time of the record to its outcome, without those that failed within 0.5 s.
    pub send: Timings,
    /// Deliveries: from the due time of a record until each group or consumer first polls it.
    pub delivery: Timings,
    /// Those sends by client.
    pub by_client: BTreeMap<String, Distribution>,
}

/// The latencies of sends or of deliveries.
#[derive(Clone, Debug, PartialEq)]
pub struct Timings {
    /// Their distribution over the whole run.
    pub whole: Distribution,
    /// Their quantiles, by the bin of their due time. Bins without any are left out.
    pub by_bin: Vec<BinQuantiles>,
    /// All of them in microseconds, for adding those of several runs.
    pub(crate) histogram: Histogram<u64>,
}

/// A distribution of latencies.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Distribution {
    /// The number of operations.
    pub count: u64,
    /// Milliseconds at each of `QUANTILES`.
    pub quantiles_ms: [f64; 4],
    /// The mean, in milliseconds.
    pub mean_ms: f64,
    /// The empirical distribution: milliseconds, and the share of operations that took no longer.
    pub empirical: Vec<(f64, f64)>,
}

/// Quantiles of one bin.
#[derive(Clone, Debug, PartialEq)]
pub struct BinQuantiles {
    /// The index of the bin.
    pub bin: usize,
    /// The number of operations in it.
    pub count: u64,
    /// Milliseconds at each of `QUANTILES`.
    pub quantiles_ms: [f64; 4],
    /// The number of operations in each row of a heat map that has any. Row 0 begins at 1 ms.
    pub(crate) heat: BTreeMap<i32, u64>,
}

impl Distribution {
    pub(crate) fn of(histogram: &Histogram<u64>) -> Distribution {
        let count = histogram.len();
        let mut sum = 0;
        let steps = histogram.iter_quantiles(8).map(|step| {
            sum += step.count_since_last_iteration();
            (step.value_iterated_to() as f64 / 1e3, sum as f64 / count.max(1) as f64)
        });
        Distribution {
            count,
            quantiles_ms: QUANTILES.map(|quantile| histogram.value_at_quantile(quantile) as f64 / 1e3),
            mean_ms: histogram.mean() / 1e3,
            empirical: steps.collect(),
        }
    }

    /// The distribution of these latencies. Only its empirical curve is rounded further.
    fn of_latencies(latencies: &mut Latencies) -> Distribution {
        let quantiles_ms = latencies.quantiles_ms(QUANTILES);
        Distribution { quantiles_ms, mean_ms: latencies.mean_ms(), ..Distribution::of(&latencies.histogram()) }
    }
}

impl Latency {
    /// The latencies of a topic, a group or the cluster.
    pub(crate) fn of(data: &Data, scope: NumberedScope) -> Latency {
        let totals = &data.totals;
        let streams = Vec::from_iter(totals.writes.streams.iter().filter(|stream| scope.has(Some(stream.topic), None)));
        let mut clients = BTreeMap::<&str, Latencies>::new();
        for stream in &streams {
            for latencies in stream.latencies.values() {
                clients.entry(totals.labels.clients.name(stream.client)).or_default().merge(latencies);
            }
        }
        let of_client =
            |(client, mut own): (&str, Latencies)| (client.to_owned(), Distribution::of_latencies(&mut own));
        let deliveries = totals.reads.deliveries.iter().filter(|own| scope.has(Some(own.topic), own.reader.group()));
        Latency {
            send: Timings::of(streams.iter().map(|stream| &stream.latencies)),
            delivery: Timings::of(deliveries.map(|deliveries| &deliveries.latencies)),
            by_client: clients.into_iter().map(of_client).collect(),
        }
    }
}

impl Timings {
    /// Adds up the latencies of several clients or topics.
    fn of<'t>(parts: impl Iterator<Item = &'t Binned<Latencies>>) -> Timings {
        let mut bins = BTreeMap::<usize, Latencies>::new();
        for (bin, latencies) in parts.flat_map(Binned::iter) {
            bins.entry(bin).or_default().merge(latencies);
        }
        let mut whole = Latencies::default();
        let mut by_bin = Vec::new();
        for (bin, mut latencies) in bins {
            let quantiles_ms = latencies.quantiles_ms(QUANTILES);
            by_bin.push(BinQuantiles { bin, count: latencies.count(), quantiles_ms, heat: heat_rows(&latencies) });
            whole.merge(&latencies);
        }
        Timings { whole: Distribution::of_latencies(&mut whole), histogram: whole.histogram(), by_bin }
    }
}

/// The number of latencies in each row of a heat map.
fn heat_rows(latencies: &Latencies) -> BTreeMap<i32, u64> {
    let mut rows = BTreeMap::new();
    for (latency_ms, count) in latencies.values_ms() {
        let decades = latency_ms.max(LEAST_HEAT_MS).log10();
        // A latency at a boundary belongs to the row that begins there, however its logarithm is rounded.
        let row = (decades * f64::from(HEAT_ROWS_PER_DECADE) + 1e-9).floor() as i32;
        *rows.entry(row).or_default() += count;
    }
    rows
}

/// The milliseconds at which a row of a heat map begins.
pub(crate) fn heat_row_start_ms(row: i32) -> f64 {
    10f64.powf(f64::from(row) / f64::from(HEAT_ROWS_PER_DECADE))
}
