//! What surrounds one run of a program: a fresh folder, `setup` and `teardown`. Trials and their replays get the same.

use std::collections::BTreeMap;
use std::time::Duration;

use tempfile::TempDir;
use tribunal_hosts::process::{ScratchError, Watchdog, scratch};
use tribunal_hosts::secrets::missing_secret;
use tribunal_hosts::{Environment, command};
use tribunal_language::Live;

use crate::commands::{CommandError, FIXED, Finished, Prints, run};

/// The time that `setup` and `teardown` each have.
const ENDS_WITHIN: Duration = Duration::from_secs(300);

/// Why a run cannot be set up or torn down.
#[derive(Debug, thiserror::Error)]
pub enum FixtureError {
    /// The environment lacks the secret with this name.
    #[error("the scenario uses ${{secret:{0}}}; set the environment variable {0}")]
    MissingSecret(String),
    /// The programs get no temporary folder.
    #[error(transparent)]
    Scratch(#[from] ScratchError),
    /// The `setup` or `teardown` command has failed.
    #[error(transparent)]
    Command(#[from] CommandError),
}

/// The surroundings of one run. Dropping it removes the folder.
pub struct Fixture {
    live: Live,
    /// Keeps alive what `setup` has started in the background.
    set_up: Option<Finished>,
    folder: Option<(TempDir, Watchdog)>,
}

impl Fixture {
    /// # Errors
    /// If a secret that the scenario names is not set, or the folder cannot be made.
    pub fn new(live: Live) -> Result<Fixture, FixtureError> {
        if let Some(name) = missing_secret(&live) {
            return Err(FixtureError::MissingSecret(name.to_string()));
        }
        tribunal_hosts::secrets::learn_secrets(&live);
        Ok(Fixture { folder: live.supervises().then(scratch).transpose()?, set_up: None, live })
    }

    /// `TMPDIR`, if the run has a folder.
    pub fn environment(&self) -> Environment {
        self.folder.iter().map(|(folder, _)| ("TMPDIR", folder.path().display().to_string())).collect()
    }

    /// The folder that programs get as `TMPDIR`. `None` if the run has no such folder.
    pub fn folder(&self) -> Option<&std::path::Path> {
        self.folder.as_ref().map(|(folder, _)| folder.path())
    }

    /// # Errors
    /// If `setup` fails.
    pub async fn set_up(&mut self) -> Result<(), FixtureError> {
        self.set_up = self.run("`setup` of [serve]", self.live.serve.setup.as_deref()).await?;
        Ok(())
    }

    /// # Errors
    /// If `teardown` fails.
    pub async fn tear_down(&self) -> Result<(), FixtureError> {
        self.run("`teardown` of [serve]", self.live.serve.teardown.as_deref()).await?;
        Ok(())
    }

    async fn run(&self, key: &str, words: Option<&[String]>) -> Result<Option<Finished>, CommandError> {
        let Some(words) = words else { return Ok(None) };
        let command = command(words, &BTreeMap::new(), &self.environment());
        run(key, command, Prints::Messages, (ENDS_WITHIN, FIXED)).await?.successful(key).map(Some)
    }
}
