//! The promises of replicas, tested with the test as network and controller.

mod agreement;
mod cleaning;
mod closing;
mod deleting;
mod expiry;
mod fetching;
mod flushing;
mod follower_sessions;
mod forgetting;
mod guarding;
mod isr;
mod legal_logs;
mod log_starts;
mod losses;
mod planted;
mod producing;
mod sessions;
mod support;
