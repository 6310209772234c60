//! The activity of disks and links and the times processes were down, read from the trace as a stream.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, StableSort, SyncOp};
use tribunal_sim::trace::{TraceEvent, TraceKind};

use crate::figures::bins::{Binned, Bins, Widening};
use crate::figures::excerpts::seconds;
use crate::files::run::RunRecord;

/// The activity of disks and links, and the times processes were down.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Activity {
    /// The syncs of each broker's disk, by bin.
    pub syncs: BTreeMap<String, Binned<SyncBin>>,
    /// The traffic between processes, by bin. Links without traffic are left out.
    pub links: Vec<LinkSeries>,
    /// The times at which processes were down.
    pub down: Vec<Down>,
    /// The number of messages sent.
    pub sent: u64,
    /// The number of messages delivered.
    pub delivered: u64,
}

/// Syncs that ended in one bin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SyncBin {
    /// The number of syncs.
    pub count: u64,
    /// The sum of their durations, in milliseconds.
    pub total_ms: f64,
    /// The longest duration, in milliseconds.
    pub slowest_ms: f64,
    /// The largest number under way at once.
    pub queue: u64,
}

/// The traffic from one process to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkSeries {
    /// The name of the sender.
    pub from: String,
    /// The name of the receiver.
    pub to: String,
    /// The bytes in each bin, frames included.
    pub bytes: Binned<u64>,
    /// The number of messages over the whole run.
    pub messages: u64,
}

/// A time in which a process was down.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Down {
    /// The name of the process.
    pub node: String,
    /// The time at which it went down, in simulated seconds.
    pub from_s: f64,
    /// The time at which it started again, in simulated seconds. `None` if it did not.
    pub until_s: Option<f64>,
    /// Whether its host had no power.
    pub power_lost: bool,
}

impl Activity {
    /// Moves all sums into wider bins.
    pub(crate) fn widen(&mut self, widening: Widening) {
        for syncs in self.syncs.values_mut() {
            syncs.widen(widening, |sum, more| {
                sum.count += more.count;
                sum.total_ms += more.total_ms;
                sum.slowest_ms = sum.slowest_ms.max(more.slowest_ms);
                sum.queue = sum.queue.max(more.queue);
            });
        }
        for link in &mut self.links {
            link.bytes.widen(widening, |sum, more| *sum += more);
        }
    }
}

/// Adds up the events of a trace.
#[derive(Debug)]
pub(crate) struct ActivityMeter {
    zero_ns: u64,
    bins: Bins,
    sent: u64,
    delivered: u64,
    disks: IndexedMap<NodeId, Disk>,
    /// By sender and receiver.
    links: IndexedMap<(NodeId, NodeId), Link>,
    /// The times down that have not ended. They have no names yet.
    down: SortedMap<NodeId, Down>,
    /// The times down that have ended. They have no names yet.
    past_down: Vec<(NodeId, Down)>,
}

#[derive(Debug, Default)]
struct Disk {
    /// The start times of the syncs under way, in the order of requests.
    asked: IndexedMap<SyncOp, VecDeque<f64>>,
    under_way: u64,
    syncs: Binned<SyncBin>,
}

#[derive(Debug, Default)]
struct Link {
    bytes: Binned<u64>,
    messages: u64,
}

impl ActivityMeter {
    /// A meter for a trace on whose clock the workload begins at `zero_ns`.
    pub(crate) fn new(zero_ns: u64, bins: Bins) -> ActivityMeter {
        ActivityMeter {
            zero_ns,
            bins,
            sent: 0,
            delivered: 0,
            disks: IndexedMap::new(),
            links: IndexedMap::new(),
            down: SortedMap::new(),
            past_down: Vec::new(),
        }
    }

    /// Takes the next events of the trace.
    pub(crate) fn add(&mut self, events: &[TraceEvent]) {
        for event in events {
            let node = event.node;
            let time_s = seconds(event, self.zero_ns);
            match event.kind {
                TraceKind::Sent { conn, bytes, .. } => {
                    let receiver = if conn.initiator == node { conn.acceptor } else { conn.initiator };
                    self.send(node, receiver, time_s, bytes);
                }
                TraceKind::Delivered { .. } => self.delivered += 1,
                TraceKind::SyncAsked { op } => self.disks.entry(node).or_default().ask(op, time_s, self.bins),
                TraceKind::Synced { op, .. } => {
                    if let Some(disk) = self.disks.get_mut(&node) {
                        disk.complete(op, time_s, self.bins);
                    }
                }
                TraceKind::Crashed | TraceKind::Halted => self.goes_down(node, time_s, false),
                TraceKind::PowerLost => self.goes_down(node, time_s, true),
                TraceKind::Started { .. } => {
                    if let Some(down) = self.down.remove(&node) {
                        self.past_down.push((node, Down { until_s: Some(time_s), ..down }));
                    }
                }
                _ => {}
            }
        }
    }

    /// Counts a message. One of the warm-up does not count for its link.
    fn send(&mut self, sender: NodeId, receiver: NodeId, time_s: f64, bytes: u32) {
        self.sent += 1;
        if time_s >= 0.0 {
            let link = self.links.entry((sender, receiver)).or_default();
            *link.bytes.entry(self.bins.of_time(time_s)) += u64::from(bytes);
            link.messages += 1;
        }
    }

    fn goes_down(&mut self, node: NodeId, time_s: f64, power_lost: bool) {
        let begins = Down { node: String::new(), from_s: time_s, until_s: None, power_lost };
        self.down.entry(node).or_insert(begins).power_lost |= power_lost;
        if let Some(disk) = self.disks.get_mut(&node) {
            disk.asked.clear();
            disk.under_way = 0;
        }
    }

    /// The sums, with the names that the run gives its nodes.
    pub(crate) fn finish(self, run: &RunRecord) -> Activity {
        let names = run.node_names();
        let mut down = Vec::new();
        for (node, unnamed) in self.past_down.into_iter().chain(self.down) {
            down.push(Down { node: names.of(node), ..unnamed });
        }
        down.stable_sort_by(|a, b| a.from_s.total_cmp(&b.from_s));
        let mut links = Vec::new();
        for ((from, to), Link { bytes, messages }) in self.links {
            links.push(LinkSeries { from: names.of(from), to: names.of(to), bytes, messages });
        }
        let syncs = self.disks.into_iter().map(|(node, disk)| (names.of(node), disk.syncs)).collect();
        Activity { syncs, links, down, sent: self.sent, delivered: self.delivered }
    }
}

impl Disk {
    fn ask(&mut self, op: SyncOp, time_s: f64, bins: Bins) {
        self.asked.entry(op).or_default().push_back(time_s);
        self.under_way += 1;
        let bin = self.syncs.entry(bins.of_time(time_s));
        bin.queue = bin.queue.max(self.under_way);
    }

    fn complete(&mut self, op: SyncOp, time_s: f64, bins: Bins) {
        let Some(asked_s) = self.asked.get_mut(&op).and_then(VecDeque::pop_front) else { return };
        self.under_way -= 1;
        let took_ms = (time_s - asked_s) * 1e3;
        let bin = self.syncs.entry(bins.of_time(time_s));
        bin.count += 1;
        bin.total_ms += took_ms;
        bin.slowest_ms = bin.slowest_ms.max(took_ms);
    }
}
