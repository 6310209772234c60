//! The faults of each failure, and their times.

mod occurrence;
mod restarts;

use tribunal_contract::Span;
use tribunal_language::{
    Cluster, Crash, Cut, DiskLoss, Fault, Features, FullDisk, Pause, Scenario, Seeds, Shutdown, SlowLink, SpanRange,
    StallDisk, Target as Nodes,
};
use tribunal_reports::Outage;

use crate::aims::Partition;
use crate::causes::Cause;
use crate::draft::{Draft, seconds, set, table};
use crate::failures::{Failure, Kind, Target, has_transactions};
use crate::load::{self, groups, request_timeout};
use crate::nodes::Node;
use crate::not_run::NotRun;
use crate::placement::Internal;
use crate::search::Action;
use crate::sequence::{Hit, Sequence, Sought};
use crate::settings::flush_every_write;
use crate::unlucky;

/// Seconds that a process is down in a rolling restart, and from one stop to the next. That is no multiple of a usual heartbeat
/// interval, or every stop would be noticed equally soon.
const RESTART: (u64, u64) = (8, 13);
/// A JVM needs this much longer to stop, start and catch up.
const REAL_RESTART: u64 = 30;
/// Seconds of load after the last fault, in which the cluster recovers.
const RECOVERY: u64 = 8;
/// Seconds from a controlled shutdown to the next fault, in which the other replicas take records without it.
const MAINTENANCE: u64 = 10;
/// Seconds before a failure at which the nodes stop that are down in the user's cluster.
const BEFORE_FAILURE: u64 = 3;
/// A fault waits for no timeout beyond this many seconds. A longer outage counts as a stop.
const LONGEST_TIMEOUT: u64 = 360;

pub(crate) struct Schedule {
    faults: Vec<Fault>,
    /// Seconds for which the target is away, or all targets of a double failure.
    down: u64,
    /// The second at which that ends.
    end: u64,
    /// Seconds from then until the recovery begins.
    rest: u64,
}

/// A crash after which the broker returns with an empty disk.
fn wipe(broker: Nodes) -> Crash {
    Crash { disk: DiskLoss::Wiped, ..Crash::of(broker) }
}

impl Schedule {
    /// One fault that begins at a second and lasts `down` seconds.
    fn once(at: u64, action: impl Into<tribunal_language::Action>, down: u64) -> Schedule {
        Schedule { faults: vec![Fault::in_seconds(at, action, down)], down, end: at + down, rest: 0 }
    }

    /// The faults of both, with the times of `last`.
    fn then(mut self, mut last: Schedule) -> Schedule {
        self.faults.append(&mut last.faults);
        Schedule { faults: self.faults, ..last }
    }

    /// Adds the shutdown of the nodes that are down in the user's cluster. It comes once the clients have made Kafka create its
    /// internal topics, which needs all brokers, and lasts until the run's last second.
    fn keep_down(&mut self, cluster: &Cluster, pace: Pace) {
        let at = pace.start - BEFORE_FAILURE;
        let down = self.duration() - 1 - at;
        for id in cluster.down_nodes() {
            self.faults.push(Fault::in_seconds(at, Shutdown { broker: cluster.target_of(*id) }, down));
        }
    }

    /// The seconds of the whole run.
    pub(crate) fn duration(&self) -> u64 {
        self.end + self.rest + RECOVERY
    }

    /// A cluster's scenario with these faults and this duration.
    pub(crate) fn draft(&self, cluster: &Draft) -> Draft {
        let head = table! { "duration" => seconds(self.duration()) };
        Draft { head, faults: self.faults.clone(), ..cluster.clone() }
    }

    /// Whether only the end of the failure has ended an outage.
    pub(crate) fn is_stop(&self, kind: Kind, outage: &Outage) -> bool {
        let (down, end) = (self.down as f64, self.end as f64);
        match kind {
            Kind::ConsumerCrash | Kind::ConsumerRollingRestart => false,
            // An outage begins with the first record that waits, which may be a second after the stop.
            Kind::BrokerRollingRestart => outage.length_s >= down - 1.0,
            _ => outage.start_s <= end - down / 3.0 && outage.start_s + outage.length_s >= end,
        }
    }
}

/// The times of a drill's failures, in seconds. Every variant of the cluster has the same, so that their figures can be compared.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    start: u64,
    /// A fault outlasts the timeouts that could end its outage, so that an outage which lasts as long has another cause.
    failover: u64,
    /// A broker that closes no connection also costs its clients and leaders a timeout.
    silence: u64,
    /// The time for which a broker is down in a rolling restart.
    restart: u64,
    /// What a process needs to start.
    loading: u64,
    session: u64,
    heartbeat: u64,
    member_session: u64,
    replica_lag: u64,
}

impl Pace {
    /// The seconds after which a follower that has stopped fetching is out of the ISR. A leader looks twice within the limit.
    fn until_isr_shrinks(&self) -> u64 {
        self.replica_lag * 3 / 2 + 5
    }

    /// The times that suit both the user's cluster and the sound one.
    pub(crate) fn of(both: [&Scenario; 2], has_real_brokers: bool) -> Pace {
        let longest = |span: fn(&Scenario) -> Span| whole(span(both[0]).max(span(both[1]))).min(LONGEST_TIMEOUT);
        let failover = longest(|Scenario { cluster, .. }| {
            cluster.session_timeout.times(2) + cluster.fetch_timeout + cluster.election_timeout.times(4)
        });
        let replica_lag = longest(|one| one.cluster.replica_lag);
        Pace {
            // A JVM needs time to warm up.
            start: load::start(both[0]) + if has_real_brokers { 12 } else { 4 },
            failover,
            silence: failover + longest(request_timeout).max(replica_lag),
            restart: RESTART.0,
            loading: if has_real_brokers { REAL_RESTART } else { both[0].cluster.start_time.map_or(0, whole) },
            session: longest(|one| one.cluster.session_timeout),
            heartbeat: longest(|one| one.cluster.heartbeat_interval),
            member_session: longest(|one| {
                groups(one).map(|(_, group)| group.session_timeout).max().unwrap_or_default()
            }),
            replica_lag,
        }
    }
}

struct Times<'s> {
    scenario: &'s Scenario,
    pace: Pace,
}

fn whole(span: Span) -> u64 {
    span.as_millis().div_ceil(1_000)
}

impl Failure {
    /// Its faults, or why it does not apply.
    pub(crate) fn schedule(&self, scenario: &Scenario, pace: Pace) -> Result<Schedule, NotRun> {
        let mut schedule = self.without_damage(scenario, pace)?;
        schedule.keep_down(&scenario.cluster, pace);
        Ok(schedule)
    }

    /// Its own faults, without those for the nodes that are down in the user's cluster.
    fn without_damage(&self, scenario: &Scenario, pace: Pace) -> Result<Schedule, NotRun> {
        let [failover, silence, restart] =
            [pace.failover, pace.silence, pace.restart].map(|usual| usual * self.stretch);
        let times = Times { scenario, pace: Pace { failover, silence, restart, ..pace } };
        if let Some(why) = &self.refusal {
            return Err(NotRun::Refused(why.clone()));
        }
        let mut schedule = times.of(self)?;
        // A wait for a transaction coordinator is measured only if a record is written after it.
        if self.probes.iter().any(|probe| probe.internal == Internal::Transactions) || has_transactions(scenario) {
            schedule.rest += pace.loading + RECOVERY;
        }
        Ok(schedule)
    }

    /// The failure's scenario file.
    pub(crate) fn draft(
        &self,
        schedule: &Schedule,
        drill: &str,
        (cluster, scenario): (&Draft, &Scenario),
        seeds: Seeds,
    ) -> Draft {
        let mut head = table! {
            "name" => &self.name,
            "about" => format!("Drill of {drill}: {}.", self.title),
            "seeds" => seeds.to_string(),
        };
        let mut draft = schedule.draft(cluster);
        set(&mut head, draft.head);
        draft.head = head;
        self.prepare_target(&mut draft, scenario);
        if self.kind.hits_several() {
            draft.remove_objectives();
        }
        for at in self.hiding_producers(scenario).into_iter().rev() {
            draft.workloads.remove(at);
        }
        self.sought.iter().for_each(|sought| sought.adapt(&mut draft, scenario));
        if self.is_unlucky {
            unlucky::place_on(&self.target.nodes(&scenario.cluster), &mut draft, scenario);
        }
        self.add_probes(&mut draft, scenario);
        draft
    }

    /// Changes in a draft what would keep the faults from having their effect.
    pub(crate) fn prepare_target(&self, draft: &mut Draft, scenario: &Scenario) {
        // Kafka's writes wait for a stalled disk. Those of safe brokers wait only for their syncs.
        if self.kind == Kind::DiskStall && !scenario.cluster.predicts_kafka() {
            flush_every_write(draft);
        }
        if let Target::Bootstrap(short) = &self.target {
            short.put_consumers_in_groups(draft, scenario);
        }
    }

    /// Adds the failure's own clients to a draft.
    pub(crate) fn add_probes(&self, draft: &mut Draft, scenario: &Scenario) {
        let is_severe = self.target.zone().is_some() || self.sought.is_some();
        self.probes.iter().for_each(|probe| probe.add(draft, scenario, is_severe));
    }

    /// The indexes of the producers whose records would hide the stop that the failure looks for, ascending.
    fn hiding_producers(&self, scenario: &Scenario) -> Vec<usize> {
        match &self.target {
            Target::Bootstrap(short) => short.other_producers(scenario),
            _ if self.has_only_acks_all => load::hiding_stops(scenario).map(|(at, _)| at).collect(),
            _ => Vec::new(),
        }
    }
}

impl Sought {
    fn adapt(&self, draft: &mut Draft, Scenario { cluster, topics, .. }: &Scenario) {
        if !self.has_eligible_leaders {
            draft.of_cluster("features").insert(Features::ELIGIBLE_LEADERS, 0.into());
        }
        if self.internal.is_some() {
            (draft.topics, draft.workloads) = Default::default();
            draft.expect.retain(|key, _| key == "available_within");
            if draft.cluster.contains_key("assignment") {
                draft.of_cluster("assignment").retain(|topic, _| Internal::BOTH.iter().any(|own| own.name() == topic));
            }
        }
        // The controller places a topic at random. With a leader in each zone, one partition has the list that the search has found.
        let zones = cluster.rack_names().len() as u32;
        for (topic, table) in topics.iter().zip(&mut draft.topics) {
            if topic.partitions < zones && cluster.replicas_of(&topic.name).is_none() {
                table.insert("partitions", i64::from(zones).into());
            }
        }
    }
}

impl Times<'_> {
    /// The faults of a failure, or why it does not apply.
    fn of(&self, failure: &Failure) -> Result<Schedule, NotRun> {
        let brokers = match &failure.target {
            Target::NoZone => return Err(NotRun::NoRacks),
            Target::Broker(id) => Nodes::Broker(*id),
            Target::Leader(partition) => Nodes::Leader(partition.in_scenario()),
            Target::Coordinator(id) => Nodes::Coordinator(id.clone()),
            Target::Zone(zone) => Nodes::Rack(zone.clone()),
            Target::Machine(node) => return Ok(self.machine_loss(*node)),
            Target::Bootstrap(short) => return Ok(self.restart_clients_without_bootstrap(short)),
            Target::CoordinatorAndMembers(group) => return Ok(self.restart_group_without_coordinator(group)),
            Target::Found(sequence) => return self.sequence(sequence, failure).ok_or(NotRun::ZoneIsGone),
            Target::Loss(cause, partition) => return Ok(self.loss(*cause, partition)),
        };
        self.of_kind(failure, brokers)
    }

    /// The faults of a failure's kind, aimed at `broker`, or why the cluster cannot have them.
    fn of_kind(&self, failure: &Failure, broker: Nodes) -> Result<Schedule, NotRun> {
        let Pace { start, failover, silence, .. } = self.pace;
        Ok(match failure.kind {
            Kind::BrokerIsolated | Kind::SlowLink if self.scenario.cluster.brokers == 1 => {
                return Err(NotRun::OneBroker);
            }
            Kind::BrokerRollingRestart if !self.scenario.cluster.down_nodes().is_empty() => {
                return Err(NotRun::NeverInSync);
            }
            Kind::BrokerCrash
            | Kind::BootstrapLoss
            | Kind::GroupCoordinatorCrash
            | Kind::TransactionCoordinatorCrash
            | Kind::LossSearch => Schedule::once(start, Crash::of(broker), failover),
            Kind::BrokerIsolated => Schedule::once(start, Cut::isolating(broker), silence),
            Kind::BrokerPause => Schedule::once(start, Pause { broker }, silence),
            Kind::BrokerPowerLoss | Kind::MachineLoss | Kind::ZoneLoss | Kind::ZoneSearch => {
                self.power_loss(&failure.target, broker)
            }
            Kind::ControllerLoss => Schedule::once(start, Crash::of(Nodes::Controller), failover),
            Kind::BrokerRollingRestart => self.restart_brokers(),
            Kind::ConsumerRollingRestart => self.restart_members().ok_or(NotRun::NoGroup)?,
            Kind::ConsumerCrash => self.crash_members().ok_or(NotRun::NoGroup)?,
            Kind::DiskFull => Schedule::once(start, FullDisk { broker, free: 0 }, failover),
            Kind::DiskStall => Schedule::once(start, StallDisk { broker, writes: None }, silence),
            Kind::SlowLink => {
                let latency = SpanRange::exactly(Span::from_millis(200));
                Schedule::once(start, SlowLink { between: [broker, Nodes::All], latency, bandwidth: None }, failover)
            }
            Kind::ControllerMaintenance => self.controller_maintenance(broker),
            Kind::BrokerMaintenance => self.maintenance(self.follower(&failure.target)?, broker),
            Kind::LaggingFollower => self.lagging_follower(broker, self.follower(&failure.target)?, failure.stretch),
        })
    }

    /// A follower of the partition whose leader is the target.
    fn follower(&self, target: &Target) -> Result<Nodes, NotRun> {
        let is_replicated = |partition: &Partition| match self.scenario.cluster.replicas_of(&partition.topic) {
            Some(lists) => lists[partition.index as usize].len() > 1,
            None => self.scenario.topics.iter().any(|topic| topic.name == partition.topic && topic.replication > 1),
        };
        match target {
            Target::Leader(partition) if is_replicated(partition) => Ok(Nodes::Follower(partition.in_scenario())),
            _ => Err(NotRun::NoSecondReplica),
        }
    }

    /// The machine of a node loses power, with all nodes on it. Clients notice that controllers are missing only when they need a new
    /// leader, so after a machine without a broker, a leader crashes too.
    fn machine_loss(&self, node: Node) -> Schedule {
        let Pace { start, silence, .. } = self.pace;
        let Scenario { cluster, topics, .. } = self.scenario;
        let power_loss = |id: u32| self.broker_action(Action::PowerLoss, id, cluster.target_of(id));
        let lose_for = |down: u64| {
            let faults = node.machine(cluster).into_iter().map(|id| Fault::in_seconds(start, power_loss(id), down));
            Schedule { faults: faults.collect(), down, end: start + down, rest: 0 }
        };
        let (Node::Controller(_), Some(topic)) = (node, topics.first()) else { return lose_for(silence) };
        let leader = Nodes::Leader(Partition { topic: topic.name.clone(), index: 0 }.in_scenario());
        lose_for(MAINTENANCE + silence).then(Schedule::once(start + MAINTENANCE, Crash::of(leader), silence))
    }

    /// The last voter is shut down, and a broker crashes meanwhile.
    fn controller_maintenance(&self, crashing: Nodes) -> Schedule {
        let Pace { start, failover, .. } = self.pace;
        let last_voter = Nodes::Voter(self.scenario.cluster.voters());
        let maintenance = Schedule::once(start, Shutdown { broker: last_voter }, MAINTENANCE + failover);
        maintenance.then(Schedule::once(start + MAINTENANCE, Crash::of(crashing), failover))
    }

    /// A follower is cut off from its leader until it has left the ISR, and then the leader crashes.
    fn lagging_follower(&self, leader: Nodes, follower: Nodes, stretch: u64) -> Schedule {
        let Pace { start, failover, .. } = self.pace;
        let lag = self.pace.until_isr_shrinks();
        let cut = Schedule::once(start, Cut::between(vec![leader.clone()], vec![follower]), lag + 1);
        // Only a topic's longest outage is known, so a stop must outlast the wait for the follower.
        let down = failover.max(lag * stretch);
        cut.then(Schedule::once(start + lag, Crash::of(leader), down))
    }

    /// A follower is shut down, and another broker crashes meanwhile. The follower returns first, so that the cluster must choose
    /// between it and waiting for a replica that is in sync.
    fn maintenance(&self, follower: Nodes, crashing: Nodes) -> Schedule {
        let (crash_at, both_down) = (self.pace.start + MAINTENANCE, self.pace.failover);
        let rest = self.pace.session + 6 + self.pace.loading;
        let faults = vec![
            Fault::in_seconds(self.pace.start, Shutdown { broker: follower }, MAINTENANCE + both_down),
            Fault::in_seconds(crash_at, Crash::of(crashing), both_down + rest),
        ];
        Schedule { faults, down: both_down, end: crash_at + both_down, rest }
    }

    /// Machines lose power. Their pods start again elsewhere, without their ephemeral storage.
    fn power_loss(&self, target: &Target, brokers: Nodes) -> Schedule {
        let cluster = &self.scenario.cluster;
        let ephemeral = cluster.ephemeral_brokers();
        // The leader is not known in advance, so its disk is lost only if every broker's would be.
        let loses_disk = matches!(target, Target::Leader(_)) && cluster.broker_ids().all(|id| ephemeral.contains(&id));
        let mut schedule = Schedule::once(self.pace.start, Crash::power_loss(brokers, loses_disk), self.pace.silence);
        let is_hit = |id: u32| match target {
            Target::Broker(hit) => *hit == id,
            Target::Zone(zone) => cluster.rack_of(id) == Some(zone),
            _ => false,
        };
        for id in ephemeral.iter().copied().filter(|id| is_hit(*id)) {
            schedule.faults.push(Fault::in_seconds(schedule.end - 1, wipe(Nodes::Broker(id)), 1));
        }
        schedule
    }

    /// The faults of a sequence that the search has found. `None` if none of them hits a node.
    ///
    /// Clients and leaders have given up on one target before the next one fails, and one has returned before the next one does.
    fn sequence(&self, sequence: &Sequence, failure: &Failure) -> Option<Schedule> {
        let Pace { start, failover, silence, session, loading, .. } = self.pace;
        let count = sequence.faults.len() as u64;
        let between_faults = silence.max(self.pace.until_isr_shrinks());
        let between_returns = session + 6 + loading;
        // After a single fault, the cluster has time to fail over.
        let all_down = if count == 1 { silence } else { failover };
        let last_fault = start + between_faults * (count - 1);
        let first_return = last_fault + all_down;
        let mut last_return = 0;
        let mut faults = Vec::new();
        for (nth, (action, hit)) in (0..).zip(&sequence.faults) {
            // A zone with two faults returns once, and its links after its machines.
            let last_of_target = sequence.faults.iter().rposition(|(_, other)| other == hit)? as u64;
            let earlier_returns = if sequence.returns_in_order { last_of_target } else { count - 1 - last_of_target };
            let delay = if last_of_target == nth { 0 } else { between_returns / 2 };
            let (at, end) = (start + between_faults * nth, first_return + between_returns * earlier_returns + delay);
            last_return = last_return.max(end);
            let actions = self.actions(*action, hit, sequence.spares_controllers);
            faults.extend(actions.into_iter().map(|action| Fault::in_seconds(at, action, end - at)));
        }
        if faults.is_empty() {
            return None;
        }
        if sequence.restarts_groups {
            // A member asks for its committed offset only when it gets a partition.
            last_return += between_returns;
            for probe in &failure.probes {
                let members = Shutdown { broker: Nodes::Members(probe.name.clone()) };
                faults.push(Fault::in_seconds(last_fault - 1, members, last_return - last_fault + 1));
            }
        }
        Some(Schedule { faults, down: all_down, end: first_return, rest: last_return + between_returns - first_return })
    }

    /// What one step of the search does in a scenario. A zone that stops has an action for each of its nodes.
    fn actions(&self, step: Action, hit: &Hit, spares_controllers: bool) -> Vec<tribunal_language::Action> {
        let cluster = &self.scenario.cluster;
        let zone = match hit {
            Hit::Broker { id, target } => return vec![self.broker_action(step, *id, target.clone())],
            Hit::Zone(zone) => zone,
        };
        let nodes = if step == Action::ReplicationCut { cluster.brokers } else { cluster.nodes() };
        let is_spared = |id: u32| id > cluster.brokers && spares_controllers;
        let (inside, outside): (Vec<u32>, Vec<u32>) =
            (1..=nodes).partition(|id| cluster.rack_of(*id) == Some(zone) && !is_spared(*id));
        if step.stops_target() {
            return inside
                .iter()
                .map(|id| self.broker_action(Action::PowerLoss, *id, cluster.target_of(*id)))
                .collect();
        }
        if inside.is_empty() || outside.is_empty() {
            return Vec::new();
        }
        let targets = |ids: Vec<u32>| ids.into_iter().map(|id| cluster.target_of(id)).collect();
        vec![Cut::between(targets(inside), targets(outside)).into()]
    }

    /// What one step of the search does to the node with this id, for which `target` stands in the scenario.
    fn broker_action(&self, step: Action, id: u32, target: Nodes) -> tribunal_language::Action {
        match step {
            Action::Crash => Crash::of(target).into(),
            Action::PowerLoss => {
                Crash::power_loss(target, self.scenario.cluster.ephemeral_brokers().contains(&id)).into()
            }
            Action::Isolation => Cut::isolating(target).into(),
            Action::FailedCommit | Action::ReplicationCut => unreachable!("no row has this fault of a broker"),
        }
    }

    /// One member of each group is killed and starts again at once. Its old session must end within the run.
    fn crash_members(&self) -> Option<Schedule> {
        let members = groups(self.scenario).map(|(_, group)| Nodes::Member(group.group.clone(), 0));
        let crashes = members.map(|member| Schedule::once(self.pace.start, Crash::of(member), 1));
        Some(Schedule { rest: self.pace.member_session, ..crashes.reduce(Schedule::then)? })
    }

    /// The faults with which a cause is most likely to lose records of a partition.
    fn loss(&self, cause: Cause, partition: &Partition) -> Schedule {
        let Pace { start, failover, .. } = self.pace;
        let partition = partition.in_scenario();
        let leader = Nodes::Leader(partition.clone());
        match cause {
            Cause::WeakAcks => {
                let isolation = Schedule::once(start, Cut::isolating(leader.clone()), 4);
                isolation.then(Schedule::once(start + 3, Crash::of(leader), failover))
            }
            Cause::UncleanElections => self.maintenance(Nodes::Follower(partition.clone()), Nodes::Isr(partition)),
            Cause::MinInsyncOne => {
                let maintenance =
                    Schedule::once(start, Shutdown { broker: Nodes::Followers(partition) }, MAINTENANCE + failover);
                maintenance.then(Schedule::once(start + MAINTENANCE, wipe(leader), failover))
            }
            Cause::EphemeralStorage => {
                let ephemeral = self.scenario.cluster.ephemeral_brokers().iter();
                let wipes = ephemeral.map(|id| Schedule::once(start, wipe(Nodes::Broker(*id)), failover));
                wipes
                    .reduce(Schedule::then)
                    .unwrap_or_else(|| Schedule::once(start, Crash::of(Nodes::Isr(partition)), failover))
            }
            _ => Schedule::once(start, wipe(leader), failover),
        }
    }
}
