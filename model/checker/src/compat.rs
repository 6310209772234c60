//! Fits the operations of `start` and `sequence` into the released types.
//!
//! Programs match `Action`, `Step` and `PartInput` exhaustively, and name all fields of `State`, so these cannot grow. An operation
//! is therefore a timer of a class that no machine sets, and a state counts its operations in the unused bits of its cuts.

use tribunal_contract::TimerId;

use crate::State;
use crate::config::{Brokers, Operation};

const OPERATION_CLASS: u8 = u8::MAX;
/// The bits of an operation's kind, and of each broker of a reassignment.
const DIGIT_BITS: u32 = 3;
const DIGIT_MASK: u32 = (1 << DIGIT_BITS) - 1;
/// The lower node of a cut link is at most 6, so the bits from this one on are free.
const FIRST_FREE_BIT: u32 = 56;

impl Operation {
    /// The timer that stands for it. Its index has the kind in the lowest digit, and the argument above.
    pub(crate) fn timer(self) -> TimerId {
        let (kind, argument) = match self {
            Operation::CancelReassignment => (0, 0),
            Operation::DeleteRecords(id) => (1, id.into()),
            Operation::ElectPreferred => (2, 0),
            Operation::Fence(id) => (3, id.into()),
            Operation::MinInsync(least) => (4, least.into()),
            Operation::Produce(id) => (5, id.into()),
            Operation::Reassign(to) => (6, to.ids().iter().rfold(0, |all, id| all << DIGIT_BITS | u32::from(id + 1))),
            Operation::Unfence(id) => (7, id.into()),
        };
        TimerId { class: OPERATION_CLASS, index: argument << DIGIT_BITS | kind }
    }

    /// The operation for which the timer of an action or a step stands, if it stands for one.
    pub fn of_timer(id: TimerId) -> Option<Operation> {
        let argument = (id.class == OPERATION_CLASS).then_some(id.index >> DIGIT_BITS)?;
        let number = u8::try_from(argument).ok();
        Some(match id.index & DIGIT_MASK {
            0 => Operation::CancelReassignment,
            1 => Operation::DeleteRecords(number?),
            2 => Operation::ElectPreferred,
            3 => Operation::Fence(number?),
            4 => Operation::MinInsync(number?),
            5 => Operation::Produce(number?),
            6 => {
                let digits = std::iter::successors(Some(argument), |rest| Some(rest >> DIGIT_BITS));
                let ids = digits.map_while(|rest| ((rest & DIGIT_MASK) as u8).checked_sub(1));
                Operation::Reassign(Brokers::try_from(Vec::from_iter(ids)).ok()?)
            }
            _ => Operation::Unfence(number?),
        })
    }
}

impl State {
    /// How many operations of `start` and `sequence` have happened.
    pub(crate) fn operations(&self) -> u8 {
        (self.cuts >> FIRST_FREE_BIT) as u8
    }

    pub(crate) fn count_operation(&mut self) {
        self.cuts += 1 << FIRST_FREE_BIT;
    }

    pub(crate) fn has_cuts(&self) -> bool {
        self.cuts.trailing_zeros() < FIRST_FREE_BIT
    }

    pub(crate) fn heal_cuts(&mut self) {
        self.cuts &= u64::MAX << FIRST_FREE_BIT;
    }
}

#[cfg(test)]
mod tests {
    use super::Operation::{self, *};

    #[test]
    fn every_operation_is_read_back_from_its_timer() {
        let to = |ids: &[u8]| Reassign(ids.to_vec().try_into().unwrap());
        let others =
            [CancelReassignment, DeleteRecords(6), ElectPreferred, Fence(0), MinInsync(255), Produce(1), Unfence(2)];
        for operation in others.into_iter().chain([to(&[0]), to(&[3, 0, 1, 2, 4, 5, 6])]) {
            assert_eq!(Operation::of_timer(operation.timer()), Some(operation));
        }
    }
}
