//! What brokers did in a run, in words and on the clock of its findings.

use std::fmt;

use serde::Serialize;
use tribunal_common::{ObsKind, timers};
use tribunal_contract::{ConnId, NodeId, SortedMap, SortedSet, StableSort, Time};
use tribunal_reports::words::{list, spell_brokers};
use tribunal_reports::{ObservationRecord, ReportError, RunFolder, RunRecord, Step};
use tribunal_sim::trace::{Trace, TraceEvent, TraceKind};
use tribunal_sim::{Fault, stable_hash};

use super::records::seconds;

/// A broker whose log is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoggedBroker {
    /// Its node id.
    pub id: u32,
    /// Whether its messages, connections, timers and syncs are wanted too.
    pub is_traced: bool,
}

impl LoggedBroker {
    /// The broker with this node id.
    pub fn new(id: u32, is_traced: bool) -> LoggedBroker {
        LoggedBroker { id, is_traced }
    }
}

/// What has written a run's folder, which decides what its trace can say about a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogSource {
    /// A counterexample of the checker. The commands in its trace are the checker's own.
    Counterexample,
    /// Brokers in child processes. The trace has the messages of their stand-ins.
    Processes,
    /// A recording, which cannot tell a crash from another end of a process.
    Recording,
    /// Simulated brokers.
    Simulator,
}

/// A line of a broker's log.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "type", rename = "log")]
pub struct LogLine {
    /// Seconds since the workload's start; negative in the warm-up.
    pub time_s: f64,
    /// The broker's name in findings, such as `broker 2`.
    pub broker: String,
    /// The number of its event in the trace. `None` if it has none, or if its broker is not traced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event: Option<u64>,
    /// The partition that it concerns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<String>,
    /// What happened, as a predicate to the broker's name.
    pub text: String,
}

impl LogLine {
    /// A line without an event or a partition.
    pub fn new(time_s: f64, broker: String, text: String) -> LogLine {
        LogLine { time_s, broker, event: None, partition: None, text }
    }
}

impl fmt::Display for LogLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>9.3} s  {}  ", Step::cut_time(self.time_s), self.broker)?;
        self.partition.iter().try_for_each(|partition| write!(f, "{partition}: "))?;
        f.write_str(&self.text)?;
        self.event.iter().try_for_each(|event| write!(f, "  (event {event})"))
    }
}

/// The log of these brokers in a run's folder, by time.
///
/// # Errors
/// If a file of the folder cannot be read.
pub fn broker_log(
    folder: &RunFolder,
    brokers: &[LoggedBroker],
    source: LogSource,
) -> Result<Vec<LogLine>, ReportError> {
    let (run, trace) = (folder.read_run()?, folder.read_trace()?);
    let mut log = Log::new(&run, brokers, source);
    // A fault comes before its effects at the same time.
    for fault in folder.read_faults()? {
        let settings = fault.text.lines().find(|line| line.starts_with(&format!("{} =", fault.kind)));
        let hit = run.nodes.iter().filter(|node| log.is_wanted(NodeId(node.id)) && fault.nodes.contains(&node.name));
        for broker in Vec::from_iter(hit.map(|node| log.name(NodeId(node.id)))) {
            let (number, settings) = (fault.fault + 1, settings.unwrap_or(&fault.kind));
            let end = fault.ended_s.map(|at| (at, format!("fault {number} ({}) ends", fault.kind)));
            let both = [(fault.began_s, format!("fault {number} begins: {settings}"))].into_iter().chain(end);
            log.lines.extend(both.map(|(at, text)| LogLine::new(at, broker.clone(), text)));
        }
    }
    let mut observations = folder.read_observations()?.into_iter().peekable();
    for moment in trace.events.chunk_by(|a, b| a.at == b.at) {
        log.add_links(moment, &trace);
        for event in moment.iter().filter(|event| brokers.iter().any(|own| own.id == event.node.0)) {
            if let TraceKind::Observed { .. } = event.kind {
                while observations.next_if(|record| record.event < event.seq).is_some() {}
                observations
                    .next_if(|record| record.event == event.seq)
                    .into_iter()
                    .for_each(|own| log.observe(event, own));
            } else if let Some(text) = log.life(event, &trace) {
                log.add(event, None, text);
            } else if let Some(text) = log.traffic(event, &trace).filter(|_| source != LogSource::Processes) {
                log.add(event, None, text);
            }
        }
    }
    log.lines.stable_sort_by(|a, b| a.time_s.total_cmp(&b.time_s));
    Ok(log.lines)
}

struct Log<'r> {
    run: &'r RunRecord,
    brokers: &'r [LoggedBroker],
    source: LogSource,
    lines: Vec<LogLine>,
    /// The trace has only the digest of a fault. These are the directed links of the wanted brokers, by the digests that cut and heal them.
    links: SortedMap<u64, ((NodeId, NodeId), bool)>,
    cut: SortedSet<(NodeId, NodeId)>,
    paused: SortedSet<NodeId>,
    /// The place in `lines` of the last opening of a log, and where that log ended before.
    opened: Option<(usize, i64)>,
    /// The log end offset of each replica.
    ends: SortedMap<(NodeId, Option<String>), i64>,
    metadata: SortedMap<NodeId, Learned>,
}

/// What a broker has read in the metadata log. It reads all that again after a start.
#[derive(Default)]
struct Learned {
    /// The partition and the text of each change.
    changes: Vec<(Option<String>, String)>,
    /// The number of them that its present process has read.
    read: usize,
}

/// The observations of records in the metadata log.
const OF_METADATA: [ObsKind; 11] = [
    ObsKind::BrokerFenced,
    ObsKind::BrokerRegistered,
    ObsKind::BrokerUnfenced,
    ObsKind::BrokerUnregistered,
    ObsKind::ControlledShutdown,
    ObsKind::PartitionCommitted,
    ObsKind::ReassignmentCancelled,
    ObsKind::ReassignmentCompleted,
    ObsKind::ReassignmentStarted,
    ObsKind::TopicRemoved,
    ObsKind::UncleanLeaderElected,
];

impl<'r> Log<'r> {
    fn new(run: &'r RunRecord, brokers: &'r [LoggedBroker], source: LogSource) -> Log<'r> {
        let pairs = brokers.iter().flat_map(|own| run.nodes.iter().map(|other| (NodeId(own.id), NodeId(other.id))));
        let links = pairs.flat_map(|(a, b)| [(a, b), (b, a)]).flat_map(|(from, to)| {
            [(Fault::Partition { from, to, both: false }, true), (Fault::Heal { from, to, both: false }, false)]
                .map(|(fault, is_cut)| (stable_hash(&fault), ((from, to), is_cut)))
        });
        let (lines, cut, paused, opened, ends, metadata) = Default::default();
        Log { run, brokers, source, metadata, lines, links: links.collect(), cut, paused, opened, ends }
    }

    fn is_wanted(&self, node: NodeId) -> bool {
        self.brokers.iter().any(|own| own.id == node.0)
    }

    fn is_traced(&self, node: NodeId) -> bool {
        self.brokers.iter().any(|own| own.id == node.0 && own.is_traced)
    }

    fn name(&self, node: NodeId) -> String {
        let known = self.run.nodes.iter().find(|known| known.id == node.0);
        known.map_or_else(|| format!("node {}", node.0), |known| spell_brokers(&known.name, &[]))
    }

    fn add(&mut self, event: &TraceEvent, partition: Option<String>, text: String) {
        let line = LogLine::new(seconds(event.at, Time(self.run.zero_ns)), self.name(event.node), text);
        let event = (self.is_traced(event.node) && event.kind.is_event()).then_some(event.seq);
        self.lines.push(LogLine { event, partition, ..line });
    }

    fn observe(&mut self, event: &TraceEvent, record: ObservationRecord) {
        let topics = Vec::from_iter(self.run.topics.iter().map(|topic| topic.name.as_str()));
        let (mut text, is) = (spell_brokers(&record.text, &topics), |kind: ObsKind| record.observation == kind.name());
        if self.source != LogSource::Processes && OF_METADATA.into_iter().any(is) {
            let (learned, change) =
                (self.metadata.entry(event.node).or_default(), (record.partition.clone(), text.clone()));
            if learned.changes.get(learned.read) == Some(&change) {
                learned.read += 1;
                if learned.read == 1 {
                    self.add(event, None, "reads its metadata log again".to_owned());
                }
                return;
            }
            learned.changes.truncate(learned.read);
            learned.changes.push(change);
            learned.read += 1;
        }
        let (time_s, broker) = (seconds(event.at, Time(self.run.zero_ns)), self.name(event.node));
        let is_of_same_step =
            |line: &&mut LogLine| (line.time_s, &line.broker, &line.partition) == (time_s, &broker, &record.partition);
        let end = record
            .offset
            .filter(|_| [ObsKind::Appended, ObsKind::LogOpened, ObsKind::LogTruncated].into_iter().any(is));
        let before = end.and_then(|end| self.ends.insert((event.node, record.partition.clone()), end));
        // A broker reports the batches that it finds at its start as appended.
        if let Some(((place, before), end)) = self.opened.filter(|_| is(ObsKind::Appended)).zip(end)
            && let Some(line) = self.lines.get_mut(place).filter(is_of_same_step)
        {
            line.text = opening(end, before);
            return;
        }
        match (end, record.epoch) {
            (Some(end), _) if is(ObsKind::LogOpened) => {
                let before = before.unwrap_or(0);
                (self.opened, text) = (Some((self.lines.len(), before)), opening(end, before));
            }
            (_, Some(epoch)) if is(ObsKind::LeaderElected) => text += &format!(", in epoch {epoch}"),
            _ => {}
        }
        match self.lines.last_mut().filter(is_of_same_step) {
            // A truncation is reported again with its reason.
            Some(last) if is(ObsKind::FollowerTruncated) && text.starts_with(&last.text) => last.text = text,
            _ => self.add(event, record.partition.clone(), text),
        }
    }

    /// Adds a line for all links of a broker that are cut in one moment, and one for those that heal.
    fn add_links(&mut self, moment: &[TraceEvent], trace: &Trace) {
        let mut changed: SortedMap<(NodeId, bool), SortedMap<NodeId, u32>> = SortedMap::new();
        for event in moment {
            let TraceKind::Fault { label, digest } = event.kind else { continue };
            let heals_all = self.cut.iter().filter(|_| label_of(trace, label) == Fault::HealAll.label());
            let links = heals_all.map(|link| (*link, false)).chain(self.links.get(&digest).copied());
            for (link @ (from, to), is_cut) in Vec::from_iter(links) {
                let has_changed = if is_cut { self.cut.insert(link) } else { self.cut.remove(&link) };
                if has_changed {
                    for (own, peer) in [(from, to), (to, from)].into_iter().filter(|(own, _)| self.is_wanted(*own)) {
                        *changed.entry((own, is_cut)).or_default().entry(peer).or_default() += 1;
                    }
                }
            }
        }
        for ((own, is_cut), directions) in changed {
            let peers = list(directions.keys().map(|peer| self.name(*peer)));
            let text = match is_cut {
                true if directions.values().all(|count| *count == 1) => {
                    format!("is cut off from {peers}, in one direction")
                }
                true => format!("is cut off from {peers}"),
                false => format!("is no longer cut off from {peers}"),
            };
            self.lines.push(LogLine::new(seconds(moment[0].at, Time(self.run.zero_ns)), self.name(own), text));
        }
    }

    /// A start, a stop or a pause.
    fn life(&mut self, event: &TraceEvent, trace: &Trace) -> Option<String> {
        let node = event.node;
        let text = match event.kind {
            TraceKind::Crashed if self.source != LogSource::Recording => "crashes",
            TraceKind::Fault { label, .. } => match label_of(trace, label) {
                label if label == Fault::Pause { node }.label() && self.paused.insert(node) => "pauses",
                label if label == Fault::Resume { node }.label() && self.paused.remove(&node) => "resumes",
                _ => return None,
            },
            TraceKind::Crashed | TraceKind::Halted => "stops",
            TraceKind::PowerLost => "loses power",
            TraceKind::Started { incarnation } => {
                self.paused.remove(&node);
                self.metadata.entry(node).or_default().read = 0;
                if incarnation == 0 { "starts" } else { "starts again" }
            }
            _ => return None,
        };
        Some(text.to_owned())
    }

    /// A command, and for a traced broker also a message, a connection, a timer or a sync.
    fn traffic(&self, event: &TraceEvent, trace: &Trace) -> Option<String> {
        let peer = |conn: ConnId| self.name(if conn.acceptor == event.node { conn.initiator } else { conn.acceptor });
        let message = |label, is_request| {
            format!("{} {}", label_of(trace, label), if is_request { "request" } else { "response" })
        };
        Some(match event.kind {
            TraceKind::Input if self.source != LogSource::Counterexample => "is asked to shut down".to_owned(),
            _ if !self.is_traced(event.node) => return None,
            TraceKind::Delivered { conn, label, .. } => {
                format!("receives {} from {}", message(label, conn.acceptor == event.node), peer(conn))
            }
            TraceKind::Down { conn } => format!("loses a connection with {}", peer(conn)),
            TraceKind::Refused { peer, .. } => format!("cannot connect to {}", self.name(peer)),
            TraceKind::Sent { conn, label, .. } => {
                format!("sends {} to {}", message(label, conn.initiator == event.node), peer(conn))
            }
            TraceKind::SyncAsked { .. } => "begins a sync".to_owned(),
            TraceKind::Synced { ok: true, .. } => "completes a sync".to_owned(),
            TraceKind::Synced { .. } => "fails to sync".to_owned(),
            TraceKind::Timer { id } => format!("its {} timer fires", timer_name(id.class)),
            TraceKind::Up { conn, inbound: true } => format!("accepts a connection from {}", peer(conn)),
            TraceKind::Up { conn, .. } => format!("connects to {}", peer(conn)),
            _ => return None,
        })
    }
}

fn opening(end: i64, before: i64) -> String {
    let lost = (end < before).then(|| {
        format!(
            "; it was {before} before, so {} gone",
            match before - end {
                1 => "1 offset is".to_owned(),
                lost => format!("{lost} offsets are"),
            }
        )
    });
    format!("opens its log, with log end offset {end}{}", lost.unwrap_or_default())
}

fn label_of(trace: &Trace, label: u16) -> &str {
    trace.labels.get(usize::from(label)).map_or("unknown", String::as_str)
}

/// The name of a broker's timer class, such as `replica lag`.
fn timer_name(class: u8) -> String {
    macro_rules! name_among {
        ($($name:ident)*) => {
            match class {
                $(timers::$name => stringify!($name).to_lowercase().replace('_', " "),)*
                other => format!("class {other}"),
            }
        };
    }
    name_among! {
        ALTER_PARTITION CHECKPOINT CLEANER COORDINATOR_LOAD COORDINATOR_WRITE DELETION_PARKED FETCH_PARKED FETCHER_BACKOFF
        FETCHER_CALL FOLDER_DELETE FORWARD_CALL GROUP_REBALANCE GROUP_SESSION HEARTBEAT LIFECYCLE_CALL LOG_STARTS OFFSET_EXPIRY
        PRODUCE_PARKED QUORUM_BACKOFF QUORUM_CALL QUORUM_CHECK QUORUM_ELECTION QUORUM_FETCH QUORUM_PARKED REBALANCE REPLICA_LAG
        RETENTION SESSION TRANSACTION_CHECK TRANSACTION_EARLY TRANSACTION_EXPIRY TRANSACTION_LOAD TRANSACTION_MARKERS
        TRANSACTION_TIMEOUT TRANSACTION_WRITE
    }
}
