//! Adds to a command line the flags that follow from its scenario files.
//!
//! Every command, and every process that it starts, then sees the same flags as if the user had typed them.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::ArgMatches;
use tribunal_clusters::processes::Brokers;
use tribunal_language::internal::{Plan, Scenario, Source, is_world_name};
use tribunal_language::plan::is_plan;
use tribunal_service::scenario::LiveScenario;
use tribunal_world::capabilities::Capabilities;

use super::output::note;
use super::worlds::{DETERMINISTIC, SIMULATORS};
use super::{clients, help, select};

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

    /// What its brokers can do in real time.
    pub(super) fn real_brokers(&self) -> Capabilities {
        self.states("world")
            .and_then(|name| Brokers::named(name, &[""; 0]).ok()?)
            .map_or(Capabilities::IN_PROCESS, |brokers| brokers.capabilities())
    }

    fn can_fail_a_program(&self) -> bool {
        self.has("serve", "command")
            || self.has("app", "verify")
            || self.has_programs() && self.table.contains_key("delivery")
    }

    /// Whether it has something that `serve` can do with these brokers only in simulated time.
    fn is_refused_by_serve(&self, real: Capabilities) -> bool {
        let mistakes = |can| LiveScenario::read_for(self.source.clone(), can).err().map_or(0, |all| all.0.len());
        mistakes(real) > mistakes(Capabilities::ANY_DETERMINISTIC)
    }

    /// The same for `run`.
    fn is_refused_by_run(&self, real: Capabilities) -> bool {
        let first = Scenario::parse(self.source.clone().for_simulated_processes())
            .map(|scenario| Plan::generate(&scenario, scenario.seeds.start));
        let refused =
            |can: Capabilities| first.as_ref().ok().and_then(|plan| can.admit(plan).err()).unwrap_or_default();
        let in_any_case = refused(Capabilities::SIMULATED_PROCESSES);
        refused(real).iter().any(|one| in_any_case.iter().all(|other| other.what != one.what))
    }
}

fn values(given: &ArgMatches, id: &str) -> Vec<OsString> {
    let is_typed = given.try_contains_id(id).is_ok_and(|has| has)
        && given.value_source(id) == Some(clap::parser::ValueSource::CommandLine);
    is_typed.then(|| given.get_raw(id)).flatten().into_iter().flatten().map(Into::into).collect()
}

fn files_of(given: &ArgMatches) -> Vec<Outline> {
    let paths = ["configurations", "file", "paths", "runs", "scenario", "what"]
        .into_iter()
        .flat_map(|id| values(given, id))
        .map(PathBuf::from);
    // A pipe can be read only once, and a run's folder from elsewhere must not choose a command.
    let is_own = |path: &PathBuf| {
        path.is_file() && !path.ends_with("plan.toml") || path.is_dir() && !path.join("plan.toml").exists()
    };
    paths.filter(is_own).flat_map(|path| select::files(&[path]).unwrap_or_default()).map(Outline::of).collect()
}

/// The value of a key on which the files agree. `default` is what a scenario without the key means.
fn agreed<'f>(files: &'f [Outline], key: &str, default: &'f str) -> Result<Option<&'f str>, String> {
    let Some(stated) = files.iter().find_map(|file| file.states(key)) else { return Ok(None) };
    let scenarios = files.iter().filter(|file| !is_plan(&file.source));
    let by_value = BTreeMap::from_iter(scenarios.map(|file| (file.states(key).unwrap_or(default), file.source.name())));
    match Vec::from_iter(by_value)[..] {
        [(one, first), (other, second), ..] => {
            Err(format!("{first} has {key} = {one:?}, and {second} has {other:?}: run them in separate commands"))
        }
        _ => Ok(Some(stated)),
    }
}

/// The command line with the flags that its files imply. One that is wrong stays wrong.
pub(super) fn complete(mut words: Vec<OsString>) -> Result<Vec<OsString>, String> {
    let parsed = help::command().ignore_errors(true).try_get_matches_from(&words).ok();
    let Some((command, given)) = parsed.as_ref().and_then(ArgMatches::subcommand) else { return Ok(words) };
    let has = |id| !values(given, id).is_empty();
    // A trial of a hunt has all of its flags.
    let files = if has("observed") { Vec::new() } else { files_of(given) };
    let note_unused = |key: &str, used: &str, why: &str| {
        for (file, value) in
            files.iter().filter_map(|file| Some((file.source.name(), file.states(key).filter(|value| *value != used)?)))
        {
            note(format!("note: {file} has {key} = {value:?}, but {why}"));
        }
    };
    if !["drill", "hunt", "replay", "run", "serve", "shrink", "sweep"].contains(&command) {
        [("time", "simulated"), ("world", "sim")]
            .iter()
            .for_each(|(key, usual)| note_unused(key, usual, &format!("`{command}` follows only its flags")));
        return Ok(words);
    }
    let mut added = Vec::new();
    let world = match values(given, "world").pop().map(|name| name.to_string_lossy().into_owned()) {
        Some(name) => {
            note_unused("world", &name, "--world decides");
            Some(name)
        }
        None => {
            agreed(&files, "world", "sim")?.map(str::to_owned).inspect(|name| added.push(format!("--world={name}")))
        }
    };
    let time = if has("deterministic") { None } else { agreed(&files, "time", "simulated")? };
    let has_programs = has("command") || files.iter().any(Outline::has_programs);
    let has_library = match values(given, "client").pop() {
        Some(name) => name != "tribunal",
        None => files.iter().any(|file| !clients::drivers_of(&file.table).is_empty()),
    };
    let brokers = world.as_ref().and_then(|name| {
        Brokers::named(name, &Vec::from_iter(values(given, "kafka_home").iter().map(PathBuf::from))).ok()?
    });
    let mut is_served = has("scenario") && command != "drill";
    let is_real = time == Some("real") || time.is_none() && !CAN_SIMULATE_PROGRAMS && !has("deterministic");
    let other_command = match (command, &files[..]) {
        // Seeds and random faults ask for a search of the file's own faults.
        ("hunt", [file])
            if has("command") || file.can_fail_a_program() && !has("seeds") && !file.has("fault", "random") =>
        {
            Some(("hunt", file))
        }
        ("run", [file]) if has_programs && is_real => Some(("serve", file)),
        _ => None,
    };
    if let Some((other, file)) = other_command.filter(|(_, file)| !is_served && !is_plan(&file.source))
        && let Some(at) = words.iter().rposition(|word| values(given, "paths") == [word.clone()])
    {
        let mut tried = words.clone();
        tried.splice(at..=at, ["--scenario".into(), Path::new(file.source.name()).into()]);
        tried[1] = other.into();
        let wrong = help::command().try_get_matches_from(&tried).err();
        if wrong.is_none_or(|wrong| wrong.kind() != clap::error::ErrorKind::ArgumentConflict) {
            (words, is_served) = (tried, true);
        }
    }
    for file in files.iter().filter(|file| command == "hunt" && !is_served && file.has_programs()) {
        let name = file.source.name();
        note(format!(
            "note: this runs {name} at many seeds, with only its own faults; `tribunal hunt --scenario {name}` adds faults"
        ));
    }
    let real = brokers.as_ref().map(Brokers::capabilities);
    let is_simulated = match time {
        _ if has("deterministic")
            || is_real
            || world.as_deref().is_some_and(|name| SIMULATORS[1..].contains(&name)) =>
        {
            false
        }
        Some(_) => has_programs || has_library || is_served || real.is_some(),
        None if is_served || has("command") => {
            has_programs && files.iter().any(|file| file.is_refused_by_serve(real.unwrap_or(Capabilities::IN_PROCESS)))
        }
        None if has_programs => true,
        None => {
            // `processes` and adapters are chosen for real time.
            let real = match &world {
                Some(name) => real.filter(|_| name.starts_with("kafka:")),
                None => has_library.then_some(Capabilities::CHILD_PROCESSES),
            };
            !has("repeats") && real.is_some_and(|real| files.iter().any(|file| file.is_refused_by_run(real)))
        }
    };
    added.extend(is_simulated.then(|| DETERMINISTIC.to_owned()));
    if is_simulated && time.is_none() && (is_served || !has_programs) {
        note("note: the scenario needs simulated time, so it runs as with --deterministic");
    } else if has("deterministic") {
        note_unused("time", "simulated", "--deterministic decides");
    } else if time == Some("real") && !is_served && brokers.is_none() {
        match world {
            Some(name) => note_unused("time", "simulated", &format!("the world {name} has only simulated time")),
            None => added.push("--world=processes".to_owned()),
        }
    } else if command == "hunt" && (is_served || has("command")) && !is_simulated && !is_real {
        note(
            "note: in real time a hunt has only faults at Kafka requests; --deterministic tries more, and its findings repeat",
        );
    }
    words.splice(2..2, added.into_iter().map(Into::into));
    Ok(words)
}
