//! The calls that a service has made for a harmed record, beside those for a record that has arrived.

use serde::{Deserialize, Serialize};

/// The most characters in a line of the terminal's left column.
const COLUMN: usize = 78;

/// The path of a harmed record.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecordPath {
    /// The record and its harm, such as `p0-17, which is lost`.
    pub harmed: String,
    /// The record that it is compared with.
    pub compared: Option<String>,
    /// The steps of the two records, side by side.
    pub rows: Vec<PathRow>,
    /// The index of the first row in which the two differ.
    pub first_difference: Option<usize>,
}

/// A step of either record, or the same step of both.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PathRow {
    /// The harmed record's step. `None` if only the compared record has this step.
    pub harmed: Option<PathStep>,
    /// The compared record's step. `None` if only the harmed record has this step.
    pub compared: Option<PathStep>,
    /// Whether both have the step, with different results.
    pub differs: bool,
}

/// A call of a process, or something that happens to it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PathStep {
    /// Seconds since the workload's zero.
    pub time_s: f64,
    /// The name of the process that takes the step.
    pub process: String,
    /// The server or file that it calls.
    pub peer: Option<String>,
    /// Whether the record goes from the peer to the process.
    pub is_read: bool,
    /// What the process does, with the result.
    pub text: String,
    /// The place in the user's code.
    pub code: Option<String>,
}

impl PathStep {
    fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.process.clone()];
        for word in self.text.split(' ') {
            match lines.last_mut().filter(|line| line.chars().count() + word.chars().count() < COLUMN) {
                Some(line) => *line += &format!(" {word}"),
                None => lines.push(format!("  {word}")),
            }
        }
        lines.extend(self.code.iter().map(|code| format!("  {code}")));
        lines
    }
}

impl RecordPath {
    /// Two columns for a terminal.
    pub fn lines(&self) -> Vec<String> {
        let mut cells = vec![(String::new(), self.harmed.clone(), self.compared.clone().unwrap_or_default())];
        for (index, PathRow { harmed, compared, differs }) in self.rows.iter().enumerate() {
            let left = harmed.as_ref().map_or(vec!["(not for this record)".to_owned()], PathStep::lines);
            let right = match (harmed, compared) {
                (Some(_), Some(same)) if !differs => vec![format!("the same at {:.3} s", same.time_s)],
                _ => compared.as_ref().map(PathStep::lines).unwrap_or_default(),
            };
            let mut margin = if self.first_difference == Some(index) { "> " } else { "  " }.to_owned();
            margin.extend(harmed.iter().map(|step| format!("{:>7.3} s", step.time_s)));
            for line in 0..left.len().max(right.len()) {
                let [left, right] = [&left, &right].map(|side| side.get(line).cloned().unwrap_or_default());
                cells.push((std::mem::take(&mut margin), left, right));
            }
        }
        let beside = cells.iter().filter(|(.., right)| !right.is_empty());
        let width = beside.map(|(_, left, _)| left.chars().count()).max().unwrap_or(0);
        let line = |(margin, left, right): &(String, String, String)| {
            format!("{margin:11}  {left:width$}   {right}").trim_end().to_owned()
        };
        cells.iter().map(line).collect()
    }
}
