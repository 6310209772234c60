//! What a specification may see of a broker.

use tribunal_common::{SaferPath, TopicIdPartition};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_core::Broker;
use tribunal_model::{Case, Entity, Property, Truth};
use tribunal_protocol::{Bytes, Str, Uuid};
use tribunal_replica::Partition;

/// How late a timer may be.
pub(crate) const SLACK: Span = Span::from_millis(300);
/// Logs of more bytes are not read, so that long runs stay fast.
const MAX_READ: u64 = 512 << 10;

/// Reads the files of a folder whose names end in a suffix, in order, unless they have more bytes than given.
type Files<'a> = &'a dyn Fn(&str, &str, u64) -> Option<Vec<Bytes>>;

/// A broker between two steps.
pub struct View<'a> {
    /// The time of the run.
    pub at: Time,
    /// The broker's clock, in milliseconds.
    pub now_ms: i64,
    /// The broker's node.
    pub node: NodeId,
    /// The broker.
    pub broker: &'a Broker,
    /// Its disk.
    pub files: Files<'a>,
    /// Whether a fault has damaged that disk or made it fail.
    pub is_harmed: bool,
    /// How far the clocks of the run may differ.
    pub skew: Span,
    /// The logs and roles of all brokers.
    pub truth: &'a Truth,
}

impl<'a> View<'a> {
    /// Whether the broker takes a safer path, and not Kafka's.
    pub(crate) fn takes(&self, path: SaferPath) -> bool {
        self.broker.config().bugs.takes(path)
    }

    pub(crate) fn replica(&self, id: TopicIdPartition) -> Option<&'a Partition> {
        self.broker.replicas().filter(|all| !all.is_offline() && !all.is_closing())?.get(id)
    }

    pub(crate) fn led(&self, id: TopicIdPartition) -> Option<&'a Partition> {
        self.replica(id).filter(|replica| replica.leading().is_some())
    }

    /// A partition that a message names by its topic's id or name.
    pub(crate) fn id(&self, name: &Str, topic: Uuid, partition: i32) -> TopicIdPartition {
        TopicIdPartition { topic: self.topic_id(name, topic), partition }
    }

    /// The id of a topic that a message gives by its id or name. Zero for an unknown name.
    pub(crate) fn topic_id(&self, name: &Str, topic: Uuid) -> Uuid {
        if topic != Uuid::ZERO {
            return topic;
        }
        self.broker.image().and_then(|image| image.topic_id(name)).unwrap_or(Uuid::ZERO)
    }

    pub(crate) fn partitions(&self, topic: &str) -> i32 {
        self.broker.replicas().map_or(0, |all| all.partition_count(topic))
    }

    /// The internal partition that stores a group or a transactional id.
    pub(crate) fn log_of(&self, entity: &Entity) -> TopicIdPartition {
        self.id(&Str::from_static(entity.topic()), Uuid::ZERO, entity.partition(self.partitions(entity.topic())))
    }

    pub(crate) fn coordinates(&self, entity: &Entity) -> bool {
        let partition = self.log_of(entity).partition;
        match entity {
            Entity::Group(_) => self.broker.coordinator().is_some_and(|all| all.state(partition).is_some()),
            Entity::Transaction(_) => {
                self.broker.transaction_coordinator().is_some_and(|all| all.state(partition).is_some())
            }
        }
    }

    /// Whether the broker leads a partition, with enough replicas in sync.
    pub(crate) fn is_writable(&self, id: TopicIdPartition) -> bool {
        self.led(id).is_some_and(|led| led.isr.len() >= led.replicas.len().min(led.min_insync_replicas as usize))
    }

    /// The segments of a log, unless it is large, damaged or amid a swap.
    pub(crate) fn segments(&self, id: TopicIdPartition, property: Property) -> Option<Vec<Bytes>> {
        if self.is_harmed && self.excuses_disk(property) {
            return None;
        }
        self.read(id, ".swap").filter(Vec::is_empty)?;
        self.read(id, ".log")
    }

    pub(crate) fn read(&self, id: TopicIdPartition, suffix: &str) -> Option<Vec<Bytes>> {
        (self.files)(self.replica(id).filter(|_| !self.is_harmed)?.log.dir(), suffix, MAX_READ)
    }

    /// Whether a fault of the broker's disk excuses an anomaly.
    pub(crate) fn excuses_disk(&self, property: Property) -> bool {
        self.truth.excuses(property, Case::Disk(self.node))
    }

    /// Whether a moved clock excuses that a timer of so many milliseconds, which was set at `since`, has fired already.
    pub(crate) fn excuses_timer(&self, property: Property, since: Time, millis: i32) -> bool {
        let early_by = span(i64::from(millis) - 1) - self.at.since(since);
        self.truth.excuses_during(property, Case::TimerError(self.node, early_by), since..=self.at)
    }

    /// Whether the brokers' clocks have moved enough to excuse an age that is wrong by so many milliseconds.
    pub(crate) fn excuses_age(&self, property: Property, millis: i64) -> bool {
        self.truth.excuses_during(property, Case::AgeError(None, span(millis)), self.at..=self.at)
    }

    /// Whether they excuse something overdue. `is_overdue` gets this view and `calm`, both set back by as much as clocks have moved.
    pub(crate) fn excuses_delay(
        &self,
        property: Property,
        calm: Span,
        is_overdue: impl Fn(&View<'_>, Span) -> bool,
    ) -> bool {
        let error = self.truth.age_error(None, self.at);
        let millis = error.as_millis() as i64;
        let earlier = View { at: Time(self.at.0.saturating_sub(error.0)), now_ms: self.now_ms - millis, ..*self };
        !is_overdue(&earlier, calm - error) && self.excuses_age(property, millis)
    }

    /// Whether a timer of so many milliseconds that was set at `since` may have fired.
    pub(crate) fn has_passed(&self, since: Time, millis: i32) -> bool {
        self.at.since(since).as_millis() as i64 + 1 >= millis.into()
    }

    /// Whether it must have fired, at a broker that has been undisturbed for `calm`.
    pub(crate) fn is_overdue(&self, calm: Span, since: Time, millis: i64) -> bool {
        (self.at.since(since).min(calm) - SLACK).as_millis() as i64 > millis.max(0)
    }
}

fn span(millis: i64) -> Span {
    Span(millis.max(0).unsigned_abs().saturating_mul(1_000_000))
}

/// Runs a test on a broker that has not started, one second into a run.
#[cfg(test)]
pub(crate) fn with_view(test: impl FnOnce(&View<'_>)) {
    let invariants = tribunal_model::Invariants::new(tribunal_model::ModelConfig::default());
    let broker = &Broker::new(tribunal_common::BrokerConfig::new(1, vec![1]));
    test(&View {
        at: Time(1_000_000_000),
        now_ms: 1_000,
        node: NodeId(1),
        broker,
        files: &|_, _, _| None,
        is_harmed: false,
        skew: Span::ZERO,
        truth: invariants.truth(),
    });
}
