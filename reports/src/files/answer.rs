//! `answer.json`: what a run means to its user. Every command and page leads with it.

use serde::{Deserialize, Serialize};

use crate::files::chain::ChainStep;
use crate::words::spell_brokers;
use crate::{ClientError, KeyFigures, Outage, thousands};

/// A longer path would bury the steps.
const LONG_PATH: usize = 40;

/// The key figures and the findings of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// `None` if the run was cut short, or its clients report no history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub figures: Option<KeyFigures>,
    /// In their place, if a limit or a signal has ended the run: those until then. No total and no comparison has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub figures_so_far: Option<KeyFigures>,
    /// When a limit, a violation, a failed program or `--until` ended the run before its last phase, in seconds since the workload's zero.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cut_short_s: Option<f64>,
    /// Whether the scenario has an objective. Without one, no wait fails a run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_objectives: bool,
    /// One for each cause that fails the run, the worst harm first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// For a run without a finding: the steps of its longest outage or consumer stall.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage: Option<Finding>,
    /// The versions of Java and of the client libraries in a run of simulated processes, each after its name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<(String, String)>,
    /// Why the verdict may promise less than it seems to, a sentence each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cautions: Vec<String>,
    /// The brokers and dedicated controllers at the end of the run. Only a run's folder has them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodePlacement>,
    /// For a shrunk failure: its reruns with other seeds, in the order of their times.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reruns: Vec<crate::Reruns>,
    /// The errors that the workload's clients got.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<ClientError>,
    /// The cases that excuses have covered.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub excused: Vec<crate::ExcuseRecord>,
    /// What each violation is about.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub subjects: Vec<crate::SubjectRecord>,
    /// The topics that lost records, or on which a client waited for more than 3 s.
    #[serde(skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub topics: std::collections::BTreeMap<String, TopicFigures>,
}

impl Answer {
    /// For a run that has passed with a low availability: the sentence that says why that has not failed it.
    pub fn unjudged_availability(&self) -> Option<&'static str> {
        const LOW: f64 = 0.99;
        let is_low = self.figures.as_ref()?.availability? < LOW;
        (is_low && !self.has_objectives).then_some("no objective is set, so PASS does not judge the availability")
    }

    /// The errors of failed operations on one line, if there are any.
    pub fn errors_line(&self) -> Option<String> {
        let failed = self.errors.iter().filter(|error| error.failed);
        let describe = |one: &ClientError| format!("{} {} ×{}", one.operation, one.error, thousands(one.count));
        let parts = Vec::from_iter(failed.map(describe));
        (!parts.is_empty()).then(|| format!("failed operations: {}", parts.join(" · ")))
    }
}

/// The share of one topic in the key figures.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TopicFigures {
    /// The lost records, except those that were sent with `acks=0`.
    pub lost: u64,
    /// The offsets that were committed, and that a later leader lacked. Internal topics have this too. Only Tribunal's brokers show it.
    pub lost_offsets: u64,
    /// The longest write outage of its partitions.
    pub write_outage: Option<Outage>,
    /// Their longest consumer stall.
    pub consumer_stall: Option<Outage>,
    /// With a transactional producer, which sends nothing while it waits for its coordinator: the longest time between two
    /// acknowledgements of a partition.
    pub transaction_gap: Option<Outage>,
}

/// Where a broker or a dedicated controller is, and what it holds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodePlacement {
    /// The target by which faults name it.
    pub name: String,
    /// Its rack.
    pub rack: Option<String>,
    /// Whether it votes in the controller quorum.
    pub votes: bool,
    /// The partitions of each topic of which it has a replica.
    pub replicas: std::collections::BTreeMap<String, Vec<i32>>,
}

/// A harm, with the steps that led to it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// The harm, in a sentence.
    pub harm: String,
    /// From the fault to the harm.
    pub steps: Vec<Step>,
    /// Kafka's names of the settings that decided a step.
    pub settings: Vec<String>,
    /// A change with which the same plan has passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// The line for `[expect]` that accepts the run's missing records, in a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acceptance: Option<String>,
    /// The violated properties, that of the harm first.
    pub properties: Vec<String>,
    /// What the checks said about the harm, the first broken invariants and each missed objective.
    pub details: Vec<String>,
    /// The partition that it concerns most.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<String>,
    /// The group that reads more slowly than its producers write, if that is the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slow_group: Option<String>,
    /// The scenario's line with the fault that is closest to the harm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// Where programs stood at a fault, a stall or a hang.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stacks: Vec<Stack>,
    /// A sentence on the listed bug of a library that has this symptom.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub known_bug: Option<String>,
    /// The calls of a service for the harmed record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<crate::RecordPath>,
}

/// The frames of one thread.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Stack {
    /// The program, the moment and the thread.
    pub title: String,
    /// The innermost first.
    pub frames: Vec<String>,
}

impl Stack {
    /// The title, and the indented frames.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        [format!("{}:", self.title)].into_iter().chain(self.frames.iter().map(|frame| format!("    {frame}")))
    }
}

/// An event that led to a harm.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Step {
    /// Seconds since the workload's zero.
    pub time_s: f64,
    /// The event, in a sentence.
    pub text: String,
    /// The scenario's line, if the event is a fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// The time before it was cut, which orders the steps of one millisecond. `None` if it is unknown, as for a step from a file.
    #[serde(skip)]
    exact_s: Option<f64>,
}

impl Step {
    /// A step at a time.
    pub fn new(time_s: f64, text: String, line: Option<u32>) -> Step {
        Step { time_s, text, line, exact_s: None }
    }

    /// A step that shows its time cut to the millisecond, and keeps the exact one for [`Finding::insert_step`].
    pub fn exact(exact_s: f64, text: String, line: Option<u32>) -> Step {
        Step { time_s: Step::cut_time(exact_s), text, line, exact_s: Some(exact_s) }
    }

    /// Whether it is known to come after another step.
    fn is_after(&self, other: &Step) -> bool {
        match (self.exact_s, other.exact_s) {
            (Some(own_s), Some(other_s)) => own_s > other_s,
            _ => self.time_s > other.time_s,
        }
    }

    /// Cuts a time in seconds to the millisecond, as checks do, so that a step shows the same time as its violation.
    pub fn cut_time(seconds: f64) -> f64 {
        (seconds * 1e3 + 1e-5).floor() / 1e3
    }
}

impl Finding {
    /// The finding of one violation, for a folder that has no answer, such as that of a recording or a counterexample.
    pub fn of_violation(property: &str, detail: &str, chain: &[ChainStep]) -> Finding {
        let step = |step: &ChainStep| Step::new(step.time_s, spell_brokers(&step.sentence(), &[]), None);
        Finding {
            harm: format!("{property}: {detail}"),
            steps: chain.iter().map(step).collect(),
            properties: vec![property.to_owned()],
            ..Finding::default()
        }
    }

    /// Inserts a step before the first one that is known to come after it.
    pub fn insert_step(&mut self, step: Step) {
        let place = self.steps.iter().position(|known| known.is_after(&step));
        self.steps.insert(place.unwrap_or(self.steps.len()), step);
    }

    /// The lines for a terminal, which may still contain any text of a user. `path` is the scenario's file.
    pub fn lines(&self, path: &str) -> Vec<String> {
        let mut lines = vec![format!("  {}", self.harm)];
        lines.extend(self.steps.iter().map(|step| {
            let place = match step.line.filter(|_| !path.is_empty()) {
                // The replay command has the path too.
                Some(line) if path.len() > LONG_PATH => format!("  (line {line})"),
                Some(line) => format!("  ({path}:{line})"),
                None => String::new(),
            };
            format!("  {:>9.3} s  {}{place}", step.time_s, step.text)
        }));
        lines.extend(self.path.iter().flat_map(|path| {
            [String::new()]
                .into_iter()
                .chain(path.lines().into_iter().map(|line| format!("  {line}")))
                .chain([String::new()])
        }));
        lines.extend(
            self.stacks.iter().flat_map(Stack::lines).chain(self.known_bug.clone()).map(|line| format!("  {line}")),
        );
        lines.extend(self.remedy.iter().map(|remedy| format!("  {remedy}")));
        if !self.details.is_empty() || self.properties.len() > 1 {
            lines.push(format!("  violated: {}", self.properties.join(", ")));
            lines.extend(self.details.iter().map(|detail| format!("    {detail}")));
        }
        lines.extend(self.acceptance.iter().map(|acceptance| format!("  {acceptance}")));
        lines
    }
}
