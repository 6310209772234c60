//! The checks that only real client libraries need. Their drivers say what a library reports, and what its requests show.

mod auto_commits;
mod given_up;
mod handovers;
mod incidents;
mod mistakes;
mod outages;

use tribunal_contract::{Span, Time};

pub use self::auto_commits::AutoCommits;
pub use self::given_up::GivenUp;
pub use self::handovers::Handovers;
pub use self::incidents::{Incident, LibraryError};
pub use self::mistakes::Mistake;
pub use self::outages::{Outage, OutageProgress, Timeouts};
pub use crate::excuses::incidents::FaultImpact;

/// committed-offsets-kept: an offset that a library reports as committed is among those that a coordinator has `stored` for it.
/// Returns what happened instead.
pub fn check_commit(reported: i64, stored: &[i64]) -> Option<String> {
    match stored.last() {
        _ if stored.contains(&reported) => None,
        Some(other) => Some(format!("it has sent offset {other}")),
        None => Some("no coordinator has acknowledged it".to_owned()),
    }
}

/// What a history has in place of Kafka's error code, if a library fails with an error of its own.
pub const LIBRARY_ERROR: i16 = i16::MIN;

/// The name of the error of a failed operation.
pub fn error_name(code: i16) -> &'static str {
    if code == LIBRARY_ERROR { "LIBRARY_ERROR" } else { tribunal_protocol::ErrorCode::from_code(code).name() }
}

/// no-progress: after the last fault, a producer's library completes its calls and sends.
#[derive(Clone, Copy, Debug, Default)]
pub struct FinalWait(Option<Time>);

impl FinalWait {
    /// The library has completed a send, so its bound begins anew.
    pub fn served(&mut self) {
        self.0 = None;
    }

    /// Returns what is wrong if the client of this name has waited for `bound` or longer.
    pub fn check(&mut self, now: Time, bound: Span, name: &str, awaited: Option<String>) -> Option<String> {
        let is_late = now >= *self.0.get_or_insert(now) + bound;
        let awaited = awaited.filter(|_| is_late)?;
        Some(format!("the library of {name} has not completed {awaited} within {bound:?} after the last fault"))
    }
}
