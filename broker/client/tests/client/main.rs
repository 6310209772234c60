//! The promises of the clients, against scripted brokers.

mod assignors;
mod blocking;
mod consumer;
mod faults;
mod member;
mod producer;
mod transactions;
mod world;
