//! The examination of a broker in another process.
//!
//! It keeps running, so its files may change between two requests. A finding counts only if a second examination has the same
//! files, the same offsets and the same finding.

use std::ops::Range;

use bytes::Bytes;
use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap};
use tribunal_model::Case;
use tribunal_model::Property::{AnswersAgree, FilesAgree, OffsetLookup};
use tribunal_protocol::{RequestBody, ResponseBody, Str};

use super::answers::{self, Replica};
use super::stored::{Folder, Stored};
use super::{Finding, files};
use crate::checks::external::{ExternalChecks, Input};

const FILES: Input = Input("replica's segments and aborted transactions", &[FilesAgree]);
const LOOKUPS: Input = Input("leader's final lookups by time", &[OffsetLookup]);
const DESCRIPTIONS: Input = Input("description of a replica", &[AnswersAgree]);

/// A replica on a running broker.
pub trait RunningReplica {
    /// Its segments and transaction indexes by file name. `None` if they cannot be read.
    fn files(&mut self) -> Option<SortedMap<String, Bytes>>;
    /// Sends a request in this version or an older one. `None` if no response comes.
    fn ask(&mut self, version: i16, body: RequestBody) -> Option<ResponseBody>;
    /// Gives the broker time to finish what it is doing.
    fn wait(&mut self);
}

struct Examined {
    folder: Folder,
    readable: Option<Range<i64>>,
    findings: Vec<(Input, Finding)>,
}

impl ExternalChecks {
    /// Compares a replica's files with each other, and with its broker's responses.
    pub fn examine(&mut self, node: NodeId, (topic, id): (&Str, TopicIdPartition), running: &mut dyn RunningReplica) {
        [FILES, LOOKUPS, DESCRIPTIONS].iter().for_each(|input| self.results.count(input, 0));
        let Some(first) = examine((topic, id), running) else { return };
        let limit = super::max_message_bytes(&self.plan, topic);
        if let Some(wrong) =
            Stored::of(&first.folder).ok().flatten().and_then(|stored| files::sizes(&stored, limit).err())
            && !self.results.events.truth().excuses(FilesAgree, Case::TopicSettings)
        {
            self.report(FilesAgree, Some(id), node, &wrong);
        }
        let mut again = None;
        if first.findings.iter().any(|(_, finding)| finding.is_err()) {
            running.wait();
            again = examine((topic, id), running)
                .filter(|again| again.folder.0 == first.folder.0 && again.readable == first.readable);
        }
        for (input, finding) in &first.findings {
            let recurs = again.iter().flat_map(|again| &again.findings).any(|(_, second)| second == finding);
            self.results.count(input, (finding.is_ok() || recurs).into());
            if let Some(wrong) = finding.as_ref().err().filter(|_| recurs) {
                self.report(input.1[0], Some(id), node, wrong);
            }
        }
    }
}

fn examine((topic, id): (&Str, TopicIdPartition), running: &mut dyn RunningReplica) -> Option<Examined> {
    let folder = Folder(running.files()?);
    let stored = match Stored::of(&folder) {
        Ok(stored) => stored?,
        Err(wrong) => return Some(Examined { folder, readable: None, findings: vec![(FILES, Err(wrong))] }),
    };
    // Kafka's releases differ in which batches get entries in the indexes of offsets and times.
    let mut findings = vec![(FILES, files::transaction_indexes(&folder, &stored))];
    let mut replica = Replica { id, topic: topic.clone(), dir: String::new(), readable: 0..0, leads: true };
    let readable = answers::readable(&replica, &mut |version, body| running.ask(version, body));
    replica.readable = readable.clone().unwrap_or_default();
    let mut compare = |input, check: &dyn Fn(super::Ask<'_>) -> Finding| {
        let mut has_responded = true;
        let finding = check(&mut |version, body| {
            let response = running.ask(version, body);
            has_responded &= response.is_some();
            response
        });
        findings.extend(has_responded.then_some((input, finding)));
    };
    compare(DESCRIPTIONS, &|ask| answers::size(&replica, &stored, ask));
    if readable.is_some() {
        compare(DESCRIPTIONS, &|ask| answers::producers(&replica, &stored, None, ask));
        // Kafka chooses the segment by a greatest timestamp that may be that of a deleted or uncommitted record.
        let is_readable = |offset| replica.readable.contains(&offset);
        if stored.batches().all(|(.., header)| is_readable(header.base_offset) && header.records_count > 0) {
            compare(LOOKUPS, &|ask| answers::lookups(&replica, &stored, ask));
        }
    }
    Some(Examined { folder, readable, findings })
}
