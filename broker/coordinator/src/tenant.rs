//! The runtime's interface to the state that it runs.

use std::fmt::Debug;
use std::hash::Hash;

use tribunal_common::{BrokerConfig, Fx, Io, Obs, SaferPath, Ticket, TopicIdPartition};
use tribunal_contract::{Disk, Span};
use tribunal_protocol::{Bytes, ErrorCode, Str, Uuid};
use tribunal_records::BatchHeader;
use tribunal_replica::Replicas;

/// The timer classes of a tenant.
#[derive(Clone, Copy, Debug)]
pub struct Timers {
    /// Continue to read a log.
    pub load: u8,
    /// Writes have waited for a period.
    pub write: u8,
    /// Search for expired entries.
    pub expiry: u8,
}

/// A state machine whose state results from the records of one partition of an internal topic.
pub trait Tenant: Clone + Debug + PartialEq + Eq + Hash {
    /// The type of a time limit.
    type Alarm: Clone + Debug + Ord + Hash;
    /// The type of the action after a write.
    type Then: Clone + Debug + PartialEq + Eq + Hash;
    /// The type of an answer, or of a part of one.
    type Reply;
    /// The state that the shards of one broker share.
    type Shared: Clone + Debug + Default + PartialEq + Eq + Hash;

    /// The name of the internal topic.
    const TOPIC: &'static str;
    /// The timer classes of the runtime. Alarms have classes of their own.
    const TIMERS: Timers;
    /// The path that a write takes when it times out, if Kafka would wait longer.
    const SAFER_TIMEOUT: Option<SaferPath> = None;

    /// The empty state of a partition in a leader epoch, before anything is read.
    fn begin(id: TopicIdPartition, epoch: i32) -> Self;
    /// The timer class of an alarm.
    fn class(alarm: &Self::Alarm) -> u8;
    /// The time that a request waits for its write: at least this, and less than twice this.
    fn patience(cfg: &BrokerConfig) -> Span;
    /// How many periods of [`Tenant::patience`] the request of this write waits.
    fn periods(_then: &Self::Then, _cfg: &BrokerConfig) -> u64 {
        1
    }
    /// The interval between two searches for expired entries.
    fn expiry_period(cfg: &BrokerConfig) -> Span;
    /// Applies a record of the log, from a batch with this header. Returns `None` if the record is not understood, and
    /// false if it removes what is not there, as the rest of a compacted log may.
    fn replay(&mut self, header: &BatchHeader, key: Bytes, value: Option<Bytes>) -> Option<bool>;
    /// Applies a control batch of the log.
    fn replay_control(&mut self, header: &BatchHeader, key: Option<Bytes>);
    /// The observation after the state is loaded, if any.
    fn loaded_obs(&self, id: TopicIdPartition, epoch: i32) -> Option<Obs>;
    /// The observation after the state is dropped, if any.
    fn unloaded_obs(id: TopicIdPartition, epoch: i32) -> Option<Obs>;

    /// Ends the replay of the log.
    fn loaded<D: Disk, F: Fx>(&mut self, at: At, shared: &mut Self::Shared, io: &Io<'_, D, F>) -> Steps<Self>;
    /// Handles an alarm. `replicas` knows the cluster's topics.
    fn on_alarm<D: Disk, F: Fx>(
        &mut self,
        alarm: &Self::Alarm,
        at: At,
        shared: &mut Self::Shared,
        replicas: &Replicas,
        io: &Io<'_, D, F>,
    ) -> Steps<Self>;
    /// Searches for expired entries.
    fn expire<D: Disk, F: Fx>(&mut self, at: At, shared: &mut Self::Shared, io: &Io<'_, D, F>) -> Steps<Self>;
    /// Handles the deletion of topics, which are given by name and id.
    fn topics_deleted<D: Disk, F: Fx>(&mut self, _topics: &[(Str, Uuid)], _io: &Io<'_, D, F>) -> Steps<Self> {
        Steps::default()
    }
    /// Reports the paths on which the state was safer than Kafka since the last call.
    fn report_safer_paths<F: Fx>(&mut self, _fx: &mut F) {}
    /// Notes that the records of a write are in the log.
    fn appended(&mut self, then: &Self::Then);
    /// Handles the commit of a write.
    fn committed<D: Disk, F: Fx>(
        &mut self,
        then: Self::Then,
        at: At,
        shared: &mut Self::Shared,
        io: &Io<'_, D, F>,
    ) -> Steps<Self>;
    /// Handles the failure to append the records of a write, with the log's error.
    fn refused<D: Disk, F: Fx>(
        &mut self,
        then: Self::Then,
        error: ErrorCode,
        at: At,
        shared: &mut Self::Shared,
        io: &Io<'_, D, F>,
    ) -> Steps<Self>;
    /// The answer to a request that has waited too long, if there is one.
    fn too_late(then: &mut Self::Then, error: ErrorCode) -> Option<(Ticket, Self::Reply)>;
    /// Ends the state, because the broker no longer leads the partition. `error` is the answer to waiting requests.
    fn unload(&mut self, error: ErrorCode, at: At, shared: &mut Self::Shared) -> Steps<Self>;
    /// Answers a request, or collects a part of its answer.
    fn deliver<D: Disk, F: Fx>(
        shared: &mut Self::Shared,
        ticket: Ticket,
        reply: Self::Reply,
        replicas: &Replicas,
        io: &mut Io<'_, D, F>,
    );
}

/// The identity of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct At {
    /// The partition of the internal topic.
    pub partition: i32,
    /// The leader epoch.
    pub epoch: i32,
}

/// The batch of a write. `None` if there is nothing to append. The error is for records that cannot be encoded.
pub type Batch = Result<Option<Bytes>, ErrorCode>;

/// The outputs of one step of a state, in the order in which they are performed.
#[derive(Debug)]
pub struct Steps<T: Tenant> {
    /// The observations.
    pub observed: Vec<Obs>,
    /// The alarms to set, or to cancel if there is no time.
    pub alarms: Vec<(T::Alarm, Option<Span>)>,
    /// The answers that wait for nothing.
    pub replies: Vec<(Ticket, T::Reply)>,
    /// The batches to append, each with the action after its commit. Without a batch, only the earlier writes must be
    /// committed first.
    pub writes: Vec<(Batch, T::Then)>,
}

impl<T: Tenant> Default for Steps<T> {
    fn default() -> Steps<T> {
        Steps { observed: Vec::new(), alarms: Vec::new(), replies: Vec::new(), writes: Vec::new() }
    }
}
