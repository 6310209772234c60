//! The invariants: properties that hold after every observation.
//!
//! [`Invariants::observe`] mirrors an observation into [`Truth`] and checks the promises that it can break. Each
//! promise is a file. A broken promise is reported once per partition, because its consequences would only repeat the
//! report.
//!
//! A topic with unclean elections allows the loss of committed records. After such an election the committed log is
//! re-based on the new leader's log, and the loss shows only in the history, as `lost-write`. A reported loss is
//! followed by the same re-base.

mod observe;
mod quorum;
mod replication;
mod sampled;

use core::hash::{Hash, Hasher};
use std::sync::Arc;

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_protocol::Uuid;
use tribunal_records::BatchHeader;

use crate::{Names, Property, RunEvent, Truth, Violation};
use replication::consistent_read::Reads;
pub use sampled::Sampled;

/// The result of a check. The violation is boxed because it is rare and the check is on the hot path.
pub(crate) type Verdict = Result<(), Box<Violation>>;

/// Facts about a run that the invariants need before it starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ModelConfig {
    /// Node ids of the voters of the controller quorum.
    pub voters: Vec<i32>,
    /// Producers that use acks=all: a record acknowledged to them must be committed.
    pub acks_all: Vec<NodeId>,
    /// Names of topics and nodes in the sentences of violations.
    pub names: Names,
}

/// All invariants, checked against the ground truth after every observation.
#[derive(Clone, Debug)]
pub struct Invariants {
    truth: Truth,
    reads: Reads,
    broken: SortedSet<(Property, Option<TopicIdPartition>)>,
    now: Time,
}

/// Hashes only the state that later verdicts depend on, so that the checker can merge states: two states with the same
/// hash get the same verdicts on whatever follows. Times and the explanations of violations are left out.
impl Hash for Invariants {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.truth, &self.reads, &self.broken).hash(hasher);
    }
}

impl Default for Invariants {
    fn default() -> Invariants {
        Invariants::new(ModelConfig::default())
    }
}

impl Invariants {
    /// The state before the run: all nodes are up and all logs are empty.
    pub fn new(config: ModelConfig) -> Invariants {
        let mut truth = Truth::new(config.names, config.voters);
        truth.acks_all.extend(config.acks_all);
        Invariants { truth, reads: Reads::default(), broken: SortedSet::new(), now: Time(0) }
    }

    /// Takes in an observation that `node` reported at `at`, in the world's time. An error is a promise that it breaks.
    #[inline]
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) -> Result<(), Box<Violation>> {
        self.now = at;
        match self.check(at, node, obs) {
            Ok(()) => Ok(()),
            Err(violation) => self.first(violation),
        }
    }

    /// [Prefetches](tribunal_contract::prefetch) what a poll of a partition is compared with.
    #[inline]
    pub fn prefetch_reads(&self, id: TopicIdPartition) {
        if let Some(index) = self.truth.index_of(id) {
            self.reads.prefetch(index);
        }
    }

    /// Reports a promise the first time it breaks on a partition.
    #[cold]
    fn first(&mut self, violation: Box<Violation>) -> Verdict {
        if self.broken.insert((violation.property, violation.partition)) { Err(violation) } else { Ok(()) }
    }

    /// The world has ended `node`'s process. With `power_lost`, the contents of its disk are unknown until it reports
    /// them.
    pub fn on_crash(&mut self, at: Time, node: NodeId, power_lost: bool) {
        self.truth.crash(at, node, power_lost);
    }

    /// The world has started `node`'s process again.
    pub fn on_start(&mut self, node: NodeId) {
        self.truth.node_mut(node).down = false;
    }

    /// The world has taken the disk with the metadata log from `node`, which is down: it may have forgotten its epoch.
    pub fn on_metadata_lost(&mut self, node: NodeId) {
        self.truth.quorum.member(node).epoch = -1;
    }

    /// The world has taken the disk with its votes from `node`. It need not know them, but a second vote is still a violation.
    pub fn on_votes_lost(&mut self, node: NodeId) {
        let member = self.truth.quorum.member(node);
        member.votes_lost_until = member.votes.keys().copied().max().unwrap_or(-1);
    }

    /// Notes an event that only the world sees. One that lasts is noted again with the time of its end.
    pub fn note(&mut self, at: Time, event: RunEvent) {
        self.truth.note(at, event);
    }

    /// A fault makes a clock jump by so many nanoseconds. Without `drift_ppm` the clock keeps its speed.
    pub fn note_clock(&mut self, at: Time, node: NodeId, used_for: crate::ClockUse, jump: i64, drift_ppm: Option<i32>) {
        self.truth.clocks.change(at, node, used_for, jump, drift_ppm);
    }

    /// Lets the property of an excused violation be reported again for its partition.
    pub fn forget(&mut self, excused: &Violation) {
        self.broken.remove(&(excused.property, excused.partition));
    }

    /// Sets the brokers' `producer.id.expiration.ms`. Without it no producer may expire.
    pub fn set_producer_expiration(&mut self, limit: Span) {
        self.truth.expiry.limit = Some(limit);
    }

    /// A batch for this partition number reaches a broker whose wall clock shows `clock`. Old timestamps make a producer
    /// expire sooner, and observations do not have them. With `at`, the time of the run, the batch gets older until it is appended.
    pub fn on_batch(&mut self, at: Option<Time>, partition: i32, header: &BatchHeader, clock: Time) {
        let age = clock.as_millis().saturating_sub(header.max_timestamp.max(0)).max(0);
        self.truth.expiry.ages.insert((header.producer_id, partition), (Span::from_millis(age as u64), at));
    }

    /// Names a topic. Called once the topic has an id.
    pub fn name_topic(&mut self, topic: Uuid, name: &str) {
        Arc::make_mut(&mut self.truth.names).topic(topic, name);
    }

    /// Names a node that was not there from the start.
    pub fn name_node(&mut self, node: NodeId, name: &str) {
        Arc::make_mut(&mut self.truth.names).node(node, name);
    }

    /// Replaces the names in sentences from now on, and the origin from which times count.
    pub fn set_names(&mut self, names: Names) {
        self.truth.names = Arc::new(names);
    }

    /// Checks the promises that are judged only at the end of a run.
    pub fn finish(&mut self) -> Vec<Violation> {
        let mut violations = quorum::consistent_committed_data::check(&self.truth, self.now);
        violations.extend(quorum::snapshot_at_log_start::owed(&self.truth, self.now));
        violations.retain(|violation| self.broken.insert((violation.property, violation.partition)));
        violations
    }

    /// The ground truth, for triggers and reports.
    pub fn truth(&self) -> &Truth {
        &self.truth
    }
}
