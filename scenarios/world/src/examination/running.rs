//! Counts and reports what the examination of a broker in another process finds.

use tribunal_common::TopicIdPartition;
use tribunal_contract::NodeId;
use tribunal_model::Property::{AnswersAgree, FilesAgree, OffsetLookup};
use tribunal_oracles::examination::descriptions;
pub use tribunal_oracles::examination::running::RunningReplica;
use tribunal_oracles::examination::running::examine;
use tribunal_protocol::Str;

use crate::checks::external::{ExternalChecks, Input};

const FILES: Input = Input("replica's segments and aborted transactions", &[FilesAgree]);
const LOOKUPS: Input = Input("leader's final lookups by time", &[OffsetLookup]);
const DESCRIPTIONS: Input = Input("description of a replica", &[AnswersAgree]);

impl ExternalChecks {
    /// Compares a replica's files with each other, and with its broker's responses.
    pub fn examine(&mut self, node: NodeId, (topic, id): (&Str, TopicIdPartition), running: &mut dyn RunningReplica) {
        let limit = super::max_message_bytes(&self.plan, topic);
        let planned = self.plan.topics.iter().find(|one| one.name == **topic);
        let compacted_start = self.log_start(id).filter(|start| *start > 0).filter(|_| match planned {
            Some(planned) => planned.cleanup.compacts(),
            None => descriptions::is_compacted(topic, &mut |version, body| running.ask(version, body)),
        });
        let findings = examine((topic, id), limit, compacted_start, running, self.results.events.truth());
        for input in [FILES, LOOKUPS, DESCRIPTIONS] {
            self.results
                .count(&input, findings.iter().filter(|(property, _)| input.1.contains(property)).count() as u64);
        }
        for (property, finding) in findings {
            finding.unwrap_or_else(|wrong| self.report(property, Some(id), node, &wrong));
        }
    }
}
