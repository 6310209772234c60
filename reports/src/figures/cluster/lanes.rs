//! The lane of each node: when it was down, paused, cut off, under another fault, or the active controller.

use serde::Serialize;
use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_sim::trace::TraceKind;

use super::{Millis, millis};
use crate::figures::cluster_records::{ClusterChange, ClusterRecord, ProcessState};
use crate::figures::data::Data;
use crate::figures::excerpts::Excerpts;
use crate::words::{list, spell_brokers};
use crate::{FaultRecord, Role};

/// The lane of the faults that have no node, such as a reassignment.
const WHOLE_CLUSTER: &str = "cluster";
/// The node that carries the connections of programs which are no app.
const OTHER_CLIENTS: &str = "foreign clients";
/// The kinds of faults that stop or pause processes. The observed states say better what they did.
const OF_PROCESSES: [&str; 5] = ["crash", "pause", "restart_loop", "rolling_restart", "shutdown"];

/// A node over time.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Lane {
    pub(super) name: String,
    pub(super) broker: Option<u32>,
    /// Whether it is an instance of a user's app or of a server.
    is_app: bool,
    /// Whether the starts and stops of its process were observed. It is then up outside its spans.
    pub(super) is_observed: bool,
    /// By their beginnings.
    pub(super) spans: Vec<Span>,
}

/// A time in which a node was in some state.
#[derive(Debug, Serialize)]
pub(super) struct Span {
    pub(super) from: Millis,
    /// The first millisecond after it. `None` if it lasts to the end of the run.
    pub(super) to: Option<Millis>,
    pub(super) kind: Kind,
    /// The state in a word or two.
    pub(super) label: String,
    /// The words that follow the label where there is room, such as `from brokers 1 and 3`.
    pub(super) detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Controller,
    Cut,
    Down,
    Fault,
    /// The process is paused, or is shutting down.
    Paused,
}

impl Span {
    fn open(from: Millis, kind: Kind, label: &str) -> Span {
        Span { from, to: None, kind, label: label.to_owned(), detail: String::new() }
    }

    pub(super) fn covers(&self, at: Millis) -> bool {
        self.from <= at && self.to.is_none_or(|to| at < to)
    }
}

/// The state that a process enters.
#[derive(Clone, Copy)]
enum Activity {
    Running,
    /// It is down or paused, which a span of this kind and label shows.
    Inactive(Kind, &'static str),
}

impl Lane {
    /// Ends the state of the process, and begins the next unless the process runs.
    fn enter(&mut self, at: Millis, activity: Activity) {
        self.is_observed = true;
        if let Some(last) = self.spans.last_mut().filter(|last| last.to.is_none()) {
            last.to = Some(at);
        }
        if let Activity::Inactive(kind, label) = activity {
            self.spans.push(Span::open(at, kind, label));
        }
    }

    /// The first state of a process that starts at this time. Most start before the workload does.
    fn await_start(&mut self, at: Millis) {
        if !self.is_observed && at > 0 {
            self.enter(0, Activity::Inactive(Kind::Down, "not started"));
        }
    }

    /// The kind of the span that has not ended. `None` while the process runs.
    fn state(&self) -> Option<Kind> {
        self.spans.last().filter(|last| last.to.is_none()).map(|last| last.kind)
    }
}

/// The lanes while they are read, by the names that the run's files use.
struct Lanes<'d> {
    data: &'d Data,
    all: SortedMap<String, Lane>,
}

/// The lanes of the brokers, then of the apps, then of the clients.
pub(super) fn read(data: &Data, records: &[ClusterRecord], excerpts: Option<&Excerpts>) -> Vec<Lane> {
    let mut lanes = Lanes { data, all: SortedMap::new() };
    lanes.add_apps(records);
    if let Some(excerpts) = excerpts {
        lanes.add_processes(excerpts);
    }
    lanes.add_controllers(records);
    data.faults.iter().filter(|fault| fault.happened()).for_each(|fault| lanes.add_fault(fault, records));
    lanes.finish()
}

impl Lanes<'_> {
    fn lane(&mut self, name: &str) -> &mut Lane {
        self.all.entry(name.to_owned()).or_default()
    }

    /// Adds the states of the apps' processes, with a lane for each instance.
    fn add_apps(&mut self, records: &[ClusterRecord]) {
        for record in records {
            let ClusterChange::Process { instance, state } = &record.change else { continue };
            let at = millis(record.time_s);
            let lane = self.lane(lane_of_instance(instance, self.data));
            let activity = match state {
                ProcessState::Down if !lane.is_observed => Activity::Inactive(Kind::Down, "not started"),
                ProcessState::Down => Activity::Inactive(Kind::Down, "down"),
                ProcessState::Paused => Activity::Inactive(Kind::Paused, "paused"),
                ProcessState::Running => Activity::Running,
                ProcessState::Stopping => Activity::Inactive(Kind::Paused, "stopping"),
            };
            lane.await_start(at);
            lane.enter(at, activity);
            lane.is_app = true;
        }
    }

    /// Adds the starts, stops and pauses of processes that the trace shows. The lanes of apps must be there already.
    fn add_processes(&mut self, excerpts: &Excerpts) {
        let run = &self.data.run;
        let label_of = |name: &str| excerpts.labels.iter().position(|label| label == name).map(|place| place as u16);
        let (pause, resume) = (label_of("Pause"), label_of("Resume"));
        let names: SortedMap<u32, &str> = run.nodes.iter().map(|node| (node.id, node.name.as_str())).collect();
        let brokers = Vec::from_iter(self.data.brokers().map(|node| node.id));
        for event in &excerpts.of_processes {
            let activity = match event.kind {
                TraceKind::Crashed => Activity::Inactive(Kind::Down, "down"),
                TraceKind::Halted => Activity::Inactive(Kind::Down, "stopped"),
                // A broker gets no other command.
                TraceKind::Input if brokers.contains(&event.node.0) => Activity::Inactive(Kind::Paused, "stopping"),
                TraceKind::PowerLost => Activity::Inactive(Kind::Down, "no power"),
                TraceKind::Fault { label, .. } if Some(label) == pause => Activity::Inactive(Kind::Paused, "paused"),
                TraceKind::Fault { label, .. } if Some(label) == resume => Activity::Running,
                TraceKind::Started { .. } => Activity::Running,
                _ => continue,
            };
            let Some(lane) = names.get(&event.node.0).map(|name| self.lane(name)) else { continue };
            let at = millis((event.at.0 as f64 - run.zero_ns as f64) / 1e9);
            match event.kind {
                // The node of an app only carries its connections.
                _ if lane.is_app => continue,
                // A process that is down can neither pause nor resume.
                TraceKind::Fault { .. } if lane.state() == Some(Kind::Down) => continue,
                // Only a running broker begins to stop.
                TraceKind::Input if lane.state().is_some() => continue,
                TraceKind::Started { .. } => lane.await_start(at),
                _ => {}
            }
            lane.enter(at, activity);
        }
    }

    /// A controller is active until it stops or the next one takes over.
    fn add_controllers(&mut self, records: &[ClusterRecord]) {
        let starts = Vec::from_iter(records.iter().filter_map(|record| match &record.change {
            ClusterChange::Controller { node, .. } => Some((millis(record.time_s), node)),
            _ => None,
        }));
        for (nth, &(from, node)) in starts.iter().enumerate() {
            let lane = self.lane(node);
            let stops = lane.spans.iter().filter(|span| span.kind == Kind::Down && span.from >= from);
            let to = stops.map(|span| span.from).chain(starts.get(nth + 1).map(|(next, _)| *next)).min();
            lane.spans.push(Span { to, ..Span::open(from, Kind::Controller, "active controller") });
        }
    }

    /// Adds a fault to the lane of each of its nodes, or to that of the whole cluster if it has none.
    fn add_fault(&mut self, fault: &FaultRecord, records: &[ClusterRecord]) {
        let from = millis(fault.began_s);
        let ends_within_run = fault.ended_s.is_none_or(|ended_s| ended_s < self.data.run.end_s);
        // A fault without a length still covers one millisecond.
        let end = fault.ended_s.map_or(from, millis).max(from + 1);
        let to = ends_within_run.then_some(end);
        let label = fault_label(&fault.kind);
        let span = || Span { to, ..Span::open(from, Kind::Fault, &label) };
        if fault.nodes.is_empty() {
            self.lane(WHOLE_CLUSTER).spans.push(span());
        }
        for node in &fault.nodes {
            if OF_PROCESSES.contains(&fault.kind.as_str()) {
                self.add_process_fault(node, span());
                continue;
            }
            let span_of_node = match fault.kind.as_str() {
                "partition" => {
                    let (label, detail) = cut(fault, node, records);
                    Span { to, detail, ..Span::open(from, Kind::Cut, label) }
                }
                "reset" | "slow_link" if fault.nodes.len() == 2 => {
                    let peers = fault.nodes.iter().filter(|peer| *peer != node);
                    Span { detail: format!("to {}", spelled(peers)), ..span() }
                }
                "reset" | "slow_link" if fault.nodes.len() > 2 => {
                    Span { detail: format!("among {}", spelled(&fault.nodes)), ..span() }
                }
                _ => span(),
            };
            self.lane(node).spans.push(span_of_node);
        }
    }

    /// Adds the span of a fault that stops or pauses a node's process, unless the observed states already show its effect.
    fn add_process_fault(&mut self, node: &str, fault: Span) {
        let is_broker = self.data.role(node) == Some(Role::Broker);
        let has_instances = self.all.get(&format!("{node}/0")).is_some_and(|first| first.is_app);
        let lane = self.lane(node);
        let are_all_states_known = lane.is_app || has_instances || (is_broker && lane.is_observed);
        let is_effect = |span: &Span| {
            let begins_in_time = fault.to.is_none_or(|fault_end| span.from <= fault_end);
            let lasts_into_fault = span.to.is_none_or(|span_end| span_end >= fault.from);
            matches!(span.kind, Kind::Down | Kind::Paused) && begins_in_time && lasts_into_fault
        };
        if are_all_states_known || lane.spans.iter().any(is_effect) {
            return;
        }
        // The fault had an effect that was not observed, so nothing says that the process was up.
        lane.is_observed = false;
        lane.spans.push(fault);
    }

    /// The lanes to show: those of brokers, then of apps, then the rest. A node that the scenario does not name has a lane only
    /// if a fault struck it.
    fn finish(mut self) -> Vec<Lane> {
        let mut lanes = Vec::new();
        let nodes = &self.data.run.nodes;
        let apps_with_instances = SortedSet::from_iter(nodes.iter().filter_map(|node| node.name.strip_suffix("/0")));
        for node in nodes {
            let lane = self.all.remove(&node.name).unwrap_or_default();
            let is_of_scenario = match node.role {
                Role::Broker | Role::Zombie => true,
                Role::Consumer | Role::Producer => node.name != OTHER_CLIENTS,
                Role::Admin | Role::Auditor | Role::Prober => false,
            };
            // An app with several instances has a node besides theirs.
            let has_instances = apps_with_instances.contains(node.name.as_str());
            let is_struck = lane.spans.iter().any(|span| matches!(span.kind, Kind::Cut | Kind::Fault));
            if is_struck || (is_of_scenario && !has_instances) {
                let broker = (node.role == Role::Broker).then_some(node.id);
                let is_spelled = matches!(node.role, Role::Broker | Role::Zombie);
                let name = if is_spelled { spell_brokers(&node.name, &[]) } else { node.name.clone() };
                lanes.push(Lane { name, broker, ..lane });
            }
        }
        // The remaining lanes have no node, such as that of the whole cluster.
        lanes.extend(self.all.into_iter().map(|(name, lane)| Lane { name, ..lane }));
        lanes.iter_mut().for_each(|lane| lane.spans.stable_sort_by_key(|span| span.from));
        lanes.stable_sort_by_key(|lane| (lane.broker.is_none(), !lane.is_app));
        lanes
    }
}

/// The name of the lane of an app's instance, such as `billing/0`. The only instance of an app has the app's own node.
fn lane_of_instance<'n>(instance: &'n str, data: &Data) -> &'n str {
    let is_node = |name: &str| data.role(name).is_some();
    match instance.strip_suffix("/0") {
        Some(app) if is_node(app) && !is_node(instance) => app,
        _ => instance,
    }
}

/// A fault's kind in a word or two.
fn fault_label(kind: &str) -> String {
    match kind {
        "clock" | "disk" | "process" | "request" => format!("{kind} fault"),
        "input" => "further input".to_owned(),
        "reset" => "connections reset".to_owned(),
        _ => kind.replace('_', " "),
    }
}

/// The label and the detail of a network partition at one of its nodes. The detail is empty if no record has its links.
fn cut(fault: &FaultRecord, node: &str, records: &[ClusterRecord]) -> (&'static str, String) {
    let since_fault = &records[records.partition_point(|record| record.time_s < fault.began_s)..];
    let links = since_fault.iter().find_map(|record| match &record.change {
        ClusterChange::Cut { fault: index, node: cut_node, cannot_send_to, cannot_receive_from, flaps }
            if *index == fault.fault && cut_node == node =>
        {
            Some((cannot_send_to, cannot_receive_from, *flaps))
        }
        _ => None,
    });
    let Some((cannot_send_to, cannot_receive_from, flaps)) = links else { return ("cut off", String::new()) };
    let suffix = if flaps { ", on and off" } else { "" };
    if !cannot_receive_from.is_empty() {
        let label = if cannot_send_to.is_empty() { "cannot receive" } else { "cut off" };
        (label, format!("from {}{suffix}", spelled(cannot_receive_from)))
    } else if !cannot_send_to.is_empty() {
        ("cannot send", format!("to {}{suffix}", spelled(cannot_send_to)))
    } else {
        ("cut off", String::new())
    }
}

/// Lists nodes in words, brokers first: `brokers 1 and 3`, or `broker 1 and db`.
fn spelled<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    let (mut brokers, mut others) = (Vec::new(), Vec::new());
    for name in names.into_iter().map(|name| spell_brokers(name, &[])) {
        match name.strip_prefix("broker ") {
            Some(id) => brokers.push(id.to_owned()),
            None => others.push(name),
        }
    }
    // `OTHER_CLIENTS` stands for programs that may not exist, so it is named only if it is the only one.
    let is_alone = brokers.len() + others.len() == 1;
    others.retain(|name| is_alone || name != OTHER_CLIENTS);
    let noun = match brokers.len() {
        0 => "",
        1 => "broker ",
        _ => "brokers ",
    };
    format!("{noun}{}", list(brokers.into_iter().chain(others)))
}
