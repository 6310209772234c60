//! The states of replicas as rows in the order of time: those of `series.csv`, or the ones that a long run has kept.

use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_contract::IndexedMap;

use crate::ReportError;
use crate::figures::bins::Bins;
use crate::figures::lists::grown;
use crate::files::stored;
use crate::text::from_cell;

/// The state of a replica. An epoch or offset of -1 was not observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    /// Whether it leads its partition.
    pub leader: bool,
    /// The leader epoch that it knows.
    pub epoch: i32,
    /// Its log end offset. -1 once its log is deleted.
    pub log_end: i64,
    /// Its high watermark.
    pub high_watermark: i64,
    /// The number of replicas in the ISR, if this replica leads.
    pub isr_size: Option<u32>,
}

impl ReplicaState {
    pub(crate) const UNKNOWN: ReplicaState =
        ReplicaState { leader: false, epoch: -1, log_end: -1, high_watermark: -1, isr_size: None };

    /// Whether it differs from an earlier state only in that the log end offset or the high watermark has grown.
    pub(crate) fn is_mere_growth_of(self, old: ReplicaState) -> bool {
        let with_old_offsets = ReplicaState { log_end: old.log_end, high_watermark: old.high_watermark, ..self };
        self != old
            && with_old_offsets == old
            && stays_or_grows(old.log_end, self.log_end)
            && stays_or_grows(old.high_watermark, self.high_watermark)
    }
}

/// Whether an offset stays or grows. An unknown offset (-1) that becomes known does not count as growing.
fn stays_or_grows(old: i64, new: i64) -> bool {
    let was_known = old >= 0;
    old == new || (was_known && old < new)
}

/// The state of a replica from some time on.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(from = "StoredRow", into = "StoredRow")]
pub(crate) struct Row {
    pub(crate) time_s: f64,
    /// For how many milliseconds before that time the offsets have grown towards this state. 0 for a single change.
    pub(crate) growing_ms: u32,
    /// The number of the replica in [`ReplicaNames`].
    pub(crate) replica: u32,
    pub(crate) state: ReplicaState,
}

/// The fields of a [`Row`] and of its state, without their names.
type StoredRow = (f64, u32, u32, u8, i32, i64, i64, u32);

impl From<Row> for StoredRow {
    fn from(Row { time_s, growing_ms, replica, state }: Row) -> StoredRow {
        let ReplicaState { leader, epoch, log_end, high_watermark, isr_size } = state;
        // 0 stands for no ISR.
        let isr = isr_size.map_or(0, |size| size + 1);
        (time_s, growing_ms, replica, leader.into(), epoch, log_end, high_watermark, isr)
    }
}

impl From<StoredRow> for Row {
    fn from((time_s, growing_ms, replica, leader, epoch, log_end, high_watermark, isr): StoredRow) -> Row {
        let state = ReplicaState { leader: leader != 0, epoch, log_end, high_watermark, isr_size: isr.checked_sub(1) };
        Row { time_s, growing_ms, replica, state }
    }
}

/// The partition and the broker of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct ReplicaName {
    pub(crate) partition: String,
    pub(crate) broker: u32,
}

/// Replicas, numbered in the order of their first rows.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct ReplicaNames {
    all: Vec<ReplicaName>,
    #[serde(skip)]
    numbers: IndexedMap<ReplicaName, u32>,
}

impl ReplicaNames {
    /// The number of a replica, which is added if it is new.
    pub(crate) fn number(&mut self, name: &ReplicaName) -> u32 {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        let number = self.all.len() as u32;
        self.all.push(name.clone());
        self.numbers.insert(name.clone(), number);
        number
    }
}

/// The rows that a long run keeps: every change of a role, an epoch or an ISR, every truncation, and the offsets before each
/// of those, at the end of each bin, and at the times of faults.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct KeptRows {
    pub(crate) names: ReplicaNames,
    /// The rows, by the times of their first changes.
    rows: Vec<Row>,
    /// The last row of each replica, by its number.
    #[serde(skip)]
    last: Vec<Option<LastRow>>,
    /// The times at which the offsets stay exact, besides the ends of bins, ascending.
    #[serde(skip)]
    exact_times_s: Vec<f64>,
    /// The growth of a log is one row within a period. This is the number of the current one.
    #[serde(skip)]
    period: u32,
    /// The end of the current period. `None` if it is not worked out yet.
    #[serde(skip)]
    period_end_s: Option<f64>,
}

/// The last row of a replica.
#[derive(Clone, Copy, Debug)]
struct LastRow {
    state: ReplicaState,
    index: usize,
    /// The time of the first change that the row stands for.
    since_s: f64,
    /// The period of a row of mere growth, which later growth may replace.
    growth_period: Option<u32>,
}

/// The page shows the state at the end of a millisecond.
const MILLISECOND_S: f64 = 1e-3;

impl KeptRows {
    /// Keeps the offsets exact at the end of the millisecond of a time. No later row may have been added.
    pub(crate) fn keep_exact_at(&mut self, time_s: f64) {
        let end_s = crate::Step::cut_time(time_s) + MILLISECOND_S;
        if let Err(index) = self.exact_times_s.binary_search_by(|known| known.total_cmp(&end_s)) {
            self.exact_times_s.insert(index, end_s);
            self.period_end_s = self.period_end_s.map(|known| known.min(end_s));
        }
    }

    /// Takes the next state of a replica, in the order of time.
    pub(crate) fn add(&mut self, time_s: f64, replica: u32, state: ReplicaState, bins: Bins) {
        if self.period_end_s.is_none_or(|end_s| time_s >= end_s) {
            self.begin_period(time_s, bins);
        }
        let last = grown(&mut self.last, replica);
        let is_growth = last.is_some_and(|last| state.is_mere_growth_of(last.state));
        match last {
            Some(last) if is_growth && last.growth_period == Some(self.period) => {
                let growing_ms = ((time_s - last.since_s) / MILLISECOND_S) as u32 + 1;
                self.rows[last.index] = Row { time_s, growing_ms, replica, state };
                last.state = state;
            }
            _ => {
                let growth_period = is_growth.then_some(self.period);
                *last = Some(LastRow { state, index: self.rows.len(), since_s: time_s, growth_period });
                self.rows.push(Row { time_s, growing_ms: 0, replica, state });
            }
        }
    }

    /// Begins the period of a time. It ends with the bin, with the first millisecond of the bin, or at an exact time.
    fn begin_period(&mut self, time_s: f64, bins: Bins) {
        let bin = bins.of_time(time_s);
        let of_bins = [bins.start_s(bin) + MILLISECOND_S, bins.start_s(bin + 1)];
        let ends_s = of_bins.iter().chain(&self.exact_times_s).copied();
        // A time at a boundary may be a little less than the product that gives the boundary.
        let later_ends_s = ends_s.map(|end_s| end_s - 1e-10).filter(|end_s| *end_s > time_s);
        self.period_end_s = later_ends_s.reduce(f64::min);
        self.period += 1;
    }
}

/// Where the rows of a run are.
#[derive(Debug)]
pub(crate) enum ReplicaRows {
    /// In the file `series.csv` with this path. One that does not exist has no rows.
    File(std::path::PathBuf),
    Kept(KeptRows),
}

impl ReplicaRows {
    /// Passes on each row, with the name of its replica.
    pub(crate) fn for_each(&self, mut take: impl FnMut(Row, &ReplicaName)) -> Result<(), ReportError> {
        match self {
            ReplicaRows::File(path) => read_rows(path, take),
            ReplicaRows::Kept(kept) => {
                for row in &kept.rows {
                    if let Some(name) = kept.names.all.get(row.replica as usize) {
                        take(*row, name);
                    }
                }
                Ok(())
            }
        }
    }
}

/// Passes on each row of `series.csv`, without the placeholders that earlier releases have written.
fn read_rows(path: &Path, mut take: impl FnMut(Row, &ReplicaName)) -> Result<(), ReportError> {
    let has_placeholders = !has_only_observed_watermarks(path)?;
    let mut watermarks: Vec<LegacyWatermark> = Vec::new();
    read_until(path, |mut row, name| {
        if has_placeholders {
            row.state.high_watermark = grown(&mut watermarks, row.replica).observed(row.state);
        }
        take(row, name);
        false
    })
}

/// Whether every high watermark in the file was observed.
///
/// Earlier releases had no empty cells. For Kafka they gave a follower the high watermark 0, or its last one as leader. An empty
/// cell, or a follower whose high watermark changes, shows that the file is not of that kind.
fn has_only_observed_watermarks(path: &Path) -> Result<bool, ReportError> {
    let mut last_watermarks: Vec<i64> = Vec::new();
    let mut is_proven = false;
    read_until(path, |Row { replica, state, .. }, _| {
        let previous = std::mem::replace(grown(&mut last_watermarks, replica), state.high_watermark);
        let has_empty_cell = state.epoch < 0 || state.high_watermark < 0;
        let changes_on_follower = !state.leader && state.high_watermark != previous;
        is_proven = has_empty_cell || changes_on_follower;
        is_proven
    })?;
    Ok(is_proven)
}

/// A replica's high watermark in a file of an earlier release, which has placeholders where nothing was observed.
#[derive(Default)]
struct LegacyWatermark {
    /// The value in the replica's last row as leader.
    last_as_leader: i64,
    /// Whether the value has changed since the replica became leader. From then on it is no placeholder.
    is_real: bool,
}

impl LegacyWatermark {
    /// Takes the replica's next row. Returns its high watermark, or -1 if that is a placeholder.
    fn observed(&mut self, state: ReplicaState) -> i64 {
        if !state.leader {
            self.is_real = false;
        } else if state.high_watermark != self.last_as_leader {
            self.last_as_leader = state.high_watermark;
            self.is_real = true;
        }
        if self.is_real { state.high_watermark } else { -1 }
    }
}

/// Passes on rows as they are written, until `take` returns true.
fn read_until(path: &Path, mut take: impl FnMut(Row, &ReplicaName) -> bool) -> Result<(), ReportError> {
    if !stored::exists(path) {
        return Ok(());
    }
    let mut reader = csv::Reader::from_reader(stored::open(path).map_err(ReportError::io(path))?);
    let mut cells = csv::StringRecord::new();
    let mut names = ReplicaNames::default();
    let mut name = ReplicaName::default();
    while reader.read_record(&mut cells).map_err(|error| ReportError::csv(path, error))? {
        let Some((time_s, state)) = parse(&cells, &mut name) else {
            let line = cells.position().map_or(0, csv::Position::line);
            return Err(ReportError::Corrupt { path: path.to_owned(), why: format!("line {line}: not a replica") });
        };
        if take(Row { time_s, growing_ms: 0, replica: names.number(&name), state }, &name) {
            break;
        }
    }
    Ok(())
}

/// The time and the state of a row of `series.csv`, or `None` if the row is malformed. The name of its replica goes into
/// `name`, which saves an allocation for each row.
fn parse(cells: &csv::StringRecord, name: &mut ReplicaName) -> Option<(f64, ReplicaState)> {
    // An empty cell means that the value was not observed.
    let observed = |column: usize| match cells.get(column)? {
        "" => Some(-1),
        text => text.parse::<i64>().ok(),
    };
    let state = ReplicaState {
        leader: cells.get(4)? == "true",
        epoch: observed(5)?.try_into().ok()?,
        log_end: observed(6)?,
        high_watermark: observed(7)?,
        isr_size: cells.get(8).and_then(|size| size.parse().ok()),
    };
    let partition_index = cells.get(2).filter(|index| index.parse::<u32>().is_ok())?;
    name.partition.clear();
    name.partition.extend([from_cell(cells.get(1)?), "/", partition_index]);
    name.broker = cells.get(3)?.parse().ok()?;
    Some((cells.get(0)?.parse().ok()?, state))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kept_rows_have_the_offsets_at_faults_bins_and_truncations() {
        let mut kept = KeptRows::default();
        kept.keep_exact_at(0.5);
        // A record arrives every 10 ms, and the log is truncated after 1.5 s.
        for step in 0..200 {
            let log_end = if step <= 150 { step } else { step - 100 };
            let state = ReplicaState { log_end, high_watermark: 0, epoch: 0, ..ReplicaState::UNKNOWN };
            kept.add(step as f64 / 100.0, 0, state, Bins::endless(1.0));
        }
        let log_ends = Vec::from_iter(kept.rows.iter().map(|row| row.state.log_end));
        assert_eq!(log_ends, [0, 50, 99, 100, 150, 51, 99]);
    }
}
