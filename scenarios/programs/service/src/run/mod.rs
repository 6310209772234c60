//! The state that a run keeps for a user's program, and the faults that change it. All of it is on the run's thread.
//!
//! | for | open |
//! |---|---|
//! | the state, and access to it from other tasks | `context.rs`, `handle.rs` |
//! | the processes of apps and databases, and when they are ready | `apps.rs`, `servers.rs`, `readiness.rs` |
//! | what has changed, and what the requests so far show | `activity.rs`, `request_summary.rs` |
//! | input | `inputs.rs`, `further_input.rs` |
//! | faults at a request, a send or a write | `request_events.rs`, `places.rs`, `expiry.rs` |
//! | the faults and the restarts of a recording | `recording.rs` |
//! | what a trial hands to its hunt, and shares with other trials | `observed.rs`, `shared_start.rs` |

pub(crate) mod activity;
pub(crate) mod apps;
pub mod context;
pub mod episodes;
pub(crate) mod expiry;
pub(crate) mod further_input;
pub mod handle;
pub mod inputs;
pub mod observed;
pub mod places;
pub(crate) mod readiness;
pub mod recording;
pub(crate) mod request_events;
pub(crate) mod request_summary;
pub mod servers;
pub(crate) mod shared_start;
