//! The application of a group's member: it polls, works on the records, and commits.

use tribunal_client::group::{CommitId, GroupConfig, GroupConsumer, GroupEvent, GroupProtocol, TopicPartition};
use tribunal_client::{ClientIo, DynClientIo, Producer, ProducerConfig, TopicPattern};
use tribunal_common::{ClientObs, Obs, TopicIdPartition, timers};
use tribunal_contract::{Disk, Effects, Event, Machine, Span, Time, TimerId};
use tribunal_model::AppCall;
use tribunal_oracles::AutoCommitCall;
use tribunal_protocol::{Bytes, ErrorCode, Message, Str};

use super::auto_commits::AutoCommitCalls;
use super::calls::{self, ClientCall, Waiting};
use super::transactions::{Ended, Output, Writer};

/// When the application commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CommitMode {
    /// It leaves that to its client (`enable.auto.commit`).
    Auto,
    /// After the records of a poll are processed, and waits for the answer unless the member is rejoining.
    After,
    /// Before; the records are processed only if the commit succeeds.
    Before,
    /// In a transaction with what it writes.
    Transaction,
}

/// The behaviour of a member's application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MemberAppConfig {
    /// The library's settings.
    pub client: GroupConfig,
    /// The subscription.
    pub topics: Vec<Str>,
    /// From the process's start to the subscription.
    pub start_after: Span,
    /// The pattern with which it subscribes, instead of the names.
    pub pattern: Option<TopicPattern>,
    /// The protocol that it uses once it has restarted.
    pub restarts_with: GroupProtocol,
    /// When it commits.
    pub commit: CommitMode,
    /// How long it works on each record, from and to.
    pub processing: (Span, Span),
    /// `max.poll.records`.
    pub max_poll_records: u32,
    /// The output, with [`CommitMode::Transaction`].
    pub output: Option<Box<Output>>,
}

/// Commands of the runner.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MemberInput {
    /// Finish the records at hand, leave the group and end the process.
    Close,
}

/// A record that is being worked on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Taken {
    partition: TopicIdPartition,
    offset: i64,
    leader_epoch: i32,
    /// The key and the value, if they are needed for the output.
    content: Option<(Option<Bytes>, Option<Bytes>)>,
}

/// The activity of the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// It waits for records.
    Polling,
    /// It works on the records it has.
    Working,
    /// It waits for a commit, before or after it works.
    Committing { commit: CommitId, worked: bool },
    /// It waits for the end of its transaction.
    Writing,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MemberApp {
    config: MemberAppConfig,
    member: GroupConsumer,
    writer: Option<Writer>,
    stage: Stage,
    batch: Vec<Taken>,
    closing: bool,
    failed: Option<ErrorCode>,
    /// For each partition of the last poll that it still owns, the offset after the last record.
    ends: Vec<(TopicPartition, TopicIdPartition, i64)>,
    pub(crate) calls: Vec<ClientCall>,
    pub(crate) waiting: Waiting,
    pub(crate) auto_commits: Option<Box<AutoCommitCalls>>,
}

const BEGIN: TimerId = TimerId { class: timers::WORKLOAD, index: 0 };
const WORKED: TimerId = TimerId { class: timers::WORKLOAD, index: 1 };

impl MemberApp {
    /// An application that has not started.
    pub fn new(config: MemberAppConfig) -> MemberApp {
        let member = GroupConsumer::new(config.client.clone());
        let writer = config.output.clone().map(|output| Writer::new(*output));
        MemberApp {
            auto_commits: config
                .client
                .auto_commit
                .filter(|_| config.commit == CommitMode::Auto)
                .map(AutoCommitCalls::new),
            config,
            member,
            writer,
            stage: Stage::Polling,
            batch: Vec::new(),
            closing: false,
            failed: None,
            ends: Vec::new(),
            calls: Vec::new(),
            waiting: Waiting::default(),
        }
    }

    /// The producer of its output.
    pub(crate) fn writer(&self) -> Option<(&Producer, &ProducerConfig)> {
        self.writer.as_ref().map(Writer::client)
    }

    pub(crate) fn with_rack(mut self, rack: Option<Str>) -> MemberApp {
        self.member.set_rack(rack);
        self
    }

    pub(crate) fn stall_as_java(&mut self) {
        self.member.stall_as_java();
    }

    /// The library, for what it knows.
    pub fn member(&self) -> &GroupConsumer {
        &self.member
    }

    /// Whether it has read and processed an owned partition up to this offset.
    pub fn has_reached(&self, partition: &TopicPartition, offset: i64) -> bool {
        self.stage == Stage::Polling && self.member.position(partition).is_some_and(|position| position >= offset)
    }

    /// Why the member cannot go on, if it cannot.
    pub fn failed(&self) -> Option<ErrorCode> {
        self.failed
    }

    fn close(&mut self, io: &mut DynClientIo<'_>) {
        self.closing = true;
        if self.stage == Stage::Polling {
            self.member.close(io);
        }
    }

    /// Takes what has happened, and goes on as far as that allows.
    fn go_on(&mut self, io: &mut DynClientIo<'_>) {
        loop {
            self.auto_commits.iter_mut().for_each(|auto| auto.look_at(&self.member));
            if let Some(event) = self.member.next_event() {
                self.auto_commits.iter_mut().for_each(|auto| auto.happened(&event));
                self.happened(event, io);
                continue;
            }
            if let Some(ended) = self.writer.as_mut().and_then(|writer| writer.follow(io))
                && self.stage == Stage::Writing
            {
                self.written(ended, io);
                continue;
            }
            self.waiting.waits_in(match self.stage {
                Stage::Committing { .. } => Some(AppCall::Commit),
                _ => self.writer.as_ref().and_then(|writer| writer.stage.call()),
            });
            if self.stage != Stage::Polling || !self.take(io) {
                return;
            }
        }
    }

    fn happened(&mut self, event: GroupEvent, io: &mut DynClientIo<'_>) {
        if let GroupEvent::Revoked(gone) | GroupEvent::Lost(gone) = &event {
            self.ends.retain(|(partition, ..)| !gone.contains(partition));
        }
        match event {
            // The processed records are committed, because only then does a poll return.
            GroupEvent::Revoked(_) => self.member.release(io),
            GroupEvent::Committed(id, result) => {
                if let Stage::Committing { commit, worked } = self.stage
                    && commit == id
                {
                    let ends = self.ends.drain(..).filter(|_| result.is_ok());
                    self.calls.extend(ends.map(|(_, partition, offset)| ClientCall::Committed { partition, offset }));
                    match (worked, result) {
                        (false, Ok(())) => self.work(io),
                        (false, Err(_)) => {
                            self.batch.clear();
                            self.poll_again(io);
                        }
                        (true, _) => self.poll_again(io),
                    }
                }
            }
            GroupEvent::Closed => io.fx.halt("the member has left its group"),
            GroupEvent::Failed(error) => self.failed = Some(error),
            GroupEvent::Assigned(_) | GroupEvent::Lost(_) => {}
        }
    }

    /// Takes the records of one poll; whether there were any.
    fn take(&mut self, io: &mut DynClientIo<'_>) -> bool {
        if self.writer.as_ref().is_some_and(|writer| !writer.is_idle()) {
            return false;
        }
        self.ends.clear();
        while self.batch.len() < self.config.max_poll_records.max(1) as usize
            && let Some(record) = self.member.poll(io)
        {
            let (partition, offset, leader_epoch) = (record.partition, record.offset, record.leader_epoch);
            self.calls.push(calls::polled(&record));
            match self.ends.last_mut().filter(|(_, last, _)| *last == partition) {
                Some((.., end)) => *end = offset + 1,
                None => self
                    .ends
                    .extend(self.member.partition_of(record.source).map(|name| (name.clone(), partition, offset + 1))),
            }
            // Copied, so that the whole fetch is not kept.
            let copy = |bytes: Option<Bytes>| bytes.map(|bytes| Bytes::copy_from_slice(&bytes));
            let content = self.writer.is_some().then(|| (copy(record.key), copy(record.value)));
            self.batch.push(Taken { partition, offset, leader_epoch, content });
        }
        if self.batch.is_empty() {
            return false;
        }
        self.auto_commits.iter_mut().for_each(|auto| auto.taken(&self.ends));
        match self.config.commit {
            CommitMode::Before => self.commit(false, io),
            CommitMode::Auto | CommitMode::After | CommitMode::Transaction => self.work(io),
        }
        true
    }

    fn commit(&mut self, worked: bool, io: &mut DynClientIo<'_>) {
        // A partition whose position is being reset has nothing to commit.
        self.ends.retain(|(partition, ..)| self.member.position(partition).is_some());
        let commit = self.member.commit_polled(io);
        self.stage = Stage::Committing { commit, worked };
    }

    fn work(&mut self, io: &mut DynClientIo<'_>) {
        let (min, max) = self.config.processing;
        self.stage = Stage::Working;
        if max == Span::ZERO {
            return self.worked(io);
        }
        let records = self.batch.len() as u64;
        io.fx.set_timer(WORKED, min.times(records), max.times(records));
    }

    fn worked(&mut self, io: &mut DynClientIo<'_>) {
        if let Some(writer) = &mut self.writer {
            let inputs: Vec<_> = self.batch.iter_mut().filter_map(|taken| taken.content.take()).collect();
            self.stage = Stage::Writing;
            return writer.write(&inputs, self.member.metadata(), &self.member.polled(), io);
        }
        self.processed(io);
        match self.config.commit {
            // Java's `commitSync` fails at once during a rebalance, and the application polls on (KAFKA-8421).
            CommitMode::After if self.member.is_rejoining() => {
                self.member.commit_polled(io);
                self.poll_again(io);
            }
            CommitMode::After => self.commit(true, io),
            CommitMode::Auto | CommitMode::Before | CommitMode::Transaction => self.poll_again(io),
        }
    }

    fn processed(&mut self, io: &mut DynClientIo<'_>) {
        for Taken { partition, offset, leader_epoch, .. } in std::mem::take(&mut self.batch) {
            let group = self.config.client.group.clone();
            io.fx.observe(Obs::Client(ClientObs::Processed { group, partition, offset, leader_epoch }));
        }
    }

    /// The transaction with the records at hand is over. If it is not committed, they are read again.
    fn written(&mut self, ended: Ended, io: &mut DynClientIo<'_>) {
        match ended {
            Ended::Committed => self.processed(io),
            Ended::NotCommitted => {
                self.batch.clear();
                self.member.rewind(io);
            }
        }
        self.poll_again(io);
    }

    fn poll_again(&mut self, io: &mut DynClientIo<'_>) {
        self.stage = Stage::Polling;
        self.auto_commits.iter_mut().for_each(|auto| auto.calls.push(AutoCommitCall::Processed));
        self.member.begin_poll(io);
        if self.closing {
            self.member.close(io);
        }
    }
}

impl Machine for MemberApp {
    type Msg = Message;
    type Input = MemberInput;
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        now: Time,
        event: Event<Message, MemberInput>,
        _: &mut D,
        fx: &mut F,
    ) {
        let fx = &mut fx.erased();
        let io = &mut ClientIo { now, fx };
        self.calls.clear();
        self.waiting.events.clear();
        self.auto_commits.iter_mut().for_each(|auto| auto.calls.clear());
        let event = match &mut self.writer {
            Some(writer) => {
                if event == Event::Start {
                    writer.start(io);
                }
                writer.handle(event, io)
            }
            None => Some(event),
        };
        match event.and_then(|event| self.member.handle(event, io)) {
            Some(Event::Start) if self.config.start_after > Span::ZERO => {
                io.fx.set_timer(BEGIN, self.config.start_after, self.config.start_after);
            }
            Some(Event::Start | Event::Timer(BEGIN)) => match self.config.pattern.take() {
                Some(pattern) => self.member.subscribe_matching(pattern, io),
                None => self.member.subscribe(&std::mem::take(&mut self.config.topics), io),
            },
            Some(Event::Timer(WORKED)) => self.worked(io),
            Some(Event::Input(MemberInput::Close)) => self.close(io),
            _ => {}
        }
        self.go_on(io);
        self.writer.iter_mut().for_each(|writer| self.calls.append(&mut writer.calls));
    }
}
