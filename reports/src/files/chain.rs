//! The chain of steps that led to a violation, as verdicts and the records of hunts store it.

use serde::{Deserialize, Serialize};

/// A step of the chain that led to a violation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChainStep {
    /// The number of the event in the trace ([`tribunal_sim::trace::TraceEvent::seq`]). A long run keeps few events, and gives
    /// the number of the nearest one that it has kept.
    pub event: u64,
    /// Simulated seconds since the workload's zero.
    pub time_s: f64,
    /// The name of the node: `b1`, or `network` for a fault of no node.
    pub node: String,
    /// The kind of the step in one word: `elected`, `power-lost`, `truncated`.
    pub kind: String,
    /// The step as a predicate to the node's name: `becomes leader with log end offset 515`.
    pub text: String,
    /// Whether the previous step of the chain is known to happen before this one. That is looked up only for the first
    /// violations of each property, and only in a recorded trace.
    pub follows: bool,
}

impl ChainStep {
    /// The words before the offset in the step of a leader that commits records.
    pub const RAISES_HIGH_WATERMARK: &str = "raises the high watermark to";

    /// Whether a leader commits records in this step.
    pub(crate) fn raises_high_watermark(&self) -> bool {
        self.text.starts_with(ChainStep::RAISES_HIGH_WATERMARK)
    }

    /// The step with its node as the subject.
    pub fn sentence(&self) -> String {
        format!("{} {}", self.node, self.text)
    }
}
