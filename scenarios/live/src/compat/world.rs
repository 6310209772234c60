//! The deterministic world with switches for its next run, in place of options.

use std::borrow::Borrow;
use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock};

use tribunal_clusters::deterministic::{DeterministicWorld as Working, Options, Replayed};
use tribunal_common::Bug;
use tribunal_contract::Span;
use tribunal_host::lock;
use tribunal_language::internal::{Client, Plan};
use tribunal_reports::{Answer, ReportError};
use tribunal_service::regression::checked;
use tribunal_world::capabilities::Capabilities;
use tribunal_world::internal::{How, HuntScope, Trial, World};

use crate::hunt::Observed;
use crate::real::Brokers;

thread_local! {
    /// Whether this thread's runs leave what was asked of the next run to a later one.
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
}

/// The released form of [`Working`].
#[doc(hidden)]
#[derive(Default)]
pub struct DeterministicWorld {
    working: Working,
    switches: Mutex<Options>,
    starts: OnceLock<(Option<PathBuf>, bool)>,
}

impl DeterministicWorld {
    pub const NAME: &str = Working::NAME;

    pub fn new(brokers: Option<Brokers>, client: Option<Client>) -> Result<DeterministicWorld, String> {
        let mut options = Options::default();
        options.client = client;
        options.add_single_faults = Some(tribunal_program_hunt::add_single_faults);
        Ok(DeterministicWorld { working: Working::new(brokers, options)?, ..DeterministicWorld::default() })
    }

    fn for_next_run(&self) -> Working {
        self.working.with(|options| {
            let switches = &mut *lock(&self.switches);
            (options.explains, options.is_probe) = (switches.explains, IS_QUIET.get());
            (options.images, options.has_early_starts) = self.starts.get().cloned().unwrap_or_default();
            if !options.is_probe {
                options.shown = std::mem::take(&mut switches.shown);
            }
        })
    }

    pub fn show_in_next_run(&self, logs: Vec<u32>) {
        lock(&self.switches).shown.logs = logs;
    }

    pub fn echo_next_run(&self) {
        lock(&self.switches).shown.has_output = true;
    }

    pub fn compare_next_run(&self, folder: &Path) {
        lock(&self.switches).shown.replayed = Replayed::read(folder);
    }

    pub fn explain_with_replays(&self) {
        lock(&self.switches).explains = true;
    }

    pub fn start_from(&self, images: Option<PathBuf>, has_early_starts: bool) {
        self.starts.get_or_init(|| (images, has_early_starts));
    }

    /// Makes runs that do not count as the next run.
    pub fn quietly<T>(runs: impl FnOnce() -> T) -> T {
        let before = IS_QUIET.replace(true);
        let result = runs();
        IS_QUIET.set(before);
        result
    }

    pub fn brokers(&self) -> Option<&Brokers> {
        self.working.brokers()
    }

    pub fn capabilities(&self) -> Capabilities {
        self.working.capabilities()
    }

    pub fn stored_name(&self) -> String {
        self.working.stored_name()
    }

    pub fn install(&self) -> Result<(), String> {
        self.working.install()
    }

    pub fn write_to(out: &Path) {
        Working::write_to(out)
    }

    pub fn differences(first: &Path, second: &Path) -> Vec<String> {
        Working::differences(first, second)
    }

    pub fn has_written(folder: &Path) -> bool {
        Working::has_written(folder)
    }

    pub fn has_only_program_failed(&self) -> bool {
        self.working.has_only_program_failed()
    }

    pub fn refusal(&self, plan: &Plan) -> Result<Option<String>, String> {
        self.working.refusal(plan)
    }

    pub fn trial(&self, plan: &Plan, bugs: &[Bug], sequence: Option<&Path>) -> Observed {
        match sequence {
            Some(file) => Observed::unusable(super::run::foreign_sequence(file)),
            None => self.for_next_run().trial(plan, bugs),
        }
    }

    pub fn inspect(
        &self,
        plan: &Plan,
        bugs: &[Bug],
        until: Span,
        wants_stacks: bool,
        files: Option<&Path>,
    ) -> Result<String, String> {
        self.working.inspect(plan, bugs, until, wants_stacks, files)
    }

    pub fn skipped_percent() -> u64 {
        Working::skipped_percent()
    }
}

impl World for DeterministicWorld {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        self.for_next_run().run_shown(plan, how)
    }

    fn answer(&self, plan: &Plan, how: &How<'_>) -> Result<(Trial, Answer), ReportError> {
        self.for_next_run().answer_shown(plan, how)
    }

    fn hunt_scope(&self) -> Result<Option<HuntScope>, String> {
        self.working.hunt_scope()
    }

    fn starts_brokers(&self) -> bool {
        self.working.starts_brokers()
    }

    fn starts_programs(&self) -> bool {
        self.working.starts_programs()
    }
}

/// The same world, in which a saved finding must have all its faults.
#[doc(hidden)]
pub struct WithRegressions<W>(pub W);

impl<W: Borrow<DeterministicWorld> + Sync> World for WithRegressions<W> {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        self.0.borrow().run(plan, how).map(|trial| checked(plan, trial))
    }

    fn answer(&self, plan: &Plan, how: &How<'_>) -> Result<(Trial, Answer), ReportError> {
        self.0.borrow().answer(plan, how).map(|(trial, answer)| (checked(plan, trial), answer))
    }

    fn hunt_scope(&self) -> Result<Option<HuntScope>, String> {
        self.0.borrow().hunt_scope()
    }

    fn starts_brokers(&self) -> bool {
        self.0.borrow().starts_brokers()
    }

    fn starts_programs(&self) -> bool {
        self.0.borrow().starts_programs()
    }
}
