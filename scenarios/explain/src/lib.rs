//! Explains a finished run: what harm it did, which steps led there, and which change of the scenario removes the harm.
//!
//! A world collects [`evidence`] while it runs a plan, and hands it over as a [`FinishedRun`]. This crate reads nothing else of the
//! run, and runs nothing itself: [`remedy::find`] takes a function that reruns a plan. Runs, hunts, drills and `check` share its
//! list of harms, [`Harm`], and its list of remedies, [`remedy::Remedy`].
//!
//! | For | Open |
//! |---|---|
//! | what a run collects for its explanation | `evidence/mod.rs` |
//! | the input, and lookups in it | `finished_run.rs`, `quorum.rs` |
//! | the kinds of harm | `harm.rs` |
//! | the place and time of a violation | `scope.rs`, `findings/bounds.rs` |
//! | a reader that is slower than its producers | `findings/slow_reader.rs` |
//! | the faults that may have caused it | `findings/causes.rs` |
//! | one finding for each cause, and its first line | `findings/mod.rs`, `findings/headline.rs` |
//! | the steps of a finding | `steps/mod.rs` |
//! | an observation in words | `observations.rs` |
//! | remedies, their edits of a scenario, and the reruns that try them | `remedy/mod.rs`, `setting.rs` |
//! | the other parts of a run's answer | `cautions.rs`, `acceptance.rs`, `topics.rs`, `subjects.rs` |

pub mod acceptance;
pub mod cautions;
pub mod evidence;
mod findings;
mod finished_run;
mod harm;
pub mod observations;
mod quorum;
pub mod remedy;
mod scope;
mod setting;
mod steps;
pub mod subjects;
mod topics;

pub use self::findings::MOST_TRACED;
pub use self::finished_run::FinishedRun;
pub use self::harm::{Harm, LOSSES, SKIPS};
pub use self::steps::{is_told_from_record, saturation_note};
