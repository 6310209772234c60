//! How a drill runs.

use std::path::Path;

use tribunal_language::Seeds;
use tribunal_world::run::World;

/// The stops that fail a drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[expect(missing_docs, reason = "clap would print a line for each variant in the help")]
pub enum Stops {
    Risk,
    Any,
}

/// How a drill runs.
pub struct Options<'o> {
    /// The world of the rows.
    pub world: &'o dyn World,
    /// Its name, as `--world` takes it.
    pub world_name: &'o str,
    /// The seeds of each row.
    pub seeds: Seeds,
    /// The folder of the page, the scenario files and the runs.
    pub out: &'o Path,
    /// The number of runs at a time.
    pub jobs: usize,
    /// Whether remedies are searched for.
    pub tries_remedies: bool,
    /// The stops that fail the drill.
    pub fail_on_stop: Option<Stops>,
    /// Is told what the drill is doing, before each run.
    pub progress: &'o (dyn Fn(&str) + Sync),
}

impl<'o> Options<'o> {
    /// One run at a time on Tribunal's brokers in simulated time, with remedies.
    pub fn new(seeds: Seeds, out: &'o Path) -> Options<'o> {
        let world = &tribunal_world::KernelWorld;
        Options {
            world,
            world_name: "sim",
            seeds,
            out,
            jobs: 1,
            tries_remedies: true,
            fail_on_stop: None,
            progress: &|_| {},
        }
    }
}
