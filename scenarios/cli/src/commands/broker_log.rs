//! Prints the log of `replay --log`.

use tribunal_reports::{ReportError, RunFolder};
use tribunal_world::{LogSource, LoggedBroker, broker_log};

use super::args::{MessageFormat, OutputArgs};
use super::json;
use super::output::print_line;

/// Prints what these brokers did in the run of a folder, up to a time of the run.
pub(super) fn print(
    folder: &RunFolder,
    source: LogSource,
    brokers: &[LoggedBroker],
    until_s: f64,
    output: OutputArgs,
) -> Result<(), ReportError> {
    if brokers.is_empty() {
        return Ok(());
    }
    // The same instant may differ in the last digit of its seconds.
    for line in broker_log(folder, brokers, source)?.iter().take_while(|line| line.time_s < until_s + 5e-10) {
        match output.message_format {
            MessageFormat::Human => print_line(line),
            MessageFormat::Json => json::print(line),
        }
    }
    Ok(())
}
