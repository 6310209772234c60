//! `tribunal demo`: a demonstration that needs no setup.

mod lost_records;
mod planted;

use std::num::NonZeroUsize;
use std::path::Path;

use clap::Args;
use tribunal_language::parse_seed;
use tribunal_world::run::World;

use super::Exit;
use super::args::{DEFAULT_OUT, HUMAN, parse_count};
use super::wrong::say_error;

#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// Instead, plant a historical Kafka bug, then find, shrink, replay and explain the failure
    #[arg(long, help_heading = "Selection")]
    planted_bug: bool,
    /// The seed; with --planted-bug, the first seed of the hunt
    #[arg(long, value_name = "S", value_parser = parse_seed, default_value = "0", help_heading = "Selection")]
    seed: u64,
    /// Number of the hunt's runs at a time; implies --planted-bug [default: 1]
    #[arg(short, long, value_name = "N", value_parser = parse_count, help_heading = "Running")]
    jobs: Option<NonZeroUsize>,
}

pub(super) fn demo(args: &DemoArgs, world: &dyn World) -> Exit {
    let out = Path::new(DEFAULT_OUT).join("demo");
    let shown = if args.planted_bug || args.jobs.is_some() {
        planted::show(args.seed, args.jobs, world, out)
    } else {
        lost_records::show(args.seed, world, &out)
    };
    shown.unwrap_or_else(|error| {
        say_error(error, HUMAN);
        Exit::Failed
    })
}
