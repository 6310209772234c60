//! Two-phase commits. A prepared transaction outlasts its connection, and any other connection to its server can end it.

use tribunal_contract::SortedMap;

use super::super::calls::{Call, Fate, Kind, Outcome, Purpose};

/// Gives the statements of each prepared transaction the fate that the later commit or rollback has decided.
pub(in crate::path) fn settle_prepared(calls: &mut [Call]) {
    let mut open = SortedMap::new();
    for at in 0..calls.len() {
        let call = &calls[at];
        let Some(request) = call.request().filter(|_| !call.is_refused()) else { continue };
        let Some(name) = request.prepared.clone().map(|name| (call.peer.clone(), name)) else { continue };
        let fate = match request.purpose {
            Purpose::Commit => Fate::Stored,
            Purpose::Rollback => Fate::RolledBack,
            _ => {
                // Its own connection may have decided it already, as after an earlier error.
                if matches!(request.fate, Fate::Uncommitted | Fate::Unknown) {
                    open.insert(name, at);
                    decide(calls, at, Fate::Uncommitted);
                }
                continue;
            }
        };
        let Some(&prepare) = open.get(&name) else { continue };
        let is_done = call.is_done();
        decide(calls, prepare, if is_done { fate } else { Fate::Unknown });
        let ends = calls[prepare].request().map(|request| (calls[prepare].connection, request.number));
        if let Kind::Request(request) = &mut calls[at].kind {
            (request.ends, request.is_lasting) = (ends, fate == Fate::Stored);
        }
        if is_done {
            open.remove(&name);
            if fate == Fate::RolledBack {
                calls[at].outcome = Outcome::Done("rolled back".to_owned());
            }
        }
    }
}

fn decide(calls: &mut [Call], prepare: usize, fate: Fate) {
    let connection = calls[prepare].connection;
    let Some((transaction @ Some(_), number)) = calls[prepare].request().map(|own| (own.transaction, own.number))
    else {
        return;
    };
    for call in calls[..prepare].iter_mut().rev().filter(|call| call.connection == connection) {
        match &mut call.kind {
            Kind::Request(request) if request.transaction != transaction => break,
            // A savepoint may have undone it before.
            Kind::Request(request) if matches!(request.fate, Fate::Uncommitted | Fate::Unknown) => {
                (request.fate, request.decided_by) = (fate, Some(number));
            }
            _ => {}
        }
    }
}
