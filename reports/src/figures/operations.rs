//! The operations of clients, and reading them from `operations.csv` as a stream.

use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_contract::{IndexedMap, SortedSet};

use crate::ReportError;
use crate::files::run::RunRecord;
use crate::text::from_cell;

/// The outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Outcome {
    /// The operation was done.
    Ok,
    /// It is unknown whether the operation was done.
    Info,
    /// The operation was definitely not done.
    Fail,
}

impl Outcome {
    /// All outcomes, in the order of legends.
    pub const ALL: [Outcome; 3] = [Outcome::Ok, Outcome::Info, Outcome::Fail];

    /// Its name in files.
    pub const fn name(self) -> &'static str {
        match self {
            Outcome::Ok => "ok",
            Outcome::Info => "info",
            Outcome::Fail => "fail",
        }
    }
}

/// The kind of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// A producer sends a record.
    Send,
    /// A consumer polls consecutive records of a partition.
    Poll,
    /// A consumer gets its position in a partition.
    Assign,
    /// A record was due, and its producer stopped without sending it.
    Unsent,
    /// The commit of a transaction has taken more than 0.5 s.
    SlowCommit,
}

impl Kind {
    /// All kinds, in the order of legends.
    pub const ALL: [Kind; 5] = [Kind::Send, Kind::Poll, Kind::Assign, Kind::Unsent, Kind::SlowCommit];

    /// Its name in files.
    pub const fn name(self) -> &'static str {
        match self {
            Kind::Send => "send",
            Kind::Poll => "poll",
            Kind::Assign => "assign",
            Kind::Unsent => "unsent",
            Kind::SlowCommit => "slow-commit",
        }
    }
}

/// An operation of a client. Times are simulated seconds, and names are numbers of [`Labels`].
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Operation {
    /// The time at which it began.
    pub invoked_s: f64,
    /// The time at which it was answered, or else the end of the run.
    pub ended_s: f64,
    /// Whether it was answered.
    pub is_answered: bool,
    /// Its first offset. -1 if it is not known.
    pub offset: i64,
    /// The number of its records.
    pub records: u32,
    /// The number of its client.
    pub client: u32,
    /// The number of its topic.
    pub topic: u32,
    /// The number of its partition, if that is known.
    pub partition: Option<u32>,
    /// The number of its error, if it has one.
    pub error: Option<u32>,
    /// Its kind.
    pub kind: Kind,
    /// Its outcome.
    pub outcome: Outcome,
}

impl Operation {
    /// Its time in seconds. It is exact to the nanosecond, so that it compares with a limit as it did in the run.
    pub fn took_s(&self) -> f64 {
        let nanos = ((self.ended_s - self.invoked_s) * 1e9 + 0.5) as u64;
        nanos as f64 / 1e9
    }
}

/// Names, numbered in the order of their first use.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Numbered {
    names: Vec<String>,
    #[serde(skip)]
    numbers: IndexedMap<String, u32>,
}

impl Numbered {
    /// The number of a name, which is added if it is new.
    pub fn number(&mut self, name: &str) -> u32 {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        let number = self.names.len() as u32;
        self.names.push(name.to_owned());
        self.numbers.insert(name.to_owned(), number);
        number
    }

    /// The name with a number. Empty if there is none, as in a damaged file.
    pub fn name(&self, number: u32) -> &str {
        self.names.get(number as usize).map_or("", String::as_str)
    }

    /// All names, by their numbers.
    pub fn names(&self) -> &[String] {
        &self.names
    }
}

/// The names that operations refer to by number.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Labels {
    /// The names of clients.
    pub clients: Numbered,
    /// The names of consumer groups.
    pub groups: Numbered,
    /// The names of topics.
    pub topics: Numbered,
    /// The names of partitions: `orders/0`.
    pub partitions: Numbered,
    /// The names of errors.
    pub errors: Numbered,
}

/// `operations.csv`, open for reading. Its operations are ordered by their ends.
#[derive(Debug)]
pub struct OperationFile<'r> {
    path: &'r Path,
    run: &'r RunRecord,
    /// `None` if the file does not exist.
    reader: Option<csv::Reader<std::fs::File>>,
    row: csv::StringRecord,
    /// The name of the last row's partition. The buffer saves an allocation for each row.
    partition: String,
    /// The names of the clients that are no part of the workload, such as the prober and the auditor.
    helpers: SortedSet<&'r str>,
}

impl<'r> OperationFile<'r> {
    /// Opens the file of a run. One that does not exist has no operations.
    ///
    /// # Errors
    /// If it cannot be opened.
    pub fn open(path: &'r Path, run: &'r RunRecord) -> Result<OperationFile<'r>, ReportError> {
        let reader = path.exists().then(|| csv::Reader::from_path(path)).transpose();
        let reader = reader.map_err(|error| ReportError::csv(path, error))?;
        let helpers = run.nodes.iter().filter(|node| node.role.is_helper()).map(|node| node.name.as_str()).collect();
        Ok(OperationFile { path, run, reader, row: csv::StringRecord::new(), partition: String::new(), helpers })
    }

    /// The next operation of any client. Its new names are added to `labels`.
    ///
    /// # Errors
    /// If the file cannot be read, or a row is not an operation.
    pub fn next_of_any_client(&mut self, labels: &mut Labels) -> Result<Option<Operation>, ReportError> {
        let Some(reader) = &mut self.reader else { return Ok(None) };
        if !reader.read_record(&mut self.row).map_err(|error| ReportError::csv(self.path, error))? {
            return Ok(None);
        }
        self.parse(labels).map(Some).map_err(|mistake| {
            let line = self.row.position().map_or(0, csv::Position::line);
            ReportError::Corrupt { path: self.path.to_owned(), why: format!("line {line}: {mistake}") }
        })
    }

    /// The next operation of a client of the workload. Its new names are added to `labels`.
    ///
    /// # Errors
    /// If the file cannot be read, or a row is not an operation.
    pub fn next_of_workload(&mut self, labels: &mut Labels) -> Result<Option<Operation>, ReportError> {
        while let Some(op) = self.next_of_any_client(labels)? {
            if !self.helpers.contains(labels.clients.name(op.client)) {
                return Ok(Some(op));
            }
        }
        Ok(None)
    }

    /// The operation in the current row.
    fn parse(&mut self, labels: &mut Labels) -> Result<Operation, Mistake> {
        let field = |column: usize| from_cell(self.row.get(column).unwrap_or_default());
        let [client, kind, invoked, completed, _, outcome, topic, partition, offset, records, error] =
            std::array::from_fn(field);
        let time = |text: &str| text.parse::<f64>().map_err(|_| Mistake::Time);
        let is_answered = !completed.is_empty();
        self.partition.clear();
        self.partition.extend([topic, "/", partition]);
        Ok(Operation {
            invoked_s: time(invoked)?,
            ended_s: if is_answered { time(completed)? } else { self.run.end_s },
            is_answered,
            offset: offset.parse().unwrap_or(-1),
            records: records.parse().unwrap_or(1),
            client: labels.clients.number(client),
            topic: labels.topics.number(topic),
            partition: (!partition.is_empty()).then(|| labels.partitions.number(&self.partition)),
            error: (!error.is_empty()).then(|| labels.errors.number(error)),
            kind: Kind::ALL.into_iter().find(|one| one.name() == kind).ok_or_else(|| Mistake::Kind(kind.into()))?,
            outcome: Outcome::ALL
                .into_iter()
                .find(|one| one.name() == outcome)
                .ok_or_else(|| Mistake::Outcome(outcome.into()))?,
        })
    }
}

/// The reason that a row is not an operation.
#[derive(Debug, thiserror::Error)]
enum Mistake {
    #[error("`{0}` is no kind of operation")]
    Kind(String),
    #[error("`{0}` is no outcome")]
    Outcome(String),
    #[error("not a time")]
    Time,
}

/// All sends of a run's workload, in memory.
#[derive(Clone, Debug, Default)]
pub struct Sends {
    /// The sends, ordered by their ends.
    pub all: Vec<Operation>,
    /// The names that they refer to.
    pub labels: Labels,
}

impl Sends {
    /// Reads them from `operations.csv`. The result is empty if the file does not exist.
    ///
    /// # Errors
    /// If it cannot be read, or a row is not an operation.
    pub fn read(path: &Path, run: &RunRecord) -> Result<Sends, ReportError> {
        let mut sends = Sends::default();
        let mut file = OperationFile::open(path, run)?;
        while let Some(op) = file.next_of_workload(&mut sends.labels)? {
            if op.kind == Kind::Send {
                sends.all.push(op);
            }
        }
        Ok(sends)
    }
}

/// Follows the name of a topic in the row of its records that never got a partition.
pub(crate) const NO_PARTITION: &str = ", no partition";

/// The topic in the name of a partition.
pub(crate) fn topic_of(partition: &str) -> &str {
    partition_order(partition).0
}

/// The sort key of a partition's name: by topic, then by number.
pub(crate) fn partition_order(name: &str) -> (&str, u32) {
    if let Some(topic) = name.strip_suffix(NO_PARTITION) {
        return (topic, u32::MAX);
    }
    match name.rsplit_once('/') {
        Some((topic, number)) => (topic, number.parse().unwrap_or(0)),
        None => (name, 0),
    }
}

/// Orders the names of partitions by topic, then by number.
pub(crate) fn by_partition(a: &str, b: &str) -> std::cmp::Ordering {
    partition_order(a).cmp(&partition_order(b))
}

/// Whether a partition belongs to one of Kafka's own topics.
pub(crate) fn is_internal(partition: &str) -> bool {
    partition.starts_with("__")
}
