//! The state machine of groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_common::{Bugs, GroupDefaults, Obs, SaferPath, SaferPaths, planted};
use tribunal_contract::{Caller, SharedMap, SortedSet};
use tribunal_protocol::{ErrorCode, Str};

use crate::consumer::{Classic, ConsumerGroup, Topics};
use crate::group::{Group, State};
use crate::open_offsets::OpenOffsets;
use crate::out::{Alarm, Out, Reply, Then};

/// The time limits of a group of the consumer protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// `consumer.session.timeout.ms`.
    pub session_timeout_ms: i32,
    /// `consumer.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: i32,
}

/// The groups that have time limits of their own.
pub type Timings = BTreeMap<Str, Timing>;

/// No group has time limits of its own.
pub const NO_TIMINGS: &Timings = &Timings::new();

/// The input of a step beside the request.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The wall clock, in milliseconds since the epoch. It stamps commits and decides what has expired.
    pub now_ms: i64,
    /// The broker's settings for groups.
    pub cfg: &'a GroupDefaults,
    /// Time limits that differ from the broker's.
    pub timings: &'a Timings,
    /// Planted bugs.
    pub bugs: Bugs,
    /// The client that sent the request.
    pub caller: Caller<'a>,
}

impl Context<'_> {
    /// The time limits of a group of the consumer protocol.
    pub(crate) fn timing(&self, group: &Str) -> Timing {
        let GroupDefaults { consumer, .. } = self.cfg;
        let (session_timeout_ms, heartbeat_interval_ms) = (consumer.session_timeout_ms, consumer.heartbeat_interval_ms);
        self.timings.get(group).copied().unwrap_or(Timing { session_timeout_ms, heartbeat_interval_ms })
    }
}

/// The groups of one partition of `__consumer_offsets` in one leader epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Groups {
    /// The groups of the classic protocol, and the committed offsets of all groups.
    pub(crate) groups: SharedMap<Str, Group>,
    /// The groups of the consumer protocol.
    pub(crate) consumers: SharedMap<Str, Arc<ConsumerGroup>>,
    /// The prefix of every member id. No other coordinator gives out ids with this prefix.
    prefix: Str,
    /// The number of member ids given out so far.
    given: u32,
    /// The number of writes that are appended and not committed yet.
    pub(crate) uncommitted: u32,
    /// The groups whose return to the classic protocol is not committed yet. Their rebalance begins once it is.
    pub(crate) downgrading: SortedSet<Str>,
    /// The offsets of open transactions.
    pub(crate) open: OpenOffsets,
    pub(crate) safer: SaferPaths,
    /// The paths that count only if this coordinator ends without committing another record.
    pub(crate) safer_if_deposed: SaferPaths,
}

impl Groups {
    /// A machine without groups. `prefix` is part of every member id that it gives out, and must differ between
    /// partitions and between epochs.
    pub fn new(prefix: Str) -> Groups {
        Groups {
            groups: SharedMap::new(),
            consumers: SharedMap::new(),
            prefix,
            given: 0,
            uncommitted: 0,
            downgrading: SortedSet::new(),
            open: OpenOffsets::default(),
            safer: SaferPaths::default(),
            safer_if_deposed: SaferPaths::default(),
        }
    }

    /// The paths that were safer than Kafka's, until the caller reports them.
    pub fn safer_paths(&mut self) -> &mut SaferPaths {
        &mut self.safer
    }

    /// A group of the consumer protocol, if it exists.
    pub fn consumer_group(&self, group: &Str) -> Option<&ConsumerGroup> {
        self.consumers.get(group).map(|group| &**group)
    }

    /// Whether a group has left the consumer protocol, and waits for that write before it rebalances.
    pub fn is_downgrading(&self, group: &Str) -> bool {
        self.downgrading.contains(group)
    }

    /// The groups of the consumer protocol, ordered by id.
    pub fn consumer_groups(&self) -> impl Iterator<Item = (&Str, &ConsumerGroup)> {
        self.consumers.iter().map(|(id, group)| (id, &**group))
    }

    /// A group of the classic protocol, or the offsets of any group, if there are any.
    pub fn get(&self, group: &Str) -> Option<&Group> {
        self.groups.get(group)
    }

    /// All groups, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = (&Str, &Group)> {
        self.groups.iter()
    }

    /// The groups of [`Groups::iter`], as a map that a check can keep a copy of.
    pub fn classic_by_id(&self) -> &SharedMap<Str, Group> {
        &self.groups
    }

    /// The groups of [`Groups::consumer_groups`], as a map that a check can keep a copy of.
    pub fn consumers_by_id(&self) -> &SharedMap<Str, Arc<ConsumerGroup>> {
        &self.consumers
    }

    /// The group id and the member id of every static member of a group of the classic protocol.
    pub fn static_members(&self) -> Vec<(Str, Str)> {
        let members = self.iter().flat_map(|(id, group)| group.members.values().map(move |member| (id, member)));
        members
            .filter(|(_, member)| member.instance.is_some())
            .map(|(id, member)| (id.clone(), member.id.clone()))
            .collect()
    }

    /// As in Kafka it begins with the instance id or the client id. Assignors sort members by it.
    pub(crate) fn next_member_id(&mut self, instance: Option<&Str>, caller: Caller<'_>) -> Str {
        /// Either id may fill a string of the protocol by itself.
        const MAX_NAME: usize = 255;
        self.given += 1;
        let client = if (1..=MAX_NAME).contains(&caller.name.len()) { caller.name } else { "member" };
        let name = instance.filter(|instance| instance.len() <= MAX_NAME).map_or(client, |instance| instance.as_str());
        Str::from(format!("{name}-{}-{:08x}", self.prefix, self.given))
    }

    /// Handles an alarm.
    pub fn on_alarm(&mut self, alarm: &Alarm, topics: &dyn Topics, cx: Context<'_>, out: &mut Out) {
        match alarm {
            Alarm::Session { group, .. } if self.consumers.contains_key(group) => {
                self.consumer_time_over(alarm, topics, cx, out);
            }
            Alarm::Rebalance { .. } => self.consumer_time_over(alarm, topics, cx, out),
            Alarm::Session { group, member } => self.session_ended(group, member, cx, out),
            Alarm::Join { group } => self.join_time_over(group, cx, out),
            Alarm::Sync { group } => self.sync_time_over(group, cx, out),
        }
    }

    /// Notes that the records of a write are in the log. Requests from now on see their effect.
    pub fn appended(&mut self, then: &Then) {
        self.uncommitted += 1;
        match then {
            Then::Commit { group, offsets, .. } => {
                self.store(group, offsets);
                for (topic, partition, _) in offsets {
                    self.open.supersede_all(group, topic, *partition);
                }
            }
            Then::TransactionalCommit { group, producer, offsets, .. } => {
                for (topic, partition, offset) in offsets {
                    self.open.keep(producer.0, group, topic, *partition, offset.clone());
                }
            }
            Then::Remove { group, offsets, whole, .. } => self.unstore(group, offsets, *whole),
            Then::Consumer { group, next, classic, .. } => self.install(group, next, classic),
            Then::Reply { reply, .. } => {
                self.safer_if_deposed.add_if(SaferPath::FencedByDeposed, crate::fencing::fences(reply))
            }
            Then::Emptied { .. }
            | Then::Assigned { .. }
            | Then::Replaced { .. }
            | Then::Ended { .. }
            | Then::Nothing => {}
        }
    }

    /// Handles the commit of a write. Writes are committed in the order in which they were appended.
    pub fn committed(&mut self, then: Then, cx: Context<'_>, out: &mut Out) {
        self.uncommitted -= 1;
        self.safer_if_deposed = SaferPaths::default();
        match then {
            Then::Commit { ticket, group, generation, member, offsets, response, .. } => {
                self.commit_done(ticket, (group, generation, member), offsets, response, out);
            }
            Then::TransactionalCommit { ticket, group, producer: (producer_id, _), offsets, response } => {
                out.observed.extend(offsets.into_iter().map(|(topic, partition, offset)| {
                    let (group, offset) = (group.clone(), offset.offset);
                    Obs::TransactionalOffset { group, topic, partition, offset, producer_id }
                }));
                if planted!(cx.bugs, EarlyOffsets) {
                    self.end_transaction(producer_id, true);
                }
                if let Some(ticket) = ticket {
                    out.reply(ticket, Reply::TransactionalCommit(response));
                }
            }
            Then::Ended { counts } => {
                for (group, topic, partition, offset) in counts {
                    let (generation, member) = (-1, Str::new());
                    let observed =
                        Obs::OffsetCommitted { group, topic, partition, offset, generation, member, end: -1 };
                    out.observed.push(observed);
                }
            }
            Then::Consumer { reply, group, classic, observed, .. } => {
                out.observed.extend(observed);
                if let Some((ticket, reply)) = reply {
                    out.reply(ticket, reply);
                }
                if matches!(classic, Classic::Begins(_)) {
                    self.begin_classic(&group, cx, out);
                }
            }
            Then::Emptied { group, generation } => {
                out.observed.push(Obs::GenerationStarted { group, generation, members: Vec::new(), end: -1 });
            }
            Then::Assigned { group, generation, assignment } => self.assigned(&group, generation, assignment, cx, out),
            Then::Replaced { group, generation, new, leader, skips, .. } => {
                self.replaced(&group, generation, &new, leader, skips, out);
            }
            Then::Remove { reply: Some((ticket, reply)), .. } | Then::Reply { ticket, reply } => {
                out.replies.push((ticket, reply));
            }
            Then::Remove { reply: None, .. } | Then::Nothing => {}
        }
    }

    /// Handles the failure to append the records of a write.
    pub fn refused(&mut self, then: Then, error: ErrorCode, cx: Context<'_>, out: &mut Out) {
        match then {
            Then::Commit { ticket: Some(ticket), response, .. } => {
                out.reply(ticket, Reply::Commit(crate::offsets::commit_refused(response, error)));
            }
            Then::TransactionalCommit { ticket: Some(ticket), response, .. } => {
                out.reply(ticket, Reply::TransactionalCommit(crate::transactional::refused(response, error)));
            }
            Then::Assigned { group, generation, .. } => self.assignment_lost(&group, generation, error, cx, out),
            Then::Replaced { group, old, new, leader, .. } => {
                self.replacement_lost(&group, *old, &new, leader, error, out)
            }
            Then::Remove { reply: Some((ticket, reply)), .. } | Then::Reply { ticket, reply } => {
                out.reply(ticket, crate::admin::not_written(reply, error));
            }
            Then::Consumer { reply, group, next, classic, .. } => {
                if let Some((ticket, reply)) = reply {
                    out.reply(ticket, crate::admin::not_written(reply, error));
                }
                self.abandon(&group, &next, &classic, cx, out);
            }
            // The previous generation is the last one in the log. Its members are gone and can do nothing any more.
            Then::Commit { ticket: None, .. }
            | Then::TransactionalCommit { ticket: None, .. }
            | Then::Ended { .. }
            | Then::Emptied { .. }
            | Then::Remove { reply: None, .. }
            | Then::Nothing => {}
        }
    }

    /// Ends this coordinator. Every waiting request is answered with `error`.
    pub fn unload(&mut self, error: ErrorCode, out: &mut Out) {
        self.safer.merge(self.safer_if_deposed);
        let ids: Vec<Str> = self.groups.keys().cloned().collect();
        for (id, group) in ids.iter().zip(self.groups.values_mut()) {
            group.members.update_all(|member| {
                crate::rebalance::answer_join(member, error, out);
                crate::rebalance::answer_sync(member, error, out);
                out.cancel(Alarm::Session { group: id.clone(), member: member.id.clone() });
            });
            for member in group.pending.keys() {
                out.cancel(Alarm::Session { group: id.clone(), member: member.clone() });
            }
            out.cancel(Alarm::Join { group: id.clone() });
            out.cancel(Alarm::Sync { group: id.clone() });
        }
        for (id, group) in &self.consumers {
            for member in group.members.keys() {
                out.cancel(Alarm::Session { group: id.clone(), member: member.clone() });
                out.cancel(Alarm::Rebalance { group: id.clone(), member: member.clone() });
            }
        }
    }

    /// Removes a group that is empty: it has no members, no offsets, and no generation in the log.
    pub(crate) fn drop_if_idle(&mut self, id: &Str) {
        let idle = |group: &Group| {
            group.state == State::Empty
                && group.generation == 0
                && group.members.is_empty()
                && group.pending.is_empty()
                && group.offsets.is_empty()
        };
        if self.groups.get(id).is_some_and(idle) {
            self.groups.remove(id);
        }
    }
}
