//! `report` and `export`.

use std::path::{Path, PathBuf};

use serde::Serialize;
use tribunal_contract::Span;
use tribunal_reports::program_hunt::ProgramHunt;
use tribunal_reports::{
    Excerpt, ExcerptError, Format, ReportError, ReportOptions, RunFolder, Scope, hunt_file, write_hunt_page,
    write_report,
};

use super::all_files::{self, Unrepeated};
use super::args::{ExportArgs, ExportFormat, MessageFormat, OutputArgs, ReportArgs};
use super::output::{note, print_line};
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, comparison, json, recording};

/// A written file, as JSON.
#[derive(Serialize)]
struct Written<'p> {
    r#type: &'static str,
    path: &'p Path,
}

pub(super) fn report(args: &ReportArgs) -> Exit {
    let options = ReportOptions { png: args.png };
    if args.compare {
        let (paths, seeds, out, output) = (&args.runs[..], args.seeds.or(args.seed), args.out.as_deref(), args.output);
        return comparison::compare(&comparison::Request {
            paths,
            seeds,
            out,
            options,
            output,
            world: &tribunal_world::KernelWorld,
            purpose: comparison::Purpose::Page,
        });
    }
    let runs: Vec<PathBuf> = match args.runs.iter().map(|run| recording::as_run(run, args.output)).collect() {
        Ok(runs) => runs,
        Err(exit) => return exit,
    };
    let excerpt = excerpt_of(args);
    if excerpt != Excerpt::default() {
        return save_charts(&excerpt, &runs, args);
    }
    for run in &runs {
        let page = ProgramHunt::read(run).map(|record| record?.write_page(run));
        let written = match (page, hunt_file(run)) {
            (Some(Ok(page)), _) => Ok(page),
            (Some(Err(why)), _) => {
                say_error(why, args.output);
                return Exit::BadFile;
            }
            (None, Some(hunt)) => write_hunt_page(&hunt, options),
            (None, None) => RunFolder::open(run).and_then(|folder| write_report(&folder, options)),
        };
        let exit = told(written, args.output);
        if exit != Exit::AllHeld {
            return exit;
        }
    }
    Exit::AllHeld
}

/// The part of a run that the options choose.
fn excerpt_of(args: &ReportArgs) -> Excerpt {
    let scope = args.topic.clone().map(Scope::Topic).or(args.group.clone().map(Scope::Group));
    let [from_s, to_s] = [args.from, args.to].map(|time| time.map(Span::as_secs_f64));
    Excerpt { scope: scope.unwrap_or_default(), from_s, to_s }
}

/// Saves the charts of a part of each run, and prints the figures of its topic or group.
fn save_charts(excerpt: &Excerpt, runs: &[PathBuf], args: &ReportArgs) -> Exit {
    if runs.len() > 1 && args.out.is_some() {
        return complain(&Wrong::usage(OneFolderForSeveralRuns), args.output);
    }
    for run in runs {
        let folder = RunFolder::open(run).map_err(ExcerptError::from);
        let options = ReportOptions { png: args.png };
        let saved = match folder.and_then(|folder| excerpt.save(&folder, args.out.as_deref(), options)) {
            Ok(saved) => saved,
            Err(ExcerptError::File(error)) => return told(Err(error), args.output),
            Err(mistake) => return complain(&Wrong::usage(mistake), args.output),
        };
        // The standard output has only the path, for scripts.
        match saved.figures {
            Some(figures) => note(format!("{}, over the whole run: {figures}", excerpt.scope)),
            None => note(format!("{}: the run has measured no client of it, so it has no figures", excerpt.scope)),
        }
        say_written(&saved.folder, args.output);
    }
    Exit::AllHeld
}

/// The mistake of giving `--out` with the charts of several runs.
#[derive(Debug)]
struct OneFolderForSeveralRuns;

impl std::fmt::Display for OneFolderForSeveralRuns {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the charts of several runs would replace each other in --out; name one run, or leave it out")
    }
}

impl std::error::Error for OneFolderForSeveralRuns {}

pub(super) fn export(args: &ExportArgs) -> Exit {
    let format = match args.format {
        ExportFormat::Csv => Some(Format::Csv),
        ExportFormat::Edn => Some(Format::Edn),
        ExportFormat::Jsonl => Some(Format::Jsonl),
        ExportFormat::Perfetto => Some(Format::Perfetto),
        ExportFormat::Plain => Some(Format::Plain),
        ExportFormat::Shiviz => Some(Format::Shiviz),
        ExportFormat::Ticket => None,
    };
    let run = match recording::as_run(&args.run, args.output) {
        Ok(run) => run,
        Err(exit) => return exit,
    };
    if let Some(format) = format
        && let Ok(folder) = RunFolder::open(&run)
        && folder.lacks_files_of(format)
    {
        return export_by_repeating(&folder, format, args);
    }
    let written = RunFolder::open(&run).and_then(|folder| match format {
        Some(format) => tribunal_reports::export(&folder, format, args.out.as_deref()),
        None => {
            let path = args.out.clone().unwrap_or_else(|| run.join("ticket.md"));
            let ticket = tribunal_clusters::ticket::ticket(&folder)?;
            tribunal_reports::own_file::check(&path, "<summary>plan.toml</summary>")
                .and_then(|()| tribunal_reports::whole_file::write(&path, ticket))
                .map(|()| path.clone())
                .map_err(|source| ReportError::Io { path, source })
        }
    });
    told(written, args.output)
}

/// Exports a long run from the files that a repeat writes into a temporary folder inside its own.
fn export_by_repeating(brief: &RunFolder, format: Format, args: &ExportArgs) -> Exit {
    let out = args.out.clone().unwrap_or_else(|| brief.path().join(format.file()));
    let export = || -> Result<PathBuf, Unrepeated> {
        // A folder of this form that a killed command has left is removed by the next run.
        let scratch = tempfile::Builder::new().prefix(".").suffix(".part").tempdir_in(brief.path());
        let scratch = scratch.map_err(|source| ReportError::Io { path: brief.path().to_owned(), source })?;
        let whole = all_files::repeat(brief, scratch.path())?;
        Ok(tribunal_reports::export(&whole, format, Some(&out))?)
    };
    match export() {
        Ok(path) => told(Ok(path), args.output),
        Err(Unrepeated::Wrong(wrong)) => complain(&wrong, args.output),
        Err(Unrepeated::Failed(error)) => {
            say_error(error, args.output);
            Exit::BadFile
        }
    }
}

fn told(written: Result<PathBuf, ReportError>, output: OutputArgs) -> Exit {
    match written {
        Ok(path) => {
            say_written(&path, output);
            Exit::AllHeld
        }
        Err(error) => {
            say_error(error, output);
            Exit::BadFile
        }
    }
}

/// Reports where a file was written.
pub(super) fn say_written(path: &Path, output: OutputArgs) {
    match output.message_format {
        MessageFormat::Human => print_line(path.display()),
        MessageFormat::Json => json::print(&Written { r#type: "written", path }),
    }
}
