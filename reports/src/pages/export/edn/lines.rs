//! The lines of `history.jsonl`, told apart as Jepsen needs it.
//!
//! Jepsen knows a record by its partition and value, so no value may be sent twice to a partition. Ours may: a file of records
//! repeats lines, a listener writes a dead letter again. Such values get the number of their send: `page (2)`. A poll
//! gets the number of the send that was acknowledged at its offset, or else of the first one whose offset nobody knows. If there
//! is none, the record is in the log twice.
//!
//! A topic that was deleted and created again is another topic: `orders/0 (2)`.

use std::io::BufRead;
use std::path::Path;

use serde::Deserialize;
use tribunal_contract::SortedMap;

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

/// Reads a history.
///
/// # Errors
/// If the file cannot be read, or a line is not one of a history.
pub(super) fn read(path: &Path) -> Result<Vec<Line>, ReportError> {
    let file = crate::files::stored::open(path).map_err(ReportError::io(path))?;
    let mut lines: Vec<Line> = Vec::new();
    for (number, line) in file.lines().enumerate() {
        let line = line.map_err(ReportError::io(path))?;
        lines.push(serde_json::from_str(&line).map_err(|error| ReportError::Corrupt {
            path: path.to_owned(),
            why: format!("line {}: {error}", number + 1),
        })?);
    }
    tell_apart(&mut lines);
    Ok(lines)
}

fn tell_apart(lines: &mut [Line]) {
    // A record may reach a topic that was created after its send, so sends are compared without the topic's number.
    let value_of = |line: &Line| (line.partition.clone(), line.value.clone().unwrap_or_default());
    let (mut sends, mut latest) = (Vec::<Sent>::new(), SortedMap::new());
    let mut same: SortedMap<(String, String), Vec<usize>> = SortedMap::new();
    for (n, line) in lines.iter().enumerate() {
        let record = (line.client.as_str(), line.record);
        match line.event.as_str() {
            "send" => {
                latest.insert(record, sends.len());
                same.entry(value_of(line)).or_default().push(sends.len());
                sends.push(Sent { line: n, place: None, failed: false });
            }
            "acknowledged" => {
                if let Some(&sent) = latest.get(&record) {
                    sends[sent].place = line.offset.filter(|offset| *offset >= 0).map(|offset| (key(line), offset));
                }
            }
            "failed" => {
                if let Some(&sent) = latest.get(&record) {
                    sends[sent].failed = line.definite == Some(true);
                }
            }
            _ => {}
        }
    }
    let mut known: SortedMap<(String, i64, String), usize> = SortedMap::new();
    let mut found = Vec::new();
    for (n, line) in lines.iter().enumerate().filter(|(_, line)| line.event == "polled") {
        let value = value_of(line);
        let Some(same) = same.get(&value) else { continue };
        let place = (key(line), line.offset.unwrap_or(-1));
        let sent = *known.entry((place.0.clone(), place.1, value.1)).or_insert_with(|| {
            let here = same.iter().rposition(|sent| sends[*sent].place.as_ref() == Some(&place));
            let free = |failed: bool| {
                same.iter().position(|sent| sends[*sent].place.is_none() && sends[*sent].failed == failed)
            };
            here.or_else(|| free(false)).or_else(|| free(true)).unwrap_or(0)
        });
        found.push((n, sent, same.len()));
        // A send that was not acknowledged is in the topic in which its record was seen.
        let sent = &mut sends[same[sent]];
        sent.place.get_or_insert(place);
    }
    for (n, sent, count) in found {
        number(&mut lines[n], sent, count);
    }
    for same in same.into_values() {
        for (n, sent) in same.iter().enumerate() {
            let Sent { line, place, .. } = &sends[*sent];
            number(&mut lines[*line], n, same.len());
            if let Some((partition, _)) = place {
                lines[*line].partition.clone_from(partition);
                lines[*line].deleted_before = None;
            }
        }
    }
    for line in lines {
        line.partition = key(line);
    }
}

/// The partition of a line, as Jepsen's checker is to know it.
fn key(line: &Line) -> String {
    match line.deleted_before {
        None => line.partition.clone(),
        Some(before) => format!("{} ({})", line.partition, before + 1),
    }
}

fn number(line: &mut Line, n: usize, count: usize) {
    if count > 1 {
        line.value = Some(format!("{} ({})", line.value.as_deref().unwrap_or_default(), n + 1));
    }
}
