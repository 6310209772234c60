//! Finds the topics and groups whose names a simulated program draws at random. Runs with one seed draw the same ones.

use std::path::Path;
use std::time::Duration;

use tribunal_contract::SortedSet;
use tribunal_service::run::observed::Observed;

use crate::options::Options;
use crate::trial::{Course, Starts, Trial, scenario};

/// A longer file is not searched for names.
const LONGEST_FILE: u64 = 1 << 20;

/// A run without faults that has another seed. `None` if it fails, or if no name can be random, which saves a start.
pub(crate) fn run_with_another_seed(
    options: &Options,
    first: &Observed,
    timeout: Duration,
    is_cancelled: &dyn Fn() -> bool,
) -> Option<Observed> {
    if !options.is_simulated() || are_all_names_written(options, first) {
        return None;
    }
    let options = Options { template: options.template.with_other_seed(), ..options.clone() };
    let scenario = scenario(&options, &[], timeout);
    let trial = Trial::run(&options, &Starts::default(), &scenario, Course::Whole, is_cancelled).ok()??;
    trial.failure().is_none().then_some(trial.observed)
}

/// Whether each topic and group of a run stands in its scenario, or in a file of the project that it has read.
fn are_all_names_written(options: &Options, run: &Observed) -> bool {
    let [_clients, topics, groups] = &run.names;
    let scenario = options.template.text();
    let mut unwritten = SortedSet::from_iter(topics.iter().chain(groups).filter(|name| !scenario.contains(*name)));
    let project = std::env::current_dir().unwrap_or_default();
    for file in run.files.iter().filter(|file| file.starts_with(&project) && is_own_and_short(file)) {
        if unwritten.is_empty() {
            break;
        }
        // Compiled code has its names between other bytes.
        let bytes = std::fs::read(file).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        unwritten.retain(|name| !text.contains(*name));
    }
    unwritten.is_empty()
}

fn is_own_and_short(file: &Path) -> bool {
    let is_of_library = file.iter().any(|part| part == "node_modules" || part == "site-packages");
    !is_of_library && file.metadata().is_ok_and(|own| own.is_file() && own.len() <= LONGEST_FILE)
}
