//! Where regressions are kept, running them with corrected settings, and what it takes for one to pass.

use std::collections::BTreeMap;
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
use super::select::{self, Selection, Wrong};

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
/// Also returns the regressions among them that must pass in variations too.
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
        return Err(Wrong::Usage(format!("{}: --settings-from needs a scenario file, not a plan", from.display())));
    }
    // With a folder, a project may have no regression yet.
    if !from.is_dir() && runs.iter().all(|run| matches!(run.subject, Subject::Seed(..))) {
        return Err(Wrong::Usage(
            "--settings-from changes plans, and none is named: name a file that `shrink` has saved".into(),
        ));
    }
    let say = |text: String| if output.message_format == MessageFormat::Human { print_line(text) } else { note(text) };
    for run in &mut runs {
        let Subject::Plan(plan, path) = &mut run.subject else { continue };
        let Some(scenario) = scenarios.iter().find(|scenario| !from.is_dir() || scenario.name == plan.scenario) else {
            say(format!("note: {path} keeps its settings: {} has no scenario named {}", from.display(), plan.scenario));
            continue;
        };
        let unfit = |why| {
            Wrong::Usage(format!(
                "{path} does not fit {}: {why}; shrink a new failure, or delete the file",
                scenario.path
            ))
        };
        let changed = plan.with_settings_of(scenario).map_err(unfit)?;
        let changes = changed.changes_from(plan);
        let regression = regressions.remove(path);
        if !changes.is_empty() {
            say(format!("note: {path} runs with {} from {}", list(changes), scenario.path));
            // The replay command must repeat this run, not the plan as it was.
            *path = save_as(&changed, &out.join("corrected"), path).map_err(|error| Wrong::Usage(error.to_string()))?;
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

/// Replaces each regression that passes with a variation of it that still fails. Those that test Tribunal's own broker run as
/// they are, and `variations.rs` varies those of programs that have kept their settings.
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
        let is_varied_later = world.starts_programs() && plan.found.is_some();
        if !plan.cluster.predicts_kafka() || is_varied_later {
            continue;
        }
        let Some((plan, what)) = unless_interrupted(regression.failing_variation(plan, world, &how))?.flatten() else {
            continue;
        };
        note(format!("note: the saved run of {} no longer fails, but {what} does", regression.file));
        // The trace hash is that of the saved run.
        let plan = Plan { found: None, ..plan };
        let path = save_as(&plan, &options.out.join("varied"), &regression.file)?;
        run.subject = Subject::Plan(Arc::new(plan), path);
    }
    Ok(())
}

impl Regression {
    /// A run that shows the saved failure, and the words for it. `None` if the plan itself fails, or if nothing does.
    fn failing_variation(
        &self,
        plan: &Plan,
        world: &dyn World,
        how: &How<'_>,
    ) -> Result<Option<(Plan, String)>, ReportError> {
        // A run with programs takes seconds, so it gets few variations.
        let is_slow = world.starts_programs();
        let property = self.property.clone();
        let variations = if is_slow {
            Variations::new(plan, Some(property))
        } else {
            Variations::with_other_targets(plan, property)
        };
        match variations.first_failing(0, world, how)? {
            Some((0, _)) => return Ok(None),
            Some((_, varied)) => return Ok(Some((varied, "a run with its faults at nearby targets or times".into()))),
            None => {}
        }
        // Shrunk faults are as short as they can be, so they miss a cluster with longer timeouts. The scenario's own do not.
        let Some(scenario) = self.scenario.as_ref().filter(|scenario| !scenario.faults.is_empty() && !is_slow) else {
            return Ok(None);
        };
        for seed in (scenario.seeds.start..=u64::MAX).take(SEEDS_OF_SCENARIO) {
            let plan = Plan::generate(scenario, seed);
            let [violations, ..] = judge(&plan.expect, run_caught(world, &plan, how)?.violations);
            if violations.iter().any(|violation| violation.property.name() == self.property) {
                return Ok(Some((plan, format!("seed {seed:#x} of {}", scenario.path))));
            }
        }
        Ok(None)
    }
}
