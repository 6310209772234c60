//! Writes a transcript as the folder of a run, so that `report`, `export` and `diff` work on it.

use tribunal_contract::NodeId;
use tribunal_language::Plan;
use tribunal_language::command::CommandLine;
use tribunal_model::OpKind;
use tribunal_reports::{
    FaultRecord, NodeRecord, RUN_FORMAT, ReportError, Role, RunFolder, RunRecord, TopicRecord, VerdictRecord,
};
use tribunal_world::RunDetails;
use tribunal_world::run::{RunOutcome, Violation};

use super::replayed::Seen;

const VIEWPOINT: &str = "Sends and polls are read off the frames at the brokers, so latency and availability leave out the time in \
                         which a client reached none: a partition whose leader is down shows a gap. Clients with one client id \
                         count as one";

/// What the folder of a run says about the recording that it was made of.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// The name of the run.
    pub name: String,
    /// The path of the recording.
    pub path: String,
    /// The hash of everything that the brokers did.
    pub hash: u64,
    /// The ids of the planted bugs.
    pub bugs: Vec<String>,
    /// The faults, with their times in seconds since the Unix epoch.
    pub faults: Vec<FaultRecord>,
    /// Remarks, one sentence each.
    pub notes: Vec<String>,
    /// The settings of a recorded broker.
    pub settings: Option<tribunal_common::BrokerConfig>,
}

impl Seen {
    /// Writes history, series, observations and trace. Returns the violations with the steps that led to them.
    pub(super) fn write_observations(
        &self,
        folder: &RunFolder,
        violations: &[tribunal_model::Violation],
        seen_at: &[u64],
    ) -> Result<Vec<Violation>, ReportError> {
        let (history, trace, names) =
            (self.transcript.history(), Some(&self.transcript.wires.trace), self.checks.truth().names());
        self.transcript
            .observations
            .write(folder, RunDetails { history, trace, names, zero: self.zero, violations, seen_at })
    }

    /// Writes the rest of the folder, and returns its verdict.
    pub(super) fn write(
        &self,
        plan: &Plan,
        outcome: &RunOutcome,
        origin: Origin,
        folder: &RunFolder,
    ) -> Result<VerdictRecord, ReportError> {
        let (history, zero) = (self.transcript.history(), self.zero);
        let end_s = self.transcript.now().since(zero).as_secs_f64();
        let run = self.run(plan, end_s);
        folder.write_run(&run)?;
        if let Some(settings) = &origin.settings {
            let defaults = "those of the recorded brokers; your clients have their own".to_owned();
            folder.write_conditions(&tribunal_reports::Conditions {
                defaults,
                ..tribunal_world::conditions(plan, settings)
            })?;
        }
        let (mut lines, mut faults) = (folder.faults()?, 0);
        let since_zero = |seconds: f64| seconds - zero.0 as f64 / 1e9;
        // A recording may have dropped its beginning, and a replay may end early.
        let is_seen = |fault: &FaultRecord| {
            since_zero(fault.began_s) <= end_s && since_zero(fault.ended_s.unwrap_or(fault.began_s)) >= 0.0
        };
        for fault in origin.faults.into_iter().filter(is_seen) {
            let ended_s = fault.ended_s.map(|ended| since_zero(ended).min(end_s));
            lines.push(&FaultRecord { began_s: since_zero(fault.began_s).max(0.0), ended_s, ..fault })?;
            faults += 1;
        }
        lines.finish()?;
        let history = history.unpack();
        let operations =
            history.ops().iter().filter(|op| matches!(op.kind, OpKind::Send { .. } | OpKind::Polled { .. }));
        let verdict = VerdictRecord {
            scenario: origin.name,
            replay: CommandLine::new("replay").word(&origin.path).finish(),
            path: origin.path,
            seed: String::new(),
            simulated_s: end_s,
            wall_s: end_s,
            operations: operations.count() as u64,
            faults,
            trace_hash: format!("{:#018x}", origin.hash),
            notes: origin.notes.into_iter().chain(outcome.notes.clone()).chain([VIEWPOINT.to_owned()]).collect(),
            reached: run.reached.into_keys().collect(),
            bugs: origin.bugs,
            folder: Some(folder.path().display().to_string()),
            ..outcome.record()
        };
        folder.write_verdict(&verdict)?;
        Ok(verdict)
    }

    fn run(&self, plan: &Plan, end_s: f64) -> RunRecord {
        let names = self.checks.truth().names();
        let brokers = self.brokers.iter().map(|id| (NodeId(*id as u32), Role::Broker));
        let nodes = brokers.chain(self.transcript.clients.roles.clone()).map(|(node, role)| NodeRecord {
            id: node.0,
            name: names.of_node(node),
            role,
            controller: role == Role::Broker && plan.cluster.controller_ids().any(|id| id == node.0),
        });
        let topics = self.topics.iter().filter(|(name, _)| !name.starts_with("__")).map(|(name, id)| {
            let mut partitions = self.checks.partitions().values().filter(|state| state.partition.topic == *id);
            TopicRecord {
                name: name.clone(),
                partitions: partitions.clone().count() as u32,
                replication: partitions.next().map_or(0, |state| state.replicas.len() as u32),
                min_insync: self.transcript.min_insync.get(id).map_or(1, |least| *least as u32),
            }
        });
        RunRecord {
            format: RUN_FORMAT,
            about: plan.about.clone(),
            zero_ns: self.zero.0,
            healed_s: None,
            end_s,
            nodes: nodes.collect(),
            read_committed: self.transcript.read_committed().iter().map(|node| names.of_node(*node)).collect(),
            topics: topics.collect(),
            sometimes: Vec::new(),
            reached: self.transcript.observations.reached(),
        }
    }
}
