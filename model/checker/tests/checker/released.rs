//! The types that released programs match exhaustively have no further variant or field. Otherwise this does not compile.

use tribunal_checker::parts::PartInput;
use tribunal_checker::{Action, State, Step};

macro_rules! exhaustive {
    ($name:ident: $($variant:ident)*) => {
        const _: fn($name) = |($($name::$variant { .. })|*)| ();
    };
}

exhaustive!(Action: Append Commit Crash Cut Deliver ElectPreferred FailSync Heal Heartbeat Metadata PowerLoss Produce Reset
    Snapshot Start Sync Timer);
exhaustive!(PartInput: Append Commit Create ElectPreferred Heartbeat Metadata Produce Register Registered Snapshot);
exhaustive!(Step: Answer Append Commit Crash Cut ElectPreferred FailSync Heal Heartbeat Metadata PowerLoss Produce Request
    Reset Snapshot Start Sync Timer);

const _: fn(State) = |State { nodes: _, wires: _, feeds: _, cuts: _, budgets: _, truth: _, violation: _ }| ();
