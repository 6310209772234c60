//! `tribunal replay`.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use tribunal_clusters::deterministic::{DeterministicWorld, Replayed};
use tribunal_common::Bug;
use tribunal_contract::Span;
use tribunal_reports::{ReportError, RunFolder};
use tribunal_world::LogSource;
use tribunal_world::run::{How, RunError, RunOptions, RunRequest, World, run_caught};

use super::args::{DEFAULT_OUT, MessageFormat, ReplayArgs, Until, distinct};
use super::output::print_line;
use super::replay_error::ReplayError;
use super::run::{all, collect_as_given};
use super::worlds::Chosen;
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, check, other_build, recording, select};

pub(super) fn replay(args: &ReplayArgs, chosen: &Chosen<'_>) -> Exit {
    let (output, world) = (args.how.output, chosen.world());
    if chosen.brokers().is_some()
        && (recording::behind(&args.what).is_some() || matches!(select::script(&args.what), Ok(Some(_))))
    {
        return complain(&Wrong::usage(ReplayError::OtherBrokers), output);
    }
    let of_processes = chosen.deterministic().filter(|world| world.brokers().is_some());
    if (args.stacks || args.files.is_some()) && chosen.deterministic().is_none() {
        return complain(&Wrong::usage(ReplayError::InspectionNeedsProcesses), output);
    }
    if let Some(folder) = args
        .files
        .as_ref()
        .filter(|folder| folder.is_file() || folder.read_dir().is_ok_and(|mut all| all.next().is_some()))
    {
        return complain(&Wrong::usage(ReplayError::FilesNotEmpty(folder.clone())), output);
    }
    if let Some((folder, hash)) = recording::behind(&args.what) {
        return recording::replay(&folder, hash.as_deref(), args);
    }
    if args.events {
        return complain(&Wrong::usage(ReplayError::EventsNeedRecording(args.what.clone())), output);
    }
    match select::script(&args.what) {
        Ok(Some(_)) if args.until.is_some() => {
            return complain(&Wrong::usage(ReplayError::UntilInCounterexample), output);
        }
        Ok(Some(script)) => {
            other_build::note(script.build(), output);
            return check::replay(&script, args);
        }
        Ok(None) => {}
        Err(wrong) => return complain(&wrong, output),
    }
    let (mut request, bugs) = match select::replay(&args.what, args.seed)
        .and_then(|(request, bugs)| Ok((select::without(request, &args.drop_faults)?, bugs)))
        .and_then(|(request, bugs)| chosen.admit(check_logs(args, args.client.applied_to(request))?, bugs, &args.what))
    {
        Ok(chosen) => chosen,
        Err(wrong) => return complain(&wrong, output),
    };
    let mut options = options_of(args, bugs);
    let compared = match other_build::compare(args, &mut request, &options.bugs, world) {
        Ok(compared) => compared,
        Err(error) => {
            say_error(error, output);
            return Exit::Failed;
        }
    };
    let showing = chosen.deterministic().map(|own| {
        own.with(|options| {
            options.shown.replayed = Replayed::read(&args.what);
            options.shown.has_output = output.message_format == MessageFormat::Human;
            options.shown.logs = of_processes.map(|_| args.logs.iter().map(|log| log.id).collect()).unwrap_or_default();
        })
    });
    let world = showing.as_ref().map_or(world, |own| own as &dyn World);
    let exit = match args.until.is_some() || !args.logs.is_empty() {
        // Such a run takes too long to make it twice without need.
        true if let Some(own) = of_processes.filter(|_| !matches!(args.until, Some(Until::Event(_)))) => {
            if let Some(Until::After(span)) = args.until {
                (request.recorded, options.until) = (None, Some(span.max(Span(1))));
            }
            inspect(args, &request, &options, own)
                .unwrap_or_else(|| super::until::replay(args, request, &options, world))
        }
        true => match in_part(args, request, options, (world, chosen.deterministic())) {
            Ok(exit) => exit,
            Err(Unseen::Wrong(wrong)) => complain(&wrong, output),
            Err(Unseen::Failed(error)) => {
                say_error(error, output);
                Exit::Failed
            }
        },
        false if args.first_try => collect_as_given(&[request], &options, world, output, &mut Default::default()),
        false => all(&[request], &options, world, output),
    };
    compared.map_or(exit, |compared| compared.conclude(exit, output))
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

/// Replays the beginning of a run, or prints the events of brokers.
fn in_part(
    args: &ReplayArgs,
    mut request: RunRequest,
    mut options: RunOptions,
    (world, deterministic): (&dyn World, Option<&DeterministicWorld>),
) -> Result<Exit, Unseen> {
    let path = Path::new(DEFAULT_OUT).join("replay").join("log");
    let folder = RunFolder::claim(&path)?;
    let plan = request.subject.plan();
    let how = How { bugs: &options.bugs, folder: Some(&folder), is_probe: true, ..How::default() };
    run_caught(world, &plan, &how)?;
    let trace = folder.read_trace()?;
    let zero = folder.read_run()?.zero_ns;
    let until = match args.until {
        None => u64::MAX,
        Some(Until::After(span)) => {
            let end = trace.events.last().map_or(zero, |event| event.at.0);
            if zero.saturating_add(span.0) > end {
                let end = Span(end.saturating_sub(zero)).as_nanos() as f64 / 1e9;
                return Err(Unseen::Wrong(Wrong::usage(ReplayError::AfterEnd { span, end_s: end })));
            }
            zero.saturating_add(span.0)
        }
        Some(Until::Event(number)) => {
            let event = trace.events.iter().find(|event| event.kind.is_event() && event.seq == number);
            let last = trace.events.iter().rev().find(|event| event.kind.is_event()).map_or(0, |event| event.seq);
            let none = || Wrong::usage(ReplayError::NoEvent { number, last });
            event.ok_or_else(none).map_err(Unseen::Wrong)?.at.0
        }
    };
    let of_processes = deterministic.filter(|own| own.brokers().is_some());
    if of_processes.is_none() {
        let until_s = (i128::from(until) - i128::from(zero)) as f64 / 1e9;
        super::broker_log::print(&folder, LogSource::Simulator, &args.logs, until_s, args.how.output)?;
    }
    if args.until.is_some() {
        // A part of a run has another trace hash than the whole run, so there is nothing to compare it with.
        request.recorded = None;
        options.until = Some(Span(until.saturating_sub(zero).max(1)));
    }
    let failed = deterministic.and_then(|own| inspect(args, &request, &options, own));
    Ok(failed.unwrap_or_else(|| super::until::replay(args, request, &options, world)))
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
        until: None,
    }
}
