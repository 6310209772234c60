//! The scenario of one sequence of faults against one partition.

use std::sync::Arc;

use tribunal_contract::Span;
use tribunal_explain::Harm;
use tribunal_language::{
    Acks, Assignment, Commit, Crash, Cut, Diagnostics, DiskLoss, Fault as PlanFault, Features, Power, RequestFault,
    Scenario, Shutdown, Source, Target as Nodes,
};
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_world::run::{RunError, World};

use super::faults::{Action, Fault, Target};
use super::harm::shown_harm;
use super::layout::Layout;
use super::subject::{Durability, Reader, Starter, Writer};
use crate::measure::{Measured, measure};

/// The second of the first fault. Before it, groups form and commit.
const START_S: u64 = 8;
/// The seconds between two steps, in which the timeouts expire and a broker of Kafka starts.
const STEP_S: u64 = 12;
/// The seconds for which all faults last together. A failover takes half of that at most.
const HOLD_S: u64 = 28;
/// The seconds for which all faults last when a stop is confirmed: a client may have waited for several silent brokers in turn.
const LONG_HOLD_S: u64 = 120;
/// As Kafka's do, a session outlasts a broker's search for the successor of a silent controller.
const SESSIONS: &str = "session_timeout = \"6s\"\nheartbeat_interval = \"1500ms\"\n";
const RECORDS_PER_S: u64 = 2;
/// The topic of the group that is restarted, beside one that reads on.
const SECOND_TOPIC: &str = "read-after-a-restart";
/// The settings of a partition that a trial needs but does not ask about.
pub(super) const SAFE: Durability = Durability { min_insync: 1, unclean_elections: false, flushes: true };

/// Whose partition a trial asks about, and the clients that show what the faults do to it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Probe {
    /// A topic of the user, with one of its producers and its groups.
    Records(Writer, Vec<Reader>),
    /// `__consumer_offsets`, with groups that show a lost commit and a missing coordinator.
    Commits,
    /// `__consumer_offsets`, with a group of the user that reads on.
    Group(Reader),
    /// `__consumer_offsets`, with a group of the user that is shut down at the last fault and starts again after all faults.
    RestartedGroup(Reader),
    /// `__transaction_state`, with a transactional producer.
    Transactions,
    /// No partition, but a client that starts while the brokers of its bootstrap list are away. Those stand for the replicas.
    Start(Starter),
}

/// One sequence of faults against one partition.
#[derive(Clone, Debug)]
pub struct Trial {
    /// Whose partition it is.
    pub probe: Probe,
    /// The partition's settings.
    pub durability: Durability,
    /// Its in-sync replicas, the leader first.
    pub replicas: Vec<u32>,
    /// The faults, in their order.
    pub faults: Vec<Fault>,
    /// Whether the first target to fail also returns first. Otherwise the last one does.
    pub returns_in_order: bool,
    /// Whether the faults come before the client's start.
    pub is_early: bool,
    /// The seed of its run.
    pub seed: u64,
}

impl Probe {
    /// The harms that its trials can show.
    pub(super) fn harms(&self) -> &'static [Harm] {
        use Harm::*;
        match self {
            Probe::Records(..) => &[Lost, Duplicated, Reordered, OffsetChanged, WritesStop, Skipped, ConsumersStop],
            Probe::Commits => &[CommitLost, ConsumersStop],
            Probe::Group(_) | Probe::RestartedGroup(_) => &[Skipped],
            Probe::Transactions => &[Lost, Duplicated, ConsumersStop, TransactionsStop],
            Probe::Start(Starter::Producer) => &[WritesStop],
            Probe::Start(Starter::Consumer) => &[ConsumersStop],
        }
    }

    /// The internal topic that it asks about.
    pub fn internal_topic(&self) -> Option<&'static str> {
        match self {
            Probe::Records(..) | Probe::Start(_) => None,
            Probe::Commits | Probe::Group(_) | Probe::RestartedGroup(_) => Some(Assignment::OFFSETS),
            Probe::Transactions => Some(Assignment::TRANSACTIONS),
        }
    }
}

impl Trial {
    /// Whether a stop in it is one that every cluster has: clients stay with a broker that they reach and the others do not.
    pub(super) fn stops_by_design(&self) -> bool {
        self.faults.iter().any(|fault| !fault.action.stops_target())
    }

    /// The broker that leads the partition before the first fault. `None` if the trial asks about no partition.
    pub fn leader(&self) -> Option<u32> {
        if let Probe::Start(_) = self.probe { None } else { Some(self.replicas[0]) }
    }

    /// The client that starts only after the faults, if one does.
    fn late_starter(&self) -> Option<Starter> {
        match self.probe {
            Probe::Start(starter) => Some(starter),
            _ => self.is_early.then_some(Starter::Producer),
        }
    }

    /// The steps in words.
    pub fn steps(&self, layout: &Layout) -> Vec<String> {
        let mut steps = Vec::from_iter(self.faults.iter().map(|fault| fault.text(layout, self.leader())));
        match self.late_starter() {
            Some(Starter::Producer) => steps.push("a producer starts".to_owned()),
            Some(Starter::Consumer) => steps.push("a consumer starts".to_owned()),
            None => {}
        }
        let needs_seed =
            self.seed > 0 && layout.short_sessions.is_some() && self.faults.len() == 1 && self.replicas.len() > 1;
        steps.extend(needs_seed.then(|| "other brokers' sessions end before they find the new controller".to_owned()));
        steps.extend(self.returns_in_order.then(|| "they return in that order".to_owned()));
        steps.extend(matches!(self.probe, Probe::RestartedGroup(_)).then(|| "the group restarts".to_owned()));
        steps
    }

    /// Whether its faults stop so many voters that no majority is left.
    pub fn stops_quorum(&self, layout: &Layout) -> bool {
        let stopping = self.faults.iter().filter(|fault| fault.action.stops_target());
        let stopped = Vec::from_iter(stopping.flat_map(|fault| fault.target.nodes(layout)));
        let is_away = |id: &u32| stopped.contains(id) || layout.is_down(*id);
        layout.nodes().filter(|id| layout.votes(*id)).filter(is_away).count() as u32 * 2 >= layout.voters()
    }

    /// The file of a counterexample, which `tribunal run` fails with this harm.
    pub fn text(&self, layout: &Layout, topic: &str, harm: Harm, seed: u64) -> String {
        Writing { trial: &Trial { seed, ..self.clone() }, layout, topic, harm: Some(harm), hold: HOLD_S }.text()
    }

    /// The harm with its figure, if a run of [`Trial::text`] shows it.
    pub fn shown(&self, harm: Harm, topic: &str, measured: &Measured) -> Option<String> {
        self.shown_with(HOLD_S, harm, topic, measured)
    }

    fn shown_with(&self, hold: u64, harm: Harm, topic: &str, measured: &Measured) -> Option<String> {
        let last = self.last_fault();
        shown_harm(harm, measured, topic, [last + hold / 2, last + hold])
    }

    /// The second at which each fault begins in a run of [`Trial::text`], and then the one at which the first target returns.
    pub fn schedule(&self) -> Vec<u64> {
        let beginnings = (0..self.faults.len()).map(beginning_of_fault);
        beginnings.chain([self.last_fault() + HOLD_S]).collect()
    }

    fn last_fault(&self) -> u64 {
        beginning_of_fault(self.faults.len().saturating_sub(1))
    }

    /// Runs it in the simulator, and returns its harms. With `is_long` its faults last long enough to confirm a stop.
    pub(super) fn harms(&self, layout: &Layout, is_long: bool) -> Result<Vec<Harm>, RunError> {
        let ((trial, layout), hold) = (&self.without_idle_brokers(layout), if is_long { LONG_HOLD_S } else { HOLD_S });
        let writing = Writing { trial, layout, topic: "topic", harm: None, hold };
        let scenario = writing.scenario().map_err(RunError::new)?;
        let simulator: &dyn World = &tribunal_world::KernelWorld;
        let measured = measure(&Arc::new(scenario), self.seed, simulator, "".as_ref())?;
        let has_lost = |topic| measured.topics.get(topic).is_some_and(|own| own.lost_offsets > 0);
        let shows = |harm: &Harm| match harm {
            // Clients see the same after a commit or a write that was never committed, so the logs must confirm these two.
            Harm::CommitLost if !has_lost(Assignment::OFFSETS) => false,
            Harm::OffsetChanged if !has_lost("topic") => false,
            _ if harm.is_stop() && self.stops_by_design() && self.faults.len() > 1 => false,
            _ => self.shown_with(hold, *harm, "topic", &measured).is_some(),
        };
        Ok(self.probe.harms().iter().copied().filter(shows).collect())
    }

    /// The replicas of a partition that the trial needs but does not ask about: those of the asked one, and a broker without a fault.
    /// If a fault wipes a disk, a synced record is not safe there either, so only that broker is left.
    fn safe_replicas(&self, layout: &Layout) -> Vec<u32> {
        let hit = Vec::from_iter(self.faults.iter().flat_map(|fault| fault.target.nodes(layout)));
        let Some(spare) = (1..=layout.brokers).find(|id| !hit.contains(id) && !layout.is_down(*id)) else {
            return self.replicas.clone();
        };
        if hit.iter().any(|id| layout.ephemeral.contains(id)) {
            return vec![spare];
        }
        let mut replicas = self.replicas.clone();
        if !replicas.contains(&spare) {
            replicas.push(spare);
        }
        replicas
    }

    /// A broker with neither a replica nor a vote only makes a run slower. It stays where the result depends on the seed.
    fn without_idle_brokers(&self, layout: &Layout) -> (Trial, Layout) {
        let replicas = [self.replicas.clone(), self.safe_replicas(layout)].concat();
        let is_kept = |id: &u32| layout.short_sessions.is_some() || layout.votes(*id) || replicas.contains(id);
        let (kept, mut trial) = (Vec::from_iter(layout.nodes().filter(is_kept)), self.clone());
        let targets = trial.faults.iter_mut().filter_map(|fault| match &mut fault.target {
            Target::Node(id) => Some(id),
            Target::Zone(_) => None,
        });
        trial.replicas.iter_mut().chain(targets).for_each(|id| *id = kept.partition_point(|other| other <= id) as u32);
        (trial, layout.with_only(&kept))
    }
}

/// The second at which the fault with this index begins.
fn beginning_of_fault(nth: usize) -> u64 {
    START_S + STEP_S * nth as u64
}

/// A trial on its way into a file.
struct Writing<'w> {
    trial: &'w Trial,
    layout: &'w Layout,
    topic: &'w str,
    /// The harm that the file is to show; `None` for all of its probe.
    harm: Option<Harm>,
    hold: u64,
}

/// The partition between two sides, unless one of them has no node.
fn cut(one_side: Vec<Nodes>, other_side: Vec<Nodes>) -> Vec<tribunal_language::Action> {
    if one_side.is_empty() || other_side.is_empty() {
        Vec::new()
    } else {
        vec![Cut::between(one_side, other_side).into()]
    }
}

impl Writing<'_> {
    /// The trial as a scenario that can be run.
    fn scenario(&self) -> Result<Scenario, Diagnostics> {
        let mut scenario = Scenario::parse(Source::new("a trial", self.setup() + &self.expectation()))?;
        scenario
            .faults
            .extend(self.faults().into_iter().map(|(fault, _)| tribunal_language::ScenarioFault::Once(fault)));
        Ok(scenario)
    }

    /// The trial as a file.
    fn text(&self) -> String {
        let mut text = self.legend() + &self.setup();
        for (fault, comment) in self.faults() {
            text += "\n";
            text.extend(comment.map(|comment| format!("# {comment}\n")));
            text += &format!("[[fault]]\n{}", fault.brief_text());
        }
        text + &self.expectation()
    }

    /// The comment that says how the file differs from the user's cluster.
    fn legend(&self) -> String {
        let mut text = "# Only one partition has your settings. The others are synced and need one replica, so that they add no harm.\n".to_owned();
        let brokers = Vec::from_iter(1..=self.layout.brokers);
        if brokers.iter().any(|id| self.layout.user_id(*id) != *id) {
            text += &format!("# Brokers 1 to {} are your {}.\n", brokers.len(), self.layout.name_of_brokers(&brokers));
        }
        text
    }

    /// The part of the file that precedes its faults.
    fn setup(&self) -> String {
        let (name, about) = self.harm.map_or(("trial", "a trial"), |harm| (harm.name(), harm.once()));
        let head = format!(
            "name = \"{name}\"\nabout = \"A counterexample for the whole cluster: {about}.\"\nseeds = \"{}..{}\"\nduration = \"{}s\"\n",
            self.trial.seed,
            self.trial.seed + 1,
            self.all_returned() + STEP_S + STEP_S / 2
        );
        [head, self.cluster(), self.load()].concat()
    }

    /// The second at which the last target returns.
    fn all_returned(&self) -> u64 {
        self.trial.last_fault() * 2 - START_S + self.hold
    }

    /// The second at which a client starts that waits for the faults.
    fn late_start(&self) -> u64 {
        self.trial.last_fault() + 2
    }

    /// The second of the producer's first record.
    fn producer_start(&self) -> u64 {
        if self.trial.late_starter() == Some(Starter::Producer) { self.late_start() } else { START_S / 2 }
    }

    /// The key `bootstrap` for this kind of client, if the trial asks about its start.
    fn bootstrap_key(&self, starter: Starter) -> String {
        if self.trial.probe == Probe::Start(starter) {
            format!("bootstrap = {:?}\n", self.trial.replicas)
        } else {
            String::new()
        }
    }

    /// Whether each voter gets a node of its own, so that a network partition can leave the controllers' listener alone.
    fn splits_voters(&self) -> bool {
        self.layout.combined > 0 && self.trial.faults.iter().any(|fault| fault.action == Action::ReplicationCut)
    }

    /// The replicas and settings of a partition of this internal topic, or else of the user's.
    fn partition(&self, internal_topic: Option<&str>) -> (Vec<u32>, Durability) {
        let Trial { probe, durability, replicas, .. } = self.trial;
        let is_asked = probe.internal_topic() == internal_topic && !matches!(probe, Probe::Start(_));
        match is_asked {
            true => (
                replicas.clone(),
                Durability { min_insync: durability.min_insync.min(replicas.len() as u32), ..*durability },
            ),
            false => (self.trial.safe_replicas(self.layout), SAFE),
        }
    }

    fn has_transactions(&self) -> bool {
        matches!(&self.trial.probe, Probe::Transactions | Probe::Records(Writer { is_transactional: true, .. }, _))
    }

    fn cluster(&self) -> String {
        let layout = self.layout;
        let combined = if self.splits_voters() { 0 } else { layout.combined };
        let mut text = format!("\n[cluster]\nbrokers = {}\ncontrollers = {combined}\n", layout.brokers);
        text.extend(
            (layout.voters() > combined).then(|| format!("dedicated_controllers = {}\n", layout.voters() - combined)),
        );
        let dedicated = Vec::from_iter(layout.nodes().filter(|id| layout.votes(*id)).skip(combined as usize));
        for (key, nodes) in [("racks", Vec::from_iter(1..=layout.brokers)), ("controller_racks", dedicated)] {
            let zones = Vec::from_iter(nodes.iter().map(|id| layout.zone_of(*id).unwrap_or("unknown-zone")));
            text.extend((!layout.zone_names().is_empty() && !zones.is_empty()).then(|| format!("{key} = {zones:?}\n")));
        }
        text.extend(
            (!layout.eligible_leaders).then(|| format!("features = {{ \"{}\" = 0 }}\n", Features::ELIGIBLE_LEADERS)),
        );
        match layout.short_sessions {
            Some(timeouts) => text.extend(timeouts.map(|(key, span)| format!("{key} = \"{}ms\"\n", span.as_millis()))),
            None => text += SESSIONS,
        }
        if !layout.strict_min_insync {
            text += "strict_min_insync = false\n";
        }
        text.extend(layout.truncates_by_lookup.then_some("truncation = \"lookup\"\n"));
        let [(offsets, of_offsets), (states, of_states)] =
            [Assignment::OFFSETS, Assignment::TRANSACTIONS].map(|topic| self.partition(Some(topic)));
        let flush = flush(if self.trial.probe.internal_topic().is_some() { self.trial.durability } else { SAFE });
        // The steps of a trial are timed for the short timeouts.
        text += "defaults = \"short\"\nbehaviour = \"safe\"\n";
        text += &format!("fault_atlas = false\nflush = \"{flush}\"\noffsets_min_insync = {}\n", of_offsets.min_insync);
        let mut settings = format!(
            "\"offsets.topic.replication.factor\" = {}\n\"unclean.leader.election.enable\" = {}\n",
            offsets.len(),
            of_offsets.unclean_elections
        );
        let mut lists = format!("{} = [{offsets:?}]\n", Assignment::OFFSETS);
        if self.has_transactions() {
            let Layout { transaction_version: version, verifies_transactions: verifies, .. } = layout;
            text += &format!("transaction_version = {version}\nverify_transactions = {verifies}\n");
            settings += &format!(
                "\"transaction.state.log.replication.factor\" = {}\n\"transaction.state.log.min.isr\" = {}\n",
                states.len(),
                of_states.min_insync
            );
            lists += &format!("{} = [{states:?}]\n", Assignment::TRANSACTIONS);
        }
        lists.extend(self.topics().iter().map(|(topic, _)| format!("{topic:?} = [{:?}]\n", self.partition(None).0)));
        format!("{text}\n[cluster.settings]\n{settings}\n[cluster.assignment]\n{lists}")
    }

    /// Each topic, with its groups.
    fn topics(&self) -> Vec<(&str, Vec<Reader>)> {
        let readers = match &self.trial.probe {
            Probe::Records(_, readers) => readers.clone(),
            Probe::Commits => vec![Reader::AT_MOST_ONCE],
            Probe::Group(reader) | Probe::RestartedGroup(reader) => vec![*reader],
            Probe::Transactions | Probe::Start(_) => vec![Reader::COMMITTED],
        };
        let has_both = self.trial.probe == Probe::Commits && self.harm.is_none();
        let second = has_both.then(|| (SECOND_TOPIC, readers.clone()));
        [(self.topic, readers)].into_iter().chain(second).collect()
    }

    fn load(&self) -> String {
        let writer = match &self.trial.probe {
            Probe::Records(writer, _) => *writer,
            Probe::Transactions => Writer::TRANSACTIONAL,
            _ => Writer::USUAL,
        };
        let Writer { idempotent, max_in_flight, retries, .. } = writer;
        let acks = if writer.acks == Acks::All { "\"all\"" } else { writer.acks_value() };
        // With Kafka's five minutes, clients stay with an isolated leader. One trial shows that, and in the others it would hide harm.
        let stays = matches!(self.trial.faults[..], [Fault { action: Action::Isolation, .. }]);
        let age = format!("metadata_max_age = \"{}\"\n", if stays { "300s" } else { "2s" });
        let start = self.producer_start();
        let (durability, mut text, mut groups) = (self.partition(None).1, String::new(), 0);
        for (topic, readers) in self.topics() {
            text += &format!(
                "\n[[topic]]\nname = \"{topic}\"\nmin_insync = {}\nunclean_election = {}\nflush = \"{}\"\n\n\
                 [[workload]]\nkind = \"producer\"\ntopic = \"{topic}\"\nstart = \"{start}s\"\nrate = \"{RECORDS_PER_S}/s\"\nacks = {acks}\n\
                 idempotent = {idempotent}\nmax_in_flight = {max_in_flight}\nretries = {retries}\ndelivery_timeout = \"300s\"\n{age}",
                durability.min_insync,
                durability.unclean_elections,
                flush(durability),
            );
            text += &self.bootstrap_key(Starter::Producer);
            text.extend(writer.is_transactional.then_some("transactional_id = \"writer\"\ntransaction_records = 5\n"));
            for reader in readers {
                groups += 1;
                text += &format!(
                    "\n[[workload]]\nkind = \"group\"\ngroup = \"group-{groups}\"\ntopics = [\"{topic}\"]\nmembers = 1\n"
                );
                text += &(group_keys(reader) + &age + &self.bootstrap_key(Starter::Consumer));
            }
        }
        text
    }

    /// All faults of the trial, each with the comment that its file has for it.
    fn faults(&self) -> Vec<(PlanFault, Option<&'static str>)> {
        let mut all = self.damage();
        for (nth, fault) in self.trial.faults.iter().enumerate() {
            let (at, end) = self.period(nth);
            for action in self.actions(fault) {
                let at_its_time = PlanFault::new(action).at(Span::from_secs(at));
                let is_one_request = fault.action == Action::FailedCommit;
                all.push((
                    if is_one_request { at_its_time } else { at_its_time.lasting(Span::from_secs(end - at)) },
                    None,
                ));
            }
        }
        all.extend(self.late_start_fault());
        if let Some(group) = self.restarted_group() {
            let why = "A member asks for its committed offset only when it gets a partition.";
            let (at, end) = (self.trial.last_fault() - 1, self.all_returned() + STEP_S);
            all.push((
                PlanFault::in_seconds(at, Shutdown { broker: Nodes::Members(format!("group-{group}")) }, end - at),
                Some(why),
            ));
        }
        all
    }

    /// The crashes of the voters that are down in the user's cluster. They last as long as any other fault.
    fn damage(&self) -> Vec<(PlanFault, Option<&'static str>)> {
        let down = self.layout.nodes().filter(|id| self.layout.is_down(*id) && self.layout.votes(*id));
        let crash = |node| PlanFault::in_seconds(0, Crash::of(node), self.all_returned());
        down.flat_map(|id| self.names(id)).map(|node| (crash(node), Some("This node is down already."))).collect()
    }

    /// The fault that keeps a client from running until the other faults have begun, if the trial needs one.
    fn late_start_fault(&self) -> Option<(PlanFault, Option<&'static str>)> {
        let asks_for_metadata = "A client asks its bootstrap brokers for the others as soon as it runs.";
        let asks_for_id =
            "A transactional producer asks for its id as soon as it runs, and not only at its first record.";
        let (client, why) = match self.trial.probe {
            Probe::Start(Starter::Producer) => (Nodes::Producers(None), asks_for_metadata),
            Probe::Start(Starter::Consumer) => (Nodes::Members("group-1".to_owned()), asks_for_metadata),
            _ if self.trial.is_early && self.has_transactions() => (Nodes::Producers(None), asks_for_id),
            _ => return None,
        };
        Some((PlanFault::in_seconds(0, Crash::of(client), self.late_start()), Some(why)))
    }

    /// The seconds at which the trial's fault with this index begins and ends.
    fn period(&self, nth: usize) -> (u64, u64) {
        let faults = &self.trial.faults;
        // A target with two faults returns once.
        let last_of_target = faults.iter().rposition(|other| other.target == faults[nth].target).unwrap_or(nth);
        let earlier_returns =
            if self.trial.returns_in_order { last_of_target } else { faults.len() - 1 - last_of_target };
        // The link returns after the machine, so that the controller learns of the restart first.
        let delay = if last_of_target == nth { 0 } else { STEP_S / 2 };
        let first_return = self.trial.last_fault() + self.hold;
        (beginning_of_fault(nth), first_return + STEP_S * earlier_returns as u64 + delay)
    }

    /// The number of the group that is down during the faults, if the probe needs one.
    fn restarted_group(&self) -> Option<u32> {
        match self.trial.probe {
            Probe::Commits if self.harm.is_none() => Some(2),
            Probe::Commits if self.harm == Some(Harm::CommitLost) => Some(1),
            Probe::RestartedGroup(_) => Some(1),
            _ => None,
        }
    }

    /// What one fault of the search does in a scenario.
    fn actions(&self, fault: &Fault) -> Vec<tribunal_language::Action> {
        let hit = fault.target.nodes(self.layout);
        let others = Vec::from_iter(self.layout.nodes().filter(|id| !hit.contains(id)));
        let whole_nodes = |ids: &[u32]| Vec::from_iter(ids.iter().flat_map(|id| self.names(*id)));
        let only_brokers = |ids: &[u32]| {
            Vec::from_iter(ids.iter().copied().filter(|id| *id <= self.layout.brokers).map(Nodes::Broker))
        };
        match fault.action {
            Action::FailedCommit => {
                let (api, error) = (ApiKey::OffsetCommit.into(), Some(ErrorCode::UnknownMemberId));
                vec![RequestFault { api, error, applied: true, ..RequestFault::default() }.into()]
            }
            Action::Isolation => cut(whole_nodes(&hit), whole_nodes(&others)),
            Action::ReplicationCut => cut(only_brokers(&hit), only_brokers(&others)),
            Action::Crash => self.crashes(&fault.target, Power::Kept),
            Action::PowerLoss => self.crashes(&fault.target, Power::Lost),
        }
    }

    /// The crashes that stop a target. A node with ephemeral storage loses its disk with its power.
    fn crashes(&self, target: &Target, power: Power) -> Vec<tribunal_language::Action> {
        let nodes = target.nodes(self.layout);
        let loses_disk = |id: &u32| power == Power::Lost && self.layout.ephemeral.contains(id);
        if let Target::Zone(zone) = target
            && !nodes.iter().any(loses_disk)
        {
            return vec![Crash { power, ..Crash::of(Nodes::Rack(zone.clone())) }.into()];
        }
        let mut crashes = Vec::new();
        for id in &nodes {
            for (nth, process) in self.names(*id).into_iter().enumerate() {
                // The second name is the node's controller, if that is split off. It keeps its disk.
                let disk = if nth == 0 && loses_disk(id) { DiskLoss::Wiped } else { DiskLoss::Kept };
                crashes.push(Crash { power, disk, ..Crash::of(process) }.into());
            }
        }
        crashes
    }

    /// The targets that stand for a node in the file.
    fn names(&self, id: u32) -> Vec<Nodes> {
        let Layout { brokers, combined, .. } = *self.layout;
        match id {
            _ if id > brokers => vec![Nodes::Voter(combined + id - brokers)],
            _ if id <= combined && self.splits_voters() => vec![Nodes::Broker(id), Nodes::Voter(id)],
            _ => vec![Nodes::Broker(id)],
        }
    }

    /// A run allows these harms where the settings do, unless its file forbids them.
    fn expectation(&self) -> String {
        let none = |figure: &str| format!("at_most = [{{ records = \"{figure}\", count = 0 }}]");
        let line = match self.harm {
            Some(harm @ (Harm::Lost | Harm::Duplicated | Harm::Skipped)) => none(harm.name()),
            Some(Harm::CommitLost) => none("redelivered"),
            // The records that wait in a transaction are aborted, and so never delivered.
            Some(harm) if harm.is_stop() && self.has_transactions() => {
                format!("latency = {{ max = \"{}s\" }}", HOLD_S / 2)
            }
            Some(Harm::WritesStop) => format!("longest_outage = \"{}s\"", HOLD_S / 2),
            Some(Harm::ConsumersStop | Harm::TransactionsStop) => {
                format!("delivery_latency = {{ max = \"{}s\" }}", HOLD_S / 2)
            }
            Some(_) | None => return String::new(),
        };
        format!("\n[expect]\n{line}\n")
    }
}

fn flush(durability: Durability) -> &'static str {
    if durability.flushes { "every-write" } else { "never" }
}

fn group_keys(reader: Reader) -> String {
    let commit = match reader.commit {
        Commit::Auto => "auto",
        Commit::Before => "before",
        Commit::After | Commit::Transaction => "after",
    };
    let mut text = format!("commit = \"{commit}\"\n");
    text.extend((!reader.resets_to_earliest).then_some("from = \"latest\"\n"));
    text.extend(reader.has_consumer_protocol.then_some("protocol = \"consumer\"\n"));
    text.extend(reader.is_static.then_some("static = true\n"));
    text.extend(reader.reads_committed.then_some("isolation = \"read-committed\"\n"));
    text
}
