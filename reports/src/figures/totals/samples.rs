//! The single operations that a page draws. Where they are too many, the slowest of each outcome are kept.

use serde::{Deserialize, Serialize};
use tribunal_contract::StableSort;

use super::{Frame, grown};
use crate::figures::bins::{Binned, Bins};
use crate::figures::operations::{Kind, Operation, Outcome};

/// The number of slices of time into which [`Points`] divides a run.
const POINT_SLICES: f64 = 800.0;
/// The number of points that are kept for each kind, outcome and slice.
const POINTS_OF_A_SLICE: usize = 6;
/// The approximate largest number of operations that [`Longest`] keeps.
const MOST_OPERATIONS: usize = 9_000;
/// The number of operations that are kept for each client, kind, outcome and slice, once there are too many.
const OPERATIONS_OF_A_SLICE: usize = 3;

/// A write or a delivery as a point.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct RawPoint {
    /// The time at which it began, in simulated seconds.
    pub time_s: f64,
    /// Its latency in milliseconds. It counts to the end of the run if it was never answered.
    pub latency_ms: f64,
    /// The kind of the write. `None` for a delivery.
    pub kind: Option<Kind>,
    /// Its outcome.
    pub outcome: Outcome,
}

impl RawPoint {
    pub(super) fn of_write(op: &Operation) -> RawPoint {
        RawPoint { time_s: op.invoked_s, latency_ms: op.took_s() * 1e3, kind: Some(op.kind), outcome: op.outcome }
    }
}

/// The kept items of one kind and outcome, by slice of time.
#[derive(Debug, Serialize, Deserialize)]
struct Layer<T> {
    kind: Option<Kind>,
    outcome: Outcome,
    slices: Binned<Vec<T>>,
}

/// The kept items of a kind and an outcome in a slice. Their layer is added if it is new.
fn kept_in<T>(layers: &mut Vec<Layer<T>>, kind: Option<Kind>, outcome: Outcome, slice: usize) -> &mut Vec<T> {
    let known = layers.iter().position(|layer| layer.kind == kind && layer.outcome == outcome);
    let index = known.unwrap_or_else(|| {
        layers.push(Layer { kind, outcome, slices: Binned::default() });
        layers.len() - 1
    });
    layers[index].slices.entry(slice)
}

/// The slice of a time, if the run has `count` slices.
fn slice_of(time_s: f64, count: f64, frame: &Frame) -> usize {
    Bins::endless(frame.length_s.max(1e-3) / count).of_time(time_s)
}

/// The points of the chart of latencies: each kind, outcome and slice of time keeps its lowest, its highest and a few others.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Points(Vec<Layer<RawPoint>>);

impl Points {
    pub(super) fn add(&mut self, point: RawPoint, frame: &Frame) {
        let kept = kept_in(&mut self.0, point.kind, point.outcome, slice_of(point.time_s, POINT_SLICES, frame));
        if kept.len() < POINTS_OF_A_SLICE {
            let index = kept.partition_point(|other| other.latency_ms <= point.latency_ms);
            kept.insert(index, point);
        } else if point.latency_ms < kept[0].latency_ms {
            kept[0] = point;
        } else if point.latency_ms > kept[POINTS_OF_A_SLICE - 1].latency_ms {
            kept[POINTS_OF_A_SLICE - 1] = point;
        }
    }

    /// The kept points, in the order of time.
    pub(crate) fn kept(&self) -> Vec<RawPoint> {
        let mut all = Vec::from_iter(self.0.iter().flat_map(|layer| layer.slices.values().flatten().copied()));
        all.stable_sort_by(|a, b| a.time_s.total_cmp(&b.time_s).then(a.latency_ms.total_cmp(&b.latency_ms)));
        all
    }
}

/// The operations of the timeline: all of them, or else the longest of each client, kind, outcome and slice of time.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Longest {
    /// The number of operations so far.
    count: usize,
    /// Every operation. Empty once they are too many.
    all: Vec<Operation>,
    /// By the number of the client. Each slice has its longest operation first.
    by_client: Vec<Vec<Layer<Operation>>>,
}

impl Longest {
    pub(super) fn add(&mut self, op: &Operation, frame: &Frame) {
        self.count += 1;
        if self.count <= MOST_OPERATIONS {
            self.all.push(*op);
            return;
        }
        for earlier in std::mem::take(&mut self.all) {
            self.keep_if_long(&earlier, frame);
        }
        self.keep_if_long(op, frame);
    }

    /// Keeps an operation if it is among the longest of its client, kind, outcome and slice.
    fn keep_if_long(&mut self, op: &Operation, frame: &Frame) {
        let slices = (MOST_OPERATIONS / OPERATIONS_OF_A_SLICE / frame.clients.max(1)).max(50);
        let slice = slice_of(op.invoked_s, slices as f64, frame);
        let kept = kept_in(grown(&mut self.by_client, op.client), Some(op.kind), op.outcome, slice);
        let length_s = |op: &Operation| op.ended_s - op.invoked_s;
        let rank = kept.partition_point(|other| length_s(other) >= length_s(op));
        if rank < OPERATIONS_OF_A_SLICE {
            kept.insert(rank, *op);
            kept.truncate(OPERATIONS_OF_A_SLICE);
        }
    }

    /// The kept operations, by their beginnings.
    pub(crate) fn kept(&self) -> Vec<Operation> {
        let longest = self.by_client.iter().flatten().flat_map(|layer| layer.slices.values().flatten());
        let mut all = Vec::from_iter(self.all.iter().chain(longest).copied());
        all.stable_sort_by(|a, b| a.invoked_s.total_cmp(&b.invoked_s));
        all
    }
}
