//! Timestamps that are older than their sends, for workloads.

use tribunal_contract::{Effects, Span};

use crate::DynClientIo;

/// The resolution at which a lag is drawn from its range, whose milliseconds may not fit into a choice.
const STEPS: u32 = 1 << 16;

/// The least and the greatest lag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TimestampLag(pub Span, pub Span);

impl TimestampLag {
    /// The timestamp of a record that is sent now.
    pub fn stamp(self, io: &mut DynClientIo<'_>) -> i64 {
        let TimestampLag(min, max) = self;
        let more = (max - min).as_millis() * u64::from(io.fx.choose(STEPS + 1)) / u64::from(STEPS);
        (io.now.as_millis() - (min.as_millis() + more) as i64).max(0)
    }
}
