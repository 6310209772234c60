//! The checks of brokers that report nothing themselves.
//!
//! No property is defined here. Each file turns what can be seen from outside into the input of the checks that simulated runs
//! use, and lists the properties that this input decides. A property counts as checked once its input exists.
//!
//! | input | file |
//! |---|---|
//! | polled metadata, offsets and quorum | `polls.rs` |
//! | requests and responses at the proxy | `frames.rs`; `programs.rs` for excuses; `traffic.rs` for notes |
//! | polls, fetches and processes over time | `bounds.rs` |
//! | the final metadata logs | `metadata_log.rs` |
//! | the final logs of partitions, and the clients' reports | `logs.rs`, `group_offsets.rs` |
//! | the final responses of brokers, with their files | `../../examination/running.rs` |

mod bounds;
mod frames;
mod group_offsets;
mod logs;
mod metadata_log;
mod polls;
mod programs;
#[cfg(test)]
pub(crate) mod tests;
mod traffic;

use std::time::Duration;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_explain::evidence::Proxied;
use tribunal_language::Plan;
use tribunal_model::{Case, Invariants, ModelConfig, Names, Property, RunEvent, Sampled, Violation};

pub use self::bounds::ProcessState;

const PRODUCER_EXPIRATION: &str = "producer.id.expiration.ms";

/// A kind of input: what one case is called, and the properties that it decides.
pub(crate) struct Input(pub(crate) &'static str, pub(crate) &'static [Property]);

/// What the checks have found.
#[derive(Default)]
pub(crate) struct Results {
    /// The violations that the run has not taken yet.
    pub(crate) violations: Vec<Violation>,
    /// The same for the lost records of a program, each with the leader epoch in which they were written.
    pub(crate) losses: Vec<(i32, Violation)>,
    /// The checked properties, each with its number of cases and what those are.
    pub(crate) checked: SortedMap<Property, (u64, &'static str)>,
    /// The offsets that a leader has appended again after their producer expired.
    pub(crate) taken_again: Vec<(TopicIdPartition, i64)>,
    /// The times and partitions of the successful responses to DeleteRecords that the run has not taken yet.
    pub(crate) deletions: Vec<(Time, TopicIdPartition)>,
    /// The unclean elections in the metadata log that the run has not taken yet, with their leader epochs.
    pub(crate) elections: Vec<(TopicIdPartition, i32, tribunal_model::UncleanElection)>,
    /// The events that excuses need, and the excused cases that the run has not taken yet.
    pub(crate) events: Invariants,
    /// Notes for the verdict that the run has not taken yet.
    pub(crate) notes: Vec<String>,
    reported: SortedSet<(Property, Option<TopicIdPartition>)>,
}

impl Results {
    pub(crate) fn count(&mut self, Input(case, properties): &Input, cases: u64) {
        properties.iter().for_each(|property| self.checked.entry(*property).or_insert((0, case)).0 += cases);
    }

    /// Counts one case, and reports its violation if the input decides that property.
    fn note(&mut self, input: &Input, verdict: Result<(), Box<Violation>>) {
        self.count(input, 1);
        if let Some(violation) = verdict.err().filter(|violation| input.1.contains(&violation.property)) {
            self.report(*violation);
        }
    }

    /// Reports a property once per partition. The steps of a cause would have the times of samples, so they are dropped.
    pub(crate) fn report(&mut self, violation: Violation) {
        let excuses = |case| self.events.truth().excuses(violation.property, case);
        let record = violation.subjects.first().and_then(|subject| subject.records);
        let case = match record.filter(|(id, ..)| violation.partition == Some(*id)) {
            Some((id, offset, _)) if violation.property != Property::TransactionEpochs => {
                Case::PolledRecord(id, offset)
            }
            _ => Case::Polled(violation.partition),
        };
        if excuses(case) || violation.property == Property::TransactionAtomicity && excuses(Case::Polled(None)) {
            return;
        }
        self.report_unexcused(violation);
    }

    fn report_unexcused(&mut self, violation: Violation) {
        if self.reported.insert((violation.property, violation.partition)) {
            self.violations.push(Violation { cause: Vec::new(), ..violation });
        }
    }
}

/// The checks of one cluster. The cluster passes in what it sees, and the run takes the results.
pub struct ExternalChecks {
    pub(crate) plan: Plan,
    pub(crate) results: Results,
    names: Names,
    /// The run's time at its last look.
    now: Time,
    sampled: Sampled,
    voters: Vec<i32>,
    polls: polls::Polls,
    frames: frames::Frames,
    traffic: traffic::Traffic,
    /// What the proxy has seen of Produce since the run last asked, each with its time by the cluster's clock.
    pub(crate) produces: Vec<(Duration, Proxied)>,
    /// The requests that must succeed before a Produce, as the proxies have seen them: each with its client and whether this is its response.
    pub(crate) prerequisites: Vec<(Duration, (NodeId, tribunal_protocol::ApiKey), bool)>,
    /// The generations of classic groups that the proxies have seen and the findings have not taken yet, each with its coordinator.
    pub(crate) generations: Vec<(NodeId, tribunal_common::Obs)>,
    bounds: bounds::Bounds,
    clients: logs::ClientReports,
    /// The log end offsets of replicas whose final files have no batch.
    emptied_logs: SortedMap<TopicIdPartition, Vec<(NodeId, i64)>>,
    producer_expiration: Span,
    /// `None` if the requests of programs are not seen.
    programs: Option<programs::ProgramRequests>,
    /// The leader epochs that have begun with an unclean election.
    unclean_epochs: SortedMap<TopicIdPartition, SortedSet<i32>>,
}

impl ExternalChecks {
    /// The checks of a plan's cluster. `settings` are those beyond the plan's, as `NAME=VALUE`.
    pub fn new(plan: &Plan, settings: &[String]) -> ExternalChecks {
        let altered = plan.faults.iter().flat_map(|fault| fault.action.broker_settings());
        let given = settings.iter().filter_map(|setting| setting.split_once('='));
        let times =
            given.chain(altered.map(|(name, value)| (name.as_str(), value.as_str()))).filter_map(|(name, millis)| {
                let millis: u32 = millis.trim().parse().ok()?;
                name.trim().ends_with(".ms").then(|| (name.trim(), Span::from_millis(millis.into())))
            });
        let times: SortedMap<&str, Span> = times.collect();
        let planned = crate::build::broker_settings(plan).producer_id_expiration;
        let mut results = Results::default();
        // The command line can give these as well as a program can.
        for setting in settings.iter().map(|setting| setting.trim_start()) {
            if ["log.retention.", "log.cleanup.", "message.max."].iter().any(|area| setting.starts_with(area)) {
                results.events.note(Time(0), RunEvent::ProgramRuns);
            } else if ["auto.leader.", "broker.rack", "leader.imbalance."].iter().any(|area| setting.starts_with(area))
            {
                results.events.note(Time(0), RunEvent::ProgramAdministers);
            }
        }
        ExternalChecks {
            plan: plan.clone(),
            results,
            names: Names::default(),
            now: Time(0),
            sampled: Sampled::default(),
            voters: plan.cluster.first_voters().map(|id| id as i32).collect(),
            polls: Default::default(),
            frames: Default::default(),
            traffic: Default::default(),
            produces: Vec::new(),
            prerequisites: Vec::new(),
            generations: Vec::new(),
            bounds: bounds::Bounds::new(plan, &times),
            clients: Default::default(),
            emptied_logs: SortedMap::new(),
            programs: None,
            unclean_epochs: SortedMap::new(),
            producer_expiration: times.get(PRODUCER_EXPIRATION).copied().unwrap_or(planned),
        }
    }

    /// Counts cases of a property that the cluster has checked itself.
    pub fn count(&mut self, property: Property, cases: u64, what: &'static str) {
        let known = self.results.checked.entry(property).or_insert((0, what));
        *known = (known.0 + cases, if known.0 == 0 || known.1 == what { what } else { "case" });
    }

    /// A fault has removed records from a broker's disk.
    pub fn see_disk_loss(&mut self) {
        if !self.plan.faults.iter().all(|fault| self.plan.cluster.protects_from(fault)) {
            self.note(RunEvent::PossibleLoss(None));
        }
    }

    pub(crate) fn note(&mut self, event: RunEvent) {
        self.results.events.note(self.now, event);
    }

    /// These offsets were acknowledged to a user's program, and the leader's final log lacks their records.
    /// They were written in this leader epoch, or in an unknown one if it is negative.
    pub fn see_lost(&mut self, id: TopicIdPartition, epoch: i32, offsets: Vec<i64>) {
        let Some(first) = offsets.first() else { return };
        let detail = format!(
            "{} offset {first} was acknowledged, and is not in the log at the end",
            self.names.of_partition(id)
        );
        let subjects = offsets.iter().map(|&offset| tribunal_model::Subject::between(id, offset, offset)).collect();
        let lost = Violation::new(Property::LostWrite, Some(id), self.now, detail);
        self.results.losses.push((epoch, Violation { subjects, ..lost }));
    }

    /// The newest leader of the quorum has listed its voters.
    pub fn see_voters(&mut self, voters: &SortedSet<NodeId>) {
        self.polls.replicated.retain(|node, _| voters.contains(node));
        self.voters = voters.iter().map(|node| node.0 as i32).collect();
    }

    pub(crate) fn voters(&self) -> Vec<i32> {
        self.voters.clone()
    }

    /// A controller that was removed may still lead, or ask for votes.
    fn is_controller(&self, id: i32) -> bool {
        self.plan.cluster.voter_number(id as u32).is_some()
    }

    /// The invariants of an empty cluster, into which files are replayed.
    fn invariants(&self) -> Invariants {
        Invariants::new(ModelConfig { voters: self.voters(), acks_all: Vec::new(), names: self.names.clone() })
    }

    pub(crate) fn report(&mut self, property: Property, partition: Option<TopicIdPartition>, node: NodeId, what: &str) {
        let place = partition.map_or_else(String::new, |id| format!("{}: ", self.names.of_partition(id)));
        let (at, detail) = (self.now, format!("{place}{} {what}", self.names.of_node(node)));
        let (cause, subjects) = Default::default();
        self.results.report(Violation { property, partition, at, node: Some(node), detail, cause, subjects });
    }
}
