//! The result of one run of a plan, before it is compared with what the scenario expects.

use std::collections::BTreeSet;
use std::fmt;

use tribunal_common::ObsKind;
use tribunal_contract::{NodeId, Span};
use tribunal_model::Property;
use tribunal_reports::causal::ChainStep;
use tribunal_reports::{Answer, CycleRecord, PropertyRecord, ViolationRecord};

use crate::trial::marks::Marks;
use crate::trial::untested::Untested;

/// The result of one run of a plan.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Trial {
    /// All violations, including those that the plan expects.
    pub violations: Vec<Violation>,
    /// The simulated time from the start to the end.
    pub simulated: Span,
    /// The number of operations of clients.
    pub operations: u64,
    /// The number of faults that happened.
    pub faults: u64,
    /// The number of steps of machines: the cost of the run, equal on every machine.
    pub events: u64,
    /// When each of the plan's faults began, and the nodes that it targeted.
    pub struck: Vec<Struck>,
    /// The trace hash.
    pub trace_hash: u64,
    /// The kinds of observations that occurred.
    pub reached: BTreeSet<ObsKind>,
    /// The limit that ended the run without an answer, if any.
    pub limit: Option<String>,
    /// What it has not tried of its plan. Other seeds may have.
    pub untested: Untested,
    /// Facts that break no property but are worth knowing, a sentence each.
    pub notes: Vec<String>,
    /// The marks of behaviour, if they were asked for.
    pub marks: Marks,
    /// The acknowledgement latency, if marks were asked for and records were acknowledged.
    pub acks: Option<AckLatency>,
    /// What became of each property, if marks were asked for.
    pub outcomes: Vec<PropertyRecord>,
    /// The cases that excuses have covered.
    pub excused: Vec<tribunal_reports::ExcuseRecord>,
    /// What the cluster did, if marks were asked for.
    pub activities: crate::trial::activities::Activities,
    /// The key figures and findings. They may be empty unless the run has a folder or [`How::answer`](crate::trial::How::answer) is set.
    pub answer: Answer,
}

/// A property that did not hold in a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Violation {
    /// The property.
    pub property: Property,
    /// The topic of the partition on which it was violated, if it concerns a partition.
    pub topic: Option<String>,
    /// The violation in a sentence with partitions, offsets and simulated seconds.
    pub detail: String,
    /// The cause in a line; may be empty.
    pub cause: String,
    /// The scenario line of the fault that led to it, from 1, if known.
    pub line: Option<u32>,
    /// When it was found, in nanoseconds since the workload's zero; negative in the warm-up.
    pub at: i64,
    /// The trace event at which it was found, if the run was recorded and it was found at an event.
    pub event: Option<u64>,
    /// The causal chain, step by step, if the run was recorded.
    pub chain: Vec<ChainStep>,
    /// The cycle of transactions, if the violation is one.
    pub cycle: Vec<CycleRecord>,
    /// The identity of the failure, without names and numbers.
    pub signature: Signature,
}

impl Violation {
    /// A violation found at time `at`, in a run that was not recorded.
    pub fn new(property: Property, detail: String, at: i64) -> Violation {
        Violation {
            property,
            topic: None,
            detail,
            cause: String::new(),
            line: None,
            at,
            event: None,
            chain: Vec::new(),
            cycle: Vec::new(),
            signature: Signature { property, tuple: Vec::new() },
        }
    }

    /// The name of the violated property.
    pub fn name(&self) -> &'static str {
        self.property.name()
    }

    /// The violation in the form of `verdict.json`.
    pub fn record(&self) -> ViolationRecord {
        ViolationRecord {
            property: self.name().to_owned(),
            detail: self.detail.clone(),
            cause: self.cause.clone(),
            line: self.line,
            time_s: self.at as f64 / 1e9,
            event: self.event,
            chain: self.chain.clone(),
            cycle: self.cycle.clone(),
            signature: self.signature.to_string(),
        }
    }
}

/// The common identity of failures with the same cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Signature {
    /// The property.
    pub property: Property,
    /// The last operations on the log of the node that showed the violation, without names and numbers. Empty if the
    /// run was not recorded.
    pub tuple: Vec<String>,
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.property.name())?;
        match &self.tuple[..] {
            [] => Ok(()),
            tuple => write!(f, ": {}", tuple.join(" → ")),
        }
    }
}

/// A fault that happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Struck {
    /// Its index in the plan.
    pub fault: usize,
    /// When it began, counted from the workload's zero.
    pub at: Span,
    /// The nodes that each of [`Action::targets`](tribunal_language::Action::targets) resolved to.
    pub meant: Vec<Vec<NodeId>>,
    /// Whether the fault atlas left out all of it.
    pub is_left_out: bool,
}

/// The time from a record's send to its acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AckLatency {
    /// The median.
    pub median: Span,
    /// The maximum.
    pub max: Span,
}
