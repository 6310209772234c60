//! Reports a proven loss that no trial with fewer faults has brought back, and saves it with the input of its trial.

use std::slice::from_ref;
use std::time::Duration;

use toml_edit::{Array, DocumentMut, value};
use tribunal_host::lock;
use tribunal_language::internal::{Producer, Source, Workload};
use tribunal_reports::program_hunt::Outcome;
use tribunal_world::capabilities::Capabilities;

use super::coverage::attempt;
use super::queue::Schedule;
use super::targets::Injection;
use super::trial::Trial;
use super::{Hunter, Problem};
use crate::service::inputs::INPUTS;
use crate::{LiveScenario, duration};

/// The longest pause between two bursts of saved input. The longer ones of the trial were recoveries from earlier faults.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// The time between two records of a burst, as in a sequence.
const WITHIN_BURST: Duration = Duration::from_millis(4);
/// The time past the budget in which a further request is tried for the saved fault.
const TRIES_WITHIN: Duration = Duration::from_secs(60);

const OWN_INPUT: &str = "a loss was seen with copies of the records of `file`. The saved scenario has only the file, so add \
                         records to that if the loss does not repeat";

impl Hunter<'_> {
    /// Whether a trial proves a loss that no finding and no accepted cause explains. `suspects` are the faults before it.
    pub(super) fn has_unreported_loss(&self, trial: &Trial, suspects: &[Injection]) -> bool {
        let mut causes = suspects.iter().map(from_ref).chain([suspects]);
        trial.proves_loss() && !suspects.is_empty() && causes.all(|cause| self.known_cause(trial, cause).is_none())
    }

    /// Makes a finding of such a loss.
    pub(super) fn report_loss(&self, trial: &Trial, suspects: &[Injection]) -> Result<(), Problem> {
        if !self.has_unreported_loss(trial, suspects) {
            return Ok(());
        }
        let with_input = |schedule: Schedule| {
            let bursts = &trial.observed.turns.as_ref()?.bursts;
            Some((self.with_bursts(&schedule, bursts)?, schedule))
        };
        // Without the retries of earlier faults the program sends fewer requests.
        let mut schedules = Vec::from_iter([4, 3, 2].map(|quarters| self.as_injected(trial, suspects, quarters)));
        schedules.dedup();
        let mut candidates = Vec::from_iter(schedules.into_iter().filter_map(with_input));
        let (mut failed, mut runs, mut shown) = (1, 1, without_earlier_faults(trial, suspects));
        for place in 0..candidates.len() {
            let Some(again) = self.run(&candidates[place].0, &|| self.is_past(TRIES_WITHIN))? else { break };
            runs += 1;
            if again.proves_loss() {
                candidates.swap(0, place);
                (failed, shown) = (2, again);
                break;
            }
        }
        if candidates.is_empty() && trial.observed.turns.is_some() {
            lock(self.state).record.warnings.push(OWN_INPUT.to_owned());
        }
        let own_input = || (self.options.scenario(suspects, self.baseline.timeout), suspects.to_vec());
        let (scenario, schedule) = candidates.into_iter().next().unwrap_or_else(own_input);
        let signature = self.add_finding(&schedule, &scenario, &shown, (failed, runs))?;
        lock(self.state).record.attempts.push(trial.timed(attempt(&schedule, Outcome::Failed, &signature)));
        Ok(())
    }

    /// The faults, each after so many quarters of the requests that came before it in the trial.
    fn as_injected(&self, trial: &Trial, suspects: &[Injection], quarters: u32) -> Schedule {
        let mut before = trial.observed.clone();
        let moved = suspects.iter().map(|one| {
            before.requests = trial.observed.requests[..last_hit(trial, one)].to_vec();
            let classes = self.baseline.names.classes(&before).into_iter().filter(|of| of.selector == one.selector);
            let count = classes.filter_map(|class| class.occurrences.last().copied()).max().unwrap_or(0);
            Injection { nth: 1 + count * quarters / 4, ..one.clone() }
        });
        let mut schedule = Vec::from_iter(moved);
        schedule.sort_by_key(|one| one.nth);
        schedule
    }

    /// A scenario whose producers also send the bursts of a sequence. `None` if one of them reads a file.
    fn with_bursts(&self, schedule: &[Injection], bursts: &[(f64, u64)]) -> Option<String> {
        let (mut further, mut end) = (Vec::new(), Duration::ZERO);
        for (place, (at, count)) in bursts.iter().enumerate() {
            let pause = place.checked_sub(1).map(|last| Duration::from_secs_f64(at - bursts[last].0));
            end += pause.unwrap_or(LONGEST_PAUSE).min(LONGEST_PAUSE);
            further.extend((0..*count as u32).map(|record| end + record * WITHIN_BURST));
        }
        further.sort();
        let mut document: DocumentMut = self.options.scenario(schedule, self.baseline.timeout + end).parse().ok()?;
        // It would cut the input short.
        document.remove("duration");
        for (index, workload) in self.options.template.scenario.plan.workloads.iter().enumerate() {
            let Workload::Producer(producer) = workload else { continue };
            let own = due_times(producer)?;
            let last = own.last().copied().unwrap_or_default();
            let more = further.iter().flat_map(|at| std::iter::repeat_n(last + *at, producer.clients as usize));
            let times = Array::from_iter(own.into_iter().chain(more).map(|at| format!("{}ms", at.as_millis())));
            let table = document["workload"][index].as_table_like_mut()?;
            table.remove("rate");
            table.remove("for");
            table.insert("at", value(times));
        }
        let deliveries = self.options.template.scenario.live().deliveries.iter().enumerate();
        for (index, delivery) in deliveries.filter(|(_, delivery)| delivery.from_command.is_some()) {
            document["delivery"][index]["inputs"] =
                value(i64::from(delivery.inputs.unwrap_or(INPUTS)) + further.len() as i64);
        }
        let text = document.to_string();
        let can = if self.options.is_simulated() { Capabilities::ANY_DETERMINISTIC } else { Capabilities::IN_PROCESS };
        LiveScenario::read_for(Source::new("a finding", text.clone()), can).is_ok().then_some(text)
    }
}

/// The place of the last request that a fault of this API has hit.
fn last_hit(trial: &Trial, fault: &Injection) -> usize {
    trial.observed.requests.iter().rposition(|one| one.injected && one.api == fault.selector.api).unwrap_or(0)
}

/// An explanation begins at the first fault, so those of a sequence's earlier turns must not show.
fn without_earlier_faults(trial: &Trial, suspects: &[Injection]) -> Trial {
    let first = suspects.iter().map(|one| last_hit(trial, one)).min().filter(|_| trial.observed.turns.is_some());
    let mut trial = trial.clone();
    trial.observed.requests[..first.unwrap_or(0)].iter_mut().for_each(|request| request.injected = false);
    trial
}

/// When each generated record is due, after the producer's `start`.
fn due_times(producer: &Producer) -> Option<Vec<Duration>> {
    match producer {
        Producer { file: Some(_), .. } => None,
        Producer { at: Some(times), .. } => Some(times.iter().copied().map(duration).collect()),
        _ => {
            let (rate, lasts) = (producer.rate?, duration(producer.lasts?));
            Some((0..).map(|record| duration(rate.per) * record / rate.count).take_while(|at| *at < lasts).collect())
        }
    }
}
