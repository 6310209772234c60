//! Faults as steps of a finding.

use tribunal_contract::{NodeId, Time};
use tribunal_language::{Action, Crash, DiskLoss, Family, Power, Scene};

use super::candidate::{Candidate, Weight};
use crate::evidence::Happened;
use crate::finished_run::{FinishedRun, just_before};
use crate::scope::{Class, Scope};
use crate::setting::Setting;

/// Follows `loses power`.
pub(super) const UNFLUSHED: &str = ", and with it the writes that were not flushed";

impl FinishedRun<'_> {
    /// The steps for the beginning of a fault, for a quorum that is lost by it, and for its end if that is by `until`.
    pub(super) fn fault_steps(
        &self,
        fault: &Happened,
        weight: Weight,
        scope: &Scope<'_>,
        until: Time,
    ) -> Vec<Candidate> {
        // Without such a fault, a later step of a loss would have no cause.
        let is_needed =
            scope.class == Class::Loss && matches!(self.action(fault), Action::AlterTopic(_) | Action::Request(_));
        let weight = if is_needed { Weight::Essential } else { weight };
        let mut steps = vec![self.fault_step(fault, weight, scope)];
        steps.extend(self.quorum_step(fault.began, scope));
        if let Some(ended) = fault.ended.filter(|ended| *ended <= until)
            && let Some(text) = self.ending(fault)
        {
            let lighter = if weight == Weight::Essential { Weight::Useful } else { Weight::Minor };
            steps.push(Candidate::new(ended, lighter, text));
        }
        steps
    }

    /// The sentence for the end of a fault of the network or of a disk. The return of a process has a step of its own.
    fn ending(&self, fault: &Happened) -> Option<String> {
        if fault.has_only_paused() || self.is_outlasted(fault) {
            return None;
        }
        let planned = &self.plan.faults[fault.fault];
        let has_length = planned.lasts.is_some() && !planned.is_momentary();
        match &planned.action {
            Action::Partition(_) => Some("the network heals".to_owned()),
            Action::SlowLink(_) => Some("the link is fast again".to_owned()),
            action if action.family() == Family::Disk && has_length => {
                Some(format!("the disk of {} works again", self.nodes(&fault.nodes)))
            }
            _ => None,
        }
    }

    /// Whether another fault of the same disk or the same links still goes on when this one ends. The end then repairs nothing.
    fn is_outlasted(&self, fault: &Happened) -> bool {
        let Some(ended) = fault.ended else { return false };
        let goes_on = |other: &&Happened| other.began <= ended && other.ended.is_none_or(|later| later > ended);
        let hits_same_part = |other: &Happened| match (self.action(fault), self.action(other)) {
            (Action::Partition(_), Action::Partition(_)) => fault.links.iter().all(|link| other.links.contains(link)),
            (Action::SlowLink(_), Action::SlowLink(_)) => fault.meant == other.meant,
            (own, others) => {
                let are_of_disks = own.family() == Family::Disk && others.family() == Family::Disk;
                let has_taken_effect = !other.has_only_paused() && !self.plan.faults[other.fault].is_momentary();
                are_of_disks && has_taken_effect && fault.nodes.iter().all(|node| other.nodes.contains(node))
            }
        };
        self.faults.iter().filter(goes_on).any(hits_same_part)
    }

    /// The step for the beginning of a fault.
    pub(super) fn fault_step(&self, fault: &Happened, weight: Weight, scope: &Scope<'_>) -> Candidate {
        let loses_cache = matches!(self.action(fault), Action::Crash(Crash { power: Power::Lost, .. }));
        let setting = (loses_cache && scope.class == Class::Loss).then_some(Setting::Flush);
        let step = Candidate::new(fault.began, weight, self.beginning(fault, scope));
        Candidate { is_fault: true, line: self.line(fault), setting, ..step }
    }

    /// The sentence for the beginning of a fault, as far as the fault atlas has let it happen.
    fn beginning(&self, fault: &Happened, scope: &Scope<'_>) -> String {
        let action = self.action(fault);
        let scene = self.scene(fault, scope);
        let replaced_by_pause = match action {
            Action::Crash(_) => Some("a crash"),
            Action::FullDisk(_) => Some("a full disk"),
            Action::Shutdown(_) => Some("a shutdown"),
            _ if action.family() == Family::Disk => Some("a fault of the disk"),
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
        let loss = if loses_only_page_cache && !scope.class.is_wait() { UNFLUSHED } else { "" };
        action.sentence(&scene) + loss
    }

    /// The nodes that a fault has hit, with the roles that they had then.
    fn scene(&self, fault: &Happened, scope: &Scope<'_>) -> Scene {
        let action = self.action(fault);
        let who = match action {
            Action::Reassign(reassign) => self.nodes(&Vec::from_iter(reassign.replicas.iter().copied().map(NodeId))),
            _ => self.with_role(&fault.nodes, fault, scope),
        };
        let sides = match action {
            Action::Partition(_) => self.split(fault, scope),
            _ => Vec::from_iter(fault.meant.iter().map(|side| self.with_role(side, fault, scope))).join(" and "),
        };
        let is_one_rack = action.targets().len() == 1 && self.whole_racks(&fault.nodes, fault).is_some();
        Scene {
            who,
            is_plural: fault.nodes.len() != 1 && !is_one_rack,
            has_broker: fault.nodes.iter().any(|node| self.is_broker(*node)),
            sides,
            lasts: self.plan.faults[fault.fault].lasts,
        }
    }

    /// The sides of a network partition, as in `broker 1 off from broker 2`. The first is the one that loses most links.
    fn split(&self, fault: &Happened, scope: &Scope<'_>) -> String {
        let unreachable_from =
            |node: &NodeId| Vec::from_iter(fault.links.iter().filter(|(from, _)| from == node).map(|(_, to)| *to));
        let far_side = fault.nodes.iter().rev().map(unreachable_from).max_by_key(Vec::len).unwrap_or_default();
        let near_side = Vec::from_iter(fault.nodes.iter().copied().filter(|node| unreachable_from(node) == far_side));
        let links_between_sides = 2 * near_side.len() * far_side.len();
        let more = if fault.links.len() > links_between_sides { ", among other links" } else { "" };
        let [near, far] = [near_side, far_side].map(|side| self.with_role(&side, fault, scope));
        format!("{near} off from {}{more}", far.trim_end_matches(','))
    }

    /// The targets of a fault as the subject of a sentence: `b3, the leader of orders/0,` or `rack c`.
    fn with_role(&self, nodes: &[NodeId], fault: &Happened, scope: &Scope<'_>) -> String {
        self.whole_racks(nodes, fault).unwrap_or_else(|| self.with_role_at(nodes, fault.began, Some(fault), scope))
    }

    /// The step that says so if the controller quorum is lost at this moment. It matters only to something that waits.
    pub(super) fn quorum_step(&self, at: Time, scope: &Scope<'_>) -> Option<Candidate> {
        if !scope.class.is_wait_or_stop() {
            return None;
        }
        let why = self.lost_quorum(at)?;
        let is_new = self.lost_quorum(just_before(at)).is_none();
        let text = format!("the controller quorum is lost, so no leader or ISR can change: {why}");
        is_new.then(|| Candidate::essential(at, text).following_fault())
    }
}
