//! The schema registry as a machine: it reads the topic `_schemas` and writes to it, by the ordinary client.
//!
//! In: requests, with a number that the world chooses. Out: answers with the same number. Questions are answered from the
//! state at once. A change is written, and answered once it is read back, so that no answer tells of what a failover may
//! undo. Changes are made one after the other, and `waiting.rs` bounds those that wait.
//!
//! **Start.** The registry writes a marker (`NOOP`) and reads up to it. So it has seen everything that was acknowledged
//! before it started, and it can write.
//!
//! **Other registries.** They elect a leader, which decides all changes (`peer.rs`). But a replaced leader may still write,
//! and so does a registry that reaches none. Two that write at the same time
//! may give one id or version twice. A record says how far its writer had read, and every registry leaves it out
//! if the subject has got a version since. Its writer notices that when it reads back, and decides again. Compaction knows
//! nothing of this and would keep the later record, so a registry that has seen such a record writes once more what counts.
//!
//! **Lag.** A registry that is behind the cleaner may meet the loser of such a race without its winner. The repair is in the
//! topic by then, so after a gap in the offsets the registry answers and decides nothing until it is at the high watermark.
//!
//! It does not know HTTP: `tribunal-registry-server` does.

mod peer;
mod records;
mod waiting;

use std::collections::VecDeque;

use tribunal_client::{
    ClientIo, Consumer, ConsumerConfig, Delivery, DynClientIo, OffsetReset, Producer, ProducerConfig, RecordId, SeekTo,
    SendError,
};
use tribunal_common::{Bugs, Fx, Obs, lanes, planted, timers};
use tribunal_contract::{Disk, Effects, Event, Machine, NodeId, Span, Time, TimerId};
use tribunal_protocol::{ErrorCode, Message, ResponseBody, Str};
use tribunal_registry::record::Change;
use tribunal_registry::state::{Basis, Place, State};
use tribunal_registry::{Answer, Decision, Refusal, Request, TOPIC, Written};

use records::{basis, record};
use waiting::{WAIT_TIMER, Waiting};

pub use peer::{GROUP, Peer, Relayed};
pub use tribunal_client::Elected;

/// The number of times that a change is decided again because another registry wrote.
const MAX_ATTEMPTS: u8 = 10;
/// The largest number of remarks that wait for the world.
const MAX_REMARKS: usize = 100;
const MARKER_TIMER: TimerId = TimerId { class: timers::REGISTRY_MARKER, index: 0 };
const REPAIR_TIMER: TimerId = TimerId { class: timers::REGISTRY_MARKER, index: 1 };

/// Why a record is left out whose version or id another one has.
const CLASH: &str = "its version or id belongs to another schema: several registries wrote at the same time";

/// A request to the registry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Input {
    /// A number for the answer, which the world chooses.
    pub ticket: u64,
    /// The request.
    pub request: Request,
}

/// An answer of the registry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Served {
    /// The number of the request.
    pub ticket: u64,
    /// The answer.
    pub answer: Answer,
}

/// Something that the operator of a registry should know.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Remark {
    /// A record of the topic was left out.
    Skipped {
        /// Its offset.
        offset: i64,
        /// The reason.
        why: String,
    },
    /// Another registry has written at the same time as this one.
    OtherWriter {
        /// The offset of its record.
        offset: i64,
    },
    /// The topic has lost records that were read, as after an unclean election. The state is read again.
    Rewound {
        /// The offset from which records were lost.
        offset: i64,
    },
    /// The topic cannot be written.
    NotWritable {
        /// The cluster's error.
        error: ErrorCode,
    },
}

/// The registry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Registry {
    producer: Producer,
    consumer: Consumer,
    state: State,
    /// The id of the Kafka cluster, from its metadata.
    cluster: Str,
    bugs: Bugs,
    /// The offset after the last record that the state has.
    next: i64,
    /// Whether compaction has removed records that the registry had not read, and it has not reached the end since.
    is_overtaken: bool,
    stage: Stage,
    /// Whether the timer of the next repair is set.
    repairs_later: bool,
    /// Whether the registry has taken over from another leader, whose last changes it may not have read.
    takes_over: bool,
    /// Whether the registry takes itself for the leader.
    leads: bool,
    /// Requests that wait: all before the state is loaded, then only changes.
    waiting: Waiting,
    served: VecDeque<Served>,
    remarks: VecDeque<Remark>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// The marker, with this number, is not written yet. `None` until the timer of the next attempt fires.
    Marking(Option<RecordId>),
    /// The marker is written, and everything up to this offset has to be read.
    Loading(i64),
    /// Questions are answered, and no change is in progress.
    Ready,
    /// A change is in progress.
    Writing(Box<Writing>),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Writing {
    /// The request. `None` if there are only repairs or a marker.
    input: Option<Input>,
    written: Written,
    /// The number of the first record.
    first: Option<RecordId>,
    /// The number of records that are neither acknowledged nor failed.
    pending: usize,
    /// The offset after the state's last record when the change was decided.
    decided_at: i64,
    /// The first and last offsets of the records.
    offsets: Option<(i64, i64)>,
    failure: Option<Refusal>,
    attempts: u8,
    /// Whether the registry took itself for the leader when it decided.
    led: bool,
}

impl Registry {
    /// A registry whose brokers can be found through these nodes.
    pub fn new(bootstrap: Vec<NodeId>, bugs: Bugs) -> Registry {
        let mut producer = ProducerConfig {
            linger: Span::ZERO,
            delivery_timeout: Span::from_secs(15),
            max_block: Span::from_secs(15),
            ..ProducerConfig::new(bootstrap.clone())
        };
        producer.net.request_timeout = Span::from_secs(5);
        let consumer = ConsumerConfig {
            lane: lanes::CLIENT_GROUP,
            fetch_lane: lanes::CLIENT_FETCH,
            offset_reset: OffsetReset::Earliest,
            ..ConsumerConfig::new(bootstrap)
        };
        Registry {
            producer: Producer::new(producer),
            consumer: Consumer::new(consumer),
            state: State::with_bugs(bugs),
            cluster: Str::default(),
            bugs,
            next: 0,
            is_overtaken: false,
            stage: Stage::Marking(None),
            repairs_later: false,
            takes_over: false,
            leads: false,
            waiting: Waiting::default(),
            served: VecDeque::new(),
            remarks: VecDeque::new(),
        }
    }

    /// The next answer. `None` until more events have arrived.
    pub fn next_served(&mut self) -> Option<Served> {
        self.served.pop_front()
    }

    /// The next remark. `None` if there is none.
    pub fn next_remark(&mut self) -> Option<Remark> {
        self.remarks.pop_front()
    }

    /// Whether the registry has read the topic and answers.
    pub fn is_ready(&self) -> bool {
        matches!(self.stage, Stage::Ready | Stage::Writing(_)) && !self.is_overtaken
    }

    /// The state, as far as the topic is read.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The offset after the last record that the state has.
    pub fn position(&self) -> i64 {
        self.next
    }

    /// Handles one event.
    pub fn handle<F: Fx>(&mut self, now: Time, event: Event<Message, Input>, fx: &mut F) {
        let fx = &mut fx.erased();
        let io = &mut ClientIo { now, fx };
        match event {
            Event::Start => {
                self.consumer.assign(&[(Str::from_static(TOPIC), 0)], io);
                self.mark(io);
            }
            Event::Input(input) => self.take(input),
            Event::Timer(MARKER_TIMER) => self.mark(io),
            Event::Timer(REPAIR_TIMER) => self.repair(io),
            Event::Timer(WAIT_TIMER) => {
                for input in self.waiting.overdue() {
                    self.serve(Some(&input), Refusal::timeout().into());
                }
            }
            event => {
                if let Event::Msg { msg: Message::Response { body: ResponseBody::Metadata(metadata), .. }, .. } = &event
                    && let Some(id) = &metadata.cluster_id
                {
                    self.cluster = id.clone();
                }
                if let Some(event) = self.producer.handle(event, io) {
                    let _ = self.consumer.handle(event, io);
                }
            }
        }
        self.advance(io);
        self.waiting.keep_time(io.fx);
    }

    fn take(&mut self, input: Input) {
        let is_ready = self.is_ready() || planted!(self.bugs, RegistryStaleStart);
        match self.state.answer_in(&self.cluster, &input.request).filter(|_| is_ready) {
            Some(answer) => self.served.push_back(Served { ticket: input.ticket, answer }),
            None => {
                if let Some(refused) = self.waiting.push(input) {
                    self.serve(Some(&refused), Refusal::busy().into());
                }
            }
        }
    }

    /// Answers the questions that have waited for the state, if it is there.
    fn answer_questions(&mut self) {
        if self.is_ready() {
            self.waiting.questions().into_iter().for_each(|input| self.take(input));
        }
    }

    fn remark(&mut self, remark: Remark) {
        if self.remarks.len() < MAX_REMARKS {
            self.remarks.push_back(remark);
        }
    }

    /// Writes the marker up to which the topic has to be read.
    fn mark(&mut self, io: &mut DynClientIo<'_>) {
        match self.producer.send(record(&Change::Noop, Basis::Unknown), io) {
            Ok(id) => self.stage = Stage::Marking(Some(id)),
            Err(error) => self.mark_later(error.code(), io),
        }
    }

    fn mark_later(&mut self, error: ErrorCode, io: &mut DynClientIo<'_>) {
        self.remark(Remark::NotWritable { error });
        self.stage = Stage::Marking(None);
        io.fx.set_timer(MARKER_TIMER, Span::from_millis(100), Span::from_secs(1));
    }

    /// Proceeds as far as possible.
    fn advance(&mut self, io: &mut DynClientIo<'_>) {
        self.read(io);
        while let Some(delivery) = self.producer.next_delivery() {
            self.delivered(&delivery, io);
        }
        if self.is_overtaken {
            if !self.consumer.is_at_end(0) {
                return;
            }
            self.is_overtaken = false;
            self.answer_questions();
        }
        loop {
            match &self.stage {
                Stage::Loading(end) if self.next > *end => {
                    self.stage = Stage::Ready;
                    self.answer_questions();
                }
                Stage::Writing(writing) if writing.pending == 0 => {
                    let is_read = writing.offsets.is_none_or(|(_, last)| self.next > last);
                    if !is_read && !planted!(self.bugs, RegistryEarlyAnswer) {
                        return;
                    }
                    self.finish(io);
                }
                Stage::Ready if self.takes_over && !self.waiting.is_empty() => {
                    self.write_unasked(vec![Change::Noop], io);
                }
                Stage::Ready => match self.waiting.pop() {
                    Some(input) => self.decide(input, 0, io),
                    None => return,
                },
                _ => return,
            }
        }
    }

    /// Applies the records that have arrived.
    fn read(&mut self, io: &mut DynClientIo<'_>) {
        while let Some(record) = self.consumer.poll(io) {
            if record.offset < self.next {
                return self.rewind(record.offset, io);
            }
            self.is_overtaken |= record.offset > self.next;
            self.next = record.offset + 1;
            let place = Place { offset: record.offset, timestamp: record.timestamp, basis: basis(&record.headers) };
            let taken = Change::decode(record.key.as_deref(), record.value.as_deref())
                .map(|change| self.state.apply(change, place));
            let skipped = match taken {
                Ok(Ok(())) => None,
                Ok(Err(_)) => Some(CLASH.to_owned()),
                Err(why) => Some(why),
            };
            if let Some(why) = skipped {
                self.remark(Remark::Skipped { offset: record.offset, why });
            }
        }
        match self.consumer.position(0) {
            Some(position) if position < self.next => self.rewind(position, io),
            // Compaction may have removed the last records.
            Some(position) if position > self.next => (self.next, self.is_overtaken) = (position, true),
            _ => {}
        }
        self.repair_later(io);
    }

    /// Leaves a registry that has lost a race the time to write the repair with its next change.
    fn repair_later(&mut self, io: &mut DynClientIo<'_>) {
        if !self.repairs_later && self.state.needs_repairs() {
            self.repairs_later = true;
            io.fx.set_timer(REPAIR_TIMER, Span::from_millis(200), Span::from_secs(1));
        }
    }

    fn repair(&mut self, io: &mut DynClientIo<'_>) {
        self.repairs_later = false;
        match self.stage {
            Stage::Ready if self.state.needs_repairs() && !self.is_overtaken => self.write_unasked(Vec::new(), io),
            _ => self.repair_later(io),
        }
    }

    fn write_unasked(&mut self, changes: Vec<Change>, io: &mut DynClientIo<'_>) {
        let nothing = Answer { status: 204, body: String::new() };
        self.write(None, Written { changes, afterwards: Vec::new(), answer: nothing }, 0, io);
    }

    /// Reads the topic again, after it has lost records that the state has.
    fn rewind(&mut self, offset: i64, io: &mut DynClientIo<'_>) {
        self.remark(Remark::Rewound { offset });
        self.state = State::with_bugs(self.bugs);
        self.next = 0;
        self.consumer.seek(0, SeekTo::Beginning, io);
        if let Stage::Writing(writing) = std::mem::replace(&mut self.stage, Stage::Marking(None)) {
            // The change may be lost, or may not: the client has to look.
            self.serve(writing.input.as_ref(), Refusal::timeout().into());
        }
        self.mark(io);
    }

    fn serve(&mut self, input: Option<&Input>, answer: Answer) {
        self.served.extend(input.map(|input| Served { ticket: input.ticket, answer }));
    }

    fn delivered(&mut self, delivery: &Delivery, io: &mut DynClientIo<'_>) {
        match (&mut self.stage, &delivery.result) {
            (Stage::Marking(marker), result) if *marker == Some(delivery.id) => match result {
                Ok(placed) => self.stage = Stage::Loading(placed.offset),
                Err(error) => self.mark_later(error.code, io),
            },
            (Stage::Writing(writing), result) if writing.first.is_some_and(|first| delivery.id >= first) => {
                writing.pending = writing.pending.saturating_sub(1);
                match result {
                    Ok(placed) => {
                        let (first, last) = writing.offsets.unwrap_or((placed.offset, placed.offset));
                        writing.offsets = Some((first.min(placed.offset), last.max(placed.offset)));
                    }
                    Err(error) => {
                        writing.failure = Some(match error.code {
                            ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => Refusal::too_large(),
                            ErrorCode::RequestTimedOut => Refusal::timeout(),
                            code => Refusal::store(code.sentence()),
                        });
                    }
                }
            }
            // A marker or change of the time before the topic was read again.
            _ => {}
        }
    }

    fn decide(&mut self, input: Input, attempts: u8, io: &mut DynClientIo<'_>) {
        match self.state.decide(&input.request) {
            Decision::Answer(answer) => self.serve(Some(&input), answer),
            Decision::Write(written) => self.write(Some(input), written, attempts, io),
        }
    }

    /// Writes the repairs that are due, and then the changes of a request.
    fn write(&mut self, input: Option<Input>, written: Written, attempts: u8, io: &mut DynClientIo<'_>) {
        let (mut first, mut pending, mut failure) = (None, 0, None);
        let repairs = self.state.repairs();
        let (repairs, changes) = (repairs.iter(), written.changes.iter());
        let repairs = repairs.map(|change| record(change, Basis::Repair(self.next)));
        for record in repairs.chain(changes.map(|change| record(change, Basis::Read(self.next)))) {
            match self.producer.send(record, io) {
                Ok(id) => {
                    first = first.or(Some(id));
                    pending += 1;
                }
                Err(SendError::RecordTooLarge) => {
                    failure = Some(Refusal::too_large());
                    break;
                }
                Err(error) => {
                    failure = Some(Refusal::store(error.code().sentence()));
                    break;
                }
            }
        }
        let decided_at = self.next;
        self.stage = Stage::Writing(Box::new(Writing {
            input,
            written,
            first,
            pending,
            decided_at,
            offsets: None,
            failure,
            attempts,
            led: self.leads,
        }));
    }

    /// Answers a change that is written and read back.
    fn finish(&mut self, io: &mut DynClientIo<'_>) {
        let Stage::Writing(writing) = std::mem::replace(&mut self.stage, Stage::Ready) else { return };
        let Writing { input, written, decided_at, offsets, failure, attempts, led, .. } = *writing;
        if offsets.is_some_and(|(first, _)| first > decided_at) {
            self.remark(Remark::OtherWriter { offset: decided_at });
        }
        let is_marker = input.is_none() && matches!(written.changes[..], [Change::Noop]);
        self.takes_over &= !is_marker || failure.is_some();
        if let Some(refusal) = failure {
            // The change that waited for a marker fails with it.
            let input = if is_marker { self.waiting.pop() } else { input };
            return self.serve(input.as_ref(), refusal.into());
        }
        let trusts = planted!(self.bugs, RegistryEarlyAnswer) || led && planted!(self.bugs, RegistryStaleLeader);
        if trusts || !written.is_undone(&self.state) {
            for change in &written.afterwards {
                // If it fails, something stays that nobody needs.
                let _ = self.producer.send(record(change, Basis::Unknown), io);
            }
            return self.serve(input.as_ref(), written.answer);
        }
        match input {
            Some(input) if attempts < MAX_ATTEMPTS => self.decide(input, attempts + 1, io),
            input => {
                let why = Refusal::store("another registry writes to the same topic");
                self.serve(input.as_ref(), why.into());
            }
        }
    }
}

impl Machine for Registry {
    type Msg = Message;
    type Input = Input;
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        now: Time,
        event: Event<Message, Input>,
        _: &mut D,
        fx: &mut F,
    ) {
        self.handle(now, event, fx);
    }
}
