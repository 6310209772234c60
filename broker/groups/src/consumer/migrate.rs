//! Groups that change between the classic and the consumer protocol while they have members.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal_common::SaferPath;
use tribunal_contract::{SortedSet, StableSort};
use tribunal_protocol::messages::group_metadata_key::GroupMetadataKey;
use tribunal_protocol::{ErrorCode, GroupRecord, Str};

use crate::consumer::draft::{Classic, Draft};
use crate::consumer::heartbeat::Refusal;
use crate::consumer::member::{ClassicPart, ConsumerMember, Partitions, Progress};
use crate::consumer::records;
use crate::consumer_protocol::{self as wire, Subscription};
use crate::group::{Group, State};
use crate::member::Member;
use crate::out::{Alarm, Out};

/// A member of the classic protocol with its subscription and its assignment.
type Converted<'a> = (&'a Member, Subscription, Vec<(Str, i32)>);

impl Group {
    /// Whether there is more than committed offsets.
    pub(crate) fn exists(&self) -> bool {
        self.state != State::Empty || self.generation > 0 || !self.members.is_empty() || !self.pending.is_empty()
    }
}

impl Draft<'_> {
    /// Makes a group of the consumer protocol from one of the classic protocol. Its members stay, with their
    /// partitions.
    pub(crate) fn upgrade(&mut self, group: &Group) -> Result<(), Refusal> {
        self.end_classic(group.generation > 0);
        if group.members.is_empty() {
            return Ok(());
        }
        let refuse = |why| Err(Refusal::new(ErrorCode::GroupIdNotFound, why));
        let protocol = group.protocol.clone().or_else(|| group.select_protocol()).unwrap_or_default();
        if !self.cx.cfg.consumer.migration.upgrades() {
            return refuse("The group uses the classic protocol, and group.consumer.migration.policy keeps it there");
        }
        if !group.of_consumers() {
            return refuse("The group uses the classic protocol, and its members are no consumers");
        }
        if usize::try_from(self.cx.cfg.consumer.max_size).is_ok_and(|max| group.members.len() > max) {
            return refuse("The group uses the classic protocol, and has more members than group.consumer.max.size");
        }
        let mut members = Vec::with_capacity(group.members.len());
        for member in group.members.values() {
            let subscription = wire::subscription(&member.metadata(&protocol));
            let (Some(subscription), Some(assigned)) = (subscription, wire::assignment(&member.assignment)) else {
                return refuse("The group uses the classic protocol, and a member's subscription cannot be read");
            };
            if assigned.has_user_data {
                return refuse("The group uses the classic protocol, and an assignor that the broker does not have");
            }
            members.push((member, subscription, assigned.partitions));
        }
        let owned = self.owned(&members);
        for ((member, subscription, _), assigned) in members.into_iter().zip(owned) {
            let member_now = ConsumerMember {
                instance: member.instance.clone(),
                rack: subscription.rack,
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                topics: subscription.topics.into_iter().collect(),
                pattern: None,
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                assignor: None,
                classic: Some(ClassicPart {
                    session_timeout_ms: member.session_timeout_ms,
                    protocols: member.protocols.clone(),
                }),
                epoch: group.generation,
                previous_epoch: group.generation,
                progress: Progress::Stable,
                assigned,
                revoking: Partitions::new(),
            };
            self.write(member_now.description(&self.id, &member.id));
            self.write(records::target(&self.id, &member.id, &member_now.assigned));
            self.write(member_now.place(&self.id, &member.id));
        }
        // Amid a rebalance, or after partitions were added, some have no owner. A static member that returns begins no epoch
        // by itself, but a hash that no topics have does.
        let hash =
            if group.state == State::Stable && self.is_all_assigned() { self.next.hash_topics(self.topics) } else { 0 };
        self.write(records::epoch(&self.id, group.generation, hash));
        self.write(records::target_epoch(&self.id, group.generation));
        Ok(())
    }

    /// Whether every partition of the subscribed topics has an owner, and no member has one of another topic.
    fn is_all_assigned(&self) -> bool {
        let (mut counts, mut owned) = (BTreeMap::new(), 0);
        for member in self.next.members.values() {
            let subscribed = self.next.topics_of(member, self.topics, &mut counts);
            if member.assigned.keys().any(|topic| !subscribed.contains(topic)) {
                return false;
            }
            owned += member.assigned.values().map(BTreeSet::len).sum::<usize>();
        }
        owned >= counts.values().map(|count| *count as usize).sum()
    }

    /// The partitions that the members own. In the middle of a rebalance the coordinator has no assignment, but
    /// cooperative members still own partitions, and have said so when they joined. The newest claim counts. A partition that
    /// the last assignment took away counts too, unlike in Kafka: its member may not have revoked it yet.
    fn owned(&mut self, members: &[Converted<'_>]) -> Vec<Partitions> {
        let mut claims: Vec<(i32, usize, &(Str, i32))> = Vec::new();
        for (at, (_, subscription, assigned)) in members.iter().enumerate() {
            claims.extend(assigned.iter().map(|partition| (i32::MAX, at, partition)));
            claims.extend(subscription.owned.iter().map(|partition| (subscription.generation, at, partition)));
        }
        claims.stable_sort_by_key(|(generation, at, _)| (std::cmp::Reverse(*generation), *at));
        let mut owned = vec![Partitions::new(); members.len()];
        let mut taken = SortedSet::new();
        for (generation, at, (topic, partition)) in claims {
            let found = self.topics.find(topic).filter(|(_, count)| (0..*count).contains(partition));
            if let Some((topic, _)) = found
                && taken.insert((topic, *partition))
            {
                self.safer.add_if(SaferPath::UpgradeDuringRevocation, generation != i32::MAX);
                owned[at].entry(topic).or_default().insert(*partition);
            }
        }
        owned
    }

    /// Makes a group of the classic protocol, if every member except `leaving` uses that protocol. Returns whether it
    /// did.
    pub(crate) fn downgrade(&mut self, leaving: &[Str], out: &mut Out) -> bool {
        let of_consumer_protocol = self.next.members.len() - self.next.index.classic;
        if self.next.index.classic == 0 || of_consumer_protocol > leaving.len() {
            return false;
        }
        let staying: Vec<(&Str, &ConsumerMember)> = self
            .next
            .members
            .iter()
            .filter(|(id, _)| !leaving.contains(id))
            .map(|(id, member)| (id, &**member))
            .collect();
        let fits = usize::try_from(self.cx.cfg.max_size).is_ok_and(|max| staying.len() <= max);
        let all_classic = staying.iter().all(|(_, member)| member.classic.is_some());
        if staying.is_empty() || !all_classic || !fits || !self.cx.cfg.consumer.migration.downgrades() {
            return false;
        }
        let mut group = Group::new(self.cx.now_ms);
        group.generation = self.next.epoch;
        let mut assignment: BTreeMap<Str, Bytes> = BTreeMap::new();
        for (id, member) in staying {
            let classic = member.classic.clone().unwrap_or_default();
            out.set(Alarm::Session { group: self.id.clone(), member: id.clone() }, classic.session_timeout_ms);
            out.cancel(Alarm::Rebalance { group: self.id.clone(), member: id.clone() });
            let version = classic.protocols.first().and_then(|(_, metadata)| wire::version_of(metadata)).unwrap_or(0);
            let target = self.next.target.get(id).map(|target| self.named(target)).unwrap_or_default();
            assignment.insert(id.clone(), wire::encode_assignment(version, &target));
            let joined = Member {
                id: id.clone(),
                instance: member.instance.clone(),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                session_timeout_ms: classic.session_timeout_ms,
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                protocols: classic.protocols,
                assignment: Bytes::new(),
                joining: None,
                syncing: None,
                is_new: false,
                is_absent: false,
            };
            group.add(joined, &Str::from_static(wire::TYPE));
        }
        group.protocol = group.select_protocol();
        // No member has made this assignment, and it lacks the partitions of those that leave. A coordinator that loads a
        // group without a leader knows that its rebalance is still due.
        group.leader = None;
        let value = group.to_record(&assignment);
        for record in self.next.tombstones(&self.id) {
            self.write(record);
        }
        self.records.push(GroupRecord::Group(GroupMetadataKey { group: self.id.clone() }, Some(value.clone())));
        self.classic = Classic::Begins(Box::new(value));
        true
    }
}
