//! Who has written a scenario's workloads.

/// Where a scenario's workloads and faults come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// The user has written them.
    Written,
    /// They are examples, and only their client settings are the user's.
    Imported,
}
