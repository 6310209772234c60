//! The examination of a broker in another process.
//!
//! It keeps running, so its files may change between two requests. A finding counts only if a second examination has the same
//! files, the same offsets and the same finding.

use std::ops::Range;

use bytes::Bytes;
use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_model::Property::{self, AnswersAgree, FilesAgree, OffsetLookup};
use tribunal_model::{Case, Truth};
use tribunal_protocol::{RequestBody, ResponseBody, Str};

use super::answers::{self, Replica};
use super::stored::{Folder, Stored};
use super::{Finding, files};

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
    findings: Vec<(Property, Finding)>,
}

/// Compares a replica's files with each other, and with its broker's responses. Returns the comparisons that could be decided.
/// `compacted_start` is the log start offset of its leader, if the partition is compacted.
pub fn examine(
    partition: (&Str, TopicIdPartition),
    max_message_bytes: Option<u64>,
    compacted_start: Option<i64>,
    running: &mut dyn RunningReplica,
    truth: &Truth,
) -> Vec<(Property, Finding)> {
    let Some(Examined { folder, readable, mut findings }) = examine_once(partition, compacted_start, running, truth)
    else {
        return Vec::new();
    };
    if findings.iter().any(|(_, finding)| finding.is_err()) {
        running.wait();
        let again = examine_once(partition, compacted_start, running, truth)
            .filter(|again| again.folder.0 == folder.0 && again.readable == readable);
        findings.retain(|one| one.1.is_ok() || again.as_ref().is_some_and(|again| again.findings.contains(one)));
    }
    if let Ok(Some(stored)) = Stored::of(&folder)
        && let Err(wrong) = files::sizes(&stored, max_message_bytes)
        && !truth.excuses(FilesAgree, Case::SettingsOf(partition.1.topic))
    {
        findings.insert(0, (FilesAgree, Err(wrong)));
    }
    findings
}

fn examine_once(
    (topic, id): (&Str, TopicIdPartition),
    compacted_start: Option<i64>,
    running: &mut dyn RunningReplica,
    truth: &Truth,
) -> Option<Examined> {
    let folder = Folder(running.files()?);
    let stored = match Stored::of(&folder) {
        Ok(stored) => stored?,
        Err(wrong) => return Some(Examined { folder, readable: None, findings: vec![(FilesAgree, Err(wrong))] }),
    };
    let is_excused =
        |offset| truth.excuses(FilesAgree, Case::UnindexedAbort { partition: id, offset, compacted_start });
    // Kafka's releases differ in which batches get entries in the indexes of offsets and times.
    let mut findings = vec![(FilesAgree, files::transaction_indexes(&folder, &stored, &is_excused))];
    let mut replica = Replica { id, topic: topic.clone(), dir: String::new(), readable: 0..0, leads: true };
    let readable = answers::readable(&replica, &mut |version, body| running.ask(version, body));
    replica.readable = readable.clone().unwrap_or_default();
    let mut compare = |property, check: &dyn Fn(super::Ask<'_>) -> Finding| {
        let mut has_responded = true;
        let finding = check(&mut |version, body| {
            let response = running.ask(version, body);
            has_responded &= response.is_some();
            response
        });
        findings.extend(has_responded.then_some((property, finding)));
    };
    compare(AnswersAgree, &|ask| answers::size(&replica, &stored, ask));
    if readable.is_some() {
        compare(AnswersAgree, &|ask| answers::producers(&replica, &stored, None, ask));
        let is_excused =
            |asked| truth.excuses(OffsetLookup, answers::lookup_case(&replica, &stored, &replica.readable, asked));
        compare(OffsetLookup, &|ask| answers::lookups_unless(&replica, &stored, ask, &is_excused));
    }
    Some(Examined { folder, readable, findings })
}
