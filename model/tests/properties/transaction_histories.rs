//! Anomalies of histories with transactions: hand-made histories that have each of them, and good ones that do not.

use std::collections::BTreeSet;

use crate::common::{BILLS, ORDERS, names};
use bytes::Bytes;
use tribunal_common::{ClientObs, TopicIdPartition, TransactionOutcome};
use tribunal_contract::{NodeId, Time};
use tribunal_model::{History, Pipeline, Promises, Property, Violation, processed};

const READER: u32 = 9;

/// A history, written as one line for each operation.
struct Past {
    history: History,
    now: u64,
    next: [u64; 10],
}

impl Past {
    fn new() -> Past {
        Past { history: History::new(), now: 0, next: [0; 10] }
    }

    fn tell(&mut self, node: u32, obs: ClientObs) {
        self.now += 1_000_000;
        self.history.record(Time(self.now), NodeId(node), &obs);
    }

    fn begin(&mut self, node: u32) {
        self.tell(node, ClientObs::TransactionBegun { number: 0 });
    }

    fn end(&mut self, node: u32, outcome: TransactionOutcome) {
        self.tell(node, ClientObs::TransactionEnded { number: 0, outcome });
    }

    fn commit(&mut self, node: u32) {
        self.end(node, TransactionOutcome::Committed);
    }

    fn write(&mut self, node: u32, partition: TopicIdPartition, offset: i64) {
        self.write_value(node, partition, offset, format!("{}@{offset}", { partition.topic.0 }));
    }

    fn write_value(&mut self, node: u32, partition: TopicIdPartition, offset: i64, value: String) {
        let id = self.next[node as usize];
        self.next[node as usize] += 1;
        self.tell(node, ClientObs::Send { id, partition, key: None, value: Some(Bytes::from(value)) });
        self.tell(node, ClientObs::Acknowledged { id, partition, offset });
    }

    fn read(&mut self, node: u32, partition: TopicIdPartition, offset: i64) {
        let value = format!("{}@{offset}", { partition.topic.0 });
        self.read_value(node, partition, offset, value);
    }

    fn read_value(&mut self, node: u32, partition: TopicIdPartition, offset: i64, value: String) {
        let value = Some(Bytes::from(value));
        self.tell(node, ClientObs::Polled { partition, offset, timestamp: 0, key: None, value });
    }

    fn judge(&self, promises: Promises) -> Vec<Violation> {
        let promises = Promises { cycles: true, read_committed: BTreeSet::from([NodeId(READER)]), ..promises };
        self.history.judge(&promises, &names(), None).violations
    }

    fn broken(&self) -> BTreeSet<Property> {
        self.judge(Promises::default()).into_iter().map(|violation| violation.property).collect()
    }
}

#[test]
fn transactions_in_one_order_have_no_anomaly() {
    let mut past = Past::new();
    for turn in 0..20 {
        let node = 1 + turn as u32 % 2;
        past.begin(node);
        past.write(node, ORDERS, turn * 2);
        past.write(node, BILLS, turn * 2);
        past.commit(node);
        past.read(READER, ORDERS, turn * 2);
        past.read(READER, BILLS, turn * 2);
    }
    assert_eq!(past.broken(), BTreeSet::new());
}

/// Transactions of producers 1 and 2 that write in opposite orders.
fn write_cycle() -> Past {
    let mut past = Past::new();
    past.begin(1);
    past.begin(2);
    past.write(1, ORDERS, 0);
    past.write(2, ORDERS, 1);
    past.write(2, BILLS, 0);
    past.write(1, BILLS, 1);
    past.commit(1);
    past.commit(2);
    past
}

#[test]
fn writes_in_opposite_orders_are_g0_and_told_with_their_records() {
    let violations = write_cycle().judge(Promises::default());
    let [violation] = &violations[..] else { panic!("{violations:?}") };
    assert_eq!(violation.property, Property::G0);
    assert!(violation.detail.contains("writes orders/0 offset 0, and the transaction of b2"), "{}", violation.detail);
    assert!(violation.detail.contains("writes bills/0 offset 0, and the transaction of b1"), "{}", violation.detail);
}

#[test]
fn an_aborted_transaction_takes_no_part_in_cycles() {
    let mut past = Past::new();
    past.begin(1);
    past.begin(2);
    past.write(1, ORDERS, 0);
    past.write(2, ORDERS, 1);
    past.write(2, BILLS, 0);
    past.write(1, BILLS, 1);
    past.end(1, TransactionOutcome::Aborted);
    past.commit(2);
    assert_eq!(past.broken(), BTreeSet::new());
    past.read(READER, ORDERS, 0);
    assert_eq!(past.broken(), BTreeSet::from([Property::AbortedRead]));
}

#[test]
fn writes_that_contradict_time_are_g0_realtime() {
    let mut past = Past::new();
    past.begin(1);
    past.write(1, ORDERS, 5);
    past.commit(1);
    past.begin(2);
    past.write(2, ORDERS, 4);
    past.commit(2);
    assert_eq!(past.broken(), BTreeSet::from([Property::G0Realtime]));
}

#[test]
fn writes_that_contradict_their_process_are_g0_process_and_nonmonotonic() {
    let mut past = Past::new();
    past.begin(1);
    past.write(1, ORDERS, 5);
    past.commit(1);
    past.begin(1);
    past.write(1, ORDERS, 4);
    past.commit(1);
    let broken = past.broken();
    assert!(broken.contains(&Property::G0Process) && broken.contains(&Property::NonmonotonicSend), "{broken:?}");
}

#[test]
fn transactions_that_read_each_other_are_g1c() {
    let mut past = Past::new();
    past.begin(1);
    past.begin(2);
    past.write(1, ORDERS, 0);
    past.write(2, BILLS, 0);
    past.read(1, BILLS, 0);
    past.read(2, ORDERS, 0);
    past.commit(1);
    past.commit(2);
    assert_eq!(past.broken(), BTreeSet::from([Property::G1c]));
}

#[test]
fn a_read_of_a_later_transaction_of_the_process_is_g1c_process() {
    let mut past = Past::new();
    past.begin(1);
    past.read(1, ORDERS, 0);
    past.commit(1);
    past.begin(1);
    past.write(1, ORDERS, 0);
    past.commit(1);
    let broken = past.broken();
    assert!(broken.contains(&Property::G1cProcess) && broken.contains(&Property::G1cRealtime), "{broken:?}");
}

#[test]
fn a_transaction_that_sees_half_of_another_is_a_fractured_read_and_g_single() {
    let mut past = Past::new();
    past.write(3, BILLS, 0);
    past.begin(1);
    past.write(1, ORDERS, 0);
    past.write(1, BILLS, 1);
    past.commit(1);
    past.begin(2);
    past.read(2, ORDERS, 0);
    past.read(2, BILLS, 0);
    past.commit(2);
    assert_eq!(past.broken(), BTreeSet::from([Property::FracturedRead, Property::GSingle]));
}

#[test]
fn transactions_that_miss_each_others_writes_are_g2_item() {
    let mut past = Past::new();
    past.write(3, ORDERS, 0);
    past.write(3, BILLS, 0);
    past.begin(1);
    past.begin(2);
    past.read(1, ORDERS, 0);
    past.read(2, BILLS, 0);
    past.write(1, BILLS, 1);
    past.write(2, ORDERS, 1);
    past.commit(1);
    past.commit(2);
    assert_eq!(past.broken(), BTreeSet::from([Property::G2Item]));
}

#[test]
fn a_transaction_that_polls_its_own_send_is_a_precommitted_read() {
    let mut past = Past::new();
    past.begin(1);
    past.write(1, ORDERS, 0);
    past.read(1, ORDERS, 0);
    past.commit(1);
    assert_eq!(past.broken(), BTreeSet::from([Property::PrecommittedRead]));
}

#[test]
fn sends_of_one_transaction_that_go_back_or_have_others_between_are_told_apart() {
    let mut past = Past::new();
    past.begin(1);
    past.write(1, ORDERS, 3);
    past.write(1, ORDERS, 2);
    past.commit(1);
    assert_eq!(past.broken(), BTreeSet::from([Property::IntNonmonotonicSend]));
    let mut past = Past::new();
    past.begin(1);
    past.begin(2);
    past.write(1, ORDERS, 0);
    past.write(2, ORDERS, 1);
    past.write(1, ORDERS, 2);
    past.commit(1);
    past.commit(2);
    assert!(past.broken().contains(&Property::IntSendSkip));
}

#[test]
fn sends_beside_transactions_are_in_order_only_if_that_is_promised() {
    let mut past = Past::new();
    past.begin(1);
    past.write(1, ORDERS, 0);
    past.commit(1);
    // A failover has taken the first record back, and its offset is given out again.
    past.write_value(2, ORDERS, 1, "taken back".to_owned());
    past.write_value(2, ORDERS, 1, "kept".to_owned());
    let of_sends = [Property::IntNonmonotonicSend, Property::IntSendSkip, Property::NonmonotonicSend];
    let broken = past.broken();
    assert!(of_sends.iter().all(|property| !broken.contains(property)), "{broken:?}");
    let violations = past.judge(Promises { ordered: BTreeSet::from([NodeId(2)]), ..Promises::default() });
    assert!(violations.iter().any(|one| one.property == Property::NonmonotonicSend), "{violations:?}");
}

#[test]
fn an_offset_that_a_transaction_is_given_again_is_told_by_the_transaction_it_belongs_to() {
    let twice = |in_one: bool| {
        let mut past = Past::new();
        past.begin(1);
        past.write_value(1, ORDERS, 0, "first".to_owned());
        if !in_one {
            past.commit(1);
            past.begin(1);
        }
        past.write_value(1, ORDERS, 0, "second".to_owned());
        past.commit(1);
        past.broken()
    };
    assert!(twice(true).contains(&Property::IntNonmonotonicSend));
    let broken = twice(false);
    assert!(
        broken.contains(&Property::NonmonotonicSend) && !broken.contains(&Property::IntNonmonotonicSend),
        "{broken:?}"
    );
}

#[test]
fn committed_records_must_be_read_and_aborted_ones_need_not() {
    let mut past = Past::new();
    for (offset, outcome) in [(0, TransactionOutcome::Aborted), (2, TransactionOutcome::Committed)] {
        past.begin(1);
        past.write(1, ORDERS, offset);
        past.end(1, outcome);
    }
    past.write(3, ORDERS, 4);
    past.read(READER, ORDERS, 4);
    let auditor = Some(NodeId(READER));
    let violations = past.judge(Promises { final_polls: true, auditor, ..Promises::default() });
    let lost: Vec<&str> =
        violations.iter().filter(|one| one.property == Property::LostWrite).map(|one| &one.detail[..]).collect();
    assert!(lost.len() == 1 && lost[0].starts_with("orders/0 offset 2,"), "{violations:?}");
}

#[test]
fn a_pipeline_makes_one_record_of_each() {
    let pipeline = Pipeline { name: "billing".into(), from: vec![ORDERS.topic], to: BILLS.topic, reads_all: true };
    let promises =
        Promises { final_polls: true, auditor: Some(NodeId(READER)), pipelines: vec![pipeline], ..Promises::default() };
    let run = |outputs: &[&str]| {
        let mut past = Past::new();
        past.read_value(READER, ORDERS, 0, "a".into());
        past.read_value(READER, ORDERS, 1, "b".into());
        for (offset, output) in (0..).zip(outputs) {
            let value = String::from_utf8(processed("billing", output.as_bytes()).to_vec()).expect("text");
            past.read_value(READER, BILLS, offset, value);
        }
        let violations = past.judge(promises.clone());
        violations.into_iter().find(|one| one.property == Property::ExactlyOnce).map(|one| one.detail)
    };
    assert_eq!(run(&["b", "a"]), None);
    let missing = run(&["a"]).expect("b is missing");
    assert_eq!(missing, "orders/0 offset 1: the input has the value once, and the output of billing has it 0 times");
    assert!(run(&["a", "b", "a"]).expect("a is there twice").ends_with("has it 2 times"));
    let invented = run(&["a", "b", "c"]).expect("c has no input");
    assert!(invented.ends_with("offset 2: billing has written an output that has no input"), "{invented}");
}

/// A listener copies a record to another topic without a transaction. Its value is committed there, and the record is not.
#[test]
fn aborted_records_that_a_listener_has_copied_may_be_left_out() {
    let history = |acknowledged: bool| {
        let mut past = Past::new();
        past.write(2, ORDERS, 0);
        past.begin(1);
        let value = Some(Bytes::from("late"));
        past.tell(1, ClientObs::Send { id: 0, partition: ORDERS, key: None, value });
        if acknowledged {
            past.tell(1, ClientObs::Acknowledged { id: 0, partition: ORDERS, offset: 1 });
        }
        past.end(1, if acknowledged { TransactionOutcome::Committed } else { TransactionOutcome::Aborted });
        past.write(2, ORDERS, 3);
        // Node 3 reads what is not committed, too.
        past.read_value(3, ORDERS, 1, "late".to_owned());
        past.write_value(3, BILLS, 0, "late".to_owned());
        past.read(READER, ORDERS, 0);
        past.read(READER, ORDERS, 3);
        past.broken()
    };
    assert_eq!(history(false), BTreeSet::new());
    assert!(history(true).contains(&Property::PollSkip));
}
