//! Patterns for records that fail, as async functions of an application.
//!
//! Both run in the simulator, where `tribunal::testing::Trials` crashes them, and against a real cluster:
//!
//! - [`listen`] calls a handler for each record, tries again, and writes dead letters ([`tribunal_patterns`]).
//! - [`send_stored`] sends the messages of a table until Kafka has them ([`tribunal_outbox`]). [`send_or_keep`] puts those there whose
//!   delivery has failed.
//!
//! They decide nothing themselves: the state machines of those crates do, and these drive them with an application's clients.

mod listen;
mod outbox;

pub use listen::listen;
pub use outbox::{Service, report_to_topic, send_or_keep, send_stored};
