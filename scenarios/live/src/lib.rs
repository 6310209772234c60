//! The released names of what `tribunal-service`, `tribunal-clusters` and `tribunal-program-hunt` do. No other crate uses this one.
//!
//! | for | open |
//! |---|---|
//! | the types whose working forms differ | `compat/mod.rs` |

mod compat;

pub use compat::run::{LiveRun, LiveScenario, Program, ReplayChecks};
pub use compat::script::{Dock, Judges, Script};
pub use compat::world::{DeterministicWorld, WithRegressions};
pub use tribunal_clusters::deterministic::ImageFolder;
pub use tribunal_clusters::drivers::library_has_refused;
pub use tribunal_clusters::releases::Version;
pub use tribunal_clusters::ticket::ticket;
#[doc(hidden)]
pub use tribunal_hosts::RegistryOrders;
pub use tribunal_hosts::process::{Process, Reaper};
pub use tribunal_service::broker_reports::Reports;
pub use tribunal_service::checks::Service;
pub use tribunal_service::checks::verify::Settled;
pub use tribunal_service::commands::Environment;
pub use tribunal_service::conclusion::Conclusion;
pub use tribunal_service::console::Console;
pub use tribunal_service::fixture::Fixture;
pub use tribunal_service::regression::Variations;
pub use tribunal_service::run::context::Output;
pub use tribunal_service::run::recording::FAULTS;
pub use tribunal_service::transcript::Origin;
pub use tribunal_service::verdict::Verdict;

/// The search for faults that break a user's program.
pub mod hunt {
    pub use tribunal_program_hunt::{Accepted, ClusterFlags, MoreOptions, Problem, Progress, Simulated};
    pub use tribunal_service::ending::Ending;
    pub use tribunal_service::run::observed::Observed;

    pub use crate::compat::hunt::{Options, Template, hunt, hunt_with};
}

/// Brokers in child processes.
pub mod real {
    pub use tribunal_clusters::processes::{Access, Brokers, ChildConfig, RealWorld, proxy_overhead};

    pub use crate::compat::script::{Ready, Served, Session};
}
