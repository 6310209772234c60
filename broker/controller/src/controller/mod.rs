//! The active controller. It decides by appending to the metadata log, and answers once its records are committed.

mod alter_configs;
mod brokers;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod elections;
mod heartbeat;
mod isr;
mod producer_ids;
mod reassignments;
mod registration;
mod unregistration;

use std::collections::VecDeque;

use tribunal_common::{Answer, DynIo, Fx, Io, Obs, erase, timers};
use tribunal_contract::{ConnId, Disk, Effects, SortedMap, TimerId};
use tribunal_protocol::{MetadataRecord, RequestBody, ResponseBody};

use crate::MetadataImage;
use crate::features::bootstrap_records;
use crate::refusal::refuse;

/// The highest broker id that may register. Session timers are indexed by it, densely.
pub(crate) const MAX_BROKER_ID: i32 = 9_999;

/// The maximum number of records of one request (Kafka's own limit). They are one batch of the metadata log.
const MAX_RECORDS: usize = 10_000;

/// The end of the metadata log, on the leader of the quorum.
pub trait MetadataWriter {
    /// The offset of the next record.
    fn next_offset(&self) -> i64;

    /// Appends `records` as one batch at [`MetadataWriter::next_offset`], all or none of them. Returns the offset of
    /// the last record, or `None` if this node does not lead the quorum any more.
    fn append<D: Disk, F: Fx>(&mut self, records: &[MetadataRecord], io: &mut Io<'_, D, F>) -> Option<i64>;
}

/// The controller's knowledge of a broker that is not in the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Contact {
    /// The offset up to which the broker has applied the metadata log, according to its last heartbeat.
    metadata_offset: i64,
    /// Set while the broker is in controlled shutdown. The broker may stop once every active broker has applied this
    /// offset, and so knows the new leaders.
    shutdown_offset: Option<i64>,
    /// Whether the broker has shut down and its session still runs. Kafka lets no successor register during that time.
    session_lingers: bool,
}

impl Default for Contact {
    fn default() -> Self {
        Contact { metadata_offset: -1, shutdown_offset: None, session_lingers: false }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Waiting {
    /// The answer leaves when the record at this offset is committed.
    offset: i64,
    conn: ConnId,
    version: i16,
    reply: ResponseBody,
}

/// The connection and version of the request being served.
#[derive(Clone, Copy)]
struct Caller {
    conn: ConnId,
    version: i16,
}

/// The active controller. It exists from the time when this node leads the quorum and has applied every earlier
/// committed record, until this node leads no more.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Controller {
    epoch: i32,
    /// The image, including records that are appended but not committed.
    image: MetadataImage,
    contacts: SortedMap<i32, Contact>,
    /// The offset of the last record in the log that this controller knows.
    last_offset: i64,
    /// The high watermark: every record below it is known to be committed.
    high_watermark: i64,
    /// The waiting answers, in the order of their offsets.
    waiting: VecDeque<Waiting>,
}

impl Controller {
    /// Becomes active with `image`, which has every record of the log, in quorum epoch `quorum_epoch`. Every unfenced
    /// broker gets a whole session, and an empty log gets its first records. Reports [`Obs::ControllerActive`].
    pub fn activate<W: MetadataWriter, D: Disk, F: Fx>(
        image: &MetadataImage,
        quorum_epoch: i32,
        log: &mut W,
        io: &mut Io<'_, D, F>,
    ) -> Controller {
        erase!(io);
        let mut controller = Controller {
            epoch: quorum_epoch,
            image: image.clone(),
            contacts: SortedMap::new(),
            last_offset: image.offset(),
            high_watermark: image.offset() + 1,
            waiting: VecDeque::new(),
        };
        for broker in image.brokers() {
            controller.contacts.insert(broker.id, Contact::default());
            if !broker.fenced {
                start_session(broker.id, io);
            }
        }
        if image.features().next().is_none() {
            controller.write(&bootstrap_records(io.cfg), log, io);
        }
        start_rebalance(io);
        io.fx.observe(Obs::ControllerActive { epoch: quorum_epoch });
        controller
    }

    /// The image, including records that are appended but not committed.
    pub fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// Serves a request that only the active controller serves. Any other request closes its connection.
    pub fn on_request<W: MetadataWriter, D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        log: &mut W,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        erase!(io);
        let caller = Caller { conn, version };
        match body {
            RequestBody::BrokerHeartbeat(request) => self.heartbeat(caller, &request, log, io),
            RequestBody::BrokerRegistration(request) => self.register(caller, &request, log, io),
            RequestBody::AlterPartition(request) => {
                let (records, reply) = self.alter_partition(version, &request, io.cfg);
                self.decide(caller, records, reply, log, io)
            }
            RequestBody::CreateTopics(request) => {
                let choose = &mut |n| io.fx.choose(n);
                let (records, reply) = self.create_topics(&request, log.next_offset(), io.cfg, choose);
                self.decide(caller, records, reply, log, io)
            }
            RequestBody::CreatePartitions(request) => {
                let (records, reply) = self.create_partitions(&request, &mut |n| io.fx.choose(n));
                self.decide(caller, records, reply, log, io)
            }
            RequestBody::AlterConfigs(request) => {
                let (records, reply) = self.replace_configs(&request, io.cfg);
                self.decide(caller, records, reply, log, io)
            }
            RequestBody::IncrementalAlterConfigs(request) => {
                let (records, reply) = self.alter_configs(&request, io.cfg);
                self.decide(caller, records, reply, log, io)
            }
            RequestBody::DeleteTopics(request) => {
                let (records, reply) = self.delete_topics(&request, version, io.cfg);
                self.decide(caller, records, reply, log, io)
            }
            RequestBody::ElectLeaders(request) => {
                let (records, reply) = self.elect_leaders(version, &request, io.cfg);
                self.decide(caller, records, reply, log, io)
            }
            RequestBody::AlterPartitionReassignments(request) => {
                let (records, reply) = self.alter_reassignments(&request, io.cfg);
                self.decide(caller, records, reply, log, io)
            }
            RequestBody::ListPartitionReassignments(request) => {
                let reply = self.list_reassignments(&request);
                self.answer(caller, reply)
            }
            RequestBody::UnregisterBroker(request) => self.unregister(caller, &request, log, io),
            RequestBody::AllocateProducerIds(request) => {
                let (records, reply) = self.allocate_producer_ids(&request);
                self.decide(caller, records, reply, log, io)
            }
            _ => Answer::Close,
        }
    }

    /// Handles [`timers::SESSION`], which fences the broker, and [`timers::REBALANCE`], which elects preferred leaders.
    pub fn on_timer<W: MetadataWriter, D: Disk, F: Fx>(&mut self, id: TimerId, log: &mut W, io: &mut Io<'_, D, F>) {
        erase!(io);
        match id.class {
            timers::SESSION => self.session_expired(id.index as i32, log, io),
            timers::REBALANCE => {
                let records = self.preferred_elections(io.cfg);
                self.write(&records, log, io);
                start_rebalance(io);
            }
            _ => {}
        }
    }

    /// Sends the answers that waited for commits below `high_watermark`.
    pub fn on_committed<D: Disk, F: Fx>(&mut self, high_watermark: i64, io: &mut Io<'_, D, F>) {
        self.high_watermark = self.high_watermark.max(high_watermark);
        while let Some(waiting) = self.waiting.pop_front_if(|waiting| waiting.offset < self.high_watermark) {
            io.net.reply(io.fx, waiting.conn, waiting.reply);
        }
    }

    /// Ends this controller, because the node leads no more. Whether its last records will be committed is unknown, so
    /// the waiting requests are refused.
    pub fn deactivate<D: Disk, F: Fx>(self, io: &mut Io<'_, D, F>) {
        for waiting in self.waiting {
            io.net.reply(io.fx, waiting.conn, refuse(waiting.version, waiting.reply));
        }
        for id in self.contacts.keys() {
            io.fx.cancel_timer(session(*id));
        }
        io.fx.cancel_timer(REBALANCE);
    }

    /// Forgets the answers that wait on a closed connection.
    pub fn on_conn_down(&mut self, conn: ConnId) {
        self.waiting.retain(|waiting| waiting.conn != conn);
    }

    /// Appends `records`, and answers once they are committed.
    fn decide<W: MetadataWriter>(
        &mut self,
        caller: Caller,
        records: Vec<MetadataRecord>,
        reply: ResponseBody,
        log: &mut W,
        io: &mut DynIo<'_>,
    ) -> Answer {
        if self.write(&records, log, io) {
            self.answer(caller, reply)
        } else {
            Answer::Now(refuse(caller.version, reply))
        }
    }

    /// Answers once everything appended so far is committed, because the answer may depend on any of it.
    fn answer(&mut self, caller: Caller, reply: ResponseBody) -> Answer {
        if self.last_offset < self.high_watermark {
            return Answer::Now(reply);
        }
        let Caller { conn, version } = caller;
        self.waiting.push_back(Waiting { offset: self.last_offset, conn, version, reply });
        Answer::Later
    }

    /// Appends `records` and applies them to the image. Returns false, without any change, if this node leads no more.
    fn write<W: MetadataWriter>(&mut self, records: &[MetadataRecord], log: &mut W, io: &mut DynIo<'_>) -> bool {
        if records.is_empty() {
            return true;
        }
        let first = log.next_offset();
        let Some(last) = log.append(records, io) else { return false };
        assert_eq!(last - first + 1, records.len() as i64, "a batch begins at the end of the log");
        for (offset, record) in (first..).zip(records) {
            let applied = self.image.apply(offset, self.epoch, record, &mut |_| ());
            assert_eq!(applied, Ok(()), "the controller's own record {record:?} cannot be applied");
        }
        self.last_offset = last;
        true
    }
}

const REBALANCE: TimerId = TimerId { class: timers::REBALANCE, index: 0 };

fn session(broker: i32) -> TimerId {
    TimerId { class: timers::SESSION, index: broker as u32 }
}

/// Starts a broker's session anew.
fn start_session(broker: i32, io: &mut DynIo<'_>) {
    io.fx.set_timer(session(broker), io.cfg.session_timeout, io.cfg.session_timeout);
}

fn start_rebalance(io: &mut DynIo<'_>) {
    let interval = io.cfg.rebalance_interval;
    if interval.as_nanos() > 0 {
        io.fx.set_timer(REBALANCE, interval, interval);
    }
}
