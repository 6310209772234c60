//! The next version of a group, with the records that lead to it.
//!
//! A request changes a draft, record by record, by the same function that reads the log. The draft takes effect once its
//! records are appended, and the answer leaves once they are committed.

use std::sync::Arc;

use tribunal_common::{GroupMember, Obs, SaferPaths, Ticket};
use tribunal_contract::SharedMap;
use tribunal_protocol::messages::group_metadata_key::GroupMetadataKey;
use tribunal_protocol::messages::group_metadata_value::GroupMetadataValue;
use tribunal_protocol::{ErrorCode, GroupRecord, Str};

use crate::consumer::group::ConsumerGroup;
use crate::consumer::member::{ConsumerMember, Partitions, Progress};
use crate::consumer::topics::Topics;
use crate::group::State;
use crate::groups::{Context, Groups};
use crate::out::{Alarm, Out, Reply, Then, Write};
use crate::rebalance::{answer_join, answer_sync, heard_of};

/// A group under change.
#[derive(Debug)]
pub(crate) struct Draft<'a> {
    pub(crate) id: Str,
    pub(crate) next: Arc<ConsumerGroup>,
    pub(crate) records: Vec<GroupRecord>,
    /// The change of the group of the classic protocol that has the same id.
    pub(crate) classic: Classic,
    /// Whether a member joins by these records.
    pub(crate) joins: bool,
    pub(crate) safer: SaferPaths,
    pub(crate) topics: &'a dyn Topics,
    pub(crate) cx: Context<'a>,
}

/// The fate of the classic group with the same id.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Classic {
    /// Nothing.
    Stays,
    /// It has become a group of the consumer protocol.
    Ends,
    /// The group of the consumer protocol has become this one.
    Begins(Box<GroupMetadataValue>),
}

impl Draft<'_> {
    /// Adds a record, and applies it.
    pub(crate) fn write(&mut self, record: GroupRecord) {
        Arc::make_mut(&mut self.next).apply(&record);
        self.records.push(record);
    }

    /// Ends the group of the classic protocol with the same id. Its record, if there is one, must go first.
    pub(crate) fn end_classic(&mut self, has_record: bool) {
        self.classic = Classic::Ends;
        if has_record {
            self.records.push(GroupRecord::Group(GroupMetadataKey { group: self.id.clone() }, None));
        }
    }

    pub(crate) fn named(&self, partitions: &Partitions) -> Vec<(Str, i32)> {
        let named = partitions.iter().filter_map(|(topic, of)| Some((self.topics.name(*topic)?, of)));
        named.flat_map(|(name, of)| of.iter().map(|partition| (name.clone(), *partition))).collect()
    }

    /// The generation that the records begin, if they begin one: a target assignment, or a group without members. A static
    /// member that takes over the target of another begins the same generation again. So does a member that joins again:
    /// the coordinator that wrote the generation may have ended before it was committed, and nobody has reported it then.
    fn observed(&self) -> Option<Obs> {
        let begins = self.records.iter().any(|record| {
            matches!(record, GroupRecord::TargetEpoch(_, Some(_)) | GroupRecord::TargetAssignment(_, Some(_)))
        });
        let (generation, members) = match self.next.members.is_empty() {
            true if self.next.epoch > 0 => (self.next.epoch, Vec::new()),
            false if begins || self.joins => {
                let members = self.next.members.iter().map(|(id, member)| GroupMember {
                    id: id.clone(),
                    instance: member.instance.clone(),
                    owned: self.next.target.get(id).map(|target| self.named(target)).unwrap_or_default(),
                });
                (self.next.target_epoch, members.collect())
            }
            _ => return None,
        };
        Some(Obs::GenerationStarted { group: self.id.clone(), generation, members, end: -1 })
    }
}

impl Groups {
    /// Writes a draft. The answer, if there is one, waits until it is committed.
    pub(crate) fn finish(&mut self, draft: Draft<'_>, reply: Option<(Ticket, Reply)>, out: &mut Out) {
        self.safer.merge(draft.safer);
        if draft.classic == Classic::Ends
            && let Some(group) = self.groups.get_mut(&draft.id)
        {
            // The members of the classic protocol join again, and then become members of this group.
            group.members.update_all(|member| {
                // Its session may have ended without effect while its request waited, and that of a new one has not begun.
                if member.waits() || member.is_new {
                    heard_of(&draft.id, member, out);
                }
                // If the upgrade is refused, that session must not end while its next JoinGroup waits.
                member.is_new = false;
                answer_join(member, ErrorCode::RebalanceInProgress, out);
                answer_sync(member, ErrorCode::RebalanceInProgress, out);
            });
            // If the upgrade is refused, every rebalance would wait for an id that no longer expires.
            for member in std::mem::take(&mut group.pending).keys().cloned() {
                out.cancel(Alarm::Session { group: draft.id.clone(), member });
            }
            out.cancel(Alarm::Join { group: draft.id.clone() });
            out.cancel(Alarm::Sync { group: draft.id.clone() });
        }
        if draft.records.is_empty() {
            // Most heartbeats change nothing, and then the groups stay shared with their copies.
            if self.consumers.get(&draft.id).is_none_or(|known| !Arc::ptr_eq(known, &draft.next)) {
                self.consumers.insert(draft.id, draft.next);
            }
            match reply {
                Some((ticket, reply)) if self.uncommitted > 0 => {
                    out.writes.push(Write { records: Vec::new(), then: Then::Reply { ticket, reply } });
                }
                Some((ticket, reply)) => out.reply(ticket, reply),
                None => {}
            }
            return;
        }
        let observed = draft.observed();
        let Draft { id, next, records, classic, .. } = draft;
        out.writes.push(Write { records, then: Then::Consumer { reply, group: id, next, classic, observed } });
    }

    /// Begins a rebalance of a group that has come from the consumer protocol: its members are to assign anew.
    pub(crate) fn begin_classic(&mut self, id: &Str, cx: Context<'_>, out: &mut Out) {
        self.downgrading.remove(id);
        if self.groups.get(id).is_some_and(|group| group.state == State::Stable) {
            self.prepare(id, cx, out);
        }
    }

    /// Handles the failure to append a draft's records: the time limits are again those of the group as it is.
    pub(crate) fn abandon(
        &mut self,
        id: &Str,
        next: &ConsumerGroup,
        classic: &Classic,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let nobody = SharedMap::new();
        let known = self.consumers.get(id).map_or(&nobody, |group| &group.members);
        for member in next.members.keys().filter(|member| !known.contains_key(*member)) {
            out.cancel(Alarm::Session { group: id.clone(), member: member.clone() });
            out.cancel(Alarm::Rebalance { group: id.clone(), member: member.clone() });
        }
        for member in known.keys().filter(|member| !next.members.contains_key(*member)) {
            let alarm = Alarm::Session { group: id.clone(), member: member.clone() };
            out.set(alarm, cx.timing(id).session_timeout_ms);
        }
        let owes = |member: &Arc<ConsumerMember>| {
            member.progress == Progress::Revoking && member.epoch > 0 && member.classic.is_none()
        };
        for (member, one) in
            known.iter().filter(|(member, one)| owes(one) && !next.members.get(*member).is_some_and(owes))
        {
            // Without a pause, an eviction that cannot be written would be tried for ever.
            out.set(Alarm::Rebalance { group: id.clone(), member: member.clone() }, one.rebalance_timeout_ms.max(100));
        }
        if *classic == Classic::Ends
            && let Some(group) = self.groups.get(id).filter(|group| !group.members.is_empty())
        {
            group.members.values().for_each(|member| heard_of(id, member, out));
            self.prepare(id, cx, out);
        }
    }

    /// Handles the append of a draft's records.
    pub(crate) fn install(&mut self, id: &Str, next: &Arc<ConsumerGroup>, classic: &Classic) {
        // Every group that exists has an epoch.
        match next.epoch {
            0 => drop(self.consumers.remove(id)),
            _ => self.consumers.insert(id.clone(), Arc::clone(next)),
        }
        let key = GroupMetadataKey { group: id.clone() };
        match classic {
            Classic::Stays => {}
            Classic::Ends => drop(self.replay(GroupRecord::Group(key, None))),
            Classic::Begins(value) => {
                self.replay(GroupRecord::Group(key, Some((**value).clone())));
                self.downgrading.insert(id.clone());
            }
        }
    }
}
