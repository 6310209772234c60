//! Turns the bytes that programs have sent and received into calls with their results.

use std::ops::Range;
use std::os::unix::process::ExitStatusExt;
use std::rc::Rc;

use tribunal_contract::{SortedMap, StableSort};
use tribunal_hosts::HostEvents;
use tribunal_process::{Act, Activity, FileCall, Transfer};
use tribunal_protocol::ErrorCode;

use super::identity::Forms;
use super::kafka::{BrokerConnection, Lookups};
use super::servers::{ServerConnection, settle_prepared};

/// Every fault at a call stops its process for a moment. A stop of fewer seconds is no pause.
const SHORTEST_PAUSE: f64 = 0.01;

/// A topic and one of its partitions.
pub(super) type Partition = (String, i32);

/// One start of an app or a command, with the processes that it has started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tree(usize);

#[derive(Clone, Debug, Default)]
pub(super) struct Call {
    /// Seconds since the workload's zero.
    pub(super) at: f64,
    pub(super) ended: f64,
    /// Such as `billing/0`. Each of its starts has another tree.
    pub(super) process: Rc<str>,
    pub(super) tree: Tree,
    /// The number of its first system call, and the thread of that.
    pub(super) origin: (u64, i32),
    pub(super) connection: Option<u64>,
    /// The server or the file. It is empty for an event of the process.
    pub(super) peer: String,
    pub(super) kind: Kind,
    /// Its data, in which identities are looked for.
    pub(super) sent: Vec<u8>,
    pub(super) received: Vec<u8>,
    /// For each record of a Produce or a Fetch: its offset, and its end in the data. A send has them once it is acknowledged.
    pub(super) offsets: Vec<(i64, usize)>,
    pub(super) outcome: Outcome,
    /// Whether it fails in the same way without faults, or is as slow.
    pub(super) is_usual: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum Kind {
    Commit {
        partition: Partition,
        offset: i64,
        in_transaction: bool,
    },
    #[default]
    Connect,
    /// The records below an offset are deleted. Without one, the whole topic is.
    Delete {
        topic: String,
        below: Option<(i32, i64)>,
    },
    /// ListOffsets has returned the log end, for a seek or to measure the lag.
    EndLookup {
        partition: Partition,
        offset: i64,
    },
    EndTransaction {
        commits: bool,
    },
    /// `waited_s` is the age of the oldest record.
    Fetch {
        partition: Partition,
        offsets: Range<i64>,
        waited_s: i64,
    },
    LeaveGroup,
    /// A Fetch response has a higher log start offset than the last.
    LogStart {
        partition: Partition,
        offset: i64,
    },
    /// Another request to a broker, which counts only if it fails.
    OfBroker(String),
    Produce {
        partition: Partition,
        acks: i16,
        in_transaction: bool,
    },
    /// A Fetch from this offset has got OFFSET_OUT_OF_RANGE.
    OutOfRange {
        partition: Partition,
        offset: i64,
    },
    /// A consumer fetches from an offset at which its last fetch has not ended.
    Seek {
        partition: Partition,
        offset: i64,
        /// The end of the log that the process has looked up for it.
        reset: Option<Reset>,
        /// The offset of the last fetch on the same connection.
        last: Option<i64>,
    },
    Request(Request),
    Read,
    Remove,
    Rename(String),
    Sync,
    Truncate,
    Write {
        in_place: bool,
    },
    /// The process ends, with the words for that.
    End(String),
    Pause,
    Terminated,
    /// A power loss takes back writes to the file.
    LostWrites,
    Log {
        text: String,
        code: Option<String>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Reset {
    ToEnd,
    ToStart,
}

/// A statement for a database, or a request to another app.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Request {
    pub(super) name: String,
    pub(super) purpose: Purpose,
    /// The first argument of a Redis command.
    pub(super) key: Option<Vec<u8>>,
    /// Its number within its connection.
    pub(super) number: u32,
    /// Whether it changes something for good by itself.
    pub(super) is_lasting: bool,
    /// The number of its transaction within its connection.
    pub(super) transaction: Option<u32>,
    /// The number of rows that it has changed, if its reply says that.
    pub(super) rows: Option<u64>,
    pub(super) fate: Fate,
    /// The number of the request that has committed it, undone it, or kept it from running.
    pub(super) decided_by: Option<u32>,
    /// The name of the transaction that it prepares, or of the prepared one that it ends.
    pub(super) prepared: Option<Vec<u8>>,
    /// The connection and the number of the request that has prepared the transaction which this one ends.
    pub(super) ends: Option<(Option<u64>, u32)>,
    /// Whether it names any of the followed records. That is looked up only for a refusal and a DELETE.
    pub(super) names_record: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum Purpose {
    Begin,
    Change,
    Commit,
    /// It reads, or changes only its session.
    #[default]
    Other,
    /// These three have the name of their savepoint.
    Release(String),
    RollbackTo(String),
    Savepoint(String),
    Rollback,
}

/// What has become of the changes of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fate {
    Refused,
    RolledBack,
    Stored,
    /// Its transaction was still open when its connection or the run ended.
    Uncommitted,
    /// No reply says whether it was committed.
    #[default]
    Unknown,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum Outcome {
    /// With the result in words, which may be empty.
    Done(String),
    Failed(String),
    Refused(ErrorCode),
    /// The process has read no reply.
    #[default]
    Open,
}

impl Call {
    pub(super) fn app(&self) -> &str {
        self.process.split('/').next().unwrap_or_default()
    }

    pub(super) fn is_done(&self) -> bool {
        matches!(self.outcome, Outcome::Done(_))
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(self.outcome, Outcome::Failed(_) | Outcome::Refused(_))
    }

    /// Whether a server has answered it with an error, so that its connection still works.
    pub(super) fn is_refused(&self) -> bool {
        self.has_failed() && !self.received.is_empty()
    }

    pub(super) fn request(&self) -> Option<&Request> {
        if let Kind::Request(request) = &self.kind { Some(request) } else { None }
    }

    /// Whether it stores something, or passes it on.
    pub(super) fn is_effect(&self) -> bool {
        matches!(self.kind, Kind::Produce { .. } | Kind::Request(Request { is_lasting: true, .. }) | Kind::Write { .. })
    }

    /// Whether it has stored something, or may have, unless that was in a Kafka transaction.
    pub(super) fn may_be_stored(&self) -> bool {
        match &self.kind {
            Kind::Request(request) => request.may_be_stored(),
            Kind::Produce { .. } => true,
            Kind::Write { .. } => self.is_done(),
            _ => false,
        }
    }

    /// Whether its reply has taken long enough for a path to say so.
    pub(super) fn is_slow(&self) -> bool {
        self.ended - self.at >= 1.0 && self.kind != Kind::Pause
    }

    /// The offset of a record among those that it has sent or fetched.
    pub(super) fn offset_of(&self, forms: &Forms) -> Option<i64> {
        let (data, mut start) = (if self.sent.is_empty() { &self.received } else { &self.sent }, 0);
        let found = self.offsets.iter().find(|(_, end)| forms.are_in(&data[std::mem::replace(&mut start, *end)..*end]));
        found.map(|(offset, _)| *offset)
    }

    /// Something that happens to the same process at another time.
    pub(super) fn event(&self, at: f64, kind: Kind) -> Call {
        let (process, outcome) = (self.process.clone(), Outcome::Done(String::new()));
        Call { at, ended: at, process, tree: self.tree, kind, outcome, ..Call::default() }
    }
}

impl Request {
    /// Its table, path or prefix of keys.
    pub(super) fn subject(&self) -> Option<&str> {
        self.name.rsplit_once(' ').map(|(_, last)| last)
    }

    pub(super) fn verb(&self) -> &str {
        self.name.split(' ').next().unwrap_or_default()
    }

    /// Whether it is an SQL statement whose reply says how many rows it has changed.
    pub(super) fn counts_rows(&self) -> bool {
        self.name.contains(' ') && ["DELETE", "INSERT", "LOAD", "REPLACE", "UPDATE"].contains(&self.verb())
    }

    pub(super) fn may_be_stored(&self) -> bool {
        self.purpose == Purpose::Change && self.rows != Some(0) && matches!(self.fate, Fate::Stored | Fate::Unknown)
    }
}

/// Why no reply can come any more, if that is what this transfer shows.
pub(super) fn break_of(transfer: &Transfer) -> Option<String> {
    match transfer {
        Transfer::Closed => Some("it gives up without a reply".to_owned()),
        Transfer::Failed(error) => Some(error_text(*error)),
        Transfer::Received(bytes) if bytes.is_empty() => Some("the peer closes the connection".to_owned()),
        _ => None,
    }
}

fn error_text(error: i32) -> String {
    std::io::Error::from_raw_os_error(error).to_string().split(" (").next().unwrap_or_default().to_lowercase()
}

pub(super) fn file_name(path: &str) -> String {
    format!("file {}", path.rsplit('/').next().unwrap_or(path))
}

/// The calls up to a time, in the order of their beginnings.
pub(super) fn decode(activities: Vec<Activity>, events: &HostEvents, until: f64) -> Vec<Call> {
    let (mut calls, mut lookups) = (Vec::new(), Lookups::default());
    let (mut brokers, mut servers) = (SortedMap::<_, BrokerConnection>::new(), SortedMap::<_, ServerConnection>::new());
    let (mut pauses, mut trees) = (SortedMap::new(), SortedMap::new());
    for one in activities.into_iter().filter(|one| events.seconds(one.at) < until) {
        let (at, next) = (events.seconds(one.at), Tree(trees.len()));
        let (process, origin) = (one.command.trim_start_matches("app ").into(), (one.call, one.thread));
        let (tree, outcome) = (*trees.entry(one.tree).or_insert(next), Outcome::Done(String::new()));
        let call = Call { at, ended: at, process, tree, origin, outcome, ..Call::default() };
        match one.what {
            Act::Connection(link, transfer) => {
                let peer = if link.is_to_broker { "Kafka" } else { &link.host }.to_owned();
                let call = Call { peer, connection: Some(link.id), outcome: Outcome::Open, ..call };
                match link.is_to_broker {
                    true => brokers.entry(link.id).or_default().take(
                        transfer,
                        (call, one.clock_ms),
                        &mut lookups,
                        &mut calls,
                    ),
                    false => servers.entry(link.id).or_default().take(transfer, call, &mut calls),
                }
            }
            Act::File(path, what) => calls.push(of_file(what, Call { peer: file_name(&path), ..call })),
            Act::Exited(status) => {
                let text = match status.signal() {
                    None => format!("exits with code {}", status.code().unwrap_or_default()),
                    Some(9) => "is killed".to_owned(),
                    Some(signal) => format!("ends by signal {signal}"),
                };
                calls.push(call.event(at, Kind::End(text)));
            }
            Act::Paused(true) => _ = pauses.insert(one.tree, at),
            Act::Paused(false) => {
                let began = pauses.remove(&one.tree).filter(|began| at - began >= SHORTEST_PAUSE);
                calls.extend(began.map(|began| Call { ended: at, ..call.event(began, Kind::Pause) }));
            }
            Act::Terminated => calls.push(call.event(at, Kind::Terminated)),
        }
    }
    servers.values_mut().for_each(|connection| connection.finish(&mut calls));
    settle_prepared(&mut calls);
    calls.retain(|call| !matches!(call.kind, Kind::OfBroker(_)) || call.has_failed());
    calls.stable_sort_by(|a, b| a.at.total_cmp(&b.at));
    calls
}

fn of_file(what: FileCall, call: Call) -> Call {
    match what {
        FileCall::Failed(error) => {
            Call { kind: Kind::Write { in_place: false }, outcome: Outcome::Failed(error_text(error)), ..call }
        }
        FileCall::Read(received) => Call { kind: Kind::Read, received, ..call },
        FileCall::Removed => Call { kind: Kind::Remove, ..call },
        FileCall::RenamedTo(path) => Call { kind: Kind::Rename(file_name(&path)), ..call },
        FileCall::Synced => Call { kind: Kind::Sync, ..call },
        FileCall::Truncated => Call { kind: Kind::Truncate, ..call },
        FileCall::Written { bytes: sent, in_place } => Call { kind: Kind::Write { in_place }, sent, ..call },
    }
}
