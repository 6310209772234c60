//! What the checks of a run have found.

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_model::{LostRecords, Measured, Property, Violation, Waits};
use tribunal_reports::causal::ChainStep;

/// The kind of a step in a causal chain at which a file is lost. Neither the trace nor an observation has such a step.
pub const LOST_FILE: &str = "lost-file";
/// The kind of a step in a causal chain at which a request is refused. Neither the trace nor an observation has such a step.
pub const REFUSED: &str = "refused";

/// A violation that fails the run, with what the trace knows about it.
#[derive(Clone, Copy, Debug)]
pub struct Failure<'r> {
    /// The violation as its check has reported it.
    pub violation: &'r Violation,
    /// The violation in a sentence, as the verdict has it.
    pub detail: &'r str,
    /// The causal chain. It is empty unless the run was recorded.
    pub chain: &'r [ChainStep],
    /// The trace event at which the violation was found, if there is one.
    pub event: Option<u64>,
}

/// The figures of a run that findings quote.
#[derive(Default)]
pub struct Measures {
    /// The number of acknowledged records.
    pub acknowledged: u64,
    /// The number of records that retention has deleted too early, by partition where that is known.
    pub deleted_early: SortedMap<Option<TopicIdPartition>, u64>,
    /// The acknowledged records that each partition lacks.
    pub losses: SortedMap<TopicIdPartition, LostRecords>,
    /// The longest waits of clients. `None` if the run has not measured them.
    pub waits: Option<Waits>,
    /// The missed objectives.
    pub missed: Vec<Measured>,
    /// How often each property was violated in each partition.
    pub cases: SortedMap<(Property, Option<TopicIdPartition>), u64>,
}
