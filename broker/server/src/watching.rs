//! The view of a broker for its operator: its stage, and log lines for rare changes.

use tokio::sync::watch;
use tribunal_common::{METADATA_LOG, QuorumRole, TopicIdPartition};
use tribunal_core::{Broker, Obs};

use crate::core::Stage;

/// Publishes the broker's stage if it has changed.
pub(crate) fn update(broker: &Broker, stage: &watch::Sender<Stage>) {
    let now = stage_of(broker);
    stage.send_if_modified(|stage| {
        let further = now > *stage;
        *stage = now.max(*stage);
        further
    });
}

/// Whether a broker has come far enough in its start to serve clients.
pub fn has_started(broker: &Broker) -> bool {
    stage_of(broker) > Stage::Starting
}

fn stage_of(broker: &Broker) -> Stage {
    let Some(image) = broker.image() else { return Stage::Starting };
    let serves = |id: i32| image.broker(id).is_some_and(|broker| !broker.fenced);
    let cfg = broker.config();
    // The registration of an older incarnation says nothing about this one.
    let registered = image.broker(cfg.node_id).is_some_and(|broker| broker.incarnation == cfg.incarnation);
    match registered && serves(cfg.node_id) {
        false if cfg.is_dedicated_controller() && broker.quorum().is_some_and(|quorum| quorum.leader().is_some()) => {
            Stage::Serving
        }
        false => Stage::Starting,
        // The broker's logs are opened as the metadata names them. A refused log takes the directory offline.
        true if broker.replicas().is_none_or(|replicas| replicas.is_offline() || !replicas.has_opened_all()) => {
            Stage::Starting
        }
        true if cfg.voters.iter().all(|&id| serves(id)) => Stage::Together,
        true => Stage::Serving,
    }
}

/// The lines for the operator's log. They wait until the machine has handled an event, because then the names of topics
/// are known.
#[derive(Default)]
pub(crate) struct Lines {
    waiting: Vec<Obs>,
    /// The leader epochs that unclean elections have begun for this broker, until it leads.
    unclean: Vec<(TopicIdPartition, i32)>,
}

impl Lines {
    /// Keeps an observation that an operator may want to know. Observations that every request makes are dropped.
    pub(crate) fn keep(&mut self, observation: Obs) {
        let kept = match &observation {
            Obs::PartitionCommitted { state, .. } => state.unclean,
            Obs::ControllerActive { .. }
            | Obs::QuorumRoleChanged { .. }
            | Obs::LeaderStarted { .. }
            | Obs::FollowerStarted { .. }
            | Obs::IsrProposed { .. }
            | Obs::FollowerTruncated { .. }
            | Obs::RecordsLost { .. }
            | Obs::RecordsUnread { .. }
            | Obs::BrokerFenced { .. }
            | Obs::BrokerUnfenced { .. }
            | Obs::FolderSetAside { .. }
            | Obs::StartRefused { .. }
            | Obs::LogDirOffline { .. } => true,
            _ => false,
        };
        if kept {
            self.waiting.push(observation);
        }
    }

    /// Writes a line for each observation.
    pub(crate) fn write(&mut self, broker: &Broker) {
        for observation in self.waiting.drain(..) {
            match &observation {
                Obs::PartitionCommitted { state, .. } if state.leader == broker.config().node_id => {
                    self.unclean.push((state.partition, state.leader_epoch));
                }
                Obs::LeaderStarted { partition, epoch, end } if self.unclean.contains(&(*partition, *epoch)) => {
                    self.unclean.retain(|(unclean, _)| unclean != partition);
                    let (me, partition) = (broker.config().node_id, name(broker, *partition));
                    tracing::warn!(
                        broker = me,
                        partition,
                        epoch,
                        from = end,
                        "leads after an unclean election: if there were records from this offset on, or different ones below it, they are lost"
                    );
                }
                _ => {}
            }
            log(broker, &observation);
        }
    }
}

/// The name of the partition's folder, `topic-partition`, with the topic id if the topic's name is unknown.
fn name(broker: &Broker, id: TopicIdPartition) -> String {
    if id == METADATA_LOG {
        return "__cluster_metadata-0".to_owned();
    }
    match broker.image().and_then(|image| image.topic(id.topic)) {
        Some(topic) => format!("{}-{}", topic.name, id.partition),
        None => format!("{}-{}", id.topic, id.partition),
    }
}

/// Logs a line for observations that an operator may want to know. Skips those that happen with every request.
fn log(broker: &Broker, observation: &Obs) {
    let me = broker.config().node_id;
    let named = |id: &TopicIdPartition| name(broker, *id);
    match observation {
        Obs::ControllerActive { epoch } => tracing::info!(broker = me, epoch, "active controller"),
        Obs::QuorumRoleChanged { role: QuorumRole::Resigned, epoch, .. } => {
            tracing::info!(broker = me, epoch, "resigned as controller");
        }
        Obs::QuorumRoleChanged { role, epoch, leader } => {
            tracing::debug!(broker = me, ?role, epoch, leader, "quorum role");
        }
        Obs::LeaderStarted { partition, epoch, end } => {
            let partition = named(partition);
            tracing::debug!(broker = me, partition, epoch, end, "leads a partition");
        }
        Obs::FollowerStarted { partition, epoch, leader } => {
            let partition = named(partition);
            tracing::debug!(broker = me, partition, epoch, leader, "follows a partition");
        }
        Obs::IsrProposed { partition, size, shrink } => {
            let partition = named(partition);
            let what = if *shrink { "shrinks the ISR" } else { "expands the ISR" };
            tracing::info!(broker = me, partition, size, "{what}");
        }
        Obs::FollowerTruncated { partition, end } => {
            let partition = named(partition);
            tracing::info!(broker = me, partition, end, "truncated its log to agree with the leader");
        }
        Obs::BrokerFenced { broker, .. } => tracing::info!(broker = me, fenced = broker, "a broker is fenced"),
        Obs::BrokerUnfenced { broker, .. } => tracing::info!(broker = me, unfenced = broker, "a broker serves"),
        Obs::RecordsLost { log, from, records, bytes, why } => {
            let partition = named(log);
            tracing::warn!(
                broker = me,
                partition,
                from,
                records,
                bytes,
                "records are lost, at least this many, from this offset on: {why}"
            );
        }
        Obs::RecordsUnread { log, from, why } => {
            let partition = named(log);
            tracing::warn!(broker = me, partition, from, "the broker cannot load all of a log: {why}");
        }
        Obs::FolderSetAside { folder, start, end, bytes } => {
            tracing::warn!(broker = me, %folder, start, end, bytes, "a folder that is no replica of this broker was set aside; remove it if its records are not needed");
        }
        Obs::StartRefused { why } => tracing::error!(broker = me, %why, "cannot start"),
        Obs::LogDirOffline { why } => tracing::error!(broker = me, %why, "the log directory is offline"),
        Obs::PartitionCommitted { state, .. } if state.unclean => {
            let (partition, leader, epoch) = (named(&state.partition), state.leader, state.leader_epoch);
            tracing::warn!(broker = me, partition, leader, epoch, "unclean leader election: records may be lost");
        }
        _ => {}
    }
}
