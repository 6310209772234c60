//! The coordinators: they run the groups and the transactions whose partitions a broker leads.
//!
//! In: requests about groups or transactions, alarms, and notices of the replicas that a partition of
//! `__consumer_offsets` or `__transaction_state` has another leader or high watermark. Out: answers, and records appended
//! to the partition. A shard is one partition in one leader epoch:
//!
//! 1. When this broker becomes leader, the shard reads the log from its start in bounded steps, up to its end, and then
//!    waits until the high watermark is there. Meanwhile requests are answered with COORDINATOR_LOAD_IN_PROGRESS.
//! 2. The records of a request are appended and take effect. Its answer waits until the high watermark has passed them.
//! 3. When this broker loses the leadership, the shard is dropped, and every waiting request gets NOT_COORDINATOR.
//!
//! Everything in memory comes from the log, so a failover needs nothing else.
//!
//! | for | open |
//! |---|---|
//! | the shard of a request | `requests.rs`, `partition.rs` |
//! | the runtime's interface to its tenants | `tenant.rs` |
//! | loading, writing, committing, unloading | `shard.rs`, `runtime.rs` |
//! | groups as a tenant of the runtime | `groups.rs` |
//! | transactions as a tenant; the markers that they send | `transactions.rs`, `transaction_requests.rs`, `markers.rs` |
//! | answers made of parts for several groups | `gather.rs` |
//! | alarms as timers | `alarms.rs` |
//!
//! It does not know how records are replicated, nor the rules of groups and transactions: `broker/groups` and
//! `broker/transactions` have those.

mod alarms;
mod gather;
mod groups;
mod markers;
mod partition;
mod requests;
mod room;
mod runtime;
mod safer;
mod shard;
mod tenant;
mod transaction_requests;
mod transactions;

pub use groups::{Coordinator, GroupsShared};
pub use markers::Leader;
pub use partition::partition_of;
pub use requests::refused;
pub use runtime::Runtime;
pub use tenant::{At, Batch, Steps, Tenant, Timers};
pub use transactions::TransactionCoordinator;
pub use tribunal_groups::Timing;
