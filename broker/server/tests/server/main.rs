//! The promises of brokers behind real sockets and files.

mod answers;
mod common;
mod connections;
mod crash;
mod durability;
mod faults;
mod injected_errors;
mod recording;
mod small_files;
