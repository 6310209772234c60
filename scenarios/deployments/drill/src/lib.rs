//! `tribunal drill`: the standard failures against a user's cluster, and against the same cluster with sound settings.
//!
//! Whatever is clearly worse in the user's cluster is a risk. Clusters between the two show which settings cause it, and which
//! change removes it. This crate prints nothing, and reads no deployment: it takes a scenario.
//!
//! | Step | Files |
//! |---|---|
//! | the user's cluster under load | `base.rs`, `draft.rs`, `load.rs`, `reduce.rs`, `chosen.rs` |
//! | how it differs from the sound cluster | `changes.rs`, `settings.rs`, `placement.rs`, `variant.rs` |
//! | the failures | `failures.rs`, `aims.rs`, `probes.rs`, `zones.rs`, `schedule.rs` |
//! | their runs | `runner.rs`, `measure.rs`, `runs.rs`, `stops.rs`, `row.rs` |
//! | what is clearly worse | `figures.rs`, `harm.rs` |
//! | causes and remedies, by experiment | `experiment.rs`, `remedies.rs` |
//! | the fewest faults that harm a topic, for `check` and for zones | `search/mod.rs` |
//! | the result | `risks.rs`, `causes.rs`, `output.rs`, `overview.rs`, `table.rs`, `files.rs` |
//! | what `check`, `drill` and `compare` do with each key | `key_use/table.rs`, `key_use/mod.rs` |

mod aims;
mod base;
mod causes;
mod changes;
mod chosen;
mod draft;
mod experiment;
mod failures;
mod figures;
mod files;
mod harm;
pub mod key_use;
mod load;
pub mod measure;
mod output;
mod overview;
mod parallel;
mod placement;
mod probes;
mod reduce;
mod remedies;
mod risks;
mod row;
mod runner;
mod runs;
mod schedule;
pub mod search;
mod settings;
mod stops;
mod table;
mod variant;
mod zones;

use std::path::Path;

use tribunal_language::{Diagnostics, Scenario, Seeds, Source};
use tribunal_world::run::{RunError, World, is_interrupted, unless_interrupted};

use self::base::Base;
pub use self::base::Origin;
use self::changes::Changes;
use self::failures::Failure;
pub use self::failures::Kind;
pub use self::output::{Outcome, Report, Stops};
use self::remedies::Trials;
use self::row::Rows;
use self::runner::Runner;
use self::schedule::Pace;

/// A cluster, and the failures that it is to face.
pub struct Drill {
    base: Base,
    changes: Changes,
    pace: Pace,
    failures: Vec<Failure>,
    has_real_brokers: bool,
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

impl Drill {
    /// A drill with every failure. With `is_whole`, a large cluster or load is not reduced. `has_real_brokers` says that the
    /// brokers will run in child processes.
    pub fn new(source: Source, origin: Origin, is_whole: bool, has_real_brokers: bool) -> Result<Drill, Diagnostics> {
        let base = Base::of(source, origin, is_whole)?;
        let (changes, sound) = Changes::of(&base, has_real_brokers);
        let (pace, failures) =
            (Pace::of([&base.scenario, &sound], has_real_brokers), failures::all(&base, &base.scenario));
        Ok(Drill { base, changes, pace, failures, has_real_brokers })
    }

    /// The scenario's name.
    pub fn name(&self) -> &str {
        &self.base.name
    }

    /// The release of Kafka that the user's cluster runs.
    pub fn release(&self) -> Option<&str> {
        self.base.scenario.cluster.stated_release()
    }

    /// Keeps only these kinds of failures.
    pub fn select(&mut self, kinds: &[Kind]) {
        self.failures.retain(|failure| kinds.contains(&failure.kind));
    }

    /// Shows `refusal` the scenario of each failure. It returns why the world cannot inject that failure, if it cannot.
    pub fn admit<E>(
        &mut self,
        seeds: Seeds,
        refusal: impl Fn(Result<Scenario, Diagnostics>) -> Result<Option<String>, E>,
    ) -> Result<(), E> {
        let Base { name, draft, scenario, .. } = &self.base;
        for failure in &mut self.failures {
            if let Ok(schedule) = failure.schedule(scenario, self.pace) {
                failure.refusal =
                    refusal(failure.draft(&schedule, name, (draft, scenario), seeds).parse(&failure.name))?;
            }
        }
        Ok(())
    }

    /// The simulated seconds of each failure that can run. An error says why none can.
    pub fn durations(&self) -> Result<Vec<u64>, String> {
        let schedules = || self.failures.iter().map(|failure| failure.schedule(&self.base.scenario, self.pace));
        let all = Vec::from_iter(schedules().flatten().map(|schedule| schedule.duration()));
        match all.is_empty() {
            true => Err(schedules().find_map(Result::err).unwrap_or("this cluster has no target for it".to_owned())),
            false => Ok(all),
        }
    }

    /// The number of brokers and dedicated controllers.
    pub fn nodes(&self) -> u32 {
        self.base.scenario.cluster.nodes()
    }

    /// Whether the cluster has the sound settings, so that its runs are also those of the sound cluster.
    pub fn is_sound(&self) -> bool {
        self.changes.resets().is_empty()
    }

    /// Runs the failures, and finds the risks. [`Report::write`] writes their files.
    pub fn run<'d>(&'d self, options: &'d Options<'d>) -> Result<Report<'d>, RunError> {
        let runner = Runner::new(self, options);
        let (rows, all) = (Rows::of(&runner)?, failures::all(&self.base, &self.base.scenario));
        let (by_design, mut risks): (Vec<_>, Vec<_>) =
            risks::ranked(self, &rows).into_iter().partition(|risk| risk.cause.is_by_design());
        let mut shorter_waits = None;
        if options.tries_remedies && !is_interrupted() {
            // In other worlds a run may take minutes, or lack a fault.
            let trials = Trials::new(&runner, &rows, if options.world_name == "sim" { &all } else { &self.failures });
            let count = risks.len();
            for (rank, risk) in (1..).zip(&mut risks) {
                runner.begin(format!("trying a remedy for risk {rank} of {count}"));
                risk.remedy = unless_interrupted(trials.of_risk(risk, rank))?.flatten();
            }
            if risks.is_empty() {
                runner.begin("trying shorter timeouts".to_owned());
                shorter_waits = unless_interrupted(trials.of_waits())?.flatten();
            }
        }
        let is_interrupted = is_interrupted();
        let not_shown = if is_interrupted { Vec::new() } else { risks::not_shown(self, &all, &rows, &risks) };
        Ok(Report {
            runner,
            rows,
            risks,
            by_design,
            not_shown,
            shorter_waits,
            is_interrupted,
            advice: None,
            imported: Vec::new(),
        })
    }
}
