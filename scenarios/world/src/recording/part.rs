//! A part of a long run's record, which has left the kernel and is on its way into the folder.

use std::sync::Arc;

use tribunal_common::Obs;
use tribunal_contract::{NodeId, Time};
use tribunal_model::Names;
use tribunal_reports::ReportError;
use tribunal_sim::trace::Trace;

use crate::recording::brief::{Brief, Progress};
use crate::recording::series::{ReplicaChange, ReplicaId};
use crate::recording::spool::{Contents, Spool};

/// What a run has recorded since the part before.
pub(crate) struct Part {
    pub(crate) trace: Trace,
    /// All observations, or only those of groups if the folder is brief.
    pub(crate) observed: Vec<(Time, NodeId, Obs)>,
    pub(crate) changes: Vec<ReplicaChange>,
    /// The replicas so far, by their numbers.
    pub(crate) replicas: Arc<Vec<ReplicaId>>,
    /// The number of entries of the history so far.
    pub(crate) history_length: u64,
    /// Empty unless the folder is brief.
    pub(crate) progress: Progress,
    pub(crate) names: Names,
    pub(crate) zero: Time,
}

/// What becomes of the parts of a long run.
pub(crate) enum Destination {
    /// They go into the large files.
    AllFiles(Box<Spool>),
    /// Only their sums are kept.
    Brief(Box<Brief>),
}

impl Destination {
    /// Takes the next part.
    pub(crate) fn add(self, part: Part) -> Result<Destination, ReportError> {
        match self {
            Destination::AllFiles(mut spool) => {
                let contents = Contents {
                    trace: Some(&part.trace),
                    observed: &part.observed,
                    inferred: &[],
                    changes: &part.changes,
                    replicas: &part.replicas,
                    history_length: part.history_length,
                    may_compress: true,
                };
                *spool = spool.add(contents, &part.names, part.zero)?;
                Ok(Destination::AllFiles(spool))
            }
            Destination::Brief(mut brief) => {
                let Part { trace, observed, changes, replicas, progress, names, .. } = part;
                brief.note_times(&progress);
                brief.add_groups(&observed, &trace, &names)?;
                brief.add_replicas(&changes, &replicas, &names);
                brief.add_operations(&progress, &names);
                brief.add_trace(trace);
                Ok(Destination::Brief(brief))
            }
        }
    }
}
