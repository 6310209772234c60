//! `tribunal bisect`: a binary search over releases, in simulated time.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;

use clap::Args;
use tribunal_clusters::deterministic::DeterministicWorld;
use tribunal_clusters::processes::Brokers;
use tribunal_clusters::releases::Version;
use tribunal_language::command::CommandLine;
use tribunal_language::{Client, Library, Seeds, parse_seeds};
use tribunal_reports::words::count;
use tribunal_world::run::{How, RunRequest, Subject, judge, run_caught, unless_interrupted};

use super::args::HUMAN;
use super::clients::ClientArgs;
use super::output::print_line;
use super::wrong::{Cause, complain, fail};
use super::{Exit, interrupt, select, worlds};

/// The seeds after which the search goes on. Only the last release that passes gets the others, because passing is expensive.
const FIRST_SEEDS: u64 = 3;

#[derive(Debug, Args)]
#[command(
    after_help = "It exits with 0 if it finds the release, and with 120 if the oldest fails or the newest does not."
)]
pub(crate) struct BisectArgs {
    /// A scenario or plan file, or a built-in name
    file: PathBuf,
    /// Kafka or a library, with a range or a list of releases: kafka:3.9.0..4.4.0, or java:4.1.1,4.2.0,4.3.1
    #[arg(value_name = "NAME:RELEASES", value_parser = parse_releases)]
    releases: Releases,
    /// A release fails if one of these seeds does [default: 16, from the file's first]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, help_heading = "Selection")]
    seeds: Option<Seeds>,
    #[command(flatten)]
    seed: super::args::OneSeed,
    /// The property that must be violated [default: that of the worst harm at the newest release]
    #[arg(long, value_name = "NAME")]
    property: Option<String>,
    /// The brokers for the releases of a library, such as kafka:4.1.1 [default: Tribunal's]
    #[arg(long)]
    world: Option<String>,
}

#[derive(Clone, Debug)]
struct Releases {
    /// `None` for Kafka.
    library: Option<Library>,
    given: BTreeSet<Version>,
    is_range: bool,
}

fn parse_releases(text: &str) -> Result<Releases, String> {
    let (name, versions) = text.split_once(':').ok_or("name two releases, such as kafka:3.9.0..4.4.0")?;
    let library = match name.parse() {
        _ if name == "kafka" => None,
        Ok(Client::Library(library, _)) => Some(library),
        _ => return Err("begin with `kafka` or with a library of --client, such as `java`".to_owned()),
    };
    let given = Result::<BTreeSet<_>, _>::from_iter(versions.replace("..", ",").split(',').map(str::parse::<Version>))
        .map_err(|error| error.to_string())?;
    (given.len() > 1)
        .then(|| Releases { library, given, is_range: versions.contains("..") })
        .ok_or(format!("name two releases, such as {name}:OLD..NEW"))
}

impl Releases {
    fn all(&self) -> Result<Vec<Version>, BisectError> {
        let (mut all, ends) = (self.given.clone(), self.given.first()..self.given.last());
        if self.is_range {
            let published = Version::published(self.library.unwrap_or(Library::Java))
                .map_err(|why| BisectError::Releases(why.into()))?;
            all.extend(published.iter().filter(|version| ends.contains(&Some(version))));
        }
        Ok(all.into_iter().collect())
    }

    fn name(&self, version: Version) -> String {
        format!("{}:{version}", self.library.map_or("kafka", Library::name))
    }
}

/// The places of the last release that passes, if any, and of the first that fails, given that the newest does. `fails` takes a place
/// and whether to try all seeds, and gives `None` if it cannot tell.
fn search(count: usize, mut fails: impl FnMut(usize, bool) -> Option<bool>) -> (Option<usize>, usize) {
    let (mut open, mut bad, mut passed) = (Vec::from_iter(0..count - 1), count - 1, BTreeSet::new());
    while let Some(&last) = open.last() {
        let untried = open.iter().rposition(|place| passed.contains(place)).map_or(0, |at| at + 1);
        let place = open[untried.midpoint(open.len()).min(open.len() - 1)];
        match fails(place, place == last) {
            Some(true) => bad = place,
            Some(false) if place == last => return (Some(last), bad),
            Some(false) => _ = passed.insert(place),
            None => open.retain(|other| *other != place),
        }
        open.retain(|other| *other < bad);
    }
    (None, bad)
}

struct Search<'a> {
    args: &'a BisectArgs,
    request: RunRequest,
    seeds: Seeds,
    property: Option<String>,
    /// The seed of the last failure.
    failed: u64,
    /// For each release, the first seed that it has not passed.
    untried: BTreeMap<Version, u64>,
}

impl Search<'_> {
    /// The world in which a release runs. A library runs on the brokers of `--world`, and Kafka is its own world.
    fn world_of(&self, version: Version) -> Result<DeterministicWorld, BisectError> {
        let BisectArgs { releases, world, .. } = self.args;
        let name = match releases.library {
            Some(_) => world.clone().filter(|name| name != "sim"),
            None => Some(releases.name(version)),
        };
        let mut brokers = None;
        if let Some(name) = name {
            let named = Brokers::named(&name, &[""; 0]).map_err(BisectError::of_run)?;
            brokers = Some(named.ok_or(BisectError::NoWorld(name))?);
        }
        DeterministicWorld::new(brokers, Default::default()).map_err(BisectError::of_run)
    }

    /// Whether a release violates the property at a seed that it has not tried yet. Unless it `tries_all`, only the first few count.
    fn fails(&mut self, version: Version, tries_all: bool) -> Result<bool, BisectError> {
        let name = self.args.releases.name(version);
        let world = self.world_of(version)?;
        let client = self.args.releases.library.map(|library| Client::Library(library, version.to_string()));
        let request = ClientArgs { client }.applied_to(self.request.clone());
        let mut others = BTreeSet::new();
        let end =
            if tries_all { self.seeds.end } else { self.seeds.end.min(self.seeds.start.saturating_add(FIRST_SEEDS)) };
        for seed in self.untried.insert(version, end).unwrap_or(self.seeds.start)..end {
            let mut plan = (*match &request.subject {
                Subject::Seed(scenario, _) => Subject::Seed(scenario.clone(), seed).plan(),
                of_plan => of_plan.plan(),
            })
            .clone();
            plan.seed = seed;
            let trial =
                run_caught(&world, &plan, &How { answer: true, ..How::default() }).map_err(BisectError::of_run)?;
            if let Some(limit) = trial.limit {
                return Err(BisectError::of_run(limit));
            }
            let [violated, expected, _] = judge(&plan.expect, trial.violations);
            others.extend(violated.iter().chain(&expected).map(|one| one.name()));
            let worst = trial.answer.findings.first().and_then(|finding| finding.properties.first().cloned());
            self.property = self.property.take().or(worst).or(others.first().map(|name| (*name).to_owned()));
            if let Some(property) = self.property.as_deref().filter(|name| others.contains(name)) {
                print_line(format!("{name} violates {property} at seed {seed:#x}"));
                self.failed = seed;
                return Ok(true);
            }
        }
        let seeds = count(end - self.seeds.start, "seed");
        print_line(match self.property.as_ref().filter(|_| !others.is_empty()) {
            Some(property) => {
                format!("{name} does not violate {property} in {seeds}, but {}", Vec::from_iter(others).join(", "))
            }
            None => format!("{name} passes {seeds}"),
        });
        Ok(false)
    }

    /// Searches for the first release that fails, and prints it with the command that shows the failure.
    fn run(&mut self) -> Result<Exit, BisectError> {
        let releases = &self.args.releases;
        let versions = releases.all()?;
        let newest = versions[versions.len() - 1];
        // A release counts as passing only after every seed. The search first tries a few, to find failures cheaply.
        let tries_all_seeds = true;
        if !self.fails(newest, tries_all_seeds)? {
            print_line("the newest release does not fail: give more --seeds, or a later release");
            return Ok(Exit::Inconclusive);
        }
        let (last_good, first_bad) =
            search(versions.len(), |index, tries_all_seeds| self.try_release(versions[index], tries_all_seeds));
        let failing = releases.name(versions[first_bad]);
        if interrupt::has_come() {
            print_line(format!("the first release that is known to fail is {failing}"));
            return Ok(Exit::Inconclusive);
        }
        let Some(last_good) = last_good else {
            print_line("no release passes: begin with an earlier one");
            return Ok(Exit::Inconclusive);
        };
        let passing = versions[last_good];
        let doubt = if last_good + 1 < first_bad { "; those between could not be tested" } else { "" };
        print_line(format!(
            "the first release that fails is {failing}, and the last that does not is {passing}{doubt}"
        ));
        self.print_next_command(&failing);
        Ok(Exit::AllHeld)
    }

    /// Whether a release fails. `None` means that it cannot be tested, or that the search is interrupted.
    fn try_release(&mut self, version: Version, tries_all: bool) -> Option<bool> {
        if interrupt::has_come() {
            return None;
        }
        match unless_interrupted(self.fails(version, tries_all)) {
            Ok(fails) => fails,
            Err(why) => {
                print_line(format!("{} is left out: {why}", self.args.releases.name(version)));
                None
            }
        }
    }

    /// Prints the command that runs the last failed seed on a release of the client library or of the brokers.
    fn print_next_command(&self, release: &str) {
        let BisectArgs { file, releases, world, .. } = self.args;
        let release_flag = if releases.library.is_some() { "--client" } else { "--world" };
        let run = CommandLine::in_any_world("run").path(file).word("--deterministic").option(release_flag, release);
        let run = world.iter().fold(run, |run, name| run.option("--world", name));
        print_line(match &self.request.subject {
            Subject::Seed(..) => format!("next: {}", run.option("--seed", &format!("{:#x}", self.failed)).finish()),
            Subject::Plan(..) => format!("next, with seed {:#x} in the plan: {}", self.failed, run.finish()),
        });
    }
}

pub(super) fn bisect(args: &BisectArgs) -> Exit {
    worlds::read_files_as_deterministic();
    if args.world.is_some() && args.releases.library.is_none() {
        return fail(Exit::Usage, BisectError::WorldForKafka);
    }
    if args.file.is_dir() {
        return fail(Exit::Usage, BisectError::Folder);
    }
    let runs = select::runs(std::slice::from_ref(&args.file), &super::args::SeedArgs { seed: None, seeds: None });
    let request = match runs {
        Ok(mut runs) => runs.swap_remove(0),
        Err(wrong) => return complain(&wrong, HUMAN),
    };
    let start = request.subject.plan().seed;
    let seeds = args.seeds.or(args.seed.range).unwrap_or(Seeds { start, end: start.saturating_add(16) });
    Search { args, request, seeds, property: args.property.clone(), failed: 0, untried: BTreeMap::new() }
        .run()
        .unwrap_or_else(|error| fail(Exit::Failed, error))
}

/// Why a search, or the test of one release, cannot be made.
#[derive(Debug)]
enum BisectError {
    Folder,
    NoWorld(String),
    /// The published releases are not known.
    Releases(Cause),
    /// A run cannot be made, or has reached a limit.
    Run(Cause),
    WorldForKafka,
}

impl fmt::Display for BisectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder => write!(f, "give one file, such as the plan.toml of a run"),
            Self::NoWorld(name) => write!(f, "{name:.80?} is no world: choose kafka:VERSION"),
            Self::Releases(cause) => write!(f, "list the releases with commas, because {cause}"),
            Self::Run(cause) => write!(f, "{cause}"),
            Self::WorldForKafka => write!(f, "the releases of Kafka are the worlds: leave out --world"),
        }
    }
}

impl std::error::Error for BisectError {}

impl BisectError {
    fn of_run(cause: impl Into<Cause>) -> BisectError {
        BisectError::Run(cause.into())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_search_finds_each_boundary_despite_rare_failures_and_a_release_that_cannot_run() {
        for first in 0..9_usize {
            let exact = (first.checked_sub(1), first);
            assert_eq!(super::search(9, |at, _| Some(at >= first)), exact);
            assert_eq!(super::search(9, |at, tries_all| Some(at >= first && tries_all)), exact);
            let expected = if [4, 5].contains(&first) { (Some(3), 5) } else { exact };
            assert_eq!(super::search(9, |at, _| (at != 4).then_some(at >= first)), expected);
        }
    }
}
