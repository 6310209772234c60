//! Adds to the steps of a finding what hosts have seen: failed calls, the files that a power loss has changed, and log lines.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use tribunal_contract::{SortedSet, StableSort, Time};
use tribunal_process::{Incident, IncidentKind};
use tribunal_reports::words::count;
use tribunal_reports::{Finding, LogLevel, OutputLine, Step};
use tribunal_sim::stable_hash;

/// The most lines, failed calls, power losses and files of one power loss that a finding gets.
const MOST_LINES: usize = 5;
const MOST_INCIDENTS: usize = 3;
const MOST_CHARACTERS: usize = 240;
/// The most errors of apps that are looked at, the most lines of a stack trace, and the seconds in which one is printed.
const MOST_ERRORS: usize = 2_000;
const LONGEST_TRACE: usize = 200;
const PRINTED_WITHIN: f64 = 0.05;
/// The number of a message's first words that tell its statement from the others of its class.
const WORDS: usize = 4;
/// With these words a line below the level of warnings says that records or replicas go, or that something was not done.
const TELLING: [&str; 10] = [
    "could not",
    "couldn't",
    "deleting segment",
    "invalid bytes",
    "removed elrs",
    "shrinking isr",
    "swapping in",
    "truncating to offset",
    "unable to",
    "unclean partition",
];
/// A line with these only repeats what other steps say.
const REPEATING: [&str; 4] = [
    "could not be established",
    "Error in response for fetch",
    "Error connecting to node",
    "Performing controller activation",
];

/// The level, the class and the message of a line of Kafka.
pub fn parts_of_log_line(line: &str) -> Option<(&str, &str, &str)> {
    let (head, message) = line.split_once(" - ")?;
    let mut words = head.split_whitespace().rev();
    let (logger, level) = (words.next()?, words.next()?);
    Some((level, logger.rsplit('.').next()?, message))
}

/// A hash that the lines of one statement share. Names and numbers differ between them, and so does a prefix in brackets.
pub fn statement_of_log_line(line: &str) -> Option<u64> {
    let (level, class, message) = parts_of_log_line(line)?;
    let text = message.strip_prefix('[').and_then(|rest| rest.split_once(']')).map_or(message, |(_, text)| text);
    let words = text.split(' ').filter(|word| word.len() < 20 && word.bytes().all(|byte| byte.is_ascii_alphabetic()));
    Some(stable_hash(&(level, class, Vec::from_iter(words.take(WORDS)))))
}

fn is_of_broker(name: &str) -> bool {
    name.starts_with("broker ")
}

/// The same for a line of any program.
fn statement(line: &OutputLine) -> u64 {
    let words = line
        .text
        .split(|one: char| !one.is_alphanumeric() && one != '-')
        .filter(|word| word.len() > 1 && word.chars().all(char::is_alphabetic));
    statement_of_log_line(&line.text)
        .filter(|_| is_of_broker(&line.process))
        .unwrap_or_else(|| stable_hash(&Vec::from_iter(words.take(5 * WORDS))))
}

/// Many programs print their errors without a level.
fn is_complaint(line: &OutputLine) -> bool {
    line.level().map_or_else(
        || {
            !is_of_broker(&line.process) && !line.text.starts_with([' ', '\t']) && {
                let head = line.text[..line.text.floor_char_boundary(MOST_CHARACTERS)].to_lowercase();
                ["cannot ", "error", "exception", "fail", "panic"].iter().any(|word| head.contains(word))
            }
        },
        |level| level >= LogLevel::Warning,
    )
}

/// An error that an app has printed.
pub struct AppError {
    /// Seconds since the workload's zero.
    pub time_s: f64,
    /// The name of the process that printed it.
    pub process: String,
    /// The error's message.
    pub text: String,
    /// The app's own frames in its stack trace.
    pub code: Option<String>,
}

fn call_of(incident: &Incident) -> u64 {
    let (IncidentKind::FileCall(_, error) | IncidentKind::SocketCall(_, error)) = incident.kind else { return 0 };
    stable_hash(&(&incident.command, error, incident.subject.replace(char::is_numeric, "")))
}

/// A long line without its middle. Its end often has the cause.
fn folded(text: &str) -> String {
    match text.len().checked_sub(MOST_CHARACTERS / 2).filter(|_| text.len() > MOST_CHARACTERS) {
        Some(end) => format!(
            "{} … {}",
            &text[..text.floor_char_boundary(MOST_CHARACTERS / 2)],
            &text[text.floor_char_boundary(end)..]
        ),
        None => text.to_owned(),
    }
}

/// A text without the folder in which a broker has its logs.
fn without_data_folder(text: &str) -> String {
    let mut parts = text.split("/tribunal-brokers/");
    let first = parts.next().unwrap_or_default().to_owned();
    let whole = parts.fold(first, |all, part| {
        all + part.split_once("/disk/data").map_or(part, |(_, rest)| rest.trim_start_matches('/'))
    });
    whole.replace(", dir=]", "]")
}

/// What the hosts of a run have printed and suffered.
#[derive(Default)]
pub struct HostEvents {
    /// The lines that the programs have printed.
    pub lines: Vec<OutputLine>,
    /// The failed calls of the programs, and what power losses have taken from their files.
    pub incidents: Vec<Incident>,
    /// The start of the workload.
    pub zero: Time,
}

impl HostEvents {
    /// Converts a time to seconds since the workload's zero. Earlier times are negative.
    pub fn seconds(&self, at: Time) -> f64 {
        (at.0 as f64 - self.zero.0 as f64) / 1e9
    }

    /// The kinds of warnings, errors and failed connections in a period.
    pub fn complaints(&self, period: &RangeInclusive<f64>) -> SortedSet<u64> {
        let lines = self.lines.iter().filter(|line| period.contains(&line.time_s) && is_complaint(line));
        let calls = self
            .incidents
            .iter()
            .filter(|one| period.contains(&self.seconds(one.at)) && matches!(one.kind, IncidentKind::SocketCall(..)));
        lines.map(statement).chain(calls.map(call_of)).collect()
    }

    /// The errors and warnings of apps that are not among the `usual` ones, each in one line.
    pub fn errors_of_apps(&self, usual: &SortedSet<u64>) -> impl Iterator<Item = AppError> {
        let is_new = |line: &OutputLine| {
            line.process.starts_with("app ") && is_complaint(line) && !usual.contains(&statement(line))
        };
        self.lines.iter().enumerate().filter(move |(_, line)| is_new(line)).take(MOST_ERRORS).map(|(index, line)| {
            let together = self.lines[index + 1..]
                .iter()
                .take(LONGEST_TRACE)
                .take_while(|next| next.time_s < line.time_s + PRINTED_WITHIN);
            let together = Vec::from_iter(together.filter(|next| next.process == line.process));
            let is_frame = |next: &OutputLine| next.text.starts_with([' ', '\t']);
            let (mut text, mut trace) = (line.plain_text().to_string(), &together[..]);
            // Python names the exception below its frames.
            if let Some(end) =
                together.iter().position(|next| !is_frame(next)).filter(|_| text.starts_with("Traceback"))
            {
                (text, trace) = (together[end].plain_text().to_string(), &together[..end]);
            }
            let frames = trace
                .iter()
                .filter(|next| is_frame(next))
                .map(|next| next.text.trim().trim_start_matches("at ").to_owned());
            let code = crate::stacks::place_of_exception(frames.collect());
            AppError { time_s: line.time_s, process: line.process.clone(), text: folded(&text), code }
        })
    }

    /// `usual` has the complaints of a healthy run, which are left out. So are the steps that another finding has `told`.
    pub fn add_steps(
        &self,
        finding: &mut Finding,
        period: &RangeInclusive<f64>,
        usual: &SortedSet<u64>,
        told: &mut SortedSet<String>,
    ) {
        let partition = finding.partition.as_ref().map(|name| name.replace('/', "-"));
        let is_about = |text: &str| {
            partition.as_ref().is_some_and(|name| {
                text.split(|one: char| !one.is_alphanumeric() && !"-_.".contains(one))
                    .any(|word| word.trim_end_matches('.') == name)
            })
        };
        let incidents = Vec::from_iter(self.incidents.iter().filter(|one| period.contains(&self.seconds(one.at))));
        let of_incidents = power_losses(&incidents, &is_about).into_iter().chain(failed_calls(&incidents, usual));
        let mut all = Vec::from_iter(
            of_incidents.map(|(at, text)| (self.seconds(at), text)).chain(self.logged(period, usual, &is_about)),
        );
        let in_path =
            Vec::from_iter(finding.path.iter().flat_map(|path| &path.rows).filter_map(|row| row.harmed.as_ref()));
        all.retain(|(_, text)| {
            let without_process = |process| text.strip_prefix(&format!("app {process} "));
            !in_path.iter().any(|step| {
                without_process(&step.process).is_some_and(|own| own.starts_with(&format!("{:.60}", step.text)))
            })
        });
        for (at, text) in all {
            if told.insert(text.clone()) {
                finding.insert_step(Step::exact(at, text, None));
            }
        }
    }

    fn logged(
        &self,
        period: &RangeInclusive<f64>,
        usual: &SortedSet<u64>,
        is_about: &dyn Fn(&str) -> bool,
    ) -> Vec<(f64, String)> {
        let within = self.lines.iter().enumerate().filter(|(_, line)| period.contains(&line.time_s));
        let mut ranked = Vec::from_iter(within.filter_map(|(index, line)| {
            let (level, is_own) = (line.level()?, is_about(&line.text));
            let is_new = level >= LogLevel::Warning && !usual.contains(&statement(line));
            // Otherwise it is a part of a broker's stack trace.
            let is_first = !is_of_broker(&line.process)
                || line.text.starts_with(char::is_numeric)
                || line.text.starts_with("Exception in");
            let lower = ((is_new || is_own) && is_first).then(|| line.text.to_lowercase())?;
            let rank = match () {
                () if REPEATING.iter().any(|text| line.text.contains(text)) => return None,
                () if TELLING.iter().any(|text| lower.contains(text)) && is_of_broker(&line.process) => 0,
                () if !is_new => return None,
                () if level == LogLevel::Error => 1,
                () => 2,
            };
            Some((rank, index))
        }));
        ranked.sort_unstable();
        let mut seen = SortedSet::new();
        let mut chosen = Vec::from_iter(
            ranked
                .into_iter()
                .map(|(_, index)| index)
                .filter(|index| seen.insert(statement(&self.lines[*index])))
                .take(MOST_LINES),
        );
        chosen.sort_unstable();
        chosen.into_iter().map(|index| (self.lines[index].time_s, self.quoted(index))).collect()
    }

    /// A line, with the innermost cause of its exception and Kafka's method that has met it.
    fn quoted(&self, index: usize) -> String {
        let (OutputLine { process, .. }, text) =
            (&self.lines[index], without_data_folder(&self.lines[index].plain_text()));
        let Some((_, class, message)) =
            parts_of_log_line(&text).filter(|(level, ..)| is_of_broker(process) || ["ERROR", "WARN"].contains(level))
        else {
            return format!("{process} logs: {text:.MOST_CHARACTERS$}");
        };
        let later = self.lines[index + 1..].iter().filter(|line| line.process == *process).map(|line| &*line.text);
        let trace =
            Vec::from_iter(later.take_while(|text| is_of_broker(process) && !text.starts_with(char::is_numeric)));
        let cause = &trace[trace.iter().rposition(|text| text.starts_with("Caused by: ")).unwrap_or(0)..];
        let method = cause.iter().find_map(|text| {
            Some(
                text.strip_prefix("\tat ")
                    .filter(|method| method.contains("kafka."))?
                    .split_once('(')?
                    .1
                    .trim_end_matches(')'),
            )
        });
        let exception = cause
            .first()
            .filter(|text| text.contains("Exception"))
            .map(|text| format!("; {}", shortened(&without_data_folder(text.trim_start_matches("Caused by: ")))));
        format!(
            "{process} logs in {class}: {}{}{}",
            shortened(message),
            exception.unwrap_or_default(),
            method.map(|place| format!(", at {place}")).unwrap_or_default()
        )
    }
}

fn shortened(text: &str) -> String {
    format!("{text:.MOST_CHARACTERS$}{}", if text.chars().count() > MOST_CHARACTERS { "…" } else { "" })
}

fn failed_calls(incidents: &[&Incident], usual: &SortedSet<u64>) -> Vec<(Time, String)> {
    let mut seen = usual.clone();
    let mut calls = Vec::from_iter(incidents.iter().filter_map(|one| {
        // The other steps tell what has become of Kafka's connections.
        let is_to_broker = one
            .subject
            .strip_prefix('b')
            .and_then(|rest| rest.split_once(':'))
            .is_some_and(|(id, _)| id.parse::<u32>().is_ok());
        let (is_of_socket, call, error, subject) = match one.kind {
            IncidentKind::FileCall(call, error) => (false, call, error, without_data_folder(&one.subject)),
            IncidentKind::SocketCall(call, error) if !is_of_broker(&one.command) && !is_to_broker => {
                (true, call, error, format!("its connection to {}", one.subject))
            }
            _ => return None,
        };
        seen.insert(call_of(one))
            .then(|| (is_of_socket, (one.at, format!("{} gets {error} from `{call}` on {subject}", one.command))))
    }));
    calls.stable_sort_by_key(|(is_of_socket, _)| *is_of_socket);
    calls.into_iter().take(MOST_INCIDENTS).map(|(_, step)| step).collect()
}

fn power_losses(incidents: &[&Incident], is_about: &dyn Fn(&str) -> bool) -> Vec<(Time, String)> {
    let losses = incidents.chunk_by(|a, b| (a.at, &a.command) == (b.at, &b.command)).filter_map(|together| {
        let mut files = Vec::from_iter(together.iter().filter_map(|one| match one.kind {
            IncidentKind::LostBytes(bytes) => Some((bytes, without_data_folder(&one.subject))),
            IncidentKind::LostName => Some((0, without_data_folder(&one.subject))),
            _ => None,
        }));
        files.stable_sort_by_key(|(bytes, file)| Reverse((is_about(file), *bytes)));
        let named = files.iter().take(MOST_INCIDENTS).map(|(bytes, file)| match bytes {
            0 => format!("the last creation, renaming or removal of {file}"),
            _ => format!("{} of {file}", count(*bytes, "byte")),
        });
        let others = (files.len() > MOST_INCIDENTS)
            .then(|| format!("changes of {}", count((files.len() - MOST_INCIDENTS) as u64, "other file")));
        let text = format!(
            "the power loss of {} takes back {}",
            together[0].command,
            Vec::from_iter(named.chain(others)).join(", ")
        );
        (!files.is_empty()).then_some((together[0].at, text))
    });
    losses.take(MOST_INCIDENTS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_gets_each_new_complaint_of_its_time_once() {
        let lines = [
            (0.5, "broker 1", "5 [main] ERROR kafka.Usual - attempt 1 fails"),
            (1.4, "broker 1", "6 [main] ERROR kafka.Usual - attempt 2 fails"),
            (1.5, "broker 1", "6 [main] INFO kafka.log.LogManager - no ERROR here"),
            (1.7, "app billing/0", r#"{"level":"warn","msg":"pool is empty"}"#),
            (2.0, "broker 1", "8 [handler] ERROR kafka.log.LogManager - no space"),
            (2.0, "broker 1", "java.io.IOException: full"),
            (2.0, "broker 1", "\tat kafka.log.Log.roll(Log.scala:7)"),
            (2.5, "broker 2", "9 [handler] ERROR kafka.log.LogManager - no space"),
            (2.6, "broker 2", "9 [main] INFO kafka.Log - [orders-10] Deleting segment 4"),
            (2.7, "broker 2", "9 [main] INFO kafka.Log - [orders-1] Deleting segment 0"),
            (3.5, "broker 2", "9 [main] ERROR kafka.Late - afterwards"),
        ];
        let events = HostEvents {
            lines: lines.map(|(at, process, text)| OutputLine::new(at, process, false, text)).into(),
            ..HostEvents::default()
        };
        let mut finding = Finding { partition: Some("orders/1".to_owned()), ..Finding::default() };
        events.add_steps(&mut finding, &(1.0..=3.0), &events.complaints(&(0.0..=1.0)), &mut SortedSet::new());
        let expected = [
            r#"app billing/0 logs: {"level":"warn","msg":"pool is empty"}"#,
            "broker 1 logs in LogManager: no space; java.io.IOException: full, at Log.scala:7",
            "broker 2 logs in Log: [orders-1] Deleting segment 0",
        ];
        assert_eq!(Vec::from_iter(finding.steps.iter().map(|step| &*step.text)), expected);
    }
}
