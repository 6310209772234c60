//! `--world`: the simulator in which plans run.

use std::collections::BTreeMap;

use clap::{Args, ValueEnum};
use tribunal_language::command::CommandLine;
use tribunal_world::hosted::{WORLD_FILE, unsupported};
use tribunal_world::run::{RunRequest, World};

use super::args::Command;
use super::select::Wrong;

/// The seeds of a scenario whose plans are inspected before the first run. A later one is refused when its turn comes.
const INSPECTED: usize = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum WorldName {
    /// Tribunal's own simulator
    Sim,
    /// turmoil's clock and TCP
    Turmoil,
    /// madsim's clock and TCP; needs `cargo madsim`
    Madsim,
}

impl WorldName {
    pub(super) fn text(self) -> &'static str {
        match self {
            WorldName::Sim => "sim",
            WorldName::Turmoil => "turmoil",
            WorldName::Madsim => "madsim",
        }
    }
}

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct WorldArgs {
    /// The simulator to run in [default: that of a run's folder, or else sim]
    #[arg(long, value_enum, help_heading = "Running")]
    world: Option<WorldName>,
}

/// The worlds of this build.
#[derive(Clone, Copy)]
pub(super) struct Worlds<'w> {
    pub(super) sim: Option<&'w dyn World>,
    pub(super) madsim: Option<&'w dyn World>,
}

impl<'w> Worlds<'w> {
    pub(super) fn get(self, name: WorldName) -> Option<&'w dyn World> {
        match name {
            WorldName::Sim => self.sim,
            #[cfg(feature = "turmoil")]
            WorldName::Turmoil => Some(&tribunal_turmoil::Turmoil),
            #[cfg(not(feature = "turmoil"))]
            WorldName::Turmoil => None,
            WorldName::Madsim => self.madsim,
        }
    }

    pub(super) fn all(self) -> Vec<(&'static str, &'w dyn World)> {
        WorldName::value_variants().iter().filter_map(|&name| Some((name.text(), self.get(name)?))).collect()
    }

    /// The world of a command. Printed commands name it from here on.
    pub(super) fn choose(self, command: &Command) -> Result<WorldName, String> {
        let (args, folder) = match command {
            Command::Run(args) => (args.world, None),
            Command::Sweep(args) => (args.world, None),
            Command::Replay(args) => (args.world, Some(&args.what)),
            Command::Shrink(args) => (args.world, Some(&args.what)),
            Command::Hunt(_) | Command::Demo(_) if self.madsim.is_some() => {
                return Err("hunts run only in Tribunal's own simulator: use `tribunal`".to_owned());
            }
            _ => return Ok(WorldName::Sim),
        };
        let stored = folder.filter(|folder| folder.is_dir()).map(|folder| {
            let Ok(text) = std::fs::read_to_string(folder.join(WORLD_FILE)) else { return Ok(WorldName::Sim) };
            WorldName::from_str(text.trim(), true)
                .map_err(|_| format!("{} is a run of {:.40}: run that again with its seed", folder.display(), text))
        });
        let default = if self.madsim.is_some() { WorldName::Madsim } else { WorldName::Sim };
        let name = args.world.or(stored.transpose()?).unwrap_or(default);
        match (name, self.get(name)) {
            (WorldName::Sim, _) => {}
            (WorldName::Turmoil, Some(_)) => CommandLine::set_world("tribunal", " --world turmoil"),
            (WorldName::Madsim, Some(_)) => CommandLine::set_world("cargo madsim", ""),
            (WorldName::Turmoil, None) => return Err("this build lacks the feature `turmoil`".to_owned()),
            (WorldName::Madsim, None) => {
                return Err("madsim needs its own build: in a checkout, type `cargo madsim` for `tribunal`".to_owned());
            }
        }
        Ok(name)
    }
}

/// Refuses a scenario that the world cannot run. With `skip`, leaves such scenarios out and says how many.
pub(super) fn supported(world: WorldName, mut requests: Vec<RunRequest>, skip: bool) -> Result<Vec<RunRequest>, Wrong> {
    if world == WorldName::Sim {
        return Ok(requests);
    }
    let refusal = |runs: &[RunRequest]| {
        let error = runs.iter().take(INSPECTED).find_map(|run| unsupported(world.text(), &run.subject.plan()))?;
        Some((runs[0].subject.path().to_owned(), error))
    };
    let files = requests.chunk_by(|a, b| a.subject.path() == b.subject.path());
    let mut refused: BTreeMap<_, _> = files.filter_map(refusal).collect();
    if skip {
        requests.retain(|run| !refused.contains_key(run.subject.path()));
        eprintln!("note: {} built-in files need faults that {} lacks, and are left out", refused.len(), world.text());
    } else if let Some((_, error)) = refused.pop_first() {
        return Err(Wrong::Record(error));
    }
    Ok(requests)
}
