//! The faults that suit a program, given what its runs have shown.
//!
//! | for | open |
//! |---|---|
//! | what the run without faults shows, and the input of a fault | `profile.rs` |
//! | faults at sends and writes, and at Kafka requests | `places.rs`, `requests.rs` |
//! | deploys and outages, faults of the brokers, and unusual input | `operations.rs`, `brokers.rs`, `input.rs` |
//! | a change that is held up while its app is killed, or beside another instance | `races.rs` |
//! | faults at what only a recovery does | `recovery.rs` |
//! | trials with many random faults | `dense.rs` |
//! | several faults at the requests of fixed input | `combinations.rs` |

mod brokers;
mod combinations;
mod dense;
mod draws;
mod input;
mod operations;
mod places;
mod profile;
mod races;
mod recovery;
mod requests;

pub(crate) use self::combinations::Combinations;
pub(crate) use self::dense::Pool;
pub(crate) use self::places::RETRY_MS;
pub(crate) use self::profile::{BUSY, Profile};
pub(crate) use self::races::OVERTAKEN_CALL;
pub(crate) use self::requests::PER_OCCURRENCE;
