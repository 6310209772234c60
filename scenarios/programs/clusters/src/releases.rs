//! Asks package managers for the releases of a client library. Those of the Java client are also those of Kafka.

use std::process::Command;

use tribunal_contract::SortedSet;
use tribunal_hosts::cache;
use tribunal_hosts::cache::Maven;
use tribunal_hosts::excerpt::quoted;
use tribunal_language::Library;

use crate::drivers::install::package;

/// The three numbers of a final release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version([u32; 3]);

impl std::str::FromStr for Version {
    type Err = String;

    fn from_str(text: &str) -> Result<Version, String> {
        let numbers = Option::<Vec<u32>>::from_iter(
            text.strip_prefix('v').unwrap_or(text).split('.').map(|part| part.parse().ok()),
        );
        numbers
            .and_then(|all| all.try_into().ok())
            .map(Version)
            .ok_or_else(|| format!("{text:.40?} is no release: write three numbers, such as 4.1.1"))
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
    pub fn published(library: Library) -> Result<SortedSet<Version>, String> {
        let ((scratch, _watchdog), name) = (tribunal_hosts::process::scratch()?, package(library));
        let ask = |program: &str, words: &[&str]| {
            let output = Command::new(program)
                .args(words)
                .current_dir(scratch.path())
                .output()
                .map_err(|error| format!("{program} cannot be run ({error})"))?;
            match output.status.success() {
                true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
                false => Err(format!("{program} has failed:{}", quoted(&String::from_utf8_lossy(&output.stderr)))),
            }
        };
        let said = match library {
            Library::Aiokafka | Library::Librdkafka => ask("python3", &["-m", "pip", "index", "versions", name])?,
            Library::FranzGo | Library::Sarama => ask("go", &["list", "-m", "-versions", name])?,
            Library::Java => {
                let maven = Maven::new(&[["org.apache.kafka", name, "RELEASE"]], scratch.path())?;
                let ran = cache::run(maven.command(scratch.path()), scratch.path())
                    .map_err(|error| format!("Maven cannot be run ({error})"))?;
                ran.map_err(|why| format!("Maven has failed:{why}"))?;
                maven.metadata(name).unwrap_or_default()
            }
            Library::Kafkajs => ask("npm", &["view", name, "versions", "--json"])?,
        };
        let words = said.split(|one: char| !one.is_ascii_alphanumeric() && !".-+".contains(one));
        Some(SortedSet::from_iter(words.filter_map(|word| word.parse().ok())))
            .filter(|all| !all.is_empty())
            .ok_or(format!("the registry lists no release of {name}"))
    }
}
