//! The other simulators: programs in `sim/reference` that cargo builds and runs, each in a process of its own.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;

use super::BenchError;
use crate::error::{Failure, Resource};

/// A simulator with the echo workload.
#[derive(Clone, Debug)]
pub(super) struct Reference {
    /// Its name.
    pub(super) name: &'static str,
    /// The alias in `.cargo/config.toml` that builds and runs it.
    alias: &'static str,
    /// The root of the checkout.
    root: PathBuf,
}

/// The output of such a program.
#[derive(Deserialize)]
struct Report {
    messages_per_second: f64,
}

impl Reference {
    /// Builds all references.
    pub(super) fn build_all() -> Result<Vec<Reference>, BenchError> {
        let root = checkout()?;
        let reference = |(name, alias)| Reference { name, alias, root: root.clone() };
        let all = [("turmoil", "echo-turmoil"), ("madsim", "echo-madsim")].map(reference);
        for reference in &all {
            reference.run(&["1", "1"])?;
        }
        Ok(all.into())
    }

    /// Runs the echo workload. Returns messages per wall-clock second.
    pub(super) fn echo(&self, clients: u32) -> Result<f64, BenchError> {
        let said = self.run(&[&clients.to_string()])?;
        let report: Report = serde_json::from_str(said.trim()).map_err(|error| Failure::Output {
            program: self.alias.to_owned(),
            output: said.clone(),
            source: error,
        })?;
        Ok(report.messages_per_second)
    }

    fn run(&self, arguments: &[&str]) -> Result<String, BenchError> {
        let output = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
            .arg("--quiet")
            .arg(self.alias)
            .args(arguments)
            .current_dir(&self.root)
            // The variable would override the flag that madsim needs.
            .env_remove("RUSTFLAGS")
            .env_remove("CARGO_ENCODED_RUSTFLAGS")
            .stderr(Stdio::inherit())
            .output()
            .map_err(|error| Resource::Cargo(self.alias).failed(error))?;
        if !output.status.success() {
            return Err(Failure::Exited(Resource::Cargo(self.alias), output.status).into());
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// The root of the checkout.
fn checkout() -> Result<PathBuf, BenchError> {
    let here = std::env::current_dir().map_err(|error| Resource::CurrentFolder.failed(error))?;
    let found = here.ancestors().find(|folder| folder.join("sim/reference/echo.rs").is_file());
    found.map(Path::to_owned).ok_or(BenchError::Failed(Failure::NoReferences))
}
