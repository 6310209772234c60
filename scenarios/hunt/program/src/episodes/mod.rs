//! The faults of a service. A trial has several episodes, each with further input and with one fault or many.
//!
//! | for | open |
//! |---|---|
//! | what the run without faults shows, and the input of a fault | `profile.rs` |
//! | faults at sends and writes, and at Kafka requests | `places.rs`, `requests.rs` |
//! | deploys, outages, faults of the cluster, and unusual input | `operations.rs` |
//! | which faults there are, also at places that appear later | `listing.rs` |
//! | trials with many random faults | `dense.rs` |
//! | the order of single faults, and which share an episode | `queue.rs` |
//! | what a trial has covered, and what its failure needs | `results.rs`, `failures.rs` |

mod dense;
mod failures;
mod listing;
mod operations;
mod places;
mod profile;
mod queue;
mod requests;
mod results;

use toml_edit::{DocumentMut, Table, Value, value};
use tribunal_language::internal::Circumstance;
use tribunal_reports::program_hunt::{Attempt, FaultCoverage, Outcome};

use self::places::AtPlace;
pub(crate) use self::queue::EpisodeQueue;
pub(crate) use self::results::count_injected;
use crate::singles::Single;
use crate::targets::Injection;

/// The families that request faults have too.
const RESTART: &str = "process restart";
const UNKNOWN_OUTCOME: &str = "unknown outcome";
const FAILED_REQUEST: &str = "failed request";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Generator {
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
    fn name(self) -> &'static str {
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
enum Position {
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
enum Class {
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
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    after_ms: u64,
    /// Its action, as lines of TOML.
    keys: String,
    /// The records that it sends.
    records: u32,
}

/// The family of a fault, and what it happens to if a service has several such parts.
type Suspect = (&'static str, Option<String>);

/// One thing that happens to a service. It may take several `[[fault]]` tables.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServiceFault {
    /// Its index among the listed faults. `None` if a dense trial has changed it.
    id: Option<usize>,
    class: Class,
    /// The app or the request that it holds up, and for about how long.
    holds_up: String,
    pub(crate) cost_ms: u64,
    /// Its time in its episode.
    at_ms: u64,
    at_place: Option<AtPlace>,
    /// The same fault for a trial with fixed input.
    single: Option<Single>,
    generator: Generator,
    /// Its row in the coverage.
    kind: &'static str,
    /// Where it happens and what happens, in words.
    pub(crate) place: String,
    pub(crate) fault: String,
    /// The place in a signature, without numbers.
    subject: String,
    /// Its own, and then those of simpler faults that it includes.
    suspects: Vec<Suspect>,
    /// What the file can rule out, each with its app. `None` is any app.
    assumes: Vec<(Circumstance, Option<String>)>,
    steps: Vec<Step>,
    input: Vec<Step>,
    /// The faults that it combines.
    parts: Vec<ServiceFault>,
    /// Its fault, if that is at a Kafka request.
    request: Option<Injection>,
    /// The time for which it delays a request or a reply.
    delay_ms: u64,
    /// Low ranks are tried first.
    rank: u32,
    position: Position,
    /// The number of its trials that have ended without a result for it.
    setbacks: u32,
}

impl ServiceFault {
    fn step(mut self, after_ms: u64, keys: String) -> ServiceFault {
        self.steps.push(Step { after_ms, keys, records: 0 });
        self
    }

    fn assuming(mut self, what: Circumstance, app: Option<&str>) -> ServiceFault {
        self.assumes.push((what, app.map(str::to_owned)));
        self
    }

    pub(crate) fn is_single(&self) -> bool {
        self.generator != Generator::Combinations
    }

    fn records(&self) -> u32 {
        self.input.iter().map(|step| step.records).sum()
    }

    fn has(&self, what: Circumstance) -> bool {
        self.assumes.iter().any(|(own, _)| *own == what)
    }

    /// This fault so many milliseconds into another one, whose input it gets.
    fn during(self, other: &ServiceFault, later_ms: u64) -> ServiceFault {
        let moved = self.steps.iter().map(|step| Step { after_ms: step.after_ms + later_ms, ..step.clone() });
        ServiceFault {
            fault: format!("{} at {}, and then {}", other.fault, other.place, self.fault),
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

    fn described(&self) -> Vec<(String, String)> {
        vec![(self.place.clone(), self.fault.clone())]
    }

    /// Its entry in the record, by which a later hunt finds it again.
    pub(crate) fn attempt(&self, outcome: Outcome, note: &str) -> Attempt {
        match &self.single {
            Some(single) => crate::coverage::attempt(std::slice::from_ref(&single.injection), outcome, note),
            None => Attempt { faults: self.described(), ..crate::coverage::attempt(&[], outcome, note) },
        }
    }

    /// Whether it moves partitions, so that records are delivered again although no process ends.
    fn rebalances(&self) -> bool {
        self.suspects.iter().any(|(family, _)| ["rebalance", "second instance"].contains(family))
    }

    fn tables(&self, episode: u32) -> Vec<Table> {
        let episode = (self.class != Class::StartUp).then_some(episode);
        let mut tables =
            Vec::from_iter(self.steps.iter().chain(&self.input).map(|step| step.table(episode, self.at_ms)));
        let heading = format!("{} at {}", self.fault, self.place).replace(char::is_control, " ");
        tables.iter_mut().take(1).for_each(|first| first.decor_mut().set_prefix(format!("\n# {heading}\n")));
        tables
    }
}

impl Step {
    /// Without an episode it is armed before the apps start.
    fn table(&self, episode: Option<u32>, later_ms: u64) -> Table {
        let keys: DocumentMut = self.keys.parse().expect("a generator writes TOML");
        let trigger = episode.map_or(("at", value("0s")), |number| ("episode", value(i64::from(number))));
        let after = Some(self.after_ms + later_ms).filter(|ms| *ms > 0).map(|ms| ("after", value(format!("{ms}ms"))));
        Table::from_iter([trigger].into_iter().chain(after).chain(keys.iter().map(|(key, item)| (key, item.clone()))))
    }
}

/// Faults after which the service must catch up, and is checked.
#[derive(Clone, Debug, Default)]
pub(crate) struct Episode {
    position: Position,
    faults: Vec<ServiceFault>,
    /// The steady input of faults that have none of their own.
    input: Vec<Step>,
}

impl Episode {
    fn of(fault: ServiceFault) -> Episode {
        Episode { position: fault.position, faults: vec![fault], input: Vec::new() }
    }

    /// Its estimated length. A long wait counts only in part, because an idle service costs little.
    pub(crate) fn cost_ms(&self) -> u64 {
        const BUSY_MS: u64 = 12_000;
        const CHECK_MS: u64 = 3_000;
        const RESTART_MS: u64 = 3_000;
        let length = self.faults.iter().map(|one| one.at_ms + one.cost_ms).max().unwrap_or(0);
        CHECK_MS + length.min(BUSY_MS) + length.saturating_sub(BUSY_MS) / 4 + self.restarts() * RESTART_MS
    }

    fn restarts(&self) -> u64 {
        self.faults.iter().filter(|one| one.suspects.iter().any(|(family, _)| *family == RESTART)).count() as u64
    }

    pub(crate) fn activity(&self) -> String {
        format!("{} at {}, and more", self.faults[0].fault, self.faults[0].place)
    }
}

/// Each episode of a trial after its number.
fn numbered(episodes: &[Episode]) -> impl Iterator<Item = (u32, &Episode)> {
    (u32::from(episodes.first().is_some_and(|first| first.position != Position::First))..).zip(episodes)
}

/// An app or an instance as the target of a fault.
fn target(app: &str) -> Value {
    format!("app:{app}").into()
}
