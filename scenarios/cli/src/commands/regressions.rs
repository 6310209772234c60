//! Where regressions are kept, running them with corrected settings, and what it takes for one to pass.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_drill::measure::save;
use tribunal_language::files::LoadError;
use tribunal_language::{Plan, Scenario};
use tribunal_reports::ReportError;
use tribunal_reports::own_file::scenario_place;
use tribunal_reports::words::list;
use tribunal_service::regression::Variations;
use tribunal_world::run::{
    How, RunError, RunOptions, RunRequest, Subject, World, judge, run_caught, unless_interrupted,
};

use super::args::{MessageFormat, OutputArgs};
use super::init;
use super::output::{note, print_line};
use super::select::{self, Selection};
use super::wrong::{Cause, Wrong};

/// The folder of projects that `init` has not set up, and of hunts in programs, whose files `run` does not take.
pub(super) const DEFAULT: &str = "scenarios/regressions";
/// The folder that the CI files of `init` run.
const OF_INIT: &str = "tribunal/regressions";

/// The number of seeds of its scenario that are tried before a regression passes.
const SEEDS_OF_SCENARIO: usize = 20;

/// A plan that `shrink` has saved for a failure without planted bugs.
pub(super) struct Regression {
    /// The user's file.
    file: String,
    /// The property that has failed.
    property: String,
    /// The scenario whose settings it runs with.
    scenario: Option<Arc<Scenario>>,
}

/// The regressions of a command, by the paths of their runs.
pub(super) type Regressions = BTreeMap<String, Regression>;

/// The folder for shrunk plans. A project that has saved plans before keeps its folder.
pub(super) fn folder(given: Option<&Path>) -> PathBuf {
    let is_in_ci = |file: &&str| std::fs::read_to_string(file).is_ok_and(|text| text.contains(OF_INIT));
    let has_plans =
        || select::files(&[DEFAULT.into()]).is_ok_and(|files| files.iter().any(tribunal_language::plan::is_plan));
    match given {
        Some(given) => given.to_owned(),
        None if !init::CI_FILES.iter().any(is_in_ci) && !Path::new(OF_INIT).is_dir() => DEFAULT.into(),
        None if !Path::new(OF_INIT).is_dir() && has_plans() => {
            note(format!("note: your plans are in {DEFAULT}, but the CI file runs {OF_INIT}: move them there"));
            DEFAULT.into()
        }
        None => OF_INIT.into(),
    }
}

/// Gives each plan the settings of a scenario file, or of the scenario of its name in a folder, and says what that changes.
/// Returns the runs, and the regressions among them.
pub(super) fn with_settings(
    mut runs: Vec<RunRequest>,
    from: Option<&Path>,
    out: &Path,
    output: OutputArgs,
) -> Result<(Vec<RunRequest>, Regressions), Wrong> {
    let mut regressions = Regressions::new();
    for run in &runs {
        if let Subject::Plan(plan, path) = &run.subject
            && let Some(found) = plan.found.as_ref().filter(|found| found.bugs.is_empty())
        {
            // A signature begins with its property.
            let property = found.signature.split(':').next().unwrap_or_default().to_owned();
            regressions.insert(path.clone(), Regression { file: path.clone(), property, scenario: None });
        }
    }
    let Some(from) = from else { return Ok((runs, regressions)) };
    let mut scenarios = Vec::new();
    for source in select::files(&[from.to_owned()])? {
        if let Selection::Scenario(scenario) = Selection::of(source).map_err(LoadError::from)? {
            scenarios.push(scenario);
        }
    }
    if scenarios.is_empty() {
        return Err(Wrong::usage(SettingsFromError::NoScenario(from.to_owned())));
    }
    // With a folder, a project may have no regression yet.
    if !from.is_dir() && runs.iter().all(|run| matches!(run.subject, Subject::Seed(..))) {
        return Err(Wrong::usage(SettingsFromError::NoPlan));
    }
    let say = |text: String| if output.message_format == MessageFormat::Human { print_line(text) } else { note(text) };
    for run in &mut runs {
        let Subject::Plan(plan, path) = &mut run.subject else { continue };
        let Some(scenario) = scenarios.iter().find(|scenario| !from.is_dir() || scenario.name == plan.scenario) else {
            say(format!("note: {path} keeps its settings: {} has no scenario named {}", from.display(), plan.scenario));
            continue;
        };
        let changed = plan.with_settings_of(scenario).map_err(|why| {
            Wrong::usage(SettingsFromError::Unfit {
                plan: path.clone(),
                scenario: scenario.path.clone(),
                cause: why.into(),
            })
        })?;
        let changes = changed.changes_from(plan);
        let regression = regressions.remove(path);
        if !changes.is_empty() {
            say(format!("note: {path} runs with {} from {}", list(changes), scenario.path));
            // The replay command must repeat this run, not the plan as it was.
            *path = save_as(&changed, &out.join("corrected"), path).map_err(Wrong::usage)?;
            *plan = Arc::new(changed);
        }
        if let Some(regression) = regression {
            regressions.insert(path.clone(), Regression { scenario: Some(scenario.clone()), ..regression });
        }
    }
    Ok((runs, regressions))
}

/// Saves a plan in a folder, under the name of the regression that it is made of. Returns its path.
fn save_as(plan: &Plan, folder: &Path, regression: &str) -> Result<String, RunError> {
    let path = scenario_place(&folder.join(Path::new(regression).file_name().unwrap_or_default()));
    save(&path, &plan.to_toml())?;
    Ok(path.display().to_string())
}

/// Replaces each regression that passes with a variation of it that still fails, so that an unrelated edit hides no weakness.
pub(super) fn vary(
    runs: &mut [RunRequest],
    regressions: &Regressions,
    options: &RunOptions,
    world: &dyn World,
) -> Result<(), RunError> {
    let how = How { bugs: &options.bugs, ..How::default() };
    for run in runs {
        let Subject::Plan(plan, path) = &run.subject else { continue };
        let Some(regression) = regressions.get(path) else { continue };
        if !needs_variations(plan, world) {
            continue;
        }
        let finished_search = unless_interrupted(regression.failing_variation(plan, world, &how))?;
        let Some((mut variation, description)) = finished_search.flatten() else { continue };
        note(format!("note: the saved run of {} no longer fails, but {description} does", regression.file));
        // `found` describes the saved run, whose trace the variation does not have.
        variation.found = None;
        let path = save_as(&variation, &options.out.join("varied"), &regression.file)?;
        run.subject = Subject::Plan(Arc::new(variation), path);
    }
    Ok(())
}

fn needs_variations(regression: &Plan, world: &dyn World) -> bool {
    let tests_own_broker = !regression.cluster.predicts_kafka();
    // New settings remove `found` from a plan.
    let has_its_saved_settings = regression.found.is_some();
    let is_left_to_variations_of_programs = world.starts_programs() && has_its_saved_settings;
    !tests_own_broker && !is_left_to_variations_of_programs
}

impl Regression {
    /// A run that shows the saved failure, and its description. `None` if the plan itself still fails, or if nothing does.
    fn failing_variation(
        &self,
        plan: &Plan,
        world: &dyn World,
        how: &How<'_>,
    ) -> Result<Option<(Plan, String)>, ReportError> {
        /// The number of the first variation, which is the unchanged plan.
        const UNCHANGED: u32 = 0;
        // A run with programs takes seconds, so it gets only the few variations of seeds and times.
        let is_slow = world.starts_programs();
        let property = self.property.clone();
        let variations = if is_slow {
            Variations::new(plan, Some(property))
        } else {
            Variations::with_other_targets(plan, property)
        };
        match variations.first_failing(UNCHANGED, world, how)? {
            Some((UNCHANGED, _)) => Ok(None),
            Some((_, varied)) => Ok(Some((varied, "a run with its faults at nearby targets or times".into()))),
            None if is_slow => Ok(None),
            None => self.failing_seed_of_scenario(world, how),
        }
    }

    /// Shrunk faults are as short as they can be, so they miss a cluster with longer timeouts. The scenario's own faults do not.
    fn failing_seed_of_scenario(
        &self,
        world: &dyn World,
        how: &How<'_>,
    ) -> Result<Option<(Plan, String)>, ReportError> {
        let Some(scenario) = &self.scenario else { return Ok(None) };
        if scenario.faults.is_empty() {
            return Ok(None);
        }
        for seed in (scenario.seeds.start..=u64::MAX).take(SEEDS_OF_SCENARIO) {
            let plan = Plan::generate(scenario, seed);
            let trial = run_caught(world, &plan, how)?;
            let [failures, _expected, _allowed] = judge(&plan.expect, trial.violations);
            if failures.iter().any(|failure| failure.property.name() == self.property) {
                return Ok(Some((plan, format!("seed {seed:#x} of {}", scenario.path))));
            }
        }
        Ok(None)
    }
}

/// Why `--settings-from` cannot be followed.
#[derive(Debug)]
enum SettingsFromError {
    NoPlan,
    NoScenario(PathBuf),
    Unfit { plan: String, scenario: String, cause: Cause },
}

impl fmt::Display for SettingsFromError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoPlan => {
                write!(f, "--settings-from changes plans, and none is named: name a file that `shrink` has saved")
            }
            Self::NoScenario(path) => {
                write!(f, "{}: --settings-from needs a scenario file, not a plan", path.display())
            }
            Self::Unfit { plan, scenario, cause } => {
                write!(f, "{plan} does not fit {scenario}: {cause}; shrink a new failure, or delete the file")
            }
        }
    }
}

impl std::error::Error for SettingsFromError {}
