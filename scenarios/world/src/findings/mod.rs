//! Turns the violations of a run into one finding for each cause.
//!
//! Each violation has a scope: a partition or group, and a time. The faults in that scope are its possible causes. Violations
//! belong together if the same fault is closest to them, or if they damage the same partition or group.

pub(crate) mod acceptance;
pub(crate) mod cautions;
mod client_work;
mod cluster_steps;
mod downtimes;
mod events;
mod fault_steps;
mod harm;
mod log_steps;
mod outage;
mod phase_steps;
pub(crate) mod prerequisites;
pub(crate) mod produce_log;
pub mod remedy;
mod send_phases;
mod stall_causes;
mod steps;
pub(crate) mod subjects;
mod topics;
mod wait_steps;

use std::collections::BTreeMap;

use tribunal_common::{METADATA_LOG, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, StableSort, Time};
use tribunal_language::{
    Action, Crash, DeleteRecords, DiskLoss, Elect, Group, Plan, Power, Producer, Reassign, Topic, Workload,
};
use tribunal_model::{Entity, LostRecords, Names, Property, PropertyKind, Waits};
use tribunal_reports::Finding;
use tribunal_reports::words::spell_brokers;

pub(crate) use self::events::Events;
use self::harm::Class;
pub(crate) use self::harm::{LOSSES, SKIPS};
pub(crate) use self::stall_causes::saturation_note;
use crate::checks::client_errors::LibraryMessages;
use crate::faults::deviations::without_target;
use crate::faults::fault_log::Happened;
use crate::recording::explain::{LOST_FILE, REFUSED};
use crate::run::{Violation, counts};

/// A fault can still cause a wait that begins this long after its end, while the cluster recovers.
const AFTERMATH: Span = Span::from_secs(3);
/// A finding shows at most this many faults.
const MOST_FAULTS: usize = 4;

/// It quotes this many of the first wrong steps.
const MOST_DETAILS: usize = 3;

/// What is known of a run that has ended.
pub(crate) struct Facts<'r> {
    pub(crate) plan: &'r Plan,
    pub(crate) names: &'r Names,
    pub(crate) zero: Time,
    pub(crate) end: Time,
    pub(crate) events: &'r Events,
    pub(crate) saturations: &'r [tribunal_sim::Saturation],
    /// Every observation, if the run was recorded whole.
    pub(crate) record: &'r [(Time, NodeId, Obs)],
    pub(crate) faults: &'r [Happened],
    /// The last state of each partition.
    pub(crate) partitions: &'r BTreeMap<TopicIdPartition, PartitionState>,
    pub(crate) producers: &'r [(NodeId, &'r Producer)],
    pub(crate) members: &'r [(String, Vec<NodeId>)],
    /// Whether the brokers report their logs and decisions, which real ones do not.
    pub(crate) has_truth: bool,
    pub(crate) libraries: &'r crate::external::LibraryEvidence,
    pub(crate) measures: &'r Measures,
    pub(crate) errors: &'r LibraryMessages,
}

/// The figures of a run that findings quote.
#[derive(Default)]
pub(crate) struct Measures {
    pub(crate) acknowledged: u64,
    /// The records that retention has deleted too early.
    pub(crate) deleted_early: u64,
    pub(crate) losses: SortedMap<TopicIdPartition, LostRecords>,
    pub(crate) waits: Option<Waits>,
    /// The missed objectives.
    pub(crate) missed: Vec<tribunal_model::Measured>,
    /// How often each property was violated in each partition.
    pub(crate) cases: SortedMap<(Property, Option<TopicIdPartition>), u64>,
}

/// A violation with its scope.
struct Scoped<'r> {
    found: &'r tribunal_model::Violation,
    told: &'r Violation,
    class: Class,
    partition: Option<TopicIdPartition>,
    group: Option<&'r Group>,
    from: Time,
    to: Time,
    /// The places in [`Facts::faults`] of its possible causes, the closest first.
    faults: Vec<usize>,
}

impl Scoped<'_> {
    /// Whether it is a defect of the brokers, and no harm that settings allow.
    fn is_wrong_step(&self) -> bool {
        self.class != Class::Loss
            && matches!(
                self.told.property.kind(),
                PropertyKind::Invariant | PropertyKind::Program | PropertyKind::Service
            )
    }

    fn is_specification(&self) -> bool {
        tribunal_oracles::SPECIFICATIONS.contains(&self.told.property)
    }

    fn has_cause_of(&self, other: &Scoped<'_>) -> bool {
        let is_same_place = self.partition.is_some() && self.partition == other.partition
            || self.group.is_some() && self.group == other.group;
        // A wrong step of the brokers is one defect, wherever it shows. A specification notices it long before it does harm.
        let is_same_defect = self.told.property == other.told.property && self.class != Class::Loss
            || self.is_wrong_step() && other.is_wrong_step()
            || self.is_specification()
            || other.is_specification();
        self.faults.first() == other.faults.first()
            || !self.class.is_wait() && !other.class.is_wait() && (is_same_place || is_same_defect)
    }
}

impl<'r> Facts<'r> {
    /// The findings of the violations that fail the run. `told` has the same violations as `found`, with their causal chains.
    pub(crate) fn findings(&self, found: &'r [tribunal_model::Violation], told: &'r [Violation]) -> Vec<Finding> {
        let failing =
            found.iter().zip(told).filter(|(_, told)| counts(&self.plan.expect, told.property, told.topic.as_deref()));
        let mut causes: Vec<Vec<Scoped<'_>>> = Vec::new();
        for one in failing.map(|(found, told)| self.scope(found, told)) {
            let joined = causes.extract_if(.., |cause| cause.iter().any(|other| one.has_cause_of(other)));
            let mut joined: Vec<_> = joined.flatten().collect();
            joined.push(one);
            causes.push(joined);
        }
        let order = |one: &Scoped<'_>| (one.class, harm::rank(one.told.property), one.found.at);
        causes.iter_mut().for_each(|cause| cause.stable_sort_by_key(order));
        causes.stable_sort_by_key(|cause| order(&cause[0]));
        causes.iter().map(|cause| self.finding(cause)).collect()
    }

    fn finding(&self, cause: &[Scoped<'_>]) -> Finding {
        let lead = &cause[0];
        let mut wrong = Vec::from_iter(cause.iter().filter(|one| one.is_wrong_step()));
        wrong.stable_sort_by_key(|one| one.found.at);
        let mut seen = SortedSet::new();
        // A program's violations count as one here, because its results add all of them later.
        wrong.retain(|one| seen.insert(Some(one.told.property).filter(|property| !property.is_of_program())));
        // An invariant has the better causal chain.
        let first_wrong = wrong.iter().find(|one| !one.is_specification()).or(wrong.first()).copied();
        // The steps end in the harm on the partition of the first wrong step, if it has one.
        let same = |one: &&Scoped<'_>| {
            one.told.property == lead.told.property && Some(one.partition) == first_wrong.map(|first| first.partition)
        };
        let lead = cause.iter().find(same).unwrap_or(lead);
        let mut finding = Finding::default();
        (finding.steps, finding.settings) = self.steps(lead, first_wrong);
        let mut seen = SortedSet::new();
        finding.properties =
            cause.iter().map(|one| one.told.name()).filter(|name| seen.insert(*name)).map(str::to_owned).collect();
        let missed = cause.iter().filter(|one| one.class.is_wait());
        for Scoped { told, .. } in
            [lead].into_iter().chain(first_wrong).chain(wrong.into_iter().take(MOST_DETAILS)).chain(missed)
        {
            let detail = format!("{}: {}", told.name(), told.detail.replace(" such)", " cases)"));
            if !finding.details.contains(&detail) {
                finding.details.push(detail);
            }
        }
        finding.harm = self.harm(lead, cause).unwrap_or_else(|| finding.details.remove(0));
        finding.partition = lead.partition.filter(|id| id.partition >= 0).map(|id| self.names.of_partition(id));
        finding.line = lead.faults.first().and_then(|place| self.line(&self.faults[*place]));
        finding
    }

    fn scope(&self, found: &'r tribunal_model::Violation, told: &'r Violation) -> Scoped<'r> {
        let class = self.class(found);
        let chained = told.chain.iter().filter(|step| ![LOST_FILE, REFUSED].contains(&&*step.kind));
        let chained = chained.map(|step| self.time(step.time_s));
        let known = found.cause.iter().map(|step| step.at).chain(chained).chain([found.at]);
        let (mut from, mut to) = (known.clone().min().unwrap_or(found.at), known.max().unwrap_or(found.at));
        let mut partition = found.partition;
        if let Some((id, lost)) = self.loss(found).filter(|_| class == Class::Loss) {
            (from, to) = (lost.acknowledged[0], self.end_of_loss(id, lost).unwrap_or(to));
        } else if let Some(missed) = self.missed(found) {
            (from, to) = (missed.onset, found.at);
            let waits = self.measures.waits.as_ref();
            let longest = waits.and_then(|waits| if class == Class::WriteWait { waits.outage } else { waits.stall });
            // A share or a lag has no wait of its own, but the longest wait explains it if it is a part of it.
            let longest = longest.filter(|wait| match missed.objective.measure {
                tribunal_model::Measure::Availability => wait.length > to.since(from),
                tribunal_model::Measure::Lag => {
                    wait.since <= to && from <= wait.since + wait.length && wait.length.times(2) >= to.since(from)
                }
                _ => false,
            });
            if let Some(wait) = longest {
                (from, to, partition) = (wait.since, wait.since + wait.length, Some(wait.partition));
            } else if let Some(send) = self.typical_send(missed, from..to) {
                (from, to, partition) = (send.since, send.until, Some(send.partition));
            }
        }
        let group = self.group(found, class, partition);
        let mut scoped = Scoped { found, told, class, partition, group, from, to, faults: Vec::new() };
        // The story of one record bounds the scope better than a chain that may go back to the start.
        let beginning = self.log_steps(&scoped).iter().map(|step| step.at).min().filter(|at| *at < to);
        scoped.from = beginning.unwrap_or(from);
        // A history's anomaly is found at the end of the run, whereas most invariants break soon after their fault.
        let is_late = class == Class::Loss || class.is_wait() || told.property.kind() == PropertyKind::Validation;
        scoped.faults = self.possible_causes(&scoped, beginning.unwrap_or(if is_late { from } else { to }));
        scoped
    }

    /// When the first lost record has left the last log that had it.
    fn end_of_loss(&self, id: TopicIdPartition, lost: &LostRecords) -> Option<Time> {
        if self.libraries.unstored.contains(&id) {
            return Some(lost.acknowledged[0]);
        }
        let later = || self.events.observations().filter(|(at, ..)| *at >= lost.acknowledged[0]);
        let is_short = |log: &TopicIdPartition, end: &i64| *log == id && (*end <= lost.offsets[0] || !self.has_truth);
        let truncated = later().find(|(.., obs)| matches!(obs, Obs::Truncated { log, end } if is_short(log, end)));
        let elected = later()
            .find(|(.., obs)| matches!(obs, Obs::LeaderStarted { partition, end, .. } if is_short(partition, end)));
        // Polls do not show which election has lost the records, but none before their last acknowledgement has lost them all.
        let last = lost.acknowledged.iter().max().filter(|_| !self.has_truth);
        let after_all = last.and_then(|last| {
            later().find(|(at, _, obs)| {
                at >= last && matches!(obs, Obs::LeaderStarted { partition, .. } if *partition == id)
            })
        });
        let is_covered = |(at, ..): &(Time, _, _)| Some(at) >= last;
        let after_all = after_all.filter(|_| !truncated.iter().chain(&elected).any(is_covered));
        truncated.into_iter().chain(elected).chain(after_all).map(|(at, ..)| at).max()
    }

    /// The faults in a scope, by their distance from `pivot`.
    fn possible_causes(&self, one: &Scoped<'_>, pivot: Time) -> Vec<usize> {
        let is_candidate = |place: &usize| {
            let fault = &self.faults[*place];
            // A fault with nodes may still do harm: the host of an app that is down can lose power.
            let has_missed =
                fault.nodes.is_empty() && without_target(&self.plan.faults[fault.fault].action, fault).is_some();
            fault.began <= one.to && !fault.is_left_out() && !has_missed && self.concerns(one, fault)
        };
        let mut earlier: Vec<usize> = (0..self.faults.len()).filter(is_candidate).collect();
        let end = |place: &usize| self.faults[*place].ended.unwrap_or(self.faults[*place].began);
        let mut active: Vec<usize> = earlier.extract_if(.., |place| end(place) >= one.from).collect();
        if active.is_empty() {
            // Damage may show long after its fault, but a wait does not.
            earlier.retain(|place| !one.class.is_wait() || end(place) + AFTERMATH >= one.from);
            active = earlier;
        }
        // Records are lost when their holder stops, which may be long after it got the first one.
        let leader = one.partition.and_then(|id| self.state(id, one.from)).map(|state| NodeId(state.leader as u32));
        let is_suspect = |fault: &Happened| match &self.plan.faults[fault.fault].action {
            Action::Crash(what) if what.power == Power::Lost || what.disk != DiskLoss::Kept => {
                matches!(one.class, Class::Loss | Class::Risk)
            }
            _ => one.class == Class::Loss && leader.is_some_and(|leader| fault.nodes.contains(&leader)),
        };
        active.stable_sort_by_key(|place| {
            (!is_suspect(&self.faults[*place]), self.faults[*place].began.0.abs_diff(pivot.0))
        });
        active.truncate(MOST_FAULTS);
        active
    }

    fn concerns(&self, one: &Scoped<'_>, fault: &Happened) -> bool {
        let is_of = |name: &str, index: Option<u32>| {
            let own = one.partition.and_then(|id| Some((self.topic(id)?, id.partition as u32)));
            own.is_none_or(|(topic, own)| topic.name == name && index.is_none_or(|index| index == own))
        };
        let has_effect = match &self.plan.faults[fault.fault].action {
            Action::AlterTopic(alter) => is_of(&alter.topic, None),
            Action::RecreateTopic(again) => is_of(&again.topic, None),
            Action::DeleteRecords(DeleteRecords { partition, .. })
            | Action::Elect(Elect { partition, .. })
            | Action::Reassign(Reassign { partition, .. }) => is_of(&partition.topic, Some(partition.index)),
            Action::Crash(Crash { power: Power::Kept, disk: DiskLoss::Kept, .. })
            | Action::Pause(_)
            | Action::Shutdown(_) => fault.nodes.iter().any(|node| self.events.is_up(*node, just_before(fault.began))),
            Action::Partition(_) => !fault.links.is_empty(),
            Action::Reset(_) | Action::SlowLink(_) => {
                fault.nodes.len() > 1 && fault.meant.iter().all(|side| !side.is_empty())
            }
            _ => true,
        };
        if !has_effect {
            return false;
        }
        let controller = self.events.controller(fault.began);
        fault.nodes.is_empty()
            || fault.nodes.iter().any(|node| self.involves(one, *node) || Some(*node) == controller)
            || self.lost_quorum(fault.began).is_some()
    }

    /// Whether a node can have had a part in a violation.
    fn involves(&self, one: &Scoped<'_>, node: NodeId) -> bool {
        if let Some((group, _)) = self.members.iter().find(|(_, members)| members.contains(&node)) {
            return one.group.map_or(!matches!(one.class, Class::Loss | Class::WriteWait), |own| own.group == *group);
        }
        let Some(id) = one.partition.filter(|id| *id != METADATA_LOG) else { return true };
        if let Some(producer) = self.producer(node) {
            return self.topic(id).is_none_or(|topic| topic.name == producer.topic);
        }
        // Any broker may be a coordinator.
        let is_coordinated = one.group.is_some() || crate::build::has_transactions(self.plan);
        let has_replica = |at| self.state(id, at).is_none_or(|state| state.replicas.contains(&(node.0 as i32)));
        !self.is_broker(node) || is_coordinated || has_replica(one.from) || has_replica(one.to)
    }

    /// The group that a violation names, or else the only one that reads its partition.
    fn group(
        &self,
        found: &tribunal_model::Violation,
        class: Class,
        partition: Option<TopicIdPartition>,
    ) -> Option<&'r Group> {
        let mut groups = self.plan.workloads.iter().filter_map(|workload| match workload {
            Workload::Group(group) => Some(group),
            _ => None,
        });
        if let Some(Entity::Group(named)) = found.subjects.first().and_then(|subject| subject.entity.as_ref()) {
            return groups.find(|group| group.group == **named);
        }
        if let Some((own, _)) =
            self.members.iter().find(|(_, members)| found.node.is_some_and(|node| members.contains(&node)))
        {
            return groups.find(|group| group.group == *own);
        }
        let topic = partition.and_then(|id| self.topic(id));
        use Property::{CommittedOffsetsKept, GroupSkipped, GroupStuck, LateCommitsRefused, OneOwnerPerGeneration};
        let is_of_readers = class == Class::ReadWait
            || matches!(
                found.property,
                CommittedOffsetsKept | GroupSkipped | GroupStuck | LateCommitsRefused | OneOwnerPerGeneration
            );
        let mut readers =
            groups.filter(|group| is_of_readers && topic.is_none_or(|topic| group.topics.contains(&topic.name)));
        readers.next().filter(|_| readers.next().is_none())
    }

    fn loss(&self, found: &tribunal_model::Violation) -> Option<(TopicIdPartition, &'r LostRecords)> {
        found.partition.and_then(|id| Some((id, self.measures.losses.get(&id)?)))
    }

    fn missed(&self, found: &tribunal_model::Violation) -> Option<&'r tribunal_model::Measured> {
        self.measures.missed.iter().find(|missed| missed.violation.as_ref() == Some(found))
    }

    /// The state of a partition just before `at`.
    fn state(&self, id: TopicIdPartition, at: Time) -> Option<&'r PartitionState> {
        self.events
            .changes(id)
            .find(|(changed, _)| *changed >= at)
            .map(|(_, [before, _])| before)
            .or(self.partitions.get(&id))
    }

    fn topic(&self, id: TopicIdPartition) -> Option<&'r Topic> {
        self.plan.topics.iter().find(|topic| self.names.of_topic(id) == Some(&topic.name))
    }

    fn producer(&self, node: NodeId) -> Option<&'r Producer> {
        self.producers.iter().find(|(own, _)| *own == node).map(|(_, producer)| *producer)
    }

    fn is_broker(&self, node: NodeId) -> bool {
        (1..=self.plan.cluster.brokers).contains(&node.0)
    }

    /// A partition, or its topic if a record never got a partition.
    fn place(&self, id: TopicIdPartition) -> String {
        if id.partition < 0 {
            self.names.of_topic(id).unwrap_or("a topic").to_owned()
        } else {
            self.names.of_partition(id)
        }
    }

    fn line(&self, fault: &Happened) -> Option<u32> {
        Some(self.plan.faults[fault.fault].line).filter(|line| *line > 0)
    }

    fn time(&self, seconds: f64) -> Time {
        Time(self.zero.0.saturating_add_signed((seconds * 1e9).round() as i64))
    }

    fn spelled(&self, text: &str) -> String {
        let groups = self.members.iter().map(|(group, _)| group.as_str());
        spell_brokers(text, &Vec::from_iter(self.plan.topics.iter().map(|topic| topic.name.as_str()).chain(groups)))
    }
}

fn just_before(at: Time) -> Time {
    Time(at.0.saturating_sub(1))
}
