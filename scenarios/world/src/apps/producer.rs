//! The producer application.

use std::ops::Range;

use tribunal_client::{ClientIo, DynClientIo, Producer, ProducerConfig, ProducerRecord, TimestampLag};
use tribunal_common::{DynFx, Obs, timers};
use tribunal_contract::{Disk, Effects, Event, Machine, Span, Time, TimerId};
use tribunal_model::{AppCall, AppEvent};
use tribunal_protocol::Message;
use tribunal_records::Compression;

use super::calls::{self, ClientCall, Waiting};
use super::source::{DueRecord, Source};
use super::transactions::{self, Stage, TransactionPlan};
use crate::apps::topic_schemas::LoadedSchema;

/// The settings of a producer application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ProducerAppConfig {
    /// The library's settings.
    pub client: ProducerConfig,
    /// The time from the process's start to the workload's zero.
    pub start_after: Span,
    /// The records, and when each is sent.
    pub source: Source,
    /// The transactions, if the client has a transactional id.
    pub transactions: Option<TransactionPlan>,
    /// `compression.type`.
    pub compression: Compression,
    /// How much older than its send a record's timestamp is.
    pub timestamp_lag: Option<TimestampLag>,
}

/// Commands of the runner.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ProducerInput {
    /// Sends these records after all others.
    SendToo(Vec<DueRecord>),
    /// Sends nothing more, and flushes records that linger.
    Stop,
}

/// Counters since the start of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct ProducerCounters {
    /// Records that the library accepted.
    pub sent: u64,
    /// Accepted records that were acknowledged.
    pub acked: u64,
    /// Accepted records that failed.
    pub failed: u64,
    /// Records that the library refused at once, such as those that are too large.
    pub rejected: u64,
}

/// Sends records, open loop: it sends a record when it is due, however slow the cluster is.
///
/// Record numbers and generated values start anew with each process, so a restarted client needs another name in
/// [`super::Values::client`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ProducerApp {
    config: ProducerAppConfig,
    producer: Producer,
    /// The number of the next record.
    next: u64,
    /// With transactions, the number of records that were due so far. They wait while a transaction ends.
    due: u64,
    stage: Stage,
    stopped: bool,
    /// The time from which records are due, once the first process has started.
    origin: Option<Time>,
    counters: ProducerCounters,
    /// The generated source, once further records have replaced it by a given one.
    generator: Option<Box<Source>>,
    pub(crate) calls: Vec<ClientCall>,
    pub(crate) waiting: Waiting,
    /// Whether this process has had a record acknowledged. Until then its records may wait for metadata.
    has_written: bool,
    /// The schema by which it encodes its values.
    schema: Option<Box<LoadedSchema>>,
}

const DUE: TimerId = TimerId { class: timers::WORKLOAD, index: 0 };

impl ProducerApp {
    /// A new application, not yet started.
    pub fn new(config: ProducerAppConfig) -> ProducerApp {
        let mut producer = Producer::new(config.client.clone());
        producer.set_compression(config.compression);
        producer.set_timestamp_lag(config.timestamp_lag);
        ProducerApp {
            config,
            producer,
            next: 0,
            due: 0,
            stage: Stage::Starting,
            stopped: false,
            origin: None,
            counters: ProducerCounters::default(),
            generator: None,
            calls: Vec::new(),
            waiting: Waiting::default(),
            has_written: false,
            schema: None,
        }
    }

    pub(crate) fn with_schema(mut self, all: &[LoadedSchema]) -> ProducerApp {
        let source = &self.config.source;
        self.schema = all
            .iter()
            .find(|one| source.count() > 0 && source.record(0, |_| 0).topic == *one.topic)
            .cloned()
            .map(Box::new);
        self
    }

    /// Prepares the next process. `first_start` is the start of the first one by the machine's present clock, which may have jumped.
    pub(crate) fn prepare_restart(&mut self, first_start: Time) {
        (self.origin, self.stopped) = (Some(first_start + self.config.start_after), false);
    }

    pub(crate) fn client(&self) -> (&Producer, &ProducerConfig) {
        (&self.producer, &self.config.client)
    }

    /// The counters.
    pub fn counters(&self) -> ProducerCounters {
        self.counters
    }

    /// The number of records sent whose outcome is unknown.
    pub fn in_flight(&self) -> u64 {
        self.producer.undelivered()
    }

    /// Whether it will send nothing more.
    pub fn is_finished(&self) -> bool {
        self.stopped || self.next >= self.config.source.count()
    }

    /// Whether it will send nothing more and knows the outcome of every record.
    pub fn is_drained(&self) -> bool {
        let is_open = self.config.transactions.is_some() && self.stage != Stage::Idle;
        self.is_finished() && self.in_flight() == 0 && !is_open
    }

    /// Starts a process, and returns the time until its first record. After a crash, buffered records are lost, and those that were due
    /// meanwhile are never made.
    fn begin(&mut self, io: &mut DynClientIo<'_>) -> Span {
        if self.origin.is_some() {
            (self.waiting, self.has_written) = Default::default();
            self.producer = self.producer.succeed(io);
        }
        let origin = *self.origin.get_or_insert(io.now + self.config.start_after);
        while !self.is_finished() && origin + self.config.source.due(self.next) < io.now {
            self.next += 1;
        }
        self.due = self.next;
        (origin + self.config.source.due(self.next)).since(io.now)
    }

    fn set_timer(&mut self, after: Span, fx: &mut DynFx<'_>) {
        if !self.is_finished() {
            fx.set_timer(DUE, after, after);
        }
    }

    fn send_due(&mut self, io: &mut DynClientIo<'_>) {
        if self.config.transactions.is_some() {
            return self.note_due(io.fx);
        }
        let due = self.config.source.due(self.next);
        // Several records may be due at once.
        while !self.is_finished() && self.config.source.due(self.next) <= due {
            self.send_next(io);
        }
        self.set_timer(self.config.source.due(self.next) - due, io.fx);
    }

    /// Notes the records that are due. They are sent as transactions allow.
    fn note_due(&mut self, fx: &mut DynFx<'_>) {
        let now = self.config.source.due(self.due);
        while self.due < self.config.source.count() && self.config.source.due(self.due) <= now {
            self.due += 1;
            self.waiting.events.push(AppEvent::Due(Span::ZERO));
        }
        if self.due < self.config.source.count() && !self.stopped {
            let after = self.config.source.due(self.due) - now;
            fx.set_timer(DUE, after, after);
        }
    }

    /// Begins, continues and ends transactions.
    fn go_on(&mut self, plan: TransactionPlan, io: &mut DynClientIo<'_>) {
        transactions::follow(&mut self.producer, &mut self.stage, io);
        loop {
            self.waiting.waits_in(self.stage.call());
            let is_over = self.stopped || self.next >= self.config.source.count();
            match self.stage {
                Stage::Idle if self.next < self.due && !self.stopped => {
                    if self.producer.begin_transaction(io).is_err() {
                        return;
                    }
                    self.stage = Stage::Open { left: plan.records };
                }
                Stage::Open { left } if left == 0 || is_over => {
                    let aborts = plan.abort_percent > 0 && io.fx.choose(100) < plan.abort_percent;
                    self.stage =
                        Stage::Ending(if aborts { AppCall::AbortTransaction } else { AppCall::CommitTransaction });
                    // An error comes as an event too.
                    let _ =
                        if aborts { self.producer.abort_transaction(io) } else { self.producer.commit_transaction(io) };
                }
                Stage::Open { left } if self.next < self.due => {
                    self.stage = Stage::Open { left: left - 1 };
                    self.send_next(io);
                }
                Stage::Starting | Stage::Idle | Stage::Open { .. } | Stage::Ending(_) => return,
            }
            // A transaction without records ends at once.
            transactions::follow(&mut self.producer, &mut self.stage, io);
        }
    }

    /// The records that would follow the last one, `interval` apart. Given records go through `copy` in turn.
    pub(crate) fn continuation(
        &self,
        numbers: Range<u64>,
        interval: Span,
        copy: &mut dyn FnMut(ProducerRecord) -> Option<ProducerRecord>,
    ) -> Vec<DueRecord> {
        let source = &self.config.source;
        let (first, last_due) = (source.count(), source.due(source.count().saturating_sub(1)));
        let records =
            numbers.zip(first..).filter_map(|(number, n)| match self.generator.as_deref().unwrap_or(source) {
                Source::Given(given) => copy(given[number.checked_rem(first)? as usize].record.clone()),
                generator => {
                    Some(generator.record(n, |below| (tribunal_sim::stable_hash(&n) % u64::from(below)) as u32))
                }
            });
        records.zip(1..).map(|(record, n)| DueRecord { due: last_due + interval.times(n), record }).collect()
    }

    fn send_too(&mut self, more: Vec<DueRecord>, fx: &mut DynFx<'_>) {
        let idle = self.is_finished();
        if let source @ Source::Generated(_) = &self.config.source {
            let all = (0..source.count())
                .map(|n| DueRecord { due: source.due(n), record: source.record(n, |below| fx.choose(below)) });
            let given = Source::Given(all.collect());
            self.generator = Some(Box::new(std::mem::replace(&mut self.config.source, given)));
        }
        if let Source::Given(records) = &mut self.config.source {
            *records = records.iter().cloned().chain(more).collect();
            if idle {
                self.set_timer(Span::ZERO, fx);
            }
        }
    }

    fn send_next(&mut self, io: &mut DynClientIo<'_>) {
        let mut record = self.config.source.record(self.next, |below| io.fx.choose(below));
        if let Some(schema) = &self.schema {
            record.value = record.value.map(|json| schema.encode(&json).unwrap_or(json));
        }
        self.next += 1;
        let id = calls::send(&mut self.producer, record, &mut self.calls, io);
        if self.config.transactions.is_some() {
            self.waiting.events.push(AppEvent::Passed(id));
        } else if !self.has_written || self.producer.blocked() > 0 {
            self.waiting.events.extend([AppEvent::Due(Span::ZERO), AppEvent::Passed(id)]);
        }
        match id.is_some() {
            true => self.counters.sent += 1,
            false => self.counters.rejected += 1,
        }
    }
}

impl Machine for ProducerApp {
    type Msg = Message;
    type Input = ProducerInput;
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        now: Time,
        event: Event<Message, ProducerInput>,
        _: &mut D,
        fx: &mut F,
    ) {
        let fx = &mut fx.erased();
        self.handle(now, event, fx);
    }
}

impl ProducerApp {
    /// One step, for a world without a disk.
    pub fn handle<F: Effects<Message, Obs>>(&mut self, now: Time, event: Event<Message, ProducerInput>, fx: &mut F) {
        let fx = &mut fx.erased();
        let io = &mut ClientIo { now, fx };
        self.calls.clear();
        self.waiting.events.clear();
        let wait = if matches!(event, Event::Start) { self.begin(io) } else { Span::ZERO };
        match self.producer.handle(event, io) {
            Some(Event::Start) => {
                if self.config.transactions.is_some() {
                    transactions::start(&mut self.producer, &mut self.stage, io);
                }
                self.set_timer(wait, io.fx);
            }
            Some(Event::Timer(DUE)) => self.send_due(io),
            Some(Event::Input(ProducerInput::SendToo(more))) => self.send_too(more, io.fx),
            Some(Event::Input(ProducerInput::Stop)) => {
                self.stopped = true;
                self.waiting.events.push(AppEvent::GaveUp);
                io.fx.cancel_timer(DUE);
                self.producer.flush(io);
            }
            _ => {}
        }
        if let Some(plan) = self.config.transactions {
            self.go_on(plan, io);
        }
        while let Some(delivery) = self.producer.next_delivery() {
            self.calls.push(calls::delivered(delivery));
            match delivery.result {
                Ok(_) => (self.counters.acked, self.has_written) = (self.counters.acked + 1, true),
                Err(_) => self.counters.failed += 1,
            }
        }
    }
}
