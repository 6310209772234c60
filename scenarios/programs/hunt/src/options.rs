//! What a hunt is asked to do, and what the user's scenario allows its trials.

use std::ffi::OsString;
use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tribunal_contract::SortedSet;
use tribunal_language::{Circumstance, Workload};
use tribunal_reports::program_hunt::ProgramHunt;
use tribunal_service::copies::replaceable;
use tribunal_sim::stable_hash;

use crate::accepted::Accepted;
use crate::template::{HealthyCounts, Template};

/// What to hunt, and how.
#[derive(Clone, Debug)]
pub struct Options {
    /// The `tribunal` executable.
    pub tribunal: PathBuf,
    /// The cluster.
    pub template: Template,
    /// The flags of `serve` that a scenario cannot hold.
    pub serve_flags: Vec<String>,
    /// The program and its arguments. Empty for a service without test code.
    pub command: Vec<OsString>,
    /// The time after which the search ends. A failure is still confirmed.
    pub budget: Option<Duration>,
    /// The time after which a trial counts as hung. `None` derives it.
    pub timeout: Option<Duration>,
    /// The longest delay of a response.
    pub max_delay: Duration,
    /// The seeds of random schedules.
    pub seeds: Range<u64>,
    /// This part from 1, and the number of parts.
    pub part: (u64, u64),
    /// The number of trials at a time.
    pub jobs: usize,
    /// Whether the first finding ends the hunt.
    pub fail_fast: bool,
    /// Whether failures are shrunk.
    pub shrink: bool,
    /// Whether permanent errors, faults of admin requests and faults of a test's own clients are injected too.
    pub all_faults: bool,
    /// The client ids whose requests are no targets.
    pub skipped_clients: Vec<String>,
    /// The folder for the scenarios of findings.
    pub regressions: PathBuf,
    /// Whether the hunt ends after the single faults.
    pub single_faults: bool,
    /// Whether a service gets no faults but those at its Kafka requests.
    pub requests_only: bool,
    /// The percentage of single faults that a hunt without findings must inject to have a verdict.
    pub min_coverage: u8,
    /// The causes that are no findings.
    pub accepted: Accepted,
    /// The record of the hunt that this one continues.
    pub earlier: Option<Arc<ProgramHunt>>,
    /// The signatures of the findings that other shards have saved so far. Such a failure is not shrunk and saved again.
    pub found_elsewhere: Arc<Mutex<std::collections::BTreeSet<String>>>,
    /// Whether the user has left the number of jobs open.
    pub has_default_jobs: bool,
    /// Whether the user has left the budget open. The hunt then goes on beyond it until it has reached `min_coverage`.
    pub has_default_budget: bool,
    /// Whether a suite is hunted test by test, if its runner allows that.
    pub by_test: bool,
    /// The folder for the output of runs that fail without faults.
    pub logs: Option<PathBuf>,
    /// The template with the Compose project of the working folder, for a command that fails without it, and the words that say so.
    pub project: Option<(Template, String)>,
}

impl Options {
    pub(crate) fn subject(&self) -> String {
        let words: Vec<_> = self.command.iter().map(|word| word.to_string_lossy()).collect();
        if words.is_empty() {
            self.template.scenario.plan.scenario.clone()
        } else {
            self.template.hide(&words.join(" "))
        }
    }
}

/// Why a hunt cannot go on. None of these is a finding.
#[derive(Clone, Debug)]
pub enum Problem {
    /// The program cannot be started, or a flag is wrong.
    Usage(String),
    /// The program sends no request.
    NoTraffic(String),
    /// The program fails, hangs or is flaky without faults, or too few faults could be tried.
    Unhealthy(String),
    /// Tribunal has failed.
    Tool(String),
}

impl Problem {
    pub(crate) fn text(&self) -> &str {
        let (Problem::Usage(why) | Problem::NoTraffic(why) | Problem::Unhealthy(why) | Problem::Tool(why)) = self;
        why
    }
}

impl From<std::io::Error> for Problem {
    fn from(error: std::io::Error) -> Problem {
        Problem::Tool(format!("cannot run a trial in {}: {error}", std::env::temp_dir().display()))
    }
}

/// Gets the record whenever a trial begins or ends, with the number of schedules that wait and the present activity.
pub type Progress<'p> = &'p (dyn Fn(&ProgramHunt, usize, &str) + Sync);

impl Options {
    pub(crate) fn is_simulated(&self) -> bool {
        self.template.simulated.is_some()
    }

    /// Whether the program has a command, on the command line or in its scenario.
    pub(crate) fn has_command(&self) -> bool {
        !self.command.is_empty() || self.template.scenario.live().serve.command.is_some()
    }

    /// Whether the scenario has only apps that talk to each other, so that they need not reach a broker.
    pub(crate) fn has_only_apps(&self) -> bool {
        let scenario = &self.template.scenario;
        let creates_topics = scenario.live().serve.create.as_ref().is_some_and(|all| !all.is_empty());
        !self.has_command() && scenario.plan.topics.is_empty() && !creates_topics
    }

    /// Whether the program is a command that nothing else checks, so that its records are compared with those of healthy runs.
    pub fn counts_records(&self) -> bool {
        let live = self.template.scenario.live();
        self.has_command() && live.deliveries.is_empty() && live.apps.iter().all(|app| app.server.is_some())
    }

    /// The options of runs that compare their records with these.
    pub(crate) fn comparing(&self, healthy: &HealthyCounts) -> Options {
        Options { template: self.template.clone().with_healthy(healthy), ..self.clone() }
    }

    pub(crate) fn with_command(&self, command: Vec<String>) -> Options {
        let is_in_file = self.template.scenario.live().serve.command.is_some();
        Options {
            template: if is_in_file { self.template.with_command(&command) } else { self.template.clone() },
            command: command.into_iter().map(Into::into).collect(),
            ..self.clone()
        }
    }

    /// Whether the program is a service whose input can be continued.
    pub(crate) fn can_feed(&self) -> bool {
        let (scenario, workloads) = (&self.template.scenario, &self.template.scenario.plan.workloads);
        let can_continue = |workload: &Workload| match workload {
            Workload::Producer(of) => {
                of.file.is_none() || replaceable(&scenario.live().deliveries, &of.topic).is_some()
            }
            _ => false,
        };
        !self.has_command()
            && scenario.plan.faults.is_empty()
            && !scenario.serving.probes
            && (!workloads.is_empty() || scenario.live().deliveries.iter().any(|one| one.from_command.is_some()))
            && workloads.iter().all(can_continue)
    }

    /// Whether `skip_faults` of an app that `is_meant` names this.
    pub(crate) fn rules_out(&self, what: Circumstance, is_meant: impl Fn(&str) -> bool) -> bool {
        self.template
            .scenario
            .live()
            .apps
            .iter()
            .any(|app| is_meant(&app.name) && app.never.iter().flatten().any(|one| *one == what))
    }

    /// The topics that the deliveries compare.
    pub(crate) fn checked_topics(&self) -> SortedSet<String> {
        let deliveries = self.template.scenario.live().deliveries.iter();
        deliveries.flat_map(|one| [&one.from, &one.to].into_iter().chain(&one.dead_letters)).cloned().collect()
    }

    /// A hash of the scenario, and of the files that are arguments of its commands.
    pub(crate) fn program_hash(&self) -> String {
        let of_file = self.template.scenario.live().commands().into_iter().flat_map(|(_, words)| words).map(Path::new);
        let files = of_file.chain(self.command.iter().map(Path::new)).filter(|path| path.is_file());
        let files = Vec::from_iter(files.map(|path| stable_hash(&std::fs::read(path).ok())));
        let world = self.serve_flags.iter().skip_while(|flag| !flag.starts_with("--world")).take(2);
        let bugs = self.serve_flags.windows(2).filter(|flag| flag[0] == "--bug").flatten();
        // Seeds may differ from night to night.
        let scenario = self.template.without_secrets(&self.template.text()).0;
        let scenario = Vec::from_iter(scenario.lines().filter(|line| !line.starts_with("seeds ")));
        format!(
            "{:016x}",
            stable_hash(&(scenario, files, Vec::from_iter(world.chain(bugs)), self.is_simulated(), self.all_faults))
        )
    }

    /// Checks that a record is of this program and this part.
    ///
    /// # Errors
    /// What differs.
    pub fn can_continue(&self, earlier: &ProgramHunt) -> Result<(), OtherHunt> {
        let subject = self.subject();
        if earlier.subject != subject {
            return Err(OtherHunt::Program { recorded: earlier.subject.clone(), wanted: subject });
        }
        if earlier.missing().is_some() && !earlier.parts.contains(&self.part) {
            let (part, parts) = self.part;
            return Err(OtherHunt::Part { part, parts });
        }
        Ok(())
    }
}

/// Why a record is not that of the hunt which is to continue it.
#[derive(Debug)]
pub enum OtherHunt {
    /// The record is of another command or scenario.
    Program {
        /// The program of the record.
        recorded: String,
        /// The program of this hunt.
        wanted: String,
    },
    /// The record has only other shards.
    Part {
        /// The shard of this hunt, from 1.
        part: u64,
        /// The number of shards.
        parts: u64,
    },
}

impl fmt::Display for OtherHunt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Program { recorded, wanted } => write!(f, "the record is of `{recorded}`, not of `{wanted}`"),
            Self::Part { part, parts } => write!(f, "the record does not cover the part hash:{part}/{parts}"),
        }
    }
}

impl std::error::Error for OtherHunt {}
