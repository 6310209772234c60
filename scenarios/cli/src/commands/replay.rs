//! `tribunal replay`.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use tribunal_clusters::deterministic::{DeterministicWorld, Replayed};
use tribunal_common::Bug;
use tribunal_contract::Span;
use tribunal_reports::{ReportError, RunFolder, RunRecord};
use tribunal_sim::trace::Trace;
use tribunal_world::LogSource;
use tribunal_world::run::{How, RunError, RunOptions, RunRequest, World, run_caught};

use super::args::{DEFAULT_OUT, MessageFormat, ReplayArgs, Until, distinct};
use super::output::print_line;
use super::replay_error::ReplayError;
use super::run::{all, collect_as_given};
use super::worlds::Chosen;
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, check, other_build, recording, select};

/// Replays a recording, a counterexample of the model checker, or a stored run, whichever the path is.
pub(super) fn replay(args: &ReplayArgs, chosen: &Chosen<'_>) -> Exit {
    let output = args.how.output;
    if let Err(error) = check_flags(args, chosen) {
        return complain(&Wrong::usage(error), output);
    }
    if let Some((folder, hash)) = recording::behind(&args.what) {
        return recording::replay(&folder, hash.as_deref(), args);
    }
    if args.events {
        return complain(&Wrong::usage(ReplayError::EventsNeedRecording(args.what.clone())), output);
    }
    match select::script(&args.what) {
        Ok(Some(_)) if args.until.is_some() => complain(&Wrong::usage(ReplayError::UntilInCounterexample), output),
        Ok(Some(counterexample)) => {
            other_build::note(counterexample.build(), output);
            check::replay(&counterexample, args)
        }
        Ok(None) => replay_run(args, chosen),
        Err(wrong) => complain(&wrong, output),
    }
}

/// Refuses flags that do not fit the world, and a `--files` that is neither a new nor an empty folder.
fn check_flags(args: &ReplayArgs, chosen: &Chosen<'_>) -> Result<(), ReplayError> {
    let is_recording = || recording::behind(&args.what).is_some();
    let is_counterexample = || matches!(select::script(&args.what), Ok(Some(_)));
    if chosen.brokers().is_some() && (is_recording() || is_counterexample()) {
        return Err(ReplayError::OtherBrokers);
    }
    let inspects = args.stacks || args.files.is_some();
    if inspects && chosen.deterministic().is_none() {
        return Err(ReplayError::InspectionNeedsProcesses);
    }
    let has_entries = |folder: &Path| folder.read_dir().is_ok_and(|mut entries| entries.next().is_some());
    if let Some(folder) = &args.files
        && (folder.is_file() || has_entries(folder))
    {
        return Err(ReplayError::FilesNotEmpty(folder.clone()));
    }
    Ok(())
}

/// Replays a stored run. If another build has made it, the replay is also compared with it.
fn replay_run(args: &ReplayArgs, chosen: &Chosen<'_>) -> Exit {
    let output = args.how.output;
    let (mut request, bugs) = match request_of(args, chosen) {
        Ok(admitted) => admitted,
        Err(wrong) => return complain(&wrong, output),
    };
    let options = options_of(args, bugs);
    let comparison = match other_build::compare(args, &mut request, &options.bugs, chosen.world()) {
        Ok(comparison) => comparison,
        Err(error) => {
            say_error(error, output);
            return Exit::Failed;
        }
    };
    let showing_world = chosen.deterministic().map(|world| with_shown_output(world, args));
    let world: &dyn World = match &showing_world {
        Some(showing) => showing,
        None => chosen.world(),
    };
    let exit = if args.until.is_some() || !args.logs.is_empty() {
        with_until_or_logs(args, request, options, world, chosen.deterministic())
    } else if args.first_try {
        collect_as_given(&[request], &options, world, output, &mut Default::default())
    } else {
        all(&[request], &options, world, output)
    };
    match comparison {
        Some(comparison) => comparison.conclude(exit, output),
        None => exit,
    }
}

/// The stored run as the flags change it, and its planted bugs.
fn request_of(args: &ReplayArgs, chosen: &Chosen<'_>) -> Result<(RunRequest, Vec<Bug>), Wrong> {
    let (stored, bugs) = select::replay(&args.what, args.seed)?;
    let with_fewer_faults = select::without(stored, &args.drop_faults)?;
    let request = check_logs(args, args.client.applied_to(with_fewer_faults))?;
    chosen.admit(request, bugs, &args.what)
}

/// A copy of the world that shows its programs' output, and the logs of `--log` if its brokers are processes.
fn with_shown_output(world: &DeterministicWorld, args: &ReplayArgs) -> DeterministicWorld {
    let has_broker_processes = world.brokers().is_some();
    world.with(|options| {
        options.shown.replayed = Replayed::read(&args.what);
        options.shown.has_output = args.how.output.message_format == MessageFormat::Human;
        options.shown.logs =
            if has_broker_processes { args.logs.iter().map(|log| log.id).collect() } else { Default::default() };
    })
}

/// Replays a run with `--until` or `--log`. A first run yields the trace, if the logs or the time of an event must be read from it.
fn with_until_or_logs(
    args: &ReplayArgs,
    mut request: RunRequest,
    mut options: RunOptions,
    world: &dyn World,
    deterministic: Option<&DeterministicWorld>,
) -> Exit {
    if !needs_trace(args, deterministic) {
        if let Some(Until::After(span)) = args.until {
            // A part of a run has another trace hash than the whole run.
            request.recorded = None;
            options.until = Some(span.max(Span(1)));
        }
        let failure = deterministic.and_then(|own| inspect(args, &request, &options, own));
        return failure.unwrap_or_else(|| super::until::replay(args, request, &options, world));
    }
    match in_part(args, request, options, world, deterministic) {
        Ok(exit) => exit,
        Err(Unseen::Wrong(wrong)) => complain(&wrong, args.how.output),
        Err(Unseen::Failed(error)) => {
            say_error(error, args.how.output);
            Exit::Failed
        }
    }
}

/// Whether a replay with `--until` or `--log` needs the trace of a first run.
fn needs_trace(args: &ReplayArgs, deterministic: Option<&DeterministicWorld>) -> bool {
    if matches!(args.until, Some(Until::Event(_))) {
        return true;
    }
    match deterministic {
        // Broker processes show their own logs. A program must not be inspected after its end, which only a first run finds.
        Some(world) => world.brokers().is_none(),
        None => !args.logs.is_empty(),
    }
}

enum Unseen {
    Failed(RunError),
    Wrong(Wrong),
}

impl From<ReportError> for Unseen {
    fn from(error: ReportError) -> Unseen {
        Unseen::Failed(error.into())
    }
}

/// Requires that every `--log` names a broker of the plan.
fn check_logs(args: &ReplayArgs, request: RunRequest) -> Result<RunRequest, Wrong> {
    let brokers = request.subject.plan().cluster.nodes();
    match args.logs.iter().map(|log| log.id).find(|id| !(1..=brokers).contains(id)) {
        Some(id) => Err(Wrong::usage(ReplayError::NoBrokerInPlan { id, brokers })),
        None => Ok(request),
    }
}

/// Makes a run for its trace, prints the brokers' logs from it, and then replays the run up to `--until`.
fn in_part(
    args: &ReplayArgs,
    mut request: RunRequest,
    mut options: RunOptions,
    world: &dyn World,
    deterministic: Option<&DeterministicWorld>,
) -> Result<Exit, Unseen> {
    let path = Path::new(DEFAULT_OUT).join("replay").join("log");
    let folder = RunFolder::claim(&path)?;
    let plan = request.subject.plan();
    let until = match args.until {
        Some(Until::After(span)) if deterministic.is_none() => Some(Span(span.0.saturating_add(1))),
        _ => None,
    };
    let how = How { bugs: &options.bugs, folder: Some(&folder), is_probe: true, until, ..How::default() };
    run_caught(world, &plan, &how)?;
    let trace = folder.read_trace()?;
    let run = folder.read_run()?;
    let zero_ns = run.zero_ns;
    let until_ns = match args.until {
        Some(until) => time_in_trace(until, &trace, &run).map_err(|error| Unseen::Wrong(Wrong::usage(error)))?,
        None => u64::MAX,
    };
    // Broker processes show their own logs while they run.
    let has_broker_processes = deterministic.is_some_and(|own| own.brokers().is_some());
    if !has_broker_processes {
        let until_s = (i128::from(until_ns) - i128::from(zero_ns)) as f64 / 1e9;
        super::broker_log::print(&folder, LogSource::Simulator, &args.logs, until_s, args.how.output)?;
    }
    if args.until.is_some() {
        // A part of a run has another trace hash than the whole run, so there is nothing to compare it with.
        request.recorded = None;
        options.until = Some(Span(until_ns.saturating_sub(zero_ns).max(1)));
    }
    let failure = deterministic.and_then(|own| inspect(args, &request, &options, own));
    Ok(failure.unwrap_or_else(|| super::until::replay(args, request, &options, world)))
}

/// The time that `--until` names, in nanoseconds of the trace's clock.
fn time_in_trace(until: Until, trace: &Trace, run: &RunRecord) -> Result<u64, ReplayError> {
    match until {
        Until::After(span) => {
            super::until::require_before_end(span, run)?;
            Ok(run.zero_ns.saturating_add(span.0))
        }
        Until::Event(number) => {
            let events = || trace.events.iter().filter(|entry| entry.kind.is_event());
            let last = events().next_back().map_or(0, |event| event.seq);
            let named = events().find(|event| event.seq == number).ok_or(ReplayError::NoEvent { number, last })?;
            Ok(named.at.0)
        }
    }
}

/// Serves `--stacks` and `--files` with a run of their own, because programs do not survive the first. Returns the exit code of a failure.
fn inspect(args: &ReplayArgs, request: &RunRequest, options: &RunOptions, world: &DeterministicWorld) -> Option<Exit> {
    let (until, output) = (options.until.filter(|_| args.stacks || args.files.is_some())?, args.how.output);
    let inspected = world.inspect(&request.subject.plan(), &options.bugs, until, args.stacks, args.files.as_deref());
    let Ok(stacks) = inspected.map_err(|why| say_error(why, output)) else { return Some(Exit::Failed) };
    stacks.lines().for_each(|line| print_line(line.replace('\t', "    ")));
    args.files.iter().for_each(|folder| super::report::say_written(folder, output));
    if world.brokers().is_none() {
        super::note("note: Tribunal's brokers have threads and files only with --world processes".to_owned());
    }
    None
}

/// The options of a replay. `recorded` are the bugs of the original run, which are planted again unless others are
/// given.
fn options_of(args: &ReplayArgs, recorded: Vec<Bug>) -> RunOptions {
    RunOptions {
        jobs: NonZeroUsize::MIN,
        bugs: if args.how.bugs.is_empty() { recorded } else { distinct(&args.how.bugs) },
        // The default differs from that of `run`, because the folder of the original run must not change.
        out: args.how.out.clone().unwrap_or_else(|| PathBuf::from(DEFAULT_OUT).join("replay")),
        check_determinism: args.how.check_determinism,
        check_refinement: args.how.check_refinement,
        fail_fast: true,
        report: !args.how.no_report,
        all_files: args.all_files,
        until: None,
    }
}
