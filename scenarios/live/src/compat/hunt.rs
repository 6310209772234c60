//! A hunt in a program, whose template has the released forms of its scenario.

use std::ffi::OsString;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_language::{Diagnostics, Source};
use tribunal_program_hunt::{self as working, ClusterFlags, MoreOptions, Problem, Progress, Simulated};
use tribunal_reports::program_hunt::ProgramHunt;

use super::script::script_of;
use crate::{LiveScenario, Script};

/// The released form of [`working::Template`].
#[derive(Clone, Debug)]
pub struct Template {
    /// The scenario without the hunt's faults.
    pub scenario: LiveScenario,
    /// The same in its first form.
    pub script: Script,
    working: working::Template,
}

impl Template {
    #[doc(hidden)]
    pub const FLAGS: &str = working::Template::FLAGS;

    /// See [`working::Template::new`].
    pub fn new(scenario: Option<Source>, flags: &ClusterFlags) -> Result<Template, Diagnostics> {
        working::Template::new(scenario, flags).map(Template::of)
    }

    #[doc(hidden)]
    pub fn simulated(scenario: Source, flags: &ClusterFlags, more: Simulated) -> Result<Template, Diagnostics> {
        working::Template::simulated(scenario, flags, more).map(Template::of)
    }

    #[doc(hidden)]
    pub fn text(&self) -> String {
        self.working.text()
    }

    fn of(working: working::Template) -> Template {
        let script = script_of(Source::new(working.scenario.plan.path.clone(), working.text()));
        Template { scenario: LiveScenario::of(working.scenario.clone()), script, working }
    }
}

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
    /// Whether permanent errors and faults of admin requests are injected too.
    pub all_faults: bool,
    /// The client ids whose requests are no targets.
    pub skipped_clients: Vec<String>,
    /// The folder for the scenarios of findings.
    pub regressions: PathBuf,
}

impl Options {
    fn working(&self) -> working::Options {
        let given = self.clone();
        let mut template = given.template.working;
        template.scenario = given.template.scenario.working();
        working::Options {
            tribunal: given.tribunal,
            template,
            serve_flags: given.serve_flags,
            command: given.command,
            budget: given.budget,
            timeout: given.timeout,
            max_delay: given.max_delay,
            seeds: given.seeds,
            part: given.part,
            jobs: given.jobs,
            fail_fast: given.fail_fast,
            shrink: given.shrink,
            all_faults: given.all_faults,
            skipped_clients: given.skipped_clients,
            regressions: given.regressions,
        }
    }

    /// See [`working::Options::can_continue`].
    pub fn can_continue(&self, earlier: &ProgramHunt) -> Result<(), String> {
        self.working().can_continue(earlier)
    }
}

/// See [`working::hunt_with`].
pub fn hunt(options: &Options, interrupted: &AtomicBool, progress: Progress<'_>) -> (ProgramHunt, Option<Problem>) {
    hunt_with(options, &MoreOptions::default(), interrupted, progress)
}

#[doc(hidden)]
pub fn hunt_with(
    options: &Options,
    more: &MoreOptions,
    interrupted: &AtomicBool,
    progress: Progress<'_>,
) -> (ProgramHunt, Option<Problem>) {
    working::hunt_with(&options.working(), more, interrupted, progress)
}
