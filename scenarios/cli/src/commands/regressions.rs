//! Where regressions are kept, and running them with corrected settings.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_drill::measure::save;
use tribunal_language::files::LoadError;
use tribunal_reports::words::list;
use tribunal_world::run::{RunRequest, Subject};

use super::args::{MessageFormat, OutputArgs};
use super::init;
use super::output::{note, print_line};
use super::select::{self, Selection, Wrong};

/// The folder of projects that `init` has not set up, and of hunts in programs, whose files `run` does not take.
pub(super) const DEFAULT: &str = "scenarios/regressions";
/// The folder that the CI files of `init` run.
const OF_INIT: &str = "tribunal/regressions";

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
pub(super) fn with_settings(
    mut runs: Vec<RunRequest>,
    from: Option<&Path>,
    out: &Path,
    output: OutputArgs,
) -> Result<Vec<RunRequest>, Wrong> {
    let Some(from) = from else { return Ok(runs) };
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
        if !changes.is_empty() {
            say(format!("note: {path} runs with {} from {}", list(changes), scenario.path));
            // The replay command must repeat this run, not the plan as it was.
            let saved = out.join("corrected").join(Path::new(path).file_name().unwrap_or_default());
            save(&saved, &changed.to_toml()).map_err(|error| Wrong::Usage(error.to_string()))?;
            (*plan, *path) = (Arc::new(changed), saved.display().to_string());
        }
    }
    Ok(runs)
}
