//! The faults of each failure, and their times.

use toml_edit::{Array, InlineTable};
use tribunal_contract::Span;
use tribunal_language::{Features, Scenario, Seeds};
use tribunal_reports::Outage;

use crate::aims::Partition;
use crate::causes::Cause;
use crate::draft::{Draft, seconds, table};
use crate::failures::{Failure, Kind, Target, has_transactions};
use crate::load::{self, groups, request_timeout};
use crate::placement::Internal;
use crate::search::Action;
use crate::settings::flush_every_write;
use crate::zones::{Hit, Sequence, Sought};

/// Seconds that a process is down in a rolling restart, and from one stop to the next. That is no multiple of a usual heartbeat
/// interval, or every stop would be noticed equally soon.
const RESTART: (u64, u64) = (8, 13);
/// A JVM needs this much longer to stop, start and catch up.
const REAL_RESTART: u64 = 30;
/// Seconds of load after the last fault, in which the cluster recovers.
const RECOVERY: u64 = 8;
/// Seconds from a controlled shutdown to the next fault, in which the other replicas take records without it.
const MAINTENANCE: u64 = 10;
/// A fault waits for no timeout beyond this many seconds. A longer outage counts as a stop.
const LONGEST_TIMEOUT: u64 = 360;
/// A rolling restart of consumers ends after this many members of each group.
const RESTARTED_MEMBERS: u32 = 5;
/// The keys of `[expect]` that limit waits.
pub(crate) const OBJECTIVES: [&str; 6] =
    ["availability", "consumer_lag", "delivery_latency", "latency", "longest_outage", "rebalance_time"];

pub(crate) struct Schedule {
    faults: Vec<InlineTable>,
    /// Seconds for which the target is away, or all targets of a double failure.
    down: u64,
    /// The second at which that ends.
    end: u64,
    /// Seconds from then until the recovery begins.
    rest: u64,
}

impl Schedule {
    fn once(at: u64, action: &str, keys: InlineTable, down: u64) -> Schedule {
        let length = match action {
            "crash" | "shutdown" => "restart_after",
            "partition" => "heal_after",
            _ => "for",
        };
        let faults = vec![table! { "at" => seconds(at), action => keys, length => seconds(down) }];
        Schedule { faults, down, end: at + down, rest: 0 }
    }

    fn of_broker(at: u64, action: &str, target: &str, down: u64) -> Schedule {
        Schedule::once(at, action, table! { "broker" => target }, down)
    }

    fn wipe(at: u64, target: &str, down: u64) -> Schedule {
        Schedule::once(at, "crash", table! { "broker" => target, "disk" => "wiped" }, down)
    }

    /// The faults of both, with the times of `last`.
    fn then(mut self, mut last: Schedule) -> Schedule {
        self.faults.append(&mut last.faults);
        Schedule { faults: self.faults, ..last }
    }

    /// The seconds of the whole run.
    pub(crate) fn duration(&self) -> u64 {
        self.end + self.rest + RECOVERY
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
    member_session: u64,
    replica_lag: u64,
}

impl Pace {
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
    pub(crate) fn schedule(&self, scenario: &Scenario, pace: Pace) -> Result<Schedule, String> {
        let [failover, silence, restart] =
            [pace.failover, pace.silence, pace.restart].map(|usual| usual * self.stretch);
        let times = Times { scenario, pace: Pace { failover, silence, restart, ..pace } };
        let mut schedule = self.refusal.clone().map_or_else(|| times.of(self).map_err(str::to_owned), Err)?;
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
        let head = table! {
            "name" => &self.name,
            "about" => format!("Drill of {drill}: {}.", self.title),
            "seeds" => seeds.to_string(),
            "duration" => seconds(schedule.duration()),
        };
        let mut draft = Draft { head, faults: schedule.faults.clone(), ..cluster.clone() };
        // Kafka's writes wait for a stalled disk. Those of safe brokers wait only for their syncs.
        if self.kind == Kind::DiskStall && !scenario.cluster.predicts_kafka() {
            flush_every_write(&mut draft);
        }
        if self.kind.hits_several() {
            draft.expect.retain(|key, _| !OBJECTIVES.contains(&key));
        }
        if self.has_only_acks_all {
            let hiding = Vec::from_iter(load::hiding_stops(scenario));
            hiding.into_iter().rev().for_each(|(at, _)| _ = draft.workloads.remove(at));
        }
        self.sought.iter().for_each(|sought| sought.adapt(&mut draft, scenario));
        let is_severe = self.target.zone().is_some() || self.sought.is_some();
        self.probes.iter().for_each(|probe| probe.add(&mut draft, scenario, is_severe));
        draft
    }
}

impl Sought {
    fn adapt(&self, draft: &mut Draft, Scenario { cluster, topics, .. }: &Scenario) {
        if !self.has_eligible_leaders {
            draft.of_cluster("features").insert(Features::ELIGIBLE_LEADERS, 0.into());
        }
        if self.internal.is_some() {
            (draft.topics, draft.workloads, draft.expect) = Default::default();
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
    fn of(&self, failure: &Failure) -> Result<Schedule, &'static str> {
        let Times { scenario, pace: Pace { start, failover, silence, .. } } = *self;
        let broker = &match &failure.target {
            Target::NoZone => return Err("the brokers have no racks (broker.rack)"),
            Target::Broker(id) => format!("broker {id}"),
            Target::Leader(partition) => partition.target("leader"),
            Target::Coordinator(id) => format!("coordinator:{id}"),
            Target::CoordinatorAndMembers(group) => {
                let members = Schedule::of_broker(start + failover, "shutdown", &format!("members:{group}"), 1);
                return Ok(members.then(Schedule::of_broker(
                    start,
                    "crash",
                    &format!("coordinator:{group}"),
                    failover * 2,
                )));
            }
            Target::Zone(zone) => format!("rack:{zone}"),
            Target::Found(sequence) => return self.sequence(sequence, failure).ok_or("no such zone is left"),
            Target::Loss(cause, partition) => return Ok(self.loss(*cause, partition)),
        };
        let is_replicated = |own: &Partition| match scenario.cluster.replicas_of(&own.topic) {
            Some(lists) => lists[own.index as usize].len() > 1,
            None => scenario.topics.iter().any(|topic| topic.name == own.topic && topic.replication > 1),
        };
        let follower = || match &failure.target {
            Target::Leader(partition) if is_replicated(partition) => Ok(partition.target("follower")),
            _ => Err("no topic has a second replica"),
        };
        Ok(match failure.kind {
            Kind::BrokerIsolated | Kind::SlowLink if scenario.cluster.brokers == 1 => {
                return Err("the cluster has one broker");
            }
            Kind::BrokerCrash | Kind::GroupCoordinatorCrash | Kind::TransactionCoordinatorCrash | Kind::LossSearch => {
                Schedule::of_broker(start, "crash", broker, failover)
            }
            Kind::BrokerIsolated => Schedule::once(start, "partition", table! { "isolate" => broker }, silence),
            Kind::BrokerPause => Schedule::of_broker(start, "pause", broker, silence),
            Kind::BrokerPowerLoss | Kind::ZoneLoss | Kind::ZoneSearch => self.power_loss(&failure.target, broker),
            Kind::ControllerLoss => Schedule::of_broker(start, "crash", "controller", failover),
            Kind::BrokerRollingRestart => self.restart_brokers(),
            Kind::ConsumerRollingRestart => self.restart_members().ok_or("no consumer is in a group")?,
            Kind::ConsumerCrash => self.crash_members().ok_or("no consumer is in a group")?,
            Kind::DiskFull => Schedule::once(start, "full_disk", table! { "broker" => broker, "free" => 0 }, failover),
            Kind::DiskStall => Schedule::of_broker(start, "stall_disk", broker, silence),
            Kind::SlowLink => {
                let keys = table! { "between" => Array::from_iter([broker, "all"]), "latency" => "200ms" };
                Schedule::once(start, "slow_link", keys, failover)
            }
            Kind::ControllerMaintenance => {
                let last = format!("controller {}", scenario.cluster.voters());
                Schedule::of_broker(start, "shutdown", &last, MAINTENANCE + failover).then(Schedule::of_broker(
                    start + MAINTENANCE,
                    "crash",
                    broker,
                    failover,
                ))
            }
            Kind::BrokerMaintenance => self.maintenance(&follower()?, broker),
            Kind::LaggingFollower => {
                // A leader looks for lagging followers twice within the limit.
                let lag = self.pace.replica_lag * 3 / 2 + 5;
                let sides = Array::from_iter([broker, &follower()?].map(|side| Array::from_iter([side])));
                // Only a topic's longest outage is known, so a stop must outlast the wait for the follower.
                Schedule::once(start, "partition", table! { "groups" => sides }, lag + 1).then(Schedule::of_broker(
                    start + lag,
                    "crash",
                    broker,
                    failover.max(lag * failure.stretch),
                ))
            }
        })
    }

    /// The follower returns first, so that the cluster must choose between it and waiting for a replica that is in sync.
    fn maintenance(&self, follower: &str, crashing: &str) -> Schedule {
        let (at, down) = (self.pace.start + MAINTENANCE, self.pace.failover);
        let rest = self.pace.session + 6 + self.pace.loading;
        let both = Schedule::of_broker(self.pace.start, "shutdown", follower, MAINTENANCE + down)
            .then(Schedule::of_broker(at, "crash", crashing, down + rest));
        Schedule { down, end: at + down, rest, ..both }
    }

    /// The pods of a machine without power start again elsewhere, without their ephemeral storage.
    fn power_loss(&self, target: &Target, brokers: &str) -> Schedule {
        let (cluster, ephemeral) = (&self.scenario.cluster, self.scenario.cluster.ephemeral_brokers());
        let mut keys = table! { "broker" => brokers, "power" => "lost" };
        if matches!(target, Target::Leader(_)) && cluster.broker_ids().all(|id| ephemeral.contains(&id)) {
            keys.insert("disk", "wiped".into());
        }
        let mut schedule = Schedule::once(self.pace.start, "crash", keys, self.pace.silence);
        for &id in ephemeral {
            if *target == Target::Broker(id)
                || matches!(target, Target::Zone(zone) if cluster.rack_of(id) == Some(zone))
            {
                schedule.faults.extend(Schedule::wipe(schedule.end - 1, &format!("broker {id}"), 1).faults);
            }
        }
        schedule
    }

    /// Clients and leaders have given up on one zone before the next one fails, and one has returned before the next one does.
    fn sequence(&self, sequence: &Sequence, failure: &Failure) -> Option<Schedule> {
        let (cluster, Pace { start, failover, silence, session, loading, replica_lag, .. }) =
            (&self.scenario.cluster, self.pace);
        let (step, turn, count) =
            (silence.max(replica_lag * 3 / 2 + 5), session + 6 + loading, sequence.faults.len() as u64);
        // After a single fault, the cluster has time to fail over.
        let hold = if count == 1 { silence } else { failover };
        let (last, mut faults, mut latest) = (start + step * (count - 1), Vec::new(), 0);
        let names = |ids: &[u32]| Array::from_iter(ids.iter().map(|id| cluster.target_of(*id).to_string()));
        for (nth, (action, hit)) in (0..).zip(&sequence.faults) {
            // A zone with two faults returns once, and its links after its machines.
            let place = sequence.faults.iter().rposition(|(_, other)| other == hit)? as u64;
            let turns = if sequence.returns_in_order { place } else { count - 1 - place };
            let (at, end) = (start + step * nth, last + hold + turn * turns + if place == nth { 0 } else { turn / 2 });
            latest = latest.max(end);
            let zone = match hit {
                Hit::Broker { id, target } => {
                    faults.extend(self.broker_fault(*action, (*id, target), at, end - at).faults);
                    continue;
                }
                Hit::Zone(zone) => zone,
            };
            let nodes = if *action == Action::ReplicationCut { cluster.brokers } else { cluster.nodes() };
            let (inside, outside): (Vec<_>, Vec<_>) = (1..=nodes).partition(|id| {
                cluster.rack_of(*id) == Some(zone) && (*id <= cluster.brokers || !sequence.spares_controllers)
            });
            if action.stops_target() {
                for id in &inside {
                    let target = cluster.target_of(*id).to_string();
                    faults.extend(self.broker_fault(Action::PowerLoss, (*id, &target), at, end - at).faults);
                }
            } else if !inside.is_empty() && !outside.is_empty() {
                let sides = table! { "groups" => Array::from_iter([names(&inside), names(&outside)]) };
                faults.extend(Schedule::once(at, "partition", sides, end - at).faults);
            }
        }
        faults.first()?;
        if sequence.restarts_groups {
            // A member asks for its committed offset only when it gets a partition.
            latest += turn;
            for probe in &failure.probes {
                let members = format!("members:{}", probe.name);
                faults.extend(Schedule::of_broker(last - 1, "shutdown", &members, latest - last + 1).faults);
            }
        }
        Some(Schedule { faults, down: hold, end: last + hold, rest: latest + turn - last - hold })
    }

    fn broker_fault(&self, action: Action, (id, target): (u32, &str), at: u64, down: u64) -> Schedule {
        match action {
            Action::Crash => Schedule::of_broker(at, "crash", target, down),
            Action::PowerLoss => {
                let mut keys = table! { "broker" => target, "power" => "lost" };
                keys.extend(self.scenario.cluster.ephemeral_brokers().contains(&id).then_some(("disk", "wiped")));
                Schedule::once(at, "crash", keys, down)
            }
            Action::Isolation => Schedule::once(at, "partition", table! { "isolate" => target }, down),
            Action::FailedCommit | Action::ReplicationCut => unreachable!("no row has this fault of a broker"),
        }
    }

    fn restart_brokers(&self) -> Schedule {
        let (cluster, ephemeral) = (&self.scenario.cluster, self.scenario.cluster.ephemeral_brokers());
        let (down, mut every, mut faults) =
            (self.pace.restart, self.pace.restart + RESTART.1 - RESTART.0 + self.pace.loading, Vec::new());
        if ephemeral.is_empty() {
            let keys = table! { "every" => seconds(every), "down" => seconds(down) };
            faults.push(table! { "at" => seconds(self.pace.start), "rolling_restart" => keys });
        } else {
            // An operator waits until the empty broker has registered and copied its partitions.
            every += self.pace.session;
            for id in cluster.broker_ids() {
                let (at, broker) = (self.pace.start + every * u64::from(id - 1), format!("broker {id}"));
                faults.extend(Schedule::of_broker(at, "shutdown", &broker, down).faults);
                if ephemeral.contains(&id) {
                    faults.extend(Schedule::wipe(at + down - 1, &broker, 1).faults);
                }
            }
        }
        Schedule { faults, down, end: self.pace.start + every * u64::from(cluster.brokers - 1) + down, rest: 0 }
    }

    /// One member of each group is killed and starts again at once. Its old session must end within the run.
    fn crash_members(&self) -> Option<Schedule> {
        let members = groups(self.scenario).map(|(_, group)| format!("member 0 of {}", group.group));
        let crashes = members.map(|member| Schedule::of_broker(self.pace.start, "crash", &member, 1));
        Some(Schedule { rest: self.pace.member_session, ..crashes.reduce(Schedule::then)? })
    }

    fn restart_members(&self) -> Option<Schedule> {
        let ((down, every), mut faults, mut end) = (RESTART, Vec::new(), None);
        for (_, group) in groups(self.scenario) {
            let (of, count) = (format!("members:{}", group.group), group.members.min(RESTARTED_MEMBERS));
            let keys =
                table! { "of" => of, "count" => i64::from(count), "every" => seconds(every), "down" => seconds(down) };
            faults.push(table! { "at" => seconds(self.pace.start), "rolling_restart" => keys });
            end = end.max(Some(self.pace.start + every * u64::from(count - 1) + down));
        }
        Some(Schedule { faults, down, end: end?, rest: 0 })
    }

    /// The faults with which a cause is most likely to lose records.
    fn loss(&self, cause: Cause, partition: &Partition) -> Schedule {
        let Pace { start, failover, .. } = self.pace;
        let [leader, follower, followers, isr] =
            ["leader", "follower", "followers", "isr"].map(|role| partition.target(role));
        match cause {
            Cause::WeakAcks => Schedule::once(start, "partition", table! { "isolate" => &leader }, 4)
                .then(Schedule::of_broker(start + 3, "crash", &leader, failover)),
            Cause::UncleanElections => self.maintenance(&follower, &isr),
            Cause::MinInsyncOne => Schedule::of_broker(start, "shutdown", &followers, MAINTENANCE + failover)
                .then(Schedule::wipe(start + MAINTENANCE, &leader, failover)),
            Cause::EphemeralStorage => {
                let wipes = self
                    .scenario
                    .cluster
                    .ephemeral_brokers()
                    .iter()
                    .map(|id| Schedule::wipe(start, &format!("broker {id}"), failover));
                wipes.reduce(Schedule::then).unwrap_or_else(|| Schedule::of_broker(start, "crash", &isr, failover))
            }
            _ => Schedule::wipe(start, &leader, failover),
        }
    }
}
