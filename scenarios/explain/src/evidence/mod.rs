//! What a run collects for its explanation. Collecting it never changes the run.
//!
//! | For | Open |
//! |---|---|
//! | elections, errors, starts and stops | `events.rs`, `apps.rs` |
//! | long transactions and polls | `client_work.rs` |
//! | how fast readers and producers are | `pace.rs` |
//! | the members that coordinators have removed | `members.rs` |
//! | the requests around slow sends | `produce_log.rs`, `prerequisites.rs` |
//! | the faults that happened | `faults.rs` |
//! | what client libraries have reported | `libraries.rs` |
//! | the violations, and the figures that findings quote | `results.rs` |

mod apps;
pub(crate) mod client_work;
pub(crate) mod events;
mod faults;
mod libraries;
mod members;
pub(crate) mod pace;
mod prerequisites;
pub(crate) mod produce_log;
mod results;

pub use self::apps::{AppChange, Signal};
pub use self::events::Events;
pub use self::faults::{Happened, Turn, Weakening};
pub use self::libraries::{LibraryEvidence, LibraryMessages};
pub use self::members::{Members, Removal, Timeout};
pub use self::prerequisites::Prerequisites;
pub use self::produce_log::{ProduceLog, Proxied, Request};
pub use self::results::{Failure, LOST_FILE, Measures, REFUSED};
