//! Version numbers.

use std::fmt;

use clap::Args;
use tribunal_language::{Release, ReleaseChange};

/// The versions that the user gives, because the files may not show them.
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct Versions {
    /// The version of Bitnami's Kafka chart, as `helm list` shows it [default: what the keys of the values imply]
    #[arg(long, value_name = "VERSION", value_parser = parse_chart, requires = "from", help_heading = "Import")]
    pub(crate) chart_version: Option<Version>,
    /// The version of Strimzi's operator, such as 0.48.0 [default: what the Kafka resource implies]
    #[arg(long, value_name = "VERSION", value_parser = parse_strimzi, requires = "from", help_heading = "Import")]
    pub(crate) strimzi_version: Option<Version>,
}

/// Both parsers refuse Kafka's release, which is easily mistaken for the tool's.
fn parse_chart(text: &str) -> Result<Version, &'static str> {
    let version = Version::parse(text.trim_start_matches("kafka-")).filter(|version| version.major > 4);
    version.ok_or("give the chart's version, such as 32.4.3, and not Kafka's; `helm list` shows it under CHART")
}

fn parse_strimzi(text: &str) -> Result<Version, &'static str> {
    let version = Version::parse(text).filter(|version| version.major < 3);
    version.ok_or("give the operator's version, such as 0.48.0, and not Kafka's")
}

/// A missing part stands for the newest, as in an image's tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    pub(crate) major: u32,
    pub(crate) minor: Option<u32>,
    pub(crate) patch: Option<u32>,
}

impl Version {
    pub(crate) const fn of(major: u32, minor: u32) -> Version {
        Version { major, minor: Some(minor), patch: None }
    }

    /// The numbers that start a text such as `3.6.1-debian-11` or `3.7.x.kraft`.
    pub(crate) fn parse(text: &str) -> Option<Version> {
        let numbers = text.trim().trim_start_matches('v').split(['-', '_', '+']).next()?;
        let mut numbers = numbers.split('.').map_while(|number| number.parse().ok()).fuse();
        Some(Version { major: numbers.next()?, minor: numbers.next(), patch: numbers.next() })
    }

    /// Whether the release of Kafka with this version has a change.
    pub(crate) fn has(self, change: ReleaseChange) -> bool {
        let Release { major, minor } = change.since();
        self.is_at_least(major, minor)
    }

    pub(crate) fn is_at_least(self, major: u32, minor: u32) -> bool {
        (self.major, self.minor.unwrap_or(u32::MAX)) >= (major, minor)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.major)?;
        [self.minor, self.patch].iter().flatten().try_for_each(|number| write!(f, ".{number}"))
    }
}
