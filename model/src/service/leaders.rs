//! isolated-leader-ends, majority-elects and no-needless-election: leaders end within their time, and only for a reason.

use tribunal_common::{METADATA_LOG, PartitionState, QuorumRole, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};

use super::agenda::Agenda;
use super::{Limits, Look, Scene, ending, rounded, violation, voters};
use crate::partition_map::PartitionMap;
use crate::truth::{Leadership, Partition, QUORUM};
use crate::{Case, CauseStep, Property, Truth, Violation};

/// The leader of a partition, as the newest committed state says.
#[derive(Clone, Copy, Debug)]
struct Led {
    partition_epoch: i32,
    leader: i32,
}

/// A partition that got another leader, though its leader is still a replica.
#[derive(Clone, Copy, Debug)]
struct Replaced {
    at: Time,
    partition: TopicIdPartition,
    from: i32,
    to: i32,
    is_preferred: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Elections {
    led: PartitionMap<Led>,
    /// The brokers that have ever been named as the leader of a partition.
    leaders: SortedSet<NodeId>,
    /// Those of them that the controller had not heard for too long at the last look, and that led no partition then.
    unheard: Vec<NodeId>,
    /// The partitions that may have got one of those as their leader since.
    agenda: Agenda,
    /// The changes of leaders since the last look.
    replaced: Vec<Replaced>,
    fenced: Vec<(Time, i32)>,
    /// The metadata offset at which each broker was last fenced.
    fences: SortedMap<i32, i64>,
    /// The time at which an administrator, or the broker itself, last asked for its leaders to be moved.
    unsettled: SortedMap<i32, Time>,
    /// Whether nobody asks for elections of preferred replicas.
    pub(super) never_preferred: bool,
    /// The number of quorum leaders that were looked at.
    seen: usize,
    /// The time since which no quorum leader has had contact to a majority.
    leaderless: Option<Time>,
    /// The voters that have lost their metadata log and have not fetched it again. They must not help to elect a leader.
    pub(super) forgetful: SortedSet<NodeId>,
}

impl Elections {
    pub(super) fn committed(&mut self, at: Time, state: &PartitionState) {
        let new = Led { partition_epoch: state.partition_epoch, leader: state.leader };
        if let Ok(leader) = u32::try_from(state.leader) {
            self.leaders.insert(NodeId(leader));
        }
        let known = self.led.get_or_insert_with(state.partition, || new);
        if known.partition_epoch >= new.partition_epoch {
            return;
        }
        let before = std::mem::replace(known, new);
        let stays = state.replicas.contains(&before.leader);
        let is_preferred = state.replicas.first() == Some(&new.leader);
        let is_wanted = is_preferred && !self.never_preferred;
        if before.leader >= 0 && before.leader != new.leader && stays && !is_wanted {
            let (partition, from, to) = (state.partition, before.leader, new.leader);
            self.replaced.push(Replaced { at, partition, from, to, is_preferred });
        }
    }

    pub(super) fn fenced(&mut self, at: Time, offset: i64, broker: i32) {
        let last = self.fences.entry(broker).or_insert(-1);
        if *last < offset {
            *last = offset;
            self.fenced.push((at, broker));
        }
    }

    pub(super) fn unsettled(&mut self, at: Time, broker: i32) {
        self.unsettled.insert(broker, at);
    }

    pub(super) fn look<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits, found: &mut Vec<Violation>) {
        self.needless(look, limits, found);
        found.extend(self.needless_quorum_leader(look, limits));
        found.extend(isolated_quorum_leaders(look, limits));
        found.extend(self.unheard_leader(look, limits));
        found.extend(self.no_quorum_leader(look, limits));
        let committed = Some(look.truth.committed_end(METADATA_LOG));
        self.forgetful.retain(|&voter| look.truth.high_watermark(METADATA_LOG, voter) < committed);
    }

    /// The first partition whose leader the controller has not heard for too long.
    fn unheard_leader<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits) -> Option<Violation> {
        let is_unheard = |broker: &NodeId| unheard_too_long(look, limits, *broker).is_some();
        let unheard = Vec::from_iter(self.leaders.iter().copied().filter(is_unheard));
        if std::mem::take(&mut self.unheard) != unheard {
            self.agenda = Agenda::default();
        }
        if unheard.is_empty() {
            return None;
        }
        let candidates = self.agenda.take(look.now, look.truth);
        let found = candidates.into_iter().find_map(|index| led_unheard(look, limits, &look.truth.partitions[index]));
        if found.is_none() {
            self.unheard = unheard;
        }
        found
    }

    /// The voters that can take part in an election.
    fn electors<'e>(&'e self, truth: &'e Truth) -> impl Iterator<Item = NodeId> + 'e {
        voters(truth).filter(|voter| !self.forgetful.contains(voter))
    }

    /// Leaders that were replaced, and brokers that were fenced, while nothing kept them from the controller.
    fn needless<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits, found: &mut Vec<Violation>) {
        let names = &look.truth.names;
        let calm = |broker: i32, at: Time| {
            let since = look.calm_with_controller([NodeId(u32::try_from(broker).ok()?)])?;
            let since = self.unsettled.get(&broker).map_or(since, |unsettled| since.max(*unsettled));
            (since + limits.settle < at).then_some(since)
        };
        for (at, broker) in self.fenced.drain(..) {
            let Some(since) = calm(broker, at) else { continue };
            let who = names.of_broker(broker);
            let calm = rounded(at.since(since));
            let detail = format!("{who} is fenced, and nothing has kept it from the controller for {calm:?}");
            found.push(ending(
                violation(Property::NoNeedlessElection, None, at, NodeId(broker as u32), detail),
                at,
                "is fenced",
            ));
        }
        for Replaced { at, partition, from, to, is_preferred } in self.replaced.drain(..) {
            let Some(since) = calm(from, at) else { continue };
            if is_preferred && look.excuses(Property::NoNeedlessElection, Case::Administration) {
                continue;
            }
            let detail = format!(
                "{}: {} replaces {}, which nothing has kept from the controller for {:?}",
                names.of_partition(partition),
                names.of_broker(to),
                names.of_broker(from),
                rounded(at.since(since))
            );
            let needless = violation(Property::NoNeedlessElection, Some(partition), at, NodeId(from as u32), detail);
            found.push(ending(needless, at, format!("is replaced by {}", names.of_broker(to))));
        }
    }

    fn no_quorum_leader<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits) -> Option<Violation> {
        let quorum = &look.truth.quorum;
        let leads = |(node, member): (NodeId, &crate::truth::Member)| {
            member.role == QuorumRole::Leader && isolated_since(look, node).is_none()
        };
        if quorum.voters.is_empty() || quorum.members().any(leads) {
            self.leaderless = None;
            return None;
        }
        let leaderless = *self.leaderless.get_or_insert(look.now);
        let voters: Vec<NodeId> = self.electors(look.truth).collect();
        let (since, calm) = subsets(&voters, quorum.majority())
            .into_iter()
            .filter_map(|voters| Some((look.calm_since(&voters)?, voters)))
            .min()?;
        let since = since.max(leaderless);
        if look.now.since(since) <= limits.elect {
            return None;
        }
        let names: Vec<String> = calm.iter().map(|node| look.truth.names.of_node(*node)).collect();
        let (who, lasts) = (names.join(", "), rounded(look.now.since(since)));
        let detail =
            format!("{who} are a majority of the voters and reach each other, and have had no leader for {lasts:?}");
        let late = violation(Property::MajorityElects, None, look.now, calm[0], detail);
        Some(ending(late, since, "reaches a majority of the voters, which elects no leader"))
    }

    /// A quorum leader that was elected though the one before had contact to a majority.
    fn needless_quorum_leader<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits) -> Option<Violation> {
        let leaderships = &look.truth.partitions[QUORUM].leaderships;
        let first = std::mem::replace(&mut self.seen, leaderships.len()).max(1);
        (first..leaderships.len()).find_map(|n| {
            let (before, new) = (leaderships[n - 1], leaderships[n]);
            let since = look.calm_majority(before.node, self.electors(look.truth))?.max(before.at);
            if since + limits.settle_quorum >= new.at {
                return None;
            }
            let names = &look.truth.names;
            let (who, led) = (names.of_node(new.node), names.of_node(before.node));
            let detail = format!(
                "{who} becomes quorum leader in epoch {}, and no fault had affected {led}, leader of epoch {}, \
                 and a majority of the voters for {:?}",
                new.epoch,
                before.epoch,
                rounded(new.at.since(since))
            );
            let elected = |leadership: Leadership| CauseStep {
                at: leadership.at,
                node: leadership.node,
                text: format!("is leader of the quorum in epoch {}", leadership.epoch),
            };
            let cause = vec![elected(before), elected(new)];
            Some(Violation { cause, ..violation(Property::NoNeedlessElection, None, new.at, new.node, detail) })
        })
    }
}

/// The time since which `node` has heard no majority of the voters, itself included. `None` if it hears one.
fn isolated_since<S: Scene>(look: &Look<'_, S>, node: NodeId) -> Option<Time> {
    let quorum = &look.truth.quorum;
    let others = voters(look.truth).filter(|voter| *voter != node);
    let mut silent: Vec<Time> = others.filter_map(|other| look.scene.silent_since(other, node)).collect();
    silent.sort_unstable();
    // As soon as so many are silent, the rest is no majority.
    silent.get(quorum.voters.len() - quorum.majority()).copied()
}

fn isolated_quorum_leaders<S: Scene>(look: &Look<'_, S>, limits: &Limits) -> Option<Violation> {
    let leaders = look.truth.quorum.members().filter(|(_, member)| member.role == QuorumRole::Leader);
    leaders.map(|(node, _)| node).find_map(|node| {
        let elected = look.truth.partitions[QUORUM].leaderships.iter().rfind(|leadership| leadership.node == node)?.at;
        let since = isolated_since(look, node)?.max(look.calm_since(&[node])?).max(elected);
        let lasts = rounded(look.now.since(since));
        (lasts > limits.resign).then(|| {
            let who = look.truth.names.of_node(node);
            let detail = format!("{who} still leads the quorum, and has heard no majority of the voters for {lasts:?}");
            ending(
                violation(Property::IsolatedLeaderEnds, None, look.now, node, detail),
                look.now,
                "still leads the quorum",
            )
        })
    })
}

/// The time for which the active controller has not heard a broker, if that is longer than the broker may lead then.
fn unheard_too_long<S: Scene>(look: &Look<'_, S>, limits: &Limits, broker: NodeId) -> Option<Span> {
    let (controller, calm) = look.controller.filter(|(controller, _)| *controller != broker)?;
    let silent = look.scene.silent_since(broker, controller)?;
    Some(rounded(look.now.since(silent.max(calm)))).filter(|lasts| *lasts > limits.fence)
}

/// The violation of a partition whose leader the controller has not heard for too long.
fn led_unheard<S: Scene>(look: &Look<'_, S>, limits: &Limits, partition: &Partition) -> Option<Violation> {
    if partition.removed {
        return None;
    }
    let (_, state) = partition.state.as_ref()?;
    let leader = NodeId(u32::try_from(state.leader).ok()?);
    let lasts = unheard_too_long(look, limits, leader)?;
    let (controller, _) = look.controller?;
    let names = &look.truth.names;
    let detail = format!(
        "{}: {} still leads, and {}, the controller, has not heard it for {lasts:?}",
        names.of_partition(partition.id),
        names.of_node(leader),
        names.of_node(controller)
    );
    let unheard = violation(Property::IsolatedLeaderEnds, Some(partition.id), look.now, leader, detail);
    Some(ending(unheard, look.now, "still leads"))
}

/// All subsets of this size, in order.
fn subsets(of: &[NodeId], size: usize) -> Vec<Vec<NodeId>> {
    if size == 0 {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for (n, first) in of.iter().enumerate() {
        for mut rest in subsets(&of[n + 1..], size - 1) {
            rest.insert(0, *first);
            all.push(rest);
        }
    }
    all
}
