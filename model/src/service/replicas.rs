//! high-watermark-advances, follower-rejoins, no-needless-shrink and stalled-follower-leaves: what replication owes to
//! replicas that are alive and connected.

use tribunal_common::{PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};

use super::agenda::Agenda;
use super::{Limits, Look, Scene, Topics, ending, rounded, violation};
use crate::partition_map::PartitionMap;
use crate::truth::Partition;
use crate::{Property, Truth, Violation};

/// An offset that every in-sync replica holds and that the leader's high watermark has not reached.
#[derive(Clone, Copy, Debug)]
struct Due {
    since: Time,
    end: i64,
    /// The leader epoch and the partition epoch.
    version: (i32, i32),
}

/// A follower outside the ISR.
#[derive(Clone, Copy, Debug)]
struct Outside {
    leader_epoch: i32,
    since: Time,
    /// The time for which it held everything below the high watermark and the start of the epoch, at the looks since then.
    held: Span,
    /// Its log end, and since when that has been the same while the leader had more.
    end: i64,
    stands_since: Time,
}

/// A follower in the ISR that lacked records of its leader at the last look.
#[derive(Clone, Copy, Debug)]
struct Behind {
    end: i64,
    /// The number of looks in a row before that at which it lacked records too, and since each of which it has appended.
    chases: u32,
    /// The first look at which its log had this end.
    since: Time,
}

type AllBehind = SortedMap<(TopicIdPartition, NodeId), Behind>;

impl Behind {
    fn is_outrun(&self) -> bool {
        self.chases >= 2
    }
}

/// The ISR of a partition, as the newest committed state says.
#[derive(Clone, Debug)]
struct InSync {
    partition_epoch: i32,
    leader: i32,
    isr: Vec<i32>,
    /// The replicas that the present leader added, each with the time.
    added: Vec<(i32, Time)>,
}

/// A replica that left the ISR while its leader stayed.
#[derive(Clone, Copy, Debug)]
struct Left {
    at: Time,
    partition: TopicIdPartition,
    leader: NodeId,
    follower: NodeId,
    /// The time at which this leader added it.
    added: Option<Time>,
}

/// A partition whose leader has started in the epoch that the committed metadata names.
#[derive(Clone, Copy)]
struct Led<'t> {
    partition: &'t Partition,
    state: &'t PartitionState,
    leader: NodeId,
    /// The leader's log end.
    end: i64,
}

impl<'t> Led<'t> {
    /// `None` if the partition has no such leader, is deleted, or waits for the leader of an unclean election.
    fn of(partition: &'t Partition) -> Option<Led<'t>> {
        let (_, state) = partition.state.as_ref()?;
        let leader = NodeId(u32::try_from(state.leader).ok()?);
        let is_judged = !partition.removed && !partition.awaits_unclean_leader();
        let has_started = partition.leads(leader) == Some(state.leader_epoch);
        (is_judged && has_started).then(|| Led { partition, state, leader, end: partition.log_end(leader) })
    }

    /// The partition epoch and the leader's log end.
    fn progress(self) -> (i32, i64) {
        (self.state.partition_epoch, self.end)
    }

    fn followers(self) -> impl Iterator<Item = NodeId> {
        self.state.replicas.iter().map(|id| NodeId(*id as u32)).filter(move |node| *node != self.leader)
    }

    fn is_in_sync(self, node: NodeId) -> bool {
        self.state.isr.contains(&(node.0 as i32))
    }

    /// Whether every log in the ISR ends where the leader's does.
    fn is_level(self) -> bool {
        self.state.isr.iter().all(|&id| self.partition.log_end(NodeId(id as u32)) == self.end)
    }

    /// The offset that the high watermark must reach. -1 if the ISR is too small, or a member has other records.
    fn committable_end(self, min_insync: usize) -> i64 {
        let is_enough = self.state.isr.len() >= min_insync.min(self.state.replicas.len());
        if is_enough { held_by_all(self.partition, self.leader, self.state) } else { -1 }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Followers {
    due: SortedMap<TopicIdPartition, Due>,
    outside: SortedMap<(TopicIdPartition, NodeId), Outside>,
    behind: AllBehind,
    /// Followers that were outrun until the last look, and level at it. Their leaders learn that only from the next fetch.
    just_level: SortedSet<(TopicIdPartition, NodeId)>,
    in_sync: PartitionMap<InSync>,
    /// By index of the partition: its partition epoch and its leader's log end, if at the last look every replica was in
    /// sync and everything was committed. Nothing can be due until one of them changes, or a follower's log ends
    /// elsewhere.
    at_rest: Vec<Option<(i32, i64)>>,
    agenda: Agenda,
    /// Since the last look.
    left: Vec<Left>,
    /// The brokers that were unregistered or shut down, each with the last time.
    sent_away: SortedMap<NodeId, Time>,
}

impl Followers {
    pub(super) fn committed(&mut self, at: Time, state: &PartitionState) {
        let (partition_epoch, leader) = (state.partition_epoch, state.leader);
        let new = || InSync { partition_epoch, leader, isr: state.isr.clone(), added: Vec::new() };
        let known = self.in_sync.get_or_insert_with(state.partition, new);
        if known.partition_epoch >= state.partition_epoch {
            return;
        }
        let before = std::mem::replace(known, new());
        let Ok(leader) = u32::try_from(state.leader) else { return };
        if before.leader != state.leader {
            return;
        }
        let gone = |id: &&i32| !state.isr.contains(id) && state.replicas.contains(id);
        let left = before.isr.iter().filter(gone).map(|&id| Left {
            at,
            partition: state.partition,
            leader: NodeId(leader),
            follower: NodeId(id as u32),
            added: before.added.iter().find(|(added, _)| *added == id).map(|(_, at)| *at),
        });
        self.left.extend(left);
        let new = state.isr.iter().filter(|id| !before.isr.contains(id)).map(|&id| (id, at));
        known.added = before.added.into_iter().filter(|(id, _)| state.isr.contains(id)).chain(new).collect();
    }

    pub(super) fn sent_away(&mut self, at: Time, broker: i32) {
        self.sent_away.extend(u32::try_from(broker).map(|broker| (NodeId(broker), at)));
    }

    /// Replicas that left the ISR while nothing kept them from fetching. A broker that was fenced had to leave.
    fn needless<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits, found: &mut Vec<Violation>) {
        for Left { at, partition, leader, follower, added } in self.left.drain(..) {
            // As in Kafka, a replica joins at the high watermark, and leaves if it has not reached the leader's end in time.
            if added.is_some_and(|added| at < added + limits.lag) {
                continue;
            }
            // A fetch ends with its segment, so producers may write faster than a follower fetches. Several of them can do
            // so with acks=all too.
            let key = (partition, follower);
            if self.behind.get(&key).is_some_and(Behind::is_outrun) || self.just_level.contains(&key) {
                continue;
            }
            // A leader that has just started has not heard its followers yet.
            let started = look.truth.partition(partition).and_then(|one| one.leaderships.last());
            if started.is_some_and(|leadership| at < leadership.at + limits.lag) {
                continue;
            }
            let active = look.truth.node(follower).is_none_or(|broker| !broker.inactive)
                && self.sent_away.get(&follower).is_none_or(|away| *away + limits.settle_replica < at);
            let calm = look.calm_with_controller([leader, follower]).filter(|_| active);
            let Some(calm) = calm.filter(|calm| *calm + limits.settle_replica < at) else { continue };
            let names = &look.truth.names;
            let detail = format!(
                "{}: {} leaves the ISR, and nothing has kept it from its leader {} for {:?}",
                names.of_partition(partition),
                names.of_node(follower),
                names.of_node(leader),
                rounded(at.since(calm))
            );
            found.push(ending(
                violation(Property::NoNeedlessShrink, Some(partition), at, follower, detail),
                at,
                "leaves the ISR",
            ));
        }
    }

    /// Forgets what it knows by the indexes of partitions, because the next look gets another truth.
    pub(super) fn forget_indexes(&mut self) {
        self.at_rest.clear();
        self.agenda = Agenda::default();
    }

    pub(super) fn look<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        topics: &Topics,
        found: &mut Vec<Violation>,
    ) {
        self.needless(look, limits, found);
        let before = std::mem::take(&mut self.behind);
        self.just_level.clear();
        self.at_rest.resize(look.truth.partitions.len(), None);
        for index in self.agenda.take(look.now, look.truth) {
            let partition = &look.truth.partitions[index];
            let Some(led) = Led::of(partition) else {
                self.at_rest[index] = None;
                self.forget_waits(partition.id);
                continue;
            };
            if self.at_rest[index] == Some(led.progress()) && led.is_level() {
                continue;
            }
            self.at_rest[index] = None;
            let Some(served) = look.scene.high_watermark(led.leader, partition.id) else {
                self.agenda.revisit(index);
                continue;
            };
            let end = led.committable_end(look.min_insync(topics, led.leader, partition.id));
            if served == led.end && end == led.end && led.state.isr.len() == led.state.replicas.len() {
                self.at_rest[index] = Some(led.progress());
            }
            found.extend(self.high_watermark(look, limits, partition, (led.leader, led.state), (served, end)));
            for follower in led.followers() {
                found.extend(match led.is_in_sync(follower) {
                    true => self.follower_in_sync(look, limits, led, follower, &before),
                    false => self.follower(look, limits, partition, (led.leader, led.state), (follower, served)),
                });
            }
            let may_rejoin = |follower| !led.is_in_sync(follower) && is_active(look.truth, follower);
            if served < led.end || !led.is_level() || led.followers().any(may_rejoin) {
                self.agenda.revisit(index);
            }
        }
    }

    /// Forgets how long the high watermark and the followers of a partition have been due.
    fn forget_waits(&mut self, id: TopicIdPartition) {
        self.due.remove(&id);
        let followers = (id, NodeId(0))..=(id, NodeId(u32::MAX));
        self.outside.extract_if(followers, |_, _| true).for_each(drop);
    }

    /// Notes whether a follower in the ISR lacks records, and judges it if it does. `before` has those that did at the last look.
    fn follower_in_sync<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        led: Led<'_>,
        follower: NodeId,
        before: &AllBehind,
    ) -> Option<Violation> {
        let key = (led.partition.id, follower);
        self.outside.remove(&key);
        let before = before.get(&key);
        let end = led.partition.log_end(follower);
        if end >= led.end {
            if before.is_some_and(Behind::is_outrun) {
                self.just_level.insert(key);
            }
            return None;
        }
        let chases = before.filter(|before| before.end < end).map_or(0, |before| before.chases + 1);
        let since = before.filter(|before| before.end == end).map_or(look.now, |before| before.since);
        self.behind.insert(key, Behind { end, chases, since });
        stalled(look, limits, led.partition, led.leader, (follower, since))
    }

    fn high_watermark<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        partition: &Partition,
        (leader, state): (NodeId, &PartitionState),
        (served, end): (i64, i64),
    ) -> Option<Violation> {
        let (id, version) = (partition.id, (state.leader_epoch, state.partition_epoch));
        if served >= end {
            self.due.remove(&id);
            return None;
        }
        let due = self.due.entry(id).or_insert(Due { since: look.now, end, version });
        if due.version != version || served >= due.end || end < due.end {
            *due = Due { since: look.now, end, version };
        }
        let nodes = state.isr.iter().map(|&member| NodeId(member as u32)).chain([leader]);
        let since = look.calm_with_controller(nodes)?.max(due.since);
        if look.now.since(since) <= limits.high_watermark {
            return None;
        }
        let names = &look.truth.names;
        let (who, isr) = (names.of_node(leader), names.of_brokers(&state.isr));
        let detail = format!(
            "{}: {who} keeps its high watermark at {served}, and all of its ISR ({isr}) has held offsets up to {} for {:?}",
            names.of_partition(id),
            due.end - 1,
            rounded(look.now.since(since))
        );
        let text = format!("keeps high watermark {served}, while {isr} hold everything below {}", due.end);
        Some(ending(violation(Property::HighWatermarkAdvances, Some(id), look.now, leader, detail), due.since, text))
    }

    fn follower<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        partition: &Partition,
        (leader, state): (NodeId, &PartitionState),
        (follower, served): (NodeId, i64),
    ) -> Option<Violation> {
        let key = (partition.id, follower);
        if !is_active(look.truth, follower) {
            self.outside.remove(&key);
            return None;
        }
        let undisturbed = look.calm_with_controller([leader, follower]);
        // The time goes on after a lasting fault, so that the strict look can count the excused case.
        let strictly = || {
            look.truth.lasting_faults(look.now).next()?;
            Look::new(look.now, look.truth, look.scene, true).calm_with_controller([leader, follower])
        };
        let Some(calm) = undisturbed.or_else(strictly) else {
            self.outside.remove(&key);
            return None;
        };
        let (end, last) = (partition.log_end(follower), partition.log_end(leader));
        let new = Outside {
            leader_epoch: state.leader_epoch,
            since: look.now,
            held: Span::ZERO,
            end,
            stands_since: look.now,
        };
        let outside = self.outside.entry(key).or_insert(new);
        if outside.leader_epoch != state.leader_epoch || calm > outside.since {
            *outside = new;
        }
        // An earlier leader may have committed all that this one began with, so a follower needs that too (KAFKA-7128).
        let leadership = partition.leaderships.iter().rfind(|leadership| leadership.epoch == state.leader_epoch);
        if end >= served && leadership.is_none_or(|leadership| end >= leadership.end) {
            outside.held = outside.held + limits.look;
        }
        if end != outside.end || end >= last {
            (outside.end, outside.stands_since) = (end, look.now);
        }
        let stands = look.now.since(outside.stands_since);
        if undisturbed.is_none() || outside.held.max(stands) <= limits.in_sync {
            return None;
        }
        let names = &look.truth.names;
        let (called, who) = (names.of_partition(partition.id), names.of_node(follower));
        let (detail, since, text) = if outside.held > limits.in_sync {
            let held = outside.held;
            let detail = format!(
                "{called}: {who} has held everything below high watermark {served} for {held:?}, and is not in the ISR"
            );
            (
                detail,
                Time(look.now.0.saturating_sub(held.0)),
                format!("has caught up, and stays outside the ISR {}", names.of_brokers(&state.isr)),
            )
        } else {
            let stands = rounded(stands);
            let detail = format!(
                "{called}: {who} has stood at log end {end} for {stands:?}, and its leader's log ends at {last}"
            );
            (detail, outside.stands_since, format!("fetches nothing beyond log end {end}"))
        };
        Some(ending(violation(Property::FollowerRejoins, Some(partition.id), look.now, follower, detail), since, text))
    }
}

/// Whether the committed metadata lets a broker join an ISR.
fn is_active(truth: &Truth, broker: NodeId) -> bool {
    !truth.metadata.registers() || truth.node(broker).is_some_and(|broker| !broker.inactive)
}

/// A follower that is still in the ISR, although it has lacked records and fetched none from `since` on.
fn stalled<S: Scene>(
    look: &Look<'_, S>,
    limits: &Limits,
    partition: &Partition,
    leader: NodeId,
    (follower, since): (NodeId, Time),
) -> Option<Violation> {
    // A leader does not know what a follower has lost in a restart.
    if look.now.since(since) <= limits.settle_replica || partition.replica(follower)?.settling {
        return None;
    }
    let since = look.calm_with_controller([leader])?.max(since).max(partition.leaderships.last()?.at);
    let lasts = rounded(look.now.since(since));
    (lasts > limits.settle_replica).then(|| {
        let (names, end) = (&look.truth.names, partition.log_end(follower));
        let what = format!("keeps {} in the ISR with log end {end}", names.of_node(follower));
        let (called, who, own) = (names.of_partition(partition.id), names.of_node(leader), partition.log_end(leader));
        let detail = format!("{called}: {who} {what} for {lasts:?}, and its own log ends at {own}");
        ending(
            violation(Property::StalledFollowerLeaves, Some(partition.id), look.now, leader, detail),
            since + limits.lag,
            what,
        )
    })
}

/// The offset below which the whole ISR has the leader's records; -1 if a member has others.
fn held_by_all(partition: &Partition, leader: NodeId, state: &PartitionState) -> i64 {
    let members = || state.isr.iter().map(|&id| NodeId(id as u32)).chain([leader]);
    // A follower that restarts stays in the ISR, and fetches once the session of its former incarnation has ended.
    if members().any(|member| partition.replica(member).is_none_or(|replica| replica.settling)) {
        return -1;
    }
    let end = members().map(|member| partition.log_end(member)).min().unwrap_or(-1);
    let Some(own) = partition.replica(leader).map(|replica| replica.log.below(end)) else { return -1 };
    if members().all(|member| member == leader || partition.equals(member, end, own)) { end } else { -1 }
}
