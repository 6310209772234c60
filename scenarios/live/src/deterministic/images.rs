//! The images of programs' starts that the runs of one command share.

use std::io::Write;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use tribunal_process::NO_IMAGES;

use super::DeterministicWorld;
use crate::process::{Watchdog, scratch};

/// Images hold the memory of programs, with their secrets. So only this user can read them, and they end with the command.
#[doc(hidden)]
pub struct ImageFolder((TempDir, Watchdog));

impl ImageFolder {
    /// `None` if the user has turned images off, or there is no place for them.
    pub fn new() -> Option<ImageFolder> {
        std::env::var_os(NO_IMAGES).is_none().then(scratch)?.ok().map(ImageFolder)
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        self.0.0.path()
    }
}

impl DeterministicWorld {
    /// Lets the runs without a folder keep images there, and restart slow apps early.
    pub fn start_from(&self, images: Option<PathBuf>, has_early_starts: bool) {
        self.starts.get_or_init(|| (images, has_early_starts));
    }
}

/// The standard output of a trial is a file of its own.
pub(super) fn discard_output_of_trial() {
    let mut output = std::io::stdout();
    _ = output.flush();
    _ = rustix::fs::ftruncate(&output, 0).and_then(|()| rustix::fs::seek(&output, rustix::fs::SeekFrom::Start(0)));
}
