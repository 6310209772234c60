//! Completes the options of a parsed command with what its scenario files imply: the world, the time, and the program to hunt.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};

use clap::{ArgMatches, Args};
use tribunal_clusters::processes::Brokers;
use tribunal_world::capabilities::Capabilities;

use super::args::LATEST_RUN;
use super::command::Command;
use super::hunt_args::HuntArgs;
use super::outline::{Disagreement, Outline, agreed, files_of, is_real, values};
use super::output::note;
use super::program_args::ProgramArgs;
use super::world_args::{SIMULATORS, WorldArgs};
use super::{real_time, select};

/// With these flags, a hunt tries the scenario's own faults at many seeds.
const OF_SEED_HUNTS: [&str; 5] = ["check_determinism", "check_refinement", "client", "never", "repeats"];

/// Names the command that takes what this one is about to refuse.
fn suggest_command(words: &[OsString], given: &ArgMatches) {
    let paths = Vec::from_iter(["files", "paths"].into_iter().flat_map(|id| values(given, id)).map(PathBuf::from));
    let is_toml = |path: &Path| tribunal_text::read(path).is_ok_and(|text| text.parse::<toml::Table>().is_ok());
    if let Some(path) = paths.iter().find(|path| select::is_of_deployment(path) && path.is_file() && !is_toml(path)) {
        let path = path.display();
        note(format!(
            "note: {path} is no scenario; `drill` and `check` take a deployment's files, and `new NAME --from` makes a scenario of them"
        ));
    } else if words[1] == "run"
        && let Some([_, first]) = words.windows(2).find(|pair| pair[0] == "--")
        && select::files(&[first.into()]).is_err()
    {
        note(
            "note: `run` takes no command; `tribunal serve -- COMMAND` runs one, and `tribunal hunt -- COMMAND` adds faults",
        );
    }
}

/// The typed arguments of a command, and its files.
struct Given<'g> {
    matches: &'g ArgMatches,
    files: Vec<Outline>,
}

/// Completes the typed arguments of `command`. `parsed` tells which of them the user has given.
///
/// # Errors
/// If flags and files contradict each other.
pub(super) fn apply(command: &mut Command, parsed: &ArgMatches, words: &[OsString]) -> Result<(), FlagError> {
    let Some((name, matches)) = parsed.subcommand() else { return Ok(()) };
    // A trial of a hunt has all of its flags.
    let is_trial = matches!(command, Command::Serve(args) if args.is_trial());
    let given = Given { matches, files: if is_trial { Vec::new() } else { files_of(matches) } };
    let takes_latest = ["export", "replay", "report", "shrink"].contains(&name);
    let names_a_run = ["run", "runs", "what"].into_iter().any(|id| given.has(id));
    if takes_latest && !names_a_run && !Path::new(LATEST_RUN).exists() {
        return Err(FlagError::NoLatestRun);
    }
    if ["compare", "hunt", "run", "sweep", "validate"].contains(&name) {
        suggest_command(words, matches);
    }
    complete(command, name, &given)
}

/// Sets the world and the time of the command with this `name` from its files, or notes that it does not follow them.
fn complete(command: &mut Command, name: &str, given: &Given<'_>) -> Result<(), FlagError> {
    // `docs/reference/key-use.md` says what each command does with `time` and `world`.
    match command {
        Command::Compare(args) => {
            let has_processes = given.files.iter().any(|file| file.has_programs() || file.has_library());
            args.world.deterministic |= has_processes && args.world.world.is_none();
        }
        Command::Drill(args) => given.complete_world(&mut args.world, false)?,
        Command::Hunt(args) => {
            args.seeds = args.seeds.or(args.seed.range);
            given.complete_hunt(args)?;
            given.complete_world(&mut args.world, args.program.scenario.is_some())?;
            given.complete_time_of_program(args)?;
            if args.program.requests_only && !args.world.deterministic {
                return Err(FlagError::RequestsOnlyInRealTime);
            }
        }
        Command::Replay(args) => given.complete_world(&mut args.world, false)?,
        Command::Run(args) => given.complete_world(&mut args.world, false)?,
        Command::Serve(args) => given.complete_world(&mut args.world, args.scenario.is_some())?,
        Command::Shrink(args) => given.complete_world(&mut args.world, false)?,
        Command::Sweep(args) => given.complete_world(&mut args.world, false)?,
        _ if name == "check" || given.has("compare") => {}
        _ => {
            for (key, usual) in [("time", "simulated"), ("world", "sim")] {
                given.note_unused(key, usual, &format!("`{name}` follows only its flags"));
            }
        }
    }
    Ok(())
}

impl Given<'_> {
    fn has(&self, id: &str) -> bool {
        !values(self.matches, id).is_empty()
    }

    fn note_unused(&self, key: &str, used: &str, why: &str) {
        for file in &self.files {
            if let Some(value) = file.states(key).filter(|value| *value != used) {
                note(format!("note: {} has {key} = {value:?}, but {why}", file.name()));
            }
        }
    }

    /// `hunt FILE` means `hunt --scenario FILE` if a program can fail in it. Otherwise the files are run at many seeds, and the
    /// flags of a program's hunt are refused.
    fn complete_hunt(&self, args: &mut HuntArgs) -> Result<(), FlagError> {
        if args.paths.is_empty() {
            return Ok(());
        }
        let has_flag_of_seed_hunt = OF_SEED_HUNTS.into_iter().chain(["brokers", "racks"]).any(|id| self.has(id));
        if let [file] = &self.files[..]
            && args.paths.len() == 1
            && (self.has("command") || file.is_hunted_as_program())
            && !file.is_plan()
            && !has_flag_of_seed_hunt
        {
            args.program.scenario = Some(file.name().into());
            args.paths.clear();
            return Ok(());
        }
        self.refuse_program_flags()?;
        if args.partition.is_some() && !self.has("seeds") {
            return Err(FlagError::PartitionWithoutSeeds);
        }
        for file in self.files.iter().filter(|file| file.has_programs()) {
            let name = file.name();
            let flag = if file.is_hunted_as_program() { "" } else { "--scenario " };
            note(format!(
                "note: this runs {name} at many seeds, with only its own faults; `tribunal hunt {flag}{name}` adds faults"
            ));
        }
        Ok(())
    }

    /// Fails if the user has given a flag, or a command, that only the hunt of a program takes.
    fn refuse_program_flags(&self) -> Result<(), FlagError> {
        let program_flags = ProgramArgs::augment_args(clap::Command::new(""));
        let Some(given) = program_flags.get_arguments().find(|one| self.has(one.get_id().as_str())) else {
            return Ok(());
        };
        let flag = given.get_long().map_or("a command".to_owned(), |long| format!("--{long}"));
        Err(match given.get_id().as_str() {
            "brokers" | "racks" => FlagError::SetByFile { flag },
            _ => FlagError::NeedsProgram { flag },
        })
    }

    /// A hunt in a program takes simulated time, unless something else has chosen its time or needs real time.
    fn complete_time_of_program(&self, args: &mut HuntArgs) -> Result<(), FlagError> {
        if !args.program.is_given() || args.world.deterministic || args.program.real_time {
            return Ok(());
        }
        if is_real(agreed(&self.files, "time", "simulated")?) {
            return Ok(());
        }
        let other_brokers = args.world.world.as_deref().filter(|name| *name != SIMULATORS[0]);
        let obstacle = match other_brokers {
            Some(name) => Some(format!("--world {name} is simulated only with --deterministic")),
            None => args.program.why_not_simulated(),
        };
        match obstacle {
            Some(why) => real_time::announce(&why),
            None => {
                args.world.deterministic = true;
                args.program.may_take_real_time = !args.program.needs_simulated_time();
            }
        }
        Ok(())
    }

    /// A scenario `is_served` if it is the cluster for a program, as that of `--scenario` is.
    fn complete_world(&self, args: &mut WorldArgs, is_served: bool) -> Result<(), FlagError> {
        match &args.world {
            Some(name) => self.note_unused("world", name, "--world decides"),
            None => args.world = agreed(&self.files, "world", "sim")?.map(str::to_owned),
        }
        if args.deterministic {
            self.note_unused("time", "simulated", "--deterministic decides");
            return Ok(());
        }
        if self.has("real_time") {
            self.note_unused("time", "real", "--real-time decides");
            return Ok(());
        }
        let time = agreed(&self.files, "time", "simulated")?;
        let brokers = args.world.as_ref().and_then(|name| Brokers::named(name, &args.kafka_home).ok()?);
        let is_simulator = args.world.as_deref().is_some_and(|name| SIMULATORS[1..].contains(&name));
        args.deterministic = !is_real(time)
            && !is_simulator
            && self.needs_simulated_time(args, (time, brokers.as_ref().map(Brokers::capabilities)), is_served);

        if args.deterministic && time.is_none() && (is_served || !self.has_programs()) {
            note("note: the scenario needs simulated time, so it runs as with --deterministic");
        } else if time == Some("real") && !is_served && brokers.is_none() {
            match &args.world {
                Some(name) => {
                    self.note_unused("time", "simulated", &format!("the world {name} has only simulated time"))
                }
                None => args.world = Some("processes".to_owned()),
            }
        }
        Ok(())
    }

    fn has_programs(&self) -> bool {
        self.has("command") || self.files.iter().any(Outline::has_programs)
    }

    /// `real` is what the brokers of the world can do in real time, if they are processes.
    fn needs_simulated_time(
        &self,
        args: &WorldArgs,
        (time, real): (Option<&str>, Option<Capabilities>),
        is_served: bool,
    ) -> bool {
        let (files, has_programs) = (&self.files, self.has_programs());
        let has_library = match values(self.matches, "client").pop() {
            Some(name) => name != "tribunal",
            None => files.iter().any(Outline::has_library),
        };
        match time {
            Some(_) => has_programs || has_library || is_served || real.is_some(),
            None if is_served || self.has("command") => {
                has_programs
                    && files.iter().any(|file| file.is_refused_by_serve(real.unwrap_or(Capabilities::IN_PROCESS)))
            }
            None if has_programs => true,
            None => {
                // `processes` and adapters are chosen for real time.
                let real = match &args.world {
                    Some(name) => real.filter(|_| name.starts_with("kafka:")),
                    None => has_library.then_some(Capabilities::CHILD_PROCESSES),
                };
                !self.has("repeats") && real.is_some_and(|real| files.iter().any(|file| file.is_refused_by_run(real)))
            }
        }
    }
}

/// Why the flags of a command do not go with its files.
#[derive(Debug)]
pub(super) enum FlagError {
    Disagreement(Disagreement),
    NeedsProgram { flag: String },
    NoLatestRun,
    PartitionWithoutSeeds,
    RequestsOnlyInRealTime,
    SetByFile { flag: String },
}

impl fmt::Display for FlagError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disagreement(error) => write!(f, "{error}"),
            Self::NeedsProgram { flag } => {
                write!(f, "{flag} is for a hunt in your own program: give one scenario with --scenario FILE")
            }
            Self::NoLatestRun => write!(
                f,
                "no run has been made from this folder, so there is no {LATEST_RUN}: name a run's folder or a file"
            ),
            Self::PartitionWithoutSeeds => {
                write!(f, "--partition needs --seeds, so that every shard divides the same ones")
            }
            Self::RequestsOnlyInRealTime => {
                write!(f, "--requests-only needs simulated time: in real time a hunt has no other faults")
            }
            Self::SetByFile { flag } => write!(f, "{flag} cannot be used with a scenario file: set it in [cluster]"),
        }
    }
}

impl std::error::Error for FlagError {}

impl From<Disagreement> for FlagError {
    fn from(error: Disagreement) -> FlagError {
        FlagError::Disagreement(error)
    }
}
