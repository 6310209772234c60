//! Patterns for records that fail, as async functions of an application.
//!
//! All run in the simulator, where `tribunal::testing::Trials` crashes them, and against a real cluster:
//!
//! - [`listen`] calls a handler for each record, tries again, and writes dead letters ([`tribunal_patterns`]).
//!   [`replay_dead_letters`] brings those back to their topics.
//! - [`send_stored`] sends the messages of a table until Kafka has them ([`tribunal_outbox`]). [`send_or_keep`] puts those there whose
//!   delivery has failed.
//! - A [`Timetable`] runs tasks on their schedules. With a [`Sender`], it makes a polling service that can be stopped and started.
//!
//! They decide nothing themselves: the state machines of those crates do, and these drive them with an application's clients.

mod listen;
mod outbox;
mod replay;
mod timetable;

pub use listen::listen;
pub use outbox::{Sender, Service, StoreError, report_to_topic, send_or_keep, send_stored};
pub use replay::{Replayed, replay_dead_letters};
pub use timetable::Timetable;
