//! Publication of committed metadata: from the quorum's log to the image, and its changes to the replicas.

use std::mem;

use tribunal_common::{BrokerConfig, Bugs, DynIo, Fx, Io, Obs, TopicIdPartition, planted, rare};
use tribunal_contract::{Disk, Effects, SortedSet};
use tribunal_controller::{
    Change, ConfigResource, GroupConfig, MetadataImage, TimestampType, TopicConfig, partition_state,
};
use tribunal_coordinator::Timing;
use tribunal_protocol::{Bytes, MetadataRecord, Str, Uuid};
use tribunal_quorum::Committed;
use tribunal_records::Batches;
use tribunal_replica::{BrokerLiveness, Replicas, TopicSettings};

use crate::lead::encode;
use crate::parts::Parts;

/// The changes of the image that the replicas have not been told. It is public because a world with only replicas needs
/// this step too.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Unpublished {
    brokers: SortedSet<i32>,
    partitions: SortedSet<TopicIdPartition>,
    removed: SortedSet<Uuid>,
    /// The ids of topics that are new, or whose settings have changed.
    topics: SortedSet<Uuid>,
}

impl Unpublished {
    /// Notes a change that a record has made.
    pub fn note(&mut self, change: Change) {
        match change {
            Change::TopicCreated(topic) | Change::TopicConfig(topic) => self.topics.insert(topic),
            Change::TopicRemoved(topic) => self.removed.insert(topic),
            Change::Partition { id, .. } | Change::Reassigned { id, .. } => self.partitions.insert(id),
            Change::BrokerRegistered(broker)
            | Change::BrokerUnregistered(broker)
            | Change::BrokerFenced(broker)
            | Change::BrokerUnfenced(broker)
            | Change::ControlledShutdown(broker) => self.brokers.insert(broker),
        };
    }

    /// Whether the replicas have been told all changes.
    pub fn is_empty(&self) -> bool {
        self.brokers.is_empty() && self.partitions.is_empty() && self.removed.is_empty() && self.topics.is_empty()
    }

    /// Tells the replicas all changes: the present state in `image`, without earlier ones. While the replicas may not
    /// open logs, changes that need them are kept for the next call.
    pub fn publish<D: Disk, F: Fx>(&mut self, image: &MetadataImage, replicas: &mut Replicas, io: &mut Io<'_, D, F>) {
        for broker in mem::take(&mut self.brokers) {
            let liveness = image
                .broker(broker)
                .map(|registered| BrokerLiveness { epoch: registered.epoch, active: registered.is_active() });
            replicas.set_broker(broker, liveness);
        }
        for topic in mem::take(&mut self.removed) {
            replicas.remove_topic(topic, io);
        }
        if !replicas.may_open_logs() {
            return;
        }
        for topic in mem::take(&mut self.topics) {
            if let Some(topic_image) = image.topic(topic) {
                let config = image.topic_config(&topic_image.name, io.cfg);
                let own = image.config(&ConfigResource::topic(topic_image.name.clone()));
                let own = own.is_some_and(|own| own.contains_key("cleanup.policy"))
                    || image.dynamic_settings(io.cfg).any(|(_, values)| values.contains_key("log.cleanup.policy"));
                replicas.set_topic(topic, settings(topic_image.name.clone(), &config, own), io);
                replicas.set_flush_intervals(topic, image.flush_intervals(&topic_image.name, io.cfg), io);
            }
        }
        for id in mem::take(&mut self.partitions) {
            if let Some(state) = partition_state(image, id, false) {
                replicas.apply(&state, io);
            }
        }
    }
}

/// Reports the change by the committed record at `offset`, which was applied to `image`.
pub fn observe_change<D: Disk, F: Fx>(image: &MetadataImage, offset: i64, change: Change, io: &mut Io<'_, D, F>) {
    if let Some(obs) = observation_of(image, offset, change) {
        io.fx.observe(obs);
    }
}

/// What [`observe_change`] reports, if anything.
pub fn observation_of(image: &MetadataImage, offset: i64, change: Change) -> Option<Obs> {
    Some(match change {
        Change::TopicCreated(_) | Change::TopicConfig(_) => return None,
        Change::TopicRemoved(topic) => Obs::TopicRemoved { offset, topic },
        Change::Partition { id, unclean } => {
            Obs::PartitionCommitted { offset, state: partition_state(image, id, unclean)? }
        }
        Change::Reassigned { id, step } => Obs::Reassigned { offset, partition: id, step },
        Change::BrokerUnregistered(broker) => Obs::BrokerUnregistered { offset, broker },
        Change::BrokerRegistered(broker) => {
            Obs::BrokerRegistered { offset, broker, epoch: image.broker(broker)?.epoch }
        }
        Change::BrokerFenced(broker) => Obs::BrokerFenced { offset, broker },
        Change::BrokerUnfenced(broker) => Obs::BrokerUnfenced { offset, broker },
        Change::ControlledShutdown(broker) => Obs::ControlledShutdown { offset, broker },
    })
}

/// The number of bytes of the metadata log that are read at once.
const READ_BYTES: usize = 1 << 20;

const UNKNOWN_RECORD: &str = "the log in __cluster_metadata-0 has a record that this broker cannot apply; start the program that wrote it, \
                              or restore the folder";
const UNKNOWN_SNAPSHOT: &str = "the newest snapshot in __cluster_metadata-0 has a record that this broker cannot apply; start the program \
                                that wrote it, or restore the folder";

impl Parts {
    /// Applies the records that were committed since the last call.
    pub(crate) fn publish(&mut self, io: &mut DynIo<'_>) {
        while self.applied < self.quorum.high_watermark() {
            match self.quorum.read_committed(self.applied, READ_BYTES, io) {
                Committed::Records(batches) => {
                    let before = self.applied;
                    self.apply_batches(batches, io);
                    if self.applied == before {
                        return io.fx.halt(UNKNOWN_RECORD);
                    }
                }
                Committed::Snapshot { end, epoch, content } => self.apply_snapshot(end, epoch, content, io),
                Committed::Nothing => break,
            }
        }
        self.publish_changes(io);
        self.publish_groups(io.cfg);
        self.take_snapshot(io);
    }

    /// Tells the coordinator which groups have time limits of their own.
    fn publish_groups(&mut self, cfg: &BrokerConfig) {
        let timing = |group: &Str| {
            let GroupConfig { session_timeout_ms, heartbeat_interval_ms } = self.image.group_config(group, cfg);
            (group.clone(), Timing { session_timeout_ms, heartbeat_interval_ms })
        };
        self.coordinator.set_timings(self.image.configured_groups().map(timing).collect());
    }

    fn apply_batches(&mut self, batches: Bytes, io: &mut DynIo<'_>) {
        for batch in Batches::new(batches) {
            let Ok(batch) = batch else { return };
            let header = batch.header;
            if header.last_offset() < self.applied {
                continue;
            }
            let epoch = header.partition_leader_epoch;
            if !header.attributes.is_control() {
                let Ok(records) = batch.records() else { return };
                for record in records {
                    let Ok(record) = record else { return };
                    let Some(value) = record.value else { return };
                    let Ok((decoded, _)) = MetadataRecord::decode(value) else { return };
                    let mut changes = Vec::new();
                    if self.image.apply(record.offset, epoch, &decoded, &mut |change| changes.push(change)).is_err() {
                        return;
                    }
                    for change in changes {
                        self.apply_change(record.offset, change, io);
                    }
                }
            }
            self.image.advance(header.last_offset(), epoch);
            self.applied = header.next_offset();
        }
    }

    /// Replaces the image by a snapshot, and tells the replicas the differences.
    fn apply_snapshot(&mut self, end: i64, epoch: i32, content: Bytes, io: &mut DynIo<'_>) {
        let Some(image) = read_snapshot(end, epoch, content, io.cfg.bugs) else {
            return io.fx.halt(UNKNOWN_SNAPSHOT);
        };
        let old = mem::replace(&mut self.image, image);
        self.applied = end;
        self.snapshot_at = end;
        // Nothing is observed here: nodes that applied the records one by one have reported these changes.
        let unpublished = &mut self.unpublished;
        self.image.changes_since(&old, &mut |change| unpublished.note(change));
    }

    fn take_snapshot(&mut self, io: &mut DynIo<'_>) {
        let every = i64::from(io.cfg.snapshot_every);
        let since = self.applied - self.snapshot_at;
        // A snapshot costs as much as the image is large, so a large one waits for more changes.
        let partitions = || self.image.topics().map(|topic| topic.partitions.len() as i64).sum::<i64>();
        let is_due = || since >= every && since >= partitions() / 2;
        if every > 0 && (is_due() || since > 0 && rare!(io, ForcedSnapshot)) {
            self.snapshot_at = self.applied;
            let records: Vec<Bytes> = self.image.to_records().iter().map(encode).collect();
            self.quorum.take_snapshot(self.applied, self.image.epoch(), &records, io);
        }
    }

    /// Notes a change. It is published once all available records are applied, so that the replicas see only the latest
    /// state.
    fn apply_change(&mut self, offset: i64, change: Change, io: &mut DynIo<'_>) {
        self.unpublished.note(change);
        // The change is reported before it has effects, so that observers of the effects know their cause.
        observe_change(&self.image, offset, change, io);
    }

    /// Whether the metadata applied so far contains this incarnation's registration. Earlier metadata describes the
    /// cluster at the time of an earlier incarnation, which may have led partitions that others lead by now. A broker
    /// that acted on it would be a stale leader.
    fn knows_this_incarnation(&self, cfg: &BrokerConfig) -> bool {
        self.image.broker(cfg.node_id).is_some_and(|registered| registered.incarnation == cfg.incarnation)
    }

    /// Tells the replicas all changes.
    pub(crate) fn publish_changes(&mut self, io: &mut DynIo<'_>) {
        // The checkpoints of an orderly shutdown would not tell of a log that is created or deleted after them.
        if self.unpublished.is_empty() || self.replicas.is_closing() || !self.knows_this_incarnation(io.cfg) {
            return;
        }
        // Logs are opened only once the strays' new names are durable. A topic that is deleted meanwhile leaves more strays.
        if !self.replicas.has_opened_all() && self.replicas.may_open_logs() {
            set_strays_aside(&self.image, &mut self.replicas, io);
        }
        self.unpublished.publish(&self.image, &mut self.replicas, io);
        if self.unpublished.is_empty() {
            self.replicas.all_opened();
        }
    }
}

/// Sets aside the logs of partitions that were reassigned or deleted while this broker was down. Called before any log
/// is opened, with the metadata by which they are opened.
pub fn set_strays_aside<D: Disk, F: Fx>(image: &MetadataImage, replicas: &mut Replicas, io: &mut Io<'_, D, F>) {
    let me = io.cfg.node_id;
    let mine = |name: &str, id: TopicIdPartition| {
        image.topic(id.topic).is_some_and(|topic| *topic.name == *name)
            && image.partition(id).is_some_and(|partition| partition.replicas.contains(&me))
    };
    replicas.set_strays_aside(tribunal_quorum::FOLDER, mine, io);
}

fn read_snapshot(end: i64, epoch: i32, content: Bytes, bugs: Bugs) -> Option<MetadataImage> {
    let mut records = Vec::new();
    for batch in Batches::new(content) {
        let batch = batch.ok()?;
        if batch.header.attributes.is_control() {
            continue;
        }
        for record in batch.records().ok()? {
            records.push(MetadataRecord::decode(record.ok()?.value?).ok()?.0);
            if planted!(bugs, RacklessSnapshot)
                && let Some(MetadataRecord::RegisterBroker(broker)) = records.last_mut()
            {
                broker.rack = None;
            }
        }
    }
    MetadataImage::from_snapshot(end - 1, epoch, &records).ok()
}

fn settings(name: Str, config: &TopicConfig, may_have_gaps: bool) -> TopicSettings {
    TopicSettings {
        name: name.clone(),
        min_insync_replicas: config.min_insync_replicas,
        max_message_bytes: config.max_message_bytes,
        flush: config.flush,
        compression: config.compression,
        timestamp_before_max_ms: config.timestamp_before_max_ms,
        timestamp_after_max_ms: config.timestamp_after_max_ms,
        log_append_time: config.timestamp_type == TimestampType::LogAppendTime,
        segment_bytes: config.segment_bytes,
        segment_ms: config.segment_ms,
        retention_ms: config.retention_ms,
        retention_bytes: config.retention_bytes,
        cleanup_policy: config.cleanup_policy,
        may_have_gaps,
        min_dirty_ratio_ppm: config.min_dirty_ratio_ppm,
        min_lag_ms: config.min_lag_ms,
        max_lag_ms: config.max_lag_ms,
        delete_retention_ms: config.delete_retention_ms,
    }
}
