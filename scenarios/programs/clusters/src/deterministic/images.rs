//! The images of programs' starts that the runs of one command share.

use std::io::Write;
use std::path::Path;

use tempfile::TempDir;
use tribunal_hosts::process::{Watchdog, scratch};
use tribunal_process::NO_IMAGES;

/// Images hold the memory of programs, with their secrets. So only this user can read them, and they end with the command.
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

/// The standard output of a trial is a file of its own.
pub(super) fn discard_output_of_trial() {
    let mut output = std::io::stdout();
    _ = output.flush();
    _ = rustix::fs::ftruncate(&output, 0).and_then(|()| rustix::fs::seek(&output, rustix::fs::SeekFrom::Start(0)));
}
