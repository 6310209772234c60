//! How the trials of a simulated hunt start their programs.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal_clusters::deterministic::ImageFolder;
use tribunal_host::lock;

use crate::Hunter;

/// The default has normal starts only.
#[derive(Default)]
pub(crate) struct Starts {
    images: Option<ImageFolder>,
    are_early: AtomicBool,
}

impl Starts {
    pub(crate) fn from_images() -> Starts {
        Starts { images: ImageFolder::new(), are_early: true.into() }
    }

    /// A trial that may become a finding restarts its apps as the saved file will.
    pub(crate) fn add_flags(&self, serve: &mut Command, may_become_finding: bool) {
        if let Some(folder) = &self.images {
            serve.arg("--images").arg(folder.path());
        }
        if !may_become_finding && self.are_early.load(Ordering::Relaxed) {
            serve.arg("--early-starts");
        }
    }
}

impl Hunter<'_> {
    /// A trial with an early start has failed, and its faults pass with normal starts.
    pub(crate) fn end_early_starts(&self, failure: &str) {
        self.starts.are_early.store(false, Ordering::Relaxed);
        lock(self.state).warn(format!(
            "a trial failed only with restarts from an image, after which an app's wall clock jumps forward; later trials restarted \
             normally, which is slower. The failure was: {failure}"
        ));
    }
}
