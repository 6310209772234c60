//! The latency of operations. The workload is an open loop: a record's latency counts from its due time, waiting
//! included.

use std::collections::BTreeMap;

use hdrhistogram::Histogram;
use tribunal_contract::{SortedMap, StableSort};

use super::UNAVAILABLE_AFTER_S;
use crate::figures::data::Data;
use crate::figures::operations::{Operation, Outcome};
use crate::{GroupEvent, WaitsRecord};

/// The quantiles that reports show.
pub(crate) const QUANTILES: [f64; 4] = [0.5, 0.95, 0.99, 1.0];

/// The label of each of [`QUANTILES`].
pub(crate) const QUANTILE_NAMES: [&str; 4] = ["p50", "p95", "p99", "max"];

/// The latencies of operations.
#[derive(Clone, Debug, Default, PartialEq)]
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
    /// The names of the kinds of [`RawPoint`].
    pub kinds: Vec<String>,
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

/// An operation as a point.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RawPoint {
    /// The time at which it began, in simulated seconds.
    pub time_s: f64,
    /// Its latency in milliseconds. It counts to the end of the run if it was never answered.
    pub latency_ms: f64,
    /// The index of its kind in [`Latency::kinds`].
    pub kind: u16,
    /// Its outcome.
    pub outcome: Outcome,
}

/// Latencies in microseconds, exact to three digits.
fn histogram() -> Histogram<u64> {
    Histogram::new(3).expect("three digits are a valid precision")
}

fn record(histogram: &mut Histogram<u64>, latency_ms: f64) {
    // The histogram grows on demand, so recording a value cannot fail.
    let _ = histogram.record((latency_ms.max(0.0) * 1e3).round() as u64);
}

/// The values at [`QUANTILES`], by the rank that the key figures use. `values` must not be empty.
fn quantiles(values: &mut [f64]) -> [f64; 4] {
    QUANTILES.map(|quantile| {
        let rank = (values.len() * (quantile * 1e3).round() as usize).div_ceil(1_000);
        *values.select_nth_unstable_by(rank - 1, f64::total_cmp).1
    })
}

/// The latency of a write in milliseconds. A quick refusal has none, because it must not improve a percentile.
pub(super) fn counted_ms(op: &Operation, data: &Data) -> Option<f64> {
    let took_s = op.took_s(data.run.end_s);
    (op.outcome == Outcome::Ok || took_s > UNAVAILABLE_AFTER_S).then_some(took_s * 1e3)
}

/// The latencies of a run's sends, in microseconds. Empty without a run.
pub(crate) fn send_histogram(data: Option<&Data>) -> Histogram<u64> {
    let mut all = histogram();
    let latencies = data.into_iter().flat_map(|data| data.operations.writes().filter_map(|op| counted_ms(op, data)));
    latencies.for_each(|latency_ms| record(&mut all, latency_ms));
    all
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

    /// The distribution of these milliseconds. Only its empirical curve is rounded.
    fn exact(mut values: Vec<f64>) -> Distribution {
        let mut all = histogram();
        values.iter().for_each(|latency_ms| record(&mut all, *latency_ms));
        let mut distribution = Distribution::of(&all);
        if !values.is_empty() {
            distribution.mean_ms = values.iter().sum::<f64>() / values.len() as f64;
            distribution.quantiles_ms = quantiles(&mut values);
        }
        distribution
    }
}

/// The size of [`Latency::raw`]: cells over time, and points kept for each kind, outcome and cell.
const CELLS: usize = 800;
const KEPT_OF_A_CELL: usize = 6;

/// Thins out points: each cell of time, kind and outcome keeps its lowest, its highest and a few others.
struct Thinning {
    end_s: f64,
    cells: SortedMap<(usize, u16, Outcome), Vec<RawPoint>>,
}

impl Thinning {
    fn add(&mut self, point: RawPoint) {
        let cell = (point.time_s / self.end_s.max(1e-9) * CELLS as f64) as usize;
        let kept = self.cells.entry((cell, point.kind, point.outcome)).or_default();
        if kept.len() < KEPT_OF_A_CELL {
            kept.push(point);
            kept.stable_sort_by(|a, b| a.latency_ms.total_cmp(&b.latency_ms));
        } else if point.latency_ms < kept[0].latency_ms {
            kept[0] = point;
        } else if point.latency_ms > kept[KEPT_OF_A_CELL - 1].latency_ms {
            kept[KEPT_OF_A_CELL - 1] = point;
        }
    }

    fn finish(self) -> Vec<RawPoint> {
        let mut all: Vec<RawPoint> = self.cells.into_values().flatten().collect();
        all.stable_sort_by(|a, b| a.time_s.total_cmp(&b.time_s).then(a.latency_ms.total_cmp(&b.latency_ms)));
        all
    }
}

/// What receives each record once: a group, or a consumer without one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reader<'d> {
    Group(&'d str),
    /// The index of the client.
    Alone(u16),
}

impl Latency {
    pub(crate) fn of(data: &Data, waits: Option<&WaitsRecord>) -> Latency {
        let mut latency = Latency { kinds: data.operations.kinds.clone(), ..Latency::default() };
        let mut thinning = Thinning { end_s: data.run.end_s, cells: SortedMap::new() };
        latency.sends(data, &mut thinning);
        latency.deliveries(data, waits, &mut thinning);
        latency.raw = thinning.finish();
        latency
    }

    /// Adds the sends: their distribution overall and by client, their quantiles by bin, and a point for each.
    fn sends(&mut self, data: &Data, thinning: &mut Thinning) {
        let (ops, bins) = (&data.operations, data.bins);
        let mut clients: SortedMap<u16, Vec<f64>> = SortedMap::new();
        let mut by_bin: Vec<Vec<f64>> = vec![Vec::new(); bins.count];
        for op in ops.writes() {
            if let Some(latency_ms) = counted_ms(op, data) {
                clients.entry(op.client).or_default().push(latency_ms);
                by_bin[bins.of_time(op.invoked_s)].push(latency_ms);
            }
            let (time_s, kind, outcome) = (op.invoked_s, op.kind, op.outcome);
            thinning.add(RawPoint { time_s, latency_ms: op.took_s(data.run.end_s) * 1e3, kind, outcome });
        }
        self.send = Distribution::exact(by_bin.concat());
        let named =
            |(client, values): (u16, Vec<f64>)| (ops.clients[usize::from(client)].clone(), Distribution::exact(values));
        self.by_client = clients.into_iter().map(named).collect();
        let filled = by_bin.iter_mut().enumerate().filter(|(_, values)| !values.is_empty());
        self.by_bin = filled
            .map(|(bin, values)| BinQuantiles { bin, count: values.len() as u64, quantiles_ms: quantiles(values) })
            .collect();
    }

    /// Adds the deliveries, as the objective `delivery_latency` measures them: each record counts once for each reader, from
    /// its due time to the first poll that returns it.
    fn deliveries(&mut self, data: &Data, waits: Option<&WaitsRecord>, thinning: &mut Thinning) {
        let ops = &data.operations;
        let due_by_partition = due_times(data);
        let assigned = data.groups.iter().filter(|record| record.event == GroupEvent::Assigned);
        let groups: SortedMap<&String, &String> = assigned.map(|record| (&record.node, &record.group)).collect();
        let delivery_kind = self.kinds.len() as u16;
        self.kinds.push("delivery".to_owned());
        let [assign, poll] = ["assign", "poll"].map(|name| ops.kind(name));
        let mut latencies_ms = Vec::new();
        // The furthest position of each reader in each partition.
        let mut positions = SortedMap::<(Reader<'_>, u16), usize>::new();
        let reads = ops.all.iter().filter(|op| [assign, poll].contains(&Some(op.kind)));
        for op in reads.filter(|op| ops.in_workload[usize::from(op.client)]) {
            let Some(due_by_offset) = due_by_partition.get(usize::from(op.partition)) else { continue };
            let client = &ops.clients[usize::from(op.client)];
            let group = groups.get(client).copied();
            let reader = group.map_or(Reader::Alone(op.client), |group| Reader::Group(group));
            let position = positions.entry((reader, op.partition)).or_default();
            let first_offset = op.offset.max(0) as usize;
            let first_unread = first_offset.max(*position);
            if Some(op.kind) == assign {
                // A consumer without a group starts afresh with its process.
                *position = if group.is_some() { first_unread } else { first_offset };
                continue;
            }
            let group_start_s = group.zip(waits).and_then(|(group, waits)| waits.group_starts_s.get(group));
            let end_offset = first_offset + op.records as usize;
            let newly_read = due_by_offset.iter().take(end_offset).skip(first_unread);
            for due_s in newly_read.filter(|due_s| due_s.is_finite()) {
                // The time before a group starts is no latency.
                let time_s = group_start_s.map_or(*due_s, |start_s| start_s.max(*due_s));
                let latency_ms = (op.completed_s - time_s).max(0.0) * 1e3;
                latencies_ms.push(latency_ms);
                thinning.add(RawPoint { time_s, latency_ms, kind: delivery_kind, outcome: Outcome::Ok });
            }
            *position = end_offset.max(*position);
        }
        self.delivery = Distribution::exact(latencies_ms);
    }
}

/// The due times of acknowledged records in seconds, by the partition's index and then by offset. An offset without an
/// acknowledged record has NaN.
fn due_times(data: &Data) -> Vec<Vec<f64>> {
    let ops = &data.operations;
    let mut by_partition: Vec<Vec<f64>> = vec![Vec::new(); ops.partitions.len()];
    for op in ops.of_kind("send").filter(|op| op.outcome == Outcome::Ok && op.offset >= 0) {
        let Some(by_offset) = by_partition.get_mut(usize::from(op.partition)) else { continue };
        let offset = op.offset as usize;
        if by_offset.len() <= offset {
            by_offset.resize(offset + 1, f64::NAN);
        }
        by_offset[offset] = op.invoked_s;
    }
    by_partition
}
