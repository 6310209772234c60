//! Runs of the working form of a plan.
//!
//! This module is for Tribunal's own crates, and changes in any release. Each name below replaces the released form that the
//! crate has under that name. All other names are those of [`crate::run`].

pub use crate::build::{
    apply_settings, broker_config, broker_settings, conditions, consumer_sessions, creatable_topic, producers,
};
pub use crate::compat::Adapted;
pub use crate::run::execute::{Refined, World, answer_caught, execute, run_caught};
pub use crate::run::outcome::Trial;
pub use crate::run::request::{RunRequest, Subject};
pub use crate::run::tally::{counts, judge};
pub use crate::run::*;
