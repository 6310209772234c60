//! The fault atlas leaves out damage after which no replica would have all acknowledged records. So every run has a
//! right answer. The broker still goes down (`weakening.rs`). Unless a scenario has the key `fault_atlas`, only the
//! faults that a seed has drawn are weakened.
//!
//! | damage | is done only if |
//! |---|---|
//! | a power loss, where writes are not flushed | the lost data can be spared (1) |
//! | … in the middle of a later step | the same, also for the partitions that may be created until then |
//! | a wiped disk, an old disk | the same |
//! | … which also has a voter's metadata log | the same, and every other voter has all metadata (6) |
//! | corruption, which is found later | the same |
//! | a failed sync | the same, until the power has been lost: the pages count as clean and are not on the medium |
//! | a crash, or a fault that will stop a broker | the same, as long as another member of the ISR is damaged (2) |
//! | a death: a crash or a shutdown without a restart | the broker can be spared for good (3) |
//! | a clean stop | no partition is left to a replica that cannot be relied on (4) |
//! | a reassignment | the brokers it names can be relied on (5) |
//! | the cancellation of a reassignment | no replica is damaged, and none may be until the cancellation is over |
//!
//! 1. Every partition has another replica that is whole and in its ISR, or must still be eligible (`eligible.rs`), and
//!    fewer replicas than its `min.insync.replicas` are damaged or have lost their eligibility.
//! 2. An unclean restart costs a replica its eligibility (KIP-966), and the damaged replica must not be the last
//!    eligible one. A disk that will fail, and a process that will die in mid-step, stop a broker later. A broker that
//!    is being unregistered may be so only after it has registered again; until then it is not relied on.
//! 3. The broker's disk may be lost; every partition has another member of its ISR that is whole, and has
//!    `min.insync.replicas` replicas alive, also where it is being moved to; and a majority of the voters survives.
//! 4. A damaged or dead replica that is still in the ISR or eligible is not left alone there. A clean stop of a broker
//!    that has not registered yet counts as a crash: the broker cannot say after which epoch it stopped, and its next
//!    start counts as unclean (Kafka writes epoch -1 into its marker then).
//! 5. `min.insync.replicas` of the named brokers are not dead, and fewer of them are damaged in a way that a copy does
//!    not repair, or may lose their eligibility. Until the reassignment is over they all count as replicas.
//!
//! 6. The others run, have flushed everything that is committed, and know the leader of the newest epoch. So nothing
//!    depends on the votes or records that the voter forgets. Until it has them again, no voter may die.
//!
//! The bound is `min.insync.replicas`, because every committed record is on that many replicas, and perhaps on no more.
//! A replica that leaves an ISR of at least that size does not become an eligible leader replica (KIP-966), so an ISR of
//! damaged replicas must not reach that size. A dead broker cannot return stale data. It only counts as unreliable while
//! it is in the ISR or eligible, and afterwards it is no replica at all.
//!
//! Ground truth comes first: what was committed, and whose logs have it. A partition with a committed record that fewer than
//! `min.insync.replicas` replicas had is spared no loss of data, because that loss shows the bug (`min-insync-held`).
//!
//! Where the copies are there, one of them must also be electable, and only the committed metadata says that. What a leader
//! believes can spare a broker only a death. `strong-isr`, `no-needless-shrink` and `follower-rejoins` judge the committed ISR,
//! and a replica that leaves too small an ISR still counts.
//!
//! A replica is whole if it runs under its last registration and has no damage. A damaged replica is whole again once it
//! has registered again and is back in the ISR: it has fetched what it had lost. Voters are not replaced (no KIP-853): the
//! metadata log is not corrupted, and it loses no power after a failed sync.

mod facts;

use std::collections::BTreeMap;

use tribunal_common::{FlushPolicy, METADATA_LOG, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};
use tribunal_language::{Action, Plan, VoterChange};
use tribunal_model::Scene;
use tribunal_protocol::{Str, Uuid};

use self::facts::{broker_epoch, in_sync, is_being_removed, is_registered, known, lacks_copies};
use crate::faults::moves::Moves;
use crate::ids::ADMIN;
use crate::kernel::SimKernel;
use crate::kernel::scene::World;
use crate::node::Node;

/// Damage to a broker or its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Damage {
    /// Wrong bytes that nothing has noticed yet.
    Corruption,
    /// The broker stops and never starts again.
    Death,
    /// Written data is lost.
    Lost,
    /// Unsynced data is lost.
    PowerLoss,
    /// A sync fails.
    SyncFailure,
    /// The disk is unharmed, but the next start may count as unclean.
    Unclean,
}

/// The replicas that are not whole, and what may still happen to others.
#[derive(Debug)]
pub(crate) struct Atlas {
    /// Whether the fault that is being injected may be weakened.
    is_protecting: bool,
    /// Whether it only keeps one whole copy of every record. That is enough for a run that need not serve at its end.
    only_copies: bool,
    voters: SortedSet<NodeId>,
    /// By topic name: whether every write is flushed, and the least ISR size that acknowledges (`min.insync.replicas`).
    topics: SortedMap<Str, (bool, u32)>,
    /// The same of internal topics.
    internal: (bool, u32),
    ids: BTreeMap<Uuid, Str>,
    /// The broker epoch at which a replica was damaged.
    damaged: SortedMap<(NodeId, TopicIdPartition), i64>,
    /// Brokers with a failed sync and no power loss since.
    unsynced: SortedSet<NodeId>,
    /// Brokers that will die in the middle of a step and are still alive; registrations until then do not count. The
    /// value says whether that death may lose written data of any partition.
    struck: SortedMap<NodeId, bool>,
    /// Brokers that never start again.
    dead: SortedSet<NodeId>,
    /// For each broker that was shut down: its broker epoch then.
    stopping: SortedMap<NodeId, i64>,
    moves: Moves,
    /// For each broker that a fault has stopped, or may stop at any time: the last broker epoch that this concerns.
    doomed: SortedMap<NodeId, i64>,
    /// For each broker that the admin was asked to unregister: the time of the request. Removed once the request is
    /// done.
    forgotten: SortedMap<NodeId, Time>,
    /// For each voter that has lost its metadata log: the end of what was committed then.
    forgetful: SortedMap<NodeId, i64>,
}

impl Atlas {
    pub(crate) fn new(plan: &Plan) -> Atlas {
        let topic = |topic: &tribunal_language::Topic| {
            let flushed = topic.flush.unwrap_or(plan.cluster.flush) == FlushPolicy::EveryWrite;
            (Str::from(topic.name.as_str()), (flushed, crate::build::least_insync(plan, topic).min(topic.replication)))
        };
        Atlas {
            is_protecting: plan.cluster.fault_atlas == Some(true),
            only_copies: false,
            voters: plan.cluster.controller_ids().map(NodeId).collect(),
            topics: plan.topics.iter().map(topic).collect(),
            internal: (plan.cluster.flush == FlushPolicy::EveryWrite, internal_min_insync(plan)),
            ids: BTreeMap::new(),
            damaged: SortedMap::new(),
            unsynced: SortedSet::new(),
            struck: SortedMap::new(),
            dead: SortedSet::new(),
            stopping: SortedMap::new(),
            moves: Moves::default(),
            doomed: SortedMap::new(),
            forgotten: SortedMap::new(),
            forgetful: SortedMap::new(),
        }
    }

    /// From now on, leaves out only the loss of the last whole copy of a record.
    pub(crate) fn keep_only_copies(&mut self) {
        self.only_copies = true;
    }

    /// Sets whether the following damage may be left out. The atlas notes all damage in either case.
    pub(crate) fn protect(&mut self, is_protecting: bool) {
        self.is_protecting = is_protecting;
    }

    /// Whether every rule of the table applies to the fault that is being injected.
    fn is_on(&self) -> bool {
        self.is_protecting && !self.only_copies
    }

    /// Notes that a fault stops `node`, now or later: the current registration, or with `any` every later one as well.
    pub(crate) fn doom(&mut self, kernel: &SimKernel, node: NodeId, any: bool) {
        let until = if any { i64::MAX } else { broker_epoch(kernel, node) };
        let known = self.doomed.entry(node).or_insert(until);
        *known = until.max(*known);
    }

    /// Notes that the admin will unregister `node`. That may take long, and more than one request.
    pub(crate) fn forget(&mut self, kernel: &SimKernel, node: NodeId) {
        self.forgotten.insert(node, kernel.now());
    }

    /// Looks at the admin's progress. A broker that it no longer asks about has been unregistered, under its present
    /// registration or an earlier one.
    fn look(&mut self, kernel: &SimKernel) {
        self.moves.settle(kernel);
        let Some(Node::Admin(admin)) = kernel.machine(ADMIN) else { return };
        // A request made at this very moment may not have reached the admin yet.
        let done = |(node, asked): (&NodeId, &Time)| {
            (kernel.now() > *asked && !admin.unregisters(node.0 as i32)).then_some(*node)
        };
        let done: Vec<NodeId> = self.forgotten.iter().filter_map(done).collect();
        for node in done {
            self.forgotten.remove(&node);
            self.doom(kernel, node, false);
        }
    }

    /// Whether the partitions that the plan creates survive a power loss of `node` in the middle of a later step. An idle
    /// broker may take that step only when it has got one of them.
    pub(crate) fn may_lose_power_later(&self, plan: &Plan, node: NodeId) -> bool {
        let others = self.struck.iter().filter(|&(&other, &loses)| loses && other != node).count() as u32;
        let mut placed = plan.faults.iter().filter_map(|fault| match &fault.action {
            Action::AlterTopic(more) if more.partitions.is_some() => self.topics.get(&Str::from(more.topic.as_str())),
            Action::RecreateTopic(again) => self.topics.get(&Str::from(again.topic.as_str())),
            _ => None,
        });
        !self.is_on() || placed.all(|&(flushed, least)| flushed || others + 1 < least)
    }

    /// Notes that `node` will die in the middle of one of its next steps. With `loses`, it loses written data; without,
    /// only its eligibility.
    pub(crate) fn strike(&mut self, node: NodeId, loses: bool) {
        *self.struck.entry(node).or_default() |= loses;
    }

    /// Notes that `node` is down. If it was to die in the middle of a step, it did so under its present registration.
    pub(crate) fn fell(&mut self, kernel: &SimKernel, node: NodeId) {
        if let Some(loses) = self.struck.remove(&node) {
            // The damage also hits the partitions that the broker received since the fault was due.
            let epoch = broker_epoch(kernel, node);
            self.damaged.iter_mut().filter(|((of, _), _)| *of == node).for_each(|(_, known)| *known = epoch);
            let held: Vec<_> = self.held(kernel, node).into_iter().filter(|_| loses).collect();
            self.damaged.extend(held.into_iter().map(|id| ((node, id), epoch)));
            self.doom(kernel, node, false);
        }
    }

    /// Notes the end of a fault that stops every process of `node`.
    pub(crate) fn spare(&mut self, kernel: &SimKernel, node: NodeId) {
        let until = broker_epoch(kernel, node);
        self.doomed.insert(node, until);
    }

    /// Sets the ids of the topics.
    pub(crate) fn name_topics(&mut self, ids: &BTreeMap<Str, Uuid>) {
        self.ids = ids.iter().map(|(name, id)| (*id, name.clone())).collect();
    }

    /// Whether the damage may be done to `node`. If so, the atlas notes it.
    pub(crate) fn allows(&mut self, kernel: &SimKernel, node: NodeId, damage: Damage) -> bool {
        self.look(kernel);
        let hit: Vec<TopicIdPartition> = self.hit(kernel, node, damage);
        if self.is_on() && !(self.is_survivable(kernel, node, damage, &hit) && self.may_stop(kernel, node)) {
            return false;
        }
        let has_copy = |&id: &_| in_sync(kernel, id).any(|other| other != node && self.is_whole(kernel, other, id));
        let keeps_a_copy = self.is_protecting && self.only_copies;
        if keeps_a_copy && matches!(damage, Damage::Lost | Damage::PowerLoss) && !hit.iter().all(has_copy) {
            return false;
        }
        let epoch = broker_epoch(kernel, node);
        self.damaged.extend(hit.into_iter().map(|id| ((node, id), epoch)));
        if damage == Damage::Death {
            self.dead.insert(node);
            self.doom(kernel, node, true);
        }
        if matches!(damage, Damage::Lost | Damage::PowerLoss | Damage::Unclean) {
            self.doom(kernel, node, false);
        }
        match damage {
            Damage::SyncFailure => self.unsynced.insert(node),
            Damage::PowerLoss => self.unsynced.remove(&node),
            Damage::Corruption | Damage::Death | Damage::Lost | Damage::Unclean => false,
        };
        true
    }

    /// Whether `node` may lose its metadata log.
    pub(crate) fn may_forget(&self, kernel: &SimKernel, node: NodeId) -> bool {
        if !self.is_on() || !self.voters.contains(&node) {
            return true;
        }
        let truth = kernel.observer().checks.invariants.truth();
        let (end, newest) = (truth.committed_end(METADATA_LOG), truth.quorum_leader().map(|(epoch, _)| epoch));
        let knows_all = |voter: &NodeId| {
            known(kernel, *voter)
                .is_some_and(|known| known.flushed >= end && newest.is_some() && known.follows == newest)
                && truth.holds_committed(METADATA_LOG, *voter)
        };
        self.voters.len() > 2 && self.voters.iter().filter(|voter| **voter != node).all(knows_all)
    }

    /// Notes that `node` loses its metadata log.
    pub(crate) fn forgets(&mut self, kernel: &SimKernel, node: NodeId) {
        if self.voters.contains(&node) {
            self.forgetful.insert(node, kernel.observer().checks.invariants.truth().committed_end(METADATA_LOG));
        }
    }

    /// Whether a voter lacks metadata that it once had.
    fn is_any_forgetful(&self, kernel: &SimKernel) -> bool {
        let knows = |voter, end| known(kernel, voter).is_some_and(|known| known.committed >= end);
        self.forgetful.iter().any(|(&voter, &end)| !knows(voter, end))
    }

    /// Whether `node` may be shut down. If so, the atlas notes it.
    pub(crate) fn allows_clean_stop(&mut self, kernel: &SimKernel, node: NodeId) -> bool {
        self.look(kernel);
        let is_left_to_others = |state: &PartitionState| {
            let id = state.partition;
            let members = state.isr.iter().chain(&state.elr).map(|&member| NodeId(member as u32));
            let mut others = members.clone().filter(|&member| member != node);
            let bad = |member| self.dead.contains(&member) || self.is_damaged(kernel, member, id);
            members.clone().any(|member| member == node)
                && others.clone().any(bad)
                && !others.any(|member| self.is_whole(kernel, member, id) && self.stays(kernel, member))
        };
        if self.is_on() && kernel.observer().known.partitions.values().any(is_left_to_others) {
            return false;
        }
        if !is_registered(kernel, node) {
            if self.is_on() && !self.may_stop(kernel, node) {
                return false;
            }
            self.doom(kernel, node, false);
        }
        self.stopping.insert(node, broker_epoch(kernel, node));
        true
    }

    /// Whether `node` was not shut down, or has registered since.
    fn stays(&self, kernel: &SimKernel, node: NodeId) -> bool {
        self.stopping.get(&node).is_none_or(|&until| broker_epoch(kernel, node) > until)
    }

    /// Whether a partition may be reassigned to these replicas, or its reassignment be cancelled (none). If so, the
    /// atlas notes it. A cancellation is not allowed while a replica is damaged: added replicas leave at once, and they
    /// may be the only whole ones.
    pub(crate) fn allows_move(&mut self, kernel: &SimKernel, id: TopicIdPartition, to: Option<&[i32]>) -> bool {
        self.look(kernel);
        let whole = |node| !self.is_damaged(kernel, node, id);
        let may = !self.is_on()
            || match to {
                Some(replicas) => self.leaves_enough(id, replicas, None) && self.can_be_left_to(kernel, id, replicas),
                None => self.moves.replicas(kernel, id).into_iter().all(whole),
            };
        if let Some(topic) = self.ids.get(&id.topic).filter(|_| may) {
            self.moves.begin(kernel, id, topic.clone(), to);
        }
        may
    }

    /// Whether a reassignment of the partition may be under way.
    pub(crate) fn is_moving(&mut self, kernel: &SimKernel, id: TopicIdPartition) -> bool {
        self.moves.settle(kernel);
        self.moves.targets(id).next().is_some()
    }

    /// Whether fewer than `min.insync.replicas` of these replicas are suspect, even with all of them in sync.
    fn can_be_left_to(&self, kernel: &SimKernel, id: TopicIdPartition, replicas: &[i32]) -> bool {
        let is_suspect = |node: &NodeId| {
            let known = self.damaged.get(&(*node, id));
            !self.dead.contains(node)
                && (self.is_leaving(kernel, *node)
                    || self.is_spoilt(kernel, *node)
                    || known.is_some_and(|&epoch| broker_epoch(kernel, *node) <= epoch))
        };
        let suspects = replicas.iter().map(|&replica| NodeId(replica as u32)).filter(is_suspect).count();
        suspects < replicas.len().min(self.settings(id).1 as usize)
    }

    /// Whether at least `min.insync.replicas` of these replicas are not dead after the death of `dies`.
    fn leaves_enough(&self, id: TopicIdPartition, replicas: &[i32], dies: Option<NodeId>) -> bool {
        let nodes = replicas.iter().map(|&replica| NodeId(replica as u32));
        let alive = nodes.filter(|node| Some(*node) != dies && !self.dead.contains(node)).count();
        alive >= replicas.len().min(self.settings(id).1 as usize)
    }

    /// Whether the other living voters are a majority of a quorum that has `fewer` voters. That is unknown during a change.
    fn has_majority_without(&self, kernel: &SimKernel, node: NodeId, fewer: usize) -> bool {
        let facts = kernel.observer().outside.real.as_ref().map(|real| real.facts().borrow());
        let listed = facts.as_ref().filter(|facts| !facts.voters.is_empty());
        let voters = self.voters.iter().filter(|voter| listed.is_none_or(|facts| facts.voters.contains(voter)));
        let left = voters.clone().filter(|&&voter| voter != node && !self.dead.contains(&voter)).count();
        listed.is_none_or(|facts| facts.pending_changes == 0) && left > voters.count().saturating_sub(fewer) / 2
    }

    /// Whether the quorum survives a change.
    pub(crate) fn may_change_voter(&self, kernel: &SimKernel, node: NodeId, change: VoterChange) -> bool {
        !self.is_on()
            || match change {
                VoterChange::Add => !self.dead.contains(&node),
                // Kafka itself keeps the last voter.
                VoterChange::Remove => {
                    self.dead.iter().all(|dead| *dead == node) || self.has_majority_without(kernel, node, 1)
                }
                VoterChange::Replace => !self.dead.contains(&node) && self.has_majority_without(kernel, node, 0),
            }
    }

    /// Whether the cluster can go on without `node` forever.
    fn may_die(&self, kernel: &SimKernel, node: NodeId) -> bool {
        let quorum = !self.voters.contains(&node)
            || self.has_majority_without(kernel, node, 0) && !self.is_any_forgetful(kernel);
        let is_left =
            |id, replicas: &[i32]| !replicas.contains(&(node.0 as i32)) || self.leaves_enough(id, replicas, Some(node));
        quorum
            && kernel.observer().known.partitions.values().all(|state| {
                let id = state.partition;
                is_left(id, &state.replicas) && self.moves.targets(id).all(|replicas| is_left(id, replicas))
            })
    }

    /// Whether a partition has no leader because `node` is dead. When `node` died, other replicas had everything it
    /// had. But a replica that is away for a moment, before anybody has noticed the death, leaves the ISR to the dead
    /// broker. When `node` starts again, it still has all its data.
    ///
    /// It is also missed if too few replicas of a partition live for a write. That happens to internal topics, which may be
    /// created after the death, and when a reassignment is cancelled.
    pub(crate) fn is_missed(&self, kernel: &SimKernel, node: NodeId) -> bool {
        let lacks = |state: &PartitionState| {
            let mut eligible = state.isr.iter().chain(&state.elr).map(|&member| NodeId(member as u32));
            let held = state.replicas.contains(&(node.0 as i32));
            held && match u32::try_from(state.leader) {
                Ok(leader) => self.is_starved(kernel, NodeId(leader), state),
                Err(_) => eligible.all(|member| self.dead.contains(&member)),
            }
        };
        self.is_on() && self.dead.contains(&node) && kernel.observer().known.partitions.values().any(lacks)
    }

    fn is_starved(&self, kernel: &SimKernel, leader: NodeId, state: &PartitionState) -> bool {
        let living = state.replicas.iter().filter(|&&id| !self.dead.contains(&NodeId(id as u32))).count();
        World(kernel).min_insync(leader, state.partition).is_some_and(|least| living < least as usize)
    }

    /// Notes that a dead broker starts again.
    pub(crate) fn rise(&mut self, node: NodeId) {
        self.dead.remove(&node);
    }

    /// The partitions whose replicas on `node` the damage hits.
    fn hit(&self, kernel: &SimKernel, node: NodeId, damage: Damage) -> Vec<TopicIdPartition> {
        let suffers = |id: &TopicIdPartition| match damage {
            Damage::Corruption | Damage::Death | Damage::Lost | Damage::SyncFailure => true,
            Damage::PowerLoss => self.unsynced.contains(&node) || !self.settings(*id).0,
            Damage::Unclean => false,
        };
        self.held(kernel, node).into_iter().filter(suffers).collect()
    }

    /// The partitions that `node` holds, or may hold soon.
    fn held(&self, kernel: &SimKernel, node: NodeId) -> Vec<TopicIdPartition> {
        let ids = kernel.observer().known.partitions.keys().copied();
        ids.filter(|id| self.moves.replicas(kernel, *id).contains(&node)).collect()
    }

    fn is_survivable(&self, kernel: &SimKernel, node: NodeId, damage: Damage, hit: &[TopicIdPartition]) -> bool {
        let loses_power = matches!(damage, Damage::Death | Damage::Lost | Damage::PowerLoss);
        if loses_power && self.voters.contains(&node) && self.unsynced.contains(&node) {
            return false;
        }
        let dies = damage == Damage::Death;
        if dies && !self.may_die(kernel, node) {
            return false;
        }
        hit.iter().filter(|&&id| !lacks_copies(kernel, id)).all(|&id| {
            let enough = dies || self.suspects_beside(kernel, node, id) + 1 < self.min_isr(kernel, id);
            // With enough sound replicas, no change that the leader has asked for can leave the partition to damaged ones.
            let counts = |&member: &NodeId| !dies || !is_being_removed(kernel, id, member);
            let others =
                in_sync(kernel, id).filter(counts).chain(self.eligible(kernel, id)).filter(|&other| other != node);
            let whole = |other| self.is_whole(kernel, other, id) && (!dies || self.stays(kernel, other));
            enough && others.into_iter().any(whole)
        })
    }

    /// The number of suspect replicas, without that of `node`: those that are damaged or may lose their eligibility.
    fn suspects_beside(&self, kernel: &SimKernel, node: NodeId, id: TopicIdPartition) -> usize {
        let leaving = |other| self.is_leaving(kernel, other) && !self.dead.contains(&other);
        let suspect = |&other: &NodeId| self.is_damaged(kernel, other, id) || leaving(other);
        self.others(kernel, node, id).filter(suspect).count()
    }

    /// The replicas of a partition without that of `node`.
    fn others(&self, kernel: &SimKernel, node: NodeId, id: TopicIdPartition) -> impl Iterator<Item = NodeId> {
        self.moves.replicas(kernel, id).into_iter().filter(move |&other| other != node)
    }

    /// The smallest ISR that acknowledges, or that a cancelled reassignment leaves: added replicas leave at once.
    fn min_isr(&self, kernel: &SimKernel, id: TopicIdPartition) -> usize {
        if self.moves.is_taken_back(id) {
            return 1;
        }
        let held = kernel.observer().known.partitions.get(&id).map_or(0, |state| state.replicas.len());
        let least = self.moves.targets(id).map(<[i32]>::len).fold(held, usize::min);
        least.min(self.settings(id).1 as usize)
    }

    /// Whether an unclean restart of `node` leaves no partition to a damaged replica alone.
    fn may_stop(&self, kernel: &SimKernel, node: NodeId) -> bool {
        kernel.observer().known.partitions.values().all(|state| {
            let id = state.partition;
            let mut eligible = state.isr.iter().map(|&id| NodeId(id as u32)).chain(self.eligible(kernel, id));
            // A replica out of sync counts too: an earlier fetch may still bring it into the ISR and cost others their
            // eligibility.
            let loses = self.moves.replicas(kernel, id).contains(&node) && !lacks_copies(kernel, id);
            if !loses || !self.others(kernel, node, id).any(|other| self.is_damaged(kernel, other, id)) {
                return true;
            }
            let enough = self.suspects_beside(kernel, node, id) + 1 < self.min_isr(kernel, id);
            enough && eligible.any(|other| other != node && self.is_whole(kernel, other, id))
        })
    }

    /// Whether `node` was stopped uncleanly and has not registered since, or may be stopped uncleanly.
    fn is_leaving(&self, kernel: &SimKernel, node: NodeId) -> bool {
        self.struck.contains_key(&node)
            || self.forgotten.contains_key(&node)
            || self.doomed.get(&node).is_some_and(|&until| broker_epoch(kernel, node) <= until)
    }

    /// Whether the replica on `node` has all the data that it should have, and cannot lose its eligibility.
    fn is_whole(&self, kernel: &SimKernel, node: NodeId, id: TopicIdPartition) -> bool {
        is_registered(kernel, node) && !self.is_leaving(kernel, node) && !self.is_damaged(kernel, node, id)
    }

    fn is_damaged(&self, kernel: &SimKernel, node: NodeId, id: TopicIdPartition) -> bool {
        if self.dead.contains(&node) {
            let state = kernel.observer().known.partitions.get(&id);
            return state
                .is_some_and(|state| state.isr.iter().chain(&state.elr).any(|&member| member == node.0 as i32));
        }
        let in_sync =
            || kernel.observer().known.partitions.get(&id).is_some_and(|state| state.isr.contains(&(node.0 as i32)));
        let healed = |&epoch: &i64| !self.struck.contains_key(&node) && broker_epoch(kernel, node) > epoch && in_sync();
        !self.damaged.get(&(node, id)).is_none_or(healed) || self.is_spoilt(kernel, node)
    }

    /// Whether `node` has, or will soon have, damage that neither a registration nor a copy repairs.
    fn is_spoilt(&self, kernel: &SimKernel, node: NodeId) -> bool {
        self.struck.get(&node).is_some_and(|&loses| loses)
            || self.unsynced.contains(&node)
            || kernel.disk(node).is_rotten()
    }

    /// The replicas out of the ISR that the cluster must be able to elect.
    fn eligible<'k>(&self, kernel: &'k SimKernel, id: TopicIdPartition) -> impl Iterator<Item = NodeId> + use<'k> {
        let replicas = kernel.observer().known.partitions.get(&id).map_or(0, |state| state.replicas.len());
        kernel.observer().known.eligible.of(id, replicas.min(self.settings(id).1 as usize))
    }

    fn settings(&self, id: TopicIdPartition) -> (bool, u32) {
        self.ids.get(&id.topic).and_then(|name| self.topics.get(name)).copied().unwrap_or(self.internal)
    }
}

/// The least `min.insync.replicas` of the internal topics. A partition with one replica is spared every loss anyway.
fn internal_min_insync(plan: &Plan) -> u32 {
    let transactions = crate::build::broker_settings(plan).transactions;
    let is_set = plan.cluster.broker_settings().0.keys().any(|name| name.starts_with("transaction.state.log."));
    let own =
        if is_set && transactions.topic_replication_factor > 1 { transactions.topic_min_isr as u32 } else { u32::MAX };
    own.min(plan.cluster.offsets_min_insync)
}
