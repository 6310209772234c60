//! Marks of behaviour. A hunt compares them to find out whether a run showed anything new.

use std::collections::BTreeSet;
use std::fmt;

/// A mark of behaviour. Equal behaviour has equal marks on every machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mark {
    /// The subject of the mark.
    pub class: MarkClass,
    /// A stable hash of what was observed.
    pub hash: u64,
}

/// The classes of marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MarkClass {
    /// A fault and the state of its target.
    Fault,
    /// An observation and its count in the run, at the first, second, fourth, eighth … occurrence.
    Observation,
    /// A change of the state of a partition, a quorum member or a broker.
    Transition,
}

/// The marks of a run.
pub type Marks = BTreeSet<Mark>;

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let class = match self.class {
            MarkClass::Fault => "fault",
            MarkClass::Observation => "observation",
            MarkClass::Transition => "transition",
        };
        write!(f, "{class}:{:016x}", self.hash)
    }
}
