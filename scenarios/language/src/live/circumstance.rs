//! What a hunt assumes to happen to a service.

use crate::syntax::keys::Value;
use crate::syntax::units::word_value;

/// Something that a hunt assumes to happen to a service, unless `never` of an app rules it out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Circumstance {
    /// Far more input at once than the scenario has.
    Burst,
    /// Many records of one key in a row.
    HotKey,
    /// A value that cannot be parsed.
    MalformedRecord,
    /// An input topic gets another partition.
    MorePartitions,
    /// The app takes a request, and never answers it.
    NoReply,
    /// The app's process stands still for longer than a session.
    Pause,
    /// The app's host loses power.
    PowerLoss,
    /// The app's process is killed or stopped.
    Restart,
    /// One more instance runs than the file declares.
    SecondInstance,
    /// A record without a value.
    Tombstone,
    /// Requests to the app fail or are slow.
    Unavailable,
}

impl Circumstance {
    /// As a scenario has it, with its quotes.
    pub fn quoted(self) -> String {
        self.write().unwrap_or_default()
    }
}

word_value! {
    Circumstance, "a name such as \"second-instance\"", {
        "burst" => Circumstance::Burst, "hot-key" => Circumstance::HotKey, "malformed-record" => Circumstance::MalformedRecord,
        "more-partitions" => Circumstance::MorePartitions, "no-reply" => Circumstance::NoReply, "pause" => Circumstance::Pause,
        "power-loss" => Circumstance::PowerLoss, "restart" => Circumstance::Restart,
        "second-instance" => Circumstance::SecondInstance, "tombstone" => Circumstance::Tombstone,
        "unavailable" => Circumstance::Unavailable,
    };
}
