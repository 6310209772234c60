//! `tribunal drill`: the standard failures against a user's cluster, and against the same cluster with sound settings.
//!
//! Whatever is clearly worse in the user's cluster is a risk. Clusters between the two show which settings cause it, and which
//! change removes it. This crate prints nothing, and reads no deployment: it takes a scenario.
//!
//! | Step | Files |
//! |---|---|
//! | the whole drill | `stages.rs`, `drill.rs`, `options.rs` |
//! | the user's cluster under load | `base.rs`, `prepare.rs`, `draft.rs`, `load.rs`, `reduce.rs`, `chosen.rs`, `origin.rs` |
//! | its machines, present damage and clients | `nodes.rs`, `damage.rs`, `unlucky.rs`, `clients.rs` |
//! | how it differs from the sound cluster | `changes.rs`, `change.rs`, `edit.rs`, `settings.rs`, `placement.rs`, `variant.rs` |
//! | the failures | `failures.rs`, `aims.rs`, `probes.rs`, `zones.rs`, `sequence.rs`, `schedule.rs`, `not_run.rs` |
//! | their runs | `run_rows.rs`, `runner.rs`, `measure.rs`, `run.rs`, `runs.rs`, `stops.rs`, `row.rs` |
//! | what is clearly worse | `figures.rs`, `harm.rs` |
//! | causes and remedies, by experiment | `experiment.rs`, `remedies.rs`, `confirmed.rs` |
//! | the fewest faults that harm a topic, for `check` and for zones | `search/mod.rs` |
//! | the other deployments that guesses allow | `guesses.rs`, `doubt.rs` |
//! | a month's availability, from the frequency of each failure | `budget/mod.rs` |
//! | the comparison with `--baseline` | `gate/mod.rs` |
//! | the result | `risks.rs`, `causes.rs`, `output.rs`, `overview.rs`, `table.rs`, `files.rs` |
//! | what `check`, `drill` and `compare` do with each key | `key_use/table.rs`, `key_use/mod.rs` |

mod aims;
mod base;
mod budget;
mod causes;
mod change;
mod changes;
mod chosen;
mod clients;
mod confirmed;
mod damage;
mod distinct;
mod doubt;
mod draft;
mod drill;
mod edit;
mod experiment;
mod failures;
mod figures;
mod files;
pub mod gate;
mod guesses;
mod harm;
pub mod key_use;
mod load;
pub mod measure;
mod nodes;
mod not_run;
mod options;
mod origin;
mod output;
mod overview;
mod parallel;
mod placement;
mod prepare;
mod probes;
mod reduce;
mod remedies;
mod risks;
mod row;
mod run;
mod run_rows;
mod runner;
mod runs;
mod schedule;
pub mod search;
mod sequence;
mod setting_names;
mod settings;
mod stages;
mod stops;
mod table;
mod unlucky;
mod variant;
mod zones;

pub use self::drill::Drill;
pub use self::failures::Kind;
pub use self::not_run::NotRun;
pub use self::options::{Options, Stops};
pub use self::origin::Origin;
pub use self::output::{Outcome, Report};
