//! A world for one listener: logs, committed offsets, and a process that dies.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use tribunal_common::Bugs;
use tribunal_contract::{Span, Time};
use tribunal_patterns::{
    Action, BackOff, Classifier, Failure, Hold, Listener, ListenerConfig, Origin, PublishError, Received, Recovery,
    TopicPartition,
};
use tribunal_protocol::Str;
use tribunal_records::TimestampType;

/// What happens to a record in the handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Works,
    /// It fails this often.
    WorksAfter(u32),
    Fails,
    Fatal,
}

/// What the world owes the listener.
enum Due {
    Publish(Hold, Box<tribunal_client::ProducerRecord>),
    Wait(Hold, Time),
}

pub struct World {
    pub logs: BTreeMap<TopicPartition, Vec<Received>>,
    pub committed: BTreeMap<TopicPartition, i64>,
    /// The records of the topic that the handler got, in order: partition and offset there.
    pub handled: Vec<(i32, i64)>,
    /// Whether the producer refuses records with a value that has headers of a failure.
    pub refuses_values: bool,
    /// Those that it has processed, in order.
    processed: Vec<(i32, i64)>,
    fates: BTreeMap<(i32, i64), Fate>,
    listener: Listener,
    config: ListenerConfig,
    positions: BTreeMap<TopicPartition, i64>,
    paused: BTreeSet<TopicPartition>,
    due: VecDeque<Due>,
    now: Time,
}

const TOPIC: &str = "orders";

impl World {
    pub fn new(records: &[Vec<(u8, Fate)>], recovery: Recovery, back_off: BackOff) -> World {
        let classifier = Classifier::default();
        let config = ListenerConfig { group: "billing".into(), back_off, classifier, recovery, bugs: Bugs::NONE };
        let mut world = World {
            logs: BTreeMap::new(),
            committed: BTreeMap::new(),
            handled: Vec::new(),
            refuses_values: false,
            processed: Vec::new(),
            fates: BTreeMap::new(),
            listener: Listener::new(config.clone()),
            config,
            positions: BTreeMap::new(),
            paused: BTreeSet::new(),
            due: VecDeque::new(),
            now: Time::from_millis(1_000_000),
        };
        for (partition, fates) in records.iter().enumerate() {
            let partition = partition as i32;
            world.logs.insert((TOPIC.into(), partition), Vec::new());
            for (offset, (key, fate)) in fates.iter().enumerate() {
                world.append(
                    TOPIC.into(),
                    partition,
                    Some(Bytes::from(vec![*key])),
                    Some(Bytes::from_static(b"v!")),
                    &[],
                );
                world.fates.insert((partition, offset as i64), *fate);
            }
        }
        world.start();
        world
    }

    /// The process dies and starts again, with other settings.
    pub fn restart(&mut self, recovery: Recovery) {
        self.config.recovery = recovery;
        self.start();
    }

    /// Every record works from now on.
    pub fn mend(&mut self) {
        self.fates.values_mut().for_each(|fate| *fate = Fate::Works);
        self.processed.clear();
        self.handled.clear();
    }

    fn start(&mut self) {
        self.listener = Listener::new(self.config.clone());
        self.due.clear();
        self.paused.clear();
        let mains: Vec<TopicPartition> = self.logs.keys().filter(|(topic, _)| *topic == TOPIC).cloned().collect();
        let letters = self.listener.topics_of_letters(&[TOPIC.into()]);
        let letters = letters.iter().flat_map(|topic| mains.iter().map(|main| (topic.clone(), main.1)));
        let owned: Vec<TopicPartition> = mains.iter().cloned().chain(letters).collect();
        self.positions = owned.iter().map(|of| (of.clone(), self.committed.get(of).copied().unwrap_or(0))).collect();
        self.listener.assigned(&owned);
    }

    /// Runs until nothing is left to do. Each decision takes a number of `chance`; without one everything goes well.
    pub fn run(&mut self, chance: Vec<u8>) {
        let mut chance = chance.into_iter();
        for _ in 0..100_000 {
            match chance.next().unwrap_or(255) {
                0..8 => self.start(),
                8..40 => self.answer(true),
                40..90 => self.answer(false),
                _ => {}
            }
            while let Some(action) = self.listener.next(self.now) {
                self.perform(action);
                // The process may die after any action.
                if chance.next().unwrap_or(255) < 4 {
                    self.start();
                }
            }
            for letters in self.listener.unread() {
                if self.positions[&letters] == self.end(&letters) {
                    self.listener.reached_end(&letters);
                }
            }
            if !self.poll() && self.listener.is_idle() {
                if self.due.is_empty() {
                    return;
                }
                self.answer(false);
            }
        }
        panic!("the listener does not come to rest");
    }

    fn end(&self, of: &TopicPartition) -> i64 {
        self.logs.get(of).map_or(0, |log| log.len() as i64)
    }

    /// Gives the listener one record of each partition.
    fn poll(&mut self) -> bool {
        let mut any = false;
        for (of, position) in &mut self.positions {
            let next = self.logs.get(of).and_then(|log| log.get(*position as usize));
            if let Some(record) = next
                && !self.paused.contains(of)
            {
                self.listener.receive(record.clone());
                *position += 1;
                any = true;
            }
        }
        any
    }

    /// Does the next thing that the listener waits for.
    fn answer(&mut self, fails: bool) {
        match self.due.pop_front() {
            Some(Due::Publish(hold, _)) if fails => self.listener.published(hold, Err(PublishError::Later)),
            Some(Due::Publish(hold, record)) if self.refuses_values && record.value.is_some() => {
                self.listener.published(hold, Err(PublishError::TooLarge));
                drop(record);
            }
            Some(Due::Publish(hold, record)) => {
                let partition = record.partition.unwrap_or(0);
                let offset = self.append(record.topic, partition, record.key, record.value, &record.headers);
                self.listener.published(hold, Ok(offset));
            }
            Some(Due::Wait(hold, until)) => {
                self.now = self.now.max(until);
                self.listener.woke(hold);
            }
            None => {}
        }
    }

    fn append(
        &mut self,
        topic: Str,
        partition: i32,
        key: Option<Bytes>,
        value: Option<Bytes>,
        headers: &[tribunal_records::Header],
    ) -> i64 {
        let timestamp = self.now.as_millis();
        let log = self.logs.entry((topic.clone(), partition)).or_default();
        let (offset, headers) = (log.len() as i64, headers.to_vec());
        let timestamp_type = TimestampType::CreateTime;
        log.push(Received {
            topic,
            partition,
            offset,
            leader_epoch: 0,
            timestamp,
            timestamp_type,
            key,
            value,
            headers,
        });
        offset
    }

    fn perform(&mut self, action: Action) {
        match action {
            Action::Commit(of, offset, _) => {
                if of.0 == TOPIC {
                    let lettered = self.lettered();
                    for below in 0..offset {
                        let record = (of.1, below);
                        assert!(
                            self.processed.contains(&record) || lettered.contains(&record),
                            "{record:?} is committed and neither processed nor written anywhere"
                        );
                    }
                }
                self.committed.insert(of, offset);
            }
            Action::Handle => {
                let (record, number) = self.listener.current().expect("a record to handle");
                let id = identity(record);
                let outcome = match self.fates[&id] {
                    Fate::Works => Ok(()),
                    Fate::WorksAfter(failures) if number > failures => Ok(()),
                    Fate::Fatal => Err(Failure::new("java.lang.ClassCastException", "a string is no number")),
                    Fate::WorksAfter(_) | Fate::Fails => Err(Failure::new("Timeout", "no answer")),
                };
                self.handled.push(id);
                self.processed.extend(outcome.is_ok().then_some(id));
                self.listener.handled(outcome, self.now);
            }
            Action::Pause(of) => drop(self.paused.insert(of)),
            Action::Publish(hold, of, record) => {
                self.paused.insert(of);
                self.due.push_back(Due::Publish(hold, record));
            }
            Action::Resume(of) => {
                self.paused.remove(&of);
            }
            Action::Skip { .. } => {}
            Action::Wait(hold, of, delay) => {
                assert!(delay > Span::ZERO);
                self.paused.insert(of);
                self.due.push_back(Due::Wait(hold, self.now + delay));
            }
        }
    }

    /// The records that are in another topic.
    fn lettered(&self) -> BTreeSet<(i32, i64)> {
        let others = self.logs.iter().filter(|((topic, _), _)| *topic != TOPIC);
        others.flat_map(|(_, log)| log.iter().map(identity)).collect()
    }

    pub fn assert_all_are_dealt_with(&self) {
        let lettered = self.lettered();
        for record in self.fates.keys() {
            assert!(self.processed.contains(record) || lettered.contains(record), "{record:?} is lost");
        }
    }

    pub fn assert_all_are_processed(&self) {
        // Records processed before `mend` have no dead letter; the others must have been processed since.
        for record in self.lettered() {
            assert!(self.processed.contains(&record), "{record:?} was not replayed");
        }
    }

    pub fn attempts(&self, partition: i32, offset: i64) -> u32 {
        self.handled.iter().filter(|record| **record == (partition, offset)).count() as u32
    }

    /// Whether each partition's records came to the handler in order.
    pub fn is_in_order_of_offsets(&self) -> bool {
        let mut last = BTreeMap::new();
        self.handled
            .iter()
            .all(|(partition, offset)| last.insert(*partition, *offset).is_none_or(|last| last <= *offset))
    }

    /// A record that was processed for the first time after a later one with the same key was.
    pub fn overtaken(&self) -> Option<(i32, i64)> {
        let mut newest: BTreeMap<(i32, Option<Bytes>), i64> = BTreeMap::new();
        let mut seen = BTreeSet::new();
        for &(partition, offset) in &self.processed {
            let key = self.logs[&(TOPIC.into(), partition)][offset as usize].key.clone();
            let newest = newest.entry((partition, key)).or_insert(offset);
            if seen.insert((partition, offset)) && offset < *newest {
                return Some((partition, offset));
            }
            *newest = offset.max(*newest);
        }
        None
    }
}

/// The partition and offset of a record in its first topic.
fn identity(record: &Received) -> (i32, i64) {
    Origin::of(&record.headers).map_or((record.partition, record.offset), |origin| (origin.partition, origin.offset))
}
