//! Faults: a trigger, an action and a length.
//!
//! Each action is a type in `faults/types`, which implements `FaultType`. The list in `faults/types/mod.rs` generates [`Action`] from
//! them, and with it the reader, the writer, the reference and the kinds that seeds and hunts draw.

mod action;
pub(crate) mod checks;
mod fault;
mod fault_type;
mod hunt_kind;
pub(crate) mod random;
pub(crate) mod random_draw;
mod table;
pub(crate) mod trigger;
pub(crate) mod types;

pub(crate) use action::EachType;
pub use fault::{Fault, ScenarioFault};
pub(crate) use fault_type::FaultType;
pub use fault_type::{Family, Length, Need, Profile, Scene, Symptom};
pub use hunt_kind::{HuntKind, HuntSpace, TopicShape, millis};
pub use types::Action;
