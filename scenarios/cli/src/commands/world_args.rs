//! The flags that choose a world.

use std::fmt;
use std::path::PathBuf;

use clap::Args;

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct WorldArgs {
    /// Whose brokers run, such as kafka:4.1.1. Tribunal's brokers: sim, turmoil or madsim in simulated time, or processes. Apache Kafka: kafka:VERSION, or
    /// kafka:OLD..NEW for an upgrade. Other brokers: adapter:FILE [default: that of a run's folder, or else sim]
    #[arg(long, help_heading = "World")]
    pub(super) world: Option<String>,
    /// An unpacked release of Apache Kafka, in place of a download; may be given twice for an upgrade
    #[arg(long, value_name = "DIR", help_heading = "World")]
    pub(super) kafka_home: Vec<PathBuf>,
    /// Run your programs and Kafka in simulated time, so that a seed repeats. It also applies to client libraries and to --world
    /// processes. A scenario that states or needs simulated time implies it. Needs Linux on x86-64
    #[arg(long, help_heading = "World")]
    pub(super) deterministic: bool,
}

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct RepeatArgs {
    /// In real time, run a failing scenario this many more times to count how often it fails [default: 2]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(..=100), help_heading = "World")]
    pub(super) repeats: Option<u32>,
}

impl WorldArgs {
    /// Whether any of these flags is given.
    pub(super) fn is_given(&self) -> bool {
        !self.flags().is_empty()
    }

    /// The `--repeats` of a command that runs a failing scenario only once.
    pub(super) fn no_repeats(&self) -> Option<u32> {
        (!self.deterministic && self.world.as_deref().is_some_and(|name| !SIMULATORS.contains(&name))).then_some(0)
    }

    /// The flags that select this world in another process.
    pub(super) fn flags(&self) -> Vec<String> {
        let homes = self.kafka_home.iter().map(|home| ["--kafka-home".to_owned(), home.display().to_string()]);
        let flags = self.world.iter().map(|name| ["--world".to_owned(), name.clone()]).chain(homes).flatten();
        flags.chain(self.deterministic.then(|| DETERMINISTIC.to_owned())).collect()
    }
}

/// The flag for simulated time.
pub(super) const DETERMINISTIC: &str = "--deterministic";

/// The name of the default world.
pub(super) const SIM: &str = "sim";

/// The worlds that run our brokers in this process, in simulated time.
pub(super) const SIMULATORS: [&str; 3] = [SIM, "turmoil", "madsim"];

/// A flag that the chosen world cannot follow.
#[derive(Debug)]
pub(super) enum UnfitFlag {
    Deterministic { flag: &'static str },
    World { flag: &'static str, world: String },
}

impl fmt::Display for UnfitFlag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Deterministic { flag } => write!(f, "{flag} does not work with {DETERMINISTIC}: leave one out"),
            Self::World { flag, world } => write!(f, "{flag} does not work with --world {world}: leave one out"),
        }
    }
}

impl std::error::Error for UnfitFlag {}

impl UnfitFlag {
    /// Refuses the first of these flags that is given, because of `--world`.
    pub(super) fn refuse_with_world(flags: &[(&'static str, bool)], world: &str) -> Result<(), UnfitFlag> {
        first_given(flags).map_or(Ok(()), |flag| Err(UnfitFlag::World { flag, world: world.to_owned() }))
    }

    /// Refuses the first of these flags that is given, because of `--deterministic`.
    pub(super) fn refuse_with_deterministic(flags: &[(&'static str, bool)]) -> Result<(), UnfitFlag> {
        first_given(flags).map_or(Ok(()), |flag| Err(UnfitFlag::Deterministic { flag }))
    }
}

/// The first flag that is given. Each entry has a flag, and whether it is given.
pub(super) fn first_given(flags: &[(&'static str, bool)]) -> Option<&'static str> {
    flags.iter().find(|(_, is_given)| *is_given).map(|(flag, _)| *flag)
}
