//! Consumer groups: ownership, commits, and what was processed, judged on what coordinators and members report.

mod abandoned;
mod deliveries;
mod ending;
mod processed;
mod retention;

use std::ops::Range;

use tribunal_common::{ClientObs, GroupMember, METADATA_LOG, Obs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, SortedSet, Span, Time, prefetch};
use tribunal_protocol::Str;

use self::abandoned::Abandoned;
use self::processed::Processed;
use self::retention::Retention;
use crate::excuses::offsets::{Expiries, Rewinds, excuse_expiry};
use crate::offset_set::OffsetSet;
use crate::{Excused, Names, Property, Subject, Violation};

pub use self::deliveries::Deliveries;

/// A member has at most one commit in flight, and one that waits.
const COMMITS_UNDER_WAY: u8 = 2;

/// How the names of the API fuzzer's groups, topics and transactional ids begin.
pub const FUZZED: &str = "tribunal-fuzz";

/// A topic name and a partition number.
type TopicPartition = (Str, i32);

/// The promises of the applications of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct GroupPromise {
    /// The group's id.
    pub group: Str,
    /// The topics it subscribes to.
    pub topics: Vec<Str>,
    /// Whether it reads from the beginning and commits only what is processed.
    pub at_least_once: bool,
    /// Whether it processes only what is committed.
    pub at_most_once: bool,
}

/// The judge of the groups of a run. Without groups it costs nothing.
#[derive(Clone, Debug, Default, Hash)]
pub struct Groups {
    groups: IndexedMap<Str, Group>,
    promises: Vec<GroupPromise>,
    /// Whether groups without a promise are judged too.
    judges_all: bool,
    /// The committed offsets that went back for a reason that Kafka permits.
    excused: Vec<Excused>,
    /// `None` if it is not known how long offsets are kept.
    retention: Option<Retention>,
    /// For members that were reset: the number of their next commits that may be from before, and the offset of the reset.
    before_reset: IndexedMap<(NodeId, TopicPartition), (u8, i64)>,
    /// Offsets acknowledged to producers.
    acknowledged: IndexedMap<TopicIdPartition, OffsetSet>,
    /// Offsets that the auditor has read at the end.
    audited: IndexedMap<TopicIdPartition, OffsetSet>,
    /// The offsets up to which the run has waited for the groups.
    awaited: IndexedMap<TopicIdPartition, i64>,
    /// The highest log start offset that a replica has had.
    log_starts: IndexedMap<TopicIdPartition, i64>,
}

/// The known state of a group.
#[derive(Clone, Debug, Default, Hash)]
struct Group {
    /// The generations that began, by the end of the coordinator's log after their record.
    generations: SortedMap<i64, i32>,
    /// The member ids of each generation.
    members: SortedMap<i32, SortedSet<Str>>,
    /// The static members that another one has replaced within a generation (KIP-345).
    replaced: SortedSet<Str>,
    /// The instance id of each static member, by its member id.
    instances: SortedMap<Str, Str>,
    /// The members that hold a partition, as they know it.
    holders: IndexedMap<TopicPartition, SortedMap<NodeId, Hold>>,
    /// The last answered commit of each partition: generation, offset, and when it was answered.
    answered: IndexedMap<TopicPartition, (i32, i64, Time)>,
    abandoned: Abandoned,
    /// The lowest offset that a holder of each partition was reset to since its last answered commit.
    resets: SortedMap<TopicPartition, i64>,
    processed: IndexedMap<TopicIdPartition, Processed>,
    /// Deleted records that a member was reset to. A log start may go back if its leader fails before it is acknowledged,
    /// and a member that has just been told OFFSET_OUT_OF_RANGE then begins with them again. `deleted-as-asked` judges the broker.
    undeleted: Vec<(TopicIdPartition, Range<i64>)>,
    /// The topics whose offsets have expired while no member read them. The group begins them again. It is not known when
    /// that takes effect, because the removal may be lost with its coordinator.
    expired: SortedMap<Str, Expiries>,
    /// Whether a coordinator has removed the whole group.
    has_expired: bool,
    /// The brokers that have begun to coordinate since the last generation was reported. Nobody reports the generations whose
    /// records one of them has committed for its predecessor.
    reloaded_by: SortedSet<NodeId>,
}

impl Group {
    /// Whether this member may belong to a new group of the same id, whose generations count from 1 again. An empty group ends
    /// when it expires or changes its protocol. Nobody reports the next one if its record is committed by a later coordinator.
    fn may_have_begun_again(&self, member: &Str) -> bool {
        let is_known = self.replaced.contains(member) || self.members.values().any(|ids| ids.contains(member));
        !is_known || self.has_expired
    }

    fn rewinds(&self, key: &TopicPartition) -> Rewinds<'_> {
        Rewinds { partition: key.1, abandoned: self.abandoned.rewinds(key), expiries: self.expired.get(&key.0) }
    }
}

/// A member that holds a partition.
#[derive(Clone, Debug, Hash)]
struct Hold {
    member: Str,
    generation: i32,
}

impl Groups {
    /// The judge of these groups.
    pub fn new(promises: Vec<GroupPromise>) -> Groups {
        Groups { promises, ..Groups::default() }
    }

    /// The judge of groups that nobody has described, such as those of real clients.
    pub fn of_strangers() -> Groups {
        Groups::default().with_unknown_groups()
    }

    /// Also judges the coordinators of groups that have made no promise.
    pub fn with_unknown_groups(self) -> Groups {
        Groups { judges_all: true, ..self }
    }

    /// Also judges that no offset expires sooner than this after its commit, by the world's clock.
    pub fn with_retention(self, least: Span) -> Groups {
        Groups { retention: Some(Retention::new(least)), ..self }
    }

    /// A fault moves a clock by at most `shift`. One broker's clock stamps a commit, and another one's may let it expire.
    pub fn on_clock_fault(&mut self, shift: Span) {
        if let Some(Retention { clock_shift, .. }) = &mut self.retention {
            *clock_shift = Span(clock_shift.0.saturating_add(shift.0));
        }
    }

    /// Faults have moved the brokers' clocks apart by at most `shift` in all.
    pub(crate) fn follow_clocks(&mut self, shift: Span) {
        self.retention.iter_mut().for_each(|retention| retention.clock_shift = shift.max(retention.clock_shift));
    }

    /// Judges a group too that only an application knows. Nothing is said about when it commits.
    pub fn add(&mut self, group: &Str) {
        if !self.promises.iter().any(|promise| promise.group == *group) {
            let (group, topics) = (group.clone(), Vec::new());
            self.promises.push(GroupPromise { group, topics, at_least_once: false, at_most_once: false });
        }
    }

    /// Notes the log ends that the groups were given time to reach. A listener that processes a record again may write to its
    /// retry topic later still, and the run does not wait for that record.
    pub fn awaited(&mut self, ends: impl IntoIterator<Item = (TopicIdPartition, i64)>) {
        self.awaited = ends.into_iter().collect();
    }

    /// [Prefetches](prefetch) what an acknowledgement changes.
    #[inline]
    pub fn prefetch(&self, id: TopicIdPartition) {
        if let Some(acknowledged) = self.acknowledged.get(&id) {
            prefetch(acknowledged);
        }
    }

    /// Takes in an observation. `auditor` is the client that reads everything at the end.
    pub fn observe(
        &mut self,
        at: Time,
        node: NodeId,
        obs: &Obs,
        auditor: Option<NodeId>,
        names: &Names,
    ) -> Result<(), Box<Violation>> {
        if self.promises.is_empty() && !self.judges_all {
            return Ok(());
        }
        // Nobody reports for the members of a group that only the API fuzzer uses.
        if let Obs::GenerationStarted { group, .. } | Obs::OffsetCommitted { group, .. } = obs
            && group.starts_with(FUZZED)
        {
            return Ok(());
        }
        let seen = |property: Property, detail: String| {
            Err(Box::new(Violation {
                property,
                partition: None,
                at,
                node: Some(node),
                detail,
                cause: Vec::new(),
                subjects: Vec::from_iter(group_of(obs).map(|group| Subject::of(crate::Entity::Group(group.clone())))),
            }))
        };
        if let Some(retention) = &mut self.retention {
            retention.observe(at, node, obs);
        }
        match obs {
            Obs::GenerationStarted { group, generation, members, end } => {
                let known = self.groups.entry(group.clone()).or_default();
                // An expiry is reported when it is written, so generations of the old group may be reported after it.
                if let Some((_, last)) = known.generations.range(..*end).next_back()
                    && last > generation
                    && known.members.get(last).is_some_and(SortedSet::is_empty)
                {
                    known.members.clear();
                    // An empty group also ends when a member of the other protocol joins.
                    known.has_expired = true;
                }
                if std::mem::take(&mut known.reloaded_by).contains(&node) {
                    // Any member may have been out of the group in a generation that nobody has reported.
                    known.members.entry(generation - 1).or_default();
                }
                known.generations.insert(*end, *generation);
                let ids: SortedSet<Str> = members.iter().map(|member| member.id.clone()).collect();
                let before = known.members.insert(*generation, ids.clone()).unwrap_or_default();
                known.instances.extend(members.iter().filter_map(|one| Some((one.id.clone(), one.instance.clone()?))));
                known.replaced.extend(before.difference(&ids).cloned());
                match owned_twice(members) {
                    Some(why) => {
                        seen(Property::OneOwnerPerGeneration, format!("generation {generation} of {group}: {why}"))
                    }
                    None => Ok(()),
                }
            }
            Obs::OffsetCommitted { group, topic, partition, offset, generation, member, end } if *generation >= 0 => {
                let Some(known) = self.groups.get_mut(group) else { return Ok(()) };
                known.abandoned.written(&(topic.clone(), *partition), *offset);
                let begun = known.generations.range(..*end).next_back();
                match begun {
                    Some((_, newest)) if newest > generation && !known.may_have_begun_again(member) => seen(
                        Property::LateCommitsRefused,
                        format!(
                            "{group}: offset {offset} of {topic}/{partition} is committed in generation {generation}, \
                             after generation {newest} has begun"
                        ),
                    ),
                    _ => Ok(()),
                }
            }
            Obs::LogStart { log, start, emptied: false } if *log != METADATA_LOG => {
                let highest = self.log_starts.entry(*log).or_default();
                *highest = *start.max(highest);
                Ok(())
            }
            Obs::CoordinatorLoaded { .. } => {
                for group in self.groups.values_mut() {
                    group.reloaded_by.insert(node);
                }
                Ok(())
            }
            Obs::GroupExpired { group } => {
                let known = self.groups.entry(group.clone()).or_default();
                known.has_expired = true;
                // The generations of the next group have the same numbers, and other members.
                known.members.clear();
                Ok(())
            }
            Obs::OffsetsExpired { group, topic, members } => {
                let reads = |promise: &GroupPromise| promise.group == *group && promise.topics.contains(topic);
                if *members > 0 && self.promises.iter().any(reads) {
                    let detail =
                        format!("{group}: the offsets of {topic} expire, although the group has members that read it");
                    return seen(Property::CommittedOffsetsKept, detail);
                }
                if let Some(retention) = &self.retention
                    && let Some(oldest) = retention.too_early(at, node, group, topic)
                    && self.promises.iter().any(reads)
                {
                    let (since, kept) = (names.seconds(oldest), retention.least.as_secs_f64());
                    let detail = format!(
                        "{group}: offsets of {topic} expire, although all were committed after {since} s and must be kept \
                         for {kept:.3} s"
                    );
                    match excuse_expiry(retention.least - at.since(oldest), retention.clock_shift) {
                        Some(excused) => self.excused.push(excused),
                        None => return seen(Property::CommittedOffsetsKept, detail),
                    }
                }
                self.groups.entry(group.clone()).or_default().expired.entry(topic.clone()).or_default().expired();
                Ok(())
            }
            Obs::Client(client) => match self.of_client(at, node, client, auditor, names) {
                Some((property, detail)) => seen(property, detail),
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn of_client(
        &mut self,
        at: Time,
        node: NodeId,
        client: &ClientObs,
        auditor: Option<NodeId>,
        names: &Names,
    ) -> Option<(Property, String)> {
        match client {
            ClientObs::Acknowledged { partition, offset, .. } if *offset >= 0 => {
                self.acknowledged.entry(*partition).or_default().insert(*offset);
            }
            ClientObs::Polled { partition, offset, .. } if auditor == Some(node) => {
                self.audited.entry(*partition).or_default().insert(*offset);
            }
            // A record that a listener has given up is in another topic.
            ClientObs::Processed { group, partition, offset, leader_epoch }
            | ClientObs::GivenUp { group, partition, offset, leader_epoch, .. } => {
                let Group { processed, expired, .. } = self.groups.entry(group.clone()).or_default();
                let is_first = processed.entry(*partition).or_default().add(*offset, *leader_epoch);
                if !is_first {
                    expired.get_mut(&Str::from(names.of_topic(*partition)?))?.repeated(partition.partition, *offset);
                }
            }
            ClientObs::Reset { partition, offset, .. } => {
                if let Some(audited) = self.audited.get_mut(partition).filter(|_| auditor == Some(node)) {
                    audited.truncate(*offset);
                }
                // The log has changed under the group: its offsets mean something else.
                let key = (Str::from(names.of_topic(*partition)?), partition.partition);
                let deleted = *offset..self.log_starts.get(partition).copied().unwrap_or(0);
                let is_own = |group: &&mut Group| group.holders.get(&key).is_some_and(|all| all.contains_key(&node));
                for group in self.groups.values_mut().filter(is_own) {
                    group
                        .resets
                        .entry(key.clone())
                        .and_modify(|lowest| *lowest = *offset.min(lowest))
                        .or_insert(*offset);
                    group.undeleted.extend((!deleted.is_empty()).then(|| (*partition, deleted.clone())));
                }
                self.before_reset.insert((node, key), (COMMITS_UNDER_WAY, *offset));
            }
            ClientObs::OffsetCommitted { group, generation, topic, partition, offset } => {
                let key = (node, (topic.clone(), *partition));
                // A commit from before the reset may be followed by a smaller one that takes effect without an answer. That one
                // is not below the reset.
                let offset = match self.before_reset.get_mut(&key) {
                    Some((left @ 1.., reset)) => {
                        *left -= 1;
                        *offset.min(reset)
                    }
                    _ => *offset,
                };
                let Group { answered, resets, expired, .. } = self.groups.entry(group.clone()).or_default();
                let last = answered.entry(key.1.clone()).or_insert((-1, -1, at));
                if last.0 <= *generation {
                    *last = (*generation, offset, at);
                    resets.remove(&key.1);
                    expired.get_mut(topic)?.committed(node, *partition);
                }
            }
            ClientObs::CommitAbandoned { group, topic, partition, offset } => {
                self.groups.entry(group.clone()).or_default().abandoned.note((topic.clone(), *partition), *offset);
            }
            ClientObs::OffsetFetched { group, generation, topic, partition, offset } => {
                let key = (topic.clone(), *partition);
                let known = self.groups.get_mut(group)?;
                known.expired.get_mut(topic).into_iter().for_each(|expiries| expiries.fetched(node, *partition));
                let (before, committed, answered) = *known.answered.get(&key)?;
                if before < *generation && *offset < committed {
                    let event = format!("{group} goes back from offset {committed} to {offset} of {topic}/{partition}");
                    let reset = known.resets.get(&key).copied();
                    if let Some(excused) = known.rewinds(&key).excuse_fetch(*offset..committed, reset, event) {
                        self.excused.push(excused);
                        return None;
                    }
                    let (who, when) = (names.of_node(node), names.seconds(answered));
                    let given = if *offset < 0 { "no offset".to_owned() } else { format!("offset {offset}") };
                    let detail = format!(
                        "{group}: {who} is given {given} of {topic}/{partition} in generation {generation}, but offset \
                         {committed} was committed in generation {before} and answered at {when} s"
                    );
                    return Some((Property::CommittedOffsetsKept, detail));
                }
            }
            ClientObs::PartitionsAssigned { group, member, generation, partitions } => {
                return self.assigned(node, group, member, *generation, partitions, names);
            }
            ClientObs::PartitionsRevoked { group, partitions, .. }
            | ClientObs::PartitionsLost { group, partitions, .. } => {
                let holders = &mut self.groups.entry(group.clone()).or_default().holders;
                for partition in partitions {
                    if let Some(holders) = holders.get_mut(partition) {
                        holders.remove(&node);
                    }
                }
            }
            _ => {}
        }
        None
    }

    fn assigned(
        &mut self,
        node: NodeId,
        group: &Str,
        member: &Str,
        generation: i32,
        partitions: &[TopicPartition],
        names: &Names,
    ) -> Option<(Property, String)> {
        let Group { members, holders, replaced, instances, has_expired, .. } =
            self.groups.entry(group.clone()).or_default();
        // A coordinator may load the replacement of a static member that its predecessor has not reported. As in Kafka, the new
        // member id begins with the instance id.
        let is_unreported = members.get(&generation).is_some_and(|ids| !ids.contains(member));
        let replaces = |old: &Str| {
            let rest = instances.get(old).and_then(|instance| member.strip_prefix(instance.as_str()));
            is_unreported && rest.is_some_and(|rest| rest.starts_with('-'))
        };
        let mut broken = None;
        for partition in partitions {
            let holders = holders.entry(partition.clone()).or_default();
            holders.insert(node, Hold { member: member.clone(), generation });
            // A member that was put out of the group may not know it yet, even if it is back: as in Kafka, a group of the
            // consumer protocol lets a classic member join with its former id. And this member may be late, where the other
            // one has taken the partition in a newer generation, or has replaced it. Its answer may even be from a
            // group that has expired since, and whose generations had the same numbers.
            let other = holders.iter().find(|(holder, hold)| {
                **holder != node
                    && !replaced.contains(member)
                    && !replaces(&hold.member)
                    && hold.generation <= generation
                    && members.get(&generation).is_some_and(|ids| !*has_expired || ids.contains(member))
                    && members
                        .range((hold.generation + 1).min(generation)..=generation)
                        .all(|(_, members)| members.contains(&hold.member))
            });
            if let Some((holder, hold)) = other {
                let (topic, index) = partition;
                let (owner, other, since) = (names.of_node(node), names.of_node(*holder), hold.generation);
                broken.get_or_insert_with(|| {
                    format!(
                        "{group}: {owner} takes {topic}/{index} in generation {generation}, in which {other} is a member \
                         too and still holds it since generation {since}"
                    )
                });
            }
        }
        broken.map(|detail| (Property::OneOwnerPerGeneration, detail))
    }

    /// A member's process has ended: it holds nothing any more.
    pub fn on_crash(&mut self, node: NodeId) {
        for group in self.groups.values_mut() {
            for holders in group.holders.values_mut() {
                holders.remove(&node);
            }
        }
    }
}

/// The group of an observation that can show a violation.
fn group_of(obs: &Obs) -> Option<&Str> {
    match obs {
        Obs::GenerationStarted { group, .. }
        | Obs::OffsetCommitted { group, .. }
        | Obs::OffsetsExpired { group, .. }
        | Obs::Client(ClientObs::OffsetFetched { group, .. } | ClientObs::PartitionsAssigned { group, .. }) => {
            Some(group)
        }
        _ => None,
    }
}

pub(crate) fn records(count: u64) -> String {
    if count == 1 { "1 record".to_owned() } else { format!("{count} records") }
}

/// A partition that two members of one generation own.
fn owned_twice(members: &[GroupMember]) -> Option<String> {
    let mut owners: SortedMap<&TopicPartition, &Str> = SortedMap::new();
    for member in members {
        for partition in &member.owned {
            if let Some(other) = owners.insert(partition, &member.id) {
                let (topic, index) = partition;
                return Some(format!("{topic}/{index} belongs to {other} and to {}", member.id));
            }
        }
    }
    None
}
