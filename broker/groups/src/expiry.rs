//! The end of offsets that are no longer used (KIP-211), and of those of deleted topics.

use tribunal_common::{Obs, planted};
use tribunal_contract::{SortedMap, SortedSet};
use tribunal_protocol::messages::group_metadata_key::GroupMetadataKey;
use tribunal_protocol::{GroupRecord, Str, Uuid};

use crate::admin::remove;
use crate::group::{Group, State};
use crate::groups::{Context, Groups};
use crate::offsets::Offset;
use crate::out::Out;

impl Groups {
    /// Removes what has expired: offsets of groups without members, offsets of topics that no member subscribes to, and
    /// empty groups.
    pub fn expire(&mut self, cx: Context<'_>, out: &mut Out) {
        let nobody = Group::new(cx.now_ms);
        let without_offsets = self.consumers.keys().filter(|id| !self.groups.contains_key(*id));
        for (id, group) in self.groups.iter().chain(without_offsets.map(|id| (id, &nobody))) {
            let consumers = self.consumers.get(id);
            let mut offsets = Vec::new();
            // What an open transaction may change is in use.
            let mut kept = self.open.unstable_of(id).count();
            let (of_classic, of_consumers) = (group.subscribes_to(), consumers.map(|group| group.subscribes_to()));
            for (topic, partitions) in &group.offsets {
                for (partition, offset) in partitions {
                    let expired = match &of_consumers {
                        Some(reads) if reads(topic) => false,
                        Some(_) if offset.expires_ms >= 0 => cx.now_ms >= offset.expires_ms,
                        Some(_) => is_over(offset.committed_ms, cx),
                        None => has_expired(group, || group.of_consumers() && !of_classic(topic), offset, cx),
                    };
                    match expired && !self.open.is_unstable(id, topic, *partition) {
                        true => offsets.push((topic.clone(), *partition)),
                        false => kept += 1,
                    }
                }
            }
            let mut whole = kept == 0 && group.state == State::Empty && group.pending.is_empty();
            whole &= consumers.is_none_or(|group| group.members.is_empty());
            if offsets.is_empty() && !whole {
                continue;
            }
            let members = (group.members.len() + consumers.map_or(0, |group| group.members.len())) as u32;
            for of_topic in offsets.chunk_by(|a, b| a.0 == b.0) {
                out.observed.push(Obs::OffsetsExpired { group: id.clone(), topic: of_topic[0].0.clone(), members });
            }
            out.observed.extend(whole.then(|| Obs::GroupExpired { group: id.clone() }));
            let of_group = whole.then(|| {
                let classic = (group.generation > 0).then(|| GroupMetadataKey { group: id.clone() });
                let classic = classic.map(|key| GroupRecord::Group(key, None));
                let of_consumers = consumers.into_iter().flat_map(|group| group.tombstones(id));
                classic.into_iter().chain(of_consumers).collect()
            });
            remove(id, &offsets, of_group, None, out);
        }
    }

    /// Removes the offsets of deleted topics, which are given by name and id. A topic that is made again under the same
    /// name begins without offsets.
    pub fn topics_deleted(&mut self, topics: &[(Str, Uuid)], out: &mut Out) {
        let mut gone: SortedMap<&Str, SortedSet<(Str, i32)>> = SortedMap::new();
        for (topic, topic_id) in topics {
            for (id, group) in &self.groups {
                for (partition, offset) in group.offsets.get(topic).into_iter().flatten() {
                    if offset.topic_id == Uuid::ZERO || offset.topic_id == *topic_id {
                        gone.entry(id).or_default().insert((topic.clone(), *partition));
                    }
                }
            }
            let of_topic = self.open.iter().map(|(_, place, _)| place).filter(|(_, of, _)| of == topic);
            for (id, _, partition) in of_topic {
                gone.entry(id).or_default().insert((topic.clone(), *partition));
            }
        }
        for (id, offsets) in gone {
            remove(id, &Vec::from_iter(offsets), None, None, out);
        }
    }
}

/// `is_unread` tells whether no member subscribes to the topic of the offset.
fn has_expired(group: &Group, is_unread: impl Fn() -> bool, offset: &Offset, cx: Context<'_>) -> bool {
    if offset.expires_ms >= 0 {
        let is_unused = group.state == State::Empty || group.state == State::Stable && is_unread();
        return is_unused && cx.now_ms >= offset.expires_ms;
    }
    let since_ms = match (&group.protocol_type, group.state) {
        (None, _) => offset.committed_ms,
        (Some(_), State::Empty) => group.state_since_ms.max(offset.committed_ms),
        (Some(_), State::Stable) if is_unread() => offset.committed_ms,
        (Some(_), _) if planted!(cx.bugs, Kafka13636) => offset.committed_ms,
        (Some(_), _) => return false,
    };
    is_over(since_ms, cx)
}

/// Whether `offsets.retention.minutes` have passed since then.
fn is_over(since_ms: i64, cx: Context<'_>) -> bool {
    cx.now_ms.saturating_sub(since_ms) >= cx.cfg.offsets_retention_ms
}
