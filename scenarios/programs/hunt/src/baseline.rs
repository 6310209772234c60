//! The runs without faults that a hunt begins with.

use std::time::{Duration, Instant};
use tribunal_reports::words::list;

use tribunal_contract::SortedSet;
use tribunal_hosts::excerpt::quoted;
use tribunal_language::{App, Circumstance, PlaceFault};
use tribunal_model::Property::Verify;
use tribunal_service::ending::Ending;
use tribunal_service::run::observed::Observed;
use tribunal_service::unconnected::CONNECT;
use tribunal_service::waiting::{planned_time, recovery_time};

use crate::fault::Episode;
use crate::generated_names::run_with_another_seed;
use crate::healthy_records::HealthyRecords;
use crate::options::{Options, Problem};
use crate::program_files::ProgramFiles;
use crate::requests::Owners;
use crate::requests::{RequestClass, StableNames};
use crate::trial::{Course, Starts, Trial, scenario};

/// A program that takes longer runs twice without faults, and a faster one three times. In seconds.
const SLOW: f64 = 8.0;
/// The same for a service, whose episodes get through several faults in that time.
const SLOW_SERVICE: f64 = 2.0;
/// A simulated start that takes longer is not repeated without need.
const SLOW_START: Duration = Duration::from_secs(5);
/// The runs that a budget must hold: two without faults, and a trial.
const FEWEST_RUNS: u32 = 3;
/// A budget that holds fewer runs of a program with fixed input gets a warning.
const FEW_RUNS: f64 = 12.0;
/// The request timeout of most clients, in seconds. Only Produce shows it on the wire.
const REQUEST_TIMEOUT: f64 = 30.0;
/// No delay is longer, in seconds, unless it follows the timeout of a Produce.
const LONGEST_DELAY: f64 = 120.0;
/// What each simulated episode adds to the time limit of its trial. A service that stalls ends the trial much sooner.
const PER_EPISODE: Duration = Duration::from_secs(3_600);

pub(crate) struct Baseline {
    pub(crate) names: StableNames,
    pub(crate) classes: Vec<RequestClass>,
    /// The scenario's apps, and as further ones the command and the databases of its containers.
    pub(crate) apps: Vec<App>,
    /// The run with the fewest requests.
    pub(crate) run: Observed,
    /// The time of the slowest run.
    pub(crate) seconds: f64,
    pub(crate) longest_join: f64,
    /// The most processes of apps that have ended in a run.
    pub(crate) exits: usize,

    pub(crate) warnings: Vec<String>,
    /// `None` unless the program is a command whose records are counted.
    pub(crate) records: Option<HealthyRecords>,

    /// Whether the program is a command, and a checkpoint saves each later trial its long build or start.
    pub(crate) has_slow_start: bool,
    /// The letters of each line that a healthy run has printed.
    usual_lines: SortedSet<String>,
    /// The time after which a trial without faults counts as hung.
    timeout: Duration,
    /// The time that each fault adds to that, besides its own length. `None` if the user has set the limit.
    recovery: Option<Duration>,
}

impl Baseline {
    pub(crate) fn has_jvm(&self) -> bool {
        self.run.files.iter().any(|file| file.ends_with("libjvm.so"))
    }

    /// Each kind of request with its count, or without Kafka each place.
    pub(crate) fn traffic(&self) -> Vec<(String, usize)> {
        if !self.classes.is_empty() {
            return self.classes.iter().map(|class| (class.selector.to_string(), class.occurrences.len())).collect();
        }
        let mut all = Vec::new();
        for (app, places) in &self.run.survey.places {
            all.extend(places.iter().map(|seen| (format!("{app}'s {}", seen.place), seen.count as usize)));
        }
        all
    }

    pub(crate) fn moves_records(&self) -> bool {
        self.run.requests.iter().any(|request| request.api == "Produce" || !request.partitions.is_empty())
    }

    /// What a server prints at its start explains no failure.
    pub(crate) fn without_usual_lines(&self, output: &str) -> String {
        Vec::from_iter(output.lines().filter(|line| !self.usual_lines.contains(&letters(line)))).join("\n")
    }

    /// The time after which a trial with these episodes counts as hung.
    pub(crate) fn timeout(&self, episodes: &[Episode], is_simulated: bool) -> Duration {
        let (faults, count) = (episodes.iter().flat_map(|one| &one.faults), episodes.len() as u32);
        let planned = Duration::from_millis(faults.clone().map(|one| one.cost_ms).sum());
        if episodes.iter().all(Episode::is_fixed) {
            self.timeout + self.recovery.map_or(Duration::ZERO, |each| each * faults.count() as u32 + planned)
        } else if is_simulated {
            let last_input = faults.flat_map(|one| one.input.last()).map(|step| step.after_ms).sum();
            self.timeout + PER_EPISODE * count + Duration::from_millis(last_input)
        } else {
            self.timeout * (count + 1) + planned
        }
    }

    /// `None` if it was cancelled. `first_failed` gets the first run that fails.
    pub(crate) fn measure(
        options: &Options,
        files: &ProgramFiles,
        starts: &Starts,
        is_cancelled: &dyn Fn() -> bool,
        first_failed: &mut Option<Trial>,
    ) -> Result<Option<Baseline>, Problem> {
        let given = options.timeout.or(options.template.timeout());
        let limit = given
            .or(options
                .budget
                .filter(|_| !options.is_simulated())
                .map(|budget| (budget / FEWEST_RUNS).max(Duration::from_secs(30))))
            .unwrap_or(Duration::from_secs(600) + planned_time(&options.template.scenario.plan));
        let (mut runs, mut failed) = (Vec::<Observed>::new(), Vec::new());
        let (mut usual_lines, began) = (SortedSet::new(), Instant::now());
        let mut walls = Vec::new();
        for run in 1..=3 {
            // The time limit of a simulated run does not bound its real time.
            let overrun = || options.budget.filter(|budget| options.is_simulated() && began.elapsed() > *budget);
            let (scenario, is_over) = (scenario(options, &[], limit), || is_cancelled() || overrun().is_some());
            let mut tried = Trial::run(options, starts, &scenario, Course::Logged, &is_over)?;
            // A checkpoint must not change a run. If it has, the program has something that cannot be copied.
            let differs = |one: &Observed| {
                one.has_resumed && runs.first().is_some_and(|first| first.trace_hash != one.trace_hash)
            };
            if tried.as_ref().is_some_and(|one| differs(&one.observed)) {
                starts.end_checkpoints();
                tried = Trial::run(options, starts, &scenario, Course::Logged, &is_over)?;
            }
            let Some(trial) = tried else {
                return overrun()
                    .map_or(Ok(None), |budget| Err(Problem::Unhealthy(too_long("over ", budget / run, budget))));
            };

            usual_lines.extend(trial.output.lines().map(letters));
            files.add_read(&trial);
            walls.push(trial.wall);
            if trial.failure().is_some() {
                first_failed.get_or_insert_with(|| trial.clone());
            }
            // A simulated run repeats, unless the program keeps state outside it. A second one shows that.
            let is_slow = trial.observed.seconds > if options.can_feed() { SLOW_SERVICE } else { SLOW };
            let is_last = run == 2 && (is_slow || options.is_simulated());
            match trial.failure() {
                _ if !trial.has_traffic
                    && trial.failure().is_none_or(|(kind, _)| kind != "failure" && runs.is_empty()) =>
                {
                    let set_by = match given {
                        None if options.budget.is_some() && !options.is_simulated() => {
                            "a third of --budget, but at least 30s"
                        }
                        _ => "--timeout",
                    };
                    let run = &trial.observed;
                    let waited = matches!(run.ending, Ending::Hung(_)).then(|| format!("it had {limit:?} ({set_by})"));
                    let why: String = waited
                        .iter()
                        .chain(&run.exits)
                        .chain(&run.diagnosis.warnings)
                        .chain(&run.diagnosis.of_containers)
                        .flat_map(|why| ["; ", why])
                        .collect();
                    let when = if runs.is_empty() { "" } else { " when it ran again" };
                    return Err(Problem::NoTraffic(format!(
                        "the program never connected to the cluster{when}{why}. {CONNECT}{}",
                        quoted(&trial.output)
                    )));
                }
                Some(("hang", _))
                    if given.is_none()
                        && !options.is_simulated()
                        && let Some(budget) = options.budget =>
                {
                    let help = match options.has_command() {
                        true => "If it never ends, it hangs without faults; declare a service as an [[app]]",
                        false => {
                            "An app without `ready` is awaited until it fetches its input, or for its `starts_within`"
                        }
                    };
                    let why = too_long("over ", limit, budget);
                    return Err(Problem::Unhealthy(format!("{why}. {help}{}", quoted(&trial.output))));
                }
                None if run == 1
                    && let Some(budget) = options.budget.filter(|all| trial.wall * FEWEST_RUNS > *all)
                    && !starts.has_checkpoints() =>
                {
                    return Err(Problem::Unhealthy(too_long("", trial.wall, budget)));
                }
                Some(("hang", why)) => {
                    let help = "Allow more with --timeout, or declare a service that never ends as an [[app]]";
                    return Err(Problem::Unhealthy(format!("without faults {why}. {help}{}", quoted(&trial.output))));
                }
                // It would fail in the same way again.
                Some(_)
                    if trial.observed.is_repeatable && runs.is_empty() && trial.observed.shared_file.is_none()
                        || options.is_simulated() && trial.wall > SLOW_START =>
                {
                    failed.push(trial);
                    break;
                }
                Some(_) => failed.push(trial),
                None => runs.push(trial.observed),
            }
            if is_last {
                break;
            }
        }
        if let Some(trial) = failed.first() {
            return Err(if runs.is_empty() {
                broken_check(options, trial).unwrap_or_else(|| broken(trial))
            } else {
                flaky(trial)
            });
        }
        let most = |of: fn(&Observed) -> f64| runs.iter().map(of).fold(0.0, f64::max);
        let seconds = most(|run| run.seconds);
        let mut owners = Owners::of(&runs[0]);
        owners.spares_test &= !options.all_faults;
        let records = HealthyRecords::of(&runs, &owners, options.is_simulated());
        let with_other_seed = run_with_another_seed(options, &runs[0], limit, is_cancelled);
        let named_runs = Vec::from_iter(runs.iter().cloned().chain(with_other_seed));
        let names = StableNames::of(&named_runs, &options.skipped_clients, owners);
        let produces = runs[0].requests.iter().filter(|request| request.api == "Produce");
        let patience = produces.filter_map(|request| request.timeout_ms).max().map_or(0.0, |ms| f64::from(ms) / 1e3);
        let longest_delay = options.max_delay.as_secs_f64().min(LONGEST_DELAY.max(patience));
        let recovery = recovery_time(options.template.scenario.live());
        let derived = recovery.as_secs_f64() + 2.0 * seconds + patience.clamp(REQUEST_TIMEOUT, 120.0) + longest_delay;
        // The requests of the run with the fewest are the likeliest to come again.
        let leanest = runs.iter().min_by_key(|run| run.requests.len()).unwrap_or(&runs[0]);
        let mut warnings = warnings(options, leanest);
        let fitting = options.budget.map_or(f64::MAX, |budget| budget.as_secs_f64() * options.jobs as f64 / seconds);
        if fitting < FEW_RUNS && !options.can_feed() && !options.is_simulated() {
            warnings.push(format!("the budget holds only about {fitting:.0} runs of the program. {SHORTEN}"));
        }
        let times = |run: &Observed| Vec::from_iter(run.requests.iter().map(|request| request.at.to_bits()));
        if options.is_simulated() && runs.windows(2).any(|two| times(&two[0]) != times(&two[1])) {
            warnings.push(DIFFERS.to_owned());
        }
        warnings.extend(spared_clients(&names.classes(leanest)));
        Ok(Some(Baseline {
            has_slow_start: options.counts_records()
                && starts.has_checkpoints()
                && walls.last().is_some_and(|last| walls[0] > *last + SLOW_START),
            records,
            warnings,
            usual_lines,
            exits: runs.iter().map(|run| run.exits.len()).max().unwrap_or(0),
            apps: apps(options, leanest),
            run: leanest.clone(),
            classes: names.classes(leanest),
            names,
            seconds,
            longest_join: most(Observed::longest_join),
            recovery: given.is_none().then_some(recovery),
            timeout: given.unwrap_or(Duration::from_secs((derived as u64 + 1).next_multiple_of(5))),
        }))
    }
}

#[cfg(test)]
impl Baseline {
    pub(crate) fn of_run(options: &Options, run: Observed) -> Baseline {
        let (names, (warnings, usual_lines)) = (StableNames::of(&[], &[], Owners::default()), Default::default());
        let (classes, apps, timeout) = (names.classes(&run), apps(options, &run), Duration::from_secs(60));
        let (seconds, longest_join, exits, recovery) = Default::default();
        Baseline {
            names,
            classes,
            apps,
            run,
            seconds,
            longest_join,
            exits,
            warnings,
            records: None,
            has_slow_start: false,
            usual_lines,
            timeout,
            recovery,
        }
    }
}

fn letters(line: &str) -> String {
    line.chars().filter(|one| one.is_alphabetic()).collect()
}

const DIFFERS: &str = "two runs without faults differ, so a finding may not replay. `tribunal run --deterministic \
                       --check-determinism` names the first system call that differs";

const SHORTEN: &str = "Select a few tests that use Kafka (pytest -k, go test -run, mvn -Dtest=), build before the hunt, \
                       or raise --budget";

fn too_long(over: &str, run: Duration, budget: Duration) -> String {
    format!(
        "the program is too long for the budget of {budget:?}: one run takes {over}{:.1} s, and a hunt needs time for \
         its trials after that. {SHORTEN} to {:.0}m or more",
        run.as_secs_f64(),
        (run.as_secs_f64() * FEW_RUNS / 60.0).ceil(),
    )
}

/// A container belongs to the command, and nothing else would start it again. So only its connections can fail.
fn apps(options: &Options, healthy: &Observed) -> Vec<App> {
    let (live, mut command) = (options.template.scenario.live(), App::default());
    let mut containers = live.container_hosts();
    containers.retain(|host| healthy.survey.places.values().flatten().any(|seen| seen.place.to == host.name));
    containers.iter_mut().for_each(|host| host.never = Some(vec![Circumstance::PowerLoss, Circumstance::Restart]));
    PlaceFault::COMMAND.clone_into(&mut command.name);
    live.apps.iter().cloned().chain(containers).chain(options.has_command().then_some(command)).collect()
}

/// Says what the test's own clients do, if it has any beside the application's.
fn spared_clients(classes: &[RequestClass]) -> Option<String> {
    let mut parts = SortedSet::new();
    for class in classes.iter().filter(|class| class.is_spared) {
        match (class.selector.api.as_str(), &class.selector.topic) {
            ("Fetch" | "ListOffsets", Some(topic)) => parts.insert(format!("its consumer of {topic}")),
            ("Produce", Some(topic)) => parts.insert(format!("its producer for {topic}")),
            _ => false,
        };
    }
    (!parts.is_empty()).then(|| format!("no fault is aimed at the test's own clients: {}", list(parts)))
}

/// Says which faults mean less than their names suggest, given a run without faults.
fn warnings(options: &Options, healthy: &Observed) -> Vec<String> {
    let cluster = &options.template.scenario.plan.cluster;
    let produces = healthy.requests.iter().filter(|request| request.api == "Produce");
    let written: SortedSet<&String> = produces.flat_map(|request| &request.topics).collect();
    let lone = Vec::from_iter(healthy.unreplicated.iter().filter(|topic| written.contains(topic)).map(String::as_str));
    // The notes of a simulated run include its warnings.
    let mut warnings = if options.is_simulated() {
        healthy.notes.clone()
    } else {
        [&healthy.diagnosis.warnings[..], &healthy.diagnosis.of_containers].concat()
    };
    if cluster.brokers.min(cluster.controllers) < 3 && healthy.has_traffic() {
        warnings.push(
            "with fewer than three brokers or controllers a failover may elect no new leader, and is then only an outage; \
             use three"
                .to_owned(),
        );
    }
    if !lone.is_empty() {
        warnings.push(format!(
            "{} {} one replica, so no failover can lose a record there, and acks=1 goes unnoticed; set `replication = 3` in \
             the [[topic]], or use --create NAME:PARTITIONS:3",
            lone.join(", "),
            if lone.len() == 1 { "has" } else { "have" },
        ));
    }
    warnings
}

/// The problem of a service whose check fails without faults, if this trial shows one.
fn broken_check(options: &Options, trial: &Trial) -> Option<Problem> {
    let ((kind, why), run) = (trial.failure()?, &trial.observed);
    let has_both = options.has_command() && !options.template.scenario.live().apps.is_empty();
    let message = match kind {
        _ if kind == Verify.name() => format!(
            "the verifier fails without faults. Make it pass on a healthy cluster first; `setup` of [serve] can reset a database\n  | {why}"
        ),
        "failure" if has_both => format!(
            "the program fails without faults ({why}). The command after `--` and the [[app]] start together. A command that \
             checks the app's results belongs in its `verify`, which runs after the input is processed"
        ),
        _ if run.diagnosis.facts.is_empty() => return None,
        _ => format!("the service fails without faults ({why}). Check it, and the delivery's `match` and `filter`"),
    };
    let facts: String =
        run.diagnosis.facts.iter().filter(|_| kind != Verify.name()).flat_map(|fact| ["\n  | ", fact]).collect();
    Some(Problem::Unhealthy(message + &facts + &quoted(&trial.output)))
}

fn broken(trial: &Trial) -> Problem {
    let why = trial.failure().unwrap_or_default().1;
    let help = match trial.observed.requests.is_empty() {
        true => format!("It never connected. {CONNECT}"),
        false => "Make it pass on a healthy cluster first; --create makes the topics that it needs".to_owned(),
    };
    let notes = String::from_iter(trial.observed.diagnosis.of_containers.iter().flat_map(|note| ["\nnote: ", note]));
    Problem::Unhealthy(format!("the program fails without faults ({why}). {help}{}{notes}", quoted(&trial.output)))
}

/// The problem of a program that has passed without faults, and has failed so in this trial.
pub(crate) fn flaky(trial: &Trial) -> Problem {
    Problem::Unhealthy(format!(
        "the program is flaky: without faults it has both passed and failed ({}). Look for a race, or for state that \
         one run leaves to the next{}",
        trial.failure().unwrap_or_default().1,
        quoted(&trial.output)
    ))
}
