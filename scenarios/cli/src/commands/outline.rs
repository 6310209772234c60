//! What the files on a command line say about their world, their time and their programs.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;

use clap::ArgMatches;
use tribunal_clusters::processes::Brokers;
use tribunal_language::plan::is_plan;
use tribunal_language::{Plan, Scenario, Source, is_world_name};
use tribunal_service::scenario::LiveScenario;
use tribunal_world::capabilities::Capabilities;

use super::{clients, select};

const CAN_SIMULATE_PROGRAMS: bool = cfg!(all(target_os = "linux", target_arch = "x86_64"));

/// A file, read only as TOML. The command reports what is wrong with it.
pub(super) struct Outline {
    source: Source,
    table: toml::Table,
}

impl Outline {
    pub(super) fn of(source: Source) -> Outline {
        Outline { table: source.text().parse().unwrap_or_default(), source }
    }

    pub(super) fn name(&self) -> &str {
        self.source.name()
    }

    pub(super) fn is_plan(&self) -> bool {
        is_plan(&self.source)
    }

    pub(super) fn has_library(&self) -> bool {
        !clients::drivers_of(&self.table).is_empty()
    }

    pub(super) fn states(&self, key: &str) -> Option<&str> {
        self.table.get(key)?.as_str().filter(|value| key != "world" || is_world_name(value))
    }

    fn has(&self, tables: &str, key: &str) -> bool {
        let all = self
            .table
            .get(tables)
            .map_or(&[][..], |value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
        all.iter().any(|table| table.get(key).is_some())
    }

    pub(super) fn has_programs(&self) -> bool {
        self.has("app", "name") || self.has("serve", "command")
    }

    /// Whether it is written for `serve`, which may get its command from the command line.
    pub(super) fn has_tables_of_programs(&self) -> bool {
        ["app", "delivery", "image", "registry_outage", "schema", "serve"]
            .iter()
            .any(|key| self.table.contains_key(*key))
    }

    /// Whether it leaves the clients to its command, such as `serve` or `drill`.
    pub(super) fn has_no_clients(&self) -> bool {
        !self.table.is_empty() && !self.table.contains_key("workload") && !self.has_programs() && !is_plan(&self.source)
    }

    /// What its brokers can do in real time.
    pub(super) fn real_brokers(&self) -> Capabilities {
        self.states("world")
            .and_then(|name| Brokers::named(name, &[""; 0]).ok()?)
            .map_or(Capabilities::IN_PROCESS, |brokers| brokers.capabilities())
    }

    /// Whether a program can fail in it. Random faults ask for a search of the file's own faults instead.
    pub(super) fn is_hunted_as_program(&self) -> bool {
        let can_fail = self.has("serve", "command")
            || self.has("app", "verify")
            || self.has_programs() && self.table.contains_key("delivery");
        can_fail && !self.has("fault", "random")
    }

    /// Whether it has something that `serve` can do with these brokers only in simulated time.
    pub(super) fn is_refused_by_serve(&self, real: Capabilities) -> bool {
        let mistakes = |can| LiveScenario::read_for(self.source.clone(), can).err().map_or(0, |all| all.0.len());
        mistakes(real) > mistakes(Capabilities::ANY_DETERMINISTIC)
    }

    /// The same for `run`.
    pub(super) fn is_refused_by_run(&self, real: Capabilities) -> bool {
        let first = Scenario::parse(self.source.clone().for_simulated_processes())
            .map(|scenario| Plan::generate(&scenario, scenario.seeds.start));
        let refused =
            |can: Capabilities| first.as_ref().ok().and_then(|plan| can.admit(plan).err()).unwrap_or_default();
        let in_any_case = refused(Capabilities::SIMULATED_PROCESSES);
        refused(real).iter().any(|one| in_any_case.iter().all(|other| other.what != one.what))
    }
}

/// What the user has typed for an argument. The command need not have it.
pub(super) fn values(given: &ArgMatches, id: &str) -> Vec<OsString> {
    let is_typed = given.try_contains_id(id).is_ok_and(|has| has)
        && given.value_source(id) == Some(clap::parser::ValueSource::CommandLine);
    is_typed.then(|| given.get_raw(id)).flatten().into_iter().flatten().map(Into::into).collect()
}

/// The scenario and plan files that a parsed command names.
pub(super) fn files_of(given: &ArgMatches) -> Vec<Outline> {
    let ids = ["configurations", "file", "paths", "runs", "scenario", "what"];
    outlines_of(ids.into_iter().flat_map(|id| values(given, id)).map(PathBuf::from))
}

/// The files at these paths, and those in these folders.
pub(super) fn outlines_of(paths: impl IntoIterator<Item = PathBuf>) -> Vec<Outline> {
    // A pipe can be read only once, and a run's folder from elsewhere must not choose a command.
    let is_own = |path: &PathBuf| {
        path.is_file() && !path.ends_with("plan.toml") || path.is_dir() && !path.join("plan.toml").exists()
    };
    let sources = paths.into_iter().filter(is_own).flat_map(|path| select::files(&[path]).unwrap_or_default());
    sources.map(Outline::of).collect()
}

/// The value of a key on which the files agree. `default` is what a scenario without the key means.
pub(super) fn agreed<'f>(
    files: &'f [Outline],
    key: &'static str,
    default: &'f str,
) -> Result<Option<&'f str>, Disagreement> {
    let Some(stated) = files.iter().find_map(|file| file.states(key)) else { return Ok(None) };
    let scenarios = files.iter().filter(|file| !is_plan(&file.source));
    let by_value = BTreeMap::from_iter(scenarios.map(|file| (file.states(key).unwrap_or(default), file.source.name())));
    match Vec::from_iter(by_value)[..] {
        [(one, first), (other, second), ..] => Err(Disagreement {
            key,
            files: [first.to_owned(), second.to_owned()],
            values: [one.to_owned(), other.to_owned()],
        }),
        _ => Ok(Some(stated)),
    }
}

/// Whether programs run in real time, given the `time` of their files and no `--deterministic`.
pub(super) fn is_real(time: Option<&str>) -> bool {
    time.map_or(!CAN_SIMULATE_PROGRAMS, |time| time == "real")
}

/// Two files of one command give different values to a key that holds for the whole command.
#[derive(Debug)]
pub(super) struct Disagreement {
    key: &'static str,
    files: [String; 2],
    values: [String; 2],
}

impl fmt::Display for Disagreement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Disagreement { key, files: [first, second], values: [one, other] } = self;
        write!(f, "{first} has {key} = {one:?}, and {second} has {other:?}: run them in separate commands")
    }
}
