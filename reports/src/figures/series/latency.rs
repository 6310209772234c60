//! The latency of operations. The workload is an open loop: a record's latency counts from its due time, waiting
//! included.

use std::collections::BTreeMap;

use hdrhistogram::Histogram;

use crate::figures::bins::Binned;
use crate::figures::data::Data;
use crate::figures::totals::{Latencies, RawPoint};

/// The quantiles that reports show.
pub(crate) const QUANTILES: [f64; 4] = [0.5, 0.95, 0.99, 1.0];

/// The label of each of [`QUANTILES`].
pub(crate) const QUANTILE_NAMES: [&str; 4] = ["p50", "p95", "p99", "max"];

/// The latencies of operations.
#[derive(Clone, Debug, PartialEq)]
pub struct Latency {
    /// Sends, as in the key figures: from the due time of the record to its outcome, without those that failed within 0.5 s.
    pub send: Distribution,
    /// Deliveries: from the due time of a record until each group or consumer first polls it.
    pub delivery: Distribution,
    /// Those sends by client.
    pub by_client: BTreeMap<String, Distribution>,
    /// The quantiles of those sends, by the bin of their due time. Bins without sends are left out.
    pub by_bin: Vec<BinQuantiles>,
    /// Single operations, thinned out if there are very many. Extremes are kept.
    pub raw: Vec<RawPoint>,
    /// The latencies of the sends in microseconds, for adding those of several runs.
    pub(crate) send_histogram: Histogram<u64>,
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
    pub(crate) fn of(data: &Data) -> Latency {
        let totals = &data.totals;
        let mut clients = BTreeMap::<&str, Latencies>::new();
        let mut bins = Binned::<Latencies>::default();
        for stream in &totals.writes.streams {
            for (bin, latencies) in stream.latencies.iter() {
                clients.entry(totals.labels.clients.name(stream.client)).or_default().merge(latencies);
                bins.entry(bin).merge(latencies);
            }
        }
        let mut sends = Latencies::default();
        let mut by_client = BTreeMap::new();
        for (client, mut latencies) in clients {
            by_client.insert(client.to_owned(), Distribution::of_latencies(&mut latencies));
            sends.merge(&latencies);
        }
        let mut deliveries = Latencies::default();
        for latencies in totals.reads.deliveries.iter().flat_map(|deliveries| deliveries.latencies.values()) {
            deliveries.merge(latencies);
        }
        Latency {
            send: Distribution::of_latencies(&mut sends),
            delivery: Distribution::of_latencies(&mut deliveries),
            by_client,
            by_bin: bins.iter().map(|(bin, latencies)| BinQuantiles::of(bin, latencies.clone())).collect(),
            raw: totals.points.kept(),
            send_histogram: sends.histogram(),
        }
    }
}

impl BinQuantiles {
    fn of(bin: usize, mut latencies: Latencies) -> BinQuantiles {
        BinQuantiles { bin, count: latencies.count(), quantiles_ms: latencies.quantiles_ms(QUANTILES) }
    }
}
