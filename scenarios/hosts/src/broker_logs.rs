//! The log lines of brokers that are simulated processes: in the steps of findings, and in the terminal.

use std::io::Write;

use tribunal_contract::{NodeId, SortedSet, Span, StableSort};
use tribunal_language::text::one_line;
use tribunal_reports::{Finding, OutputLine, Step};

use crate::Role;

/// The most lines that a finding gets as steps, and the most characters of each.
const MOST_LINES: usize = 4;
const MOST_CHARACTERS: usize = 200;
/// The seconds after a finding's last step in which a line still belongs to it.
const AFTERMATH: f64 = 1.0;

fn lines_of(lines: &[OutputLine], brokers: impl Iterator<Item = u32>) -> impl Iterator<Item = &OutputLine> {
    let names = Vec::from_iter(brokers.map(|id| Role::Broker(NodeId(id)).to_string()));
    lines.iter().filter(move |line| names.contains(&line.process))
}

/// The level, the class and the message of a log line.
pub fn parts_of_log_line(line: &str) -> Option<(&str, &str, &str)> {
    let (head, message) = line.split_once(" - ")?;
    let mut words = head.split_whitespace().rev();
    let (logger, level) = (words.next()?, words.next()?);
    Some((level, logger.rsplit('.').next()?, message))
}

/// The class and the message of a line that reports an error, or that Kafka removes records from a log.
fn notable(line: &str) -> Option<(&str, &str)> {
    let (level, class, message) = parts_of_log_line(line)?;
    let removes_records = ["Truncating to offset", "invalid bytes"].iter().any(|text| message.contains(text));
    (level == "ERROR" || removes_records).then_some((class, message))
}

/// Adds the first such line of each class and broker to the steps during which it was logged.
pub fn add_steps(finding: &mut Finding, lines: &[OutputLine], brokers: u32) {
    let Some((first, last)) = finding.steps.first().zip(finding.steps.last()) else { return };
    let (period, mut seen) = (first.time_s..=last.time_s + AFTERMATH, SortedSet::new());
    let steps = lines_of(lines, 1..=brokers).filter(|line| period.contains(&line.time_s)).filter_map(|line| {
        let (class, message) = notable(&line.text).filter(|(class, _)| seen.insert((&line.process, *class)))?;
        let text = format!("{} logs in {class}: {message:.MOST_CHARACTERS$}", line.process);
        Some(Step::new((line.time_s * 1e3).floor() / 1e3, text, None))
    });
    finding.steps.extend(steps.take(MOST_LINES));
    finding.steps.stable_sort_by(|a, b| a.time_s.total_cmp(&b.time_s));
}

/// Prints the lines of some brokers up to the run's early end, and then the stacks.
pub fn print(lines: &[OutputLine], brokers: &[u32], until: Option<Span>, stacks: &str) {
    let end = until.map_or(f64::MAX, Span::as_secs_f64);
    let chosen = lines_of(lines, brokers.iter().copied()).filter(|line| line.time_s <= end);
    let chosen = chosen.map(|line| format!("{:>9.3} s  {}  {}", line.time_s, line.process, line.text));
    for line in chosen.chain(stacks.lines().map(str::to_owned)) {
        // A closed pipe of ours must not change the verdict.
        _ = writeln!(std::io::stdout(), "{}", one_line(line.replace('\t', "    ")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_gets_the_first_error_of_each_class_within_its_time() {
        let mut finding = Finding::default();
        finding.steps = vec![Step::new(1.0, "the disk fills up".into(), None), Step::new(3.0, "it stops".into(), None)];
        let lines = [
            (0.5, "broker 1", "5 [main] ERROR kafka.Early - before"),
            (1.5, "broker 1", "6 [main] INFO kafka.log.LogManager - no ERROR here"),
            (1.7, "app billing/0", "7 [main] ERROR shop.Billing - of a program"),
            (2.0, "broker 1", "8 [handler] ERROR kafka.log.LogManager - no space"),
            (2.5, "broker 1", "9 [handler] ERROR kafka.log.LogManager - again"),
        ];
        add_steps(&mut finding, &lines.map(|(at, process, text)| OutputLine::new(at, process, false, text)), 3);
        let texts = Vec::from_iter(finding.steps.iter().map(|step| &*step.text));
        assert_eq!(texts, ["the disk fills up", "broker 1 logs in LogManager: no space", "it stops"]);
    }
}
