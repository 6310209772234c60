//! The state machine of transactions.

use std::collections::BTreeSet;

use tribunal_common::{Bugs, SaferPaths, TransactionDefaults, planted};
use tribunal_contract::{SharedMap, Span};
use tribunal_protocol::{ErrorCode, Str};

use crate::entry::{Entry, NO_EPOCH, Partition};
use crate::out::{Alarm, Asker, Out, Then, Write};
use crate::state::State;

/// The input of a step beside the request.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The wall clock, in milliseconds since the epoch. It stamps changes and decides what has expired.
    pub now_ms: i64,
    /// The broker's settings for transactions.
    pub cfg: &'a TransactionDefaults,
    /// The cluster's level of `transaction.version`.
    pub level: i16,
    /// A producer id that no producer has, if one is available.
    pub spare_id: Option<i64>,
    /// The planted bugs.
    pub bugs: Bugs,
}

/// A transactional id with its state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Transaction {
    /// The entry according to the committed log.
    pub entry: Entry,
    /// The state of the pending change. `None` if no change is pending.
    pub pending: Option<State>,
    /// The partitions that may not have their markers yet. Empty unless the transaction is being ended.
    pub unmarked: BTreeSet<Partition>,
}

/// The transactional ids of one partition of `__transaction_state`, in one leader epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Transactions {
    pub(crate) by_id: SharedMap<Str, Transaction>,
    pub(crate) safer: SaferPaths,
}

impl Transactions {
    /// The paths that were safer than Kafka's, until the caller reports them.
    pub fn safer_paths(&mut self) -> &mut SaferPaths {
        &mut self.safer
    }

    /// A transactional id, if it exists.
    pub fn get(&self, id: &Str) -> Option<&Transaction> {
        self.by_id.get(id)
    }

    /// All transactional ids.
    pub fn iter(&self) -> impl Iterator<Item = (&Str, &Transaction)> {
        self.by_id.iter()
    }

    /// All transactional ids, as a map that a check can keep a copy of.
    pub fn by_id(&self) -> &SharedMap<Str, Transaction> {
        &self.by_id
    }

    /// Handles an alarm.
    pub fn on_alarm(&mut self, alarm: &Alarm, cx: Context<'_>, out: &mut Out) {
        match alarm {
            Alarm::Timeout(id) => self.timed_out(id, cx, out),
            Alarm::Complete(id) => self.complete(id, cx, out),
        }
    }

    /// Writes a change of a transaction's state. The change is pending until its record is committed.
    pub(crate) fn change(&mut self, id: &Str, to: Entry, mut asker: Option<Asker>, cx: Context<'_>, out: &mut Out) {
        let Some(transaction) = self.by_id.get_mut(id) else { return };
        if planted!(cx.bugs, Redpanda6018)
            && let Some(asker) = asker.take()
        {
            let told = told(&asker, &to, cx);
            out.answer(asker, Ok(told));
        }
        debug_assert!(to.state.may_follow(transaction.entry.state), "{:?} -> {to:?}", transaction.entry);
        transaction.pending = Some(to.state);
        let record = (to.to_record(id), to.record_version(cx.level));
        let then = Then::Move { id: id.clone(), to: Box::new(to), asker };
        out.writes.push(Write { records: vec![record], then });
    }

    /// Handles the commit of a write. Writes are committed in the order in which they were appended.
    pub fn committed(&mut self, then: Then, cx: Context<'_>, out: &mut Out) {
        let (id, to, asker) = match then {
            Then::Forget { ids } => {
                for id in ids {
                    self.by_id.remove(&id);
                }
                return;
            }
            Then::Move { id, to, asker } => (id, *to, asker),
        };
        let Some(transaction) = self.by_id.get_mut(&id) else { return };
        let before = transaction.entry.state;
        let state = to.state;
        transaction.pending = None;
        transaction.entry = to;
        if let Some(asker) = asker {
            let told = told(&asker, &transaction.entry, cx);
            out.answer(asker, Ok(told));
        }
        match state {
            State::Ongoing if before != State::Ongoing => {
                let timeout = Span::from_millis(transaction.entry.timeout_ms.max(0) as u64);
                out.alarms.push((Alarm::Timeout(id), Some(timeout)));
            }
            State::PrepareCommit | State::PrepareAbort => {
                if before == State::Ongoing {
                    out.alarms.push((Alarm::Timeout(id.clone()), None));
                }
                self.send_markers(&id, cx, out);
            }
            _ => {}
        }
    }

    /// Handles the failure to append the records of a write. The entries stay unchanged.
    pub fn refused(&mut self, then: Then, error: ErrorCode, cx: Context<'_>, out: &mut Out) {
        let (id, to, asker) = match then {
            Then::Forget { ids } => {
                for id in ids {
                    if let Some(transaction) = self.by_id.get_mut(&id) {
                        transaction.pending = None;
                    }
                }
                return;
            }
            Then::Move { id, to, asker } => (id, to, asker),
        };
        if let Some(asker) = asker {
            out.answer(asker, Err(error));
        }
        let Some(transaction) = self.by_id.get_mut(&id) else { return };
        match to.state {
            // The markers are written, and only this record is missing. The change stays pending.
            State::CompleteCommit | State::CompleteAbort => {
                out.alarms.push((Alarm::Complete(id), Some(retry_after(cx))));
            }
            _ => {
                transaction.pending = None;
                if transaction.entry.epoch == NO_EPOCH {
                    self.by_id.remove(&id);
                }
            }
        }
    }

    /// Ends this coordinator. The waiting requests belong to uncommitted writes, and the caller answers them.
    pub fn unload(&mut self, out: &mut Out) {
        for id in self.by_id.keys() {
            out.alarms.push((Alarm::Timeout(id.clone()), None));
            out.alarms.push((Alarm::Complete(id.clone()), None));
        }
    }
}

/// The producer id and epoch that a request is answered with, once its change is made.
fn told(asker: &Asker, entry: &Entry, cx: Context<'_>) -> (i64, i16) {
    match asker {
        // The producer's next epoch is known, so the producer need not wait for the markers.
        Asker::End(_, version) if *version >= crate::end::NEXT_EPOCH_SINCE => {
            let next = entry.completed(cx.now_ms);
            (next.producer_id, next.epoch)
        }
        Asker::End(..) => (crate::entry::NO_ID, NO_EPOCH),
        _ => (entry.producer_id, entry.epoch),
    }
}

/// The time after which a refused write is tried again.
pub(crate) fn retry_after(cx: Context<'_>) -> Span {
    cx.cfg.abort_interval
}
