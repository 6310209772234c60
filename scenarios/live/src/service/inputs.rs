//! The input of a service that reads no topic. Each run of a delivery's `from_command` gives it one numbered input.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_contract::SortedMap;
use tribunal_language::live::Delivery;

use super::commands::{FIXED, Prints, command, run};
use super::{POLL, Service};
use crate::hunt::quoted;
use crate::{clock, duration};

/// The default of a delivery's `inputs`.
pub(crate) const INPUTS: u32 = 10;
/// A front end may hold a call for its producer's delivery timeout, which is 2 min in Java and 5 min in librdkafka.
const ENDS_WITHIN: Duration = Duration::from_secs(330);

/// The longest pause after a failed run within an episode.
const LONGEST_PAUSE: Duration = Duration::from_secs(8);

/// The runs of the input commands. Deliveries with the same command share its inputs.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct CommandInputs {
    /// For each command: the number of inputs that the service has yet to accept, and its runs.
    commands: SortedMap<Vec<String>, (u64, Vec<Given>)>,
    last_id: i64,
    /// The number of runs under way, and whether there may be several.
    running: u32,
    pub(super) may_overlap: bool,
}

/// One run of a command.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Given {
    pub(super) id: i64,
    /// Whether the command has succeeded. Otherwise the input may arrive or not.
    pub(super) is_accepted: bool,
}

impl CommandInputs {
    pub(super) fn start(&mut self, deliveries: &[Delivery]) {
        for delivery in deliveries {
            let Some(words) = delivery.from_command.clone() else { continue };
            let (due, _) = self.commands.entry(words).or_default();
            *due = u64::from(delivery.inputs.unwrap_or(INPUTS)).max(*due);
        }
    }

    /// Asks each command for further inputs.
    pub(super) fn add(&mut self, count: u64) {
        self.commands.values_mut().for_each(|(due, _)| *due += count);
    }

    pub(super) fn are_given(&self) -> bool {
        self.running == 0 && self.commands.values().all(|(due, _)| *due == 0)
    }

    pub(super) fn of(&self, delivery: &Delivery) -> &[Given] {
        delivery.from_command.as_ref().and_then(|words| self.commands.get(words)).map_or(&[], |(_, given)| given)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Given> {
        self.commands.values().flat_map(|(_, given)| given)
    }

    /// The next command to run, with the identity of its input.
    fn begin(&mut self) -> Option<(Vec<String>, i64)> {
        (self.running == 0 || self.may_overlap).then_some(())?;
        let (words, (due, given)) =
            self.commands.iter_mut().filter(|(_, (due, _))| *due > 0).max_by_key(|(_, (due, _))| *due)?;
        (*due, self.running, self.last_id) = (*due - 1, self.running + 1, self.last_id + 1);
        given.push(Given { id: self.last_id, is_accepted: false });
        Some((words.clone(), self.last_id))
    }

    fn end(&mut self, words: Vec<String>, id: i64, is_accepted: bool) {
        let (due, given) = self.commands.entry(words).or_default();
        (*due, self.running) = (*due + u64::from(!is_accepted), self.running - 1);
        given.iter_mut().rfind(|one| one.id == id).into_iter().for_each(|own| own.is_accepted = is_accepted);
    }
}

impl Service {
    /// Runs the input commands that are due, one at a time. Returns only if the service does not accept input when it should.
    pub(super) async fn give_inputs(&self) -> String {
        let of_commands = self.deliveries.iter().filter(|delivery| delivery.from_command.is_some());
        let Some(within) = of_commands.map(|delivery| duration(delivery.within)).max() else {
            return std::future::pending().await;
        };
        let (mut failing_since, mut pause) = (None, 5 * POLL);
        loop {
            let Some((words, id)) = self.cluster.with(|context, _| context.inputs.borrow_mut().begin()).await else {
                if self.has_episodes && self.cluster.with(|context, _| context.inputs.borrow().are_given()).await {
                    failing_since = None;
                }
                clock::sleep(POLL).await;
                continue;
            };
            let environment = [self.environment.clone(), vec![("TRIBUNAL_ID", id.to_string())]].concat();
            let command = command(&words, &BTreeMap::new(), &environment);
            let ran = match run("`from_command`", command, Prints::Messages, (ENDS_WITHIN, FIXED)).await {
                Ok(ran) => ran,
                Err(why) => return why,
            };
            let is_accepted = ran.status.success();
            self.cluster.send(move |context, _| context.inputs.borrow_mut().end(words, id, is_accepted));
            if is_accepted {
                (failing_since, pause) = (None, 5 * POLL);
                continue;
            }
            let look = self.cluster.with(|context, run| {
                let ended: String = context.apps.borrow().ended_for_good().iter().flat_map(|one| ["; ", one]).collect();
                (context.has_had_fault(run), context.is_disturbed(run) || context.is_stage_starting(), ended)
            });
            let ((has_had_fault, is_disturbed, ended), status, said) = (look.await, ran.status, quoted(&ran.excerpt));
            if !has_had_fault {
                return format!(
                    "`from_command` has failed before any fault ({status}){ended}; check it, and give an app that needs time to start a `ready` command{said}"
                );
            }
            let since = failing_since.filter(|_| !is_disturbed).unwrap_or_else(clock::now);
            failing_since = Some(since).max(self.last_injection().await);
            let recovery = self.cluster.with(|context, _| context.recovery()).await;
            if failing_since.is_some_and(|since| clock::since(since) > within + recovery) {
                return format!(
                    "the service has accepted no input for {within:?} (`within`): `from_command` ends with {status}{ended}{said}"
                );
            }
            clock::sleep(pause).await;
            if self.has_episodes {
                pause = (2 * pause).min(LONGEST_PAUSE);
            }
        }
    }
}
