//! The changes that remove a harm.
//!
//! A [`Remedy`] names a cause and its cure, and every command takes its remedies from that one list. [`Setup::edits`] turns a remedy
//! into [`Edit`]s of a scenario, and [`find`] tries them on a failed plan. A remedy of a user's program has no edits. Neither has
//! one that changes the shape of a cluster: only a drill and `check` know which shapes a deployment allows.
//!
//! | For | Open |
//! |---|---|
//! | the remedies, with their words | `list.rs` |
//! | an edit, and how it is applied | `edit.rs` |
//! | the edits of each remedy | `edits.rs`, `timeouts.rs`, `producers.rs`, `setup.rs` |
//! | the reruns of a failed plan | `reruns.rs` |

mod edit;
mod edits;
mod list;
mod producers;
mod reruns;
mod setup;
mod timeouts;

pub use self::edit::{Edit, Key, Place};
pub use self::list::Remedy;
pub use self::producers::buffer_memory;
pub use self::reruns::find;
pub use self::setup::{Setup, Strength, clients_of};
