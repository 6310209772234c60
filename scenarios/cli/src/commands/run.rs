//! `tribunal run`, and the runs of `replay` and `serve --deterministic`.

use std::io::IsTerminal;
use std::num::NonZeroUsize;

use tribunal_language::command::CommandLine;
use tribunal_world::run::{Reporter, RunError, RunOptions, RunRequest, Subject, World, execute};

use super::args::{DEFAULT_OUT, MessageFormat, OutputArgs, Profile, RunArgs, distinct};
use super::output::{note, print};
use super::run_results::{Collector, RunResults};
use super::worlds::Chosen;
use super::wrong::say_error;
use super::{Exit, JsonReporter, TerminalReporter, interrupt, progress, regressions, select, variations};

pub(super) fn run(args: &RunArgs, chosen: &Chosen<'_>) -> Exit {
    let (output, world, options) = (args.how.output, chosen.world(), args.options());
    let supported = |runs| {
        let runs = chosen.with_own_seeds(runs, args.seeds.seeds.is_some()).into_iter();
        chosen.supported(runs.map(|run| args.client.applied_to(run)).collect(), args.paths.is_empty())
    };
    let corrected = |runs| regressions::with_settings(runs, args.settings_from.as_deref(), &options.out, output);
    let select = || {
        let (runs, saved) = select::runs(&args.paths, &args.seeds).and_then(corrected)?;
        supported(runs).map(|runs| (runs, saved))
    };
    let (mut requests, saved) = match interrupt::preparing(select) {
        Ok(selected) => selected,
        Err(wrong) => return args.machines.refuse("run", &wrong, output),
    };
    if let Err(error) = regressions::vary(&mut requests, &saved, &options, world) {
        say_error(error, output);
        return args.machines.finish("run", Vec::new(), Exit::Failed, output);
    }
    if args.paths.is_empty() && output.message_format == MessageFormat::Human {
        let runs = requests.len();
        print(&format!("no file is named, so the built-in regressions and scenarios run: {runs} runs\n"));
    }
    let mut results = RunResults::new(options.report.then(|| options.out.clone()));
    let exit = interrupt::exit(collect(&requests, &options, world, output, &mut results));
    let is_unharmed = |run: &&RunRequest| matches!(&run.subject, Subject::Seed(own, _) if own.live.has_service() && own.faults.is_empty());
    if let Some(run) = requests.iter().find(is_unharmed).filter(|_| exit == Exit::AllHeld) {
        let hunt = CommandLine::new("hunt").path(run.subject.path().as_ref()).finish();
        note(format!("note: the service has run without faults; `{hunt}` adds them"));
    }
    results.finish(&args.machines, exit, output)
}

pub(super) fn all(requests: &[RunRequest], options: &RunOptions, world: &dyn World, output: OutputArgs) -> Exit {
    collect(requests, options, world, output, &mut RunResults::default())
}

/// The same as [`collect_as_given`], but a saved finding that passes is replaced by a variation that fails.
pub(super) fn collect(
    requests: &[RunRequest],
    options: &RunOptions,
    world: &dyn World,
    output: OutputArgs,
    results: &mut RunResults,
) -> Exit {
    match variations::of_saved_findings(requests, options, world) {
        Ok(varied) => {
            results.expect(requests, &varied);
            collect_as_given(&varied, options, world, output, results)
        }
        Err(error) => {
            say_error(RunError::from(error), output);
            Exit::Failed
        }
    }
}

/// Executes runs, prints them, and adds them to `results`.
pub(super) fn collect_as_given(
    requests: &[RunRequest],
    options: &RunOptions,
    world: &dyn World,
    output: OutputArgs,
    results: &mut RunResults,
) -> Exit {
    let inner: Box<dyn Reporter> = match output.message_format {
        MessageFormat::Human => Box::new(TerminalReporter::new(std::io::stdout().is_terminal())),
        MessageFormat::Json => Box::new(JsonReporter::new(std::io::stdout())),
    };
    if output.message_format == MessageFormat::Human {
        tribunal_world::run::show_progress(progress::line);
    }
    if let Some(first) = requests.first() {
        crate::allocator::use_huge_pages_for(&first.subject.plan());
    }
    let executed = execute(requests, options, world, &mut Collector { inner, results, output });
    // Runs that were interrupted have a summary all the same.
    results.exit().unwrap_or_else(|| {
        executed.err().into_iter().for_each(|error| say_error(error, output));
        Exit::Failed
    })
}

impl RunArgs {
    fn options(&self) -> RunOptions {
        let ci = self.profile == Profile::Ci;
        let cores = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        RunOptions {
            jobs: self.jobs.unwrap_or(cores),
            bugs: distinct(&self.how.bugs),
            out: self.how.out.clone().unwrap_or_else(|| DEFAULT_OUT.into()),
            check_determinism: self.how.check_determinism || ci && !super::worlds::runs_in_real_time(),
            check_refinement: self.how.check_refinement,
            fail_fast: !(self.no_fail_fast || ci),
            report: !self.how.no_report,
            all_files: false,
            until: None,
        }
    }
}
