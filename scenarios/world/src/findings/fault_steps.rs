//! Faults as steps of a finding.

use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_language::{
    Action, Crash, Cut, Direction, DiskErrorKind, DiskLoss, Election, Power, RequestFault, Stop, Target,
};
use tribunal_reports::words::{count, duration, list};

use super::harm::Class;
use super::remedy::Setting;
use super::steps::{Candidate, Weight};
use super::{Facts, Scoped};
use crate::faults::fault_log::Happened;

/// Follows `loses power`.
pub(super) const UNFLUSHED: &str = ", and with it the writes that were not flushed";

impl Facts<'_> {
    /// Adds the beginning of a fault, and its end if that is by `until`.
    pub(super) fn fault_steps(
        &self,
        fault: &Happened,
        weight: Weight,
        one: &Scoped<'_>,
        until: Time,
        steps: &mut Vec<Candidate>,
    ) {
        let action = &self.plan.faults[fault.fault].action;
        // Without its fault, a later step would have no cause.
        let weight = if one.class == Class::Loss && matches!(action, Action::AlterTopic(_) | Action::Request(_)) {
            Weight::Essential
        } else {
            weight
        };
        steps.push(self.fault_step(fault, weight, one));
        steps.extend(self.quorum_step(fault.began, one));
        let who = self.nodes(&fault.nodes);
        let end = match action {
            _ if fault.has_only_paused() => return,
            Action::FullDisk { .. } | Action::SlowDisk { .. } | Action::StallDisk { .. } => {
                format!("the disk of {who} works again")
            }
            Action::Partition { .. } => "the network heals".to_owned(),
            Action::SlowLink { .. } => "the link is fast again".to_owned(),
            _ => return,
        };
        steps.extend(fault.ended.filter(|ended| *ended <= until).map(|ended| {
            Candidate::new(ended, if weight == Weight::Essential { Weight::Useful } else { Weight::Minor }, end)
        }));
    }

    /// The beginning of a fault.
    pub(super) fn fault_step(&self, fault: &Happened, weight: Weight, one: &Scoped<'_>) -> Candidate {
        let action = &self.plan.faults[fault.fault].action;
        let loses_cache = matches!(action, Action::Crash { what: Crash { power: Power::Lost, .. }, .. });
        let setting = (loses_cache && one.class == Class::Loss).then_some(Setting::Flush);
        let step = Candidate::new(fault.began, weight, self.beginning(fault, action, one));
        Candidate { is_fault: true, line: self.line(fault), setting, ..step }
    }

    fn beginning(&self, fault: &Happened, action: &Action, one: &Scoped<'_>) -> String {
        let who = self.with_role(&fault.nodes, fault, one);
        let is_one = fault.nodes.len() == 1;
        let does = |singular: &str, plural: &str| format!("{who} {}", if is_one { singular } else { plural });
        let between = || Vec::from_iter(fault.meant.iter().map(|side| self.with_role(side, fault, one))).join(" and ");
        match action {
            Action::AlterTopic(alter) => {
                let all = [
                    ("partitions", alter.partitions.map(u64::from)),
                    ("max.message.bytes", alter.max_message_bytes),
                    ("min.insync.replicas", alter.min_insync.map(u64::from)),
                    ("retention.bytes", alter.retention_bytes),
                    ("retention.ms", alter.retention_ms),
                ];
                let changed =
                    Vec::from_iter(all.iter().filter_map(|(name, value)| Some(format!("{name}={}", (*value)?))));
                format!("an administrator changes the settings of {}: {}", alter.topic, changed.join(", "))
            }
            Action::Clock(clock) if clock.offset.0 == 0 => format!("the clock of {who} begins to drift"),
            Action::Clock(clock) => format!("the clock of {who} jumps by {:+} ms", clock.offset.0 / 1_000_000),
            Action::Corrupt(_) => format!("bytes on the disk of {who} become corrupt"),
            Action::Crash { .. } if fault.has_only_paused() => {
                format!("{} in place of a crash", does("pauses", "pause"))
            }
            Action::FullDisk { .. } if fault.has_only_paused() => {
                format!("{} in place of a full disk", does("pauses", "pause"))
            }
            Action::Shutdown { .. } if fault.has_only_paused() => {
                format!("{} in place of a shutdown", does("pauses", "pause"))
            }
            Action::Crash { what, .. } => {
                let stop = if what.power == Power::Lost {
                    does("loses power", "lose power")
                } else {
                    does("crashes", "crash")
                };
                let disk = match what.disk {
                    _ if fault.weakened.len() == fault.nodes.len() => "",
                    DiskLoss::Kept if what.power == Power::Lost && !one.class.is_wait() => UNFLUSHED,
                    DiskLoss::Kept => "",
                    DiskLoss::Old => ", and will return with an old disk",
                    DiskLoss::Wiped => ", and will return with an empty disk",
                };
                format!("{stop}{disk}{}", if what.zombie { "; the old process is only frozen" } else { "" })
            }
            Action::Decommission(_) => does("is decommissioned", "are decommissioned"),
            Action::DeleteRecords(delete) => format!("an administrator deletes records of {}", delete.partition),
            Action::Disk(disk) => {
                let error = if disk.error == DiskErrorKind::Io { "EIO" } else { "ENOSPC" };
                let (which, operation) =
                    (if disk.once { "the next" } else { "every" }, format!("{:?}", disk.fail).to_lowercase());
                format!("the disk of {who} fails {which} {operation} with {error}")
            }
            Action::Elect(elect) => {
                let kind = if elect.kind == Election::Unclean { "an unclean" } else { "a preferred" };
                format!("an administrator asks for {kind} leader election of {}", elect.partition)
            }
            Action::FullDisk { .. } => format!("the disk of {who} fills up"),
            Action::Kafka { what, .. } => what.sentence(&who),
            Action::Join(_) => does("joins the cluster", "join the cluster"),
            Action::Partition { what, .. } => {
                let cut = match what {
                    Cut { isolate: Some(_), clients, .. } => {
                        let brokers = if fault.nodes.iter().any(|node| self.is_broker(*node)) {
                            "the other brokers"
                        } else {
                            "the brokers"
                        };
                        format!(
                            "{} from {brokers}{}",
                            does("is cut off", "are cut off"),
                            if *clients { " and from clients" } else { "" }
                        )
                    }
                    _ => self.split(fault, one),
                };
                let direction = match what.direction {
                    Direction::Both => "",
                    Direction::In | Direction::Out => ", in one direction",
                };
                format!(
                    "{cut}{direction}{}",
                    what.flap.map_or(String::new(), |every| format!(", on and off every {}", span(every)))
                )
            }
            Action::Pause { lasts, .. } => format!("{} for {}", does("pauses", "pause"), span(*lasts)),
            Action::Reassign(reassign) if reassign.cancel => {
                format!("the reassignment of {} is cancelled", reassign.partition)
            }
            Action::Reassign(reassign) => {
                format!(
                    "{} is reassigned to {}",
                    reassign.partition,
                    self.nodes(&Vec::from_iter(reassign.replicas.iter().copied().map(NodeId)))
                )
            }
            Action::RecreateTopic(again) => format!("{} is deleted and created again", again.topic),
            Action::Request(request) => request_text(request),
            Action::Reset(_) => format!("the connections between {} are reset", between()),
            Action::RestartLoop(restart) => {
                format!(
                    "{} to restart {}{}",
                    does("begins", "begin"),
                    count(restart.times.into(), "time"),
                    how(restart.stop)
                )
            }
            Action::RollingRestart(rolling) => format!(
                "a rolling restart begins{}: {} every {}, each down for {}",
                how(rolling.stop),
                rolling.of.as_ref().map_or("a broker".to_owned(), |of| format!("one of `{of}`")),
                span(rolling.every),
                span(rolling.down)
            ),
            Action::Service { what, lasts } => what.sentence(*lasts),
            Action::Shutdown { .. } => does("shuts down", "shut down"),
            Action::Process { what, .. } => format!("{} {}", does("has", "have"), what.description()),
            Action::SlowCpu { .. } => format!("the processor of {who} becomes slow"),
            Action::SlowDisk { what, .. } => format!("the disk of {who} becomes {} times slower", what.factor),
            Action::SlowLink { what, .. } => {
                let rate =
                    what.bandwidth.map_or(String::new(), |bytes| format!(", at {} per second", count(bytes, "byte")));
                format!("messages between {} take up to {}{rate}", between(), span(what.latency.max))
            }
            Action::StallDisk { .. } => format!("the disk of {who} stalls"),
            Action::Unregister(_) => does("is unregistered", "are unregistered"),
        }
    }

    /// A network partition, from the side that loses most links.
    fn split(&self, fault: &Happened, one: &Scoped<'_>) -> String {
        let apart =
            |node: &NodeId| Vec::from_iter(fault.links.iter().filter(|(from, _)| from == node).map(|(_, to)| *to));
        let others = fault.nodes.iter().rev().map(apart).max_by_key(Vec::len).unwrap_or_default();
        let side = Vec::from_iter(fault.nodes.iter().copied().filter(|node| apart(node) == others));
        let more = if fault.links.len() > 2 * side.len() * others.len() { ", among other links" } else { "" };
        format!(
            "a network partition cuts {} off from {}{more}",
            self.with_role(&side, fault, one),
            self.with_role(&others, fault, one).trim_end_matches(',')
        )
    }

    pub(super) fn nodes(&self, nodes: &[NodeId]) -> String {
        let (brokers, others): (Vec<NodeId>, Vec<NodeId>) = nodes.iter().partition(|node| self.is_broker(**node));
        let name = |node: &NodeId| self.names.of_node(*node);
        // An app may have a node of its own beside those of its instances.
        let has_instances = |app: &String| others.iter().any(|node| name(node).starts_with(&format!("{app}/")));
        let named = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(name).filter(|name| !has_instances(name)));
        match brokers.len() {
            _ if nodes.is_empty() => "no process".to_owned(),
            2.. => {
                let brokers = format!("brokers {}", list(SortedSet::from_iter(brokers.iter().map(|node| node.0))));
                list([brokers].into_iter().chain(named(&others)))
            }
            _ => list(named(nodes)),
        }
    }

    /// The targets of a fault as the subject of a sentence: `b3, the leader of orders/0,`.
    fn with_role(&self, nodes: &[NodeId], fault: &Happened, one: &Scoped<'_>) -> String {
        self.with_role_at(nodes, fault.began, Some(fault), one)
    }

    /// Nodes with their roles just before a time. The targets of a fault say which of them is a coordinator.
    pub(super) fn with_role_at(
        &self,
        nodes: &[NodeId],
        at: Time,
        fault: Option<&Happened>,
        one: &Scoped<'_>,
    ) -> String {
        let who = self.nodes(nodes);
        let rack = |node: &NodeId| self.plan.cluster.rack_of(node.0);
        let node = match nodes {
            [node] => *node,
            [first, rest @ ..]
                if let Some(own) = rack(first)
                    && rest.iter().all(|node| rack(node) == Some(own)) =>
            {
                return format!("{who} in rack {own}");
            }
            _ => return who,
        };
        let state =
            one.partition.and_then(|id| self.state(id, at)).filter(|state| state.replicas.contains(&(node.0 as i32)));
        let replica = state.map(|state| {
            let role = match state.leader {
                leader if leader == node.0 as i32 => "the leader",
                _ if self.events.acts_as_leader(node, state.partition, at) => "the replaced leader",
                _ => "a follower",
            };
            format!("{role} of {}", self.place(state.partition))
        });
        let controller = (self.events.controller(at) == Some(node)).then(|| "the active controller".to_owned());
        let mut targets = fault
            .into_iter()
            .flat_map(|fault| self.plan.faults[fault.fault].action.targets().into_iter().zip(&fault.meant));
        let coordinator = targets.find_map(|(target, meant)| match target {
            Target::Coordinator(name) if meant.contains(&node) => Some(format!("the coordinator of {name}")),
            _ => None,
        });
        match list(coordinator.into_iter().chain(replica).chain(controller)) {
            roles if roles.is_empty() => who,
            roles => format!("{who}, {roles},"),
        }
    }

    /// The step that says so if the quorum is lost at this moment. It matters only to something that waits.
    pub(super) fn quorum_step(&self, at: Time, one: &Scoped<'_>) -> Option<Candidate> {
        let waits = one.class.is_wait() || one.class == Class::Stop;
        let why = self.lost_quorum(at).filter(|_| waits && self.lost_quorum(super::just_before(at)).is_none())?;
        Some(Candidate::new(
            at,
            Weight::Essential,
            format!("the controller quorum is lost, so no leader or ISR can change: {why}"),
        ))
    }

    /// Why no voter can reach a majority just after `at`.
    pub(super) fn lost_quorum(&self, at: Time) -> Option<String> {
        let active =
            || self.faults.iter().filter(|fault| fault.began <= at && fault.ended.is_some_and(|ended| at < ended));
        let is_paused = |node: &NodeId| {
            active().any(|fault| {
                matches!(self.plan.faults[fault.fault].action, Action::Pause { .. }) && fault.nodes.contains(node)
            })
        };
        let voters = self.plan.cluster.controller_ids().map(NodeId);
        let (up, away): (Vec<_>, Vec<_>) = voters.partition(|node| self.events.is_up(*node, at) && !is_paused(node));
        let is_linked = |a, b| !active().any(|fault| fault.links.contains(&(a, b)) || fault.links.contains(&(b, a)));
        let all = up.len() + away.len();
        if up.iter().any(|a| 2 * up.iter().filter(|b| is_linked(*a, **b)).count() > all) {
            return None;
        }
        Some(match all {
            1 => "the only controller is down".to_owned(),
            _ if 2 * up.len() <= all => format!("{} of {all} controllers are down", away.len()),
            _ => format!("none of the {all} controllers reaches a majority"),
        })
    }
}

fn how(stop: Stop) -> &'static str {
    match stop {
        Stop::Clean => "",
        Stop::Kill => ", by SIGKILL",
        Stop::PowerLoss => ", by loss of power",
    }
}

fn span(span: Span) -> String {
    duration(span.as_secs_f64())
}

fn request_text(request: &RequestFault) -> String {
    let effect = match () {
        () if let Some(error) = request.error => format!("answered with {}", error.name()),
        () if let Some(time) = request.throttle => format!("throttled for {}", span(time)),
        () if let Some(time) = request.delay.or(request.late) => format!("delayed by {}", span(time)),
        () if let Some(event) = request.event => format!("followed by a {}", event.name()),
        () if request.hold == Some(true) => "held back".to_owned(),
        () if request.release == Some(true) => "no longer held back".to_owned(),
        () => "disconnected without a response".to_owned(),
    };
    let (api, applied) = (request.api.name(), if request.applied { " after taking effect" } else { "" });
    let effect = match &request.from {
        Some(sender) => format!("{effect}{applied}, for {sender}"),
        None => effect + applied,
    };
    match request.times {
        0 if let Some(lasts) = request.lasts => format!("for {}, {api} requests are {effect}", span(lasts)),
        0 => format!("from now on {api} requests are {effect}"),
        1 => format!("one {api} request is {effect}"),
        times => format!("the next {times} {api} requests are {effect}"),
    }
}
