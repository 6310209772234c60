//! Groups of the consumer protocol (KIP-848): the broker assigns the partitions, and members follow one after another.
//!
//! | for | open |
//! |---|---|
//! | a group and its members; what a record does to them | `group.rs`, `member.rs`, `index.rs`, `records.rs` |
//! | a change: records, the next version of the group, the answer | `draft.rs` |
//! | ConsumerGroupHeartbeat | `heartbeat.rs`, `leave.rs` |
//! | epochs, target assignments, revocation before assignment | `reconcile.rs`, `assignor.rs` |
//! | subscriptions by name and by regular expression | `topics.rs` |
//! | members of the classic protocol in such a group | `classic.rs` |
//! | a group that changes its protocol | `migrate.rs` |
//! | who may commit offsets | `commits.rs` |
//! | ConsumerGroupDescribe | `describe.rs` |

mod assignor;
mod classic;
mod commits;
mod describe;
pub(crate) mod draft;
pub(crate) mod group;
pub(crate) mod heartbeat;
mod index;
mod leave;
mod member;
mod migrate;
mod reconcile;
mod records;
mod safer;
mod topics;

pub use draft::Classic;
pub use group::{ConsumerGroup, Matched, Phase};
pub use heartbeat::refused as refuse_heartbeat;
pub use member::{ClassicPart, ConsumerMember, Partitions, Progress};
pub use topics::Topics;
