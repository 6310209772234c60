//! How brokers and clients reacted to faults, as steps of a finding.

use tribunal_common::{ClientObs, Obs, ObsKind, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_language::{Action, AtMost, Group, Producer, Protocol};
use tribunal_protocol::ErrorCode;
use tribunal_reports::words::count;

use super::events::{Event, What};
use super::harm::Class;
use super::remedy::Setting;
use super::steps::Candidate;
use super::steps::Weight::{Essential, Minor, Useful};
use super::{Facts, Scoped};
use crate::recording::explain::words;

const OFFSETS: &str = "__consumer_offsets";
/// An effect follows its timeout or its request within this time.
const PROMPTLY: Span = Span::from_secs(1);

impl Facts<'_> {
    /// Adds the events in a violation's scope, from a time on. Leader epochs matter only to a defect of the brokers.
    pub(super) fn cluster_steps(&self, one: &Scoped<'_>, from: Time, with_epochs: bool, steps: &mut Vec<Candidate>) {
        if one.told.property == tribunal_model::Property::AtMost {
            steps.extend(self.plan.expect.at_most.iter().flat_map(|bound| self.counted(bound, one)));
        }
        let mut errors = SortedSet::new();
        for event in self.events.all.iter().filter(|event| (from..=one.to).contains(&event.at)) {
            match &event.what {
                What::Changed(states)
                    if Some(states[0].partition) == one.partition
                        || one.class.is_wait() && self.has_offsets_of(states[0].partition, one) =>
                {
                    steps.extend(
                        self.new_leader(event.at, states, one, with_epochs)
                            .into_iter()
                            .chain(self.new_isr(event.at, states, one)),
                    );
                }
                What::Changed(_) => {}
                What::Observed(Obs::Client(
                    client @ (ClientObs::Retried { error, .. } | ClientObs::Failed { error, .. }),
                )) => {
                    let step = self.error(event, client, one).filter(|_| event.at >= one.from);
                    let step = step.filter(|step| {
                        errors.insert((*error, step.setting, matches!(client, ClientObs::Failed { .. })))
                    });
                    steps.extend(
                        step.map(|step| Candidate {
                            weight: if errors.len() == 1 { Essential } else { Useful },
                            ..step
                        }),
                    );
                }
                What::Observed(obs) => steps.extend(self.reaction(event, obs, one)),
                What::Process => steps.extend(self.quorum_step(event.at, one)),
            }
        }
    }

    /// The first events beyond a bound.
    fn counted(&self, bound: &AtMost, one: &Scoped<'_>) -> Vec<Candidate> {
        let is_within = |at: Time| {
            self.zero + bound.from.unwrap_or_default() <= at && bound.until.is_none_or(|until| at < self.zero + until)
        };
        let recorded = self.record.iter().map(|(at, node, obs)| (*at, *node, obs));
        let observed = recorded.chain(self.events.observations().filter(|_| self.record.is_empty()));
        let told = observed.filter(|(at, _, obs)| bound.event == Some(obs.kind()) && is_within(*at)).filter_map(
            |(at, node, obs)| {
                Some(Candidate::new(
                    at,
                    Essential,
                    format!("{} {}", self.names.of_node(node), words::told(obs, self.names)?.text),
                ))
            },
        );
        let elections =
            self.events.all.iter().filter(|event| is_within(event.at)).filter_map(|event| match &event.what {
                What::Changed(states) if states[1].leader >= 0 => self.new_leader(event.at, states, one, false),
                _ => None,
            });
        let all: Box<dyn Iterator<Item = Candidate>> =
            if bound.event == Some(ObsKind::LeaderElected) { Box::new(elections) } else { Box::new(told) };
        all.skip(bound.count as usize).take(3).map(|step| Candidate { weight: Essential, ..step }).collect()
    }

    /// Whether a partition is that of `__consumer_offsets` for a violation's group.
    pub(super) fn has_offsets_of(&self, id: TopicIdPartition, one: &Scoped<'_>) -> bool {
        let count = self.plan.cluster.offsets_partitions as i32;
        let is_own = |group: &Group| tribunal_core::partition_of(&group.group, count) == id.partition;
        self.names.of_topic(id) == Some(OFFSETS) && one.group.is_some_and(is_own)
    }

    fn new_leader(
        &self,
        at: Time,
        [before, state]: &[PartitionState; 2],
        one: &Scoped<'_>,
        with_epochs: bool,
    ) -> Option<Candidate> {
        let (id, place) = (state.partition, self.place(state.partition));
        if state.leader == before.leader {
            return None;
        }
        if state.leader < 0 {
            let step = |why| Candidate::new(at, Useful, format!("{place} has no leader: {why}"));
            return Some(match state.replicas.len() {
                1 => step("its only replica is away (replication.factor=1)").decided_by(Setting::Replication),
                _ => step("no in-sync replica is available"),
            });
        }
        let start = self.events.observations().filter(|_| self.has_truth).find_map(|(since, _, obs)| match *obs {
            Obs::LeaderStarted { partition, epoch, end } if (partition, epoch) == (id, state.leader_epoch) => {
                Some((since, end))
            }
            _ => None,
        });
        // The controller decides a moment earlier, but the broker's log and its state on the page have this time.
        let (since, end) = start.unzip();
        let log = match end.filter(|_| !one.class.is_wait()) {
            Some(0) => ", with an empty log".to_owned(),
            Some(end) => format!(", with offsets up to {}", end - 1),
            None => String::new(),
        };
        let loses =
            self.loss(one.found).zip(end).is_some_and(|((_, lost), end)| at >= one.from && end <= lost.offsets[0]);
        let is_last = !self
            .events
            .changes(id)
            .any(|(later, [old, new])| at < later && later <= one.to && old.leader != new.leader);
        let epoch = if with_epochs { format!(" in epoch {}", state.leader_epoch) } else { String::new() };
        let step = |why| {
            let text = format!("{} becomes leader of {place}{epoch}{log}{why}", self.names.of_broker(state.leader));
            Candidate::new(since.unwrap_or(at), if loses || is_last { Essential } else { Useful }, text)
        };
        Some(match (state.unclean, self.topic(id).is_some_and(|topic| topic.unclean_election)) {
            (true, true) => {
                step(", although it is out of sync (unclean.leader.election.enable=true)").decided_by(Setting::Unclean)
            }
            (true, false)
                if one
                    .faults
                    .iter()
                    .any(|place| matches!(self.plan.faults[self.faults[*place].fault].action, Action::Elect(_))) =>
            {
                step(", in an unclean election")
            }
            (true, false) => step(", as a last resort: no replica is known to be complete"),
            (false, _) if !before.isr.contains(&state.leader) && before.elr.contains(&state.leader) => {
                step(", as an eligible leader replica outside the ISR")
            }
            (false, _) => step(""),
        })
    }

    fn new_isr(&self, at: Time, [before, state]: &[PartitionState; 2], one: &Scoped<'_>) -> Option<Candidate> {
        let (id, size) = (state.partition, state.isr.len() as u32);
        let isr = self.nodes(&Vec::from_iter(state.isr.iter().map(|id| NodeId(*id as u32))));
        let least = self.min_insync(id, at).unwrap_or(1);
        if state.leader < 0 || state.isr.len() == before.isr.len() || before.leader < 0 && size >= least {
            return None;
        }
        if state.isr.len() > before.isr.len() {
            let weight = if size == least { Useful } else { Minor };
            return Some(Candidate::new(at, weight, format!("the ISR of {} grows to {isr}", self.place(id))));
        }
        let step =
            |why: String| Candidate::new(at, Useful, format!("the ISR of {} shrinks to {isr}{why}", self.place(id)));
        let is_asked = self.events.observations().any(|(asked, node, obs)| {
            let is_own = node.0 as i32 == state.leader && (asked..=asked + PROMPTLY).contains(&at);
            is_own && matches!(*obs, Obs::IsrProposed { partition, size: own, .. } if (partition, own) == (id, size))
        });
        match () {
            () if size < least => {
                let step = step(format!(", below min.insync.replicas={least}"));
                Some(if one.class.is_wait() || one.class == Class::Stop {
                    step.decided_by(if self.topic(id).is_some() {
                        Setting::MinInsync
                    } else {
                        Setting::OffsetsMinInsync
                    })
                } else {
                    step
                })
            }
            () if size == 1 && one.class == Class::Loss => {
                Some(step(" alone, which min.insync.replicas=1 allows".to_owned()).decided_by(Setting::MinInsync))
            }
            // The old leader leaves with every failover.
            () if state.leader != before.leader => None,
            () if is_asked && one.class.is_wait() => {
                let lag = Setting::ReplicaLag.millis(self.plan.cluster.replica_lag);
                Some(step(format!(", after {lag}")).decided_by(Setting::ReplicaLag))
            }
            () => Some(step(String::new())),
        }
    }

    /// The `min.insync.replicas` of a partition at a time.
    pub(super) fn min_insync(&self, id: TopicIdPartition, at: Time) -> Option<u32> {
        if self.names.of_topic(id) == Some(OFFSETS) {
            return Some(self.plan.cluster.offsets_min_insync);
        }
        let topic = self.topic(id)?;
        let altered = self.faults.iter().rev().find_map(|fault| match &self.plan.faults[fault.fault].action {
            Action::AlterTopic(alter) if fault.began <= at && alter.topic == topic.name => alter.min_insync,
            _ => None,
        });
        Some(altered.unwrap_or(topic.min_insync))
    }

    fn error(&self, &Event { at, node, .. }: &Event, obs: &ClientObs, one: &Scoped<'_>) -> Option<Candidate> {
        let (who, producer) = (self.names.of_node(node), self.producer(node));
        let matters =
            one.class.is_wait() || one.class == Class::Stop || one.told.property == tribunal_model::Property::Duplicate;
        let step = |text| Candidate::new(at, Useful, format!("{who} {text}"));
        match *obs {
            _ if !matters => None,
            ClientObs::Retried { partition, error } if Some(partition) == one.partition => {
                let error = ErrorCode::from_code(error);
                // Without a response there is no error code.
                let got = if error == ErrorCode::None { "no response" } else { error.name() };
                let has_timed_out = |producer: &&Producer| {
                    error == ErrorCode::RequestTimedOut
                        || error == ErrorCode::None && one.class.is_wait() && at >= one.from + producer.request_timeout
                };
                // A library's retry is seen when it is sent, which is after its back-off.
                if producer.is_some_and(|producer| producer.client.is_some())
                    && !producer.as_ref().is_some_and(has_timed_out)
                {
                    return Some(step(format!("retries after {got}")));
                }
                Some(match producer.filter(has_timed_out) {
                    Some(producer) => {
                        let timeout = Setting::RequestTimeout.millis(producer.request_timeout);
                        step(format!("gets {got} ({timeout}), and retries")).decided_by(Setting::RequestTimeout)
                    }
                    None => step(format!("gets {got}, and retries")),
                })
            }
            ClientObs::Failed { error, .. } if self.involves(one, node) => {
                let fails = format!("fails sends with {}", self.errors.name("send", error));
                Some(match self.block_timeout(node, at).filter(|_| error == ErrorCode::RequestTimedOut.code()) {
                    Some((why, true)) => step(format!("{fails}: {why}")).decided_by(Setting::BufferMemory),
                    Some((why, false)) => step(format!("{fails}: {why}")),
                    None => step(fails),
                })
            }
            _ => None,
        }
    }

    fn reaction(&self, &Event { at, node, .. }: &Event, obs: &Obs, one: &Scoped<'_>) -> Option<Candidate> {
        let is_own = |name: &str| one.group.is_some_and(|group| group.group == name);
        let weight = match obs {
            Obs::BrokerFenced { broker, .. } => return self.fenced(at, *broker, one),
            Obs::RebalanceStarted { group, .. } | Obs::GenerationStarted { group, .. } if is_own(group) => {
                if one.class.is_wait() {
                    return self.rebalance(at, obs, one);
                }
                Minor
            }
            Obs::OffsetsExpired { group, .. } | Obs::Client(ClientObs::PartitionsLost { group, .. })
                if is_own(group) =>
            {
                Useful
            }
            Obs::Client(ClientObs::Reset { partition: log, .. }) | Obs::Truncated { log, .. }
                if Some(*log) == one.partition && !one.class.is_wait() =>
            {
                Useful
            }
            Obs::RecordsLost { log, from, .. } if Some(*log) == one.partition && !one.class.is_wait() => {
                let is_told = self
                    .events
                    .observations()
                    .any(|(own, by, obs)| (own, by) == (at, node) && matches!(obs, Obs::Truncated { .. }));
                let text =
                    format!("{} finds that its log lacks the records from offset {from} on", self.names.of_node(node));
                return (!is_told).then(|| Candidate::new(at, Useful, text));
            }
            Obs::LogDirOffline { .. } | Obs::StartRefused { .. } if self.involves(one, node) => Useful,

            Obs::ControllerActive { .. } if one.class.is_wait() || one.class == Class::Stop => Minor,
            Obs::CoordinatorLoaded { .. } if one.group.is_some() => Minor,
            _ => return None,
        };
        Some(Candidate::new(at, weight, format!("{} {}", self.names.of_node(node), words::told(obs, self.names)?.text)))
    }

    /// The end of a broker's session, if the partition has waited for it.
    fn fenced(&self, at: Time, id: i32, one: &Scoped<'_>) -> Option<Candidate> {
        self.state(one.partition?, one.from).filter(|state| one.class.is_wait() && state.isr.contains(&id))?;
        let is_controlled = self
            .faults
            .iter()
            .rfind(|fault| fault.began <= at && fault.nodes.contains(&NodeId(id as u32)))
            .is_some_and(|fault| {
                let mut since = self.events.observations().filter(|(seen, ..)| (fault.began..=at).contains(seen));
                let is_sudden = matches!(
                    self.plan.faults[fault.fault].action,
                    Action::Crash(_) | Action::Partition(_) | Action::Pause(_)
                );
                !is_sudden && !self.has_truth
                    || since.any(|(.., obs)| matches!(*obs, Obs::ControlledShutdown { broker, .. } if broker == id))
            });
        let (who, timeout) =
            (self.names.of_broker(id), Setting::BrokerSession.millis(self.plan.cluster.session_timeout));
        // The metadata log has the fencing after the changes that it causes.
        let step = Candidate::new(
            super::just_before(at),
            Useful,
            format!("the controller fences {who}, whose session has expired ({timeout})"),
        );
        (!is_controlled).then(|| step.decided_by(Setting::BrokerSession))
    }

    /// The beginning or the end of a rebalance, with the timeout that it has waited for.
    fn rebalance(&self, at: Time, obs: &Obs, one: &Scoped<'_>) -> Option<Candidate> {
        let group = one.group?;
        let (name, is_classic) = (&group.group, group.protocol == Protocol::Classic);
        let text = match obs {
            Obs::GenerationStarted { members, .. } => {
                format!("group {name} has a new assignment for {}", count(members.len() as u64, "member"))
            }
            _ => format!("group {name} begins a rebalance"),
        };
        let members = &self.members.iter().find(|(own, _)| own == name)?.1;
        let expired = one.faults.iter().map(|place| &self.faults[*place]).find_map(|fault| {
            let member = fault.nodes.iter().find(|node| members.contains(node))?;
            // The session runs from the last heartbeat before the fault.
            let is_due = |at: Time| {
                let silent = at.since(fault.began.min(at));
                silent + group.heartbeat_interval >= group.session_timeout && silent <= group.session_timeout + PROMPTLY
            };
            let is_own = |obs: &Obs| matches!(obs, Obs::RebalanceStarted { group, .. } | Obs::GenerationStarted { group, .. } if **group == **name);
            let first = self.events.observations().find(|(at, _, obs)| is_due(*at) && is_own(obs))?;
            (first.0 == at && first.2 == obs).then(|| self.names.of_node(*member))
        });
        Some(match expired {
            Some(member) => {
                let prefix = if is_classic { "" } else { "group.consumer." };
                let text = format!(
                    "{text}: the session of {member} has expired ({prefix}{})",
                    Setting::GroupSession.millis(group.session_timeout)
                );
                Candidate::new(at, Essential, text).decided_by(Setting::GroupSession)
            }
            None => Candidate::new(at, Useful, text),
        })
    }
}
