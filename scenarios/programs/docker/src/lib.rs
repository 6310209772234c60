//! A stand-in for Docker's API. It starts nothing from an image: a known one becomes the run's brokers, or an installed server.
//!
//! | for | open |
//! |---|---|
//! | whether a command gets it; its sockets; its state | `choice.rs`, `stand_in.rs`, `engine.rs` |
//! | what it needs of a run; its errors | `run.rs`, `error.rs` |
//! | HTTP, and the routes of the API | `http.rs`, `api.rs` |
//! | what a client has asked for, and what it is told | `container.rs` |
//! | the lists of containers, images, networks and volumes | `lists.rs`, `filters.rs`, `inventory.rs`, `names.rs` |
//! | starting, stopping and pausing | `lifecycle.rs`; `kafka.rs`, `kafka_settings.rs`, `redpanda.rs`, `databases.rs` and `installed.rs` for their kinds |
//! | its files and mounts; its ports and address | `files.rs`, `network.rs` |
//! | commands and init scripts; their processes | `exec_request.rs`, `exec.rs`, `started.rs` |
//! | `kafka-topics` and its like; our own requests to brokers | `kafka_tools.rs`, `admin.rs` |
//! | Kafka brokers that a program starts in its own JVM | `embedded.rs` |
//!
//! `tribunal_language::ImageKind` has the table of images. The API is for Tribunal's own crates.

mod admin;
mod api;
mod choice;
mod container;
mod databases;
mod embedded;
mod engine;
mod error;
mod exec;
mod exec_request;
mod files;
mod filters;
mod http;
mod installed;
mod inventory;
mod kafka;
mod kafka_settings;
mod kafka_tools;
mod lifecycle;
mod lists;
mod names;
mod network;
mod redpanda;
mod run;
mod stand_in;
mod started;

pub use self::choice::default_choice;
pub use self::embedded::follow_embedded_clusters;
pub use self::run::{FaultRefusal, Pending, Run};
pub use self::stand_in::{ADDRESSES, StandIn, StandInError};
