//! Applications: machines that drive a client library as a workload says.
//!
//! A plan fills in their configurations, which are plain values. The observations of the library report what they do.
//! The applications list their calls, and count what the runner needs to steer a run.

mod admin;
mod auto_commits;
pub(crate) mod calls;
pub(crate) mod client_errors;
mod consumer;
mod listener;
mod member;
pub(crate) mod outbox;
mod producer;
mod registry;
pub(crate) mod schemas;
pub(crate) mod seeks;
mod source;
#[cfg(test)]
mod tests;
pub(crate) mod topic_schemas;
mod transactions;
mod values;

pub(crate) use admin::Placement;
pub use admin::Resource;
pub use admin::{AdminApp, AdminAppConfig, AdminInput};
pub use consumer::{ConsumerApp, ConsumerAppConfig, ConsumerInput};
pub use listener::Rule;
pub use member::{CommitMode, MemberApp, MemberAppConfig, MemberInput};
pub use producer::{ProducerApp, ProducerAppConfig, ProducerCounters, ProducerInput};
pub use registry::{RegistryApp, RegistryAppConfig, RegistryInput};
pub use source::{DueRecord, Generated, Source};
pub use transactions::{Output, TransactionPlan};
pub use values::{ValueFormat, Values};
