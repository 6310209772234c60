//! The way of a member to its target assignment: it revokes first, and is given a partition only once nobody else may own
//! it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use tribunal_common::{GroupDefaults, ServerAssignor, planted};
use tribunal_protocol::{ErrorCode, Str, Uuid};

use crate::consumer::assignor::{Subscriber, assign};
use crate::consumer::draft::Draft;
use crate::consumer::group::{ConsumerGroup, Matched};
use crate::consumer::heartbeat::Refusal;
use crate::consumer::member::{ConsumerMember, Partitions, Progress};
use crate::consumer::topics::Topics;
use crate::consumer::{records, topics};
use crate::out::{Alarm, Out};

impl ConsumerGroup {
    /// The assignor that most members prefer, and the first of the broker's if they prefer none.
    pub(crate) fn assignor(&self, cfg: &GroupDefaults) -> ServerAssignor {
        let mut votes: BTreeMap<&Str, usize> = BTreeMap::new();
        for assignor in self.members.values().filter_map(|member| member.assignor.as_ref()) {
            *votes.entry(assignor).or_default() += 1;
        }
        let most = votes.into_iter().rev().max_by_key(|(_, count)| *count);
        let preferred = most.and_then(|(name, _)| ServerAssignor::from_name(name));
        preferred.or(cfg.consumer.assignors.first().copied()).unwrap_or(ServerAssignor::Uniform)
    }

    /// The members as an assignor sees them. The number of partitions of each subscribed topic is added to `counts`.
    fn subscribers(&self, topics: &dyn Topics, counts: &mut BTreeMap<Uuid, i32>) -> Vec<Subscriber<'_>> {
        let mut subscribers = Vec::with_capacity(self.members.len());
        // Members mostly subscribe to the same topics, which are then looked up once.
        let mut looked_up: Option<&ConsumerMember> = None;
        let mut subscribed = Rc::default();
        for (id, member) in &self.members {
            if looked_up.is_none_or(|other| other.topics != member.topics || other.pattern != member.pattern) {
                subscribed = Rc::new(self.topics_of(member, topics, counts));
                looked_up = Some(member);
            }
            let before = self.target.get(id).map(|target| &**target);
            subscribers.push(Subscriber {
                id,
                instance: member.instance.as_ref(),
                topics: Rc::clone(&subscribed),
                before,
            });
        }
        subscribers
    }
}

impl Draft<'_> {
    /// Looks up the topics that match regular expressions anew, if they may have changed. Returns whether any did.
    pub(crate) fn match_topics(&mut self) -> bool {
        let used: Vec<Str> = self.next.index.patterns.counts().keys().cloned().collect();
        let stale = self.next.memory.topics != self.topics.version();
        let mut changed = false;
        for pattern in used {
            let known = self.next.patterns.get(&pattern);
            if known.is_some() && !stale {
                continue;
            }
            let topics = topics::matching(&pattern, self.topics);
            if known.is_none_or(|known| known.topics != topics) {
                changed = true;
                let matched = Matched { topics, version: 0, at_ms: self.cx.now_ms };
                self.write(records::pattern(&self.id, &pattern, Some(&matched)));
            }
        }
        changed
    }

    /// Begins a new epoch if `bump` is set, or if the subscribed topics have changed.
    pub(crate) fn refresh(&mut self, bump: bool) {
        if !bump && self.next.memory.topics == self.topics.version() {
            return;
        }
        let hash = self.next.hash_topics(self.topics);
        if bump || hash != self.next.metadata_hash {
            let epoch = self.next.epoch + 1;
            self.write(records::epoch(&self.id, epoch, hash));
        }
        if self.next.has_old_metadata {
            self.write(records::no_old_metadata(&self.id));
        }
        let version = self.topics.version();
        if self.next.memory.topics != version {
            Arc::make_mut(&mut self.next).memory.topics = version;
        }
    }

    /// Computes the target assignment of the group's epoch, unless there is one.
    pub(crate) fn assign(&mut self) {
        if self.next.epoch <= self.next.target_epoch {
            return;
        }
        let group = Arc::clone(&self.next);
        let mut counts = BTreeMap::new();
        let members = group.subscribers(self.topics, &mut counts);
        let assigned = assign(group.assignor(self.cx.cfg), &members, &counts);
        for (member, partitions) in members.into_iter().zip(assigned) {
            if member.before != Some(&partitions) {
                self.write(records::target(&self.id, member.id, &partitions));
            }
        }
        self.write(records::target_epoch(&self.id, group.epoch));
    }

    /// Takes the next step of a member towards its target assignment. `owned` is what it says that it owns; `None` if it
    /// has not said so.
    pub(crate) fn reconcile(&mut self, id: &Str, owned: Option<&Partitions>, out: &mut Out) -> Result<(), Refusal> {
        let Some(member) = self.next.members.get(id).cloned() else { return Ok(()) };
        if member.is_reconciled_to(self.next.target_epoch) {
            return Ok(());
        }
        let from = match member.progress {
            Progress::Stable | Progress::Waiting => member.epoch,
            Progress::Revoking if still_owns(owned, &member.revoking) => return Ok(()),
            Progress::Revoking => member.epoch + 1,
            Progress::Unknown if owned.is_none_or(|owned| !owned.is_empty()) => {
                return Err(Refusal::new(ErrorCode::FencedMemberEpoch, "The state of the member is unknown"));
            }
            Progress::Unknown => self.next.target_epoch,
        };
        let next = self.step(id, &member, from, owned);
        if next == *member {
            return Ok(());
        }
        self.write(next.place(&self.id, id));
        if next.classic.is_none() {
            let alarm = Alarm::Rebalance { group: self.id.clone(), member: id.clone() };
            match next.progress {
                Progress::Revoking => out.set(alarm, next.rebalance_timeout_ms),
                _ => out.cancel(alarm),
            }
        }
        Ok(())
    }

    fn step(&self, id: &Str, member: &ConsumerMember, epoch: i32, owned: Option<&Partitions>) -> ConsumerMember {
        let nothing = Partitions::new();
        let target = self.next.target.get(id).map_or(&nothing, |target| &**target);
        let (mut keeps, mut revokes, mut gets) = (Partitions::new(), Partitions::new(), Partitions::new());
        let mut waits = false;
        for (&topic, partitions) in &member.assigned {
            let stays = |partition: &i32| target.get(&topic).is_some_and(|target| target.contains(partition));
            let (kept, revoked): (BTreeSet<i32>, BTreeSet<i32>) = partitions.iter().partition(|of| stays(of));
            put(&mut keeps, topic, kept);
            put(&mut revokes, topic, revoked);
        }
        for (&topic, partitions) in target {
            let has = |partition: &i32| keeps.get(&topic).is_some_and(|keeps| keeps.contains(partition));
            let mut new: BTreeSet<i32> = partitions.iter().copied().filter(|partition| !has(partition)).collect();
            let before = new.len();
            if !planted!(self.cx.bugs, Kip848) {
                new.retain(|partition| !self.next.is_held(topic, *partition));
            }
            waits |= new.len() < before;
            put(&mut gets, topic, new);
        }
        let mut next = ConsumerMember { previous_epoch: member.epoch, ..member.clone() };
        if !revokes.is_empty() && still_owns(owned, &revokes) {
            // It stays in its epoch until it has revoked these.
            (next.epoch, next.progress, next.assigned, next.revoking) = (epoch, Progress::Revoking, keeps, revokes);
            return next;
        }
        for (topic, partitions) in gets {
            keeps.entry(topic).or_default().extend(partitions);
        }
        next.epoch = self.next.target_epoch;
        next.progress = if waits { Progress::Waiting } else { Progress::Stable };
        (next.assigned, next.revoking) = (keeps, Partitions::new());
        next
    }
}

fn put(partitions: &mut Partitions, topic: Uuid, of: BTreeSet<i32>) {
    if !of.is_empty() {
        partitions.insert(topic, of);
    }
}

/// Whether a member may still own one of these partitions.
fn still_owns(owned: Option<&Partitions>, revoked: &Partitions) -> bool {
    let Some(owned) = owned else { return true };
    owned.iter().any(|(topic, of)| revoked.get(topic).is_some_and(|revoked| !revoked.is_disjoint(of)))
}
