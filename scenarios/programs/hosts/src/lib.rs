//! Starts processes. It puts every simulated one on a host, and every host on the kernel's network.
//!
//! A Kafka broker, the driver of a client library, an app and a database are all hosts, so a fault of a link, a disk or the power
//! has one implementation for them. The API is for Tribunal's own crates.
//!
//! | for | open |
//! |---|---|
//! | the loop of a run, its clock and its tasks | `run_loop.rs`, `clock.rs` |
//! | starting and ending a process, on either clock | `process.rs` |
//! | passwords in scenarios and in output | `secrets.rs`, `relay.rs` |
//! | the assertion or exception in a program's output | `excerpt.rs` |
//! | downloads | `cache.rs` |
//! | errors of files, copies of folders, installed programs | `files.rs` |
//! | Tribunal's own requests to a broker | `caller.rs` |
//! | the description of a program, and its variables | `program.rs`, `environment.rs` |
//! | started programs, their output, and the hosts that they get | `programs/mod.rs`, `supervisor.rs`, `cluster.rs` |
//! | hosts, their names and their faults | `hosts/mod.rs`, `addresses.rs`, `hosts/broker_access.rs` |
//! | from the sockets of programs to byte streams | `hosts/sockets.rs` |
//! | where a program sends and writes | `places.rs`, `request_names.rs` |
//! | from bytes to the messages of our brokers | `machine_brokers.rs`, `decoder.rs`, `host_machine.rs` |
//! | connections for Tribunal's own tasks | `connection.rs`, `programs/local_streams.rs` |
//! | the retries of brokers that are processes | `retries.rs` |
//! | log lines and failed calls in a finding; stacks and files at a moment | `log_steps.rs`, `inspector.rs`, `inspection.rs`, `stacks.rs` |
//! | whether a test or the application is calling a client | `calling_code.rs` |
//! | how PostgreSQL, MariaDB, Redis and the schema registry start | `servers.rs`, `data_folders.rs`, `image_defaults.rs`, `registry.rs` |
//! | a command that prepares files for later runs | `preparation.rs` |
//! | why two runs of a plan differ | `differences.rs` |

mod accounts;
mod addresses;
pub mod cache;
pub mod caller;
pub mod calling_code;
pub mod clock;
mod cluster;
mod connection;
mod data_folders;
mod decoder;
pub mod differences;
mod environment;
pub mod excerpt;
pub mod files;
mod host_machine;
mod hosts;
mod image_defaults;
mod inspection;
mod inspector;
mod log_steps;
mod machine_brokers;
mod places;
mod preparation;
pub mod process;
mod program;
mod programs;
mod registry;
mod relay;
mod request_names;
mod retries;
mod run_loop;
pub mod secrets;
mod servers;
pub mod stacks;
mod supervisor;

pub use accounts::Accounts;
pub use addresses::{address_of, broker_at, local_address_of};
pub use cluster::{ClusterFailure, DrivenCluster};
pub use connection::Connection;
pub use decoder::Callers;
pub use environment::{Environment, command};
pub use hosts::Hosts;
pub use hosts::broker_access::BrokerAccess;
pub use image_defaults::{CertificateError, certificates, is_logical};
pub use inspector::{CopyError, Inspector, Mark, Moment, Stacks};
pub use log_steps::{AppError, HostEvents, parts_of_log_line, statement_of_log_line};
pub use machine_brokers::MachineBrokers;
pub use places::{Place, Visit, without_numbers};
pub use preparation::{PreparationError, run_alone};
pub use program::{Launch, Role};
pub use programs::local_streams::Stream;
pub use programs::{Echo, Programs, SimulatedProcess};
pub use registry::{RegistryOrders, registry_requests};

pub use data_folders::{DataFolderError, write_data_folder};
pub use files::{FileError, at, find_program};
pub use hosts::sockets::Attempt;
pub use request_names::{RequestNames, is_read, statement_name};
pub use retries::Retries;
pub use run_loop::{Notice, RunLoop};
pub use servers::{InstalledServer, MissingServer};
pub use supervisor::Supervisor;

/// What a message says when a program cannot be simulated.
pub const LEAVE_OUT: &str = "leave out --deterministic to run it in real time";
