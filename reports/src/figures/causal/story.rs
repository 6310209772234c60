//! The few steps of a violation's cone that explain it.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use tribunal_contract::{NodeId, StableSort, Time};
use tribunal_sim::trace::{Trace, TraceKind};

use super::graph::{CausalGraph, index_of};
use super::notable::{Notable, NotableEvents};
use crate::files::chain::ChainStep;
use crate::files::observations::ObservationRecord;

/// A violation to explain.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Question<'q> {
    /// The number of the event at which it was seen. `None` if it was seen at the end of the run.
    pub event: Option<u64>,
    /// The partition at stake, as `orders/0`.
    pub partition: Option<&'q str>,
    /// The node at which it was seen, if it was seen at one.
    pub node: Option<u32>,
    /// The step with which the chain begins, if known, such as the acknowledgement of the lost record.
    pub anchor: Option<ChainStep>,
    /// Steps that the chain must have, such as the start of the generation that a late commit ignores.
    pub evidence: Vec<ChainStep>,
    /// The time at which the chain ends, in simulated seconds since the workload's zero.
    pub until_s: f64,
}

/// What a story says about a violation.
#[derive(Clone, Debug, PartialEq)]
pub struct Telling {
    /// The steps that lead to the violation and concern its partition, by time: acknowledgements, crashes, elections with
    /// their log end offsets, and last the act that broke the promise. A long chain keeps only its evidence and its first
    /// and last steps.
    pub chain: Vec<ChainStep>,
    /// The last changes of the log before the violation. It has no numbers or names, so that failures of one cause have one tuple.
    pub tuple: Vec<String>,
}

/// The events of a story that may have led to a violation.
#[derive(Clone, Debug)]
pub enum Past {
    /// Every event, because the violation was seen at none.
    Everything,
    /// The events up to this index of the trace, whether or not a message connects them with it.
    Until(usize),
    /// For each event up to the violation, whether it happens before the violation.
    Cone(Vec<bool>),
}

impl Past {
    fn contains(&self, index: usize) -> bool {
        match self {
            Past::Everything => true,
            Past::Until(last) => index <= *last,
            Past::Cone(is_cause) => is_cause.get(index) == Some(&true),
        }
    }
}

/// A recorded run: its trace, its happens-before graph and its observations.
#[derive(Debug)]
pub struct Story<'t> {
    trace: &'t Trace,
    /// Whether the trace has every event from the start of the run.
    is_whole: bool,
    /// Built when it is first needed, which for a trace without messages is never.
    graph: OnceCell<CausalGraph>,
    notable: NotableEvents<'t>,
    observations: &'t [ObservationRecord],
    /// The virtual time of the workload's zero, in nanoseconds.
    zero: u64,
    /// The names of the nodes, by id. A client whose only observations are sends and polls has no record with its name.
    names: Vec<String>,
}

/// Steps within this time are one: they read as the same moment. In seconds.
const AT_ONCE: f64 = 1e-3;

/// The number of steps that fit on a line.
const MAX_STEPS: usize = 8;

/// The number of steps at the beginning of a chain that stay when it is shortened.
const KEPT_FIRST_STEPS: usize = 2;

/// The most by which rounding to milliseconds changes a time, in seconds.
const ROUNDING_S: f64 = 5e-4;

impl<'t> Story<'t> {
    /// The story of a run. `observations` are in the order of their events; `zero` is the workload's zero, in
    /// nanoseconds of virtual time.
    pub fn new(trace: &'t Trace, observations: &'t [ObservationRecord], zero: u64) -> Story<'t> {
        let notable = NotableEvents::of(trace, observations);
        Story { trace, is_whole: true, graph: OnceCell::new(), notable, observations, zero, names: Vec::new() }
    }

    /// Says that the trace lacks events. A step whose event is missing then gets the number of the nearest one.
    #[must_use]
    pub fn with_gaps(self) -> Story<'t> {
        Story { is_whole: false, ..self }
    }

    /// Names the nodes, by id.
    #[must_use]
    pub fn with_names(self, names: Vec<String>) -> Story<'t> {
        Story { names, ..self }
    }

    fn graph(&self) -> &CausalGraph {
        self.graph.get_or_init(|| CausalGraph::new(self.trace))
    }

    /// The events that happen before the event with this number. It takes a pass over the trace.
    pub fn cone(&self, event: Option<u64>) -> Past {
        match self.earlier_events(event) {
            Past::Until(last) => Past::Cone(self.graph().causes_within(0..=last)),
            other => other,
        }
    }

    /// The events that the trace has up to the event with this number.
    pub fn earlier_events(&self, event: Option<u64>) -> Past {
        event.and_then(|event| self.index_of(event)).map_or(Past::Everything, Past::Until)
    }

    /// The number of the first observation of a node at a time in nanoseconds of virtual time. Without one, that of the last
    /// event of the node before, after which it omits something.
    pub fn event_at(&self, at: u64, node: NodeId) -> Option<u64> {
        let from = self.trace.events.partition_point(|event| event.at.0 < at);
        let mut there = self.trace.events[from..].iter().take_while(|event| event.at.0 == at);
        let observed = there.find(|event| event.node == node && matches!(event.kind, TraceKind::Observed { .. }));
        if observed.is_none() && !self.is_whole {
            return self.nearest_event(from);
        }
        let before = || self.trace.events[..from].iter().rfind(|event| event.node == node && event.kind.is_event());
        observed.or_else(before).map(|event| event.seq)
    }

    /// The number of the event before an index of the trace, or that of the trace's first event.
    fn nearest_event(&self, index: usize) -> Option<u64> {
        self.trace.events.get(index.saturating_sub(1)).map(|event| event.seq)
    }

    /// The index in the trace of the event with that number.
    fn index_of(&self, event: u64) -> Option<usize> {
        index_of(self.trace, event)
    }

    /// The request in whose handling an event happened: its API, its sender, and when it was sent, in simulated seconds since
    /// the workload's zero. `None` if an answer, a timer or anything else has caused the event.
    pub fn request_behind(&self, event: u64) -> Option<(&str, NodeId, f64)> {
        let is_cause = |kind: TraceKind| kind.is_event() && !matches!(kind, TraceKind::Observed { .. });
        let index = self.trace.events[..self.index_of(event)?].iter().rposition(|event| is_cause(event.kind))?;
        let TraceKind::Delivered { conn, label, .. } = self.trace.events[index].kind else { return None };
        let sent = &self.trace.events[self.graph().sent_at(index)?];
        let api = self.trace.labels.get(usize::from(label))?;
        (sent.node == conn.initiator).then(|| (api.as_str(), sent.node, self.seconds(sent.at.0)))
    }

    /// The chain and the tuple of a violation, from the events of its `past`.
    pub fn tell(&self, question: &Question<'_>, past: &Past) -> Telling {
        let steps = self.steps(question, past);
        Telling { tuple: self.tuple(&steps, question), chain: chain(steps, question) }
    }

    /// Adds steps to a chain. One that says more about a step of the chain replaces it.
    pub fn insert(chain: &mut Vec<ChainStep>, steps: impl IntoIterator<Item = ChainStep>) {
        for step in steps {
            chain.retain(|known| !tells(&step, known));
            chain.insert(chain.partition_point(|known| known.time_s < step.time_s), step);
        }
    }

    /// For each node, the time of its last event in a cone. `None` for a past that is no cone.
    pub fn last_causes(&self, past: &Past) -> Option<BTreeMap<NodeId, Time>> {
        let Past::Cone(is_cause) = past else { return None };
        let mut last = BTreeMap::new();
        for (event, _) in self.trace.events.iter().zip(is_cause).filter(|(_, is_cause)| **is_cause) {
            last.insert(event.node, event.at);
        }
        Some(last)
    }

    /// The number of the first event of a node from a time on.
    pub fn step_at(&self, at: Time, node: NodeId) -> Option<u64> {
        let from = self.trace.events.partition_point(|event| event.at < at);
        if !self.is_whole {
            return self.nearest_event(from);
        }
        let later = &self.trace.events[from..];
        later.iter().find(|event| event.node == node && event.kind.is_event()).map(|event| event.seq)
    }

    /// Marks each step of a chain that the previous step happens before.
    pub fn connect(&self, steps: &mut [ChainStep]) {
        let places: Vec<Option<usize>> = steps.iter().map(|step| self.index_of(step.event)).collect();
        for (n, step) in steps.iter_mut().enumerate().skip(1) {
            step.follows =
                matches!((places[n - 1], places[n]), (Some(a), Some(b)) if self.graph().happens_before(a, b));
        }
    }

    /// The last changes of the log before the violation, on the node at which it was seen or, without a node, on any:
    /// at most two different kinds of steps, the latest last.
    fn tuple(&self, steps: &[ChainStep], question: &Question<'_>) -> Vec<String> {
        let mut kinds: Vec<String> = Vec::new();
        let name = question.node.map(|node| self.name(NodeId(node)));
        for step in steps.iter().rev() {
            let ours = name.as_ref().is_none_or(|name| *name == step.node);
            let telling = TELLING.contains(&step.kind.as_str());
            if ours && telling && !kinds.contains(&step.kind) {
                kinds.push(step.kind.clone());
                if kinds.len() == 2 {
                    break;
                }
            }
        }
        kinds.reverse();
        kinds
    }

    /// Every step of the chain, before it is shortened: the notable events of the `past` between the question's anchor and its end.
    fn steps(&self, question: &Question<'_>, past: &Past) -> Vec<ChainStep> {
        // The question's times may be rounded, so the chain begins a little earlier and ends a little later.
        let since_s = question.anchor.as_ref().map_or(0.0, |anchor| anchor.time_s) - ROUNDING_S;
        let until_s = question.until_s + ROUNDING_S;
        let mut steps: Vec<ChainStep> = Vec::new();
        for Notable { index, kind, text } in self.candidates(question) {
            let event = &self.trace.events[index];
            let time_s = self.seconds(event.at.0);
            let is_in_time = since_s <= time_s && time_s <= until_s;
            if !is_in_time || !past.contains(index) {
                continue;
            }
            // One acknowledgement is enough: the last one before the first fault.
            if kind == "acknowledged" {
                if steps.iter().any(|step| step.kind != kind) || question.anchor.is_some() {
                    continue;
                }
                steps.clear();
            }
            let node = self.name(event.node);
            // A broker that reads the metadata log learns the same several times, and a link is cut for each direction.
            let mut at_once = steps.iter().rev().take_while(|step| time_s - step.time_s < AT_ONCE);
            if at_once.any(|step| step.text == text && step.node == node) {
                continue;
            }
            let (kind, text) = (kind.to_owned(), text.to_owned());
            steps.push(ChainStep { event: event.seq, time_s, node, kind, text, follows: false });
        }
        steps
    }

    /// The notable events of a question's partition in the order of the trace, with the act that broke the promise, whatever its kind.
    fn candidates(&self, question: &Question<'_>) -> Vec<Notable<'t>> {
        let mut events = self.notable.about(question.partition);
        if let Some(act) = self.violating_act(question)
            && events.iter().all(|event| event.index != act.index)
        {
            events.push(act);
        }
        events.stable_sort_by_key(|event| event.index);
        events
    }

    /// The observation at which the violation of a question was seen.
    fn violating_act(&self, question: &Question<'_>) -> Option<Notable<'t>> {
        let event = question.event?;
        let place = self.observations.binary_search_by_key(&event, |record| record.event).ok()?;
        Some(Notable { index: self.index_of(event)?, kind: "act", text: &self.observations[place].text })
    }

    fn seconds(&self, at: u64) -> f64 {
        (at as f64 - self.zero as f64) / 1e9
    }

    fn name(&self, node: NodeId) -> String {
        if node == tribunal_sim::trace::TraceEvent::NO_NODE {
            return "network".to_owned();
        }
        let observed = || self.observations.iter().find(|record| record.node == node.0).map(|record| &record.name);
        self.names.get(node.0 as usize).or_else(observed).cloned().unwrap_or_else(|| format!("b{}", node.0))
    }
}

/// Turns all steps of a question into its chain, which has the question's anchor and evidence, and is short.
fn chain(mut steps: Vec<ChainStep>, question: &Question<'_>) -> Vec<ChainStep> {
    focus_on_evidence(&mut steps, question);
    for given in &question.evidence {
        if !steps.iter().any(|step| tells(step, given)) {
            let index = steps.partition_point(|step| step.event <= given.event || step.time_s < given.time_s);
            steps.insert(index, given.clone());
        }
    }
    if let Some(anchor) = &question.anchor {
        let index = steps.partition_point(|step| step.time_s < anchor.time_s - AT_ONCE);
        steps.insert(index, anchor.clone());
    }
    shortened(steps, &question.evidence)
}

/// Removes the steps that would distract from a question's evidence. Without evidence, all steps stay.
fn focus_on_evidence(steps: &mut Vec<ChainStep>, question: &Question<'_>) {
    if question.evidence.is_empty() {
        return;
    }
    steps.retain(|step| step.kind != "acknowledged");
    if question.partition.is_none() {
        // Where a group is at stake, the steps of all partitions would bury its own.
        steps.retain(|step| !OF_A_PARTITION.contains(&step.kind.as_str()));
    }
    // A single step is the end of the chain, and says nothing about its beginning.
    let has_beginning = question.evidence.len() > 1 || question.anchor.is_some();
    let given_events = question.evidence.iter().chain(&question.anchor).map(|step| step.event);
    if has_beginning && let Some(first_event) = given_events.min() {
        steps.retain(|step| step.event >= first_event);
    }
}

/// Shortens a chain towards [`MAX_STEPS`] by dropping its earliest steps. The first steps and the evidence always stay.
fn shortened(steps: Vec<ChainStep>, evidence: &[ChainStep]) -> Vec<ChainStep> {
    let mut surplus = steps.len().saturating_sub(MAX_STEPS);
    let mut kept = Vec::new();
    for (index, step) in steps.into_iter().enumerate() {
        let must_stay = index < KEPT_FIRST_STEPS || evidence.iter().any(|given| tells(&step, given));
        if must_stay || surplus == 0 {
            kept.push(step);
        } else {
            surplus -= 1;
        }
    }
    kept
}

/// Whether `step` says the same as `given`, perhaps at greater length.
fn tells(step: &ChainStep, given: &ChainStep) -> bool {
    (step.time_s, &step.node) == (given.time_s, &given.node) && step.text.starts_with(&given.text)
}

/// The kinds of steps that change a log, as opposed to faults.
const TELLING: [&str; 8] =
    ["crashed", "elected", "offline", "power-lost", "quorum-elected", "truncated", "unclean", "voted"];

/// The kinds of steps that each partition has on its own.
const OF_A_PARTITION: [&str; 4] = ["elected", "isr-expanded", "isr-shrunk", "truncated"];
