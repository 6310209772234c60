//! Makes the scenario of a simulated finding independent of this shell, folder and user, and says how often it must be tried.
//!
//! Trials inherit everything, because a variable may matter only after a fault. A finding shows which ones do: it must still fail
//! without the others, and the program must still pass without faults.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use regex_lite::Regex;
use toml_edit::{Array, DocumentMut, value};
use tribunal_contract::SortedSet;
use tribunal_hunt::shrink::reduce;
use tribunal_process::inherited_variables;

use crate::options::Problem;
use crate::runner::Runner;
use crate::template::only_seed;
use crate::trial::{Course, Symptom, Trial};

/// After this time, and that of a few trials, a finding is saved as it is.
const SEARCHES_FOR: Duration = Duration::from_secs(60);
const FEW_TRIALS: u32 = 4;
/// The seeds that a finding gets in other surroundings, and those while the needed variables are searched for.
const SEEDS: u64 = 16;
const FEW_SEEDS: u64 = 2;
/// A saved finding gets so many tries for each seed that a failure has taken. Half of them move its faults, and may miss.
const TRIES_PER_SEED: u64 = 10;
/// These differ between users and machines, so a program gets them only if it fails without them.
const OF_THE_USER: [&str; 12] =
    ["CI", "HOME", "HOSTNAME", "LANG", "LOGNAME", "PATH", "PWD", "SHELL", "TERM", "TMPDIR", "TZ", "USER"];
const NOT_PORTABLE: &str =
    "a finding was saved without the list of the variables that it needs, so another shell may give it another trace";
/// A longer file is not searched for the names of variables.
const LONGEST_CODE: u64 = 64 << 20;
/// The type and the name of the note with which the executable of a Go program begins.
const GO_NOTE: &[u8] = b"\x04\0\0\0Go\0\0";

/// The keys of `[serve]` with these names.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Surroundings {
    variables: Vec<String>,
    programs: Vec<String>,
    portable: bool,
}

impl Surroundings {
    fn applied_to(&self, scenario: &str, seed: u64) -> DocumentMut {
        let mut document: DocumentMut = scenario.parse().expect("the template has written it as TOML");
        document["seeds"] = only_seed(seed);
        let serve = &mut document["serve"];
        // What the user has written stays.
        serve["variables"].or_insert(value(Array::from_iter(&self.variables)));
        serve["programs"].or_insert(value(Array::from_iter(&self.programs)));
        serve["portable"].or_insert(value(self.portable));
        document
    }
}

/// The variables that the scenario or the user's own code names. A later fix may depend on them, so those stay that are `set` now,
/// and those that a line of source reads.
fn named_in(scenario: &str, files: &[PathBuf], set: &SortedSet<String>) -> SortedSet<String> {
    let here = std::env::current_dir().unwrap_or_default();
    let read = |file: &PathBuf| {
        let is_library = file.iter().any(|part| part == "node_modules" || part == "site-packages");
        file.metadata().ok().filter(|own| !is_library && own.is_file() && own.len() <= LONGEST_CODE)?;
        let is_own = file.starts_with(&here) || file.extension().is_some_and(|ending| ending == "class");
        let bytes = (is_own || file.extension().is_none()).then(|| std::fs::read(file).ok())??;
        // A Go program is the user's own, wherever it is installed.
        let is_go = bytes.windows(GO_NOTE.len()).take(8 << 10).any(|part| part == GO_NOTE);
        (is_own || is_go).then_some(bytes)
    };
    let reads = Regex::new(r#"(?i:env\w*)(?:\.get)?[.(\[]+["']?([A-Z][A-Z0-9_]+)\b"#).expect("it is a pattern");
    let mut names = SortedSet::new();
    for bytes in files.iter().filter_map(read).chain([scenario.into()]) {
        let text = String::from_utf8_lossy(&bytes);
        let is_source = !text.contains('\0');
        // Compiled code has its strings without separators, and those of its runtime among them.
        let is_of_runtime = |name: &str| {
            name.len() < 3
                || name.starts_with("GO")
                || name.starts_with("SSL_")
                || name.to_uppercase().ends_with("_PROXY")
        };
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        if is_source {
            names.extend(words.filter(|word| set.contains(*word)).map(str::to_owned));
            let lines = text.lines().filter(|line| line.contains("env") || line.contains("ENV"));
            names.extend(lines.flat_map(|line| reads.captures_iter(line)).map(|found| found[1].to_owned()));
        } else {
            let capitals = Vec::from_iter(
                words.filter(|word| word.len() > 2 && word.bytes().filter(u8::is_ascii_uppercase).count() > 2),
            )
            .join(" ");
            names.extend(set.iter().filter(|name| !is_of_runtime(name) && capitals.contains(*name)).cloned());
        }
    }
    names.retain(|name| !OF_THE_USER.contains(&name.as_str()));
    names
}

/// The variables such as `PYTHONPATH` in whose folders a program has found files. Finding them by trials takes many starts.
fn search_paths(files: &[PathBuf], set: &SortedSet<String>) -> SortedSet<String> {
    let is_used = |name: &&String| {
        let value = std::env::var_os(name).unwrap_or_default();
        std::env::split_paths(&value).any(|entry| {
            // Java takes `folder/*` for the archives in a folder.
            let entry = if entry.ends_with("*") { entry.with_file_name("") } else { entry };
            entry.is_absolute() && files.iter().any(|file| file.starts_with(&entry))
        })
    };
    let lists = set.iter().filter(|name| name.ends_with("PATH") && !OF_THE_USER.contains(&name.as_str()));
    lists.filter(is_used).cloned().collect()
}

struct Search<'s> {
    runner: &'s Runner<'s>,
    /// Those in which the program is known to pass without faults.
    healthy: Option<&'s Surroundings>,
    scenario: &'s str,
    symptom: Option<Symptom>,
    course: Course<'s>,
    seed: u64,
    until: Instant,
}

/// The time is over, or the hunt cannot go on.
struct Stopped;

/// Removes ever smaller chunks of the names. At least one is known to be needed.
fn fewest(
    names: &[String],
    mut suffice: impl FnMut(&[String]) -> Result<bool, Stopped>,
) -> Result<Vec<String>, Stopped> {
    reduce(names.to_vec(), |rest| Ok(!rest.is_empty() && suffice(rest)?))
}

impl Search<'_> {
    /// `None` if the program does not even start.
    fn run(&self, scenario: &DocumentMut) -> Result<Option<Trial>, Stopped> {
        let is_over = || self.runner.is_interrupted() || Instant::now() > self.until;
        match Trial::run(
            self.runner.options,
            &self.runner.starts.normal(),
            &scenario.to_string(),
            self.course,
            &is_over,
        ) {
            Ok(Some(trial)) => Ok(Some(trial)),
            Err(Problem::Usage(_)) => Ok(None),
            Ok(None) | Err(_) => Err(Stopped),
        }
    }

    fn is_healthy(&self, with: &Surroundings) -> Result<bool, Stopped> {
        if self.healthy == Some(with) {
            return Ok(true);
        }
        let trial = self.run(&with.applied_to(&self.runner.scenario(&[]), self.seed))?;
        Ok(trial.is_some_and(|trial| trial.failure().is_none() && trial.has_traffic))
    }

    /// The first of these seeds, counted from the hunt's, with which the finding fails.
    fn failing(&self, with: &Surroundings, seeds: std::ops::Range<u64>) -> Result<Option<u64>, Stopped> {
        for number in seeds {
            let trial = self.run(&with.applied_to(self.scenario, self.seed.saturating_add(number)))?;
            if trial.is_some_and(|trial| trial.symptom() == self.symptom) {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    /// Adds to `least` what the program needs. Returns the result with a failing seed.
    fn complete(&self, least: &Surroundings, others: &[String]) -> Result<Option<(Surroundings, u64)>, Stopped> {
        let with = |more: &[String]| Surroundings { variables: [&least.variables, more].concat(), ..least.clone() };
        let mut needed = Vec::new();
        if !self.is_healthy(least)? {
            if !self.is_healthy(&with(others))? {
                return Ok(None);
            }
            needed = fewest(others, |rest| self.is_healthy(&with(rest)))?;
        }
        if let Some(seed) = self.failing(&with(&needed), 0..SEEDS)? {
            return Ok(Some((with(&needed), seed)));
        }
        let (others, mut found) = (Vec::from_iter(others.iter().filter(|name| !needed.contains(name)).cloned()), None);
        let mut fails = |rest: &[String]| {
            let tried = with(&[&needed, rest].concat());
            Ok(self.failing(&tried, 0..FEW_SEEDS)?.map(|seed| found = Some((tried, seed))).is_some())
        };
        if fails(&others)? {
            fewest(&others, fails)?;
        }
        match found {
            Some((tried, seed)) if self.is_healthy(&tried)? => Ok(Some((tried, seed))),
            _ => Ok(None),
        }
    }
}

/// Finds what the findings of one hunt need of this shell.
pub(super) struct Portable<'p> {
    runner: &'p Runner<'p>,
    /// What the last one has needed.
    needed: Option<Surroundings>,
}

impl<'p> Portable<'p> {
    pub(super) fn new(runner: &'p Runner<'p>) -> Portable<'p> {
        Portable { runner, needed: None }
    }

    fn least(&self, trial: &Trial, set: &SortedSet<String>) -> Surroundings {
        let files = &trial.observed.files;
        let named = || {
            let mut names = named_in(&trial.scenario, files, set);
            names.extend(search_paths(files, set));
            names.into_iter().collect()
        };
        Surroundings {
            variables: self.needed.as_ref().map_or_else(named, |known| known.variables.clone()),
            programs: trial.observed.programs.clone(),
            portable: self.needed.as_ref().is_none_or(|known| known.portable),
        }
    }

    /// The scenario and the seed that a search would try first. They are right for most programs. `None` if the program then fails
    /// without faults. A trial that begins with an episode without faults shows that by itself.
    pub(super) fn guess(&self, trial: &Trial, begins_healthy: bool) -> Option<(String, u64)> {
        let (least, search) = (self.least(trial, &set_variables()), self.search_for(trial));
        (begins_healthy || search.is_healthy(&least).ok()?).then_some(())?;
        let mut document = least.applied_to(&trial.scenario, search.seed);
        document["serve"]["tries"].or_insert(value(TRIES_PER_SEED as i64));
        Some((document.to_string(), search.seed))
    }

    /// The scenario to save for a failed trial, and its seed.
    pub(super) fn search(&mut self, trial: &Trial) -> (String, u64) {
        // No checkpoint fits a run with other variables.
        let is_quick = !self.runner.baseline.has_slow_start;
        let found = trial.observed.is_repeatable.then(|| is_quick.then(|| self.portable(trial)).flatten());
        if found == Some(None) {
            self.runner.record.warn(NOT_PORTABLE.to_owned());
        }
        found.flatten().unwrap_or_else(|| (trial.scenario.clone(), self.runner.options.template.scenario.plan.seed))
    }

    fn search_for<'s>(&'s self, trial: &'s Trial) -> Search<'s> {
        let (runner, until) = (self.runner, Instant::now() + SEARCHES_FOR + trial.wall * FEW_TRIALS);
        // The saved file is still to be run once.
        let end = runner.confirms_until().map(|end| end.checked_sub(2 * trial.wall).unwrap_or(runner.started));
        Search {
            runner,
            healthy: self.needed.as_ref(),
            scenario: &trial.scenario,
            symptom: trial.symptom(),
            course: trial.quickest_course(),
            seed: runner.options.template.scenario.plan.seed,
            until: end.map_or(until, |end| end.min(until)),
        }
    }

    fn portable(&mut self, trial: &Trial) -> Option<(String, u64)> {
        let (search @ Search { scenario, seed, .. }, set) = (self.search_for(trial), set_variables());
        let least = self.least(trial, &set);
        let others = Vec::from_iter(set.into_iter().filter(|name| !least.variables.contains(name)));
        let forms = [true, false].into_iter().filter(|portable| !portable || least.portable);
        let mut completed = forms.map(|portable| search.complete(&Surroundings { portable, ..least.clone() }, &others));
        let (mut found, first) = completed.find_map(Result::transpose)?.ok()?;
        found.variables.sort_unstable();
        let second = search
            .failing(&found, first + 1..first + 1 + 2 * FEW_SEEDS)
            .unwrap_or(Some(2 * first + 1))
            .unwrap_or(SEEDS);
        let mut document = found.applied_to(scenario, seed.saturating_add(first));
        document["serve"]["tries"].or_insert(value((TRIES_PER_SEED * (second + 1) / 2) as i64));
        self.needed = Some(found);
        Some((document.to_string(), seed.saturating_add(first)))
    }
}

fn set_variables() -> SortedSet<String> {
    inherited_variables().filter_map(|(name, _)| name.into_string().ok()).collect()
}
