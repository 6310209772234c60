//! How the trials of a simulated hunt start their programs.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal_clusters::deterministic::ImageFolder;
use tribunal_host::lock;
use tribunal_service::diagnosis::DeliveryHarm;
use tribunal_service::terms::TrialTerms;

use super::order::TrialOrder;
use super::worker::Worker;
use crate::options::{Options, Problem};

/// The default has normal starts only.
#[derive(Default)]
pub(crate) struct Starts {
    /// The workers that wait for a trial.
    idle: Mutex<Vec<Worker>>,
    images: Option<ImageFolder>,
    has_checkpoints: AtomicBool,
    are_early: AtomicBool,
    /// Whether the user lets trials run at once, whatever files they share.
    are_parallel: bool,
    /// What each trial is told to leave out if it has another harm too.
    pub(crate) accepted: Mutex<Vec<DeliveryHarm>>,
}

impl Starts {
    /// Trials continue from checkpoints, and other starts use images.
    pub(crate) fn shared(are_parallel: bool) -> Starts {
        let images = ImageFolder::new();
        Starts {
            has_checkpoints: images.is_some().into(),
            images,
            are_early: true.into(),
            are_parallel,
            ..Starts::default()
        }
    }

    /// The same with normal starts only.
    pub(crate) fn normal(&self) -> Starts {
        Starts { accepted: lock(&self.accepted).clone().into(), ..Starts::default() }
    }

    pub(crate) fn are_early(&self) -> bool {
        self.are_early.load(Ordering::Relaxed)
    }

    pub(crate) fn has_checkpoints(&self) -> bool {
        self.has_checkpoints.load(Ordering::Relaxed)
    }

    pub(crate) fn end_early_starts(&self) {
        self.are_early.store(false, Ordering::Relaxed);
    }

    pub(crate) fn end_checkpoints(&self) {
        self.has_checkpoints.store(false, Ordering::Relaxed);
        lock(&self.idle).clear();
    }

    /// The order for a trial that starts its program in the ways that are still in use.
    pub(super) fn order(&self) -> TrialOrder {
        let shares_start = self.has_checkpoints();
        TrialOrder {
            terms: TrialTerms { accepted: lock(&self.accepted).clone(), ..TrialTerms::default() },
            images: self.images.as_ref().map(|folder| folder.path().to_owned()),
            has_early_starts: self.are_early(),
            shares_start,
            runs_beside_others: shares_start && self.are_parallel,
            ..TrialOrder::default()
        }
    }

    /// Begins a trial in a worker that waits for one, or else in a new worker.
    pub(super) fn begin(&self, options: &Options, scenario: &str, order: &TrialOrder) -> Result<Worker, Problem> {
        let idle = lock(&self.idle).pop();
        match idle.and_then(|worker| worker.begin(scenario, order).ok()) {
            Some(worker) => Ok(worker),
            None => Worker::start(options, scenario, order),
        }
    }

    pub(super) fn keep(&self, worker: Worker) {
        lock(&self.idle).push(worker);
    }
}
