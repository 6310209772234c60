//! The single operations that a page draws. Where they are too many, the slowest of each outcome are kept.

use serde::{Deserialize, Serialize};
use tribunal_contract::StableSort;

use super::Frame;
use crate::figures::bins::{Binned, Bins};
use crate::figures::lists::grown;
use crate::figures::operations::{Kind, Operation, Outcome};

/// The approximate largest number of operations that [`Longest`] keeps.
const MOST_OPERATIONS: usize = 9_000;
/// The number of operations that are kept for each client, kind, outcome and slice, once there are too many.
const OPERATIONS_OF_A_SLICE: usize = 3;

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

    /// The number of operations that were added.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// The kept operations, by their beginnings.
    pub(crate) fn kept(&self) -> Vec<Operation> {
        let longest = self.by_client.iter().flatten().flat_map(|layer| layer.slices.values().flatten());
        let mut all = Vec::from_iter(self.all.iter().chain(longest).copied());
        all.stable_sort_by(|a, b| a.invoked_s.total_cmp(&b.invoked_s));
        all
    }
}
