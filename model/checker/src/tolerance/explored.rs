//! Which situations and moves a search has dealt with, apart from details that can no longer matter.
//!
//! Most situations have one fault left, or none. The fewer are left, the less of a view decides its future:
//!
//! | detail | it matters only |
//! |---|---|
//! | what a broker has synced | to a power loss |
//! | the broker that the producer believes to lead | while the producer has something to send |
//! | the order of the replicas | to an election among several of them, which needs a fault of the leader |
//! | the leader's own place in that order | to a second such election |
//!
//! A recovery brings back one broker, so the election that it causes has one candidate.

use std::collections::HashSet;
use std::mem::discriminant;

use tribunal_contract::StableSort;

use super::situation::LAST_RECORD;
use super::view::View;
use super::{Fault, Move};
use crate::hash::Fingerprint;

/// With this many faults left, or more, the whole order of the replicas matters.
const FAULTS_FOR_FULL_DETAIL: u8 = 2;

/// The futures that a search has explored, or has queued.
#[derive(Default)]
pub(super) struct Explored(HashSet<Fingerprint>);

/// All paths from a view that have at most some number of faults.
#[derive(Clone, Copy)]
pub(super) struct Future<'v> {
    pub(super) view: &'v View,
    /// The move with which the paths begin. `None` allows any.
    pub(super) first_move: Option<Move>,
    /// The most faults on a path, beside that of `first_move`.
    pub(super) faults_left: u8,
}

/// What a future depends on in one broker. It has no id, so that brokers in the same position compare as equal.
#[derive(PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Position<'v> {
    is_leader: bool,
    /// Whether the first move applies to this broker.
    is_moved: bool,
    is_up: bool,
    is_isolated: bool,
    is_fenced: bool,
    believes_that_it_leads: bool,
    is_in_isr: bool,
    is_eligible: bool,
    is_last_known_leader: bool,
    is_unreachable_for_followers: bool,
    gets_next_produce: bool,
    high_watermark: usize,
    log: &'v [(u8, i32)],
    /// The number of its synced records. `None` if it cannot lose power any more.
    synced: Option<usize>,
}

impl Explored {
    /// Notes a future as explored. Returns `false` if an earlier one covers it.
    pub(super) fn insert(&mut self, future: Future<'_>) -> bool {
        let faults_left = future.faults_left.min(FAULTS_FOR_FULL_DETAIL);
        let with_faults = |faults_left| Future { faults_left, ..future }.fingerprint();
        let is_new = self.0.insert(with_faults(faults_left));
        if is_new {
            // A future includes those that allow fewer faults.
            self.0.extend((0..faults_left).map(with_faults));
        }
        is_new
    }
}

impl<'v> Future<'v> {
    /// Two futures have the same fingerprint if they differ only in details that do not matter to them.
    fn fingerprint(self) -> Fingerprint {
        let view = self.view;
        let mut brokers = Vec::from_iter((0..view.brokers.len() as u8).map(|id| (self.position(id), id)));
        match self.most_elections() {
            0 => brokers.stable_sort(),
            1 => brokers.stable_sort_by_key(|(position, _)| !position.is_leader),
            _ => {}
        }
        let (positions, ids): (Vec<Position<'_>>, Vec<u8>) = brokers.into_iter().unzip();
        let believed_isrs = Vec::from_iter(ids.iter().map(|id| {
            let isr = &view.brokers[usize::from(*id)].isr;
            Vec::from_iter(ids.iter().map(|other| isr.contains(&i32::from(*other))))
        }));
        let kind_of_move = self.first_move.map(|own| (discriminant(&own), own.fault().as_ref().map(discriminant)));
        let records = (&view.read, view.sent, &view.acknowledged, view.undelivered);
        Fingerprint::of(&(positions, believed_isrs, kind_of_move, records, self.faults_left))
    }

    /// The most elections among several replicas on one of its paths.
    fn most_elections(self) -> u8 {
        let ends_leadership = match self.first_move {
            Some(Move::Fault(Fault::Crash(id) | Fault::PowerLoss(id) | Fault::Isolation(id))) => {
                self.view.leader == Some(id)
            }
            _ => false,
        };
        self.faults_left + u8::from(ends_leadership)
    }

    /// What this future depends on in the broker with this id.
    fn position(self, id: u8) -> Position<'v> {
        let view = self.view;
        let broker = &view.brokers[usize::from(id)];
        let may_lose_power = self.faults_left > 0 || self.first_move == Some(Move::Fault(Fault::PowerLoss(id)));
        let producer_will_send = view.sent < LAST_RECORD || view.undelivered > 0;
        Position {
            is_leader: view.leader == Some(id),
            is_moved: self.first_move.and_then(Move::broker) == Some(id),
            is_up: broker.is_up,
            is_isolated: broker.is_isolated,
            is_fenced: broker.is_fenced,
            believes_that_it_leads: broker.leads,
            is_in_isr: view.isr.contains(&id.into()),
            is_eligible: view.elr.contains(&id.into()),
            is_last_known_leader: view.last_known_leader.contains(&id.into()),
            is_unreachable_for_followers: view.unreachable_leader == Some(id),
            gets_next_produce: producer_will_send && view.target == id,
            high_watermark: broker.high_watermark,
            log: &broker.log,
            synced: may_lose_power.then_some(broker.synced),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Settings;
    use super::super::situation::{Partition, Scope};
    use super::*;

    /// Whether the future after one sequence of moves covers that after another, with so many faults left in both.
    fn covers(first: &[Move], second: &[Move], faults_left: u8) -> bool {
        let partition = Partition::new(Settings::default());
        let mut explored = Explored::default();
        let mut is_new = |moves: &[Move]| {
            let mut now = partition.begin(false).unwrap();
            for next in moves {
                now = partition.after(&now, (*next, Scope::All), None).unwrap();
            }
            explored.insert(Future { view: &partition.view(&now), first_move: None, faults_left })
        };
        assert!(is_new(first));
        !is_new(second)
    }

    #[test]
    fn followers_are_interchangeable_only_without_further_faults() {
        let crash = |id| [Move::Fault(Fault::Crash(id))];
        assert!(covers(&crash(1), &crash(2), 0));
        assert!(!covers(&crash(1), &crash(2), 1));
    }

    #[test]
    fn a_log_that_a_power_loss_has_cut_differs() {
        assert!(!covers(&[Move::Fault(Fault::Crash(1))], &[Move::Fault(Fault::PowerLoss(1))], 0));
    }
}
