//! The contract between a state machine and the world that runs it: time, events, effects, disk, timers.
//!
//! Only a [`Machine`] has behaviour. In: one [`Event`] at a time, through [`Machine::step`], with the time. Out: calls
//! of [`Effects`] and [`Disk`], which the world performs as they are made. A machine opens no socket, reads no clock,
//! draws no random number and spawns no thread. So the same compiled code runs in the simulator, under the model
//! checker and behind real sockets.
//!
//! | for | open |
//! |---|---|
//! | `step`, and the rules for a machine | `machine.rs` |
//! | the events of a machine: messages, timers, connections, syncs | `event.rs` |
//! | the effects that a machine may request: send, connect, timers, `choose`, `halt` | `effects.rs` |
//! | files with a page cache, and the promise of a sync | `disk.rs` |
//! | how a machine is compiled once for all worlds | `erased.rs` |
//! | the maps and sets of private state | `sorted/mod.rs`, `lookup.rs` |
//! | state that is left out of equality | `derived.rs` |
//! | the hint that memory is needed soon | `prefetch.rs` |
//! | points in time and lengths of time | `time.rs` |
//!
//! It knows neither Kafka nor a simulator.

mod derived;
mod disk;
mod effects;
mod erased;
mod event;
mod lookup;
mod machine;
mod prefetch;
pub mod sorted;
mod time;

pub use derived::Derived;
pub use disk::{Disk, DiskError, FileId, SyncOp};
pub use effects::{Caller, Effects};
pub use erased::{DynDisk, DynEffects};
pub use event::{ConnId, Event, Lane, NodeId, TimerId};
pub use lookup::Lookup;
pub use machine::Machine;
pub use prefetch::{PARTITIONS_FOR_PREFETCH, prefetch};
pub use sorted::{IndexedMap, SharedCounts, SharedMap, SortedMap, SortedSet, StableSort};
pub use time::{Span, Time};
