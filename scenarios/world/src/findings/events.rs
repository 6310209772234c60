//! The few events of a run from which findings are told. They need no trace, so long runs and real brokers have them too.

use tribunal_common::{ClientObs, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_sim::Lifecycle;

use super::client_work::ClientWork;
use super::produce_log::ProduceLog;
use crate::external::AppChange;

/// A client's repeated error is noted once in this time.
const ERROR_INTERVAL: Span = Span::from_secs(1);

pub(super) struct Event {
    pub(super) at: Time,
    pub(super) node: NodeId,
    pub(super) what: What,
}

pub(super) enum What {
    /// A partition's state before and after a change.
    Changed(Box<[PartitionState; 2]>),
    Observed(Obs),
    /// A process has started or stopped.
    Process,
}

#[derive(Default)]
pub(crate) struct Events {
    pub(super) all: Vec<Event>,
    pub(super) work: ClientWork,
    pub(crate) produces: ProduceLog,
    /// The stops and starts of the instances of apps.
    pub(crate) apps: Vec<(Time, String, AppChange)>,
    /// The starts and stops among `all`.
    pub(super) lifecycles: Vec<(Time, NodeId, Lifecycle)>,
    /// Every broker reports each record of the metadata log, and again after a restart.
    metadata_offsets: SortedSet<i64>,
    errors: SortedMap<(NodeId, Option<TopicIdPartition>, i16), Time>,
}

impl Events {
    /// `before` is the state of a partition that the observation replaces.
    pub(crate) fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, before: Option<&PartitionState>) {
        if let Obs::Client(client) = obs {
            self.work.observe(at, node, client);
        } else if let Obs::Appended { log, .. } = obs {
            self.produces.appended(at, node, *log);
        }
        let mut is_new_error = |partition, error| {
            let due = self.errors.entry((node, partition, error)).or_insert(at);
            let is_due = *due <= at;
            if is_due {
                *due = at + ERROR_INTERVAL;
            }
            is_due
        };
        let is_kept = match *obs {
            Obs::PartitionCommitted { ref state, .. } => {
                let changed = before.map(|before| What::Changed(Box::new([before.clone(), state.clone()])));
                return self.all.extend(changed.map(|what| Event { at, node, what }));
            }
            // Real brokers report no offset.
            Obs::BrokerFenced { offset, .. } | Obs::ControlledShutdown { offset, .. } => {
                self.metadata_offsets.insert(offset) || offset < 0
            }
            Obs::Client(ClientObs::Retried { partition, error }) => is_new_error(Some(partition), error),
            Obs::Client(ClientObs::Failed { error, .. }) => is_new_error(None, error),
            Obs::Client(ClientObs::PartitionsLost { .. } | ClientObs::Reset { .. })
            | Obs::ControllerActive { .. }
            | Obs::CoordinatorLoaded { groups: 1.., .. }
            | Obs::FollowerStarted { .. }
            | Obs::GenerationStarted { .. }
            | Obs::IsrProposed { shrink: true, .. }
            | Obs::LeaderStarted { .. }
            | Obs::LogDirOffline { .. }
            | Obs::OffsetsExpired { .. }
            | Obs::RebalanceStarted { .. }
            | Obs::RecordsLost { .. }
            | Obs::StartRefused { .. }
            | Obs::Truncated { .. } => true,
            _ => false,
        };
        if is_kept {
            self.all.push(Event { at, node, what: What::Observed(obs.clone()) });
        }
    }

    pub(crate) fn lifecycle(&mut self, at: Time, node: NodeId, change: Lifecycle) {
        self.work.end_poll(at, node);
        self.lifecycles.push((at, node, change));
        self.all.push(Event { at, node, what: What::Process });
    }

    pub(super) fn observations(&self) -> impl DoubleEndedIterator<Item = (Time, NodeId, &Obs)> {
        self.all.iter().filter_map(|event| match &event.what {
            What::Observed(obs) => Some((event.at, event.node, obs)),
            _ => None,
        })
    }

    pub(crate) fn changes(&self, id: TopicIdPartition) -> impl Iterator<Item = (Time, &[PartitionState; 2])> {
        self.all.iter().filter_map(move |event| match &event.what {
            What::Changed(states) if states[0].partition == id => Some((event.at, &**states)),
            _ => None,
        })
    }

    /// Whether a process runs just after `at`.
    pub(super) fn is_up(&self, node: NodeId, at: Time) -> bool {
        let last = self.lifecycles.iter().rfind(|(changed, own, _)| *changed <= at && *own == node);
        last.is_none_or(|(.., change)| matches!(change, Lifecycle::Started(_)))
    }

    /// Whether a broker's process has become the leader of a partition before `at`, and has not learned of another since.
    pub(super) fn acts_as_leader(&self, node: NodeId, id: TopicIdPartition, at: Time) -> bool {
        let own = self.all.iter().rev().filter(|event| event.at < at && event.node == node);
        let mut roles = own.filter_map(|event| match event.what {
            What::Observed(Obs::LeaderStarted { partition, .. }) if partition == id => Some(true),
            What::Observed(Obs::FollowerStarted { partition, .. }) if partition == id => Some(false),
            What::Process => Some(false),
            _ => None,
        });
        roles.next().unwrap_or(false)
    }

    pub(super) fn controller(&self, at: Time) -> Option<NodeId> {
        let last =
            self.observations().rfind(|(since, _, obs)| *since <= at && matches!(obs, Obs::ControllerActive { .. }));
        last.map(|(_, node, _)| node)
    }
}
