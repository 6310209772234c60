//! What the failure of a command can mean. `healthy_records.rs` decides it.

use tribunal_model::Property;

/// What the failure of a command means, if its run has found no lost record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    /// A send or a call has failed for good, and its caller was told. That is no finding.
    ErrorReachedCaller,
    /// The test has not waited for the recovery, or its own client has suffered. That is no finding.
    TestGaveUp,
    /// Records are repeated or reordered, which violates this property.
    Harm(Property),
    /// No record shows why the command has failed. `--allow` accepts all such failures by this name.
    NoHarm(&'static str),
}

impl Meaning {
    /// The summary's line for failures that are no finding.
    pub(crate) fn why_no_finding(self) -> Option<&'static str> {
        match self {
            Meaning::ErrorReachedCaller => Some(ERROR_REACHES_CALLER),
            Meaning::TestGaveUp => Some(
                "a test gives up before its clients have recovered from a fault. No record is harmed, so that is no finding",
            ),
            Meaning::Harm(_) | Meaning::NoHarm(_) => None,
        }
    }
}

pub(crate) const ERROR_REACHES_CALLER: &str =
    "if a send or a call fails for good, the command fails. The error reaches its caller, so that is no finding";
