//! Writes a counterexample that was followed as the folder of a run, so that `report` and `export` work on it.

use tribunal_checker::cluster::Cluster;
use tribunal_checker::node::Kind;
use tribunal_checker::parts::{Role as Client, TOPIC};
use tribunal_checker::world::lane;
use tribunal_checker::{CheckConfig, Step};
use tribunal_common::{Obs, timers};
use tribunal_contract::{NodeId, Time};
use tribunal_language::command::CommandLine;
use tribunal_model::{History, Names, Violation};
use tribunal_protocol::Str;
use tribunal_reports::steps::{StepRecord, Steps};
use tribunal_reports::{
    FORMAT, FaultRecord, NodeRecord, RUN_FORMAT, ReportError, Role, RunFolder, RunRecord, TopicRecord, VerdictRecord,
};
use tribunal_sim::{Kernel, Stop};

use crate::Script;
use crate::recording::observation_log::{ObservationLog, RunDetails};
use crate::recording::records;
use crate::replay::script::{Actor, Bench, Stage};
use crate::run;

/// The observations of a followed counterexample.
#[derive(Default)]
pub(crate) struct Recorded {
    observations: ObservationLog,
    /// The number of the observation that broke the property, from 0.
    broken_at: Option<u64>,
    steps: Vec<StepRecord>,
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
pub(crate) struct Faults(Vec<(&'static str, Vec<NodeId>, Time, Option<Time>)>);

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
    pub(crate) kernel: &'f Kernel<Actor, Bench>,
    pub(crate) config: &'f CheckConfig,
    pub(crate) faults: Faults,
    pub(crate) zero: Time,
    pub(crate) ended: Option<Ended>,
}

impl ReplayedRun<'_> {
    /// Writes the folder; `path` is the path of the schedule's file.
    pub(crate) fn write(&self, script: &Script, folder: &RunFolder, path: &str) -> Result<(), ReportError> {
        let (names, zero) = (self.names(), self.zero);
        let Some(recorded) = &self.kernel.observer().recorded else { return Ok(()) };
        let trace = self.kernel.trace();
        self.write_scene(folder, recorded, &names)?;
        let broken: Vec<Violation> = match self.kernel.stop() {
            Some(Stop::Violation(violation)) => vec![violation.clone()],
            _ => self.ended.iter().filter_map(|ended| ended.stuck.clone()).collect(),
        };
        let (history, seen_at) = (&History::new(), recorded.broken_at.as_slice());
        let details = RunDetails { history, trace, names: &names, zero, violations: &broken, seen_at };
        let told = recorded.observations.write(folder, details)?;
        let nodes = (0..self.config.rules().machines.len()).map(|id| format!("b{id}"));
        Steps::new(nodes.collect(), recorded.steps.clone()).write(folder)?;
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
            simulated_s: self.kernel.now().since(zero).as_secs_f64(),
            wall_s: 0.0,
            operations: 0,
            faults: self.faults.0.len() as u64,
            trace_hash: format!("{:#018x}", self.kernel.trace_hash()),
            other_hash: None,
            limit: None,
            notes: Vec::new(),
            reached: recorded.observations.reached().into_keys().collect(),
            bugs: self.config.planted().map(|bug| bug.id().to_owned()).collect(),
            replay: CommandLine::new("replay").word(path).finish(),
            folder: Some(folder.path().display().to_string()),
        })
    }

    fn names(&self) -> Names {
        let mut names = Names::new(self.zero);
        let active = self.config.controller().and_then(|at| self.kernel.machine(at)?.0.as_controller());
        if let Some(id) = active.and_then(|active| active.image().topic_id(&Str::from_static(TOPIC))) {
            names.topic(id, TOPIC);
        }
        names
    }

    fn write_scene(&self, folder: &RunFolder, recorded: &Recorded, names: &Names) -> Result<(), ReportError> {
        let machines = self.config.rules().machines;
        let node = |(id, (kind, _)): (usize, &(Kind, _))| NodeRecord {
            id: id as u32,
            name: names.of_node(NodeId(id as u32)),
            role: match kind {
                Kind::Client(Client::ClassicMember | Client::ConsumerMember, _) => Role::Consumer,
                Kind::Client(Client::Producer | Client::TransactionalProducer, _) => Role::Producer,
                Kind::Controller | Kind::Replica | Kind::Voter => Role::Broker,
            },
            controller: matches!(kind, Kind::Controller | Kind::Voter),
        };
        let brokers = self.config.nodes;
        let topic = self.config.controller().map(|_| TopicRecord {
            name: TOPIC.to_owned(),
            partitions: 1,
            replication: brokers.into(),
            min_insync: self.config.min_insync() as _,
        });
        folder.write_run(&RunRecord {
            format: RUN_FORMAT,
            about: self.config.promise.lines().next().unwrap_or_default().to_owned(),
            zero_ns: self.zero.0,
            healed_s: self.ended.as_ref().map(|ended| records::seconds(ended.healed, self.zero)),
            end_s: records::seconds(self.kernel.now(), self.zero),
            nodes: machines.iter().enumerate().map(node).collect(),
            read_committed: Vec::new(),
            topics: topic.into_iter().collect(),
            sometimes: Vec::new(),
            reached: recorded.observations.reached(),
        })?;
        let mut lines = folder.faults()?;
        for (at, (kind, nodes, began, ended)) in self.faults.0.iter().enumerate() {
            lines.push(&FaultRecord {
                fault: at as u32,
                kind: (*kind).to_owned(),
                began_s: records::seconds(*began, self.zero),
                ended_s: ended.map(|ended| records::seconds(ended, self.zero)),
                nodes: nodes.iter().map(|node| names.of_node(*node)).collect(),
                spared: Vec::new(),
                text: (*kind).to_owned(),
            })?;
        }
        lines.finish()
    }
}
