//! The space-time diagram: parts of the trace around the violation, or around each fault of a run that held.

use serde::Serialize;
use tribunal_contract::{NodeId, SortedMap, StableSort};
use tribunal_sim::trace::{Trace, TraceEvent, TraceKind};

use crate::ViolationRecord;
use crate::figures::causal::CausalGraph;
use crate::figures::data::Data;
use crate::figures::excerpts::{self, Excerpts};
pub(super) use crate::figures::focus::named_partition;
use crate::figures::series::Series;
use crate::files::chain::ChainStep;

/// Messages of one part, and of all parts together.
const MOST_MESSAGES: usize = 12_000;
const MOST_OF_ALL: usize = 30_000;
/// A message that is sent this shortly before the end of a part, in seconds, may still be in flight and does not count as lost.
const IN_FLIGHT_S: f64 = 0.05;

/// The weight of an event that happens before the violation. Unrelated events have the weight 0.
const IN_CONE: u8 = 1;
/// The weight of an event on the path from one step of the violation's chain to the next.
const ON_CHAIN: u8 = 2;

/// The diagram.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct SpaceTime {
    nodes: Vec<String>,
    /// The number of brokers. They are the first nodes.
    brokers: usize,
    apis: Vec<String>,
    windows: Vec<Part>,
}

/// A part of the run. Times of its lists are in microseconds.
#[derive(Clone, Debug, Serialize)]
struct Part {
    title: String,
    /// The partition whose leader epochs colour the lanes.
    partition: Option<String>,
    from: f64,
    to: f64,
    /// The time at which its subject was seen, in seconds.
    focus: Option<f64>,
    /// The word for the subject on the page.
    word: &'static str,
    /// The messages: from, to, sent, received or -1, kind, and 1 if in the cone or 2 if on the path of the chain.
    messages: Vec<(u32, u32, i64, i64, u16, u8)>,
    /// The marks: node, time, kind, text, and 1 if in the cone.
    marks: Vec<(u32, i64, &'static str, String, u8)>,
    /// The times down: node, from, to or -1.
    down: Vec<(u32, i64, i64)>,
    /// The leader epochs: node, from, to, leader epoch, and whether the node leads.
    epochs: Vec<(u32, i64, i64, i32, bool)>,
    /// The steps of the chain: node or -1, time, text.
    chain: Vec<(i64, i64, String)>,
}

/// The subject of a part.
struct Subject<'d> {
    title: String,
    from_s: f64,
    to_s: f64,
    focus_s: Option<f64>,
    word: &'static str,
    partition: Option<String>,
    /// `None` if the part shows a fault, or the beginning.
    violation: Option<&'d ViolationRecord>,
}

impl Subject<'_> {
    fn chain(&self) -> &[ChainStep] {
        self.violation.map_or(&[], |violation| &violation.chain)
    }
}

impl SpaceTime {
    /// Makes a part of each window of the trace, as long as the page has room for their messages.
    pub(super) fn of(data: &Data, series: &Series, excerpts: &Excerpts) -> SpaceTime {
        let mut nodes: Vec<&crate::NodeRecord> = data.run.nodes.iter().collect();
        nodes.stable_sort_by_key(|node| (node.role != crate::Role::Broker, node.id));
        let mut diagram = SpaceTime {
            nodes: nodes.iter().map(|node| node.name.clone()).collect(),
            brokers: data.brokers().count(),
            ..SpaceTime::default()
        };
        let lanes: SortedMap<u32, u32> = nodes.iter().zip(0..).map(|(node, lane)| (node.id, lane)).collect();
        let mut left = MOST_OF_ALL;
        for (subject, window) in subjects(data, excerpts).iter().zip(&excerpts.windows) {
            let mut cut = excerpts.trace_of(window);
            diagram.adopt_labels(&mut cut);
            let maker = Maker { data, series, subject, lanes: &lanes };
            let part = maker.part(&cut, left.min(MOST_MESSAGES));
            left = left.saturating_sub(part.messages.len());
            diagram.windows.push(part);
            if left == 0 {
                break;
            }
        }
        diagram
    }

    /// Renumbers the kinds of a part's messages as those of [`SpaceTime::apis`], which all parts share.
    fn adopt_labels(&mut self, cut: &mut Trace) {
        let mut shared = Trace { labels: std::mem::take(&mut self.apis), events: Vec::new() };
        let numbers = Vec::from_iter(cut.labels.iter().map(|label| shared.label(label)));
        for event in &mut cut.events {
            if let TraceKind::Delivered { label, .. } | TraceKind::Sent { label, .. } = &mut event.kind {
                *label = numbers.get(usize::from(*label)).copied().unwrap_or(u16::MAX);
            }
        }
        self.apis = shared.labels;
    }
}

/// The subject of each window: the violation of the main finding, then the faults in the order of time, or else the beginning.
fn subjects<'d>(data: &'d Data, excerpts: &Excerpts) -> Vec<Subject<'d>> {
    let end_s = data.run.end_s;
    let focus = &excerpts.focus;
    let mut violation = data.verdict.violations.get(focus.violation);
    let mut faults = data.faults.iter().filter(|fault| fault.happened());
    let mut all = Vec::new();
    for window in &excerpts.windows {
        let mut subject = Subject {
            title: "the beginning of the workload".to_owned(),
            from_s: *window.times.start(),
            to_s: window.times.end().min(end_s),
            focus_s: None,
            word: "",
            partition: focus.partition.as_ref().or(data.replicas.partitions.first()).cloned(),
            violation: None,
        };
        if let Some(violation) = violation.take() {
            let focus_s = excerpts::time_of_violation(violation, end_s);
            let named = named_partition(&violation.detail, data);
            let place = named.map_or(String::new(), |name| format!(" in {name}"));
            subject.title = format!("{}{place} at {:.3} s", violation.property, crate::Step::cut_time(focus_s));
            subject.focus_s = Some(focus_s);
            subject.word = "violation";
            subject.partition = named.cloned().or(subject.partition);
            subject.violation = Some(violation);
        } else if let Some(fault) = faults.next() {
            subject.title = format!("{} at {:.3} s", fault.title(), fault.began_s);
            subject.focus_s = Some(fault.began_s);
            subject.word = "fault";
        }
        all.push(subject);
    }
    all
}

/// The partition that a sentence names, or else the first one.
pub(super) fn partition_in(detail: &str, data: &Data) -> Option<String> {
    named_partition(detail, data).or(data.replicas.partitions.first()).cloned()
}

fn seconds(data: &Data, event: &TraceEvent) -> f64 {
    excerpts::seconds(event, data.run.zero_ns)
}

fn micros(time_s: f64) -> i64 {
    (time_s * 1e6).round() as i64
}

/// Makes one part.
struct Maker<'m> {
    data: &'m Data,
    series: &'m Series,
    subject: &'m Subject<'m>,
    lanes: &'m SortedMap<u32, u32>,
}

impl Maker<'_> {
    fn part(&self, cut: &Trace, most: usize) -> Part {
        let graph = CausalGraph::new(cut);
        let weight = self.weights(cut, &graph);
        let first_s = cut.events.first().map_or(self.subject.from_s, |event| seconds(self.data, event));
        Part {
            title: self.subject.title.clone(),
            partition: self.subject.partition.clone(),
            from: first_s.max(self.subject.from_s),
            to: self.subject.to_s.max(first_s + 0.001),
            focus: self.subject.focus_s,
            word: self.subject.word,
            messages: self.messages(cut, &graph, &weight, most),
            marks: self.marks(cut, &weight),
            down: self.down(),
            epochs: self.epochs(),
            chain: self.chain(),
        }
    }

    fn lane(&self, node: NodeId) -> Option<u32> {
        self.lanes.get(&node.0).copied()
    }

    fn named(&self, name: &str) -> Option<u32> {
        let node = self.data.run.nodes.iter().find(|node| node.name == name)?;
        self.lane(NodeId(node.id))
    }

    fn at(&self, event: &TraceEvent) -> i64 {
        micros(seconds(self.data, event))
    }

    /// The weight of each event of `cut`: [`ON_CHAIN`], [`IN_CONE`] or 0. All are 0 unless the part shows a violation.
    fn weights(&self, cut: &Trace, graph: &CausalGraph) -> Vec<u8> {
        let mut weights = vec![0; cut.events.len()];
        let Some(violation) = self.subject.violation else { return weights };
        let index_of = |seq: u64| cut.events.iter().position(|event| event.seq == seq && event.kind.is_event());
        // A step outside the part has no index.
        let steps: Vec<Option<usize>> = self.subject.chain().iter().map(|step| index_of(step.event)).collect();
        let last_step = steps.iter().rev().find_map(|index| *index);
        if let Some(seen_at) = violation.event.and_then(index_of).or(last_step) {
            for index in graph.cone(seen_at) {
                weights[index] = IN_CONE;
            }
        }
        for pair in steps.windows(2) {
            let [Some(from), Some(to)] = *pair else { continue };
            for index in graph.path(from, to).unwrap_or_default() {
                weights[index] = ON_CHAIN;
            }
        }
        for index in steps.into_iter().flatten() {
            weights[index] = ON_CHAIN;
        }
        weights
    }

    /// The delivered and the lost messages in the order of sending, as in [`Part::messages`]. If there are more than `most`, those
    /// of the chain and the newest ones are kept.
    fn messages(
        &self,
        cut: &Trace,
        graph: &CausalGraph,
        weights: &[u8],
        most: usize,
    ) -> Vec<(u32, u32, i64, i64, u16, u8)> {
        const NEVER_RECEIVED: i64 = -1;
        let mut all = Vec::new();
        for (index, event) in cut.events.iter().enumerate() {
            if let TraceKind::Delivered { label, .. } = event.kind
                && let Some(sent) = graph.sent_at(index)
                && let (Some(from), Some(to)) = (self.lane(cut.events[sent].node), self.lane(event.node))
            {
                let weight = if weights[sent] == ON_CHAIN { ON_CHAIN } else { weights[index] };
                all.push((from, to, self.at(&cut.events[sent]), self.at(event), label, weight));
            }
        }
        let in_flight_from_s = self.subject.to_s - IN_FLIGHT_S;
        for index in graph.lost(cut) {
            let event = &cut.events[index];
            let TraceKind::Sent { conn, label, .. } = event.kind else { continue };
            let receiver = if conn.initiator == event.node { conn.acceptor } else { conn.initiator };
            if seconds(self.data, event) < in_flight_from_s
                && let (Some(from), Some(to)) = (self.lane(event.node), self.lane(receiver))
            {
                all.push((from, to, self.at(event), NEVER_RECEIVED, label, weights[index]));
            }
        }
        // The least important messages come first, and are dropped.
        all.stable_sort_by_key(|&(_, _, sent_at, _, _, weight)| (weight == ON_CHAIN, sent_at));
        let surplus = all.len().saturating_sub(most);
        all.drain(..surplus);
        all.stable_sort_by_key(|&(_, _, sent_at, ..)| sent_at);
        all
    }

    /// The marks on the lanes, as in [`Part::marks`]: events of processes, disks and connections, then elections and truncations.
    fn marks(&self, cut: &Trace, weight: &[u8]) -> Vec<(u32, i64, &'static str, String, u8)> {
        let mut marks = Vec::new();
        for (event, weight) in cut.events.iter().zip(weight) {
            let Some(lane) = self.lane(event.node) else { continue };
            let (kind, text) = match event.kind {
                TraceKind::Crashed => ("crashed", "crashes".to_owned()),
                TraceKind::Halted => ("halted", "stops".to_owned()),
                TraceKind::PowerLost => ("power-lost", "loses power".to_owned()),
                TraceKind::Started { .. } => ("started", "starts".to_owned()),
                TraceKind::Synced { ok: true, .. } => ("sync", "has synced".to_owned()),
                TraceKind::Synced { ok: false, .. } => ("sync-failed", "fails to sync".to_owned()),
                TraceKind::Down { .. } => ("connection", "learns that a connection is gone".to_owned()),
                TraceKind::Fault { label, .. } => {
                    let name = cut.labels.get(usize::from(label)).cloned().unwrap_or_default();
                    ("fault", format!("fault: {name}"))
                }
                _ => continue,
            };
            marks.push((lane, self.at(event), kind, text, u8::from(*weight > 0)));
        }
        let inside = |time_s: f64| self.subject.from_s <= time_s && time_s <= self.subject.to_s;
        for start in self.data.replicas.leader_starts.iter().filter(|start| inside(start.time_s)) {
            let Some(lane) = self.lane(NodeId(start.broker)) else { continue };
            let text = format!("leads {} in epoch {}", start.partition, start.epoch);
            marks.push((lane, micros(start.time_s), "elected", text, IN_CONE));
        }
        for truncation in self.data.replicas.truncations.iter().filter(|truncation| inside(truncation.time_s)) {
            let Some(lane) = self.lane(NodeId(truncation.broker)) else { continue };
            let text = format!("cuts {} from {} to {}", truncation.partition, truncation.from, truncation.to);
            marks.push((lane, micros(truncation.time_s), "truncated", text, IN_CONE));
        }
        marks
    }

    fn down(&self) -> Vec<(u32, i64, i64)> {
        let inside = |down: &&crate::figures::series::Down| {
            down.from_s <= self.subject.to_s && down.until_s.is_none_or(|until| until >= self.subject.from_s)
        };
        let all = self.series.activity.down.iter().filter(inside);
        all.filter_map(|down| Some((self.named(&down.node)?, micros(down.from_s), down.until_s.map_or(-1, micros))))
            .collect()
    }

    /// The leader epochs of the partition at stake, on each broker.
    fn epochs(&self) -> Vec<(u32, i64, i64, i32, bool)> {
        let Some(partition) = &self.subject.partition else { return Vec::new() };
        let of_partition =
            Vec::from_iter(self.data.replicas.epochs.iter().filter(|change| change.partition == *partition));
        let mut all = Vec::new();
        for broker in self.data.brokers() {
            let changes = Vec::from_iter(of_partition.iter().filter(|change| change.broker == broker.id));
            for (n, change) in changes.iter().enumerate() {
                let to_s = changes.get(n + 1).map_or(self.data.run.end_s, |next| next.time_s);
                if change.time_s <= self.subject.to_s
                    && to_s >= self.subject.from_s
                    && let Some(lane) = self.lane(NodeId(broker.id))
                {
                    all.push((lane, micros(change.time_s), micros(to_s), change.epoch, change.leads));
                }
            }
        }
        all
    }

    fn chain(&self) -> Vec<(i64, i64, String)> {
        let step = |step: &ChainStep| {
            let lane = self.named(&step.node).map_or(-1, i64::from);
            (lane, micros(step.time_s), format!("{} {}", step.node, step.text))
        };
        self.subject.chain().iter().map(step).collect()
    }
}
