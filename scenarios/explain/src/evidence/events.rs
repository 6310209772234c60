//! The few events of a run from which findings are told. They need no trace, so long runs and real brokers have them too.

use tribunal_common::{ClientObs, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_sim::Lifecycle;

use super::apps::AppChange;
use super::client_work::ClientWork;
use super::members::Members;
use super::produce_log::ProduceLog;

/// A client's repeated error is noted once in this time.
const ERROR_INTERVAL: Span = Span::from_secs(1);

/// A client, the partition of its request, and an error code.
type ClientError = (NodeId, Option<TopicIdPartition>, i16);

pub(crate) struct Event {
    pub(crate) at: Time,
    pub(crate) node: NodeId,
    pub(crate) what: What,
}

pub(crate) enum What {
    /// A partition's state before and after a change.
    Changed(Box<[PartitionState; 2]>),
    Observed(Obs),
    /// A process has started or stopped.
    Process,
}

/// The events of a run that findings can tell, in the order of time.
#[derive(Default)]
pub struct Events {
    pub(crate) all: Vec<Event>,
    /// For each partition, the indexes in `all` of its changes, its truncations and the starts of its leaders.
    of_partition: SortedMap<TopicIdPartition, Vec<usize>>,
    /// When each controller became active.
    controllers: Vec<(Time, NodeId)>,
    pub(crate) work: ClientWork,
    /// The members of groups, and their removals.
    pub members: Members,
    /// The requests around slow sends.
    pub produces: ProduceLog,
    /// The stops and starts of the instances of apps.
    pub apps: Vec<(Time, String, AppChange)>,
    /// The starts and stops among `all`.
    pub(crate) lifecycles: Vec<(Time, NodeId, Lifecycle)>,
    /// Every broker reports each record of the metadata log, and again after a restart.
    metadata_offsets: SortedSet<i64>,
    errors: SortedMap<ClientError, Time>,
}

impl Events {
    /// Notes an observation of a node, if a finding may need it. `before` is the state of a partition that the observation replaces.
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, before: Option<&PartitionState>) {
        match obs {
            Obs::Client(client @ ClientObs::PartitionsAssigned { member, .. }) => {
                self.members.identify(member, node);
                self.work.observe(at, node, client);
            }
            Obs::Client(client) => self.work.observe(at, node, client),
            Obs::Appended { log, .. } => self.produces.appended(at, node, *log),
            Obs::ControllerActive { .. } => self.controllers.push((at, node)),
            Obs::PartitionCommitted { state, .. } if let Some(before) = before => {
                self.keep(Event { at, node, what: What::Changed(Box::new([before.clone(), state.clone()])) });
            }
            _ => {}
        }
        if self.is_worth_keeping(at, node, obs) {
            self.keep(Event { at, node, what: What::Observed(obs.clone()) });
        }
    }

    /// Keeps an event, and lists it for its partition if each violation of that partition looks it up.
    fn keep(&mut self, event: Event) {
        let partition = match &event.what {
            What::Changed(states) => Some(states[0].partition),
            What::Observed(Obs::Truncated { log: id, .. } | Obs::LeaderStarted { partition: id, .. }) => Some(*id),
            What::Observed(_) | What::Process => None,
        };
        if let Some(partition) = partition {
            self.of_partition.entry(partition).or_default().push(self.all.len());
        }
        self.all.push(event);
    }

    /// The changes of a partition, its truncations and the starts of its leaders.
    fn about(&self, id: TopicIdPartition) -> impl Iterator<Item = &Event> {
        self.of_partition.get(&id).into_iter().flatten().map(|index| &self.all[*index])
    }

    /// Whether an observation can be a step of a finding, and repeats none that is kept already. Remembers it for that purpose.
    fn is_worth_keeping(&mut self, at: Time, node: NodeId, obs: &Obs) -> bool {
        match *obs {
            // Real brokers report no offset.
            Obs::BrokerFenced { offset, .. } | Obs::ControlledShutdown { offset, .. } => {
                self.metadata_offsets.insert(offset) || offset < 0
            }
            Obs::Client(ClientObs::Retried { partition, error }) => {
                self.is_new_error(at, (node, Some(partition), error))
            }
            Obs::Client(ClientObs::Failed { error, .. }) => self.is_new_error(at, (node, None, error)),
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
        }
    }

    /// Whether a client's error was not noted within the last [`ERROR_INTERVAL`]. If so, a new interval begins.
    fn is_new_error(&mut self, at: Time, error: ClientError) -> bool {
        let next_due = self.errors.entry(error).or_insert(at);
        let is_due = *next_due <= at;
        if is_due {
            *next_due = at + ERROR_INTERVAL;
        }
        is_due
    }

    /// Notes that a process has started or stopped.
    pub fn lifecycle(&mut self, at: Time, node: NodeId, change: Lifecycle) {
        self.work.end_poll(at, node);
        self.lifecycles.push((at, node, change));
        self.all.push(Event { at, node, what: What::Process });
    }

    pub(crate) fn observations(&self) -> impl DoubleEndedIterator<Item = (Time, NodeId, &Obs)> {
        self.all.iter().filter_map(|event| match &event.what {
            What::Observed(obs) => Some((event.at, event.node, obs)),
            _ => None,
        })
    }

    /// The time of a partition's first truncation or start of a leader from `since` on that passes a test.
    pub(crate) fn first_since(&self, id: TopicIdPartition, since: Time, test: impl Fn(&Obs) -> bool) -> Option<Time> {
        let passes = |event: &Event| matches!(&event.what, What::Observed(obs) if test(obs));
        self.about(id).find(|event| event.at >= since && passes(event)).map(|event| event.at)
    }

    /// Each change of a partition's state, with the states before and after it.
    pub fn changes(&self, id: TopicIdPartition) -> impl Iterator<Item = (Time, &[PartitionState; 2])> {
        self.about(id).filter_map(|event| match &event.what {
            What::Changed(states) => Some((event.at, &**states)),
            _ => None,
        })
    }

    /// Whether a process runs just after `at`.
    pub(crate) fn is_up(&self, node: NodeId, at: Time) -> bool {
        let last = self.lifecycles.iter().rfind(|(changed, own, _)| *changed <= at && *own == node);
        last.is_none_or(|(.., change)| matches!(change, Lifecycle::Started(_)))
    }

    /// Whether a broker's process has become the leader of a partition before `at`, and has not learned of another since.
    pub(crate) fn acts_as_leader(&self, node: NodeId, id: TopicIdPartition, at: Time) -> bool {
        let own = self.all.iter().rev().filter(|event| event.at < at && event.node == node);
        let mut roles = own.filter_map(|event| match event.what {
            What::Observed(Obs::LeaderStarted { partition, .. }) if partition == id => Some(true),
            What::Observed(Obs::FollowerStarted { partition, .. }) if partition == id => Some(false),
            What::Process => Some(false),
            _ => None,
        });
        roles.next().unwrap_or(false)
    }

    /// The controller that is active at a time.
    pub(crate) fn controller(&self, at: Time) -> Option<NodeId> {
        self.controllers.iter().rfind(|(since, _)| *since <= at).map(|(_, node)| *node)
    }
}
