//! The sequence numbers of one partition, by which a broker recognizes a batch that is sent again.
//!
//! A batch gets its sequence number when it is first sent, and keeps it. A batch that fails for good leaves a hole in
//! the sequence numbers, and the broker refuses later batches with `OUT_OF_ORDER_SEQUENCE_NUMBER`. The producer then
//! begins a new epoch and counts from zero again (KIP-360).
//!
//! A refusal alone does not prove that the log lacks a batch: a replaced leader that does not know of its successor
//! refuses what that one has appended. Kafka's producer begins the new epoch at once, and the log then has the batch
//! twice. This one first looks for a newer leader, for as long as the backoff grows.

use std::collections::VecDeque;

use tribunal_records::NO_SEQUENCE;

use crate::RecordId;
use crate::producer::identity::ProducerId;

/// The sequence number of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Sequence {
    pub(crate) producer: ProducerId,
    /// The sequence number of the first record.
    pub(crate) first: i32,
}

/// Whether a numbered batch has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(crate) enum Hole {
    /// Every number so far is acknowledged, or its batch is still being sent.
    #[default]
    None,
    /// A batch has failed that is certainly in no log.
    Absent,
    /// A batch has failed that may be in the log.
    Unknown,
}

/// The sequence numbers of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Sequences {
    /// The producer id and epoch of the numbers. `None` before the first batch.
    producer: Option<ProducerId>,
    /// The sequence number of the next record.
    next: i32,
    /// The sequence number of the last acknowledged record. -1 if there is none.
    acknowledged: i32,
    /// The first record of the newest acknowledged batch.
    newest: Option<RecordId>,
    hole: Hole,
    /// Whether the numbers restart once nothing is in flight.
    restarting: bool,
    /// Whether the topic seems to have been made again, and its new log has acknowledged nothing yet.
    is_new_log: bool,
    /// The first record of each batch in flight, in order.
    flying: Vec<RecordId>,
    /// The numbered batches by their first record, beginning with the oldest that is not settled. The flag says whether
    /// a batch is settled: it was acknowledged or has failed.
    window: VecDeque<(RecordId, bool)>,
}

/// The number of batches of a producer that a leader recognizes when they are sent again.
const WINDOW: usize = 5;

/// The consequence for a batch whose sequence number the broker refuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OutOfOrder {
    /// Send it again, because an earlier batch is still in flight.
    Retry,
    /// Send it with a new number, because it is in no log.
    Renumber,
    /// Look for a newer leader, and send it again with the same number: a newer leader may have appended it.
    Doubt,
    /// Fail it: an earlier batch may still arrive, and then this one after it, if it was sent before. Or a later batch is
    /// acknowledged, so that this one would come twice or out of order.
    Fail,
}

/// The sequence number after `count` records from `first` on. Numbers wrap to zero.
pub(crate) fn after(first: i32, count: usize) -> i32 {
    ((i64::from(first) + count as i64) % (1 << 31)) as i32
}

impl Default for Sequences {
    fn default() -> Sequences {
        Sequences {
            producer: None,
            next: 0,
            acknowledged: NO_SEQUENCE,
            newest: None,
            hole: Hole::None,
            restarting: false,
            is_new_log: false,
            flying: Vec::new(),
            window: VecDeque::new(),
        }
    }
}

impl Sequences {
    /// The number for a batch of `count` records that is sent for the first time. `is_clear` says whether no numbered
    /// batch waits. Only then can a partition change to a newer epoch.
    pub(crate) fn number(
        &mut self,
        current: ProducerId,
        first: Option<RecordId>,
        count: usize,
        is_clear: bool,
    ) -> Sequence {
        if self.producer.is_none() || self.producer != Some(current) && is_clear && self.flying.is_empty() {
            self.producer = Some(current);
            (self.next, self.acknowledged) = (0, NO_SEQUENCE);
        }
        let sequence = Sequence { producer: self.producer.unwrap_or(current), first: self.next };
        self.next = after(self.next, count);
        self.window.extend(first.map(|first| (first, false)));
        sequence
    }

    /// Whether a batch may be sent. `numbered` says whether it already has a number.
    pub(crate) fn allow(&self, numbered: bool, first: Option<RecordId>) -> bool {
        match numbered {
            _ if self.restarting => false,
            // A numbered batch behind one that is in flight would be refused if the earlier one were.
            true => self.flying.iter().all(|&other| Some(other) > first),
            // A leader that does not know the producer accepts any first number, even after a batch that it has
            // refused.
            false => {
                let is_known = self.next == 0 || self.acknowledged != NO_SEQUENCE;
                self.hole == Hole::None && is_known && !self.is_new_log && self.window.len() < WINDOW
            }
        }
    }

    pub(crate) fn sent(&mut self, first: Option<RecordId>) {
        self.flying.extend(first);
        self.flying.sort_unstable();
    }

    pub(crate) fn landed(&mut self, first: Option<RecordId>) {
        self.flying.retain(|&other| Some(other) != first);
    }

    /// Notes that the log in which the numbers count has a batch.
    pub(crate) fn acknowledged(&mut self, sequence: Sequence, first: Option<RecordId>, count: usize) {
        if self.producer == Some(sequence.producer) {
            self.acknowledged = after(sequence.first, count - 1);
            self.newest = self.newest.max(first);
            self.is_new_log = false;
        }
        self.settled(first);
    }

    /// Notes that a batch was split into two, and that the second begins with `second`.
    pub(crate) fn split(&mut self, first: Option<RecordId>, second: Option<RecordId>) {
        let at = self.window.iter().position(|&(other, _)| Some(other) == first);
        if let Some((at, second)) = at.zip(second) {
            self.window.insert(at + 1, (second, false));
        }
    }

    /// Notes that a batch is not sent again.
    pub(crate) fn settled(&mut self, first: Option<RecordId>) {
        for (other, settled) in &mut self.window {
            *settled |= Some(*other) == first;
        }
        while self.window.pop_front_if(|(_, settled)| *settled).is_some() {}
    }

    /// Notes that a numbered batch has failed.
    pub(crate) fn gave_up(&mut self, first: Option<RecordId>, maybe_appended: bool) {
        self.settled(first);
        let hole = if maybe_appended { Hole::Unknown } else { Hole::Absent };
        self.hole = self.hole.max(hole);
    }

    /// Handles the refusal of a batch's number. `is_first` says whether no earlier numbered batch waits.
    /// `doubted` is the batch's number if an earlier attempt may have appended it, and the refusal does not settle that.
    pub(crate) fn out_of_order(
        &mut self,
        first: Option<RecordId>,
        is_first: bool,
        doubted: Option<Sequence>,
    ) -> OutOfOrder {
        if !is_first || self.flying.iter().any(|&other| Some(other) < first) {
            return OutOfOrder::Retry;
        }
        if self.hole == Hole::Unknown {
            return OutOfOrder::Fail;
        }
        // No leader appends a batch behind one that is in no log. Without such a hole before it, it may be in a log.
        if doubted.is_some_and(|sequence| self.hole == Hole::None || sequence.first == self.expected()) {
            return OutOfOrder::Doubt;
        }
        // A leader that has deleted the batch, and appended later ones of the producer since, no longer recognizes it.
        if self.newest > first {
            return OutOfOrder::Fail;
        }
        self.restarting = true;
        OutOfOrder::Renumber
    }

    /// Whether the numbers must restart now, in another epoch. `is_clear` says whether no numbered batch waits.
    pub(crate) fn must_restart(&mut self, is_clear: bool) -> bool {
        if !self.flying.is_empty() {
            return false;
        }
        if self.hole != Hole::None && is_clear && !self.restarting {
            match self.expected() == self.next {
                // The failed batch was in the log after all, or no batch followed it.
                true => self.hole = Hole::None,
                false => self.restarting = true,
            }
        }
        self.restarting |= self.is_new_log && is_clear;
        self.restarting
    }

    /// The number after the last acknowledged record.
    fn expected(&self) -> i32 {
        if self.acknowledged == NO_SEQUENCE { 0 } else { after(self.acknowledged, 1) }
    }

    /// Whether the topic seems to have been made again, and its new log has acknowledged nothing yet.
    pub(crate) fn is_new_log(&self) -> bool {
        self.is_new_log
    }

    /// Whether there is a hole, or the numbers may restart.
    pub(crate) fn is_disturbed(&self) -> bool {
        self.restarting || self.is_new_log || self.hole != Hole::None
    }

    /// Whether the numbers belong to this epoch.
    pub(crate) fn counts_in(&self, current: ProducerId) -> bool {
        self.producer == Some(current)
    }

    /// Notes that the log seems to be gone, because the topic was deleted and created again.
    ///
    /// A new log accepts any first number, so batches with numbers are sent again one by one, and others wait. Their numbers
    /// stay: a broker that lags behind may have told of the deleted topic, and then the current log may already have them.
    pub(crate) fn lost_log(&mut self) {
        self.is_new_log = self.producer.is_some();
    }

    /// Restarts the numbers with the next batch.
    pub(crate) fn restart(&mut self) {
        *self = Sequences { flying: std::mem::take(&mut self.flying), ..Sequences::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: ProducerId = ProducerId { id: 7, epoch: 0 };

    #[test]
    fn numbers_wrap_to_zero() {
        assert_eq!(after(i32::MAX, 1), 0);
        assert_eq!(after(i32::MAX - 1, 4), 2);
    }

    fn number(sequences: &mut Sequences, first: u64, count: usize) -> Sequence {
        sequences.number(ME, Some(RecordId(first)), count, true)
    }

    #[test]
    fn a_partition_keeps_its_epoch_while_batches_are_in_flight() {
        let newer = ProducerId { epoch: 1, ..ME };
        let mut sequences = Sequences::default();
        let first = number(&mut sequences, 0, 2);
        assert_eq!(first, Sequence { producer: ME, first: 0 });
        assert!(!sequences.allow(false, None), "nothing follows before the leader knows the producer");
        sequences.sent(Some(RecordId(0)));
        assert_eq!(sequences.number(newer, None, 1, true), Sequence { producer: ME, first: 2 });
        sequences.landed(Some(RecordId(0)));
        assert_eq!(sequences.number(newer, None, 1, true), Sequence { producer: newer, first: 0 });
    }

    #[test]
    fn numbered_batches_are_limited_to_those_a_leader_remembers() {
        let mut sequences = Sequences::default();
        let first = number(&mut sequences, 0, 1);
        sequences.acknowledged(first, Some(RecordId(0)), 1);
        let second = number(&mut sequences, 1, 1);
        for n in 2..6 {
            assert!(sequences.allow(false, None));
            let sequence = number(&mut sequences, n, 1);
            sequences.acknowledged(sequence, Some(RecordId(n)), 1);
        }
        assert!(!sequences.allow(false, None));
        sequences.acknowledged(second, Some(RecordId(1)), 1);
        assert!(sequences.allow(false, None));
    }

    #[test]
    fn an_unknown_hole_blocks_new_batches_and_fails_refused_ones() {
        let mut sequences = Sequences::default();
        let first = number(&mut sequences, 0, 1);
        number(&mut sequences, 1, 1);
        sequences.gave_up(Some(RecordId(0)), true);
        assert!(!sequences.allow(false, Some(RecordId(2))));
        assert!(sequences.allow(true, Some(RecordId(1))));
        assert_eq!(sequences.out_of_order(Some(RecordId(1)), true, None), OutOfOrder::Fail);
        assert!(!sequences.must_restart(false));
        assert!(sequences.must_restart(true));
        sequences.restart();
        assert!(sequences.allow(false, Some(RecordId(2))));
        assert_eq!(number(&mut sequences, 2, 1), first);
    }

    #[test]
    fn a_batch_that_may_be_in_a_log_keeps_its_number() {
        let mut sequences = Sequences::default();
        let first = number(&mut sequences, 0, 1);
        sequences.acknowledged(first, Some(RecordId(0)), 1);
        let second = number(&mut sequences, 1, 1);
        let third = number(&mut sequences, 2, 1);
        assert_eq!(sequences.out_of_order(Some(RecordId(1)), true, Some(second)), OutOfOrder::Doubt);
        assert!(!sequences.is_disturbed(), "the numbers go on");
        // The third batch fails and is in no log. That proves nothing about the second one.
        let mut later_hole = sequences.clone();
        later_hole.gave_up(Some(RecordId(2)), false);
        assert_eq!(later_hole.out_of_order(Some(RecordId(1)), true, Some(second)), OutOfOrder::Doubt);
        assert_eq!(later_hole.out_of_order(Some(RecordId(1)), true, None), OutOfOrder::Renumber);
        // The second batch fails and is in no log. So the third one cannot be in a log either.
        sequences.gave_up(Some(RecordId(1)), false);
        assert_eq!(sequences.out_of_order(Some(RecordId(2)), true, Some(third)), OutOfOrder::Renumber);
    }

    #[test]
    fn a_batch_gets_no_new_number_once_a_later_one_is_acknowledged() {
        let mut sequences = Sequences::default();
        number(&mut sequences, 0, 1);
        let second = number(&mut sequences, 1, 1);
        sequences.acknowledged(second, Some(RecordId(1)), 1);
        assert_eq!(sequences.out_of_order(Some(RecordId(0)), true, None), OutOfOrder::Fail);
    }

    #[test]
    fn a_batch_keeps_its_number_when_its_topic_seems_to_be_made_again() {
        let mut sequences = Sequences::default();
        let first = number(&mut sequences, 0, 1);
        sequences.acknowledged(first, Some(RecordId(0)), 1);
        let second = number(&mut sequences, 1, 1);
        sequences.lost_log();
        assert!(!sequences.must_restart(false), "the second batch may be in the log");
        assert!(sequences.allow(true, Some(RecordId(1))));
        assert!(!sequences.allow(false, Some(RecordId(2))), "the new log would accept it first");
        sequences.acknowledged(second, Some(RecordId(1)), 1);
        assert!(sequences.allow(false, Some(RecordId(2))));
    }

    #[test]
    fn numbers_restart_in_a_new_log_if_no_batch_has_one() {
        let mut sequences = Sequences::default();
        let first = number(&mut sequences, 0, 1);
        sequences.acknowledged(first, Some(RecordId(0)), 1);
        sequences.lost_log();
        assert!(sequences.must_restart(true));
    }

    #[test]
    fn a_filled_hole_is_no_hole() {
        let mut sequences = Sequences::default();
        number(&mut sequences, 0, 1);
        let second = number(&mut sequences, 1, 3);
        sequences.gave_up(Some(RecordId(0)), true);
        sequences.acknowledged(second, Some(RecordId(1)), 3);
        assert!(!sequences.must_restart(true));
        assert!(sequences.allow(false, None));
    }
}
