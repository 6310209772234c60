//! A Jepsen history with the operations of `jepsen.tests.kafka`, so that Jepsen's own checker can judge the run too.
//!
//! A Jepsen process has one operation at a time and none after an `:info`. Our producers have many records in flight,
//! so each send gets a free process. A producer with transactions has one operation for each of them: what it polled since
//! the last one, and what it sent. Its completion is `:fail` if it was aborted, and `:info` if nobody knows.

mod lines;

use std::collections::VecDeque;

use lines::{Line, Survey};
use tribunal_contract::{SortedMap, SortedSet};

use super::Output;
use crate::{ReportError, RunFolder};

/// A send in flight.
struct Send {
    process: u64,
    partition: String,
    value: String,
}

/// A poll whose records are still being collected. They share one client and one time.
struct Poll {
    client: String,
    time_s: f64,
    records: SortedMap<String, Vec<(i64, String)>>,
}

/// A transaction whose end was not seen yet.
struct Transaction {
    process: u64,
    time_s: f64,
    /// The place of its invocation among the operations.
    invoked: usize,
    polled: SortedMap<String, Vec<(i64, String)>>,
    sent: Vec<TransactionalSend>,
}

/// A send within a transaction.
struct TransactionalSend {
    /// The number that its client has given the record.
    record: u64,
    partition: String,
    value: String,
    /// `None` until an acknowledgement tells it.
    offset: Option<i64>,
}

impl TransactionalSend {
    /// The send in EDN, as it is invoked.
    fn invoked(&self) -> String {
        format!("[:send {} {}]", string(&self.partition), string(&self.value))
    }

    /// The send in EDN, with its offset if that is known.
    fn completed(&self) -> String {
        match self.offset {
            Some(offset) => format!("[:send {} [{offset} {}]]", string(&self.partition), string(&self.value)),
            None => self.invoked(),
        }
    }
}

#[derive(Default)]
struct History {
    /// The lines of the operations that are not written yet. That of an open transaction's invocation is empty.
    out: VecDeque<String>,
    /// The number of operations before those.
    written: usize,
    /// The clients that send in transactions.
    transactional: SortedSet<String>,
    transactions: SortedMap<String, Transaction>,
    /// The Jepsen processes whose last send has a definite outcome, so that they can take another.
    free: SortedSet<u64>,
    /// The number of Jepsen processes so far.
    processes: u64,
    consumers: SortedMap<String, u64>,
    assigned: SortedMap<String, SortedSet<String>>,
    sends: SortedMap<(String, u64), Send>,
    poll: Option<Poll>,
}

/// Writes the history of a run.
pub(super) fn write(folder: &RunFolder, out: &mut Output<'_>) -> Result<(), ReportError> {
    let path = folder.path().join("history.jsonl");
    let survey = Survey::of(&path)?;
    let mut history = History { transactional: survey.transactional.clone(), ..History::default() };
    let committed =
        if folder.path().join("run.json").exists() { folder.read_run()?.read_committed } else { Vec::new() };
    // Jepsen's checker takes every consumer for one of committed records.
    let do_all_polls_count = survey.transactional.is_empty() || committed.is_empty();
    let mut end_s = 0.0;
    survey.for_each(&path, |line| {
        if line.event != "polled" || do_all_polls_count || committed.contains(&line.client) {
            end_s = line.time_s;
            history.take(line);
        }
        history.write_complete(out)
    })?;
    history.finish_poll();
    for (_, transaction) in std::mem::take(&mut history.transactions) {
        history.finish_transaction(transaction, end_s, ":info");
    }
    for (_, send) in std::mem::take(&mut history.sends) {
        history.give_up(send, end_s);
    }
    history.write_complete(out)
}

impl History {
    /// Writes the operations up to the invocation of the first open transaction.
    fn write_complete(&mut self, out: &mut Output<'_>) -> Result<(), ReportError> {
        while let Some(line) = self.out.pop_front_if(|line| !line.is_empty()) {
            self.written += 1;
            out.text(&line)?;
        }
        Ok(())
    }

    /// The index of the next operation.
    fn next_index(&self) -> usize {
        self.written + self.out.len()
    }

    fn take(&mut self, line: Line) {
        if self.transactional.contains(&line.client) {
            return self.take_in_transaction(line);
        }
        let goes_on = line.event == "polled"
            && self.poll.as_ref().is_some_and(|poll| poll.client == line.client && poll.time_s == line.time_s);
        if !goes_on {
            self.finish_poll();
        }
        match line.event.as_str() {
            "send" => self.send(line),
            "acknowledged" | "failed" => self.answer(line),
            "assigned" => self.assign(line),
            "polled" => {
                let (client, time_s) = (line.client, line.time_s);
                let poll = self.poll.get_or_insert_with(|| Poll { client, time_s, records: SortedMap::new() });
                let record = (line.offset.unwrap_or(-1), line.value.unwrap_or_default());
                poll.records.entry(line.partition).or_default().push(record);
            }
            _ => {}
        }
    }

    /// Takes a line of a client that sends in transactions. Its polls and sends gather in its open transaction.
    fn take_in_transaction(&mut self, line: Line) {
        let record = line.record.unwrap_or_default();
        match line.event.as_str() {
            "transaction-begun" => {
                // If the transaction before has sent something, it has no end that its producer knows.
                if self.transactions.get(&line.client).is_some_and(|open| !open.sent.is_empty()) {
                    self.end_transaction(&line, ":info");
                }
                self.open_transaction(&line);
            }
            "transaction-committed" => self.end_transaction(&line, ":ok"),
            "transaction-aborted" => self.end_transaction(&line, ":fail"),
            "polled" => {
                let open = self.open_transaction(&line);
                let polled = (line.offset.unwrap_or(-1), line.value.unwrap_or_default());
                open.polled.entry(line.partition).or_default().push(polled);
            }
            "send" => {
                let open = self.open_transaction(&line);
                let value = line.value.unwrap_or_default();
                open.sent.push(TransactionalSend { record, partition: line.partition, value, offset: None });
            }
            "acknowledged" => {
                if let Some(open) = self.transactions.get_mut(&line.client)
                    && let Some(send) = open.sent.iter_mut().find(|send| send.record == record)
                {
                    send.offset = line.offset;
                }
            }
            _ => {}
        }
    }

    /// The open transaction of a line's client. If there is none, one begins at the line's time.
    fn open_transaction(&mut self, line: &Line) -> &mut Transaction {
        if !self.transactions.contains_key(&line.client) {
            let process = self.consumer(&line.client);
            // The invocation lists all polls and sends, so its line stays empty until the transaction ends.
            let invoked = self.next_index();
            self.out.push_back(String::new());
            let open =
                Transaction { process, time_s: line.time_s, invoked, polled: SortedMap::new(), sent: Vec::new() };
            self.transactions.insert(line.client.clone(), open);
        }
        self.transactions.get_mut(&line.client).expect("the client has an open transaction by now")
    }

    /// Ends the open transaction of a line's client at the line's time, if there is one.
    fn end_transaction(&mut self, line: &Line, kind: &str) {
        if let Some(transaction) = self.transactions.remove(&line.client) {
            self.finish_transaction(transaction, line.time_s, kind);
        }
    }

    /// Fills in the invocation of a transaction, and adds its completion of the `kind` `:ok`, `:fail` or `:info`. Only `:ok`
    /// shows the polled records and the offsets of the sends.
    fn finish_transaction(&mut self, transaction: Transaction, time_s: f64, kind: &str) {
        let Transaction { process, time_s: begun_s, invoked, polled, sent } = transaction;
        let mut requests = Vec::new();
        let mut results = Vec::new();
        if !polled.is_empty() {
            requests.push("[:poll]".to_owned());
            results.push(poll_of(&polled));
        }
        requests.extend(sent.iter().map(TransactionalSend::invoked));
        results.extend(sent.iter().map(TransactionalSend::completed));
        let invocation = format!("[{}]", requests.join(" "));
        let completion = if kind == ":ok" { format!("[{}]", results.join(" ")) } else { invocation.clone() };
        self.out[invoked - self.written] = line_of(invoked, begun_s, ":invoke", process, ":txn", &invocation, None);
        self.operation(time_s, kind, process, ":txn", &completion, None);
        if kind == ":info" {
            // A Jepsen process ends with an operation of unknown outcome.
            self.consumers.retain(|_, known| *known != process);
        }
    }

    fn fresh(&mut self) -> u64 {
        self.processes += 1;
        self.processes - 1
    }

    fn send(&mut self, line: Line) {
        let process = match self.free.pop_first() {
            Some(process) => process,
            None => self.fresh(),
        };
        let value = line.value.unwrap_or_default();
        let micro = format!("[[:send {} {}]]", string(&line.partition), string(&value));
        self.operation(line.time_s, ":invoke", process, ":send", &micro, None);
        let send = Send { process, partition: line.partition, value };
        // A client that has restarted numbers its records anew.
        if let Some(unanswered) = self.sends.insert((line.client, line.record.unwrap_or_default()), send) {
            self.give_up(unanswered, line.time_s);
        }
    }

    /// Ends a send that nobody answered. Jepsen knows the writers of values by the completions of their sends.
    fn give_up(&mut self, send: Send, time_s: f64) {
        let micro = format!("[[:send {} {}]]", string(&send.partition), string(&send.value));
        self.operation(time_s, ":info", send.process, ":send", &micro, None);
    }

    fn answer(&mut self, line: Line) {
        let Some(send) = self.sends.remove(&(line.client, line.record.unwrap_or_default())) else { return };
        let (key, value) = (string(&send.partition), string(&send.value));
        if line.event == "acknowledged" {
            let offset =
                line.offset.filter(|offset| *offset >= 0).map_or("nil".to_owned(), |offset| offset.to_string());
            let micro = format!("[[:send {key} [{offset} {value}]]]");
            self.operation(line.time_s, ":ok", send.process, ":send", &micro, None);
            self.free.insert(send.process);
            return;
        }
        let definite = line.definite == Some(true);
        let kind = if definite { ":fail" } else { ":info" };
        self.operation(line.time_s, kind, send.process, ":send", &format!("[[:send {key} {value}]]"), line.error);
        if definite {
            self.free.insert(send.process);
        }
    }

    fn consumer(&mut self, client: &str) -> u64 {
        if let Some(process) = self.consumers.get(client) {
            return *process;
        }
        let process = self.fresh();
        self.consumers.insert(client.to_owned(), process);
        process
    }

    fn assign(&mut self, line: Line) {
        let process = self.consumer(&line.client);
        let assigned = self.assigned.entry(line.client).or_default();
        let mut values = Vec::new();
        // The consumer gets a position anew. Jepsen expects it to go on from the old one unless it had given up the partition.
        if assigned.remove(&line.partition) {
            values.push(keys(assigned));
        }
        assigned.insert(line.partition);
        values.push(keys(assigned));
        for value in values {
            self.operation(line.time_s, ":invoke", process, ":assign", &value, None);
            self.operation(line.time_s, ":ok", process, ":assign", &value, None);
        }
    }

    fn finish_poll(&mut self) {
        let Some(poll) = self.poll.take() else { return };
        let process = self.consumer(&poll.client);
        let micro = format!("[{}]", poll_of(&poll.records));
        self.operation(poll.time_s, ":invoke", process, ":poll", "[[:poll]]", None);
        self.operation(poll.time_s, ":ok", process, ":poll", &micro, None);
    }

    fn operation(&mut self, time_s: f64, kind: &str, process: u64, f: &str, value: &str, error: Option<String>) {
        self.out.push_back(line_of(self.next_index(), time_s, kind, process, f, value, error));
    }
}

/// The line of an operation.
fn line_of(index: usize, time_s: f64, kind: &str, process: u64, f: &str, value: &str, error: Option<String>) -> String {
    let nanos = (time_s * 1e9).round() as i64;
    let error = error.map(|error| format!(", :error {}", string(&error))).unwrap_or_default();
    format!("{{:index {index}, :time {nanos}, :type {kind}, :process {process}, :f {f}, :value {value}{error}}}\n")
}

/// A poll with its records, by partition.
fn poll_of(records: &SortedMap<String, Vec<(i64, String)>>) -> String {
    let partitions = records.iter().map(|(partition, records)| {
        let pairs = records.iter().map(|(offset, value)| format!("[{offset} {}]", string(value)));
        format!("{} [{}]", string(partition), pairs.collect::<Vec<_>>().join(" "))
    });
    format!("[:poll {{{}}}]", partitions.collect::<Vec<_>>().join(", "))
}

/// The partitions of a consumer.
fn keys(assigned: &SortedSet<String>) -> String {
    format!("[{}]", assigned.iter().map(|partition| string(partition)).collect::<Vec<_>>().join(" "))
}

/// A string in the syntax of EDN.
fn string(text: &str) -> String {
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => out += "\\\"",
            '\\' => out += "\\\\",
            '\n' => out += "\\n",
            '\r' => out += "\\r",
            '\t' => out += "\\t",
            c => out.push(c),
        }
    }
    out + "\""
}
