//! Any order of requests of producers, answers of leaders, alarms and failovers.

use std::collections::BTreeMap;

use crate::common::*;
use proptest::prelude::*;
use tribunal_protocol::ErrorCode;
use tribunal_transactions::{Alarm, State, Transactions};

#[derive(Clone, Debug)]
enum Step {
    /// A producer asks for its epoch, either as a new process, or with the id and epoch that it has.
    Init {
        client: u32,
        states: bool,
    },
    Add {
        client: u32,
        partition: i32,
        verify: bool,
    },
    /// Commit or abort, perhaps with the epoch before the producer's present one.
    End {
        client: u32,
        commit: bool,
        again: bool,
    },
    /// A leader has written one of the requested markers.
    Mark(usize),
    /// A leader reports a marker of an earlier transaction.
    MarkAgain(usize),
    /// One of the set alarms goes off.
    Ring(usize),
    Expire,
    Hold,
    CommitAll,
    Refuse(bool),
    OutOfIds(bool),
    /// The epochs are used up at once, so that the next one is the last.
    Exhaust,
    Failover,
}

fn steps() -> impl Strategy<Value = Step> {
    let client = || 1..=3_u32;
    prop_oneof![
        4 => (client(), any::<bool>()).prop_map(|(client, states)| Step::Init { client, states }),
        6 => (client(), 0..3_i32, prop::bool::weighted(0.2))
            .prop_map(|(client, partition, verify)| Step::Add { client, partition, verify }),
        5 => (client(), any::<bool>(), prop::bool::weighted(0.3))
            .prop_map(|(client, commit, again)| Step::End { client, commit, again }),
        8 => any::<usize>().prop_map(Step::Mark),
        1 => any::<usize>().prop_map(Step::MarkAgain),
        2 => any::<usize>().prop_map(Step::Ring),
        1 => Just(Step::Expire),
        1 => Just(Step::Hold),
        3 => Just(Step::CommitAll),
        1 => any::<bool>().prop_map(Step::Refuse),
        1 => any::<bool>().prop_map(Step::OutOfIds),
        1 => Just(Step::Exhaust),
        2 => Just(Step::Failover),
    ]
}

struct Story {
    run: Run,
    /// The last answer to each client.
    known: BTreeMap<u32, Producer>,
    next_client: u32,
    /// Every marker that was ever requested.
    sent: Vec<Marker>,
    /// The decision for each transaction, by the producer of its markers.
    decided: BTreeMap<Producer, bool>,
    /// The highest epoch of each producer id.
    epochs: BTreeMap<i64, i16>,
    before: Option<State>,
}

impl Story {
    fn new(level: i16) -> Story {
        let mut run = Run::new(level);
        run.cfg.id_expiration_ms = 10;
        Story {
            run,
            known: BTreeMap::new(),
            next_client: 100,
            sent: Vec::new(),
            decided: BTreeMap::new(),
            epochs: BTreeMap::new(),
            before: None,
        }
    }

    fn take(&mut self, step: Step) {
        let bumps = self.run.level >= 2;
        // Each request has a connection of its own, because its answer may come later or never.
        let conn = self.next_client;
        self.next_client += 1;
        let known = |client: u32| self.known.get(&client).copied();
        match step {
            Step::Init { client, states } => {
                let expected = known(client).filter(|_| states);
                self.run.init(conn, expected, 5);
                self.told(conn, client);
            }
            Step::Add { client, partition, verify } => {
                let Some(producer) = known(client) else { return };
                let version = if bumps { 5 } else { 4 };
                self.run.add(conn, producer, partition, version, verify);
            }
            Step::End { client, commit, again } => {
                let Some((id, epoch)) = known(client) else { return };
                let epoch = if again { epoch.saturating_sub(1).max(0) } else { epoch };
                self.run.end(conn, (id, epoch), commit, if bumps { 5 } else { 4 });
                if bumps {
                    self.told(conn, client);
                }
            }
            Step::Mark(which) => {
                let Some(marker) = pick(self.run.markers.iter(), which).cloned() else { return };
                self.run.mark(&marker);
            }
            Step::MarkAgain(which) => {
                let Some(marker) = pick(self.sent.iter(), which).cloned() else { return };
                // A marker of an earlier epoch has no effect. Before `transaction.version` 2 it could not be
                // distinguished from a marker of the next transaction, so a coordinator accepts one answer for each
                // marker.
                if bumps {
                    self.run.mark(&marker);
                }
            }
            Step::Ring(which) => {
                let Some(alarm) = pick(self.run.alarms.keys(), which).cloned() else { return };
                self.run.ring(alarm);
            }
            Step::Expire => {
                self.run.now_ms += 20;
                self.run.step(|machine, cx, out| machine.expire(cx, out));
            }
            Step::Hold => self.run.holds = true,
            Step::CommitAll => self.run.commit_all(),
            Step::Refuse(refuses) => self.run.refuses = refuses.then_some(ErrorCode::CoordinatorNotAvailable),
            Step::OutOfIds(out) => self.run.out_of_ids = out,
            Step::Exhaust => self.exhaust(),
            Step::Failover => self.run.failover(),
        }
        self.run.now_ms += 1;
    }

    /// Notes the answer to a request about its producer.
    fn told(&mut self, conn: u32, client: u32) {
        if let Some((ErrorCode::None, producer)) = self.run.answer(conn) {
            self.known.insert(client, producer);
        }
    }

    /// Writes the last epoch, as if all earlier ones had been used.
    fn exhaust(&mut self) {
        let idle = |one: &tribunal_transactions::Transaction| {
            one.pending.is_none() && matches!(one.entry.state, State::CompleteCommit | State::CompleteAbort)
        };
        let Some(one) = self.run.machine.get(&ID.into()).filter(|one| idle(one)) else { return };
        if !self.run.parked.is_empty() || one.entry.epoch >= i16::MAX - 1 {
            return;
        }
        let mut entry = one.entry.clone();
        entry.epoch = i16::MAX - 1;
        let producer = (entry.producer_id, entry.epoch);
        self.run.log.push(entry.to_record(&ID.into()).encode(1).unwrap());
        self.run.committed = self.run.log.len();
        self.run.failover();
        self.known.insert(1, producer);
    }

    fn check(&mut self) {
        let Some(one) = self.run.machine.get(&ID.into()) else {
            self.before = None;
            return;
        };
        let entry = &one.entry;
        for marker in &self.run.markers {
            let decided = *self.decided.entry(marker.producer).or_insert(marker.commit);
            // With `transaction.version` 0 a producer has one epoch for many transactions.
            assert!(self.run.level < 2 || decided == marker.commit, "both committed and aborted: {marker:?}");
            assert_eq!(marker.producer, (entry.producer_id, entry.epoch), "a marker of another transaction");
            assert_eq!(marker.commit, entry.state == State::PrepareCommit, "a marker against the decision");
            if !self.sent.contains(marker) {
                self.sent.push(marker.clone());
            }
        }
        let highest = self.epochs.entry(entry.producer_id).or_insert(entry.epoch);
        assert!(*highest <= entry.epoch, "the epoch of {} goes back to {}", entry.producer_id, entry.epoch);
        *highest = entry.epoch;
        match (self.before, entry.state) {
            (Some(State::PrepareCommit), now) => {
                assert!(matches!(now, State::PrepareCommit | State::CompleteCommit), "committed, then {now:?}");
            }
            (Some(State::PrepareAbort), now) => {
                assert!(matches!(now, State::PrepareAbort | State::CompleteAbort), "aborted, then {now:?}");
            }
            _ => {}
        }
        self.before = Some(entry.state);
        match entry.state {
            State::PrepareCommit | State::PrepareAbort => {
                let unmarked = one.unmarked.len();
                assert!(unmarked <= entry.partitions.len());
                assert!(self.run.markers.len() >= unmarked, "a partition without a marker, and none is to be sent");
            }
            _ => {
                assert!(one.unmarked.is_empty());
                assert!(entry.state == State::Ongoing || entry.partitions.is_empty());
                assert!(self.run.markers.is_empty(), "complete, and markers are missing: {:?}", self.run.markers);
            }
        }
        // A timeout is set while a transaction is open.
        let set = self.run.alarms.contains_key(&Alarm::Timeout(ID.into()));
        assert_eq!(set, entry.state == State::Ongoing);
        assert_eq!(
            durable(&self.run.replayed()),
            durable(&self.run.machine),
            "another coordinator would know more or less"
        );
    }

    /// Ends all failures. Decisions are then carried out, and a producer can begin.
    fn heal(&mut self) {
        self.run.refuses = None;
        self.run.out_of_ids = false;
        self.run.commit_all();
        self.check();
        for _ in 0..3 {
            self.run.mark_all();
            let alarm = Alarm::Complete(ID.into());
            if self.run.alarms.contains_key(&alarm) {
                self.run.ring(alarm);
            }
        }
        self.check();
        let conn = self.next_client;
        self.run.init(conn, None, 5);
        if self.run.answer(conn).unwrap().0 == ErrorCode::ConcurrentTransactions {
            self.check();
            self.run.mark_all();
            self.check();
            self.run.init(conn + 1, None, 5);
            assert_eq!(self.run.error(conn + 1), ErrorCode::None);
        }
        self.check();
    }
}

fn pick<T>(mut of: impl Iterator<Item = T> + Clone, which: usize) -> Option<T> {
    let count = of.clone().count();
    if count == 0 { None } else { of.nth(which % count) }
}

/// The entries in the log of the ids that have an epoch. The others are not written yet.
fn durable(machine: &Transactions) -> Vec<(String, String)> {
    let written = machine.iter().filter(|(_, one)| one.entry.epoch >= 0);
    written
        .map(|(id, one)| {
            let mut entry = one.entry.clone();
            entry.last_epoch = -1;
            if entry.client_version == 0 {
                // Version 0 of a record cannot express this field.
                entry.previous_producer_id = -1;
            }
            (id.to_string(), format!("{entry:?}"))
        })
        .collect()
}

proptest! {
    #[test]
    fn every_transaction_has_one_outcome_across_failovers(
        level in prop_oneof![Just(0_i16), Just(2)],
        steps in prop::collection::vec(steps(), 1..120),
    ) {
        let mut story = Story::new(level);
        for step in steps {
            story.take(step);
            story.check();
        }
        story.heal();
    }
}
