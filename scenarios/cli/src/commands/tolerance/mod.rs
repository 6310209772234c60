//! `tribunal check` for a scenario or a deployment: what each of its topics tolerates.
//!
//! Two searches answer together, and the smaller number of faults counts: the model checker on one partition, and the simulator
//! on the whole cluster.
//!
//! | For | Open |
//! |---|---|
//! | the model checker's part | `partitions.rs`, and `scenario.rs` for its counterexamples |
//! | the answers of both, and the verdict | `answers.rs` |
//! | running and saving a counterexample | `examples.rs`, and `cluster_steps.rs` for the page of one in the whole cluster |
//! | the listed defects that lower an answer | `defects.rs` |
//! | changes with which a topic tolerates more | `remedies.rs`, and `costs.rs` for what they make worse |
//! | verdicts that rest on a guess | `guesses.rs` |
//! | the comparison with `--baseline` | `gate/mod.rs` |
//! | why a check can end without an answer | `error.rs` |
//! | text, JSON and the table of topics by harms | `output.rs`, `summary.rs` |

mod answers;
mod cluster_steps;
mod costs;
mod defects;
mod error;
mod examples;
pub(super) mod gate;
mod guesses;
mod output;
mod partitions;
mod remedies;
mod scenario;
mod summary;

use std::num::NonZeroUsize;
use std::path::Path;
use std::time::{Duration, Instant};

use tribunal_checker::tolerance::Settings;
use tribunal_contract::StableSort;
use tribunal_drill::key_use::{self, Command};
use tribunal_drill::search::{self, Limits, Search};
use tribunal_language::files::{FileError, LoadError};
use tribunal_language::{Deployment, Scenario, Source};
use tribunal_reports::cases::Case;
use tribunal_world::run::{GRACE, with_grace};

use self::answers::Checked;
use self::error::CheckError;
use self::partitions::Partitions;
use self::summary::Summary;
use super::args::{CheckArgs, MessageFormat};
use super::worlds::Chosen;
use super::wrong::{Wrong, say_error};
use super::{Exit, ci, json, print, progress};

/// The whole cluster always gets every sequence of this many faults, and longer ones as far as `FURTHER_WORK` allows.
const REQUIRED_FAULTS: u8 = 2;
const USUAL_FAULTS: u8 = 3;
/// About a thousand runs of a small cluster.
const FURTHER_WORK: u64 = 12_000;
/// The most runs, unless `--limit` gives another number.
const RUNS: u64 = 40_000;

/// A scenario, ready to be checked.
pub(super) struct Subject {
    pub(super) name: String,
    source: Source,
    scenario: Scenario,
    /// The file's key `world`.
    world: Option<String>,
    /// What the check leaves out of the file.
    notes: Vec<String>,
}

/// Both searches, which remember their results.
struct Searches {
    cluster: Search,
    partitions: Partitions,
}

/// What the output of every topic refers to.
struct Context<'c> {
    subject: &'c search::Subject,
    deployment: Deployment,
    /// The number of faults that must do no harm.
    tolerated: u8,
    notes: Vec<String>,
}

/// Checks and prints each subject, and then one summary.
pub(super) fn check(
    subjects: &[Subject],
    args: &CheckArgs,
    chosen: &Chosen<'_>,
    out: &Path,
) -> (Vec<(Exit, Case)>, Summary) {
    let (mut cases, mut summary) = (Vec::new(), Summary::default());
    for subject in subjects.iter().take_while(|_| !super::interrupt::has_come()) {
        summary.scenarios += 1;
        match subject.check(args, chosen, out, &mut summary) {
            Ok(own) => cases.extend(own),
            Err(error) => {
                let error = error.to_string();
                say_error(&error, args.output);
                let case = ci::case(&subject.name, Exit::Failed, &error);
                summary.unchecked.push(super::ci::row(Exit::Failed, &case));
                cases.push((Exit::Failed, case));
            }
        }
    }
    match args.output.message_format {
        _ if summary.is_empty() => {}
        MessageFormat::Human => print(&summary.text(subjects.len() > 1)),
        MessageFormat::Json => json::print(&summary.record()),
    }
    (cases, summary)
}

impl Subject {
    pub(super) fn of(source: Source) -> Result<Subject, Wrong> {
        Subject::read(source, false)
    }

    pub(super) fn imported(args: &CheckArgs) -> Result<Subject, Wrong> {
        let imported = tribunal_import::scenario("cluster", &args.from, args.cluster.as_deref(), args.versions);
        let (text, remarks) = imported.map_err(|why| FileError { path: "--from".to_owned(), why: why.to_string() })?;
        let mut subject = Subject::read(Source::new("the imported scenario", text), true)?;
        // What the import has assumed or left out belongs beside the verdict.
        for line in remarks.lines() {
            line.strip_prefix("note: ").map_or_else(|| super::note(line), |note| subject.notes.push(note.to_owned()));
        }
        Ok(subject)
    }

    fn read(source: Source, is_imported: bool) -> Result<Subject, Wrong> {
        // Only the settings matter, so the file may have apps, and needs no workload.
        let scenario = Scenario::parse_for_apps(source.clone().for_simulated_processes()).map_err(LoadError::from)?;
        let most = Settings::MOST_REPLICAS;
        let why = match scenario.topics.iter().find(|topic| topic.replication > most.into()) {
            Some(topic) => {
                format!(
                    "{} has {} replicas, and a check takes at most {most}: use `drill`",
                    topic.name, topic.replication
                )
            }
            None if scenario.topics.is_empty() => "it has no [[topic]]: add the one to check".to_owned(),
            None => {
                let root = toml::de::DeTable::parse_recoverable(source.text()).0;
                let world = root.get_ref().get("world").and_then(|world| world.get_ref().as_str()).map(str::to_owned);
                let notes = key_use::notes(Command::Check, &source, &scenario, is_imported);
                return Ok(Subject { name: scenario.name.clone(), source, scenario, world, notes });
            }
        };
        Err(FileError { path: source.name().to_owned(), why }.into())
    }

    fn check(
        &self,
        args: &CheckArgs,
        chosen: &Chosen<'_>,
        out: &Path,
        summary: &mut Summary,
    ) -> Result<Vec<(Exit, Case)>, CheckError> {
        let world = if args.world.is_given() { Some(chosen.name()) } else { self.world.as_deref() };
        let subject = search::Subject::of(&self.scenario, world);
        let context = Context {
            subject: &subject,
            deployment: self.scenario.cluster.deployment.clone().unwrap_or_default(),
            tolerated: args.tolerate.unwrap_or(1),
            notes: [&subject.notes[..], &self.notes].concat(),
        };
        let mut searches = Searches::new(args, &subject);
        let doubts = guesses::find(&self.source, &subject, world, context.tolerated, &mut searches)?;
        progress::stage(format!("searching the whole cluster of {}", self.name));
        let mut all = Checked::of(&subject, &doubts, &mut searches)?;
        let searched = output::searched(&context, &searches);
        all.stable_sort_by_key(|checked| checked.rank(context.tolerated));
        let (is_alone, mut cases) = (all.len() == 1, Vec::new());
        remedies::find(&mut all, &context, &mut searches)?;
        for checked in &mut all {
            let name = checked.topic.name.clone();
            let folder = if is_alone { out.join(&self.name) } else { out.join(&self.name).join(&name) };
            with_grace(GRACE, || examples::run(checked, &subject, chosen, &folder))?;
            let (exit, text) =
                (checked.verdict(context.tolerated).0, checked.text(&context, chosen.brokers().is_some()));
            match args.output.message_format {
                MessageFormat::Human => print(&format!("{text}\n")),
                MessageFormat::Json => json::print(&checked.record(&context)),
            }
            summary.add(&self.name, checked, &context);
            cases.push((exit, ci::case(&format!("{}: {name}", self.name), exit, &(text + &searched))));
        }
        if args.output.message_format == MessageFormat::Human {
            print(&format!("{searched}\n"));
        }
        summary.add_risks(&self.name, &context);
        Ok(cases)
    }
}

impl Searches {
    fn new(args: &CheckArgs, subject: &search::Subject) -> Searches {
        let required = args.tolerate.unwrap_or(0).max(REQUIRED_FAULTS);
        let deadline = args.time.and_then(|seconds| Instant::now().checked_add(Duration::from_secs(seconds)));
        let mut limits = Limits::of(required);
        (limits.faults, limits.further_work) = (required.max(USUAL_FAULTS), FURTHER_WORK);
        (limits.runs, limits.deadline) = (args.limit.unwrap_or(RUNS), deadline);
        limits.jobs = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Searches { cluster: Search::new(limits), partitions: Partitions::new(subject, required, args.limit, args.time) }
    }
}
