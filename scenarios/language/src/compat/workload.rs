//! The released forms of workloads.

use std::sync::Arc;

use tribunal_contract::Span;

use super::convert::{Released, Unreleased, fields, variants};
use crate::key_by_name::parse;
use crate::keys::Value;
use crate::{
    Acks, Assignor, Commit, FileRecord, From, Isolation, Listener, Outbox, Partitioner, Partitions, Protocol, Rate,
    RecordKeys, Registries, Serializer, SizeRange, SpanRange, internal,
};

/// A group of clients and what they do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Workload {
    /// The clients read.
    Consumer(Consumer),
    /// They read together, as a group.
    Group(Group),
    /// The clients write.
    Producer(Producer),
    /// They register schemas.
    Registry(Registries),
}

variants!(Workload: Consumer(a), Group(a), Producer(a), Registry(a));

impl Workload {
    /// The topics.
    pub fn topics(&self) -> &[String] {
        match self {
            Workload::Consumer(consumer) => std::slice::from_ref(&consumer.topic),
            Workload::Group(group) => &group.topics,
            Workload::Producer(producer) => std::slice::from_ref(&producer.topic),
            Workload::Registry(registry) => std::slice::from_ref(&registry.topic),
        }
    }

    /// The first of its topics.
    pub fn topic(&self) -> &str {
        self.topics().first().map_or("", String::as_str)
    }

    /// The outbox, if these are the messages of one.
    pub fn outbox(&self) -> Option<(&Producer, &Outbox)> {
        let Workload::Producer(producer) = self else { return None };
        Some((producer, producer.outbox.as_ref()?))
    }

    /// The number of clients.
    pub fn clients(&self) -> u32 {
        match self {
            Workload::Consumer(consumer) => consumer.clients,
            Workload::Group(group) => group.members,
            Workload::Producer(producer) => producer.clients,
            Workload::Registry(registry) => registry.registries,
        }
    }

    /// A compacted topic that the records of `topic` reach: that topic itself, or one to which pipelines pass their keys on.
    pub fn compacted_end<'a>(all: &[Workload], topics: &'a [crate::Topic], topic: &str) -> Option<&'a str> {
        let mut reached = vec![topic];
        while let Some(next) = all.iter().find_map(|workload| match workload {
            Workload::Group(group) if group.topics.iter().any(|from| reached.contains(&from.as_str())) => {
                group.to.as_deref().filter(|to| !reached.contains(to))
            }
            _ => None,
        }) {
            reached.push(next);
        }
        let end = topics.iter().find(|known| known.cleanup.compacts() && reached.contains(&known.name.as_str()))?;
        Some(&end.name)
    }
}

/// Clients that write records to a topic, open loop: they send at their rate, however slow the brokers are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Producer {
    /// The topic.
    pub topic: String,
    /// The number of clients, which share the rate.
    pub clients: u32,
    /// The time at which the first record is due.
    pub start: Span,
    /// The time during which records are due. Always present after validation.
    pub lasts: Option<Span>,
    /// The rate of all clients together; none follows the timestamps of the file.
    pub rate: Option<Rate>,
    /// The time after `start` at which each record is due, in order; none uses `rate` and `lasts`.
    pub at: Option<Vec<Span>>,
    /// The acknowledgement that the producer waits for.
    pub acks: Acks,
    /// The keys of generated records.
    pub record_keys: RecordKeys,
    /// Every n-th generated record has a null value, a tombstone; 0 if none has.
    pub null_every: u32,
    /// The number of headers of a generated record.
    pub headers: u32,
    /// How the partition of a record is chosen.
    pub partitioner: Partitioner,
    /// The partition, for [`Partitioner::Explicit`].
    pub partition: Option<u32>,
    /// The encoding of values.
    pub serializer: Serializer,
    /// The size of a generated value, in bytes.
    pub value_size: SizeRange,
    /// `linger.ms`.
    pub linger: Span,
    /// `batch.size`, in bytes.
    pub batch_size: u64,
    /// `max.in.flight.requests.per.connection`.
    pub max_in_flight: u32,
    /// `retries`.
    pub retries: u32,
    /// `retry.backoff.ms`.
    pub retry_backoff: Span,
    /// `request.timeout.ms`.
    pub request_timeout: Span,
    /// `delivery.timeout.ms`.
    pub delivery_timeout: Span,
    /// `enable.idempotence`; as in Kafka, none is true where the other settings allow it.
    pub idempotent: Option<bool>,
    /// `transactional.id`: the client sends its records in transactions. Several clients have this id with their number.
    pub transactional_id: Option<String>,
    /// The number of records of a transaction.
    pub transaction_records: u32,
    /// The share of transactions that the application aborts, in percent.
    pub abort_percent: u32,
    /// `transaction.timeout.ms`.
    pub transaction_timeout: Span,
    /// `max.request.size`, in bytes. The client itself rejects larger records.
    pub max_request_size: u64,
    /// The table in which the application keeps its messages. It is then an application with a disk, and no `client producer`.
    pub outbox: Option<Outbox>,
    /// The text in the file that stands for a null value (a tombstone); none if no value is null.
    pub null_value: Option<String>,
    /// A CSV file with the records; its path is relative to the scenario file. If the workload has `columns`, they follow
    /// the path: see [`Producer::file_path`].
    pub file: Option<String>,
    /// In a plan: the checksum of the file, so that a changed file is noticed.
    pub file_checksum: Option<String>,
    /// The records of the file.
    pub records: Arc<[FileRecord]>,
}

fields! { Producer:
    topic, clients, start, lasts, rate, at, acks, record_keys, null_every, headers, partitioner, partition,
    serializer, value_size, linger, batch_size, max_in_flight, retries, retry_backoff, request_timeout,
    delivery_timeout, idempotent, transactional_id, transaction_records, abort_percent, transaction_timeout,
    max_request_size, outbox, null_value, file, file_checksum, records;
    pack_columns, unpack_columns
}

impl Producer {
    /// The path of the CSV file.
    pub fn file_path(&self) -> Option<&str> {
        self.file.as_deref().map(|file| split_columns(file).0)
    }

    /// The transactional id of each client, in order. Empty if the producer sends without transactions.
    pub fn transactional_ids(&self) -> Vec<String> {
        self.to_working().transactional_ids()
    }

    /// Whether the producer is idempotent.
    pub fn is_idempotent(&self) -> bool {
        self.to_working().is_idempotent()
    }
}

/// Clients that read partitions of a topic. Each client reads all of the partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consumer {
    /// The topic.
    pub topic: String,
    /// The number of clients.
    pub clients: u32,
    /// The time at which they start.
    pub start: Span,
    /// The partitions.
    pub partitions: Partitions,
    /// Where they start to read (`auto.offset.reset`).
    pub from: From,
    /// `max.poll.records`.
    pub max_poll_records: u32,
    /// `fetch.max.wait.ms`.
    pub fetch_max_wait: Span,
    /// `fetch.min.bytes`.
    pub fetch_min_bytes: u32,
    /// `max.partition.fetch.bytes`.
    pub max_partition_fetch_bytes: u64,
    /// `request.timeout.ms`.
    pub request_timeout: Span,
    /// `isolation.level`.
    pub isolation: Isolation,
}

fields! { Consumer:
    topic, clients, start, partitions, from, max_poll_records, fetch_max_wait, fetch_min_bytes,
    max_partition_fetch_bytes, request_timeout, isolation
}

/// The members of a consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// `group.id`, by which faults name its members and its coordinator.
    pub group: String,
    /// The topics that every member subscribes to.
    pub topics: Vec<String>,
    /// Whether members subscribe with a regular expression that matches these topics, and not with their names.
    pub by_pattern: bool,
    /// How many members.
    pub members: u32,
    /// When the first member starts.
    pub start: Span,
    /// How long after a member the next one starts.
    pub start_apart: Span,
    /// `group.protocol`.
    pub protocol: Protocol,
    /// `partition.assignment.strategy`, or `group.remote.assignor` with the consumer protocol.
    pub assignor: Assignor,
    /// Whether members have a `group.instance.id` and keep their partitions over a restart (KIP-345).
    pub fixed: bool,
    /// The number of different `group.instance.id`s; none gives each member its own. A member that starts later takes the
    /// place of an earlier one with the same id, which is fenced.
    pub instances: Option<u32>,
    /// When members commit.
    pub commit: Commit,
    /// What happens to records at which the application fails, with `kind = "listener"`. None if it fails at none, with
    /// `kind = "group"`.
    pub listener: Option<Listener>,
    /// The topic to which members write a record for each that they read; none if they write nothing.
    pub to: Option<String>,
    /// `isolation.level`. Without it, members read only committed records if they commit by transactions.
    pub isolation: Option<Isolation>,
    /// `auto.commit.interval.ms`.
    pub commit_interval: Span,
    /// How long the application works on a record.
    pub processing: SpanRange,
    /// Where a partition without a committed offset is read from (`auto.offset.reset`).
    pub from: From,
    /// `max.poll.records`.
    pub max_poll_records: u32,
    /// `session.timeout.ms`.
    pub session_timeout: Span,
    /// `heartbeat.interval.ms`.
    pub heartbeat_interval: Span,
    /// `max.poll.interval.ms`.
    pub max_poll_interval: Span,
    /// `metadata.max.age.ms`.
    pub metadata_max_age: Span,
    /// `fetch.max.wait.ms`.
    pub fetch_max_wait: Span,
    /// `request.timeout.ms`.
    pub request_timeout: Span,
}

fields! { Group:
    group, topics, by_pattern, members, start, start_apart, protocol, assignor, fixed, instances, commit, listener,
    to, isolation, commit_interval, processing, from, max_poll_records, session_timeout, heartbeat_interval,
    max_poll_interval, metadata_max_age, fetch_max_wait, request_timeout
}

impl Group {
    /// The transactional id of a member that commits in transactions.
    pub fn transactional_id(&self, member: u32) -> String {
        self.to_working().transactional_id(member)
    }
}

/// The path in `file`, and the columns that follow it after a NUL.
fn split_columns(file: &str) -> (&str, Option<internal::Columns>) {
    file.split_once('\0').and_then(|(path, columns)| Some((path, parse(columns).ok()?))).unwrap_or((file, None))
}

fn pack_columns(producer: &mut Producer, working: &internal::Producer) {
    if let Some((file, columns)) = producer.file.as_mut().zip(working.columns.write()) {
        *file += &format!("\0{columns}");
    }
}

fn unpack_columns(producer: &Producer, working: &mut internal::Producer) {
    if let Some((path, columns)) = producer.file.as_deref().map(split_columns) {
        (working.file, working.columns) = (Some(path.to_owned()), columns);
    }
}
