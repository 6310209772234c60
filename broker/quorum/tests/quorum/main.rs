//! The promises of the controller quorum.

mod promises;
mod random_schedules;
mod recovery;
mod requests;
mod world;
