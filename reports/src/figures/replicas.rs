//! The contents of `series.csv`: the state of replicas over time. Offsets are kept at the end of each bin, so that
//! their size does not grow with the length of the run. Changes of leader and ISR and truncations are kept exactly.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use tribunal_contract::{SortedMap, StableSort};

use crate::ReportError;
use crate::figures::bins::Bins;
use crate::figures::operations::{number, partition_order};
use crate::text::from_cell;

/// A replica over time.
#[derive(Clone, Debug, PartialEq)]
pub struct Replica {
    /// The partition: `orders/0`.
    pub partition: String,
    /// The id of the broker.
    pub broker: u32,
    /// Its log end offset at the end of each bin. -1 where it was not observed.
    pub log_end: Vec<i64>,
    /// Its high watermark at the end of each bin. -1 where it was not observed, as for a follower on Kafka.
    pub high_watermark: Vec<i64>,
}

/// The start of a replica as leader.
#[derive(Clone, Debug, PartialEq)]
pub struct LeaderStart {
    /// The time in simulated seconds.
    pub time_s: f64,
    /// The partition.
    pub partition: String,
    /// The id of the broker.
    pub broker: u32,
    /// The leader epoch.
    pub epoch: i32,
}

/// A leader epoch that a replica learns of.
#[derive(Clone, Debug, PartialEq)]
pub struct EpochChange {
    /// The time in simulated seconds.
    pub time_s: f64,
    /// The partition.
    pub partition: String,
    /// The id of the broker.
    pub broker: u32,
    /// The epoch.
    pub epoch: i32,
    /// Whether the replica leads in this epoch.
    pub leads: bool,
}

/// A change of the size of a partition's ISR, as its leader knows it.
#[derive(Clone, Debug, PartialEq)]
pub struct IsrChange {
    /// The time in simulated seconds.
    pub time_s: f64,
    /// The partition.
    pub partition: String,
    /// The new number of replicas in the ISR.
    pub size: u32,
}

/// A truncation of a log.
#[derive(Clone, Debug, PartialEq)]
pub struct Truncation {
    /// The time in simulated seconds.
    pub time_s: f64,
    /// The partition.
    pub partition: String,
    /// The id of the broker.
    pub broker: u32,
    /// Its log end offset before.
    pub from: i64,
    /// Its log end offset after.
    pub to: i64,
}

/// The replicas of a run over time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Replicas {
    /// The partitions, by topic and number. Internal topics come last, because charts show only the first few.
    pub partitions: Vec<String>,
    /// Every replica, by partition and broker.
    pub all: Vec<Replica>,
    /// The log end offset of each partition's leader at the end of each bin.
    pub leader_end: BTreeMap<String, Vec<i64>>,
    /// Every start of a leader, in the order of time. Times before zero belong to the warm-up.
    pub leader_starts: Vec<LeaderStart>,
    /// Every leader epoch that a replica learned of.
    pub epochs: Vec<EpochChange>,
    /// Every change of an ISR's size.
    pub isr: Vec<IsrChange>,
    /// Every truncation of a log.
    pub truncations: Vec<Truncation>,
}

/// A replica in one row of the file. An epoch or offset of -1 was not observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReplicaState {
    pub(crate) leader: bool,
    pub(crate) epoch: i32,
    pub(crate) log_end: i64,
    pub(crate) high_watermark: i64,
    pub(crate) isr_size: Option<u32>,
}

impl ReplicaState {
    const UNKNOWN: ReplicaState =
        ReplicaState { leader: false, epoch: -1, log_end: -1, high_watermark: -1, isr_size: None };
}

/// The newest leader of a partition.
#[derive(Clone, Copy)]
struct Leader {
    broker: u32,
    epoch: i32,
    isr: u32,
}

/// The state of reading the file.
struct Reading {
    bins: Bins,
    /// The number of bins sampled so far.
    sampled: usize,
    replicas: SortedMap<(String, u32), (ReplicaState, Replica)>,
    leaders: SortedMap<String, Leader>,
    out: Replicas,
}

impl Replicas {
    /// Reads the file. The result is empty if the file does not exist.
    ///
    /// # Errors
    /// If it cannot be read, or a row is not the state of a replica.
    pub fn read(path: &Path, bins: Bins) -> Result<Replicas, ReportError> {
        let mut reading = Reading {
            bins,
            sampled: 0,
            replicas: SortedMap::new(),
            leaders: SortedMap::new(),
            out: Replicas::default(),
        };
        read_rows(path, |time_s, partition, broker, state| reading.take(time_s, partition, broker, state))?;
        Ok(reading.finish())
    }
}

/// Passes on the time, the partition, the broker and the state of each row. A file that does not exist has none.
pub(crate) fn read_rows(path: &Path, mut take: impl FnMut(f64, &str, u32, ReplicaState)) -> Result<(), ReportError> {
    if has_only_observed_watermarks(path)? {
        return read_until(path, |time_s, partition, broker, state| {
            take(time_s, partition, broker, state);
            false
        });
    }
    let mut watermarks: SortedMap<(String, u32), LegacyWatermark> = SortedMap::new();
    read_until(path, |time_s, partition, broker, state| {
        let watermark = watermarks.entry((partition.to_owned(), broker)).or_default();
        let high_watermark = watermark.observed(state);
        take(time_s, partition, broker, ReplicaState { high_watermark, ..state });
        false
    })
}

/// Whether every high watermark in the file was observed.
///
/// Earlier releases had no empty cells. For Kafka they gave a follower the high watermark 0, or its last one as leader. An empty
/// cell, or a follower whose high watermark changes, shows that the file is not of that kind.
fn has_only_observed_watermarks(path: &Path) -> Result<bool, ReportError> {
    let mut last_watermarks = SortedMap::new();
    let mut is_proven = false;
    read_until(path, |_, partition, broker, state| {
        let previous = last_watermarks.insert((partition.to_owned(), broker), state.high_watermark).unwrap_or(0);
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
fn read_until(path: &Path, mut take: impl FnMut(f64, &str, u32, ReplicaState) -> bool) -> Result<(), ReportError> {
    if !crate::files::stored::exists(path) {
        return Ok(());
    }
    let mut reader = csv::Reader::from_reader(crate::files::stored::open(path).map_err(ReportError::io(path))?);
    let (mut row, mut partition) = (csv::ByteRecord::new(), String::new());
    while reader.read_byte_record(&mut row).map_err(|error| ReportError::csv(path, error))? {
        let Some((time_s, broker, state)) = parse(&row, &mut partition) else {
            let line = row.position().map_or(0, csv::Position::line);
            return Err(ReportError::Corrupt { path: path.to_owned(), why: format!("line {line}: not a replica") });
        };
        if take(time_s, &partition, broker, state) {
            break;
        }
    }
    Ok(())
}

/// The time, the broker and the state of a row of `series.csv`, or `None` if the row is malformed. The name of its partition
/// goes into the buffer `partition`, which saves an allocation for each row.
fn parse(row: &csv::ByteRecord, partition: &mut String) -> Option<(f64, u32, ReplicaState)> {
    let field = |column: usize| from_cell(row.get(column).unwrap_or_default());
    // An empty cell means that the value was not observed.
    let observed = |column: usize| if row.get(column)?.is_empty() { Some(-1) } else { number::<i64>(field(column)) };
    let time_s = number(field(0))?;
    let topic = std::str::from_utf8(field(1)).ok()?;
    let partition_index = number::<u32>(field(2))?;
    let broker = number(field(3))?;
    let state = ReplicaState {
        leader: field(4) == b"true",
        epoch: observed(5)?.try_into().ok()?,
        log_end: observed(6)?,
        high_watermark: observed(7)?,
        isr_size: number(field(8)),
    };
    partition.clear();
    write!(partition, "{topic}/{partition_index}").ok()?;
    Some((time_s, broker, state))
}

impl Reading {
    /// Handles a row: ends the bins before its time, and records how the replica differs from its previous row.
    fn take(&mut self, time_s: f64, partition: &str, broker: u32, now: ReplicaState) {
        while self.sampled + 1 < self.bins.count && time_s >= self.bins.start_s(self.sampled + 1) {
            self.sample();
        }
        let was = self.replace_state(partition, broker, now);
        let partition = partition.to_owned();
        let is_truncated = now.log_end >= 0 && now.log_end < was.log_end;
        if is_truncated {
            let (from, to) = (was.log_end, now.log_end);
            self.out.truncations.push(Truncation { time_s, partition: partition.clone(), broker, from, to });
        }
        let epoch = now.epoch;
        let has_new_role_or_epoch = was.leader != now.leader || was.epoch != epoch;
        if has_new_role_or_epoch && epoch >= 0 {
            let leads = now.leader;
            self.out.epochs.push(EpochChange { time_s, partition: partition.clone(), broker, epoch, leads });
        }
        if has_new_role_or_epoch && now.leader {
            self.out.leader_starts.push(LeaderStart { time_s, partition: partition.clone(), broker, epoch });
        }
        if now.leader {
            self.lead(time_s, partition, Leader { broker, epoch, isr: now.isr_size.unwrap_or(0) });
        }
    }

    /// Stores the state of a replica, and returns its previous one. That is all unknown for a new replica.
    fn replace_state(&mut self, partition: &str, broker: u32, now: ReplicaState) -> ReplicaState {
        let past_bins = self.sampled;
        let (stored, _) = self.replicas.entry((partition.to_owned(), broker)).or_insert_with(|| {
            let unobserved = vec![-1; past_bins];
            let partition = partition.to_owned();
            let replica = Replica { partition, broker, log_end: unobserved.clone(), high_watermark: unobserved };
            (ReplicaState::UNKNOWN, replica)
        });
        let was = std::mem::replace(stored, now);
        // A leader that restarts and goes on in the same epoch was not elected again, so a log without an epoch keeps its role.
        if now.epoch < 0 && now.log_end >= 0 {
            stored.leader = was.leader;
            stored.epoch = was.epoch;
        }
        was
    }

    /// Handles the row of a leader. Only the newest epoch counts: an old leader may not know its successor yet.
    fn lead(&mut self, time_s: f64, partition: String, leader: Leader) {
        let known = self.leaders.get(&partition);
        if known.is_some_and(|known| known.epoch > leader.epoch) {
            return;
        }
        if leader.isr > 0 && known.is_none_or(|known| known.isr != leader.isr) {
            self.out.isr.push(IsrChange { time_s, partition: partition.clone(), size: leader.isr });
        }
        self.leaders.insert(partition, leader);
    }

    /// Ends a bin: keeps the current offsets as its sample.
    fn sample(&mut self) {
        for (now, replica) in self.replicas.values_mut() {
            replica.log_end.push(now.log_end);
            replica.high_watermark.push(now.high_watermark);
        }
        for (partition, leader) in &self.leaders {
            let end = self.replicas.get(&(partition.clone(), leader.broker)).map_or(0, |(now, _)| now.log_end.max(0));
            let ends = self.out.leader_end.entry(partition.clone()).or_default();
            ends.resize(self.sampled, 0);
            ends.push(end);
        }
        self.sampled += 1;
    }

    fn finish(mut self) -> Replicas {
        while self.sampled < self.bins.count {
            self.sample();
        }
        let mut out = self.out;
        out.all = self.replicas.into_values().map(|(_, replica)| replica).collect();
        out.all.stable_sort_by_key(|replica| (partition_order(&replica.partition), replica.broker));
        out.partitions = out.all.iter().map(|replica| replica.partition.clone()).collect();
        out.partitions.dedup();
        out.partitions
            .stable_sort_by_key(|partition| partition.starts_with("__") || partition.starts_with("_schemas/"));
        out
    }
}
