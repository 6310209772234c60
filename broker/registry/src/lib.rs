//! A schema registry with the interface of Confluent's, as a state machine.
//!
//! In: requests, as method, path and body; records of the topic `_schemas`. Out: answers, as status and JSON; records to
//! write. The state is a fold over the records. `tribunal-registry-node` is the machine that reads and writes the topic,
//! and `tribunal-registry-server` puts that behind HTTP.
//!
//! ```text
//! request ─▶ route ─▶ read  ─▶ answer
//!                  └▶ write ─▶ records ─▶ `_schemas` ─▶ state ─▶ answer, once they are read back
//! ```
//!
//! | for | open |
//! |---|---|
//! | paths, parameters and bodies; refusals | `route.rs`, `alias.rs`, `error.rs` |
//! | questions and their answers | `read.rs`, `answer.rs` |
//! | registration, deletes, settings | `write.rs` |
//! | a request's schema: references, canonical form, lookup | `prepare.rs` |
//! | the records, and the fold over them | `record.rs`, `state.rs`, `subject.rs`, `guid.rs` |
//! | schemas: parsing, canonical text, compatibility | `schema.rs`, `schema` |
//! | the bytes of records with a schema | `wire.rs` |
//!
//! It knows neither HTTP nor brokers. Confluent's cloud is left out: tenants, associations of topics, encryption.

mod alias;
mod answer;
mod error;
mod guid;
pub mod json;
mod prepare;
mod read;
pub mod record;
mod route;
pub mod schema;
pub mod state;
mod subject;
pub mod values;
pub mod wire;
mod write;

pub use answer::Answer;
pub use error::Refusal;
pub use route::Request;
pub use write::{Decision, Written};

/// The topic of the records. It has one partition and is compacted.
pub const TOPIC: &str = "_schemas";
