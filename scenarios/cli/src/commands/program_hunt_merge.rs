//! `tribunal merge` for the records of hunts in a program.

use std::fmt;
use std::path::{Path, PathBuf};

use tribunal_reports::program_hunt::{ConfirmedFailure, ProgramHunt};

use super::Exit;
use super::args::MessageFormat;
use super::hunt_args::MergeArgs;
use super::program_hunt_output::{conclude, print_finding};
use super::wrong::{Cause, say_error};

/// Combines the parts of a hunt in a program into the file `out`. `None` if no record is of that kind.
/// `unfinished` is the error about tasks that still run, if there are any.
pub(super) fn merge(args: &MergeArgs, out: &Path, unfinished: Option<String>) -> Option<Exit> {
    let records = Vec::from_iter(args.shards.iter().map(|path| read_shard(path)));
    if records.iter().all(|record| matches!(record, Err(ShardError::OtherKind(_)))) {
        return None;
    }
    let (mut whole, errors) = combine(records);
    let errors = Vec::from_iter(unfinished.into_iter().chain(errors.iter().map(ShardError::to_string)));
    if whole.parts.is_empty() {
        say_error(errors.join("; "), args.output);
        return Some(Exit::BadFile);
    }
    let problems = Vec::from_iter(whole.problem.take().into_iter().chain(errors.clone()));
    whole.problem = (!problems.is_empty()).then(|| problems.join("; "));
    if args.output.message_format == MessageFormat::Human {
        whole.findings.iter().for_each(print_finding);
    }
    for found in &whole.findings {
        args.shards.iter().for_each(|shard| copy_report(found, shard, out));
    }
    let exit = conclude(&whole, out, true, &args.machines, args.output);
    Some(if errors.is_empty() { exit } else { Exit::BadFile })
}

fn read_shard(path: &Path) -> Result<ProgramHunt, ShardError> {
    let read = ProgramHunt::read(path).ok_or_else(|| ShardError::OtherKind(path.to_owned()))?;
    read.map_err(|error| ShardError::Unusable(error.into()))
}

/// Merges the records that could be read. The errors say which could not be used, and whether a part is missing.
fn combine(records: Vec<Result<ProgramHunt, ShardError>>) -> (ProgramHunt, Vec<ShardError>) {
    // The first record says which hunt the others must belong to.
    let mut whole = records.iter().flatten().next().cloned().unwrap_or_default();
    let mut errors = Vec::new();
    for record in records {
        let merged = record.and_then(|record| whole.merge(record).map_err(|error| ShardError::Unusable(error.into())));
        errors.extend(merged.err());
    }
    errors.extend(whole.missing().map(|(part, parts)| ShardError::Missing { part, parts }));
    (whole, errors)
}

/// Copies the report of a finding from beside a shard's record to beside `out`, where the combined page links to it.
fn copy_report(found: &ConfirmedFailure, shard: &Path, out: &Path) {
    let report_in =
        |folder: Option<&Path>| ConfirmedFailure::report_in(folder.unwrap_or(Path::new("")), found.scenario.as_ref());
    let from = report_in(if shard.is_dir() { Some(shard) } else { shard.parent() });
    let to = report_in(out.parent());
    // Only the shard that has made the finding has its report, and the page does without it.
    let Ok(page) = std::fs::read(from) else { return };
    _ = std::fs::create_dir_all(to.with_file_name("")).and_then(|()| tribunal_reports::whole_file::write(&to, page));
}

/// Why the combined record lacks a part.
#[derive(Debug)]
enum ShardError {
    Missing {
        part: u64,
        parts: u64,
    },
    OtherKind(PathBuf),
    /// The record cannot be read, or is of another hunt.
    Unusable(Cause),
}

impl fmt::Display for ShardError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing { part, parts } => write!(f, "parts are missing, such as hash:{part}/{parts}"),
            Self::OtherKind(path) => write!(f, "{}: no record of a hunt in a program", path.display()),
            Self::Unusable(cause) => write!(f, "{cause}"),
        }
    }
}

impl std::error::Error for ShardError {}
