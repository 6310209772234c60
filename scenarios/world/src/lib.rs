//! The simulated world: runs a plan on the kernel, with real brokers and clients, and judges it by the properties.
//!
//! It takes a [`Plan`](tribunal_language::Plan) and [`How`](run::How) to run it, and returns a [`Trial`](run::Trial): the
//! violations, the trace hash and, on request, a run folder.
//!
//! A run has four phases:
//!
//! 1. *Warm-up*: the cluster starts, topics are created and every replica gets in sync. Then the workload's clock is at
//!    zero.
//! 2. *Safety*: clients work, and faults happen as planned.
//! 3. *Liveness*: everything is healed except what the plan says stays broken, and every partition must serve again within
//!    a bound.
//! 4. *Final reads*: once all producers know the outcome of their records, an auditor reads every partition from the
//!    beginning. Then the files and the answers of the brokers are examined.
//!
//! A module imports only from the layers below its own, and no modules of a layer import each other in a circle:
//!
//! | layer | modules |
//! |---|---|
//! | entry points | `run`, `kernel_world.rs`, `external`, `hosted`, `replay.rs` |
//! | one run | `phases.rs` |
//! | what drives a kernel | `examination.rs`, `faults.rs`, `cluster.rs`, `hosts.rs` |
//! | the kernel with its observer | `kernel.rs` |
//! | what the observer feeds | `checks.rs`, `recording.rs`, `requests`, `outside.rs` |
//! | the machines of a plan | `build.rs`, `node.rs`, `fuzz`, `apps` |
//! | values | `trial.rs`, `capabilities.rs`, `plans.rs`, `ids.rs` |
//!
//! | for | open |
//! |---|---|
//! | the stages of a run; interruptions and a full disk | `run/stages.rs`; `run/recovery.rs` |
//! | the `World` trait, its input and its result | `trial/world.rs`, `trial.rs`, `trial/result.rs`; `kernel_world.rs` |
//! | the phases of a run | `phases.rs`, `phases/liveness.rs`, `phases/verdict.rs` |
//! | the machines of a plan | `build.rs`, `build/clients.rs`, `node.rs`, `apps/mod.rs` |
//! | applications of tests, and somebody else's client as a workload | `node/app.rs`, `node/stand_in.rs` |
//! | the effects of actions, and their targets | `faults/actions.rs`, `faults/disk_faults.rs`, `faults/held_writes.rs`, `faults/membership.rs`, `faults/cuts.rs`, `faults/rolls.rs`, `faults/targets.rs` |
//! | the schedule of faults: triggers, tasks, healing | `faults.rs`, `kernel/observer/triggers.rs`, `faults/healing.rs` |
//! | broker settings, quotas, throttles and log directories on Kafka | `faults/operations.rs`, `apps/admin/configs.rs` |
//! | the damage that Kafka does not promise to survive | `faults/atlas.rs`, `kernel/observer/eligible.rs` |
//! | passing observations to the properties | `kernel/observer.rs`, `kernel/observer/hooks.rs` |
//! | what applications hand to their clients, and get back | `apps/calls.rs`, `checks/feed.rs`, `phases/catch_up.rs` |
//! | the coverage that guides hunts | `checks/coverage.rs`, `trial/activities.rs` |
//! | the files and the answers of brokers at the end | `examination.rs` |
//! | clients that fuzz every API | `fuzz/mod.rs` |
//! | runs of many seeds, verdicts, `must` and `sometimes` | `run/execute.rs`, `run/gathered.rs`, `trial/expectations.rs`, `run/outcome.rs`, `run/tally.rs` |
//! | faults that did not happen, and runs without records | `faults/deviations.rs`, `phases/untested.rs`, `trial/untested.rs` |
//! | key figures, and the findings and remedies from `tribunal-explain` | `phases/key_figures.rs`, `phases/answer.rs`, `run/remedies.rs` |
//! | runs inside turmoil and madsim | `hosted/mod.rs`, `hosts/hub.rs` |
//! | what a world can do; the brokers of any world | `capabilities.rs`, `cluster.rs` |
//! | runs on real brokers, such as Apache Kafka's | `external/mod.rs`, `outside.rs`, `kernel/attachment.rs`, `phases/real.rs` |
//! | runs whose clients are a user's program | `phases/served.rs`, `kernel/observer/reported.rs` |
//! | request faults | `requests/mod.rs`, `kernel/gate.rs`, `faults/requests.rs` |
//! | the time, memory and disk space that a run needs | `phases/resources.rs`, `trial/monitor.rs`, `trial/forecast.rs`, `trial/load.rs` |
//! | causal chains; in a long run, from its landmarks or from a repeat | `recording/explain/chains.rs`; `recording/explain/landmarks.rs`, `phases/repeat.rs` |
//! | which runs of a command are reported, and which are cancelled | `run/turns.rs` |
//! | the files of a long run | `phases/long.rs` decides; `recording/part.rs` and `recording/background.rs` carry; `recording/spool.rs` writes all files, and `recording/brief.rs` only figures |
//! | replays of the checker's counterexamples | `replay/counterexample.rs`, `replay/script.rs` |
//!
//! The world knows one run at a time. It knows neither which seeds are worth running nor what is shown to people.

pub mod apps;
mod build;
pub mod capabilities;
mod checks;
mod cluster;
mod examination;
pub mod external;
mod faults;
mod fuzz;
pub mod hosted;
mod hosts;
mod ids;
mod kernel;
mod kernel_world;
mod node;
mod outside;
mod phases;
mod plans;
mod recording;
mod replay;
pub mod requests;
pub mod run;
mod trial;

pub use build::{apply_settings, broker_config, broker_settings, conditions, consumer_sessions, producers};
pub use ids::broker_nodes;
pub use kernel::observer::triggers::{Fired, Scene};
pub use kernel_world::{KernelWithExtras, KernelWorld};
pub use node::app::{App, AppSpec, Extras, Watch, WatchSpec};
pub use node::packet::{Packet, Report, digest_of};
pub use node::stand_in::{Duty, Part, StandIn};
pub use node::{Node, NodeInput};
pub use plans::racks_of_nodes;
pub use recording::broker_log::{LogLine, LogSource, LoggedBroker, broker_log};
pub use recording::observation_log::{ObservationLog, RunDetails, tell};
pub use replay::counterexample::Script;
pub use replay::errors::{FollowError, ScriptError, StepError};
pub use replay::script::{Followed, follow, follow_into};
pub use trial::activities::{Activities, Activity, Occurrence};
