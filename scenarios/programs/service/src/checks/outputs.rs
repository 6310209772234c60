//! The outputs of deliveries: a topic's records, or the lines that `to_command` prints.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tribunal_hosts::clock::{self, duration};
use tribunal_hosts::{Environment, command};
use tribunal_language::Delivery;
use tribunal_model::delivery::Compared;
use tribunal_records::Record;
use tribunal_sim::stable_hash;

use super::CheckError;
use super::delivery::compare;
use super::reader::{Reader, Topic};
use crate::commands::{Prints, run};
use crate::run::inputs::CommandInputs;

/// The shortest pause between two runs of the commands.
const PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// The same in a run with episodes, which has many long waits.
const LONGEST_IN_EPISODE: Duration = Duration::from_secs(16);
const DURING_FAULTS: Duration = Duration::from_secs(4);
const STALE_AFTER: Duration = Duration::from_secs(1);
/// The least time that a command gets, however short `within` is.
const ENDS_WITHIN: Duration = Duration::from_secs(10);
const MAX_LINES: usize = 1_000_000;

pub(super) struct Outputs {
    /// Each with the lines of its command's last success, as the values of one partition.
    deliveries: Vec<(Delivery, Topic)>,
    environment: Environment,
    due: Instant,
    pause: Duration,
    /// Whether the pause also grows while the output does.
    is_sparing: bool,
    /// Whether the output of a command lacks a record. Until one does, a simulated run needs no query but a last one.
    is_awaited: bool,
    queried: Option<Instant>,
}

impl Outputs {
    pub(super) fn new(deliveries: &[Delivery], environment: &Environment) -> Outputs {
        let deliveries = deliveries.iter().map(|delivery| (delivery.clone(), Topic::new())).collect();
        let (environment, due) = (environment.clone(), clock::now());
        Outputs { deliveries, environment, due, pause: PAUSE, is_sparing: false, is_awaited: true, queried: None }
    }

    /// Whether the output of a command has changed by now. It may fail while the service works, as on a locked table.
    pub(super) async fn have_changed(&mut self) -> bool {
        let (started, before) = (clock::now(), self.lines());
        if self.next_query().is_some_and(|due| started >= due) {
            let _ = self.query().await;
            // A simulated wait takes no time but that of its commands, so those become rare while nothing changes.
            let is_idle = clock::is_simulated() && self.lines() == before;
            self.pause = match (self.is_sparing, is_idle) {
                (true, _) => (self.pause * 3).min(LONGEST_IN_EPISODE),
                (false, true) => (self.pause * 2).min(LONGEST_PAUSE),
                (false, false) => PAUSE,
            };
            self.due = clock::now() + self.pause.max(clock::since(started));
        }
        self.lines() != before
    }

    /// Puts off the next run of the commands, because the service is still working. Their starts are much of an episode's cost.
    pub(super) fn postpone(&mut self, may_be_done: bool) {
        let soon = clock::now() + PAUSE;
        (self.due, self.pause) = if may_be_done { (soon, PAUSE) } else { (self.due.max(soon), self.pause) };
        self.is_sparing = true;
    }

    /// A fault lasts in a run without episodes, so the output is not expected yet.
    pub(super) fn ask_rarely(&mut self) {
        self.due = self.due.max(self.queried.unwrap_or_else(clock::now) + DURING_FAULTS);
    }

    /// The same as [`Outputs::have_changed`], without a pause.
    pub(super) async fn have_changed_by_now(&mut self) -> bool {
        (self.due, self.is_awaited) = (clock::now(), true);
        self.have_changed().await
    }

    pub(super) fn next_query(&self) -> Option<Instant> {
        (self.has_commands() && (self.is_awaited || !clock::is_simulated())).then_some(self.due)
    }

    fn has_commands(&self) -> bool {
        self.deliveries.iter().any(|(delivery, _)| delivery.to_command.is_some())
    }

    pub(super) fn note_results(&mut self, compared: &[Compared]) {
        let mut both = self.deliveries.iter().zip(compared);
        self.is_awaited = both.any(|((delivery, _), one)| delivery.to_command.is_some() && one.missing > 0);
    }

    /// Whether the last query is too old for the end of an episode.
    pub(super) fn are_stale(&self) -> bool {
        self.has_commands() && self.queried.is_none_or(|at| clock::since(at) > STALE_AFTER)
    }

    /// The number of lines, and a hash of those that a service overwrites. Their order means nothing.
    fn lines(&self) -> (usize, u64) {
        let of_overwritten = self.deliveries.iter().filter(|(delivery, _)| delivery.last_value);
        let overwritten = of_overwritten.flat_map(|(_, printed)| printed.values().flatten());
        let hash = overwritten.map(|line| stable_hash(&line.value.as_deref())).fold(0, u64::wrapping_add);
        (self.deliveries.iter().flat_map(|(_, printed)| printed.values()).map(Vec::len).sum(), hash)
    }

    /// Runs the commands.
    pub(super) async fn query(&mut self) -> Result<(), CheckError> {
        self.queried = Some(clock::now());
        for (delivery, printed) in &mut self.deliveries {
            let Some(words) = &delivery.to_command else { continue };
            let from = if delivery.from.is_empty() { "a command" } else { &delivery.from };
            let key = format!("`to_command` of the delivery from {from}");
            let (command, limit) =
                (command(words, &BTreeMap::new(), &self.environment), duration(delivery.within).max(ENDS_WITHIN));
            let data =
                run(&key, command, Prints::Data, (limit, "`within`, but at least 10s")).await?.successful(&key)?.data;
            let lines = data.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
            if lines.clone().count() > MAX_LINES {
                return Err(CheckError::TooManyLines { key });
            }
            let records = (0..).zip(lines).map(|(offset, line)| Record {
                offset,
                timestamp: 0,
                key: None,
                value: Some(line.to_vec().into()),
                headers: Vec::new(),
            });
            printed.insert(0, records.collect());
        }
        Ok(())
    }

    /// Compares each delivery's output with its input.
    pub(super) fn compare(&self, reader: &Reader, given: &CommandInputs) -> Vec<Compared> {
        let one = |(delivery, printed): &(Delivery, Topic)| {
            let output = if delivery.to_command.is_some() { printed } else { reader.topic(&delivery.to) };
            let dead = reader.topic(delivery.dead_letters.as_deref().unwrap_or_default());
            compare(delivery, reader.topic(&delivery.from), given.of(delivery), output, dead)
        };
        self.deliveries.iter().map(one).collect()
    }
}
