//! Passes the requests of a running program on to its run's history.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use tribunal_common::{ClientObs, lanes};
use tribunal_contract::{ConnId, NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_hosts::clock;
use tribunal_language::Plan;
use tribunal_model::AppCall;
use tribunal_model::program_excuses::Partition;
use tribunal_protocol::{ApiKey, Message, RequestBody, ResponseBody, Str, Uuid};
use tribunal_reports::thousands;
use tribunal_server::faults::{Payload, RequestLog};
use tribunal_world::external::{Attachment, Control, WireClients};

use super::Transcript;
use super::attempts::RecordLog;
use super::batches::Copies;
use super::calls::Calls;
use super::stored::Stored;

/// The nodes of the program's clients follow this one, beyond those of the run and of its applications.
const BEFORE_CLIENTS: i32 = 1 << 25;
/// The sent and polled records in a history, and their size in MiB. A program may move more in a second, and must not be slowed.
const LIMIT: (u64, u64) = (30_000, 16);
/// Objectives are worth so many times as much.
const FOR_OBJECTIVES: u64 = 20;
/// The time in which polls show a topic that a program has created.
const TOPIC_KNOWN_WITHIN: Duration = Duration::from_secs(1);

/// Why the fetches and sends of a program's clients are unknown.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoRecordLog {
    #[error("the run keeps no history")]
    NotKept,
    #[error("the history ends after {0}")]
    OverLimit(String),
}

pub(crate) struct LiveHistory {
    log: Arc<RequestLog>,
    transcript: Transcript,
    unread: VecDeque<Payload>,
    /// The requests without a response, by their place in the log. Each counts as a connection of its own.
    open: SortedMap<usize, (ConnId, Weak<u16>)>,
    ids: Vec<Range<u64>>,
    nodes: Vec<NodeId>,
    /// The records and bytes so far.
    size: (u64, u64),
    limit: (u64, u64),
    /// A service may give its output the timestamps of its input.
    trusts_timestamps: bool,
    /// Whether the run's history has reached its limit. The records of a command are still counted then.
    is_cut: bool,
    counts_records: bool,
    has_ended: bool,
    copies: Copies,
    /// The place in the log up to which OffsetFetch requests have been read.
    searched: usize,
    /// The partitions whose records each Produce has sent and each Fetch has returned, by the request's place in the log.
    pub(crate) partitions: SortedMap<usize, Vec<Partition>>,
    pub(crate) stored: Stored,
}

/// The partitions of which a message has records. Its version names a topic either by name or by id.
fn with_records(message: &Message) -> Vec<Partition> {
    let mut all = Vec::new();
    let name = |name: &Str, id: Uuid| if name.is_empty() { format!("{id:?}") } else { name.to_string() };
    match message {
        Message::Request { body: RequestBody::Produce(request), .. } => {
            for topic in &request.topic_data {
                all.extend(topic.partition_data.iter().map(|one| (name(&topic.name, topic.topic_id), one.index)));
            }
        }
        Message::Response { body: ResponseBody::Fetch(response), .. } => {
            for topic in &response.responses {
                let filled =
                    topic.partitions.iter().filter(|one| one.records.as_ref().is_some_and(|all| !all.is_empty()));
                all.extend(filled.map(|one| (name(&topic.topic, topic.topic_id), one.partition_index)));
            }
        }
        _ => {}
    }
    all
}

impl LiveHistory {
    pub(crate) fn new(log: Arc<RequestLog>, plan: &Plan) -> LiveHistory {
        log.take_payloads(true);
        let counts_records = plan.live.serve.healthy_records.is_some();
        if counts_records {
            log.lift_limit();
        }
        let times = if plan.expect.objectives.all().is_empty() { 1 } else { FOR_OBJECTIVES };
        let (mut transcript, limit) = (Transcript::of(&[BEFORE_CLIENTS]), (LIMIT.0 * times, LIMIT.1 * times));
        transcript.sends.log = (plan.live.has_checks() || counts_records).then(RecordLog::default);
        let compared =
            plan.live.deliveries.iter().flat_map(|one| [&one.from, &one.to].into_iter().chain(&one.dead_letters));
        let (unread, open, ids, nodes, size) = Default::default();
        LiveHistory {
            log,
            transcript,
            unread,
            open,
            ids,
            nodes,
            size,
            limit,
            trusts_timestamps: plan.live.apps.is_empty(),
            is_cut: false,
            counts_records,
            has_ended: false,
            copies: Copies::default(),
            searched: 0,
            partitions: SortedMap::new(),
            stored: Stored::of(compared.cloned().collect()),
        }
    }

    /// What the requests so far show about single records. An error names the limit that has ended the history.
    pub(crate) fn take_records(&mut self) -> Result<RecordLog, NoRecordLog> {
        self.transcript.sends.log.take().ok_or_else(|| NoRecordLog::OverLimit(self.limit_reached().to_string()))
    }

    fn limit_reached(&self) -> String {
        match self.log.is_full() {
            true => format!("{} requests", thousands(self.log.read(<[_]>::len) as u64)),
            false => format!("{} records or {} MiB", thousands(self.limit.0), self.limit.1),
        }
    }

    /// Tells the readers of the OffsetFetch requests before this place of the log, which have no payloads.
    fn read_offset_fetches(&mut self, until: usize, topics: &SortedMap<String, Uuid>, workloads: &SortedSet<Str>) {
        let (from, Transcript { clients, polls, .. }) = (self.searched, &mut self.transcript);
        self.searched = until.max(from);
        self.log.read(|all| {
            for one in all[from..self.searched]
                .iter()
                .filter(|one| one.api == ApiKey::OffsetFetch && !workloads.contains(&*one.client))
            {
                for (group, topic) in one.topics.iter().filter_map(|topic| one.groups.first().zip(topics.get(topic))) {
                    polls.readers.fetch_offsets(clients.client(&one.client), group, *topic);
                }
            }
        });
    }

    pub(crate) fn has_news(&self) -> bool {
        self.log.has_payloads()
    }

    /// Reads the requests and responses since the last call.
    pub(crate) fn read(&mut self, run: &mut Control<'_, '_>, cluster: &dyn Attachment) {
        self.read_until(run, cluster, TOPIC_KNOWN_WITHIN);
    }

    /// Stops at a request for a topic without an id, for as long as that is younger than `patience`.
    fn read_until(&mut self, run: &mut Control<'_, '_>, cluster: &dyn Attachment, patience: Duration) {
        // A response that was logged before its connection ended must be read first.
        let closed = Vec::from_iter(
            self.open.iter().filter(|(_, (_, port))| port.strong_count() == 0).map(|(request, _)| *request),
        );
        self.unread.extend(self.log.take_payloads(!self.has_ended));
        let writes = if self.stored.is_wanted() { cluster.take_writes() } else { Vec::new() };
        if self.has_ended || self.unread.is_empty() && closed.is_empty() && writes.is_empty() {
            return;
        }
        cluster.collect();
        let facts = cluster.facts().borrow();
        let topics = SortedMap::from_iter(facts.topics.iter().map(|(name, id)| (name.to_string(), *id)));
        // A test may delete its topics before its records are counted.
        self.transcript.sends.log.iter_mut().for_each(|log| log.topics.extend(topics.clone()));
        self.stored.learn_ids(&topics);
        writes.iter().for_each(|(request, response)| self.stored.see_exchange(request, response));
        let workloads = workloads(cluster);
        let is_readable = |payload: &mut Payload| match &payload.message {
            Message::Request { body: RequestBody::Produce(request), .. } if clock::since(payload.at) < patience => {
                request.topic_data.iter().all(|topic| topic.name.is_empty() || topics.contains_key(&*topic.name))
            }
            _ => true,
        };
        while let Some(Payload { at, request, broker, message, .. }) = self.unread.pop_front_if(is_readable) {
            if let Message::Request { body: RequestBody::Produce(request), .. } = &message
                && !self.is_cut
            {
                run.produce(request);
            }
            self.stored.see(request, &message);
            if let Some(broker) = broker {
                let (client, port) = self.log.read(|all| (all[request].client.clone(), all[request].port.clone()));
                if workloads.contains(&*client) {
                    continue;
                }
                let (initiator, acceptor) = (self.transcript.clients.client(&client), NodeId(broker as u32));
                self.open.insert(
                    request,
                    (ConnId { initiator, acceptor, lane: lanes::CLIENT, attempt: request as u32 }, port),
                );
            }
            let Some(&(conn, _)) = self.open.get(&request) else { continue };
            if !matches!(&message, Message::Request { body, .. } if body.has_response()) {
                self.open.remove(&request);
            }
            self.partitions.extend(Some((request, with_records(&message))).filter(|(_, all)| !all.is_empty()));
            self.read_offset_fetches(request, &topics, &workloads);
            self.transcript.read_of(conn.initiator, conn, &message, &topics);
            self.pass_on(run, at);
            let is_too_large = self.size.0 > self.limit.0 || self.size.1 > self.limit.1 << 20;
            if is_too_large && !self.is_cut {
                run.cut_history(&self.limit_reached());
                if !self.counts_records {
                    return self.end(run);
                }
                self.is_cut = true;
                self.nodes.drain(..).for_each(|client| run.forget(client));
            }
        }
        if self.unread.is_empty() {
            let closed = SortedSet::from_iter(closed.iter().filter_map(|request| Some(self.open.remove(request)?.0)));
            if !closed.is_empty() {
                self.transcript.hang_up(|conn| closed.contains(&conn));
                self.pass_on(run, clock::now());
            }
        }
        self.end_if_full(run);
    }

    fn read_calls(&mut self, run: &mut Control<'_, '_>, cluster: &dyn Attachment) {
        let (workloads, clients) = (workloads(cluster), &mut self.transcript.clients);
        self.log.read(|all| {
            let mut calls = Calls::default();
            for request in all.iter().filter(|one| !workloads.contains(&*one.client)) {
                if let Some(Range { start, end }) = calls.commit(request) {
                    let time = time_of(run, start)..time_of(run, end);
                    run.record_call(clients.client(&request.client), AppCall::CommitTransaction, time);
                }
                if let Some((at, error)) = calls.failure(request) {
                    run.record_failure(time_of(run, at), clients.client(&request.client), error);
                }
            }
        });
        self.pass_on(run, clock::now());
    }

    fn end_if_full(&mut self, run: &mut Control<'_, '_>) {
        if !self.has_ended && self.log.is_full() {
            run.cut_history(&self.limit_reached());
            self.end(run);
        }
    }

    fn pass_on(&mut self, run: &mut Control<'_, '_>, at: Instant) {
        for (node, name) in self.transcript.clients.newcomers() {
            run.name(node, name);
            self.nodes.push(node);
        }
        let at = time_of(run, at);
        for (_, client, op) in std::mem::take(&mut self.transcript.batches.all) {
            self.copies.see(&op);
            self.transcript.batches.each_record(&op, &mut self.ids, |operation, timestamp| {
                self.transcript.sends.log.iter_mut().for_each(|log| log.observe(&operation));
                if self.is_cut {
                    return;
                }
                if let ClientObs::Send { key, value, .. } | ClientObs::Polled { key, value, .. } = &operation {
                    self.size = (
                        self.size.0 + 1,
                        self.size.1 + key.iter().chain(value).map(|bytes| bytes.len() as u64).sum::<u64>(),
                    );
                }
                // A client stamps a record when it gets it, so the timestamp shows the time in which it reached no leader.
                let stamped = timestamp
                    .filter(|_| self.trusts_timestamps)
                    .and_then(|ms| u64::try_from(ms).ok()?.checked_mul(1_000_000));
                run.record(
                    stamped.and_then(|nanos| run.time_of(Span::from_nanos(nanos))).unwrap_or(at).min(at),
                    client,
                    operation,
                );
            });
        }
    }

    fn end(&mut self, run: &mut Control<'_, '_>) {
        self.log.take_payloads(false);
        let (results, copies) =
            (run.results(), std::mem::take(&mut self.copies).count(&self.transcript.batches.contents));
        results.duplicated = results.duplicated.max((copies > 0).then_some(copies));
        results.readers.clone_from(&self.transcript.polls.readers.groups);
        (self.unread, self.open, self.transcript.batches, self.transcript.sends.log) = Default::default();
        self.nodes.drain(..).for_each(|client| run.forget(client));
        self.has_ended = true;
    }

    /// Reads the rest. Returns what is known about the clients.
    pub(crate) fn finish(&mut self, run: &mut Control<'_, '_>, cluster: &dyn Attachment) -> WireClients {
        self.read_until(run, cluster, Duration::ZERO);
        self.read_calls(run, cluster);
        self.end_if_full(run);
        self.end(run);
        self.transcript.clients()
    }
}

/// The client ids of the workloads, which report their operations themselves.
fn workloads(cluster: &dyn Attachment) -> SortedSet<Str> {
    let facts = cluster.facts().borrow();
    let nodes = facts.clients.iter().filter(|node| facts.guests.values().all(|guest| guest != *node));
    nodes.filter_map(|node| cluster.client_id(*node)).collect()
}

fn time_of(run: &Control<'_, '_>, at: Instant) -> Time {
    let of_wall =
        || run.time_of(Span::from_nanos((tribunal_hosts::clock::wall_time() - at.elapsed()).as_nanos() as u64));
    clock::time_of(at).or_else(of_wall).unwrap_or_default()
}
