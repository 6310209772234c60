//! Writes the scenario and the page of each counterexample, and runs it.

use std::path::Path;
use std::sync::Arc;

use tribunal_checker::tolerance::{Counterexample, Settings};
use tribunal_drill::measure::{Measured, measure, record, save};
use tribunal_drill::search::{HARMS, Layout, Subject, shown_harm};
use tribunal_explain::Harm;
use tribunal_language::{Scenario, Source};
use tribunal_reports::own_file;
use tribunal_reports::steps::{StepRecord, Steps};
use tribunal_reports::words::describe_world;
use tribunal_world::run::{World, unless_interrupted};

use super::answers::{Cell, Checked, Example};
use super::cluster_steps::{self, Course};
use super::error::CheckError;
use super::{output, partitions, scenario};
use crate::commands::progress;
use crate::commands::worlds::{self, Chosen};

/// The seeds that a scenario gets to show its harm. What a power loss leaves of unsynced data is chance.
const SEEDS: u64 = 16;
/// The most brokers that a world of child processes starts.
const MOST_REAL_BROKERS: u32 = 9;

pub(super) fn run(
    checked: &mut Checked<'_>,
    subject: &Subject,
    chosen: &Chosen<'_>,
    folder: &Path,
) -> Result<(), CheckError> {
    // A counterexample of earlier settings would mislead.
    for name in HARMS.into_iter().flat_map(|harm| [harm.name().to_owned(), format!("{}-zones", harm.name())]) {
        let file = own_file::scenario_place(&folder.join(name).with_extension("toml"));
        own_file::remove_scenario(&file);
        own_file::remove_page(&file.with_extension("html"));
    }
    let (topic, names, settings) =
        (&checked.topic.name, checked.names_in_words(), checked.settings(subject).join(", "));
    for line in &mut checked.lines {
        let (harm, cells) =
            (line.harm, [Some((&mut line.brokers, "")), line.zones.as_mut().map(|cell| (cell, "-zones"))]);
        for (cell, suffix) in cells.into_iter().flatten() {
            let Some(example) = cell.example.clone() else { continue };
            let file = own_file::scenario_place(&folder.join(format!("{}{suffix}.toml", harm.name())));
            let ran = cell.run(&example, (&subject.layout, topic, harm), chosen, &file);
            let Some(steps) = unless_interrupted(ran)? else { continue };
            let mut paragraphs = vec![format!("Settings: {settings}.")];
            paragraphs.extend(cell.runs.iter().map(|run| format!("As a scenario {}.", output::run_line(run))));
            if let Example::Partition(settings, _) = &example {
                let brokers = partitions::brokers_of_kind(checked.topic, settings.replicas);
                let (own, users) = (brokers.len(), subject.layout.name_of_brokers(&brokers));
                paragraphs.push(format!("The replicas are numbered from 1 to {own} here, and stand for your {users}."));
            }
            let title = format!("{names}: {} {}", harm.once(), cell.when());
            steps.write_page(&file.with_extension("html"), &title, &paragraphs, &file)?;
            cell.file = Some(file);
        }
    }
    Ok(())
}

impl Cell {
    /// Saves a counterexample as `file` and runs it. Returns the steps for its page.
    fn run(
        &mut self,
        example: &Example,
        (layout, topic, harm): (&Layout, &str, Harm),
        chosen: &Chosen<'_>,
        file: &Path,
    ) -> Result<Steps, CheckError> {
        let text = |seed: u64| match example {
            Example::Cluster(witness) => witness.trial.text(layout, topic, harm, seed),
            Example::Partition(settings, way) => scenario::text(topic, settings, harm, way, seed),
        };
        let shown = |run: &Measured| match example {
            Example::Cluster(witness) => witness.trial.shown(harm, topic, run),
            Example::Partition(_, way) => shown_harm(harm, run, topic, scenario::stop(way)),
        };
        let parse = |seed: u64| {
            let source = worlds::for_world(Source::new(file.to_string_lossy(), text(seed)));
            Scenario::parse(source).map(Arc::new).map_err(CheckError::Example)
        };
        let first = if let Example::Cluster(witness) = example { witness.trial.seed } else { 0 };
        let (out, mut parsed, mut seen) = (file.with_file_name("runs"), parse(first)?, None);
        for seed in first..first + SEEDS {
            let own: &dyn World = &tribunal_world::KernelWorld;
            seen = shown(&measure(&parsed, seed, own, &out)?);
            if seen.is_some() {
                parsed = parse(seed)?;
                break;
            }
        }
        save(file, &text(parsed.seeds.start))?;
        let steps = match example {
            Example::Cluster(witness) => {
                let observations = cluster_steps::observe(&parsed, &file.with_extension("observed"))?;
                let course = Course { layout, trial: &witness.trial, topic, observations: &observations };
                course.steps(harm, seen.as_deref())
            }
            Example::Partition(settings, way) => steps_of_partition(settings, way),
        };
        self.runs.push((describe_world("sim", true), seen));
        let fits =
            chosen.brokers().is_none() || parsed.cluster.brokers.max(parsed.cluster.dedicated()) <= MOST_REAL_BROKERS;
        if chosen.name() != "sim" && fits {
            let world = chosen.world();
            progress::stage(format!("running {} on {}", file.display(), chosen.description()));
            let run = record(&parsed, parsed.seeds.start, world, &out)?;
            self.runs.push((chosen.description(), shown(&run)));
        } else if !fits {
            crate::commands::note(format!(
                "note: {} does not run on {}, which has at most {MOST_REAL_BROKERS} brokers",
                file.display(),
                chosen.name()
            ));
        }
        Ok(steps)
    }
}

fn steps_of_partition(settings: &Settings, way: &Counterexample) -> Steps {
    let ids = Vec::from_iter(1..=u32::from(settings.replicas));
    let brokers = ids.iter().map(|id| format!("broker {id}"));
    let nodes = brokers.chain(["controller", "producer"].map(str::to_owned));
    let start = if way.begins_empty {
        "the cluster is healthy, and has no record yet"
    } else {
        "record r1 is written to the healthy cluster"
    };
    let steps = way.steps.iter().map(|step| {
        let mut record = StepRecord::new(step.text(&ids), step.action.fault().is_some(), step.states.clone());
        record.effects.clone_from(&step.effects);
        record.messages.extend(step.messages.iter().map(|sent| (sent.from, sent.to, sent.name.clone())));
        record
    });
    let mut all = vec![StepRecord::new(start.to_owned(), false, way.start.clone())];
    all.extend(steps);
    if let Some(last) = all.last_mut() {
        last.harm = Some(way.harm.clone());
    }
    Steps::new(nodes.collect(), all)
}
