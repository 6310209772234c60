//! What a hunt injects. A trial has one or more episodes, each with one fault or many.

use tribunal_contract::SortedSet;
use tribunal_language::{Action, Circumstance, Fault as PlanFault, PlaceEvent};
use tribunal_reports::program_hunt::{Attempt, FaultCoverage, Outcome};
use tribunal_service::run::places::SeenPlace;

use crate::requests::{Effect, Injection};

/// The families that request faults have too.
pub(crate) const RESTART: &str = "process restart";
pub(crate) const UNKNOWN_OUTCOME: &str = "unknown outcome";
pub(crate) const FAILED_REQUEST: &str = "failed request";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Generator {
    Cluster,
    /// What only dense trials have, or what needs another fault first. These are no single faults.
    Combinations,
    Input,
    Operations,
    #[default]
    Places,
    Requests,
}

impl Generator {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Generator::Cluster => "cluster",
            Generator::Combinations => "combinations",
            Generator::Input => "input",
            Generator::Operations => "operations",
            Generator::Places => "places",
            Generator::Requests => FaultCoverage::REQUESTS,
        }
    }
}

/// Where in a trial an episode can be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Position {
    /// It is the only episode, and has no further input. Its times count from the program's start. A command has no other.
    Fixed,
    /// It meets the scenario's own input.
    First,
    #[default]
    Any,
    /// Its many records would slow down later checks.
    Late,
    /// It changes the cluster for good.
    Last,
}

/// Single faults of one class can share an episode, and a dense trial draws from a few classes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// It has an episode to itself.
    #[default]
    Alone,
    /// It lasts as long as a dense episode.
    Background,
    Delay,
    Error,
    /// A call or a request keeps failing.
    LastingError,
    Outage,
    /// A pause, or a rebalance.
    Pause,
    /// An error at a request that a client sends only when it starts.
    StartUp,
    Stop,
}

/// A `[[fault]]` of an episode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) after_ms: u64,
    /// The fault without its trigger.
    pub(crate) untimed: PlanFault,
}

/// The keys of a fault at a place.
#[derive(Clone, Debug)]
pub(crate) struct AtPlace {
    pub(crate) app: String,
    pub(crate) seen: SeenPlace,
    pub(crate) event: PlaceEvent,
    pub(crate) applied: bool,
    pub(crate) nth: u32,
    pub(crate) length_ms: u64,
}

/// The family of a fault, and what it happens to if a program has several such parts.
pub(crate) type Suspect = (&'static str, Option<String>);

/// One thing that happens to a program. It may take several `[[fault]]` tables.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fault {
    /// Its index among the listed faults. `None` if it was drawn or combined.
    pub(crate) id: Option<usize>,
    pub(crate) class: Class,
    /// The app or the request that it holds up, and for about how long.
    pub(crate) holds_up: String,
    pub(crate) cost_ms: u64,
    /// Its time in its episode.
    pub(crate) at_ms: u64,
    pub(crate) at_place: Option<AtPlace>,
    /// What it does at a Kafka request.
    pub(crate) request: Option<Injection>,
    /// The same fault for the scenario's own input.
    pub(crate) fixed: Option<Box<Fault>>,
    pub(crate) generator: Generator,
    /// Its row in the coverage.
    pub(crate) kind: &'static str,
    /// Where it happens and what happens, in words.
    pub(crate) place: String,
    pub(crate) what: String,
    /// The place without numbers.
    pub(crate) subject: String,
    /// Its own, and then those of simpler faults that it includes.
    pub(crate) suspects: Vec<Suspect>,
    /// What the file can rule out, each with its app. `None` is any app.
    pub(crate) assumes: Vec<(Circumstance, Option<String>)>,
    pub(crate) steps: Vec<Step>,
    pub(crate) input: Vec<Step>,
    /// The faults that it combines.
    pub(crate) parts: Vec<Fault>,
    /// The time for which it delays a request or a reply.
    pub(crate) delay_ms: u64,
    /// Low ranks are tried first.
    pub(crate) rank: u32,
    pub(crate) position: Position,
    /// The number of its trials that have ended without a result for it.
    pub(crate) setbacks: u32,
    /// Whether its request or call has once failed to come.
    pub(crate) has_missed: bool,
}

impl Fault {
    pub(crate) fn step(mut self, after_ms: u64, untimed: PlanFault) -> Fault {
        self.steps.push(Step { after_ms, untimed });
        self
    }

    pub(crate) fn assuming(mut self, what: Circumstance, app: Option<&str>) -> Fault {
        self.assumes.push((what, app.map(str::to_owned)));
        self
    }

    pub(crate) fn is_single(&self) -> bool {
        self.generator != Generator::Combinations
    }

    pub(crate) fn is_fixed(&self) -> bool {
        self.position == Position::Fixed
    }

    pub(crate) fn is_refusal(&self) -> bool {
        self.request.as_ref().is_some_and(|at| at.effect.is_refusal())
    }

    /// Whether it disturbs the brokers, the network or the process, and not just the client of one request or call.
    pub(crate) fn hits_every_client(&self) -> bool {
        match &self.request {
            Some(at) => matches!(at.effect, Effect::Below(..) | Effect::Failover { .. }),
            None => self.at_place.is_none(),
        }
    }

    /// Whether it is nothing but further input.
    pub(crate) fn is_input(&self) -> bool {
        self.steps.is_empty() && self.request.is_none()
    }

    pub(crate) fn records(&self) -> u32 {
        let records = |step: &Step| match &step.untimed.action {
            Action::Input(input) => input.records,
            _ => 0,
        };
        self.input.iter().map(records).sum()
    }

    pub(crate) fn has(&self, what: Circumstance) -> bool {
        self.assumes.iter().any(|(own, _)| *own == what)
    }

    /// This fault so many milliseconds into another one, whose input it gets.
    pub(crate) fn during(self, other: &Fault, later_ms: u64) -> Fault {
        let moved = self.steps.iter().map(|step| Step { after_ms: step.after_ms + later_ms, ..step.clone() });
        Fault {
            what: format!("{} at {}, and then {}", other.what, other.place, self.what),
            suspects: [&self.suspects[..], &other.suspects].concat(),
            assumes: [&self.assumes[..], &other.assumes].concat(),
            steps: other.steps.iter().cloned().chain(moved).collect(),
            input: other.input.clone(),
            parts: vec![other.clone(), self.clone()],
            class: Class::Alone,
            cost_ms: other.cost_ms.max(later_ms + self.cost_ms),
            position: other.position,
            ..self
        }
    }

    pub(crate) fn described(&self) -> (String, String) {
        (self.place.clone(), self.what.clone())
    }

    /// Its entry in the record, by which a later hunt finds it again.
    pub(crate) fn attempt(&self, outcome: Outcome, note: &str) -> Attempt {
        attempt(std::slice::from_ref(self.fixed.as_deref().unwrap_or(self)), outcome, note)
    }

    /// Whether it moves partitions, so that records are delivered again although no process ends.
    pub(crate) fn rebalances(&self) -> bool {
        self.suspects.iter().any(|(family, _)| ["rebalance", "second instance"].contains(family))
    }

    /// What it has in common with the faults that most likely show the same mistake. A program handles errors call by call.
    pub(crate) fn likeness(&self) -> Suspect {
        let is_at_call =
            self.at_place.is_some() && matches!(self.class, Class::Delay | Class::Error | Class::LastingError);
        let (family, part) = &self.suspects[0];
        (family, if is_at_call { Some(self.subject.clone()) } else { part.clone() })
    }

    pub(crate) fn is_like_any(&self, others: &SortedSet<Suspect>) -> bool {
        let at_own_place = |family| others.contains(&(family, Some(self.subject.clone())));
        !others.is_empty() && self.suspects.iter().any(|own| others.contains(own) || at_own_place(own.0))
    }

    pub(crate) fn restarts(&self) -> bool {
        self.suspects.iter().any(|(family, _)| *family == RESTART)
    }
}

/// An entry of the record that has taken no time.
pub(crate) fn attempt(faults: &[Fault], outcome: Outcome, note: &str) -> Attempt {
    let faults = faults.iter().map(Fault::described).collect();
    Attempt { faults, outcome, note: note.to_owned(), program_s: 0.0, overhead_s: 0.0 }
}

/// What those of the faults do that are at requests.
pub(crate) fn requests_of<'f>(faults: impl IntoIterator<Item = &'f Fault>) -> Vec<Injection> {
    faults.into_iter().filter_map(|one| one.request.clone()).collect()
}

/// Faults after which the program must catch up, and is checked.
#[derive(Clone, Debug, Default)]
pub(crate) struct Episode {
    pub(crate) position: Position,
    pub(crate) faults: Vec<Fault>,
    /// The steady input of faults that have none of their own.
    pub(crate) input: Vec<Step>,
}

impl Episode {
    pub(crate) fn of(fault: Fault) -> Episode {
        Episode { position: fault.position, faults: vec![fault], input: Vec::new() }
    }

    /// The faults are in the order of their requests, because one does not count the requests that an earlier one has hit.
    pub(crate) fn fixed(mut faults: Vec<Fault>) -> Episode {
        tribunal_contract::StableSort::stable_sort_by_key(&mut faults[..], |one| one.request.as_ref().map(|at| at.nth));
        Episode { position: Position::Fixed, faults, input: Vec::new() }
    }

    pub(crate) fn is_fixed(&self) -> bool {
        self.position == Position::Fixed
    }

    /// Its estimated length. A long wait counts only in part, because an idle service costs little.
    pub(crate) fn cost_ms(&self) -> u64 {
        const BUSY_MS: u64 = 12_000;
        const CHECK_MS: u64 = 3_000;
        const RESTART_MS: u64 = 3_000;
        let length = self.faults.iter().map(|one| one.at_ms + one.cost_ms).max().unwrap_or(0);
        CHECK_MS + length.min(BUSY_MS) + length.saturating_sub(BUSY_MS) / 4 + self.restarts() * RESTART_MS
    }

    pub(crate) fn singles(&self) -> usize {
        self.faults.iter().filter(|one| one.is_single()).count()
    }

    pub(crate) fn restarts(&self) -> u64 {
        self.faults.iter().filter(|one| one.restarts()).count() as u64
    }
}

/// Each episode of a trial after its number.
pub(crate) fn numbered(episodes: &[Episode]) -> impl Iterator<Item = (u32, &Episode)> {
    (u32::from(episodes.first().is_some_and(|first| first.position > Position::First))..).zip(episodes)
}
