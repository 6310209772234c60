//! What happens to each record of a listener, as a state machine.

mod lane;

use std::collections::VecDeque;

use tribunal_client::ProducerRecord;
use tribunal_common::{Bugs, planted};
use tribunal_contract::{SortedMap, Span, Time};
use tribunal_protocol::Str;

use crate::headers::{self, OMITTED};
use crate::parked::Parked;
use crate::{
    BackOff, Classifier, DeadLetters, Failure, Received, RetryTopics, TopicPartition, dead_letters, retry_topics,
};

use lane::{GivenUp, Lane};

/// The wait before a record is sent again that could not be written to its next topic.
const PUBLISH_BACKOFF: Span = Span::from_secs(1);
/// The class of failure of a record that was not tried because it follows a dead letter.
const FOLLOWS: &str = "tribunal.FollowsDeadLetter";
/// The class of failure of a dead letter that cannot be replayed.
const NO_VALUE: &str = "tribunal.ValueOmitted";

/// The settings of a listener.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ListenerConfig {
    /// `group.id`.
    pub group: Str,
    /// The attempts at a record in its partition. The partition is paused in between, and the others go on.
    pub back_off: BackOff,
    /// The failures that are not worth another attempt.
    pub classifier: Classifier,
    /// What happens to a record that is given up.
    pub recovery: Recovery,
    /// The planted bugs.
    pub bugs: Bugs,
}

/// What happens to a record that is given up.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Recovery {
    /// It becomes a dead letter. Later records with the same key are processed.
    DeadLetter(DeadLetters),
    /// It becomes a dead letter, and so does every later record with the same key. The listener must read the topic of dead
    /// letters as well, see [`Listener::reached_end`].
    InOrder {
        /// The dead letters. The topic needs as many partitions as the topic of the records.
        dead_letters: DeadLetters,
        /// Whether the listener first processes the dead letters that it finds. Their keys are then free again.
        replay: bool,
    },
    /// It goes to the next retry topic. Later records are processed at once.
    RetryTopics(RetryTopics),
}

/// The name of a pause of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Hold(pub u32);

/// What is to be done for a listener.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Commit this next offset and leader epoch.
    Commit(TopicPartition, i64, i32),
    /// Call the handler with [`Listener::current`], and then [`Listener::handled`].
    Handle,
    /// Pause the partition until [`Action::Resume`]: its records wait for its dead letters to be read.
    Pause(TopicPartition),
    /// Pause the partition, send the record, and call [`Listener::published`].
    Publish(Hold, TopicPartition, Box<ProducerRecord>),
    /// Let the partition return records again.
    Resume(TopicPartition),
    /// Do nothing: this record, given by its offset and leader epoch, has a dead letter already. An earlier owner of the
    /// partition has written it, and could not commit.
    Skip {
        /// The partition of the record.
        partition: TopicPartition,
        /// The offset and the leader epoch of the record.
        record: (i64, i32),
        /// The partition and the offset of the dead letter.
        letter: (TopicPartition, i64),
    },
    /// Pause the partition, and call [`Listener::woke`] after this time.
    Wait(Hold, TopicPartition, Span),
}

/// Why a record could not be written to its next topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PublishError {
    /// It may work later.
    Later,
    /// The record is too large for the producer or the topic.
    TooLarge,
}

/// Decides what happens to each record.
///
/// Call [`Listener::next`] after every call until it returns none. A record's offset is committed only once it is processed
/// or written to another topic, so a process that dies loses nothing. One record is with the handler at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Listener {
    config: ListenerConfig,
    /// The partitions that have records or an uncommitted offset.
    lanes: SortedMap<TopicPartition, Lane>,
    /// The partitions with a record that could be handled now.
    ready: VecDeque<TopicPartition>,
    /// The partition of the record that the handler has.
    handling: Option<TopicPartition>,
    /// The partitions that are paused.
    holds: SortedMap<Hold, TopicPartition>,
    next_hold: u32,
    /// The dead letters of each partition, with [`Recovery::InOrder`].
    parked: SortedMap<TopicPartition, Parked>,
    actions: VecDeque<Action>,
}

impl Listener {
    /// A listener without partitions.
    pub fn new(config: ListenerConfig) -> Listener {
        Listener {
            config,
            lanes: SortedMap::new(),
            ready: VecDeque::new(),
            handling: None,
            holds: SortedMap::new(),
            next_hold: 0,
            parked: SortedMap::new(),
            actions: VecDeque::new(),
        }
    }

    /// Takes a record. Records of a partition come in order.
    pub fn receive(&mut self, record: Received) {
        let partition = record.source();
        if let Some(main) = self.main_of(&partition) {
            let replays = matches!(self.config.recovery, Recovery::InOrder { replay: true, .. });
            let parked = self.parked.entry(main.clone()).or_default();
            if !replays || parked.is_open || parked.is_own(record.offset) {
                if !planted!(self.config.bugs, ForgottenKeys) {
                    parked.note(&record, &main);
                }
                return;
            }
            parked.meet(&record, &main);
        }
        // Records that piled up would be handled in one go, without a poll, and the member would be put out of its group.
        if self.is_closed(&partition) && !self.has_records_of(&partition) {
            self.actions.push_back(Action::Pause(partition.clone()));
        }
        self.lanes.entry(partition.clone()).or_default().records.push_back(record);
        self.enqueue(partition);
    }

    /// The next thing to do. `now` is the wall clock: a retry topic's headers say when a record is due.
    pub fn next(&mut self, now: Time) -> Option<Action> {
        loop {
            if let Some(action) = self.actions.pop_front() {
                return Some(action);
            }
            if self.handling.is_some() {
                return None;
            }
            let partition = self.ready.front()?.clone();
            self.begin(partition, now);
        }
    }

    /// Whether no record could be handled now, so that it is time to poll.
    pub fn is_idle(&self) -> bool {
        self.actions.is_empty() && self.handling.is_none() && self.ready.is_empty()
    }

    /// The record that the handler has, and the number of the attempt at it in this partition, from 1.
    pub fn current(&self) -> Option<(&Received, u32)> {
        let lane = self.lanes.get(self.handling.as_ref()?)?;
        Some((lane.records.front()?, lane.failed + 1))
    }

    /// Whether records of a partition are not dealt with yet.
    pub(crate) fn has_records_of(&self, partition: &TopicPartition) -> bool {
        self.lanes.get(partition).is_some_and(|lane| !lane.records.is_empty())
    }

    /// The record that waits during this pause.
    pub fn held(&self, hold: Hold) -> Option<&Received> {
        self.lanes.get(self.holds.get(&hold)?)?.records.front()
    }

    /// Takes the outcome of [`Action::Handle`].
    pub fn handled(&mut self, outcome: Result<(), Failure>, now: Time) {
        let Some(partition) = self.handling.take() else { return };
        let Some(lane) = self.lanes.get_mut(&partition) else { return };
        let Err(failure) = outcome else {
            lane.finish();
            return self.enqueue(partition);
        };
        lane.failed += 1;
        let is_fatal = self.config.classifier.is_fatal(&failure);
        let retry = if planted!(self.config.bugs, ExtraAttempt) { (lane.failed - 1).max(1) } else { lane.failed };
        match self.config.back_off.delay(retry) {
            Some(delay) if !is_fatal && planted!(self.config.bugs, NoBackoff) => {
                self.wait(partition, Span::from_micros(delay.as_millis()));
            }
            Some(delay) if !is_fatal => self.wait(partition, delay),
            _ => self.give_up(partition, GivenUp { failure, is_fatal, at: now, level: 0 }),
        }
    }

    /// Takes the outcome of [`Action::Publish`]: the offset of the new record, or -1 if it is not known.
    pub fn published(&mut self, hold: Hold, outcome: Result<i64, PublishError>) {
        let Some(partition) = self.release(hold) else { return };
        let main = self.main_of(&partition).unwrap_or_else(|| partition.clone());
        let Some(lane) = self.lanes.get_mut(&partition) else { return };
        let is_swallowed = outcome.is_err() && planted!(self.config.bugs, SwallowedFailure);
        match if is_swallowed { Ok(-1) } else { outcome } {
            Ok(offset) => {
                if let (Some(parked), Some(record)) = (self.parked.get_mut(&main), lane.records.front()) {
                    parked.wrote(record, &main, offset);
                }
                lane.finish();
                if planted!(self.config.bugs, DroppedPoll) {
                    lane.records.clear();
                }
                self.actions
                    .extend(lane.commit().map(|(offset, epoch)| Action::Commit(partition.clone(), offset, epoch)));
                self.actions.push_back(Action::Resume(partition.clone()));
                self.enqueue(partition);
            }
            Err(PublishError::TooLarge) if lane.shorten() => self.publish(partition),
            Err(_) => self.wait(partition, PUBLISH_BACKOFF),
        }
    }

    /// Takes the end of [`Action::Wait`].
    pub fn woke(&mut self, hold: Hold) {
        let Some(partition) = self.release(hold) else { return };
        if self.lanes.get(&partition).is_some_and(|lane| lane.given_up.is_some()) {
            return self.publish(partition);
        }
        self.actions.push_back(Action::Resume(partition.clone()));
        self.enqueue(partition);
    }

    /// The topics of dead letters that the group must read as well as these.
    pub fn topics_of_letters(&self, topics: &[Str]) -> Vec<Str> {
        match &self.config.recovery {
            Recovery::InOrder { dead_letters, .. } => topics.iter().map(|topic| dead_letters.topic(topic)).collect(),
            Recovery::DeadLetter(_) | Recovery::RetryTopics(_) => Vec::new(),
        }
    }

    /// The partitions whose dead letters are not read to their end. Their records wait. The world polls these partitions
    /// of dead letters, and says when it has polled one to its end.
    pub fn unread(&self) -> Vec<TopicPartition> {
        let Recovery::InOrder { dead_letters, .. } = &self.config.recovery else { return Vec::new() };
        let closed = self.parked.iter().filter(|(_, parked)| !parked.is_open);
        closed.map(|((topic, partition), _)| (dead_letters.topic(topic), *partition)).collect()
    }

    /// Takes in that a partition of dead letters was polled to its end. Returns whether its dead letters are dealt with.
    pub fn reached_end(&mut self, letters: &TopicPartition) -> bool {
        let Some(main) = self.main_of(letters) else { return false };
        if self.lanes.get(letters).is_some_and(|lane| !lane.records.is_empty()) {
            return false;
        }
        if self.is_closed(&main) && self.has_records_of(&main) {
            self.actions.push_back(Action::Resume(main.clone()));
        }
        if let Some(parked) = self.parked.get_mut(&main) {
            parked.is_open = true;
        }
        self.enqueue(main);
        true
    }

    /// Takes in new partitions.
    pub fn assigned(&mut self, partitions: &[TopicPartition]) {
        if let Recovery::InOrder { dead_letters, .. } = &self.config.recovery {
            let count = dead_letters.partitions;
            for partition in partitions {
                if self.main_of(partition).is_some() {
                    continue;
                }
                let parked = self.parked.entry(partition.clone()).or_default();
                // A partition without a partition of dead letters has none of its own to wait for.
                parked.is_open |= partition.1 >= count || planted!(self.config.bugs, ForgottenKeys);
            }
        }
    }

    /// Forgets partitions. Returns the offsets that can still be committed, if the partitions are revoked and not lost.
    pub fn revoked(&mut self, partitions: &[TopicPartition]) -> Vec<(TopicPartition, i64, i32)> {
        let mut commits = Vec::new();
        for partition in partitions {
            self.parked.remove(partition);
            self.ready.retain(|ready| ready != partition);
            if self.handling.as_ref() == Some(partition) {
                self.handling = None;
            }
            if let Some((offset, epoch)) = self.lanes.remove(partition).and_then(|mut lane| lane.commit()) {
                commits.push((partition.clone(), offset, epoch));
            }
        }
        let is_gone = |of: &TopicPartition| partitions.contains(of);
        self.holds.retain(|_, partition| !is_gone(partition));
        self.actions.retain(|action| match action {
            Action::Handle => self.handling.is_some(),
            Action::Commit(of, ..)
            | Action::Pause(of)
            | Action::Publish(_, of, _)
            | Action::Resume(of)
            | Action::Skip { partition: of, .. }
            | Action::Wait(_, of, _) => !is_gone(of),
        });
        commits
    }

    /// Deals with the first record of a partition, or with its end.
    fn begin(&mut self, partition: TopicPartition, now: Time) {
        let main = self.main_of(&partition);
        let Some(lane) = self.lanes.get_mut(&partition) else {
            self.ready.pop_front();
            return;
        };
        let Some(record) = lane.records.front() else {
            lane.is_ready = false;
            self.ready.pop_front();
            if let Some((offset, epoch)) = lane.commit() {
                self.actions.push_back(Action::Commit(partition, offset, epoch));
            }
            return;
        };
        if let Some(due) = retry_topics::due(record)
            && matches!(self.config.recovery, Recovery::RetryTopics(_))
            && lane.failed == 0
            && due > now.as_millis()
            && !planted!(self.config.bugs, EarlyRetry)
        {
            let left = Span::from_millis((due - now.as_millis()) as u64);
            return self.wait(partition, left);
        }
        let is_letter = main.is_some();
        let main = main.unwrap_or_else(|| partition.clone());
        if let Some(parked) = self.parked.get_mut(&main) {
            if !is_letter
                && let Recovery::InOrder { dead_letters, .. } = &self.config.recovery
                && let Some(offset) = parked.letter_of(record.offset)
            {
                let letter = ((dead_letters.topic(&partition.0), partition.1), offset);
                let record = (record.offset, record.leader_epoch);
                lane.finish();
                return self.actions.push_back(Action::Skip { partition, record, letter });
            }
            let has_no_value = is_letter && headers::last(&record.headers, OMITTED).is_some();
            if has_no_value || parked.is_parked(record, &main) {
                let failure = match has_no_value {
                    true => Failure::new(NO_VALUE, "the dead letter had no room for the value"),
                    false => Failure::new(FOLLOWS, "an earlier record with this key is a dead letter"),
                };
                return self.give_up(partition, GivenUp { failure, is_fatal: true, at: now, level: 0 });
            }
        }
        self.handling = Some(partition);
        self.actions.push_back(Action::Handle);
    }

    fn give_up(&mut self, partition: TopicPartition, given_up: GivenUp) {
        if let Some(lane) = self.lanes.get_mut(&partition) {
            lane.given_up = Some(given_up);
            self.publish(partition);
        }
    }

    /// Sends the first record of a partition to its next topic.
    fn publish(&mut self, partition: TopicPartition) {
        let Some(lane) = self.lanes.get(&partition) else { return };
        let (Some(record), Some(given_up)) = (lane.records.front(), &lane.given_up) else { return };
        let GivenUp { failure, is_fatal, at, level } = given_up;
        let group = &self.config.group;
        let mut next = match &self.config.recovery {
            Recovery::DeadLetter(dead_letters) | Recovery::InOrder { dead_letters, .. } => {
                dead_letters.letter(record, failure, group)
            }
            Recovery::RetryTopics(topics) => topics.next(record, failure, *is_fatal, group, *at),
        };
        dead_letters::shorten(&mut next, *level);
        if planted!(self.config.bugs, KeylessLetter) {
            next.key = None;
        }
        if planted!(self.config.bugs, BareLetter) {
            next.headers.retain(headers::is_own);
        }
        if planted!(self.config.bugs, EndlessRetry) {
            next.headers.retain(|header| header.key != headers::ATTEMPTS);
        }
        if planted!(self.config.bugs, EarlyCommit) {
            self.actions.push_back(Action::Commit(partition.clone(), record.offset + 1, record.leader_epoch));
        }
        let hold = self.hold(&partition);
        self.actions.push_back(Action::Publish(hold, partition, Box::new(next)));
    }

    fn wait(&mut self, partition: TopicPartition, delay: Span) {
        let hold = self.hold(&partition);
        self.actions.push_back(Action::Wait(hold, partition, delay));
    }

    fn hold(&mut self, partition: &TopicPartition) -> Hold {
        let hold = Hold(self.next_hold);
        self.next_hold = self.next_hold.wrapping_add(1);
        self.holds.insert(hold, partition.clone());
        if let Some(lane) = self.lanes.get_mut(partition) {
            (lane.is_held, lane.is_ready) = (true, false);
        }
        self.ready.retain(|ready| ready != partition);
        hold
    }

    fn release(&mut self, hold: Hold) -> Option<TopicPartition> {
        let partition = self.holds.remove(&hold)?;
        self.lanes.get_mut(&partition)?.is_held = false;
        Some(partition)
    }

    /// Notes that the partition can go on, if nothing holds it.
    fn enqueue(&mut self, partition: TopicPartition) {
        let is_closed = self.is_closed(&partition);
        if let Some(lane) = self.lanes.get_mut(&partition)
            && !lane.is_held
            && !lane.is_ready
            && !is_closed
        {
            lane.is_ready = true;
            self.ready.push_back(partition);
        }
    }

    /// Whether the records of a partition wait until its dead letters are read.
    fn is_closed(&self, partition: &TopicPartition) -> bool {
        self.parked.get(partition).is_some_and(|parked| !parked.is_open)
    }

    /// The partition of records for a partition of dead letters. `None` for any other one.
    fn main_of(&self, partition: &TopicPartition) -> Option<TopicPartition> {
        let Recovery::InOrder { dead_letters, .. } = &self.config.recovery else { return None };
        let main = partition.0.strip_suffix(dead_letters.suffix.as_str())?;
        Some((main.into(), partition.1))
    }
}
