//! How the trials of a simulated hunt start their programs.

use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal_clusters::deterministic::ImageFolder;
use tribunal_host::lock;
use tribunal_service::diagnosis::DeliveryHarm;

use super::worker::{Order, Worker};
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

    fn add_flags(&self, serve: &mut Command) {
        if let Some(folder) = &self.images {
            serve.arg("--images").arg(folder.path());
        }
        if self.has_checkpoints() {
            serve.arg("--more-trials").args(self.are_parallel.then_some("--beside-others")).stdin(Stdio::piped());
        }
    }

    pub(super) fn begin(&self, options: &Options, order: Order<'_>) -> Result<Worker, Problem> {
        let idle = lock(&self.idle).pop();
        let start = || Worker::start(options, |serve| self.add_flags(serve), order);
        idle.and_then(|worker| worker.begin(order).ok()).map_or_else(start, Ok)
    }

    pub(super) fn keep(&self, worker: Worker) {
        lock(&self.idle).push(worker);
    }
}
