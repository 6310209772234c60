//! One run of one plan: [`How`] a [`World`] is to run it, and the [`Trial`] that comes of it.

pub(crate) mod activities;
pub(crate) mod cancel;
pub(crate) mod expectations;
pub(crate) mod forecast;
pub(crate) mod hunt_scope;
pub(crate) mod load;
pub(crate) mod marks;
pub(crate) mod monitor;
pub(crate) mod result;
pub(crate) mod untested;
pub(crate) mod world;

use tribunal_common::Bug;
use tribunal_contract::Span;
use tribunal_model::Property;
use tribunal_reports::RunFolder;

pub(crate) use self::expectations::has_failure;
pub use self::expectations::{counts, judge};
pub use self::marks::{Mark, MarkClass, Marks};
pub use self::result::{AckLatency, Signature, Struck, Trial, Violation};
pub use self::untested::Untested;
pub use self::world::World;

/// How a world runs a plan. Only the bugs and the end of the run change what happens.
#[derive(Clone, Copy, Debug, Default)]
pub struct How<'a> {
    /// The bugs planted in every broker.
    pub bugs: &'a [Bug],
    /// The folder for what happened: history, observations, trace, series, operations. None writes nothing.
    pub folder: Option<&'a RunFolder>,
    /// Whether to explain violations also without a folder: [`Violation::chain`].
    pub explain: bool,
    /// Whether to give violations their signatures, and short chains, without recording the run.
    pub signatures: bool,
    /// Whether to check each step of the replicas against the abstract model of replication.
    pub refinement: bool,
    /// Whether to collect marks of behaviour: [`Trial::marks`].
    pub coverage: bool,
    /// Whether to work out key figures and findings also without a folder: [`Trial::answer`].
    pub answer: bool,
    /// Whether the run only prepares or chooses another. Its programs then print nothing and leave no files.
    pub is_probe: bool,
    /// The violation that ends the run.
    pub ends_at: EndsAt,
    /// The early end of the run, counted from the workload's zero. A run that ends early is judged by its invariants
    /// only.
    pub until: Option<Span>,
}

impl How<'_> {
    /// Whether the run keeps the few events from which it can explain its violations without a trace.
    pub(crate) fn wants_landmarks(&self) -> bool {
        self.folder.is_some() || self.explain || self.signatures
    }
}

/// The violation that ends a run. Violations that the plan expects or allows do not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EndsAt {
    /// None: the run always goes on to its end.
    #[default]
    None,
    /// The first violation.
    First,
    /// The first violation of this property, whatever else breaks before.
    Property(Property),
}
