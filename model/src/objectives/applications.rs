//! What an application suffers outside its sends: calls that block, records that it cannot send yet, and clients that fail.

use std::collections::VecDeque;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, NodeId, SortedMap, Span, Time};
use tribunal_protocol::Uuid;

use super::samples::Source;
use super::{Objectives, OtherWait, PROMPT, WaitKind, Write};
use crate::{Focus, Names};

/// The longest start of a client that counts as no wait. The first transactional producer waits until `__transaction_state` is
/// created, which it would not do in a running cluster.
const START: Span = Span::from_secs(10);

/// A call of a client library that makes the application wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)]
pub enum AppCall {
    AbortTransaction,
    BeginTransaction,
    Close,
    Commit,
    CommitTransaction,
    /// Creates the client, and initialises its transactions.
    Open,
    Poll,
    Seek,
}

impl AppCall {
    /// Its name in the driver protocol and in reports.
    pub fn name(self) -> &'static str {
        ["abort_transaction", "begin_transaction", "close", "commit", "commit_transaction", "open", "poll", "seek"]
            [self as usize]
    }
}

/// What an application reports. Unlike the observations of its library, these events are no part of the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AppEvent {
    /// It waits in this call from now on, or in none.
    WaitsIn(Option<AppCall>),
    /// A record has been due for this long.
    Due(Span),
    /// It has passed the oldest due record to its library, which has given it this id or has refused it.
    Passed(Option<u64>),
    /// It will never send the records that are still due.
    GaveUp,
    /// Its client cannot go on, and must be replaced.
    ClientFailed,
}

/// A call that took longer than a prompt send.
#[derive(Clone, Copy, Debug)]
pub struct BlockedCall {
    /// The client.
    pub node: NodeId,
    /// The call.
    pub call: AppCall,
    /// When the wait began.
    pub since: Time,
    /// How long it took.
    pub length: Span,
}

/// What some applications have suffered outside their sends.
#[derive(Clone, Copy, Debug, Default)]
pub struct ApplicationHarm {
    /// The longest call, if it took more than 0.5 s.
    pub blocked: Option<BlockedCall>,
    /// The clients that could not go on, and had to be replaced.
    pub failed_clients: u64,
    /// The records that had been due for too long when their application stopped without sending them.
    pub unsent: u64,
}

impl ApplicationHarm {
    fn add(&mut self, other: &ApplicationHarm) {
        self.failed_clients += other.failed_clients;
        self.unsent += other.unsent;
        if let Some(call) = other.blocked {
            self.note_call(call);
        }
    }

    /// Keeps a call if it is the longest that was not prompt.
    fn note_call(&mut self, call: BlockedCall) {
        if call.length > self.blocked.map_or(PROMPT, |longest| longest.length) {
            self.blocked = Some(call);
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Applications {
    all: IndexedMap<NodeId, Application>,
    pub(super) first_fault: Option<Time>,
}

#[derive(Debug, Default)]
struct Application {
    /// The time of its first event, and the time at which it could first work.
    started: Time,
    ready: Option<Time>,
    call: Option<(AppCall, Time)>,
    /// The due times of the records that the application still has, and by id of those that its library has.
    due: VecDeque<Time>,
    passed: SortedMap<u64, Time>,
    /// The sends that have failed in the step that made them. The application reports only afterwards when they were due.
    failed_at_once: Vec<u64>,
    /// The partition of its last send. Before the first, its topic with partition -1.
    partition: Option<TopicIdPartition>,
    /// When a send last got its outcome.
    completed: Time,
    /// Since when its records have waited for a partition, if all since then have failed without one.
    unplaced_since: Option<Time>,
    has_failed: bool,
    harm: ApplicationHarm,
    /// Whether it makes calls that wait, as a transactional producer does. Otherwise it passes on each record when it is due.
    has_calls: bool,
}

impl Application {
    /// The time from which its waits count.
    fn measured_from(&self, now: Time, first_fault: Option<Time>) -> Time {
        self.ready.unwrap_or(now).min(first_fault.unwrap_or(now)).min(self.started + START)
    }
}

impl Objectives {
    /// Takes an event of an application. `topic` is the one that it writes to, if that is known.
    pub fn observe_application(&mut self, at: Time, node: NodeId, topic: Option<Uuid>, event: AppEvent) {
        let partition = topic.map(|topic| TopicIdPartition { topic, partition: -1 });
        let first = || Application { started: at, partition, ..Application::default() };
        let app = self.applications.all.entry(node).or_insert_with(first);
        match event {
            AppEvent::WaitsIn(call) => {
                app.has_calls = true;
                if call == Some(AppCall::Open) {
                    app.has_failed = false;
                } else {
                    app.ready.get_or_insert(at);
                }
                if let Some(ended) = std::mem::replace(&mut app.call, call.map(|call| (call, at))) {
                    self.end_call(at, node, ended);
                }
            }
            AppEvent::Due(ago) => app.due.push_back(Time(at.0.saturating_sub(ago.0))),
            AppEvent::Passed(id) => {
                app.passed.extend(id.zip(app.due.pop_front()));
                if let Some(place) = app.failed_at_once.iter().position(|own| Some(*own) == id) {
                    let send = app.failed_at_once.remove(place);
                    self.complete(at, (node, send), None);
                }
            }
            AppEvent::GaveUp => self.give_up(at, node),
            AppEvent::ClientFailed => {
                if !app.has_failed {
                    app.has_failed = true;
                    app.harm.failed_clients += 1;
                }
            }
        }
    }

    /// The harm to the applications that write to a topic or belong to a group, or to all.
    pub(super) fn harm_to_applications(&self, focus: &Focus, names: &Names) -> ApplicationHarm {
        let mut harm = ApplicationHarm::default();
        for (node, app) in self.applications.all.iter() {
            let group = self.members.get(node).map(|group| group.as_str());
            if focus.has_group(group) && focus.has_partition(app.partition, names) {
                harm.add(&app.harm);
            }
        }
        harm
    }

    fn end_call(&mut self, at: Time, node: NodeId, (call, began): (AppCall, Time)) {
        let Some(app) = self.applications.all.get_mut(&node) else { return };
        let since = began.max(app.measured_from(at, self.applications.first_fault)).min(at);
        app.harm.note_call(BlockedCall { node, call, since, length: at.since(since) });
        // The records of a transaction are not written until it has committed. The commit first waits for their sends, which
        // are measured already. The requests of a program do not say which of its producers commits.
        let written_last = || self.partitions.iter().max_by_key(|(_, one)| one.acknowledged).map(|(id, _)| id);
        if call == AppCall::CommitTransaction
            && let Some(id) = app.partition.or_else(written_last)
        {
            let since = since.max(app.completed).min(at);
            self.add_outage(id, since, at);
            self.add_slow_write(OtherWait { node, is_commit: true, partition: id, since, until: at });
        }
    }

    fn give_up(&mut self, at: Time, node: NodeId) {
        let Some(app) = self.applications.all.get_mut(&node) else { return };
        let (from, completed) = (app.measured_from(at, self.applications.first_fault), app.completed);
        let (all, Some(id)) = (std::mem::take(&mut app.due), app.partition) else { return };
        if let Some(first) = all.front() {
            self.add_outage(id, from.max(completed).max(*first), at);
        }
        let logged_before = self.log.others.len();
        for due in all {
            let wait = OtherWait { node, is_commit: false, partition: id, since: due.max(from).min(at), until: at };
            self.add_slow_write(wait);
        }
        if let Some(app) = self.applications.all.get_mut(&node) {
            app.harm.unsent += (self.log.others.len() - logged_before) as u64;
        }
    }

    /// Counts a wait like a failed send, in each figure for which it is long enough: a short one must not improve a percentile
    /// or lower the availability.
    fn add_slow_write(&mut self, wait: OtherWait) {
        let took = wait.until.since(wait.since);
        if took <= PROMPT.min(self.available_within) {
            return;
        }
        let write = Write { partition: wait.partition, since: wait.since, took, is_acknowledged: false };
        self.add_latency(write);
        if took > self.available_within {
            self.add_availability(write);
        }
        self.log.others.push(wait);
    }

    fn add_outage(&mut self, id: TopicIdPartition, since: Time, until: Time) {
        if since < until {
            self.outage.add(since, until.since(since).0, Source::of_partition(id));
            self.long.add(WaitKind::Write, id, since, until);
            self.log.add_outage(id, since, until);
        }
    }

    pub(super) fn fail(&mut self, at: Time, (node, send): (NodeId, u64)) {
        let open = self.sends.get(&node).and_then(|sends| sends.get(&send));
        let is_new = open.is_some_and(|open| open.sent == at);
        match self.applications.all.get_mut(&node) {
            Some(app) if is_new && !app.due.is_empty() && !app.passed.contains_key(&send) => {
                app.failed_at_once.push(send);
            }
            _ => self.complete(at, (node, send), None),
        }
    }

    /// A send has its outcome. Returns since when its record has waited, which may be before it was `sent` to a partition.
    #[inline]
    pub(super) fn waited_since(
        &mut self,
        at: Time,
        (node, send): (NodeId, u64),
        (sent, id): (Time, TopicIdPartition),
    ) -> Time {
        let Some(app) = self.applications.all.get_mut(&node) else { return sent };
        app.ready.get_or_insert(sent);
        app.partition = Some(id);
        let completed = std::mem::replace(&mut app.completed, at);
        let unplaced_since = app.unplaced_since.take();
        let Some(due) = app.passed.remove(&send) else { return sent };
        let since = due.max(app.measured_from(at, self.applications.first_fault)).min(sent);
        // A producer that works through its backlog is slow, but has no outage.
        let began = unplaced_since.unwrap_or(since.max(completed));
        if since < sent && began < sent {
            app.unplaced_since = (id.partition < 0).then_some(began);
            self.add_outage(id, began, at);
        }
        since
    }

    /// Since when readers have waited for a record that has entered a batch at `sent`. That is earlier if its send has blocked.
    #[inline]
    pub(super) fn awaited_since(&self, (node, send): (NodeId, u64), sent: Time) -> Time {
        let app = self.applications.all.get(&node).filter(|app| !app.has_calls);
        let due = app
            .and_then(|app| Some(app.measured_from(sent, self.applications.first_fault).max(*app.passed.get(&send)?)));
        due.map_or(sent, |due| due.min(sent))
    }

    /// Since when an application's sends have failed while they waited for metadata. The readers of the next one's partition
    /// have waited that long too.
    #[inline]
    pub(super) fn unplaced_since(&self, node: NodeId) -> Option<Time> {
        self.applications.all.get(&node)?.unplaced_since
    }

    /// Counts what an application still waits for when it stops.
    pub(super) fn end_application(&mut self, at: Time, node: NodeId) {
        let Some(app) = self.applications.all.get_mut(&node) else { return };
        app.has_failed = false;
        app.passed.clear();
        app.unplaced_since = None;
        if let Some(call) = app.call.take() {
            self.end_call(at, node, call);
        }
        self.give_up(at, node);
    }

    pub(super) fn end_applications(&mut self, end: Time) {
        for node in Vec::from_iter(self.applications.all.keys().copied()) {
            self.end_application(end, node);
        }
    }
}
