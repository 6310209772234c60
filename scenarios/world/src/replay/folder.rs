//! Writes a counterexample that was followed as the folder of a run, so that `report` and `export` work on it.

use std::ops::Range;

use tribunal_checker::Step;
use tribunal_checker::cluster::Cluster;
use tribunal_checker::configuration::Configuration;
use tribunal_checker::node::Kind;
use tribunal_checker::parts::{Role as Client, TOPIC};
use tribunal_checker::world::lane;
use tribunal_common::{Obs, timers};
use tribunal_contract::{NodeId, Time};
use tribunal_language::command::CommandLine;
use tribunal_model::{History, Names, Violation};
use tribunal_protocol::Str;
use tribunal_reports::steps::{StepRecord, Steps};
use tribunal_reports::{
    FORMAT, FaultRecord, NodeRecord, RUN_FORMAT, ReportError, Role, RunFolder, RunRecord, TopicRecord, VerdictRecord,
};
use tribunal_sim::Stop;
use tribunal_sim::trace::Trace;

use super::errors::ScriptError;
use crate::recording::observation_log::{ObservationLog, RunDetails};
use crate::recording::records;
use crate::replay::counterexample::Script;
use crate::replay::script::Stage;
use crate::run;

/// The observations of a followed counterexample.
#[derive(Default)]
pub(crate) struct Recorded {
    observations: ObservationLog,
    /// The number of the observation that broke the property, from 0.
    broken_at: Option<u64>,
    pub(super) steps: Vec<StepRecord>,
}

impl Recorded {
    pub(crate) fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, broken: bool) {
        let number = self.observations.observe(at, node, obs);
        if broken {
            self.broken_at.get_or_insert(number);
        }
    }
}

impl Stage {
    /// Notes a step that has happened, with the state of each node after it.
    pub(crate) fn note(&mut self, step: &Step, began: Time) {
        let faults = self.faults.0.len();
        self.faults.note(step, began, self.kernel.now());
        if self.kernel.observer().recorded.is_none() {
            return;
        }
        let nodes = self.members().chain(self.config.controller()).chain(self.config.client_nodes());
        let states = nodes.map(|node| self.part(node).map_or("down".to_owned(), ToString::to_string));
        let mut record = StepRecord::new(step.to_string(), self.faults.0.len() > faults, states.collect());
        let controller = u32::from(self.config.nodes);
        let message = match *step {
            Step::Request { from, to, lane: on, .. } => Some((from, to, format!("{} request", lane(on)))),
            Step::Answer { from, to, lane: on, .. } => Some((to, from, format!("{} response", lane(on)))),
            Step::Heartbeat { node } => Some((node, controller, "heartbeat".to_owned())),
            Step::Metadata { node } => Some((controller, node, "metadata".to_owned())),
            _ => None,
        };
        record.messages.extend(message.map(|(from, to, name)| (from as usize, to as usize, name)));
        self.kernel.observer_mut().recorded.iter_mut().for_each(|recorded| recorded.steps.push(record.clone()));
    }
}

/// The faults of the schedule: kind, nodes, start and end.
#[derive(Default)]
pub(crate) struct Faults(pub(super) Vec<(&'static str, Vec<NodeId>, Time, Option<Time>)>);

impl Faults {
    fn note(&mut self, step: &Step, began: Time, now: Time) {
        let (kind, nodes) = match step {
            Step::Crash { node } => ("crash", vec![*node]),
            Step::Cut { a, b } => ("partition", vec![*a, *b]),
            Step::FailSync { node, .. } => ("disk", vec![*node]),
            Step::Heal { a, b } => return self.end("partition", &[NodeId(*a), NodeId(*b)], now),
            Step::Heartbeat { node } => return self.end("expired session", &[NodeId(*node)], now),
            Step::Timer { class: timers::SESSION, index, .. } => ("expired session", vec![*index]),
            Step::PowerLoss { node } => ("crash", vec![*node]),
            Step::Reset { from, to, .. } => ("reset", vec![*from, *to]),
            Step::Start { node } => return self.end("crash", &[NodeId(*node)], now),
            _ => return,
        };
        self.0.push((kind, nodes.into_iter().map(NodeId).collect(), began, None));
    }

    fn end(&mut self, kind: &str, nodes: &[NodeId], now: Time) {
        let open = |(of, who, _, ended): &&mut (&'static str, Vec<NodeId>, Time, Option<Time>)| {
            *of == kind && who == nodes && ended.is_none()
        };
        if let Some((.., ended)) = self.0.iter_mut().find(open) {
            *ended = Some(now);
        }
    }
}

/// The outcome of a schedule for a property about progress.
pub(crate) struct Ended {
    /// When its faults ended.
    pub(crate) healed: Time,
    /// The violation if the cluster made no progress after that.
    pub(crate) stuck: Option<Violation>,
}

/// A schedule that was followed.
pub(crate) struct ReplayedRun<'f> {
    pub(super) config: Configuration,
    pub(super) recorded: Recorded,
    pub(super) faults: Faults,
    pub(super) nodes: Vec<NodeRecord>,
    pub(super) topic: Option<TopicRecord>,
    pub(super) names: Names,
    /// From the end of the cluster's start to the end.
    pub(super) times: Range<Time>,
    /// When its faults ended, if progress was checked after that.
    pub(super) healed: Option<Time>,
    pub(super) violation: Option<Violation>,
    pub(super) trace: Option<&'f Trace>,
    pub(super) trace_hash: u64,
}

impl Stage {
    pub(super) fn replayed(
        &mut self,
        script: &Script,
        zero: Time,
        ended: Option<Ended>,
    ) -> Result<ReplayedRun<'_>, ScriptError> {
        let mut names = Names::new(zero);
        if let Some(id) = self.active().and_then(|active| active.image().topic_id(&Str::from_static(TOPIC))) {
            names.topic(id, TOPIC);
        }
        let node = |(id, (kind, _)): (u32, (Kind, _))| NodeRecord {
            id,
            name: names.of_node(NodeId(id)),
            role: match kind {
                Kind::Client(Client::ClassicMember | Client::ConsumerMember, _) => Role::Consumer,
                Kind::Client(Client::Producer | Client::TransactionalProducer, _) => Role::Producer,
                Kind::Controller | Kind::Replica | Kind::Voter => Role::Broker,
            },
            controller: matches!(kind, Kind::Controller | Kind::Voter),
        };
        let (replication, min_insync) = (self.config.nodes.into(), self.config.min_insync() as _);
        Ok(ReplayedRun {
            config: script.configuration()?,
            recorded: self.kernel.observer_mut().recorded.take().unwrap_or_default(),
            faults: std::mem::take(&mut self.faults),
            nodes: (0..).zip(self.config.rules().machines).map(node).collect(),
            topic: self.config.controller().map(|_| TopicRecord {
                name: TOPIC.to_owned(),
                partitions: 1,
                replication,
                min_insync,
            }),
            names,
            times: zero..self.kernel.now(),
            healed: ended.as_ref().map(|ended| ended.healed),
            violation: match self.kernel.stop() {
                Some(Stop::Violation(violation)) => Some(violation.clone()),
                _ => ended.and_then(|ended| ended.stuck),
            },
            trace: self.kernel.trace(),
            trace_hash: self.kernel.trace_hash(),
        })
    }
}

impl ReplayedRun<'_> {
    /// Writes the folder; `path` is the path of the schedule's file.
    pub(crate) fn write(&self, script: &Script, folder: &RunFolder, path: &str) -> Result<(), ReportError> {
        let ReplayedRun { recorded, names, trace, .. } = self;
        self.write_scene(folder)?;
        let (history, seen_at, zero) = (&History::new(), recorded.broken_at.as_slice(), self.times.start);
        let details =
            RunDetails { history, trace: *trace, names, zero, violations: self.violation.as_slice(), seen_at };
        let told = recorded.observations.write(folder, details)?;
        Steps::new(self.nodes.iter().map(|node| node.name.clone()).collect(), recorded.steps.clone()).write(folder)?;
        folder.write_text("plan.toml", &script.to_toml())?;
        folder.write_verdict(&VerdictRecord {
            format: FORMAT,
            tribunal: tribunal_language::build::id().to_owned(),
            scenario: script.check.clone(),
            path: path.to_owned(),
            // A schedule has no seed.
            seed: "0x0".to_owned(),
            verdict: if told.is_empty() { "held" } else { "violated" }.to_owned(),
            violations: told.iter().map(run::Violation::record).collect(),
            expected: Vec::new(),
            allowed: Vec::new(),
            simulated_s: self.times.end.since(zero).as_secs_f64(),
            wall_s: 0.0,
            operations: 0,
            faults: self.faults.0.len() as u64,
            trace_hash: format!("{:#018x}", self.trace_hash),
            other_hash: None,
            limit: None,
            notes: Vec::new(),
            reached: recorded.observations.reached().into_keys().collect(),
            bugs: self.config.bugs().iter().map(|bug| bug.id().to_owned()).collect(),
            replay: CommandLine::new("replay").word(path).finish(),
            folder: Some(folder.path().display().to_string()),
        })
    }

    fn write_scene(&self, folder: &RunFolder) -> Result<(), ReportError> {
        let seconds = |at| records::seconds(at, self.times.start);
        folder.write_run(&RunRecord {
            format: RUN_FORMAT,
            about: self.config.promise().lines().next().unwrap_or_default().to_owned(),
            zero_ns: self.times.start.0,
            healed_s: self.healed.map(seconds),
            end_s: seconds(self.times.end),
            nodes: self.nodes.clone(),
            read_committed: Vec::new(),
            topics: self.topic.iter().cloned().collect(),
            sometimes: Vec::new(),
            reached: self.recorded.observations.reached(),
        })?;
        let mut lines = folder.faults()?;
        for (at, (kind, nodes, began, ended)) in self.faults.0.iter().enumerate() {
            lines.push(&FaultRecord {
                fault: at as u32,
                kind: (*kind).to_owned(),
                began_s: seconds(*began),
                ended_s: ended.map(seconds),
                nodes: nodes.iter().map(|node| self.names.of_node(*node)).collect(),
                text: (*kind).to_owned(),
                ..FaultRecord::default()
            })?;
        }
        lines.finish()
    }
}
