//! What must happen within a bound: replication, the quorum's elections, and shutdowns.
//!
//! An overloaded machine is a fault that no plan has. So a broker that is slow to respond to polls counts as disturbed, and
//! its bounds begin anew. The properties that even a short stall would violate are checked only on a simulated clock.

use tribunal_common::{ClientKind, ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_language::Plan;
use tribunal_model::Property::*;
use tribunal_model::processes::{STOPS_WITHIN, Shutdown};
use tribunal_model::{Case, Invariants, Names, PolledCluster, RunEvent, Service};

use super::{ExternalChecks, Input};

const REJOINS: Input = Input("follower that joined an ISR", &[FollowerRejoins]);
const FETCHES: Input = Input("fetch of a follower", &[HighWatermarkAdvances, StalledFollowerLeaves]);
const VOTERS: Input = Input("sample of the voters", &[MajorityElects]);
const CHANGES: Input = Input("polled change of a leader or an ISR", &[NoNeedlessElection, NoNeedlessShrink]);
const SENDS: Input = Input("sent record", &[ServedInTime]);

/// The time after its last response for which a broker counts as responsive.
const RESPONDS_WITHIN: Span = Span::from_secs(2);
/// What a real process gets beyond the bounds of a simulated one.
const ALLOWANCE: Span = Span::from_secs(15);

/// The time since which no fault has affected these nodes and their links. `None` if one does now.
type Undisturbed<'a> = &'a dyn Fn(&[NodeId]) -> Option<Time>;

/// The state of a broker's process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProcessState {
    /// There is none, or it has not served yet.
    #[default]
    Unready,
    /// It has served a request.
    Serving,
    /// It was told to shut down.
    Stopping,
}

#[derive(Default)]
pub(super) struct Broker {
    /// The state that the cluster has reported last.
    reported: ProcessState,
    /// The same, but a broker whose shutdown has no bound is unready.
    state: ProcessState,
    /// The last poll in which it listed itself as unfenced.
    pub(super) responded: Time,
    pub(super) described_quorum: Time,
    responsive_since: Option<Time>,
    /// When its present process began to serve.
    started: Time,
    shutdown: Shutdown,
}

pub(super) struct Bounds {
    service: Service,
    rejoins_within: Span,
    brokers: SortedMap<NodeId, Broker>,
    /// The last fetch offset of each follower.
    fetched: SortedMap<(TopicIdPartition, NodeId), i64>,
    /// The number of fetches since the last look.
    fetches: u64,
    /// The truth that `service` gets with observations, which has nothing. `None` in real time, where it gets none.
    blank: Option<Invariants>,
}

impl Bounds {
    /// `times` are the brokers' settings beyond the plan's, which may lengthen any timeout.
    pub(super) fn new(plan: &Plan, times: &SortedMap<&str, Span>) -> Bounds {
        let matters = |name: &str| ["broker.", "controller.", "replica."].iter().any(|area| name.starts_with(area));
        let given = times.iter().filter(|(name, _)| matters(name));
        let more = given.fold(ALLOWANCE, |sum, (_, time)| sum + time.times(3));
        let limits = crate::checks::service::limits(plan);
        let (mut service, (brokers, fetched)) = (Service::new(limits), Default::default());
        service.set_allowance(more);
        crate::checks::service::describe_producers(plan, &mut service);
        Bounds { service, rejoins_within: limits.in_sync + more, brokers, fetched, fetches: 0, blank: None }
    }

    pub(super) fn broker(&mut self, node: NodeId) -> &mut Broker {
        self.brokers.entry(node).or_default()
    }

    pub(super) fn is_serving(&self, node: NodeId) -> bool {
        self.brokers.get(&node).is_some_and(|broker| broker.state == ProcessState::Serving)
    }
}

impl ExternalChecks {
    /// The brokers run on a simulated clock, so only the plan's faults can hold them up.
    pub fn rely_on_the_clock(&mut self) {
        self.bounds.blank = Some(self.invariants());
        // A user's program may elect leaders, or have the brokers do it.
        if self.plan.live != Default::default() && !self.sees_programs() {
            self.note(RunEvent::ProgramAdministers);
        }
        self.bounds.service.set_preferred_elections(crate::checks::service::has_preferred_elections(&self.plan));
        [CHANGES, SENDS].iter().for_each(|input| self.results.count(input, 0));
    }

    /// Takes what a client has reported, or a poll has shown.
    pub(crate) fn see_observation(&mut self, at: Time, node: NodeId, obs: &Obs) {
        let Bounds { service, blank: Some(blank), .. } = &mut self.bounds else { return };
        match obs {
            Obs::Client(ClientObs::Opened(ClientKind::Admin | ClientKind::Connection)) => {
                self.results.events.note(at, RunEvent::ProgramAdministers)
            }
            Obs::Client(client) => self.results.count(&SENDS, matches!(client, ClientObs::Send { .. }).into()),
            Obs::PartitionCommitted { .. } => self.results.count(&CHANGES, 1),
            _ => return,
        }
        service.observe(at, node, obs, blank.truth());
    }

    /// The process of a node has ended, and with it the sends that it waited for.
    pub(crate) fn see_stop(&mut self, node: NodeId) {
        self.bounds.service.on_client_ended(node);
    }

    /// Takes the present state of a broker's process.
    pub fn see_process(&mut self, node: NodeId, state: ProcessState) {
        let broker = self.bounds.broker(node);
        if state == ProcessState::Serving && broker.reported != state {
            broker.started = self.now;
        }
        let begins_to_stop = std::mem::replace(&mut broker.reported, state) != state && state == ProcessState::Stopping;
        if begins_to_stop && broker.responsive_since.is_none() {
            self.note(RunEvent::EarlyShutdown(node));
            let is_excused = self.results.events.truth().excuses(NoProgress, Case::Shutdown(node));
            self.bounds.broker(node).state = if is_excused { ProcessState::Unready } else { state };
        } else if begins_to_stop || state != ProcessState::Stopping {
            broker.state = state;
        }
    }

    /// Whether a broker has restarted after this time, and has then listed itself as unfenced.
    pub(crate) fn has_registered_since(&self, node: NodeId, since: Time) -> bool {
        self.bounds
            .brokers
            .get(&node)
            .is_some_and(|broker| broker.started > since && broker.responded >= broker.started)
    }

    /// A follower fetches from this offset.
    pub fn see_fetch(&mut self, follower: NodeId, id: TopicIdPartition, offset: i64) {
        self.bounds.fetched.insert((id, follower), offset);
        self.bounds.fetches += 1;
    }

    /// These count at once, because a run ends as soon as its last follower has rejoined, perhaps before the next look.
    pub(super) fn count_rejoins(&mut self, followers: usize) {
        if self.polls.controller.is_some() {
            self.results.count(&REJOINS, followers as u64);
        }
    }

    pub(crate) fn has_stopping_broker(&self) -> bool {
        self.bounds.brokers.values().any(|broker| broker.state == ProcessState::Stopping)
    }

    /// Whether the bound of a broker's shutdown is running.
    pub fn awaits_shutdown(&self, node: NodeId) -> bool {
        self.bounds.brokers.get(&node).is_some_and(|broker| broker.shutdown.is_awaited(self.now))
    }

    /// The longest time that a healed cluster needs to show whether it keeps its bounds. Zero if none is running.
    pub(crate) fn undecided_for(&self) -> Span {
        // A broker that has just started may be slow to respond, which must not end the wait.
        let is_expected = |id: &i32| self.bounds.is_serving(NodeId(*id as u32));
        let lacks_follower = self.polls.led.iter().any(|(id, led)| {
            !self.results.reported.contains(&(FollowerRejoins, Some(*id)))
                && is_expected(&led.state.leader)
                && led.state.replicas.iter().any(|id| !led.state.isr.contains(id) && is_expected(id))
        });
        let is_stopping = self.bounds.brokers.keys().any(|node| self.awaits_shutdown(*node));
        let running = [(lacks_follower, self.bounds.rejoins_within), (is_stopping, STOPS_WITHIN)];
        running.iter().filter(|(runs, _)| *runs).map(|(_, bound)| *bound + ALLOWANCE).max().unwrap_or_default()
    }

    /// Checks what is due at `now`. The run calls it at the interval of its own service checks.
    pub(crate) fn look(&mut self, now: Time, names: &Names, undisturbed: Undisturbed<'_>) {
        (self.now, self.names) = (now, names.clone());
        self.results.events.set_names(names.clone());
        self.sampled.set_names(names.clone());
        self.note_program_requests();
        // Without a quorum that describes itself, nothing says whether the controller could act.
        let Some(controller) = self.polls.controller else { return };
        let (voters, is_recent) = (self.voters(), |at: Time| now.since(at) <= RESPONDS_WITHIN);
        for (node, broker) in &mut self.bounds.brokers {
            let is_responsive = broker.state == ProcessState::Serving
                && (is_recent(broker.responded) || node.0 > self.plan.cluster.brokers)
                && (is_recent(broker.described_quorum) || !voters.contains(&(node.0 as i32)));
            broker.responsive_since = is_responsive.then(|| broker.responsive_since.unwrap_or(now));
        }
        self.look_at_shutdowns(undisturbed);
        let Bounds { service, brokers, fetched, fetches, .. } = &mut self.bounds;
        let able_since = |nodes: &[NodeId]| {
            let later = |since: Time, node| Some(since.max(brokers.get(node)?.responsive_since?));
            nodes.iter().filter(|node| node.0 <= self.plan.cluster.nodes()).try_fold(undisturbed(nodes)?, later)
        };
        let mut cluster = PolledCluster::new(names.clone(), voters, &able_since);
        cluster.note_events_of(self.results.events.truth());
        if is_recent(controller.polled.1) {
            cluster.set_controller(controller.node, controller.epoch, controller.polled.0);
        }
        for (id, led) in &self.polls.led {
            let Some(offsets) = led.offsets else { continue };
            let fetched = |follower| fetched.get(&(*id, follower)).copied();
            cluster.add_partition(&led.state, led.since, offsets.high_watermark, fetched);
        }
        // The others are partitions of deleted topics.
        let offline = self.polls.without_leader().filter(|(_, last)| able_since(&[*last]).is_none());
        offline.for_each(|(id, _)| cluster.add_offline_partition(id));
        service.look_polled(now, &cluster).into_iter().for_each(|violation| self.results.report(violation));
        self.results.events.truth().excused().take_from(cluster.excused());
        self.results.count(&REJOINS, 0);
        self.results.count(&FETCHES, std::mem::take(fetches));
        self.results.count(&VOTERS, 1);
    }

    fn look_at_shutdowns(&mut self, undisturbed: Undisturbed<'_>) {
        let (now, voters) = (self.now, self.voters());
        let responsive = self.bounds.brokers.iter().filter(|(_, broker)| broker.responsive_since.is_some());
        let responsive: Vec<NodeId> = responsive.map(|(node, _)| *node).collect();
        let mut hanging = Vec::new();
        for (&node, broker) in &mut self.bounds.brokers {
            if broker.state != ProcessState::Stopping {
                broker.shutdown = Shutdown::default();
                continue;
            }
            let (needed, truth) = ([&responsive[..], &[node]].concat(), self.results.events.truth());
            hanging.extend(
                broker
                    .shutdown
                    .check(now, &needed, undisturbed(&needed), &voters, truth)
                    .err()
                    .map(|what| (node, what)),
            );
        }
        hanging.into_iter().for_each(|(node, what)| self.report(NoProgress, None, node, &what));
    }
}
