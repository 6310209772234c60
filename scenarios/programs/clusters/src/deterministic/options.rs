//! What a command asks of the runs of its deterministic world.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tribunal_hosts::differences::Record;
use tribunal_language::{Client, Diagnostics, parse_seed};
use tribunal_reports::RunFolder;
use tribunal_service::terms::TrialTerms;
use tribunal_world::run::{HuntScope, World};

/// Adds the single faults of a library to the scope of its hunt.
pub type AddSingleFaults = fn(&mut HuntScope, &dyn World, Option<Duration>) -> Result<(), Diagnostics>;

/// The default makes plain runs that print nothing.
#[derive(Clone, Default)]
pub struct Options {
    /// The library for which a hunt draws its scenarios.
    pub client: Option<Client>,
    /// Adds the library's single faults to the scope of a hunt. `None` adds no such faults.
    pub add_single_faults: Option<AddSingleFaults>,
    /// The time after which that runs the library in no further role.
    pub survey_within: Option<Duration>,
    /// Whether further runs are made to explain a run with a folder. A search has no time for those.
    pub explains: bool,
    /// Whether the run of a saved finding is inconclusive unless all its faults happen.
    pub requires_saved_faults: bool,
    /// The folder in which runs without a folder of their own keep the images of programs' starts.
    pub images: Option<PathBuf>,
    /// Whether those runs restart slow apps early.
    pub has_early_starts: bool,
    /// Whether the trials of one thread, or the runs that explain a run, continue from a checkpoint of their program's start.
    pub shares_starts: bool,
    /// Whether a command's run without faults takes the stacks that show which code uses each client.
    pub finds_callers: bool,
    /// Whether other runs of the program may change the same files at the same time.
    pub runs_beside_others: bool,
    /// What a hunt asks of the runs, if they are its trials.
    pub terms: TrialTerms,
    /// Whether the runs are those of [`How::is_probe`](tribunal_world::run::How::is_probe).
    pub is_probe: bool,
    /// What a run with a folder shows to the user.
    pub shown: Shown,
}

/// What a run with a folder shows. The runs that check or explain it have no folder.
#[derive(Clone, Default)]
pub struct Shown {
    /// Whether the output of programs goes to the streams of this process.
    pub has_output: bool,
    /// The brokers whose log lines are printed.
    pub logs: Vec<u32>,
    /// An earlier run. The notes say where this one differs from it.
    pub replayed: Option<Arc<Replayed>>,
}

/// A stored run that another is compared with.
pub struct Replayed {
    pub(super) trace_hash: u64,
    pub(super) record: Record,
    /// The first property that it has violated.
    pub(super) violation: Option<String>,
}

impl Replayed {
    /// `None` unless the folder has a deterministic run.
    pub fn read(folder: &Path) -> Option<Arc<Replayed>> {
        let verdict = RunFolder::open(folder).and_then(|folder| folder.read_verdict()).ok()?;
        let violation = verdict.violations.first().map(|first| first.property.clone());
        Some(Arc::new(Replayed {
            trace_hash: parse_seed(&verdict.trace_hash).ok()?,
            record: Record::read(folder)?,
            violation,
        }))
    }
}
