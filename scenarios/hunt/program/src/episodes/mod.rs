//! The generators for a simulated service. Each of their faults is an episode with further input, and a trial has many.
//!
//! | for | open |
//! |---|---|
//! | what the run without faults shows, and the input of an episode | `profile.rs` |
//! | faults at sends, writes and Kafka requests | `places.rs` |
//! | deploys, outages, faults of the cluster, and unusual input | `operations.rs` |
//! | their order, and combinations | `queue.rs` |
//! | trials, shrinking and findings | `results.rs` |

mod operations;
mod places;
mod profile;
mod queue;
mod results;

use toml_edit::{DocumentMut, Table, Value, value};
use tribunal_language::internal::Circumstance;
use tribunal_reports::program_hunt::{Attempt, Outcome};
use tribunal_world::internal::Remedy;

pub(crate) use self::queue::EpisodeQueue;
use crate::targets::Injection;

/// The families that request faults have too.
const RESTART: &str = "process restart";
const UNKNOWN_OUTCOME: &str = "unknown outcome";
const FAILED_REQUEST: &str = "failed request";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Generator {
    Cluster,
    /// Two episodes at once. They are no single faults.
    Combinations,
    Input,
    Operations,
    #[default]
    Places,
}

impl Generator {
    fn name(self) -> &'static str {
        match self {
            Generator::Cluster => "cluster",
            Generator::Combinations => "combinations",
            Generator::Input => "input",
            Generator::Operations => "operations",
            Generator::Places => "places",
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

/// A `[[fault]]` of an episode.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    after_ms: u64,
    /// Its action, as lines of TOML.
    keys: String,
}

/// The family of a fault, and what it happens to if a service has several such parts.
type Suspect = (&'static str, Option<String>);

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Episode {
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
    /// The episodes that it combines.
    parts: Vec<Episode>,
    /// Its fault, if that is at a Kafka request.
    request: Option<Injection>,
    /// A remedy that fits if the failure is the one that this fault is known for.
    remedy: Option<Remedy>,
    /// The time for which it delays a request or a reply.
    delay_ms: u64,
    /// Low ranks are tried first.
    rank: u32,
    position: Position,
    /// The number of its trials that have ended without a result for it.
    setbacks: u32,
}

impl Episode {
    fn step(mut self, after_ms: u64, keys: String) -> Episode {
        self.steps.push(Step { after_ms, keys });
        self
    }

    fn assuming(mut self, what: Circumstance, app: Option<&str>) -> Episode {
        self.assumes.push((what, app.map(str::to_owned)));
        self
    }

    fn is_single(&self) -> bool {
        self.generator != Generator::Combinations
    }

    fn has(&self, what: Circumstance) -> bool {
        self.assumes.iter().any(|(own, _)| *own == what)
    }

    /// This episode so many milliseconds into another one, whose input it gets.
    fn during(self, other: &Episode, later_ms: u64) -> Episode {
        let moved = self.steps.iter().map(|step| Step { after_ms: step.after_ms + later_ms, ..step.clone() });
        Episode {
            fault: format!("{} at {}, and then {}", other.fault, other.place, self.fault),
            suspects: [&self.suspects[..], &other.suspects].concat(),
            assumes: [&self.assumes[..], &other.assumes].concat(),
            steps: other.steps.iter().cloned().chain(moved).collect(),
            input: other.input.clone(),
            parts: vec![other.clone(), self.clone()],
            remedy: None,
            position: other.position,
            ..self
        }
    }

    fn described(&self) -> Vec<(String, String)> {
        match self.generator {
            Generator::Combinations => self.parts.iter().flat_map(Episode::described).collect(),
            _ => vec![(self.place.clone(), self.fault.clone())],
        }
    }

    pub(crate) fn attempt(&self, outcome: Outcome, note: &str) -> Attempt {
        Attempt { faults: self.described(), ..crate::coverage::attempt(&[], outcome, note) }
    }

    fn tables(&self, number: u32) -> Vec<Table> {
        let mut tables = Vec::from_iter(self.steps.iter().chain(&self.input).map(|step| {
            let keys: DocumentMut = step.keys.parse().expect("a generator writes TOML");
            let after = (step.after_ms > 0).then(|| ("after", value(format!("{}ms", step.after_ms))));
            let trigger = [("episode", value(i64::from(number)))].into_iter().chain(after);
            Table::from_iter(trigger.chain(keys.iter().map(|(key, item)| (key, item.clone()))))
        }));
        let heading = format!("{} at {}", self.fault, self.place).replace(char::is_control, " ");
        tables.iter_mut().take(1).for_each(|first| first.decor_mut().set_prefix(format!("\n# {heading}\n")));
        tables
    }
}

/// An app or an instance as the target of a fault.
fn target(app: &str) -> Value {
    format!("app:{app}").into()
}
