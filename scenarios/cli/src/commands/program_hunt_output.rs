//! What a hunt in a program prints and writes about its findings, and at its end.

use std::path::Path;

use tribunal_reports::program_hunt::{ConfirmedFailure, Outcome, ProgramHunt};

use super::args::{MachineArgs, MessageFormat, OutputArgs};
use super::output::print_line;
use super::wrong::say_error;
use super::{Exit, ci, json, print};

/// The most further faults that the summary lists for a finding.
const MOST_LISTED: usize = 8;

/// Prints a finding and its cause, with the escapes of the program's own text removed.
pub(super) fn print_finding(found: &ConfirmedFailure) {
    let mut found = found.clone();
    let faults = found.faults.iter_mut().flat_map(|(request, fault)| [request, fault]);
    for text in faults.chain(&mut found.next).chain(&mut found.remedies).chain([&mut found.detail, &mut found.replay]) {
        *text = tribunal_language::text::message(&text);
    }
    print(&found.to_string());
    print_line(format!("  cause:  {}", found.signature));
}

/// Prints the summary, and writes the record to `file`, the output for CI, and the hunt's page if that is wanted.
pub(super) fn conclude(
    record: &ProgramHunt,
    file: &Path,
    wants_page: bool,
    machines: &MachineArgs,
    output: OutputArgs,
) -> Exit {
    let written = record.write(file).and_then(|()| wants_page.then(|| record.write_page(file)).transpose());
    match output.message_format {
        MessageFormat::Json => json::print(&json::Tagged { r#type: "hunt", value: record }),
        // A hunt that could not begin has only its error.
        MessageFormat::Human if record.attempts.is_empty() && record.problem.is_some() => {}
        MessageFormat::Human => {
            print_summary(record);
            match &written {
                Ok(Some(page)) => print_line(format!("  report: {}", page.display())),
                Ok(None) => print_line(format!("  record: {}", file.display())),
                Err(_) => {}
            }
        }
    }
    if let Some(problem) = &record.problem {
        say_error(problem, output);
    }
    if let Err(error) = &written {
        say_error(error, output);
    }
    let exit = exit_of(record, written.is_ok());
    let page = written.ok().flatten();
    let table = record.overview(ci::verdict(exit)).step_summary(page.as_deref());
    machines.finish_with(record.suite(), Some(table), exit, output)
}

/// Prints the totals of a hunt, its coverage, its warnings, and the trials that have no clear result.
fn print_summary(record: &ProgramHunt) {
    print(&format!("HUNT {:.0}s  {}\n", record.wall_s, record.summary()));
    record.findings.iter().for_each(|found| print_further_faults(record, found));
    record.coverage.lines().iter().for_each(|line| print_line(format!("  {line}")));
    record.warnings.iter().for_each(|warning| print_line(format!("  warning: {warning}")));
    let doubtful = record.attempts.iter().filter(|one| matches!(one.outcome, Outcome::Unconfirmed | Outcome::Waiting));
    for attempt in doubtful {
        let faults: Vec<String> = attempt.faults.iter().map(|(at, fault)| format!("{fault} at {at}")).collect();
        print_line(format!("  {}: {}: {}", attempt.outcome.name(), faults.join(" and "), attempt.note));
    }
}

/// Lists the other faults that lead to the same finding.
fn print_further_faults(record: &ProgramHunt, found: &ConfirmedFailure) {
    let others = record.also_after(found);
    if others.is_empty() {
        return;
    }
    print_line(format!("  `{}` also follows:", found.signature));
    others.iter().take(MOST_LISTED).for_each(|fault| print_line(format!("    {fault}")));
    if others.len() > MOST_LISTED {
        print_line(format!("    and {} more, which the report lists", others.len() - MOST_LISTED));
    }
}

/// The exit code of a hunt. A finding counts more than a record that could not be saved.
fn exit_of(record: &ProgramHunt, is_saved: bool) -> Exit {
    if record.findings.iter().any(|found| found.property.is_some()) {
        Exit::Violation
    } else if !record.findings.is_empty() || !record.failing_tests.is_empty() {
        Exit::CommandFailed
    } else if !is_saved {
        Exit::Failed
    } else if record.problem.is_some() {
        Exit::Inconclusive
    } else {
        Exit::AllHeld
    }
}
