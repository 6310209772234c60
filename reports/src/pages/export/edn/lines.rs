//! The lines of `history.jsonl`, told apart as Jepsen needs it.
//!
//! Jepsen knows a record by its partition and value, so no value may be sent twice to a partition. Ours may: a file of records
//! repeats lines, a listener writes a dead letter again. Such values get the number of their send: `page (2)`. A poll
//! gets the number of the send that was acknowledged at its offset, or else of the first one whose offset nobody knows. If there
//! is none, the record is in the log twice.
//!
//! A topic that was deleted and created again is another topic: `orders/0 (2)`.
//!
//! Only the lines of such values and topics are held in memory. A first pass over the file finds them.

use std::collections::{HashMap, HashSet};
use std::io::BufRead;
use std::path::Path;

use serde::Deserialize;
use tribunal_contract::{SortedMap, SortedSet};
use tribunal_sim::stable_hash;

use crate::ReportError;

/// The fields of a line of `history.jsonl` that the export needs.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Line {
    pub(super) time_s: f64,
    pub(super) client: String,
    pub(super) event: String,
    pub(super) partition: String,
    deleted_before: Option<usize>,
    pub(super) record: Option<u64>,
    pub(super) offset: Option<i64>,
    #[serde(default)]
    pub(super) value: Option<String>,
    pub(super) error: Option<String>,
    pub(super) definite: Option<bool>,
}

/// A send, and where its record is.
struct Sent {
    /// The index of its line.
    line: usize,
    /// The partition and the offset of its acknowledgement.
    place: Option<(String, i64)>,
    failed: bool,
}

/// What a first pass over a history has found.
#[derive(Default)]
pub(super) struct Survey {
    /// The clients that send in transactions.
    pub(super) transactional: SortedSet<String>,
    /// The [`value_hash`] of each value that is sent twice, or is acknowledged in another partition than that of its send.
    doubtful_values: HashSet<u64>,
    /// The partitions of the topics that were created again.
    recreated: SortedSet<String>,
}

impl Survey {
    /// Reads a history once.
    pub(super) fn of(path: &Path) -> Result<Survey, ReportError> {
        let mut survey = Survey::default();
        let mut sent_values = HashSet::new();
        // The partition and the hash of each send without an acknowledgement, by client and record number.
        let mut open = HashMap::new();
        for_each_stored(path, |_, line| {
            if line.deleted_before.is_some() {
                survey.recreated.insert(line.partition.clone());
            }
            let hash = value_hash(&line);
            match line.event.as_str() {
                "send" => {
                    if !sent_values.insert(hash) {
                        survey.doubtful_values.insert(hash);
                    }
                    open.insert((line.client, line.record), (line.partition, hash));
                }
                "acknowledged" => {
                    if let Some((partition, sent_hash)) = open.remove(&(line.client, line.record))
                        && partition != line.partition
                    {
                        survey.doubtful_values.insert(sent_hash);
                    }
                }
                "transaction-begun" => _ = survey.transactional.insert(line.client),
                _ => {}
            }
            Ok(())
        })?;
        Ok(survey)
    }

    /// Passes on each line of the history, with its value and its partition told apart from others.
    pub(super) fn for_each(
        &self,
        path: &Path,
        mut take: impl FnMut(Line) -> Result<(), ReportError>,
    ) -> Result<(), ReportError> {
        let (indexes, mut doubtful) = self.doubtful_lines(path)?;
        tell_apart(&mut doubtful);
        let mut told_apart = indexes.into_iter().zip(doubtful).peekable();
        for_each_stored(path, |index, stored| match told_apart.next_if(|(next, _)| *next == index) {
            Some((_, line)) => take(line),
            None => take(stored),
        })
    }

    /// The lines that may have to be told apart, with the outcomes of their sends. The first list has their indexes in the file.
    fn doubtful_lines(&self, path: &Path) -> Result<(Vec<usize>, Vec<Line>), ReportError> {
        let (mut indexes, mut lines) = (Vec::new(), Vec::new());
        if self.doubtful_values.is_empty() && self.recreated.is_empty() {
            return Ok((indexes, lines));
        }
        // The client and the record number of each doubtful send, until another send has the same.
        let mut doubtful_sends = HashSet::new();
        for_each_stored(path, |index, line| {
            let record = (line.client.clone(), line.record);
            let is_doubtful = match line.event.as_str() {
                _ if self.recreated.contains(&line.partition) => true,
                "acknowledged" | "failed" => doubtful_sends.contains(&record),
                _ => self.doubtful_values.contains(&value_hash(&line)),
            };
            if line.event == "send" && is_doubtful {
                doubtful_sends.insert(record);
            } else if line.event == "send" {
                doubtful_sends.remove(&record);
            }
            if is_doubtful {
                indexes.push(index);
                lines.push(line);
            }
            Ok(())
        })?;
        Ok((indexes, lines))
    }
}

/// A hash of the partition and the value of a line. A collision only holds another line in memory.
fn value_hash(line: &Line) -> u64 {
    stable_hash(&(&line.partition, line.value.as_deref().unwrap_or_default()))
}

/// Passes on each line of a history as it is stored, with its index.
fn for_each_stored(
    path: &Path,
    mut take: impl FnMut(usize, Line) -> Result<(), ReportError>,
) -> Result<(), ReportError> {
    let file = crate::files::stored::open(path).map_err(ReportError::io(path))?;
    for (index, text) in file.lines().enumerate() {
        let corrupt =
            |error| ReportError::Corrupt { path: path.to_owned(), why: format!("line {}: {error}", index + 1) };
        take(index, serde_json::from_str(&text.map_err(ReportError::io(path))?).map_err(corrupt)?)?;
    }
    Ok(())
}

/// The sends of each value, in the order of the history, by partition and value.
type Sends = SortedMap<(String, String), Vec<Sent>>;

/// Numbers the values that were sent more than once to a partition, in their sends and polls, and the topics that were created
/// again.
fn tell_apart(lines: &mut [Line]) {
    let mut sends = sends_by_value(lines);
    number_polls(lines, &mut sends);
    for of_one_value in sends.into_values() {
        for (nth, sent) in of_one_value.iter().enumerate() {
            let line = &mut lines[sent.line];
            number(line, nth, of_one_value.len());
            // A send belongs to the topic that has its record. That name already includes the topic's number.
            if let Some((partition, _)) = &sent.place {
                line.partition.clone_from(partition);
                line.deleted_before = None;
            }
        }
    }
    for line in lines {
        line.partition = key(line);
    }
}

/// The partition and the value of a line. A record may reach a topic that was created after its send, so sends are compared
/// without the topic's number.
fn partition_and_value(line: &Line) -> (String, String) {
    (line.partition.clone(), line.value.clone().unwrap_or_default())
}

/// The sends of a history, each with the outcome that its client has learned.
fn sends_by_value(lines: &[Line]) -> Sends {
    let mut all = Vec::<Sent>::new();
    // The index in `all` of the latest send, by client and record number.
    let mut latest = SortedMap::new();
    for (index, line) in lines.iter().enumerate() {
        let record = (line.client.as_str(), line.record);
        match line.event.as_str() {
            "send" => {
                latest.insert(record, all.len());
                all.push(Sent { line: index, place: None, failed: false });
            }
            "acknowledged" => {
                if let Some(&sent) = latest.get(&record) {
                    all[sent].place = line.offset.filter(|offset| *offset >= 0).map(|offset| (key(line), offset));
                }
            }
            "failed" => {
                if let Some(&sent) = latest.get(&record) {
                    all[sent].failed = line.definite == Some(true);
                }
            }
            _ => {}
        }
    }
    let mut by_value = Sends::new();
    for sent in all {
        by_value.entry(partition_and_value(&lines[sent.line])).or_default().push(sent);
    }
    by_value
}

/// Gives each polled value the number of the send that wrote it. A send without a place gets that of its poll.
fn number_polls(lines: &mut [Line], sends: &mut Sends) {
    // All polls of one value at one place have the same writer.
    let mut writers: SortedMap<((String, i64), String), usize> = SortedMap::new();
    for line in lines.iter_mut().filter(|line| line.event == "polled") {
        let (partition, value) = partition_and_value(line);
        let Some(candidates) = sends.get_mut(&(partition, value.clone())) else { continue };
        let place = (key(line), line.offset.unwrap_or(-1));
        let writer = *writers.entry((place.clone(), value)).or_insert_with(|| likely_writer(candidates, &place));
        // A send that was not acknowledged is in the topic in which its record was seen.
        candidates[writer].place.get_or_insert(place);
        number(line, writer, candidates.len());
    }
}

/// The index of the send, among those of one value, that has written the record at a place.
///
/// That is the last one that was acknowledged there. Otherwise it is the first one without a place, preferably one that has not
/// definitely failed. If there is none, the record is in the log twice, and counts as the first send's.
fn likely_writer(candidates: &[Sent], place: &(String, i64)) -> usize {
    let acknowledged_here = candidates.iter().rposition(|sent| sent.place.as_ref() == Some(place));
    acknowledged_here
        .or_else(|| candidates.iter().position(|sent| sent.place.is_none() && !sent.failed))
        .or_else(|| candidates.iter().position(|sent| sent.place.is_none()))
        .unwrap_or(0)
}

/// The partition of a line, as Jepsen's checker is to know it.
fn key(line: &Line) -> String {
    match line.deleted_before {
        None => line.partition.clone(),
        Some(before) => format!("{} ({})", line.partition, before + 1),
    }
}

/// Appends the number of send `n`, counted from 0, to the value of a line, if that value has more than one send.
fn number(line: &mut Line, n: usize, count: usize) {
    if count > 1 {
        line.value = Some(format!("{} ({})", line.value.as_deref().unwrap_or_default(), n + 1));
    }
}
