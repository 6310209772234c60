//! The member of a group.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use tribunal_client::group::{CommitId, GroupConfig, GroupConsumer, GroupEvent, TopicPartition};
use tribunal_client::{ClientIo, GroupMetadata, Isolation, OffsetReset, SeekTo, TopicPattern};
use tribunal_common::{ClientKind, Fx};
use tribunal_contract::{Event, SortedMap, Span};
use tribunal_protocol::{ErrorCode, Message, Str};

use crate::clients::Client;
use crate::context::Port;
use crate::reply::{Answer, reply};
use crate::{Context, Record};

/// `max.poll.records`, Kafka's default.
const MAX_POLL_RECORDS: usize = 500;

/// Reads topics as a member of a group, which shares their partitions with the group's other members.
///
/// The group takes partitions away only during [`Consumer::poll`]. So whoever has processed and committed a poll's
/// records before the next poll loses nothing. A member that does not poll for `max.poll.interval.ms` while it has records
/// to process leaves the group. When this is dropped, the member leaves the group.
#[derive(Debug)]
pub struct Consumer(Port<Core>);

/// A change of the partitions that a member owns.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Rebalance {
    /// These partitions were added. The list may be empty.
    Assigned(Vec<TopicPartition>),
    /// These partitions were given up in order: what was committed counts.
    Revoked(Vec<TopicPartition>),
    /// These partitions are lost, and may have had other owners already before this member knew.
    Lost(Vec<TopicPartition>),
}

/// What a member subscribes to.
#[derive(Debug)]
pub(crate) enum Topics {
    Matching(TopicPattern),
    Named(Vec<Str>),
}

impl Consumer {
    pub(crate) fn new(context: &Context, config: GroupConfig, topics: Topics) -> Consumer {
        let kind = ClientKind::Member {
            group: config.group.clone(),
            committed: config.consumer.isolation == Isolation::ReadCommitted,
            earliest: config.consumer.offset_reset == OffsetReset::Earliest,
        };
        Consumer(context.open(Core::new(config, topics), kind))
    }

    /// A partition that cannot be read, and why: it has no valid offset and `auto.offset.reset` is `none`, its records are
    /// corrupt, or the broker forbids it.
    pub fn failure(&self) -> Option<(TopicPartition, ErrorCode)> {
        self.0.core.borrow().member.failure().map(|(partition, error)| (partition.clone(), error))
    }

    /// The next records, at most 500 or as many as [`Consumer::set_max_poll_records`] says. Waits for the first one for at
    /// most this time, and then returns none. What was returned before counts as processed.
    ///
    /// # Errors
    /// If the member cannot continue: its settings are refused, or another member has its instance id. Or if a partition
    /// cannot be read: [`Consumer::failure`] names it, and polls fail until you seek in it.
    pub async fn poll(&self, within: impl Into<Span>) -> Result<Vec<Record>, ErrorCode> {
        let (answer, records) = reply();
        self.0.call(|core| core.calls.push_back(Call::Poll(answer)));
        self.0.context.timeout(within, records).await.unwrap_or(Ok(Vec::new()))
    }

    /// Commits the offsets after the records returned so far.
    ///
    /// # Errors
    /// If the member has lost its partitions, so that others process the records again, or the cluster refuses.
    pub async fn commit(&self) -> Result<(), ErrorCode> {
        let (answer, committed) = reply();
        self.0.call(|core| core.calls.push_back(Call::Commit(None, answer)));
        committed.await
    }

    /// Commits these offsets: of each partition the next one to read.
    ///
    /// # Errors
    /// As [`Consumer::commit`].
    pub async fn commit_offsets(&self, offsets: &[(TopicPartition, i64)]) -> Result<(), ErrorCode> {
        let offsets = offsets.iter().map(|(partition, offset)| (partition.clone(), *offset, -1)).collect();
        let (answer, committed) = reply();
        self.0.call(|core| core.calls.push_back(Call::Commit(Some(offsets), answer)));
        committed.await
    }

    /// Continues an owned partition at another position. Has no effect on other partitions.
    pub async fn seek(&self, partition: &TopicPartition, to: SeekTo) {
        let (answer, done) = reply();
        self.0.call(|core| core.calls.push_back(Call::Seek(partition.clone(), to, answer)));
        done.await;
    }

    /// Reads the owned partitions again from their committed offsets, as after an aborted transaction.
    pub async fn rewind(&self) {
        let (answer, done) = reply();
        self.0.call(|core| core.calls.push_back(Call::Rewind(answer)));
        done.await;
    }

    /// Pauses an owned partition: polls return no records of it until it is resumed or reassigned.
    pub fn pause(&self, partition: &TopicPartition) {
        self.0.core.borrow_mut().member.pause(partition);
    }

    /// Resumes a paused partition.
    pub async fn resume(&self, partition: &TopicPartition) {
        let (answer, done) = reply();
        self.0.call(|core| core.calls.push_back(Call::Resume(partition.clone(), answer)));
        done.await;
    }

    /// The owned partitions, ascending.
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.0.core.borrow().member.assignment().cloned().collect()
    }

    /// The offset of the next record of an owned partition. `None` until it is known.
    pub fn position(&self, partition: &TopicPartition) -> Option<i64> {
        self.0.core.borrow().member.position(partition)
    }

    /// Whether every record of an owned partition up to its high watermark was returned.
    pub fn is_at_end(&self, partition: &TopicPartition) -> bool {
        self.0.core.borrow().member.is_at_end(partition)
    }

    /// The changes of the assignment since the last call, oldest first.
    pub fn take_rebalances(&self) -> Vec<Rebalance> {
        std::mem::take(&mut self.0.core.borrow_mut().rebalances)
    }

    /// `max.poll.records`: the largest number of records that a poll returns, at least 1.
    pub fn set_max_poll_records(&self, records: usize) {
        self.0.core.borrow_mut().max_poll_records = records.max(1);
    }

    /// The positions for a commit in a transaction.
    pub(crate) fn transactional_offsets(&self) -> (GroupMetadata, Vec<(TopicPartition, i64, i32)>) {
        let core = self.0.core.borrow();
        (core.member.metadata(), core.member.polled())
    }
}

#[derive(Debug)]
enum Call {
    Poll(Answer<Result<Vec<Record>, ErrorCode>>),
    /// Commits these offsets with the leader epochs before them; none for those of the records returned so far.
    Commit(Option<Vec<(TopicPartition, i64, i32)>>, Answer<Result<(), ErrorCode>>),
    Seek(TopicPartition, SeekTo, Answer<()>),
    Rewind(Answer<()>),
    Resume(TopicPartition, Answer<()>),
}

#[derive(Debug)]
pub(crate) struct Core {
    member: GroupConsumer,
    /// The subscription, until the first poll.
    topics: Option<Topics>,
    calls: VecDeque<Call>,
    polling: Option<Answer<Result<Vec<Record>, ErrorCode>>>,
    commits: SortedMap<CommitId, Answer<Result<(), ErrorCode>>>,
    rebalances: Vec<Rebalance>,
    max_poll_records: usize,
    failed: Option<ErrorCode>,
    is_closed: bool,
}

impl Core {
    fn new(config: GroupConfig, topics: Topics) -> Core {
        Core {
            member: GroupConsumer::new(config),
            topics: Some(topics),
            calls: VecDeque::new(),
            polling: None,
            commits: SortedMap::new(),
            rebalances: Vec::new(),
            max_poll_records: MAX_POLL_RECORDS,
            failed: None,
            is_closed: false,
        }
    }

    /// Passes on what has happened, and answers a poll if there are records.
    fn settle<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        while let Some(event) = self.member.next_event() {
            match event {
                GroupEvent::Assigned(partitions) => self.rebalances.push(Rebalance::Assigned(partitions)),
                GroupEvent::Revoked(partitions) => {
                    self.rebalances.push(Rebalance::Revoked(partitions));
                    // The application polls, so it has processed and committed what it will.
                    self.member.release(io);
                }
                GroupEvent::Lost(partitions) => self.rebalances.push(Rebalance::Lost(partitions)),
                GroupEvent::Committed(id, result) => {
                    if let Some(answer) = self.commits.remove(&id) {
                        answer.give(result);
                    }
                }
                GroupEvent::Closed => self.is_closed = true,
                GroupEvent::Failed(error) => self.failed = Some(error),
            }
        }
        let Some(answer) = self.polling.take_if(|answer| self.failed.is_some() || answer.is_awaited()) else {
            return self.polling = None;
        };
        if let Some(error) = self.error() {
            return answer.give(Err(error));
        }
        let mut records = Vec::new();
        while records.len() < self.max_poll_records
            && let Some(record) = self.member.poll(io)
        {
            if let Some(partition) = self.member.partition_of(record.source) {
                records.push(Record::new(partition, record));
            }
        }
        match self.error() {
            _ if !records.is_empty() => answer.give(Ok(records)),
            Some(error) => answer.give(Err(error)),
            None => self.polling = Some(answer),
        }
    }

    fn error(&self) -> Option<ErrorCode> {
        self.failed.or_else(|| self.member.failure().map(|(_, error)| error))
    }
}

impl crate::clients::Core for Core {
    fn client(core: Rc<RefCell<Core>>) -> Client {
        Client::Consumer(core)
    }

    fn handle<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        let _ = self.member.handle(event, io);
        self.settle(io);
    }

    fn work<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        match self.calls.pop_front() {
            Some(Call::Poll(answer)) => {
                self.polling = Some(answer);
                match self.topics.take() {
                    Some(Topics::Matching(pattern)) => self.member.subscribe_matching(pattern, io),
                    Some(Topics::Named(names)) if !names.is_empty() => self.member.subscribe(&names, io),
                    _ => {}
                }
                self.member.begin_poll(io);
            }
            Some(Call::Commit(None, answer)) => drop(self.commits.insert(self.member.commit_polled(io), answer)),
            Some(Call::Commit(Some(offsets), answer)) => {
                drop(self.commits.insert(self.member.commit(&offsets, io), answer));
            }
            Some(Call::Seek(partition, to, answer)) => {
                self.member.seek(&partition, to, io);
                answer.give(());
            }
            Some(Call::Rewind(answer)) => {
                self.member.rewind(io);
                answer.give(());
            }
            Some(Call::Resume(partition, answer)) => {
                self.member.resume(&partition, io);
                answer.give(());
            }
            None => {}
        }
        self.settle(io);
    }

    fn close<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        self.polling = None;
        // One that never joined has nothing to leave.
        self.is_closed = self.topics.is_some() || self.failed.is_some();
        if !self.is_closed {
            self.member.close(io);
        }
        self.settle(io);
    }

    fn is_closed(&self) -> bool {
        self.is_closed
    }
}
