//! A transaction coordinator without a broker. Its log is a list of records, and the test decides the outcome of
//! markers.

#![allow(dead_code, reason = "each test file uses a part")]

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tribunal_common::{BrokerConfig, Bugs, Ticket, TransactionDefaults};
use tribunal_contract::{ConnId, Lane, NodeId};
use tribunal_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use tribunal_protocol::messages::{EndTxnRequest, InitProducerIdRequest};
use tribunal_protocol::{Bytes, ErrorCode, Str, TransactionRecord};
use tribunal_transactions::{Alarm, Context, Entry, Out, Reply, Then, Transactions};

pub const ID: &str = "tx";
pub const TOPIC: &str = "t";

/// A producer id and epoch.
pub type Producer = (i64, i16);

pub fn ticket(client: u32) -> Ticket {
    let conn = ConnId { initiator: NodeId(client), acceptor: NodeId(0), lane: Lane(8), attempt: 0 };
    Ticket { conn, part: 0 }
}

/// A marker that a partition must get.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Marker {
    pub id: Str,
    pub producer: Producer,
    pub commit: bool,
    pub partition: i32,
}

/// A coordinator with its log and its outputs.
#[derive(Clone, Debug)]
pub struct Run {
    pub machine: Transactions,
    pub cfg: TransactionDefaults,
    pub level: i16,
    pub now_ms: i64,
    /// Whether no producer id is available.
    pub out_of_ids: bool,
    pub next_id: i64,
    /// Whether writes stay uncommitted until `commit_all`.
    pub holds: bool,
    /// The error with which the log refuses records, if it does.
    pub refuses: Option<ErrorCode>,
    pub log: Vec<(Bytes, Option<Bytes>)>,
    /// The number of committed records.
    pub committed: usize,
    pub parked: VecDeque<(usize, Then)>,
    pub answers: BTreeMap<ConnId, Reply>,
    pub alarms: BTreeMap<Alarm, u64>,
    pub markers: BTreeSet<Marker>,
}

impl Run {
    pub fn new(level: i16) -> Run {
        Run {
            machine: Transactions::default(),
            cfg: BrokerConfig::new(1, vec![1]).transactions,
            level,
            now_ms: 1_000,
            out_of_ids: false,
            next_id: 100,
            holds: false,
            refuses: None,
            log: Vec::new(),
            committed: 0,
            parked: VecDeque::new(),
            answers: BTreeMap::new(),
            alarms: BTreeMap::new(),
            markers: BTreeSet::new(),
        }
    }

    pub fn step(&mut self, act: impl FnOnce(&mut Transactions, Context<'_>, &mut Out)) {
        let cfg = self.cfg.clone();
        let spare = (!self.out_of_ids).then_some(self.next_id);
        let cx = Context { now_ms: self.now_ms, cfg: &cfg, level: self.level, spare_id: spare, bugs: Bugs::NONE };
        let mut out = Out::default();
        act(&mut self.machine, cx, &mut out);
        let mut outs = VecDeque::from([out]);
        loop {
            while let Some(out) = outs.pop_front() {
                self.next_id += i64::from(out.took_id);
                for (alarm, after) in out.alarms {
                    match after {
                        Some(after) => self.alarms.insert(alarm, after.as_millis()),
                        None => self.alarms.remove(&alarm),
                    };
                }
                for (ticket, reply) in out.replies {
                    let twice = self.answers.insert(ticket.conn, reply);
                    assert!(twice.is_none(), "two answers to one request");
                }
                for markers in out.markers {
                    for (_, partition) in markers.partitions {
                        let (id, producer) = (markers.id.clone(), (markers.producer_id, markers.epoch));
                        self.markers.insert(Marker { id, producer, commit: markers.commit, partition });
                    }
                }
                for write in out.writes {
                    match self.refuses {
                        Some(error) => {
                            let mut out = Out::default();
                            self.machine.refused(write.then, error, cx, &mut out);
                            outs.push_back(out);
                        }
                        None => {
                            for (record, version) in write.records {
                                self.log.push(record.encode(version).unwrap());
                            }
                            self.parked.push_back((self.log.len(), write.then));
                        }
                    }
                }
            }
            if self.holds {
                break;
            }
            let Some((end, then)) = self.parked.pop_front() else { break };
            self.committed = end;
            let mut out = Out::default();
            self.machine.committed(then, cx, &mut out);
            outs.push_back(out);
        }
    }

    pub fn commit_all(&mut self) {
        self.holds = false;
        self.step(|_, _, _| {});
    }

    /// Starts another coordinator from the committed records.
    pub fn failover(&mut self) {
        let mut out = Out::default();
        self.machine.unload(&mut out);
        for (alarm, after) in out.alarms {
            assert_eq!(after, None);
            self.alarms.remove(&alarm);
        }
        assert!(self.alarms.is_empty(), "alarms outlive the coordinator: {:?}", self.alarms);
        self.machine = self.replayed();
        self.log.truncate(self.committed);
        self.parked.clear();
        self.markers.clear();
        self.step(|machine, cx, out| machine.loaded(cx, out));
    }

    /// The state that another coordinator reads from the committed log.
    pub fn replayed(&self) -> Transactions {
        let mut machine = Transactions::default();
        for (key, value) in &self.log[..self.committed] {
            let record = TransactionRecord::decode(key.clone(), value.clone()).unwrap().unwrap();
            assert!(machine.replay(record), "a record that no coordinator writes");
        }
        machine
    }

    pub fn init(&mut self, client: u32, expected: Option<Producer>, version: i16) {
        let (producer_id, producer_epoch) = expected.unwrap_or((-1, -1));
        let request = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 60_000,
            producer_id,
            producer_epoch,
            ..Default::default()
        };
        self.step(|machine, cx, out| machine.init(ticket(client), version, &request, cx, out));
    }

    pub fn add(&mut self, client: u32, producer: Producer, partition: i32, version: i16, verify_only: bool) {
        let request = AddPartitionsToTxnTransaction {
            transactional_id: ID.into(),
            producer_id: producer.0,
            producer_epoch: producer.1,
            verify_only,
            topics: vec![AddPartitionsToTxnTopic { name: TOPIC.into(), partitions: vec![partition] }],
        };
        self.step(|machine, cx, out| {
            machine.add_partitions(ticket(client), version, &request, |_, partition| partition < 10, cx, out);
        });
    }

    pub fn end(&mut self, client: u32, producer: Producer, committed: bool, version: i16) {
        let request = EndTxnRequest {
            transactional_id: ID.into(),
            producer_id: producer.0,
            producer_epoch: producer.1,
            committed,
        };
        self.step(|machine, cx, out| machine.end(ticket(client), version, &request, cx, out));
    }

    /// Notes that a leader has written a marker.
    pub fn mark(&mut self, marker: &Marker) {
        self.markers.remove(marker);
        self.step(|machine, cx, out| {
            machine.marked(&marker.id, marker.producer, &TOPIC.into(), marker.partition, cx, out);
        });
    }

    pub fn mark_all(&mut self) {
        while let Some(marker) = self.markers.first().cloned() {
            self.mark(&marker);
        }
    }

    pub fn ring(&mut self, alarm: Alarm) {
        assert!(self.alarms.remove(&alarm).is_some(), "{alarm:?} is not set");
        self.step(|machine, cx, out| machine.on_alarm(&alarm, cx, out));
    }

    pub fn entry(&self) -> &Entry {
        &self.machine.get(&ID.into()).expect("there is a transactional id").entry
    }

    /// The error, producer id and epoch of a client's answer.
    pub fn answer(&mut self, client: u32) -> Option<(ErrorCode, Producer)> {
        Some(match self.answers.remove(&ticket(client).conn)? {
            Reply::Init(one) => (ErrorCode::from_code(one.error_code), (one.producer_id, one.producer_epoch)),
            Reply::End(one) => (ErrorCode::from_code(one.error_code), (one.producer_id, one.producer_epoch)),
            Reply::Offsets(one) => (ErrorCode::from_code(one.error_code), (-1, -1)),
            Reply::Partitions(one) => {
                let code = one.topic_results[0].results_by_partition[0].partition_error_code;
                (ErrorCode::from_code(code), (-1, -1))
            }
        })
    }

    pub fn error(&mut self, client: u32) -> ErrorCode {
        self.answer(client).expect("an answer").0
    }
}
