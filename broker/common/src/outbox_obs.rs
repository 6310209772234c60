//! The observations of an application that keeps its messages in a table of its database.

use bytes::Bytes;

/// What an application with an outbox has done. A message is known by its value, which workloads make unique. Its sends and
/// their outcomes are observations of the application's producers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum OutboxObs {
    /// The application has opened its database: at its start, or after the disk has failed.
    Opened,
    /// The application has told its caller that a message will be sent.
    Accepted {
        /// The key.
        key: Option<Bytes>,
        /// The value.
        value: Bytes,
    },
    /// The application has notified somebody that the last attempt at this message has failed.
    Reported(Bytes),
    /// At the end, the database has the business row of this message.
    Booked(Bytes),
    /// At the end, the table has a message.
    Left {
        /// The value.
        value: Bytes,
        /// Whether its last attempt has failed. Otherwise it waits for such a message with its key.
        has_failed: bool,
    },
    /// The application has nothing more to send or report, and has told what its database has.
    Drained,
}
