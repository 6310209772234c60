//! The steps of a counterexample in the whole cluster, with the offsets that a run of its scenario has had.

use std::path::Path;

use tribunal_common::ObsKind;
use tribunal_contract::SortedMap;
use tribunal_drill::search::{Action, Fault, Layout, Trial};
use tribunal_explain::Harm;
use tribunal_language::{Plan, Scenario};
use tribunal_reports::steps::{StepRecord, Steps};
use tribunal_reports::{ObservationRecord, RunFolder};
use tribunal_world::KernelWorld;
use tribunal_world::run::{How, RunError, run_caught};

/// The observations of a scenario's first seed in the simulator. `scratch` is a folder that holds them meanwhile.
pub(super) fn observe(scenario: &Scenario, scratch: &Path) -> Result<Vec<ObservationRecord>, RunError> {
    let folder = RunFolder::claim(scratch)?;
    let plan = Plan::generate(scenario, scenario.seeds.start);
    let ran = run_caught(&KernelWorld, &plan, &How { folder: Some(&folder), ..How::default() });
    let observations = folder.read_observations();
    folder.discard();
    ran?;
    Ok(observations?)
}

/// A trial with what happened in its run.
pub(super) struct Course<'c> {
    pub(super) layout: &'c Layout,
    pub(super) trial: &'c Trial,
    pub(super) topic: &'c str,
    pub(super) observations: &'c [ObservationRecord],
}

/// The offsets that the observations have shown so far.
#[derive(Default)]
struct Offsets {
    /// The log end offset of each replica of the trial's partition, by its broker.
    log_ends: SortedMap<u32, i64>,
    /// The broker that has last become the partition's leader.
    leader: Option<u32>,
    /// What each group's member knows, by its name.
    members: SortedMap<String, MemberOffsets>,
}

#[derive(Default)]
struct MemberOffsets {
    /// Its last commit that was acknowledged.
    committed: Option<i64>,
    /// The commit that it had when it last got its partition, and the offset from which it then read. `None` before its first commit.
    resumed: Option<(i64, i64)>,
}

impl Course<'_> {
    /// A step for the healthy cluster, for each fault and for their end. `shown` has the harm with its figure, if the run has shown it.
    pub(super) fn steps(&self, harm: Harm, shown: Option<&str>) -> Steps {
        let faults = &self.trial.faults;
        let mut titles = vec!["the healthy cluster takes records and commits".to_owned()];
        titles.extend(faults.iter().map(|fault| fault.text(self.layout, self.trial.leader())));
        titles.push("all faults end".to_owned());
        let ends_s = self.trial.schedule().into_iter().map(|second| second as f64).chain([f64::INFINITY]);

        let members = self.members();
        let mut offsets = Offsets::default();
        let mut observations = self.observations.iter().peekable();
        let mut steps = Vec::new();
        for (index, (title, end_s)) in titles.into_iter().zip(ends_s).enumerate() {
            let mut effects = Vec::new();
            while let Some(observation) = observations.next_if(|next| next.time_s < end_s) {
                effects.extend(self.follow(observation, &mut offsets));
            }
            let is_fault = (1..=faults.len()).contains(&index);
            let active = if is_fault { &faults[..index] } else { &[] };
            let mut states = Vec::from_iter(self.nodes().map(|id| self.node_state(id, active, &offsets)));
            states.extend(
                members.iter().map(|name| offsets.members.get(*name).map(MemberOffsets::text).unwrap_or_default()),
            );
            let mut step = StepRecord::new(title, is_fault, states);
            // The first election is no news.
            if index > 0 {
                step.effects = effects;
            }
            steps.push(step);
        }
        // A stop lasts as long as the faults do, whereas any other harm shows after them.
        let harmed = if harm.is_stop() { faults.len() } else { faults.len() + 1 };
        steps[harmed].harm = shown.map(|figure| format!("the harm: {figure}"));
        let names = self.nodes().map(|id| self.layout.name_of(id)).chain(members.into_iter().map(str::to_owned));
        Steps::new(names.collect(), steps)
    }

    /// The replicas and the voters.
    fn nodes(&self) -> impl Iterator<Item = u32> {
        self.layout.nodes().filter(|id| self.trial.replicas.contains(id) || self.layout.votes(*id))
    }

    /// The names of the members that have committed an offset.
    fn members(&self) -> Vec<&str> {
        let commits = self.observations.iter().filter(|one| one.observation == ObsKind::CommitAnswered.name());
        let mut names = Vec::from_iter(commits.map(|commit| commit.name.as_str()));
        names.sort_unstable();
        names.dedup();
        names
    }

    /// The name of the partition that the trial asks about.
    fn partition(&self) -> String {
        format!("{}/0", self.trial.probe.internal_topic().unwrap_or(self.topic))
    }

    /// Applies an observation to the offsets. Returns its sentence if it is worth one.
    fn follow(&self, observation: &ObservationRecord, offsets: &mut Offsets) -> Option<String> {
        let kind = ObsKind::from_name(&observation.observation)?;
        let offset = observation.offset?;
        let does = match kind {
            ObsKind::CommitAnswered | ObsKind::CommitFetched | ObsKind::ConsumerAssigned | ObsKind::OffsetReset => {
                let member = offsets.members.entry(observation.name.clone()).or_default();
                format!("{} {}", observation.name, member.follow(kind, offset)?)
            }
            _ if observation.partition == Some(self.partition()) => {
                let does = offsets.follow_replica(kind, observation.node, offset, &self.partition())?;
                format!("{} {does}", self.layout.name_of(observation.node))
            }
            _ => return None,
        };
        Some(format!("at {:.1} s, {does}", observation.time_s))
    }

    /// The roles of a node, what the `active` faults have done to it, and its log end offset.
    fn node_state(&self, id: u32, active: &[Fault], offsets: &Offsets) -> String {
        let last_fault = active.iter().rfind(|fault| fault.target.nodes(self.layout).contains(&id));
        let state = match last_fault.map(|fault| fault.action) {
            None if self.layout.is_down(id) => "down already",
            None | Some(Action::FailedCommit) => "up",
            Some(Action::Crash) => "down",
            Some(Action::PowerLoss) => "down, without what it had not synced",
            Some(Action::Isolation) => "isolated",
            Some(Action::ReplicationCut) => "reaches only controllers and clients",
        };
        let mut parts = Vec::new();
        if self.trial.replicas.contains(&id) {
            parts.push(if offsets.leader == Some(id) { "last elected leader" } else { "replica" }.to_owned());
        }
        if self.layout.votes(id) {
            parts.push("voter".to_owned());
        }
        parts.push(state.to_owned());
        parts.extend(offsets.log_ends.get(&id).map(|end| format!("{} ends at offset {end}", self.partition())));
        parts.join(" · ")
    }
}

impl Offsets {
    /// Applies an observation of a replica. Returns what its broker does, if that is an election or a truncation.
    fn follow_replica(&mut self, kind: ObsKind, broker: u32, offset: i64, partition: &str) -> Option<String> {
        let changes_log_end = [ObsKind::Appended, ObsKind::LeaderElected, ObsKind::LogOpened, ObsKind::LogTruncated];
        if !changes_log_end.contains(&kind) {
            return None;
        }
        let earlier_end = self.log_ends.insert(broker, offset).unwrap_or(0);
        match kind {
            ObsKind::LeaderElected => {
                self.leader = Some(broker);
                let log = if offset == 0 { "an empty log".to_owned() } else { format!("log end offset {offset}") };
                Some(format!("becomes leader of {partition} with {log}"))
            }
            ObsKind::LogTruncated => Some(format!("truncates {partition} from offset {earlier_end} to {offset}")),
            _ => None,
        }
    }
}

impl MemberOffsets {
    /// Applies an observation of the member. Returns what it does, if that takes it away from its last commit.
    fn follow(&mut self, kind: ObsKind, offset: i64) -> Option<String> {
        if kind == ObsKind::CommitAnswered {
            self.committed = Some(offset);
            return None;
        }
        let committed = self.committed?;
        if kind != ObsKind::CommitFetched {
            self.resumed = Some((committed, offset));
        }
        if offset == committed {
            return None;
        }
        Some(match kind {
            ObsKind::CommitFetched if offset < 0 => {
                format!("is told that nothing is committed, after its commit of offset {committed}")
            }
            ObsKind::CommitFetched => {
                format!("is told that offset {offset} is committed, after its commit of offset {committed}")
            }
            _ if offset > committed => {
                format!("reads from offset {offset}, past offsets {committed} to {}", offset - 1)
            }
            _ => format!("reads from offset {offset}, and so gets offsets {offset} to {} again", committed - 1),
        })
    }

    fn text(&self) -> String {
        match (self.resumed, self.committed) {
            (Some((committed, from)), _) if from != committed => {
                format!("had committed offset {committed} · resumed at offset {from}")
            }
            (_, Some(committed)) => format!("has committed offset {committed}"),
            (_, None) => "has committed nothing".to_owned(),
        }
    }
}
