//! Recordings of `tribunal serve --record`, and their replay.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use serde::Serialize;
use tribunal_common::Bug;
use tribunal_contract::{Span, Time};
use tribunal_language::command::CommandLine;
use tribunal_reports::causal::ChainStep;
use tribunal_reports::{FaultRecord, ReportError, ReportOptions, RunFolder, own_file, write_report};
use tribunal_server::recording::{Ending, Keep, Recording, RecordingError, Replay, Step, Values};
use tribunal_service::broker_reports::Reports;
use tribunal_service::run::recording::FAULTS;
use tribunal_service::scenario::LiveScenario;
use tribunal_service::transcript::{Origin, ReplayChecks};
use tribunal_world::{LogSource, LoggedBroker};

use super::args::{DEFAULT_OUT, MessageFormat, OutputArgs, ReplayArgs, Until};
use super::output::{line_of, note, print_line};
use super::replay_error::ReplayError;
use super::serve_args::{RecordKeep, RecordValues, ServeArgs};
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, json, print};

/// The copy of the scenario that the brokers were served with. It says which violations are expected.
const SCENARIO: &str = "scenario.toml";
const NOT_JUDGED: &str = "not checked: the cluster had data before the recording, or brokers elsewhere";
const ROTATED: &str = "not checked: the recording has dropped its beginning";
/// The length of a line about an event. Messages may have megabytes of records.
const LINE: usize = 400;

/// The recording in a folder, or the one that a run's folder was made of, with the hash of that run.
pub(super) fn behind(folder: &Path) -> Option<(PathBuf, Option<String>)> {
    if Replay::is_in(folder) {
        return Some((folder.to_owned(), None));
    }
    let verdict = RunFolder::open(folder).and_then(|run| run.read_verdict()).ok()?;
    let is_of_recording = verdict.seed.is_empty() && !folder.join("plan.toml").exists();
    is_of_recording.then(|| (verdict.path.into(), Some(verdict.trace_hash)))
}

/// Begins to record.
pub(super) fn begin(folder: &Path, args: &ServeArgs) -> Result<Arc<Recording>, RecordingError> {
    let values = match args.record_values {
        RecordValues::None => Values::None,
        RecordValues::Hash => Values::Hash,
        RecordValues::All => Values::All,
    };
    let keep = match args.record_keep {
        RecordKeep::First => Keep::First,
        RecordKeep::Last => Keep::Last,
    };
    let recording = Recording::create(folder, args.record_limit, keep, values)?;
    if let Some(scenario) = &args.scenario {
        let copied = copy_scenario(scenario, &folder.join(SCENARIO));
        copied.map_err(|error| RecordingError::Folder { folder: folder.to_owned(), error })?;
    }
    Ok(recording)
}

/// Copies a scenario without its passwords. It may be in the recording's folder already.
fn copy_scenario(scenario: &Path, copy: &Path) -> std::io::Result<()> {
    let text = tribunal_text::read(scenario)?;
    if tribunal_text::read(copy).is_ok_and(|there| there == text) {
        return Ok(());
    }
    if own_file::scenario_place(copy) != copy {
        return Err(std::io::Error::other(format!("it has another {SCENARIO}; move that, or choose another folder")));
    }
    own_file::write_scenario(copy, &text)
}

/// The faults of a recording. There are none without a scenario or a console.
fn faults(folder: &Path) -> Result<Vec<FaultRecord>, ReportError> {
    let path = folder.join(FAULTS);
    let Ok(text) = fs::read(&path) else { return Ok(Vec::new()) };
    let why = |error| format!("{error}; remove the file to get a report without faults");
    serde_json::from_slice(&text).map_err(|error| ReportError::Corrupt { path, why: why(error) })
}

/// What a recording has cost, in a line.
pub(super) fn told(recording: &Recording, folder: &Path) -> String {
    let (events, bytes) = recording.size();
    let size = bytes as f64 / 1e6;
    let limit = if recording.is_full() { "; it has reached --record-limit, so the end is missing" } else { "" };
    let kept = if recording.whole_from() > 0 { " and dropped the oldest" } else { "" };
    let replay = CommandLine::new("replay").path(folder).finish();
    format!("recorded {events} events{kept}, {size:.1} MB: {replay} runs them again{limit}")
}

/// The result of a replay.
#[derive(Serialize)]
struct Replayed {
    events: u64,
    brokers: usize,
    /// The time between the first and the last event, in seconds.
    seconds: f64,
    /// The hash of everything that the brokers did.
    hash: String,
    /// The reason that the replay ends before the brokers did.
    #[serde(skip_serializing_if = "Option::is_none")]
    cut: Option<String>,
    /// The build that made the recording.
    made_by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    diverged: Option<Diverged>,
    judged: bool,
    /// The reason that it is not judged.
    #[serde(skip)]
    unjudged: &'static str,
    violations: Vec<Violation>,
    /// The steps that led to the first violation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    chain: Vec<ChainStep>,
    /// The folder of the run, if one was written.
    #[serde(skip_serializing_if = "Option::is_none")]
    folder: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    report: Option<PathBuf>,
}

impl Replayed {
    fn exit(&self) -> Exit {
        if !self.violations.is_empty() {
            Exit::Violation
        } else if self.is_partial() {
            Exit::NotReproduced
        } else {
            Exit::AllHeld
        }
    }

    /// Whether the replay stopped where this build's effects differ.
    fn is_partial(&self) -> bool {
        self.diverged.as_ref().is_some_and(|diverged| !diverged.stored_outputs)
    }
}

/// The first event at which this build's brokers differ from those of the build that made a recording.
#[derive(Serialize)]
struct Diverged {
    event: u64,
    /// The number of steps before it.
    #[serde(skip)]
    agreed: u64,
    /// Whether the recorded brokers' outputs are checked instead. Otherwise the replay ends before the event.
    stored_outputs: bool,
    message: String,
}

impl Diverged {
    /// Tries another build's recording, and switches `replay` to the stored outputs if it diverges and has them.
    fn find(args: &Asked<'_>, replay: &mut Replay) -> Result<Option<Diverged>, RecordingError> {
        let Some(build) = replay.build().filter(|build| *build != crate::BUILD).map(str::to_owned) else {
            return Ok(None);
        };
        let (mut probe, mut agreed) = (Replay::open(args.what, None, &[])?, 0);
        let event = loop {
            match probe.step() {
                Ok(Some(step)) if goes_on(args.until, &step, probe.began()) => agreed += 1,
                Err(RecordingError::Different(difference)) => break difference.event,
                _ => return Ok(None),
            }
        };
        let stored_outputs = replay.use_stored_outputs();
        let commit = build.rsplit('+').next().unwrap_or_default();
        let remedy = match stored_outputs {
            true => "the checks and the report use what the recorded brokers did".to_owned(),
            false => {
                format!("a build of commit {commit} replays the rest, and `replay --events` lists every stored event")
            }
        };
        let message =
            format!("recorded by tribunal {build}; this build's effects differ from event {event} on: {remedy}");
        Ok(Some(Diverged { event, agreed, stored_outputs, message }))
    }
}

/// Whether `--until` asks for more after this step.
fn goes_on(until: Option<Until>, step: &Step, began: Time) -> bool {
    match until {
        None => true,
        Some(Until::After(span)) => step.at.since(began) < span,
        Some(Until::Event(number)) => step.event < number,
    }
}

#[derive(Serialize)]
struct Violation {
    property: String,
    detail: String,
}

/// Runs the brokers of the recording in `what` again, and prints the result. `hash` is the trace hash of a run that was made
/// of this recording, if the user has named such a run.
pub(super) fn replay(what: &Path, hash: Option<&str>, args: &ReplayArgs) -> Exit {
    let how = &args.how;
    let changes_run = args.seed.is_some() || !args.drop_faults.is_empty() || !how.bugs.is_empty();
    if changes_run || how.check_determinism || how.check_refinement {
        return complain(&Wrong::usage(ReplayError::ChangedRecording), how.output);
    }
    let outcome = if args.events { list(what, args).map(|()| Exit::AllHeld) } else { run_and_print(what, hash, args) };
    outcome.unwrap_or_else(|unseen| unseen.say(how.output))
}

/// Replays a recording and prints the result. A replay to the end must have `expected_hash`, if that is given.
fn run_and_print(what: &Path, expected_hash: Option<&str>, args: &ReplayArgs) -> Result<Exit, Unseen> {
    let output = args.how.output;
    let stops_early = args.until.is_some();
    let (replayed, took) = run_with_logs(what, args)?;
    let is_whole = !stops_early && !replayed.is_partial();
    if is_whole && expected_hash.is_some_and(|expected| !expected.ends_with(&replayed.hash)) {
        let (run, recording) = (args.what.display(), what.display());
        let why = format!("{run} was made of another recording than {recording} is now, or with --until");
        say_error(format!("{why}; name the recording itself"), output);
        return Ok(Exit::NotReproduced);
    }
    if stops_early && let Some(folder) = &replayed.folder {
        super::until::print_state(&RunFolder::open(folder)?, None, output)?;
    }
    let exit = replayed.exit();
    match output.message_format {
        MessageFormat::Human => print(&text(&replayed, took, stops_early)),
        MessageFormat::Json => json::print(&json::Tagged { r#type: "replayed", value: replayed }),
    }
    Ok(exit)
}

/// Replays a recording, and prints the logs that `--log` asks for. Returns the result and the seconds that the replay took.
fn run_with_logs(what: &Path, args: &ReplayArgs) -> Result<(Replayed, f64), Unseen> {
    let output = args.how.output;
    let report = !args.how.no_report;
    // The replay itself prints a traced broker's events. The logs of the other brokers are read from the run's folder.
    let traced_ids = Vec::from_iter(args.logs.iter().filter(|log| log.is_traced).map(|log| log.id));
    let untraced = Vec::from_iter(args.logs.iter().copied().filter(|log| !traced_ids.contains(&log.id)));
    // The folder of a long recording is large, so it is written only where it is needed.
    let needs_folder = report || !untraced.is_empty() || args.until.is_some();
    let mut out = args.how.out.clone();
    if out.is_none() && needs_folder {
        out = Some(usual_out());
    }
    let (replayed, took) = run(&Asked { what, until: args.until, logs: &args.logs, out, report, output })?;
    if let Some(folder) = &replayed.folder {
        super::broker_log::print(&RunFolder::open(folder)?, LogSource::Recording, &untraced, f64::INFINITY, output)?;
    }
    Ok((replayed, took))
}

/// The folder of the run that a recording has, which a replay writes. Any other path stays as it is.
///
/// # Errors
/// The exit code, if the recording cannot be replayed. The reason has been said.
pub(super) fn as_run(what: &Path, output: OutputArgs) -> Result<PathBuf, Exit> {
    if !Replay::is_in(what) {
        return Ok(what.to_owned());
    }
    let asked = Asked { what, until: None, logs: &[], out: Some(usual_out()), report: false, output };
    run(&asked).map(|(replayed, _)| replayed.folder.unwrap_or_default()).map_err(|unseen| unseen.say(output))
}

fn usual_out() -> PathBuf {
    Path::new(DEFAULT_OUT).join("replay")
}

/// A replay that is asked for.
struct Asked<'a> {
    what: &'a Path,
    until: Option<Until>,
    logs: &'a [LoggedBroker],
    /// The folder for the folder of the run. `None` writes none.
    out: Option<PathBuf>,
    report: bool,
    output: OutputArgs,
}

enum Unseen {
    Failed(String),
    Recording(RecordingError),
    Wrong(Wrong),
}

impl From<RecordingError> for Unseen {
    fn from(error: RecordingError) -> Unseen {
        Unseen::Recording(error)
    }
}

impl From<ReportError> for Unseen {
    fn from(error: ReportError) -> Unseen {
        Unseen::Failed(error.to_string())
    }
}

impl Unseen {
    fn say(self, output: OutputArgs) -> Exit {
        match self {
            Unseen::Wrong(wrong) => complain(&wrong, output),
            Unseen::Failed(why) => {
                say_error(why, output);
                Exit::Failed
            }
            Unseen::Recording(error) => {
                say_error(&error, output);
                if matches!(error, RecordingError::Different(_)) { Exit::NotReproduced } else { Exit::BadFile }
            }
        }
    }
}

/// Opens a recording, which must have the brokers of `--log`. Returns it with their ids.
fn open(what: &Path, logs: &[LoggedBroker]) -> Result<(Replay, Vec<i32>), Unseen> {
    let logs: Vec<i32> = logs.iter().map(|log| log.id as i32).collect();
    let replay = Replay::open(what, None, &[])?;
    let brokers = replay.brokers();
    if let Some(id) = logs.iter().find(|id| !brokers.contains(id)) {
        return Err(Unseen::Wrong(Wrong::usage(ReplayError::NoBrokerInRecording {
            id: *id,
            brokers: brokers.to_vec(),
        })));
    }
    Ok((replay, logs))
}

/// Prints the stored events.
fn list(what: &Path, args: &ReplayArgs) -> Result<(), Unseen> {
    let (replay, logs) = open(what, &args.logs)?;
    let began = replay.began();
    Ok(replay.list(|step| {
        if logs.is_empty() || logs.contains(&step.broker) {
            log(step.broker, step.event, step.at.since(began), &step.told, args.how.output);
        }
        goes_on(args.until, &step, began)
    })?)
}

fn run(args: &Asked<'_>) -> Result<(Replayed, f64), Unseen> {
    // The first look is for who was there, which the judge has to know.
    let (seen, logs) = open(args.what, args.logs)?;
    let (brokers, began) = (seen.brokers(), seen.began());
    let scenario = args.what.join(SCENARIO);
    let given = seen.settings().into_iter().flat_map(|settings| &settings.given);
    let flags = given.map(|(name, value)| format!("{name}={value}")).collect();
    let overrides = tribunal_language::settings::Overrides { flags, ..Default::default() };
    let mut script = match scenario.exists() {
        true => LiveScenario::load(&scenario, None, &overrides).map_err(|wrong| Unseen::Wrong(Wrong::File(wrong)))?,
        false => LiveScenario::blank(brokers.len() as u32, true),
    };
    script.plan.cluster.controllers = (seen.voters() as u32).saturating_sub(script.plan.cluster.dedicated());
    script.plan.faults.clear();
    script.serving.is_checked = seen.is_of_new_cluster();
    let (reports, witness) =
        Reports::new().map_err(|error| Unseen::Failed(format!("cannot start a thread: {error}")))?;
    seen.settings().iter().for_each(|settings| script.adopt(settings));
    let checks = ReplayChecks::begin(reports, &script, began, &brokers);
    let mut replay = Replay::open(args.what, Some(witness), &logs)?;
    let started = Instant::now();
    let (mut events, mut last) = (0, began);
    let diverged = Diverged::find(args, &mut replay)?;
    diverged.iter().for_each(|diverged| note(format!("note: {}", diverged.message)));
    let partial = diverged.as_ref().filter(|diverged| !diverged.stored_outputs);
    while partial.is_none_or(|partial| events < partial.agreed) {
        let step = match replay.step() {
            Ok(Some(step)) => step,
            Ok(None) => break,
            Err(RecordingError::Different(difference)) => {
                log(difference.broker, difference.event, difference.after, &difference.told, args.output);
                return Err(RecordingError::Different(difference).into());
            }
            Err(error) => return Err(error.into()),
        };
        (events, last) = (events + 1, step.at);
        if is_traced(args.logs, step.broker) {
            log(step.broker, step.event, step.at.since(began), &step.told, args.output);
        }
        if !goes_on(args.until, &step, began) {
            break;
        }
    }
    let cut = match replay.ending() {
        None | Some(Ending::Whole) => None,
        Some(Ending::Cut(path)) => {
            Some(format!("{} has no end: its broker was killed, or the file was cut off", path.display()))
        }
        Some(Ending::Limit) => Some("the recording has reached --record-limit".to_owned()),
    };
    let (hash, unjudged) = (replay.hash(), if seen.is_rotated() { ROTATED } else { NOT_JUDGED });
    let settings = replay.settings().cloned();
    drop(replay);
    let origin = Origin {
        settings,
        name: if scenario.exists() { script.plan.scenario.clone() } else { "recording".to_owned() },
        path: args.what.display().to_string(),
        hash,
        bugs: Bug::ALL.iter().filter(|bug| seen.bugs().has(**bug)).map(|bug| bug.id().to_owned()).collect(),
        faults: faults(args.what)?,
        notes: cut
            .iter()
            .chain(diverged.iter().map(|diverged| &diverged.message))
            .cloned()
            .chain((!script.serving.is_checked).then(|| unjudged.to_owned()))
            .collect(),
    };
    let folder = args.out.as_ref().map(|out| RunFolder::claim(&RunFolder::path_of(out, &origin.name, hash)));
    let folder = folder.transpose()?;
    let (verdict, mut record) = checks.conclude(folder.as_ref().map(|folder| (folder, origin)))?;
    if let (Some(partial), Some(folder), Some(record)) = (partial, &folder, &mut record)
        && record.violations.is_empty()
    {
        record.verdict = "inconclusive".to_owned();
        record.limit = Some(format!("only the events before event {} are replayed", partial.event));
        folder.write_verdict(record)?;
    }
    folder.iter().filter(|_| args.until.is_some()).try_for_each(super::until::mark_as_part)?;
    verdict.unstruck.iter().for_each(|text| note(format!("note: {text}")));
    verdict.caveat().iter().for_each(|what| note(format!("warning: {what}")));
    let report = folder.as_ref().filter(|_| args.report).map(|folder| write_report(folder, ReportOptions::default()));
    let replayed = Replayed {
        events,
        brokers: brokers.len(),
        seconds: last.since(began).as_secs_f64(),
        hash: format!("{hash:016x}"),
        cut,
        made_by: seen.build().map(str::to_owned),
        diverged,
        judged: verdict.judged,
        unjudged,
        violations: verdict.violations.into_iter().map(|(property, detail)| Violation { property, detail }).collect(),
        chain: record.and_then(|record| Some(record.violations.into_iter().next()?.chain)).unwrap_or_default(),
        report: report.transpose()?,
        folder: folder.map(|folder| folder.path().to_owned()),
    };
    Ok((replayed, started.elapsed().as_secs_f64()))
}

fn is_traced(logs: &[LoggedBroker], broker: i32) -> bool {
    logs.iter().any(|log| log.id as i32 == broker && log.is_traced)
}

/// Prints an event of a broker and its effects.
fn log(broker: i32, event: u64, after: Span, told: &[String], output: OutputArgs) {
    let seconds = after.as_secs_f64();
    if output.message_format == MessageFormat::Json && !told.is_empty() {
        let text = told.join("\n");
        return json::print(
            &serde_json::json!({ "type": "event", "event": event, "seconds": seconds, "broker": broker, "text": text }),
        );
    }
    for (place, line) in told.iter().enumerate() {
        let end = line.char_indices().nth(LINE).map_or(line.len(), |(end, _)| end);
        let (line, more) = (&line[..end], if end < line.len() { " …" } else { "" });
        match place {
            0 => print_line(format!("{event:>6} {seconds:.6} broker {broker}: {line}{more}")),
            _ => print_line(format!("         {line}{more}")),
        }
    }
}

fn text(replayed: &Replayed, took: f64, is_stopped: bool) -> String {
    let Replayed { events, brokers, seconds, hash, cut, judged, violations, chain, report, .. } = replayed;
    let brokers = if *brokers == 1 { "1 broker".to_owned() } else { format!("{brokers} brokers") };
    let is_stored = replayed.diverged.as_ref().is_some_and(|diverged| diverged.stored_outputs);
    let effects = if is_stored { "the stored outputs" } else { "the same effects" };
    let mut text = line_of(format!(
        "replayed {events} events of {brokers}, {seconds:.1} s, in {took:.2} s: {effects}, hash {hash}"
    ));
    text.extend(cut.iter().map(|why| line_of(format!("it ends there: {why}"))));
    text.extend(violations.iter().map(|broken| line_of(format!("VIOLATION {}: {}", broken.property, broken.detail))));
    text.extend(tribunal_reports::Finding::of_violation("", "", chain).lines("").iter().skip(1).map(line_of));
    text.extend(report.iter().map(|page| line_of(format!("report: {}", page.display()))));
    text.push_str(match (judged, violations.is_empty()) {
        (_, true) if replayed.is_partial() => "INCOMPLETE this build cannot replay the rest of the recording",
        (false, _) => replayed.unjudged,
        (true, true) if is_stopped => super::until::NO_VERDICT,
        (true, true) => "PASS every broker property held",
        (true, false) => "FAIL a broker property is violated",
    });
    text + "\n"
}
