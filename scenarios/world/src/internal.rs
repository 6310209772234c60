//! Runs of the working form of a plan.
//!
//! Each name below replaces the released form that the crate has under that name. All other names are those of [`crate::run`].
//!
//! This module is for Tribunal's own crates. What it had in `fef26c1a` keeps working, and newer items may change in any
//! release: see `docs/reference/upgrading.md`.

pub use crate::build::{
    apply_settings, broker_config, broker_settings, conditions, consumer_sessions, creatable_topic,
    note_on_changed_defaults, note_on_own_brokers, producers,
};
pub use crate::checks::activities::{Activities, Activity, Occurrence};
pub use crate::compat::Adapted;
pub use crate::findings::cautions::{longer_stalls_of_java, short_timeouts, waits_note};
pub use crate::findings::remedy::{Change, Place, Remedy, Setup, Shorten};
pub use crate::recording::broker_log::{LogLine, LogSource, LoggedBroker, broker_log};
pub use crate::run::cancel::{
    GRACE, cancellable, cancellation, interrupt, is_cancelled, is_interrupted, unless_interrupted, with_grace,
};
pub use crate::run::execute::{Refined, World, answer_caught, execute, probe_caught, run_caught};
pub use crate::run::hunt_scope::{HuntScope, HuntedLibrary, SingleFault};
pub use crate::run::outcome::Trial;
pub use crate::run::request::{RunRequest, Subject};
pub use crate::run::severity::Severity;
pub use crate::run::symptoms::{failed_check, first_words};
pub use crate::run::tally::{counts, judge};
pub use crate::run::{
    AckLatency, EndsAt, Fate, How, Kept, Mark, MarkClass, Marks, RunError, RunOptions, RunOutcome, ScenarioOutcome,
    Signature, Struck, Summary, Tally, Verdict, Violation, findings_text, guard_memory, seeds, show_progress,
};
