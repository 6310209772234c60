//! Chrome's trace format: a process for each node, a flow for each message, counters for log ends and high watermarks.
//!
//! <https://docs.google.com/document/d/1CvAClvFfyA5R-PhYUmn5OOQtYMH4h6I0nSsKchNAySU> describes the format.

use std::collections::VecDeque;

use serde::Serialize;
use serde_json::{Value, json};
use tribunal_contract::{ConnId, IndexedMap, NodeId, SortedMap};
use tribunal_sim::trace::{TraceEvent, TraceKind};

use super::Output;
use crate::figures::activity::{ActivityMeter, Down};
use crate::figures::data::Data;
use crate::figures::operations::{Labels, OperationFile};
use crate::files::trace::{self, TraceFile};
use crate::{ReportError, RunFolder};

/// The process that shows the faults. No node has this id.
const FAULTS: u32 = 1_000_000;

/// Threads of a process.
const STATE: u32 = 0;
const MESSAGES: u32 = 1;
const DISK: u32 = 2;

/// An event of Chrome's format, with its names for the fields. Times are microseconds.
#[derive(Clone, Copy, Default, Serialize)]
struct Event<'e> {
    name: &'e str,
    cat: &'static str,
    ph: &'static str,
    ts: f64,
    pid: u32,
    tid: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    dur: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<u64>,
    /// The scope of an instant.
    #[serde(skip_serializing_if = "Option::is_none")]
    s: Option<&'static str>,
    /// The binding point of a flow's end.
    #[serde(skip_serializing_if = "Option::is_none")]
    bp: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    args: Option<Argument>,
}

/// The only argument of an [`Event`].
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum Argument {
    Bytes(u32),
    Outcome(&'static str),
}

/// A message that has been sent and not delivered.
struct InFlight {
    /// The index of its sending in the trace.
    index: u64,
    sent_us: f64,
}

/// The state of writing the list of events.
struct Writer<'w, 'p> {
    out: &'w mut Output<'p>,
    data: &'w Data,
    /// The number of entries of the trace so far.
    entries: u64,
    /// By connection and sender, in the order of sending.
    in_flight: IndexedMap<(ConnId, NodeId), VecDeque<InFlight>>,
}

/// Writes a run as one JSON object.
pub(super) fn write(folder: &RunFolder, out: &mut Output<'_>) -> Result<(), ReportError> {
    let data = &Data::read(folder)?;
    let file = TraceFile::open(&folder.path().join(trace::FILE))?;
    // displayTimeUnit is left out: some builds of Perfetto take it for the unit of the timestamps.
    out.text("{\"traceEvents\":[")?;
    // Every later event follows a comma.
    out.json(&name_event("process_name", FAULTS, 0, "faults"))?;
    let mut writer = Writer { out, data, entries: 0, in_flight: IndexedMap::new() };
    writer.names()?;
    let down = writer.trace(file)?;
    writer.faults()?;
    writer.operations(folder)?;
    writer.counters()?;
    writer.times_down(&down)?;
    out.text("]}\n")
}

/// The event that names a process or a thread.
fn name_event(what: &str, pid: u32, tid: u32, name: &str) -> Value {
    json!({"name": what, "ph": "M", "pid": pid, "tid": tid, "args": {"name": name}})
}

impl<'w> Writer<'w, '_> {
    fn push(&mut self, event: &impl Serialize) -> Result<(), ReportError> {
        self.out.text(",")?;
        self.out.json(event)
    }

    /// Converts simulated seconds since the workload's zero to microseconds on the clock of the trace.
    fn on_trace(&self, time_s: f64) -> f64 {
        self.data.run.zero_ns as f64 / 1e3 + time_s * 1e6
    }

    /// The ids of the nodes, by their names.
    fn node_ids(&self) -> SortedMap<&'w str, u32> {
        self.data.run.nodes.iter().map(|node| (node.name.as_str(), node.id)).collect()
    }

    fn names(&mut self) -> Result<(), ReportError> {
        for node in &self.data.run.nodes {
            self.push(&name_event("process_name", node.id, 0, &node.name))?;
            for (thread, name) in [(STATE, "state"), (MESSAGES, "messages"), (DISK, "disk")] {
                self.push(&name_event("thread_name", node.id, thread, name))?;
            }
        }
        Ok(())
    }

    /// Writes the events of the trace, and returns the times in which processes were down.
    fn trace(&mut self, file: TraceFile) -> Result<Vec<Down>, ReportError> {
        let labels = file.labels().to_vec();
        let mut meter = ActivityMeter::new(self.data.run.zero_ns, self.data.bins);
        let hash = file.read(|events| {
            meter.add(events);
            events.iter().try_for_each(|event| self.entry(event, &labels))
        })?;
        hash?;
        Ok(meter.finish(&self.data.run).down)
    }

    /// Writes the next entry of the trace, unless the export leaves out its kind.
    fn entry(&mut self, entry: &TraceEvent, labels: &[String]) -> Result<(), ReportError> {
        let index = self.entries;
        self.entries += 1;
        let here = Event { ts: entry.at.0 as f64 / 1e3, pid: entry.node.0, ..Event::default() };
        let instant = |name, tid| Event { name, cat: "state", ph: "i", s: Some("p"), tid, ..here };
        let message = |label: u16| {
            let name = labels.get(usize::from(label)).map_or("message", String::as_str);
            Event { name, cat: "message", ph: "X", dur: Some(1), tid: MESSAGES, ..here }
        };
        match entry.kind {
            TraceKind::Sent { conn, label, bytes } => {
                self.in_flight.entry((conn, entry.node)).or_default().push_back(InFlight { index, sent_us: here.ts });
                self.push(&Event { args: Some(Argument::Bytes(bytes)), ..message(label) })
            }
            TraceKind::Delivered { conn, label, .. } => self.delivery(message(label), conn),
            TraceKind::Crashed => self.push(&instant("crashes", STATE)),
            TraceKind::Halted => self.push(&instant("stops", STATE)),
            TraceKind::PowerLost => self.push(&instant("loses power", STATE)),
            TraceKind::Started { .. } => self.push(&instant("starts", STATE)),
            TraceKind::Synced { ok, .. } => self.push(&instant(if ok { "synced" } else { "sync failed" }, DISK)),
            _ => Ok(()),
        }
    }

    /// Writes the receipt of a message over a connection, and the flow from its sending if the trace has that.
    fn delivery(&mut self, receipt: Event<'_>, conn: ConnId) -> Result<(), ReportError> {
        self.push(&receipt)?;
        let sender = if receipt.pid == conn.acceptor.0 { conn.initiator } else { conn.acceptor };
        let Some(sent) = self.in_flight.get_mut(&(conn, sender)).and_then(VecDeque::pop_front) else { return Ok(()) };
        let flow = Event { id: Some(sent.index), dur: None, ..receipt };
        self.push(&Event { ph: "s", ts: sent.sent_us, pid: sender.0, ..flow })?;
        self.push(&Event { ph: "f", bp: Some("e"), ..flow })
    }

    fn faults(&mut self) -> Result<(), ReportError> {
        for (number, fault) in self.data.faults.iter().enumerate() {
            let lasted_us = (fault.ended_s.unwrap_or(fault.began_s) - fault.began_s) * 1e6;
            self.push(&json!({"name": fault.title(), "cat": "fault", "ph": "X", "ts": self.on_trace(fault.began_s),
                "dur": lasted_us.max(1.0), "pid": FAULTS, "tid": number, "args": {"plan": fault.text}}))?;
        }
        Ok(())
    }

    /// Writes the operations of clients. They overlap, so they are asynchronous events.
    fn operations(&mut self, folder: &RunFolder) -> Result<(), ReportError> {
        let path = folder.path().join("operations.csv");
        let mut file = OperationFile::open(&path, &self.data.run)?;
        let node_ids = self.node_ids();
        let mut labels = Labels::default();
        let mut number = 0;
        while let Some(op) = file.next_of_any_client(&mut labels)? {
            if let Some(&pid) = node_ids.get(labels.clients.name(op.client)) {
                let args = Some(Argument::Outcome(op.outcome.name()));
                let name = op.kind.name();
                let both =
                    Event { name, cat: "operation", id: Some(number), pid, tid: STATE, args, ..Event::default() };
                self.push(&Event { ph: "b", ts: self.on_trace(op.invoked_s), ..both })?;
                self.push(&Event { ph: "e", ts: self.on_trace(op.invoked_s + op.took_s()), ..both })?;
            }
            number += 1;
        }
        Ok(())
    }

    /// Writes the offsets of each replica where they change.
    fn counters(&mut self) -> Result<(), ReportError> {
        for replica in &self.data.replicas.all {
            for (bin, offsets) in replica.offsets.iter() {
                let named = [("log end", offsets.log_end), ("high watermark", offsets.high_watermark)];
                let observed = named.into_iter().filter(|(_, offset)| *offset >= 0);
                let args = serde_json::Map::from_iter(observed.map(|(name, offset)| (name.to_owned(), json!(offset))));
                if !args.is_empty() {
                    let ts = self.on_trace(self.data.bins.start_s(bin + 1));
                    self.push(
                        &json!({"name": replica.partition, "ph": "C", "ts": ts, "pid": replica.broker, "args": args}),
                    )?;
                }
            }
        }
        Ok(())
    }

    fn times_down(&mut self, all: &[Down]) -> Result<(), ReportError> {
        let node_ids = self.node_ids();
        for down in all {
            let Some(pid) = node_ids.get(down.node.as_str()) else { continue };
            let lasted_us = (down.until_s.unwrap_or(self.data.run.end_s) - down.from_s) * 1e6;
            self.push(&json!({"name": "down", "cat": "state", "ph": "X", "ts": self.on_trace(down.from_s),
                "dur": lasted_us, "pid": pid, "tid": STATE}))?;
        }
        Ok(())
    }
}
