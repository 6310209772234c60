//! Visits situations in the order of their number of faults, so that the first one with a harm has the fewest.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tribunal_model::Violation;

use super::explored::{Explored, Future};
use super::situation::{Partition, Scope, Situation};
use super::{Fault, Harm, Move, Settings};

/// The limits of a search.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most faults on a path.
    pub faults: u8,
    /// The most moves that one search computes.
    pub moves: u64,
    /// The longest that one search takes.
    pub time: Option<Duration>,
}

impl Limits {
    /// Enough faults to hit every replica, and at least three.
    pub fn of(settings: &Settings) -> Limits {
        Limits { faults: settings.replicas.max(3), moves: 40_000, time: None }
    }
}

/// What some settings tolerate.
#[derive(Clone, Debug)]
pub struct Tolerance {
    /// The answer for each harm that was asked about.
    pub answers: Vec<Answer>,
    /// The number of distinct states that were visited.
    pub states: u64,
}

/// The answer for one harm.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The harm.
    pub harm: Harm,
    /// It does not happen with fewer faults than these.
    pub needs_faults: u8,
    /// Whether a limit has ended the search, so that a counterexample may not have the fewest faults, and one may be missed.
    pub is_cut_short: bool,
    /// A way to it.
    pub counterexample: Option<Counterexample>,
}

/// A way to a harm.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The number of its faults.
    pub faults: u8,
    /// Whether it begins before the producer's first record. Otherwise every log has one.
    pub begins_empty: bool,
    /// Each broker, the controller and the producer before the first step, in words.
    pub start: Vec<String>,
    /// The steps.
    pub steps: Vec<Step>,
    /// The harm after the last step, in a sentence that names its records.
    pub harm: String,
}

/// A move with its effects.
#[derive(Clone, Debug)]
pub struct Step {
    /// The move.
    pub action: Move,
    /// The broker that leads before it.
    pub leader: Option<u8>,
    /// The elections, truncations and acknowledgements that follow from it, a sentence each.
    pub effects: Vec<String>,
    /// The messages that have changed something.
    pub messages: Vec<Sent>,
    /// Each broker, the controller and the producer after it, in words.
    pub states: Vec<String>,
}

impl Step {
    /// It as a clause. `ids` has the id by which the clause names each broker.
    pub fn text(&self, ids: &[u32]) -> String {
        self.action.text(self.leader, ids)
    }
}

/// A message. Nodes are positions in [`Step::states`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sent {
    /// The sender.
    pub from: usize,
    /// The receiver.
    pub to: usize,
    /// Its API, and what became of it.
    pub name: String,
}

/// Answers for each of `harms`.
///
/// # Errors
/// If a machine panics.
pub fn tolerance(settings: Settings, harms: &[Harm], limits: Limits) -> Result<Tolerance, Arc<Violation>> {
    let partition = Partition::new(settings);
    let mut search = Search {
        written: Rc::new(partition.begin(false)?),
        empty: Rc::new(partition.begin(true)?),
        partition,
        limits,
        states: 0,
    };
    let (of_writes, of_records): (Vec<Harm>, Vec<Harm>) = harms.iter().partition(|harm| **harm == Harm::WritesStop);
    let mut answers = search.run(&of_records, Scope::All)?;
    let open = Vec::from_iter(answers.iter().filter(|answer| answer.is_cut_short).map(|answer| answer.harm));
    for found in search.run(&open, Scope::Few)? {
        let answer = answers.iter_mut().find(|answer| answer.harm == found.harm).expect("it was asked about");
        answer.counterexample = found.counterexample;
    }
    answers.extend(search.run(&of_writes, Scope::Crashes)?);
    Ok(Tolerance { answers, states: search.states })
}

/// The most faults on a path that begins before the first record. Further ones only repeat what the other start shows.
const FAULTS_FROM_EMPTY: u8 = 2;

struct Search {
    partition: Partition,
    /// The start after the first record.
    written: Rc<Situation>,
    /// The start before it, at which no broker knows the producer.
    empty: Rc<Situation>,
    limits: Limits,
    states: u64,
}

/// The order of paths: by faults, then by their start, then by power losses, which are the rarest, then by length.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    faults: u8,
    begins_empty: bool,
    power_losses: u8,
    moves: usize,
}

impl Cost {
    fn after(self, next: Move) -> Cost {
        Cost {
            faults: self.faults + u8::from(next.fault().is_some()),
            power_losses: self.power_losses + u8::from(matches!(next, Move::Fault(Fault::PowerLoss(_)))),
            moves: self.moves + 1,
            ..self
        }
    }
}

impl Search {
    fn run(&mut self, harms: &[Harm], scope: Scope) -> Result<Vec<Answer>, Arc<Violation>> {
        let unanswered =
            |harm: &Harm| Answer { harm: *harm, needs_faults: 0, is_cut_short: false, counterexample: None };
        let (mut answers, began) = (Vec::from_iter(harms.iter().map(unanswered)), Instant::now());
        // A path waits with the situation before its last move, so that moves beyond the last answer are never computed.
        let mut waiting = BTreeMap::from([((Cost::default(), 0), (Rc::clone(&self.written), Vec::new()))]);
        if scope == Scope::All {
            waiting.insert((Cost { begins_empty: true, ..Cost::default() }, 0), (Rc::clone(&self.empty), Vec::new()));
        }
        let mut explored = Explored::default();
        let mut queued = 0_u64;
        let mut computed = 0;
        let mut cut_at = None;
        while answers.iter().any(|answer| answer.counterexample.is_none())
            && let Some(((cost, _), (before, path))) = waiting.pop_first()
        {
            if computed >= self.limits.moves || crate::search::is_out_of_time(began, self.limits.time) {
                cut_at = Some(cost.faults);
                break;
            }
            computed += 1;
            let now = match path.last() {
                Some(last) => Rc::new(self.partition.after(&before, (*last, scope), None)?),
                None => before,
            };
            let view = self.partition.view(&now);
            let faults_left = self.most_faults(cost) - cost.faults;
            if !explored.insert(Future { view: &view, first_move: None, faults_left }) {
                continue;
            }
            self.states += 1;
            for answer in answers.iter_mut().filter(|one| one.counterexample.is_none() && view.shows(one.harm, scope)) {
                answer.needs_faults = cost.faults;
                answer.counterexample = Some(self.follow(&path, cost, scope, answer.harm)?);
            }
            for next in self.partition.moves(&now, &view, scope) {
                let Some(faults_left) = self.most_faults(cost).checked_sub(cost.after(next).faults) else { continue };
                if explored.insert(Future { view: &view, first_move: Some(next), faults_left }) {
                    queued += 1;
                    waiting.insert((cost.after(next), queued), (Rc::clone(&now), [&path[..], &[next]].concat()));
                }
            }
        }
        for answer in answers.iter_mut().filter(|answer| answer.counterexample.is_none()) {
            (answer.needs_faults, answer.is_cut_short) = (cut_at.unwrap_or(self.limits.faults + 1), cut_at.is_some());
        }
        Ok(answers)
    }

    /// The most faults on a path from the start that this cost belongs to.
    fn most_faults(&self, cost: Cost) -> u8 {
        if cost.begins_empty { self.limits.faults.min(FAULTS_FROM_EMPTY) } else { self.limits.faults }
    }

    fn follow(&self, path: &[Move], cost: Cost, scope: Scope, harm: Harm) -> Result<Counterexample, Arc<Violation>> {
        let Cost { faults, begins_empty, .. } = cost;
        let start = if begins_empty { &self.empty } else { &self.written };
        let (mut now, mut steps) = (Situation::clone(start), Vec::new());
        for &action in path {
            let before = self.partition.view(&now);
            let mut messages = Vec::new();
            now = self.partition.after(&now, (action, scope), Some(&mut messages))?;
            let after = self.partition.view(&now);
            let effects = after.effects_since(&before);
            steps.push(Step { action, leader: before.leader, effects, messages, states: after.in_words() });
        }
        let harm = self.partition.view(&now).harm_in_words(harm);
        Ok(Counterexample { faults, begins_empty, start: self.partition.view(start).in_words(), steps, harm })
    }
}
