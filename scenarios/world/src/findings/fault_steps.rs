//! Faults as steps of a finding.

use tribunal_contract::{NodeId, SortedSet, Time};
use tribunal_language::{Action, Crash, DiskLoss, Family, Power, Scene, Target};
use tribunal_reports::words::list;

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
        let planned = &self.plan.faults[fault.fault];
        let has_end = planned.lasts.is_some() && !planned.is_momentary();
        let end = match action {
            _ if fault.has_only_paused() => return,
            Action::Partition(_) => "the network heals".to_owned(),
            Action::SlowLink(_) => "the link is fast again".to_owned(),
            _ if action.family() == Family::Disk && has_end => format!("the disk of {who} works again"),
            _ => return,
        };
        steps.extend(fault.ended.filter(|ended| *ended <= until).map(|ended| {
            Candidate::new(ended, if weight == Weight::Essential { Weight::Useful } else { Weight::Minor }, end)
        }));
    }

    /// The beginning of a fault.
    pub(super) fn fault_step(&self, fault: &Happened, weight: Weight, one: &Scoped<'_>) -> Candidate {
        let action = &self.plan.faults[fault.fault].action;
        let loses_cache = matches!(action, Action::Crash(Crash { power: Power::Lost, .. }));
        let setting = (loses_cache && one.class == Class::Loss).then_some(Setting::Flush);
        let step = Candidate::new(fault.began, weight, self.beginning(fault, action, one));
        Candidate { is_fault: true, line: self.line(fault), setting, ..step }
    }

    /// The sentence for the beginning of a fault, as far as the fault atlas has let it happen.
    fn beginning(&self, fault: &Happened, action: &Action, one: &Scoped<'_>) -> String {
        let scene = self.scene(fault, action, one);
        let replaced_by_pause = match action {
            Action::Crash(_) => Some("a crash"),
            Action::FullDisk(_) => Some("a full disk"),
            Action::Shutdown(_) => Some("a shutdown"),
            _ => None,
        };
        if fault.has_only_paused()
            && let Some(replaced) = replaced_by_pause
        {
            return format!("{} in place of {replaced}", scene.with_verb("pauses", "pause"));
        }
        let Action::Crash(crash) = action else { return action.sentence(&scene) };
        let has_lost_nothing = fault.weakened.len() == fault.nodes.len();
        if has_lost_nothing {
            return Action::Crash(Crash { disk: DiskLoss::Kept, ..crash.clone() }).sentence(&scene);
        }
        let loses_only_page_cache = crash.power == Power::Lost && crash.disk == DiskLoss::Kept;
        let loss = if loses_only_page_cache && !one.class.is_wait() { UNFLUSHED } else { "" };
        action.sentence(&scene) + loss
    }

    /// The nodes that a fault has hit, with the roles that they had then.
    fn scene(&self, fault: &Happened, action: &Action, one: &Scoped<'_>) -> Scene {
        let who = match action {
            Action::Reassign(reassign) => self.nodes(&Vec::from_iter(reassign.replicas.iter().copied().map(NodeId))),
            _ => self.with_role(&fault.nodes, fault, one),
        };
        let sides = match action {
            Action::Partition(_) => self.split(fault, one),
            _ => Vec::from_iter(fault.meant.iter().map(|side| self.with_role(side, fault, one))).join(" and "),
        };
        Scene {
            who,
            is_plural: fault.nodes.len() != 1,
            has_broker: fault.nodes.iter().any(|node| self.is_broker(*node)),
            sides,
            lasts: self.plan.faults[fault.fault].lasts,
        }
    }

    /// The sides of a network partition, as in `broker 1 off from broker 2`. The first is the one that loses most links.
    fn split(&self, fault: &Happened, one: &Scoped<'_>) -> String {
        let apart =
            |node: &NodeId| Vec::from_iter(fault.links.iter().filter(|(from, _)| from == node).map(|(_, to)| *to));
        let others = fault.nodes.iter().rev().map(apart).max_by_key(Vec::len).unwrap_or_default();
        let side = Vec::from_iter(fault.nodes.iter().copied().filter(|node| apart(node) == others));
        let more = if fault.links.len() > 2 * side.len() * others.len() { ", among other links" } else { "" };
        format!(
            "{} off from {}{more}",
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
                matches!(self.plan.faults[fault.fault].action, Action::Pause(_)) && fault.nodes.contains(node)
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
