//! Each property accepts good observations and refuses bad ones.

mod common;
mod compaction;
mod excuse_rows;
mod excuses;
mod groups;
mod history;
mod incidents;
mod libraries;
mod listeners;
mod named_records;
mod outboxes;
mod program_excuses;
mod promises;
mod quorum;
mod random;
mod refinement;
mod replication;
mod service;
mod share_groups;
mod static_members;
mod transaction_histories;
mod transactions;
