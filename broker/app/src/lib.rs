//! Applications as ordinary async functions.
//!
//! ```
//! use tribunal_app::{Context, Error, ProducerRecord, Span};
//!
//! async fn payments(ctx: Context) -> Result<(), Error> {
//!     let producer = ctx.producer();
//!     for number in 0.. {
//!         producer.send(ProducerRecord::new("payments", format!("payment {number}"))).await?;
//!         ctx.sleep(Span::from_millis(50)).await;
//!     }
//!     Ok(())
//! }
//! # let _ = tribunal_app::Application::new(payments, vec![]);
//! ```
//!
//! ```text
//! the function ─▶ Context, Producer, Consumer, … ─▶ requests ─▶ Application::step ─▶ clients of broker/client ─▶ world
//!      ▲                                                               │
//!      └───────────────── wakers, in the order of events ◀─────────────┘
//! ```
//!
//! In: a function from a [`Context`] to a future. Out: an [`Application`], a machine of the contract that runs the
//! function on one thread, and drives the same clients as every other application of this project. So the same function
//! runs in the simulator, where `tribunal::testing::Trials` crashes and judges it, and against a real cluster. A function
//! that takes time, chance and data only from its context does the same at each run of a seed.
//!
//! | for | open |
//! |---|---|
//! | time, tasks, clients, chance | `context.rs`, `tasks.rs`, `sleep.rs` |
//! | send, flush, transactions | `producer.rs` |
//! | members of groups: poll, commit, pause, seek | `consumer.rs` |
//! | reading partitions without a group | `reader.rs` |
//! | topics, and any other request | `admin.rs` |
//! | files that survive a crash | `files.rs` |
//! | bytes to and from a broker, for clients that somebody else wrote | `stream.rs` |
//! | other machines that run inside the application, such as a schema registry | `service.rs` |
//! | one step of the machine | `machine.rs` |
//! | connections and timers of several clients in one machine | `wiring.rs` |
//!
//! It knows neither a simulator nor sockets.

mod admin;
mod clients;
mod consumer;
mod context;
mod detached;
mod error;
mod files;
mod machine;
mod producer;
mod reader;
mod record;
mod reply;
mod service;
mod sleep;
mod stream;
mod tasks;
mod wiring;

pub use admin::{Admin, NewTopic};
pub use clients::Observed;
pub use consumer::{Consumer, Rebalance};
pub use context::Context;
pub use detached::Detached;
pub use error::{AdminError, Error, ProduceError};
pub use files::Files;
pub use machine::{Application, Outcome, Place};
pub use producer::{Delivery, Producer};
pub use reader::Reader;
pub use record::Record;
pub use service::{Fabric, Host, Service};
pub use sleep::Sleep;
pub use stream::Stream;
pub use tasks::Task;

pub use bytes::Bytes;
pub use tribunal_client::group::{Assignor, GroupConfig, GroupProtocol, TopicPartition};
pub use tribunal_client::{
    Acks, BytesSerde, ConsumerConfig, DeliveryError, Deserializer, Isolation, OffsetReset, PatternError,
    ProducerConfig, ProducerRecord, RecordMetadata, SeekTo, SendError, SerdeError, Serializer, TransactionError,
    TypedRecord,
};
pub use tribunal_contract::{DiskError, Span, Time};
pub use tribunal_protocol::{ErrorCode, Str};
pub use tribunal_records::{Compression, Header};
