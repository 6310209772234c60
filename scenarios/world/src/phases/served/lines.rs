//! The faults of a served run in words, for the terminal, the console and a recording.

use tribunal_contract::{NodeId, SortedSet, Time};
use tribunal_explain::evidence::Happened;
use tribunal_faults::Effect;
use tribunal_language::{Action, Family, RequestFault, Scene, Target, Trigger};
use tribunal_reports::FaultRecord;
use tribunal_reports::words::count;

use crate::faults::deviations::Absent;
use crate::ids::ADMIN;
use crate::node::Node;
use crate::phases::Run;
use crate::requests::rule_of;

/// How much of each list [`Run::news`] has told.
#[derive(Default)]
pub(super) struct Reported {
    triggered: usize,
    happened: usize,
    refused: usize,
    active: SortedSet<usize>,
}

impl Run<'_> {
    pub(super) fn happened(&self, fault: usize) -> Option<&Happened> {
        self.faults.log.happened.iter().rfind(|one| one.fault == fault)
    }

    fn action(&self, fault: usize) -> &Action {
        &self.whole_plan().faults[fault].action
    }

    pub(super) fn news(&mut self) -> Vec<String> {
        let (mut lines, told, active) = (Vec::new(), &self.served.told, self.active());
        let armed = self.kernel.observer().requests.borrow();
        for &fault in &armed.triggered[told.triggered..] {
            lines.push(format!("{} is armed{}", self.describe(fault), self.origin(fault)));
        }
        for one in &self.faults.log.happened[told.happened..] {
            lines.push(match self.why_idle(one) {
                Some(why) => format!("{} is left out: {why}{}", self.action(one.fault).name(), self.origin(one.fault)),
                None if armed.triggered.contains(&one.fault) => format!("{} is injected", self.describe(one.fault)),
                None if !one.weakened.is_empty() => format!(
                    "{}{}, without losing data (fault_atlas = false allows it)",
                    self.describe(one.fault),
                    self.origin(one.fault)
                ),
                None => self.describe(one.fault) + &self.origin(one.fault),
            });
        }
        let ended = told.active.difference(&active).filter(|fault| !armed.triggered.contains(fault));
        lines.extend(ended.map(|fault| format!("over: {}", self.describe(*fault))));
        let refused = self.refusals();
        lines.extend(refused.iter().skip(told.refused).cloned());
        self.served.told = Reported {
            triggered: armed.triggered.len(),
            happened: self.faults.log.happened.len(),
            refused: refused.len(),
            active,
        };
        lines
    }

    /// The requests of faults that the brokers have refused, in sentences.
    fn refusals(&self) -> Vec<String> {
        let Some(Node::Admin(admin)) = self.kernel.machine(ADMIN) else { return Vec::new() };
        admin.refused.iter().map(|(api, error)| format!("{} has failed: {}", api.name(), error.sentence())).collect()
    }

    /// The end of a line about a fault.
    fn origin(&self, fault: usize) -> String {
        match (self.served.origins.get(&fault), self.whole_plan().faults[fault].line) {
            (Some(origin), _) => format!(", {origin}"),
            (None, 0) => String::new(),
            (None, line) => format!(", line {line}"),
        }
    }

    /// The name of a fault's action, and what it has met.
    pub(super) fn describe(&self, fault: usize) -> String {
        format!("{} {}", self.action(fault).name(), self.objects(fault))
    }

    fn objects(&self, fault: usize) -> String {
        match (self.action(fault), self.happened(fault)) {
            (Action::AlterTopic(what), _) => what.topic.clone(),
            (Action::RecreateTopic(what), _) => what.topic.clone(),
            (Action::DeleteRecords(what), _) => what.partition.to_string(),
            (Action::Elect(what), _) => what.partition.to_string(),
            (Action::Reassign(what), _) => what.partition.to_string(),
            (Action::Request(request), _) => format!("{} ({})", request.api.name(), effect(request)),
            (action, Some(one)) if action.family() == Family::Kafka => {
                format!("({})", action.sentence(&Scene { who: self.listed(&one.nodes), ..Scene::default() }))
            }
            (Action::Process(what), _) => format!("{} ({})", what.of, what.description()),
            (action, _) if action.family() == Family::Service => {
                format!(
                    "({})",
                    action.sentence(&Scene { lasts: self.whole_plan().faults[fault].lasts, ..Scene::default() })
                )
            }
            (Action::RollingRestart(rolling), _) if rolling.of.is_none() => {
                self.listed(&crate::build::broker_nodes(&self.plan.cluster))
            }
            (_, None) => self.listed(&crate::build::broker_nodes(&self.plan.cluster)),
            (_, Some(Happened { processes: Some(Some(names)), .. })) => names.clone(),
            (Action::Partition(what), Some(one)) if what.isolate.is_none() => {
                format!("{} links", one.links.len())
            }
            (_, Some(one)) => match &one.meant[..] {
                [a, b] => format!("between {} and {}", self.listed(a), self.listed(b)),
                all => self.listed(&Vec::from_iter(all.concat().into_iter().filter(|node| !one.spared.contains(node)))),
            },
        }
    }

    fn listed(&self, nodes: &[NodeId]) -> String {
        match nodes {
            // The last consumer stands for all clients of the program.
            _ if self.faults.consumers.last().is_some_and(|all| nodes.contains(all)) => "the clients".to_owned(),
            _ if nodes.iter().any(|node| self.faults.dedicated.contains(node)) => {
                Vec::from_iter(nodes.iter().map(|node| self.plan.cluster.target_of(node.0).to_string())).join(", ")
            }
            [one] if self.faults.brokers.contains(one) => format!("broker {}", one.0),
            [one, ..] if self.faults.brokers.contains(one) => {
                format!("brokers {}", Vec::from_iter(nodes.iter().map(|node| node.0.to_string())).join(", "))
            }
            _ => format!("client {}", Vec::from_iter(nodes.iter().map(|node| self.names.of_node(*node))).join(", ")),
        }
    }

    /// Why a fault whose time has come did nothing.
    pub(super) fn why_idle(&self, one: &Happened) -> Option<String> {
        match one.is_left_out() {
            true => Some("the cluster might not keep every record (fault_atlas = false allows it)".to_owned()),
            false => one.why_it_found_no_target(self.action(one.fault)),
        }
    }

    /// A `client.id` that a fault of links names and no client has used.
    fn unknown_client(&self, one: &Happened) -> Option<&str> {
        let (program, attached) =
            (self.faults.program.as_ref().filter(|_| one.processes.is_none())?, self.attachment()?);
        let mut named = self.action(one.fault).targets().into_iter().filter_map(Target::app);
        named.find(|id| attached.facts().borrow().guests.contains_key(*id) && !program.has_client(id))
    }

    /// The faults that name a `client.id` which no client has used.
    pub(in crate::phases) fn faults_of_unknown_clients(&self) -> impl Iterator<Item = Absent> {
        self.faults.log.happened.iter().filter_map(|one| {
            let (id, line) = (self.unknown_client(one)?, self.whole_plan().faults[one.fault].line);
            Some(Absent { fault: one.fault, why: format!("the fault at line {line} met no client `{id}`") })
        })
    }

    pub(super) fn effective(&self) -> impl Iterator<Item = &Happened> {
        self.faults.log.happened.iter().filter(|one| self.why_idle(one).is_none() && self.unknown_client(one).is_none())
    }

    /// The other faults, in sentences.
    pub(super) fn without_effect(&self) -> Vec<String> {
        let armed = self.kernel.observer().requests.borrow();
        let later_episode = |trigger: &Trigger| match *trigger {
            Trigger::Episode(number) if number > self.served.episode => Some(number),
            _ => None,
        };
        let later = Vec::from_iter(self.whole_plan().faults.iter().filter_map(|fault| later_episode(&fault.trigger)));
        let of_later = later.iter().min().map(|first| {
            let faults = count(later.len() as u64, "fault");
            format!("the run ended before episode {first}, so it never injected the {faults} from there on")
        });
        let sentences = self.whole_plan().faults.iter().enumerate().filter_map(|(index, fault)| {
            let (name, line, origin) = (fault.action.name(), fault.line, self.origin(index));
            Some(match self.happened(index) {
                None if later_episode(&fault.trigger).is_some() => return None,
                None if armed.triggered.contains(&index) => {
                    format!("{}{origin}, matched no request; check its keys", self.describe(index))
                }
                None if matches!(fault.action, Action::Place(_)) => {
                    format!("{}{origin}, met no such call before the end; check its keys", self.describe(index))
                }
                None => format!(
                    "the fault `{name}` of line {line} was never injected: the run ended before its trigger came true"
                ),
                Some(one) if let Some(id) = self.unknown_client(one) => {
                    format!("{}{origin}, matched no client; give a client the client.id `{id}`", self.describe(index))
                }
                // Whoever has added it was told at once.
                Some(_) if self.served.origins.contains_key(&index) => return None,
                // Every verdict says what the atlas has left out.
                Some(one) if one.is_left_out() => return None,
                Some(one) => format!(
                    "the fault `{name}`{origin}, had no target: {}; give it another target or trigger",
                    self.why_idle(one)?
                ),
            })
        });
        sentences.chain(of_later).chain(self.refusals()).collect()
    }

    pub(super) fn fault_records(&self) -> Vec<FaultRecord> {
        let (now, clock) = (self.kernel.now(), self.kernel.clock(ADMIN));
        let seconds = |at: Time| (clock.0 - now.since(at).0) as f64 / 1e9;
        let has_ended = self.served.stage == super::Stage::Ended;
        let records = self.effective().zip(0..).map(|(one, fault)| FaultRecord {
            fault,
            kind: self.action(one.fault).name().to_owned(),
            began_s: seconds(one.began),
            ended_s: (has_ended && one.pending_tasks > 0).then_some(now).or(one.ended).map(seconds),
            nodes: vec![self.objects(one.fault)],
            spared: one.spared.iter().map(|node| self.names.of_node(*node)).collect(),
            text: self.describe(one.fault) + &self.origin(one.fault),
            name: self.whole_plan().faults[one.fault].name.clone(),
            ..FaultRecord::default()
        });
        records.collect()
    }
}

fn effect(request: &RequestFault) -> String {
    match rule_of(request).effect {
        _ if request.release == Some(true) => "release".into(),
        _ if let Some(event) = request.event => event.name(),
        _ if request.late.is_some() => "late".into(),
        _ if request.hold == Some(true) => "hold".into(),
        Effect::Delay(_) => "delay".into(),
        Effect::Error { error, .. } => error.name().into(),
        Effect::Throttle(_) => "throttle".into(),
        Effect::Close { .. } => "close".into(),
    }
}
