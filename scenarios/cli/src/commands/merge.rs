//! `tribunal merge`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use tribunal_reports::hunt::HuntRecord;
use tribunal_reports::words::list;
use tribunal_reports::{ReportError, ReportOptions, write_hunt_page};

use super::Exit;
use super::args::{DEFAULT_OUT, MessageFormat};
use super::hunt::{exit_of, report};
use super::hunt_args::MergeArgs;
use super::output::print_line;
use super::shared_folder::SharedFolder;
use super::wrong::{Cause, say_error};

/// Combines the parts of a hunt. A part that is missing or unreadable fails the command, after the findings of the others
/// are reported.
pub(super) fn merge(args: &MergeArgs) -> Exit {
    let (mut shards, mut unfinished) = (Vec::new(), BTreeSet::new());
    for folder in args.shards.iter().cloned().map(SharedFolder) {
        let records = folder.records();
        unfinished.extend(records.iter().filter(|(part, _)| folder.exit_of(*part).is_none()).map(|(part, _)| part.0));
        shards.extend(
            records.is_empty().then_some(folder.0).into_iter().chain(records.into_iter().map(|(_, path)| path)),
        );
    }
    let unfinished = (!unfinished.is_empty()).then(|| format!("these tasks have not finished: {}", list(unfinished)));
    merge_records(
        &MergeArgs { shards, out: args.out.clone(), machines: args.machines.clone(), output: args.output },
        unfinished,
    )
}

fn merge_records(args: &MergeArgs, unfinished: Option<String>) -> Exit {
    let output = args.output;
    let out = args.out.clone().unwrap_or_else(|| Path::new(DEFAULT_OUT).join("hunt/merged.json"));
    if let Some(exit) = super::program_hunt_merge::merge(args, &out, unfinished.clone()) {
        return exit;
    }
    let mut whole: Option<(HuntRecord, PathBuf)> = None;
    let mut complete = unfinished.is_none();
    unfinished.iter().for_each(|why| say_error(why, output));
    for shard in &args.shards {
        let path = if shard.is_dir() { shard.join("hunt.json") } else { shard.clone() };
        let record = match HuntRecord::read(&path) {
            Ok(record) => record,
            Err(ReportError::Io { path, source }) if source.kind() == std::io::ErrorKind::NotFound => {
                say_error(format!("{}: no such file; a hunt writes its record to --out", path.display()), output);
                complete = false;
                continue;
            }
            Err(error) => {
                say_error(error, output);
                complete = false;
                continue;
            }
        };
        match &mut whole {
            None => whole = Some((record, path)),
            Some((whole, first)) => {
                if let Err(why) = whole.merge(&record) {
                    say_error(format!("{} and {}: {why}", first.display(), path.display()), output);
                    return Exit::BadFile;
                }
            }
        }
    }
    let Some((whole, _)) = whole else {
        return Exit::BadFile;
    };
    let missing = whole.missing();
    if !missing.is_empty() {
        say_error(format!("parts are missing: {}", missing.join(", ")), output);
    }
    if !complete || !missing.is_empty() {
        // Without findings, the results of some parts would read as a pass.
        if !whole.failures.is_empty()
            && let Err(error) = report(&whole, &args.machines, output)
        {
            say_error(error, output);
        }
        return Exit::BadFile;
    }
    let page = match save_and_report(&whole, &out, args) {
        Ok(page) => page,
        Err(error) => {
            say_error(error, output);
            return Exit::Failed;
        }
    };
    if output.message_format == MessageFormat::Human {
        print_line(format!("  report: {}", page.display()));
    }
    exit_of(&whole)
}

/// Writes the combined record to `out` and its page beside it, and prints the result. Returns the path of the page.
fn save_and_report(whole: &HuntRecord, out: &Path, args: &MergeArgs) -> Result<PathBuf, Cause> {
    if let Some(folder) = out.parent() {
        std::fs::create_dir_all(folder)?;
    }
    whole.write(out)?;
    let page = write_hunt_page(out, ReportOptions::default())?;
    report(whole, &args.machines, args.output)?;
    Ok(page)
}
