//! Writes what has happened in a run into its folder.

use std::collections::BTreeSet;

use tribunal_contract::{NodeId, Span};
use tribunal_language::Topic;
use tribunal_model::WaitLog;
use tribunal_reports::{
    Conditions, NodeRecord, PropertyRecord, RUN_FORMAT, ReportError, Role, RunFolder, RunRecord, TopicRecord,
};

use super::Judged;
use crate::build;
use crate::ids::ADMIN;
use crate::kernel::recorded;
use crate::phases::Run;
use crate::recording::background::Writer;
use crate::recording::part::Destination;
use crate::recording::spool::{Ending, Spool};
use crate::recording::{records, series};
use crate::trial::Violation;

const COMPRESSED: &str = "the large files of this run are compressed; `tribunal export RUN --as plain` unpacks them";
const BRIEF: &str = "the folder of this long run has its figures, but no trace, history or observations; \
    `tribunal replay RUN --all-files` writes them";

impl Run<'_> {
    /// Writes everything about the run but its answer and its verdict. Returns a note if the large files are compressed or left out.
    pub(super) fn store(
        &mut self,
        folder: &RunFolder,
        judged: &Judged,
        outcomes: &[PropertyRecord],
    ) -> Result<Option<String>, ReportError> {
        self.write_records(folder, judged, outcomes).map_err(|error| self.with_verdict(error, &judged.told))
    }

    /// Writes the history, the trace, the settings, the nodes, the faults, the properties and the waits.
    /// Returns a note if the large files are compressed or left out.
    fn write_records(
        &mut self,
        folder: &RunFolder,
        judged: &Judged,
        outcomes: &[PropertyRecord],
    ) -> Result<Option<String>, ReportError> {
        let waits = judged.measurements.waits.as_ref();
        let run = self.run_record(&judged.checked.promises.read_committed);
        let note = self.write_large_files(folder, &run, waits)?.map(str::to_owned);
        folder.write_conditions(&self.stored_conditions(judged))?;
        folder.write_run(&run)?;
        self.write_faults(folder)?;
        folder.write_properties(&self.served.results.with_outcomes(outcomes.to_vec()))?;
        self.write_waits(folder, waits, &judged.measurements.measures)?;
        Ok(note)
    }

    /// Writes or completes the trace, the observations, the series, the history and the operations, or else the figures that
    /// a brief folder has in their place. Returns a note unless the files are plain.
    fn write_large_files(
        &mut self,
        folder: &RunFolder,
        run: &RunRecord,
        waits: Option<&WaitLog>,
    ) -> Result<Option<&'static str>, ReportError> {
        if self.output.writer.is_some() {
            let progress = self.progress(Some(waits.unwrap_or(&WaitLog::default())));
            self.hand_over(progress);
        }
        let spool = match self.output.writer.take().map(Writer::finish).transpose()? {
            Some(Destination::Brief(brief)) => return brief.finish(run).map(|()| Some(BRIEF)),
            Some(Destination::AllFiles(spool)) => *spool,
            None => Spool::new(folder)?.add(recorded::contents(&self.kernel), &self.names, self.zero)?,
        };
        let note = spool.is_compressed.then_some(COMPRESSED);
        let observer = self.kernel.observer();
        let ending = Ending {
            trace: self.kernel.trace(),
            trace_hash: self.kernel.trace_hash(),
            history: &observer.checks.history,
            ends: &observer.clients.ends,
            waits,
        };
        spool.finish(ending, &self.names, self.zero)?;
        Ok(note)
    }

    /// A run in real time cannot be repeated without its folder, so the error keeps what it has found.
    fn with_verdict(&self, error: ReportError, told: &[Violation]) -> ReportError {
        let failure =
            told.iter().find(|one| crate::trial::counts(&self.plan.expect, one.property, one.topic.as_deref()));
        match (error, failure) {
            (ReportError::Io { path, source }, Some(one)) if self.real().is_some() => {
                let text = format!("{source}; the run has violated {}: {}", one.name(), one.detail);
                ReportError::Io { path, source: std::io::Error::new(source.kind(), text) }
            }
            (error, _) => error,
        }
    }

    /// The settings of the run, with the results of its objectives and its readers.
    fn stored_conditions(&self, judged: &Judged) -> Conditions {
        let objectives = judged.measurements.objectives.iter();
        Conditions {
            objectives: objectives.map(|objective| records::objective(objective, self.zero)).collect(),
            available_within_s: self.plan.expect.objectives.available_within.map(Span::as_secs_f64),
            readers: judged.checked.readers.iter().map(records::reader).collect(),
            ..build::conditions(self.plan, &build::broker_settings(self.plan))
        }
    }

    /// The stored description of the run: the times of its phases, its nodes and topics, and the observations that it has
    /// reached. `read_committed` are the readers with that isolation level.
    fn run_record(&self, read_committed: &BTreeSet<NodeId>) -> RunRecord {
        // Applications and zombies are numbered after the auditor.
        let last_node = self.nodes.auditor.0 + (self.faults.apps.len() + self.faults.zombies.len()) as u32;
        let reached = self.kernel.observer().tallies.reached.iter().filter(|(_, count)| *count > 0);
        RunRecord {
            format: RUN_FORMAT,
            about: self.plan.about.clone(),
            zero_ns: self.zero.0,
            healed_s: self.ending.healed.map(|healed| records::seconds(healed, self.zero)),
            end_s: records::seconds(self.kernel.now(), self.zero),
            nodes: (0..=last_node).map(|id| self.node_record(id)).collect(),
            read_committed: read_committed.iter().map(|node| self.names.of_node(*node)).collect(),
            topics: self.plan.topics.iter().map(|topic| self.topic_record(topic)).collect(),
            sometimes: self.plan.expect.sometimes.iter().map(|kind| kind.name().to_owned()).collect(),
            reached: reached.map(|(kind, count)| (kind.name().to_owned(), count)).collect(),
        }
    }

    fn node_record(&self, id: u32) -> NodeRecord {
        NodeRecord {
            id,
            name: self.names.of_node(NodeId(id)),
            role: self.role_of(NodeId(id)),
            controller: self.plan.cluster.controller_ids().any(|controller| controller == id),
        }
    }

    /// The role under which reports show a node. Applications, which are numbered after the auditor, count as producers.
    fn role_of(&self, node: NodeId) -> Role {
        let is_member = self.nodes.groups.iter().any(|(_, members)| members.contains(&node));
        if node == ADMIN {
            Role::Admin
        } else if node == self.nodes.prober {
            Role::Prober
        } else if node == self.nodes.auditor {
            Role::Auditor
        } else if self.faults.zombies.contains_key(&node) {
            Role::Zombie
        } else if node > self.nodes.auditor || self.nodes.producers.contains(&node) {
            Role::Producer
        } else if is_member || self.nodes.consumers.contains(&node) {
            Role::Consumer
        } else {
            Role::Broker
        }
    }

    fn topic_record(&self, topic: &Topic) -> TopicRecord {
        TopicRecord {
            name: topic.name.clone(),
            partitions: build::partitions_at_end(self.plan, topic),
            replication: topic.replication,
            min_insync: topic.min_insync,
        }
    }

    /// Writes the faults, and the changes of the cluster, which include the cuts of its links.
    fn write_faults(&self, folder: &RunFolder) -> Result<(), ReportError> {
        let faults = self.faults.finish(self.plan, &self.kernel);
        if let Some(recorded) = &self.kernel.observer().records.series {
            let mut of_faults = series::cuts(self.plan, &faults, &self.names);
            of_faults.extend(series::new_minimums(self.plan, &faults));
            recorded.write_changes(folder, of_faults, &self.names, self.zero)?;
        }
        records::write_faults(folder, self.plan, &faults, &self.names, self.zero)
    }
}
