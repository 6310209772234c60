//! What can happen at a Kafka request, and how another run meets that request again.
//!
//! | for | open |
//! |---|---|
//! | the effects, and those below requests | `effect.rs`, `below.rs` |
//! | which suit a request | `suited.rs`, `errors.rs` |
//! | the address of a request | `targets.rs` |
//! | whether it is the test's own | `owners.rs` |
//! | which may share a trial | `schedule.rs` |

mod below;
mod effect;
mod errors;
mod owners;
mod schedule;
mod suited;
mod targets;

pub(crate) use self::below::Below;
pub(crate) use self::effect::{Effect, KAFKA_FAILOVER, Scope};
pub(crate) use self::owners::{OF_PRODUCERS, Owners};
pub(crate) use self::schedule::{RESEMBLES, SIDE_TOPIC, Schedule, is_fair};
pub(crate) use self::suited::suited;
pub(crate) use self::targets::{AT_USUAL_TIME, Class as RequestClass, Injection, Selector, StableNames, described};
