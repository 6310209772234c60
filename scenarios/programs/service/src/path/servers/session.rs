//! The statements of one connection: which of them waits for a reply, and what becomes of their changes.
//!
//! A protocol reports what the server's replies say. Only for statements without a reply is the state of the transaction derived from
//! what was sent.

use std::collections::VecDeque;

use super::super::calls::{Call, Fate, Kind, Outcome, Purpose, Request};

/// Calls are given by their indexes.
#[derive(Default)]
pub(super) struct Statements {
    sent: u32,
    transactions: u32,
    waiting: VecDeque<usize>,
    last: Option<usize>,
    /// Those with a reply since the end of the last transaction.
    unsettled: Vec<usize>,
    /// Each with the length that `unsettled` had.
    savepoints: Vec<(String, usize)>,
    /// Whether a transaction is open that only a statement can commit.
    pub(super) is_open: bool,
    /// Whether any statement begins such a transaction, as with MySQL's `autocommit=0`.
    pub(super) lacks_autocommit: bool,
}

/// A connection during one transfer.
pub(super) struct Session<'s> {
    pub(super) statements: &'s mut Statements,
    pub(super) calls: &'s mut Vec<Call>,
    /// The call that this transfer would begin.
    pub(super) new: &'s Call,
}

fn request(calls: &mut [Call], at: usize) -> Option<&mut Request> {
    if let Kind::Request(request) = &mut calls[at].kind { Some(request) } else { None }
}

impl Session<'_> {
    /// Begins a call that waits for its reply. Without a request it is a handshake.
    pub(super) fn send(&mut self, request: Option<Request>, sent: Vec<u8>) -> usize {
        let at = self.add(request, sent);
        self.statements.waiting.push_back(at);
        at
    }

    /// Adds a call that gets no reply.
    pub(super) fn add(&mut self, request: Option<Request>, sent: Vec<u8>) -> usize {
        let (at, own) = (self.calls.len(), &mut *self.statements);
        (own.sent, own.last) = (own.sent + 1, Some(at));
        let kind = request.map_or(Kind::Connect, |request| Kind::Request(Request { number: own.sent, ..request }));
        self.calls.push(Call { kind, sent, ..self.new.clone() });
        at
    }

    /// The call that the next reply belongs to.
    pub(super) fn waiting(&self) -> Option<usize> {
        self.statements.waiting.front().copied()
    }

    pub(super) fn last(&self) -> Option<usize> {
        self.statements.last
    }

    pub(super) fn unsettled(&self) -> &[usize] {
        &self.statements.unsettled
    }

    pub(super) fn purpose(&self, at: usize) -> Purpose {
        self.calls[at].request().map_or(Purpose::Other, |request| request.purpose.clone())
    }

    /// The data of the present reply. What a server sends unasked goes to the last call, such as a subscription.
    pub(super) fn received(&mut self) -> Option<&mut Vec<u8>> {
        let at = self.waiting().or(self.last())?;
        self.calls[at].ended = self.new.at;
        Some(&mut self.calls[at].received)
    }

    /// The waiting call has succeeded, and has changed so many rows.
    pub(super) fn reply(&mut self, result: String, rows: Option<u64>) -> Option<usize> {
        let at = self.statements.waiting.pop_front()?;
        self.statements.unsettled.push(at);
        self.set_result(at, Outcome::Done(result), rows);
        Some(at)
    }

    /// The server has refused the waiting call.
    pub(super) fn refuse(&mut self, error: String) -> Option<usize> {
        let at = self.reply(String::new(), None)?;
        self.set_result(at, Outcome::Failed(error), None);
        Some(at)
    }

    /// The server has refused something that had no call so far, such as the preparation of a statement.
    pub(super) fn refuse_other(&mut self, request: Option<Request>, error: String) -> Option<usize> {
        let (last, at) = (self.last(), self.add(request, Vec::new()));
        self.statements.waiting.push_front(at);
        self.statements.last = last;
        self.refuse(error)
    }

    pub(super) fn set_result(&mut self, at: usize, outcome: Outcome, rows: Option<u64>) {
        let call = &mut self.calls[at];
        if let Kind::Request(request) = &mut call.kind {
            request.rows = rows;
            if matches!(outcome, Outcome::Failed(_)) {
                request.fate = Fate::Refused;
            }
        }
        if let Outcome::Failed(error) = &outcome {
            super::add_value(&mut call.received, error.as_bytes());
        }
        (call.outcome, call.ended) = (outcome, self.new.at);
    }

    /// Notes that the result of one call follows from another.
    pub(super) fn link(&mut self, at: usize, cause: usize) {
        link(self.calls, at, Some(cause));
    }

    /// Applies a statement about savepoints that has succeeded.
    pub(super) fn apply_savepoint(&mut self, at: usize) {
        let (purpose, own) = (self.purpose(at), &mut *self.statements);
        let place = |name: &String| own.savepoints.iter().rposition(|(one, _)| one == name);
        match &purpose {
            Purpose::Savepoint(name) => own.savepoints.push((name.clone(), own.unsettled.len())),
            Purpose::Release(name) if let Some(place) = place(name) => own.savepoints.truncate(place),
            Purpose::RollbackTo(name) if let Some(place) = place(name) => {
                own.savepoints.truncate(place + 1);
                let undone = own.unsettled.split_off(own.savepoints[place].1);
                own.decide(self.calls, &undone, Fate::RolledBack, Some(at));
                self.add_to_result(at, "rolled back to a savepoint");
            }
            _ => {}
        }
    }

    /// Ends the transaction. `by` is the call that has ended it, unless it has ended by itself.
    pub(super) fn settle(&mut self, fate: Fate, by: Option<usize>) {
        let has_others = self.unsettled().iter().any(|at| Some(*at) != by);
        match (by, fate) {
            (Some(by), Fate::RolledBack) if has_others => self.add_to_result(by, "rolled back"),
            (Some(by), Fate::Stored) if has_others && self.purpose(by) != Purpose::Commit => {
                self.add_to_result(by, "commits the open transaction");
            }
            _ => {}
        }
        self.statements.settle(self.calls, fate, by);
    }

    /// Statements have ended outside a transaction.
    pub(super) fn settle_alone(&mut self, keeps_savepoints: bool) {
        let savepoints = std::mem::take(&mut self.statements.savepoints);
        self.settle(Fate::Stored, None);
        self.statements
            .savepoints
            .extend(savepoints.into_iter().filter(|_| keeps_savepoints).map(|(name, _)| (name, 0)));
    }

    /// Gives this fate to the unsettled statements before the last one, which is no part of their transaction.
    pub(super) fn settle_before(&mut self, fate: Fate, by: usize) {
        let last = self.statements.unsettled.pop();
        self.settle(fate, Some(by));
        self.statements.unsettled.extend(last);
    }

    pub(super) fn add_to_result(&mut self, at: usize, words: &str) {
        if let Outcome::Done(result) = &mut self.calls[at].outcome {
            *result += if result.is_empty() { "" } else { ", " };
            *result += words;
        }
    }

    /// No reply can come any more. Returns whether a call was waiting for one.
    pub(super) fn break_off(&mut self, why: &str, is_closed_by_process: bool) -> bool {
        for at in &self.statements.waiting {
            let call = &mut self.calls[*at];
            if call.request().is_some() || !is_closed_by_process {
                (call.outcome, call.ended) = (Outcome::Failed(why.to_owned()), self.new.at);
            }
        }
        !self.statements.waiting.is_empty()
    }
}

fn link(calls: &mut [Call], at: usize, cause: Option<usize>) {
    let number = cause.filter(|cause| *cause != at).and_then(|cause| Some(calls[cause].request()?.number));
    if let Some(request) = request(calls, at) {
        request.decided_by = request.decided_by.or(number);
    }
}

impl Statements {
    fn decide(&self, calls: &mut [Call], all: &[usize], fate: Fate, by: Option<usize>) {
        let (is_transaction, mut has_change) = (self.is_open || all.len() > 1, false);
        for &at in all {
            link(calls, at, by);
            let Some(request) = request(calls, at) else { continue };
            has_change |= request.purpose == Purpose::Change;
            request.transaction = is_transaction.then_some(self.transactions);
            request.is_lasting = match request.purpose {
                Purpose::Change => !self.is_open,
                Purpose::Commit => has_change,
                _ => false,
            };
            if request.fate != Fate::Refused {
                request.fate = fate;
            }
        }
    }

    fn settle(&mut self, calls: &mut [Call], fate: Fate, by: Option<usize>) {
        let all = std::mem::take(&mut self.unsettled);
        self.decide(calls, &all, fate, by);
        self.savepoints.clear();
        (self.transactions, self.is_open) = (self.transactions + 1, false);
    }

    /// The connection or the run has ended. The server may have run any of the statements that have no reply.
    pub(super) fn abandon(&mut self, calls: &mut [Call]) {
        while let Some(at) = self.waiting.pop_front() {
            let purpose = calls[at].request().map_or(Purpose::Other, |request| request.purpose.clone());
            self.unsettled.push(at);
            self.is_open |= self.lacks_autocommit || purpose == Purpose::Begin;
            match purpose {
                Purpose::Commit => self.settle(calls, Fate::Unknown, Some(at)),
                Purpose::Rollback => self.settle(calls, Fate::Uncommitted, Some(at)),
                _ if !self.is_open => self.settle(calls, Fate::Unknown, None),
                _ => {}
            }
        }
        self.settle(calls, if self.is_open { Fate::Uncommitted } else { Fate::Unknown }, None);
    }
}
