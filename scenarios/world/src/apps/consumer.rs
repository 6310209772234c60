//! The consumer application.

use tribunal_client::{ClientIo, Consumer, ConsumerConfig, DynClientIo, SeekTo};
use tribunal_common::{ClientObs, Obs, timers};
use tribunal_contract::{Disk, Effects, Event, Machine, Span, Time, TimerId};
use tribunal_protocol::{Message, Str};

use super::calls::{self, ClientCall};
use super::seeks::Seeks;

/// The settings of a consumer application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerAppConfig {
    /// The library's settings.
    pub client: ConsumerConfig,
    /// The partitions to read.
    pub partitions: Vec<(Str, i32)>,
    /// Where it begins, if not where the library's `auto.offset.reset` says.
    pub begins_at: Option<SeekTo>,
    /// The time from the process's start to the first fetch.
    pub start_after: Span,
    /// `max.poll.records`: the number of records it takes before it handles other events.
    pub max_poll_records: u32,
    /// Whether it reports the headers of records to the properties.
    pub tells_headers: bool,
    /// The interval of its seeks, and their number.
    pub seeks: Option<(Span, u64)>,
}

/// Commands of the runner.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ConsumerInput {
    /// Reads all partitions again from their beginning.
    SeekToBeginning,
    /// Reads each partition up to the high watermark in fetch responses from now on, and at least up to its target.
    /// `ConsumerApp::has_reached_end` says when that is done. The targets guard against a leader that does not know
    /// yet that it was replaced.
    ReadToEnd {
        /// The least next offset of each partition, by index in the configuration; 0 for a missing entry.
        targets: Vec<i64>,
    },
    /// Stops reading.
    Stop,
}

/// Reads partitions and counts records.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerApp {
    config: ConsumerAppConfig,
    consumer: Consumer,
    /// The number of records polled, by index in the configuration.
    polled: Vec<u64>,
    /// The targets of [`ConsumerInput::ReadToEnd`]; none if it has not been asked for.
    targets: Option<Vec<i64>>,
    seeks: Option<Seeks>,
    pub(crate) calls: Vec<ClientCall>,
}

const BEGIN: TimerId = TimerId { class: timers::WORKLOAD, index: 0 };
/// Fires when a poll has returned `max_poll_records` and more records are buffered.
const POLL_ON: TimerId = TimerId { class: timers::WORKLOAD, index: 1 };

impl ConsumerApp {
    /// A new application, not yet started.
    pub fn new(config: ConsumerAppConfig) -> ConsumerApp {
        let consumer = Consumer::new(config.client.clone());
        ConsumerApp {
            polled: vec![0; config.partitions.len()],
            seeks: config.seeks.map(Seeks::new),
            config,
            consumer,
            targets: None,
            calls: Vec::new(),
        }
    }

    pub(crate) fn with_rack(mut self, rack: Option<Str>) -> ConsumerApp {
        self.consumer.set_rack(rack);
        self
    }

    /// The number of records polled from a partition, by its index in the configuration.
    pub fn polled(&self, index: usize) -> u64 {
        self.polled.get(index).copied().unwrap_or(0)
    }

    /// The number of records polled from all partitions.
    #[cfg(test)]
    pub(super) fn total_polled(&self) -> u64 {
        self.polled.iter().sum()
    }

    /// The next offset to read of a partition; none until it is known.
    pub fn position(&self, index: usize) -> Option<i64> {
        self.consumer.position(index as u32)
    }

    /// Whether [`ConsumerInput::ReadToEnd`] is done.
    pub(crate) fn has_reached_end(&self) -> bool {
        let Some(targets) = &self.targets else { return false };
        self.consumer.assigned() > 0
            && (0..self.consumer.assigned()).all(|source| {
                let target = targets.get(source as usize).copied().unwrap_or(0);
                self.consumer.is_at_end(source) && self.consumer.position(source) >= Some(target)
            })
    }

    /// The consumer itself.
    pub fn consumer(&self) -> &Consumer {
        &self.consumer
    }

    fn seek(&mut self, to: SeekTo, io: &mut DynClientIo<'_>) {
        for source in 0..self.consumer.assigned() {
            self.consumer.seek(source, to, io);
        }
    }

    fn begin(&mut self, io: &mut DynClientIo<'_>) {
        let partitions = std::mem::take(&mut self.config.partitions);
        self.consumer.assign(&partitions, io);
        self.config.partitions = partitions;
        if let Some(to) = self.config.begins_at {
            self.seek(to, io);
        }
        self.seeks.iter().for_each(|seeks| seeks.schedule(Span::ZERO, io.fx));
    }

    fn seek_back(&mut self, io: &mut DynClientIo<'_>) {
        if let Some((partition, offset)) = self.seeks.as_mut().and_then(|seeks| seeks.take(io.fx))
            && let Some(source) = self.config.partitions.iter().position(|(_, own)| *own == partition.partition)
        {
            self.consumer.seek(source as u32, SeekTo::Offset(offset), io);
            self.calls.push(ClientCall::Seek { partition, offset });
        }
    }

    fn poll(&mut self, io: &mut DynClientIo<'_>) {
        for _ in 0..self.config.max_poll_records.max(1) {
            let Some(record) = self.consumer.poll(io) else { return };
            self.polled[record.source as usize] += 1;
            self.calls.push(calls::polled(&record));
            self.seeks.iter_mut().for_each(|seeks| seeks.note(record.partition, record.offset));
            if self.config.tells_headers && !record.headers.is_empty() {
                let (partition, offset) = (record.partition, record.offset);
                let headers = record.headers.into_iter().map(|header| (header.key, header.value)).collect();
                io.fx.observe(Obs::Client(ClientObs::Headers { partition, offset, headers }));
            }
        }
        io.fx.set_timer(POLL_ON, Span::ZERO, Span::ZERO);
    }
}

impl Machine for ConsumerApp {
    type Msg = Message;
    type Input = ConsumerInput;
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        now: Time,
        event: Event<Message, ConsumerInput>,
        _: &mut D,
        fx: &mut F,
    ) {
        let fx = &mut fx.erased();
        let io = &mut ClientIo { now, fx };
        self.calls.clear();
        match self.consumer.handle(event, io) {
            Some(Event::Start) if self.config.start_after > Span::ZERO => {
                io.fx.set_timer(BEGIN, self.config.start_after, self.config.start_after);
            }
            Some(Event::Start | Event::Timer(BEGIN)) => self.begin(io),
            Some(Event::Timer(Seeks::TIMER)) => self.seek_back(io),
            Some(Event::Input(ConsumerInput::SeekToBeginning)) => {
                if self.consumer.assigned() == 0 {
                    io.fx.cancel_timer(BEGIN);
                    self.begin(io);
                }
                self.seek(SeekTo::Beginning, io);
            }
            Some(Event::Input(ConsumerInput::ReadToEnd { targets })) => {
                self.consumer.forget_ends();
                self.targets = Some(targets);
            }
            Some(Event::Input(ConsumerInput::Stop)) => {
                io.fx.cancel_timer(BEGIN);
                self.consumer.assign(&[], io);
            }
            _ => {}
        }
        self.poll(io);
    }
}
