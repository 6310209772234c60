//! The promises of a whole broker to its clients and its cluster.

mod clients;
mod describing;
mod folders;
mod groups;
mod life;
mod support;
mod transactions;
