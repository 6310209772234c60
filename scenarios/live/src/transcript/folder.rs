//! Writes a transcript as the folder of a run, so that `report`, `export` and `diff` work on it.

use tribunal_contract::NodeId;
use tribunal_language::command::CommandLine;
use tribunal_model::OpKind;
use tribunal_reports::{
    FORMAT, FaultRecord, NodeRecord, RUN_FORMAT, ReportError, Role, RunFolder, RunRecord, TopicRecord, VerdictRecord,
};
use tribunal_world::Filmed;
use tribunal_world::internal::{Violation, counts};

use super::Transcript;
use crate::Script;
use crate::judge::Judge;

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

impl Transcript {
    /// Writes the folder, and returns its verdict.
    pub(crate) fn write(
        &self,
        judge: &Judge,
        script: &Script,
        origin: Origin,
        folder: &RunFolder,
    ) -> Result<VerdictRecord, ReportError> {
        let (names, zero) = (judge.names(), judge.zero.unwrap_or_default());
        let (history, trace) = (self.history(), Some(&self.wires.trace));
        let filmed = Filmed { history, trace, names, zero, violations: &judge.violations, seen_at: &judge.seen_at };
        let told = self.footage.write(folder, filmed)?;
        let end_s = self.now().since(zero).as_secs_f64();
        let run = self.run(judge, script, end_s);
        folder.write_run(&run)?;
        if let Some(settings) = &origin.settings {
            let defaults = "those of the recorded brokers; your clients have their own".to_owned();
            folder.write_conditions(&tribunal_reports::Conditions {
                defaults,
                ..tribunal_world::internal::conditions(&script.plan, settings)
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
        let expect = &script.plan.expect;
        let (violations, excused): (Vec<_>, Vec<_>) =
            told.iter().partition(|told| counts(expect, told.property, told.topic.as_deref()));
        let (expected, allowed) = excused.into_iter().partition(|told| expect.must.contains(&told.property));
        let records = |told: Vec<&Violation>| told.into_iter().map(Violation::record).collect();
        let operations =
            history.ops().iter().filter(|op| matches!(op.kind, OpKind::Send { .. } | OpKind::Polled { .. }));
        let verdict = match (judge.judges, violations.is_empty()) {
            (false, _) => "inconclusive",
            (true, true) => "held",
            (true, false) => "violated",
        };
        let verdict = VerdictRecord {
            format: FORMAT,
            tribunal: tribunal_language::build::id().to_owned(),
            scenario: origin.name,
            replay: CommandLine::new("replay").word(&origin.path).finish(),
            path: origin.path,
            seed: String::new(),
            verdict: verdict.to_owned(),
            violations: records(violations),
            expected: records(expected),
            allowed: records(allowed),
            simulated_s: end_s,
            wall_s: end_s,
            operations: operations.count() as u64,
            faults,
            trace_hash: format!("{:#018x}", origin.hash),
            other_hash: None,
            limit: (!judge.judges).then(|| "the recording has only a part of what happened in the cluster".to_owned()),
            notes: origin.notes.into_iter().chain([VIEWPOINT.to_owned()]).collect(),
            reached: run.reached.into_keys().collect(),
            bugs: origin.bugs,
            folder: Some(folder.path().display().to_string()),
        };
        folder.write_verdict(&verdict)?;
        Ok(verdict)
    }

    fn run(&self, judge: &Judge, script: &Script, end_s: f64) -> RunRecord {
        let names = judge.names();
        let brokers = judge.brokers.iter().map(|id| (NodeId(*id as u32), Role::Broker));
        let nodes = brokers.chain(self.cast.clients.clone()).map(|(node, role)| NodeRecord {
            id: node.0,
            name: names.of_node(node),
            role,
            controller: role == Role::Broker && script.plan.cluster.controller_ids().any(|id| id == node.0),
        });
        let topics = judge.topics.iter().filter(|(name, _)| !name.starts_with("__")).map(|(name, id)| {
            let mut partitions = judge.partitions.values().filter(|state| state.partition.topic == *id);
            TopicRecord {
                name: name.clone(),
                partitions: partitions.clone().count() as u32,
                replication: partitions.next().map_or(0, |state| state.replicas.len() as u32),
                min_insync: self.min_insync.get(id).map_or(1, |least| *least as u32),
            }
        });
        RunRecord {
            format: RUN_FORMAT,
            about: script.plan.about.clone(),
            zero_ns: judge.zero.unwrap_or_default().0,
            healed_s: None,
            end_s,
            nodes: nodes.collect(),
            read_committed: self.read_committed().iter().map(|node| names.of_node(*node)).collect(),
            topics: topics.collect(),
            sometimes: Vec::new(),
            reached: self.footage.reached(),
        }
    }
}
