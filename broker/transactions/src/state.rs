//! The states of a transaction.

/// The state of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum State {
    /// The producer has its id and epoch, and has begun no transaction.
    Empty = 0,
    /// A transaction is open.
    Ongoing = 1,
    /// The decision is to commit, and the markers are being written.
    PrepareCommit = 2,
    /// The decision is to abort, and the markers are being written.
    PrepareAbort = 3,
    /// Every partition has its commit marker.
    CompleteCommit = 4,
    /// Every partition has its abort marker.
    CompleteAbort = 5,
    /// The transactional id is expiring. No record has this state.
    Dead = 6,
    /// The producer is fenced before its transaction is aborted. Kafka has this state only in memory. Here fencing and
    /// the decision to abort are one step.
    PrepareEpochFence = 7,
}

impl State {
    /// All states.
    pub const ALL: [State; 8] = [
        State::Empty,
        State::Ongoing,
        State::PrepareCommit,
        State::PrepareAbort,
        State::CompleteCommit,
        State::CompleteAbort,
        State::Dead,
        State::PrepareEpochFence,
    ];

    /// Kafka's name of the state.
    pub const fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::Ongoing => "Ongoing",
            State::PrepareCommit => "PrepareCommit",
            State::PrepareAbort => "PrepareAbort",
            State::CompleteCommit => "CompleteCommit",
            State::CompleteAbort => "CompleteAbort",
            State::Dead => "Dead",
            State::PrepareEpochFence => "PrepareEpochFence",
        }
    }

    /// The state with this name.
    pub fn from_name(name: &str) -> Option<State> {
        State::ALL.into_iter().find(|state| state.name() == name)
    }

    /// The state with this number in a record. `None` for a number that no record has.
    pub(crate) fn from_number(number: i8) -> Option<State> {
        State::ALL[..State::Dead as usize].iter().copied().find(|state| *state as i8 == number)
    }

    /// Whether Kafka permits this state after `before`.
    pub(crate) fn may_follow(self, before: State) -> bool {
        use State::{CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareAbort, PrepareCommit};
        match self {
            Empty | State::Dead => matches!(before, Empty | CompleteCommit | CompleteAbort),
            Ongoing => matches!(before, Ongoing | Empty | CompleteCommit | CompleteAbort),
            PrepareCommit => before == Ongoing,
            // Since `transaction.version` 2 a producer may abort without knowing whether a transaction is open.
            PrepareAbort => matches!(before, Ongoing | Empty | CompleteCommit | CompleteAbort),
            CompleteCommit => before == PrepareCommit,
            CompleteAbort => before == PrepareAbort,
            State::PrepareEpochFence => before == Ongoing,
        }
    }

    /// Whether markers are being written.
    pub(crate) fn is_prepared(self) -> bool {
        matches!(self, State::PrepareCommit | State::PrepareAbort)
    }

    /// Whether there is no transaction that is open or being ended.
    pub(crate) fn is_idle(self) -> bool {
        matches!(self, State::Empty | State::CompleteCommit | State::CompleteAbort)
    }
}
