//! The input of a service that reads no topic. Each run of a delivery's `from_command` gives it one numbered input.

use std::time::Instant;

use tribunal_contract::SortedMap;
use tribunal_language::Delivery;

/// The default of a delivery's `inputs`.
pub const INPUTS: u32 = 10;

/// The runs of the input commands. Deliveries with the same command share its inputs.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct CommandInputs {
    /// For each command: the number of inputs that the service has yet to accept, and its runs.
    commands: SortedMap<Vec<String>, (u64, Vec<Given>)>,
    last_id: i64,
    /// When each run began.
    began: Vec<Instant>,
    /// The number of runs under way, and whether there may be several.
    running: u32,
    pub(crate) may_overlap: bool,
}

/// One run of a command.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Given {
    pub(crate) id: i64,
    /// Whether the command has succeeded. Otherwise the input may arrive or not.
    pub(crate) is_accepted: bool,
}

impl CommandInputs {
    pub(crate) fn start(&mut self, deliveries: &[Delivery]) {
        for delivery in deliveries {
            let Some(words) = delivery.from_command.clone() else { continue };
            let (due, _) = self.commands.entry(words).or_default();
            *due = u64::from(delivery.inputs.unwrap_or(INPUTS)).max(*due);
        }
    }

    /// Asks each command for further inputs.
    pub(crate) fn add(&mut self, count: u64) {
        self.commands.values_mut().for_each(|(due, _)| *due += count);
    }

    /// A count that grows whenever an input becomes due, begins or ends.
    pub(crate) fn changes(&self) -> u64 {
        self.commands.values().map(|(due, _)| due).sum::<u64>() + 3 * self.last_id as u64 - u64::from(self.running)
    }

    pub(crate) fn are_given(&self) -> bool {
        self.running == 0 && self.commands.values().all(|(due, _)| *due == 0)
    }

    pub(crate) fn of(&self, delivery: &Delivery) -> &[Given] {
        delivery.from_command.as_ref().and_then(|words| self.commands.get(words)).map_or(&[], |(_, given)| given)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Given> {
        self.commands.values().flat_map(|(_, given)| given)
    }

    pub(crate) fn given_at(&self, id: i64) -> Option<Instant> {
        self.began.get(usize::try_from(id - 1).ok()?).copied()
    }

    /// The next command to run, with the identity of its input.
    pub(crate) fn begin(&mut self) -> Option<(Vec<String>, i64)> {
        (self.running == 0 || self.may_overlap).then_some(())?;
        let (words, (due, given)) =
            self.commands.iter_mut().filter(|(_, (due, _))| *due > 0).max_by_key(|(_, (due, _))| *due)?;
        (*due, self.running, self.last_id) = (*due - 1, self.running + 1, self.last_id + 1);
        self.began.push(tribunal_hosts::clock::now());
        given.push(Given { id: self.last_id, is_accepted: false });
        Some((words.clone(), self.last_id))
    }

    pub(crate) fn end(&mut self, words: Vec<String>, id: i64, is_accepted: bool) {
        let (due, given) = self.commands.entry(words).or_default();
        (*due, self.running) = (*due + u64::from(!is_accepted), self.running - 1);
        given.iter_mut().rfind(|one| one.id == id).into_iter().for_each(|own| own.is_accepted = is_accepted);
    }
}
