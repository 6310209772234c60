//! Asks package managers for the releases of a client library. Those of the Java client are also those of Kafka.

use std::io;
use std::process::Command;

use tribunal_contract::SortedSet;
use tribunal_hosts::FileError;
use tribunal_hosts::cache::{self, Maven, ToolError};
use tribunal_hosts::excerpt::quoted;
use tribunal_hosts::process::ScratchError;
use tribunal_language::Library;

use crate::drivers::install::package;

/// The three numbers of a final release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version([u32; 3]);

impl std::str::FromStr for Version {
    type Err = InvalidVersion;

    fn from_str(text: &str) -> Result<Version, InvalidVersion> {
        let numbers = Option::<Vec<u32>>::from_iter(
            text.strip_prefix('v').unwrap_or(text).split('.').map(|part| part.parse().ok()),
        );
        numbers.and_then(|all| all.try_into().ok()).map(Version).ok_or_else(|| InvalidVersion(text.to_owned()))
    }
}

impl std::fmt::Display for Version {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.map(|number| number.to_string()).join("."))
    }
}

impl Version {
    /// # Errors
    /// If the package manager is missing or lists nothing.
    pub fn published(library: Library) -> Result<SortedSet<Version>, ListingError> {
        let ((scratch, _watchdog), name) = (tribunal_hosts::process::scratch()?, package(library));
        let ask = |program: &'static str, words: &[&str]| {
            let output = Command::new(program)
                .args(words)
                .current_dir(scratch.path())
                .output()
                .map_err(|error| ListingError::NotRun { program, error })?;
            match output.status.success() {
                true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
                false => Err(ListingError::Failed { program, quote: quoted(&String::from_utf8_lossy(&output.stderr)) }),
            }
        };
        let said = match library {
            Library::Aiokafka | Library::Librdkafka => ask("python3", &["-m", "pip", "index", "versions", name])?,
            Library::FranzGo | Library::Sarama => ask("go", &["list", "-m", "-versions", name])?,
            Library::Java => {
                let maven = Maven::new(&[["org.apache.kafka", name, "RELEASE"]], scratch.path())?;
                cache::run(maven.command(scratch.path()), scratch.path()).map_err(|error| match error {
                    ToolError::NotStarted(error) => ListingError::NotRun { program: "Maven", error },
                    ToolError::Failed { quote } => ListingError::Failed { program: "Maven", quote },
                })?;
                maven.metadata(name).unwrap_or_default()
            }
            Library::Kafkajs => ask("npm", &["view", name, "versions", "--json"])?,
        };
        let words = said.split(|one: char| !one.is_ascii_alphanumeric() && !".-+".contains(one));
        Some(SortedSet::from_iter(words.filter_map(|word| word.parse().ok())))
            .filter(|all| !all.is_empty())
            .ok_or(ListingError::NoRelease { package: name })
    }
}

/// A text that is no [`Version`].
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("{0:.40?} is no release: write three numbers, such as 4.1.1")]
pub struct InvalidVersion(String);

/// Why the releases of a library are unknown.
#[derive(Debug, thiserror::Error)]
pub enum ListingError {
    /// The package manager is missing.
    #[error("{program} cannot be run ({error})")]
    NotRun {
        /// The name or path of the executable.
        program: &'static str,
        /// The underlying error.
        error: io::Error,
    },
    /// The package manager has ended with an error.
    #[error("{program} has failed:{quote}")]
    Failed {
        /// The name or path of the executable.
        program: &'static str,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// Its answer has no version.
    #[error("the registry lists no release of {package}")]
    NoRelease {
        /// The name of its package.
        package: &'static str,
    },
    /// It gets no folder to work in.
    #[error(transparent)]
    Scratch(#[from] ScratchError),
    /// Maven's project file cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
}
