//! Replay of the records that earlier coordinators wrote.

use std::sync::Arc;

use bytes::Bytes;
use tribunal_contract::SharedMap;
use tribunal_protocol::messages::group_metadata_value::GroupMetadataValue;
use tribunal_protocol::{GroupRecord, Str};

use crate::consumer::Progress;
use crate::group::{Group, State};
use crate::groups::{Context, Groups};
use crate::member::Member;
use crate::members::Members;
use crate::offsets::Offset;
use crate::out::{Alarm, Out};
use crate::rebalance::heard_of;

impl Groups {
    /// Applies a record of the log. Records must come in the order of their offsets.
    ///
    /// Returns false if the record removes what is not there, as the rest of a compacted log may.
    pub fn replay(&mut self, record: GroupRecord) -> bool {
        match record {
            GroupRecord::Offset(key, Some(value)) => {
                let (group, topic) = (key.group.clone(), key.topic.clone());
                self.open.supersede_all(&group, &topic, key.partition);
                self.store(&group, &[(topic, key.partition, Offset::from_record(value))]);
            }
            GroupRecord::Offset(key, None) => self.unstore(&key.group, &[(key.topic, key.partition)], false),
            GroupRecord::Group(key, Some(value)) => {
                let group = self.groups.get_or_insert_with(&key.group, || Group::new(0));
                restore(group, value);
            }
            GroupRecord::Group(key, None) => {
                // The offsets of the group have tombstones of their own.
                if let Some(group) = self.groups.get_mut(&key.group) {
                    let offsets = std::mem::take(&mut group.offsets);
                    *group = Group::new(group.state_since_ms);
                    group.offsets = offsets;
                    self.drop_if_idle(&key.group);
                }
            }
            record => return self.replay_consumer(&record),
        }
        true
    }

    fn replay_consumer(&mut self, record: &GroupRecord) -> bool {
        let (id, creates) = match record {
            GroupRecord::ConsumerGroup(key, value) => (&key.group, value.is_some()),
            GroupRecord::PartitionMetadata(key, value) => (&key.group, value.is_some()),
            GroupRecord::ConsumerMember(key, value) => (&key.group, value.is_some()),
            GroupRecord::TargetEpoch(key, value) => (&key.group, value.is_some()),
            GroupRecord::TargetAssignment(key, value) => (&key.group, value.is_some()),
            GroupRecord::CurrentAssignment(key, value) => (&key.group, value.is_some()),
            GroupRecord::RegularExpression(key, value) => (&key.group, value.is_some()),
            GroupRecord::Offset(..) | GroupRecord::Group(..) => return true,
        };
        if !creates && !self.consumers.contains_key(id) {
            return false;
        }
        if matches!(record, GroupRecord::ConsumerGroup(_, None)) {
            return self.consumers.remove(id).is_some();
        }
        Arc::make_mut(self.consumers.get_or_insert_with(id, Arc::default)).apply(record)
    }

    /// Applies a record of a producer's transaction, which may still be open.
    pub fn replay_in_transaction(&mut self, producer_id: i64, record: GroupRecord) {
        match record {
            GroupRecord::Offset(key, Some(value)) => {
                let (group, topic) = (key.group.clone(), key.topic.clone());
                self.open.keep(producer_id, &group, &topic, key.partition, Offset::from_record(value));
            }
            // No coordinator writes these in a transaction.
            record => drop(self.replay(record)),
        }
    }

    /// Ends the replay: the members' sessions begin, and a group that is too large or was just downgraded rebalances.
    pub fn loaded(&mut self, cx: Context<'_>, out: &mut Out) {
        for (id, group) in &self.consumers {
            let timeout = cx.timing(id).session_timeout_ms;
            for (member, known) in &group.members {
                out.set(Alarm::Session { group: id.clone(), member: member.clone() }, timeout);
                if known.progress == Progress::Revoking && known.classic.is_none() {
                    let alarm = Alarm::Rebalance { group: id.clone(), member: member.clone() };
                    out.set(alarm, known.rebalance_timeout_ms);
                }
            }
        }
        let ids: Vec<Str> = self.groups.keys().cloned().collect();
        for id in ids {
            self.drop_if_idle(&id);
            let Some(group) = self.groups.get(&id) else { continue };
            for member in group.members.values() {
                heard_of(&id, member, out);
            }
            let is_downgraded = group.leader.is_none() && !group.members.is_empty();
            if is_downgraded || usize::try_from(cx.cfg.max_size).is_ok_and(|max| group.members.len() > max) {
                self.prepare(&id, cx, out);
            }
        }
    }
}

/// Restores a group from its record.
fn restore(group: &mut Group, value: GroupMetadataValue) {
    let protocol = value.protocol.clone();
    let member = |member: tribunal_protocol::messages::group_metadata_value::MemberMetadata| Member {
        id: member.member_id.clone(),
        instance: member.group_instance_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        session_timeout_ms: member.session_timeout,
        // Version 0 has no rebalance timeout. The session timeout serves for both.
        rebalance_timeout_ms: if member.rebalance_timeout < 0 {
            member.session_timeout
        } else {
            member.rebalance_timeout
        },
        protocols: protocol.iter().map(|name| (name.clone(), Bytes::copy_from_slice(&member.subscription))).collect(),
        assignment: Bytes::copy_from_slice(&member.assignment),
        joining: None,
        syncing: None,
        is_new: false,
        is_absent: false,
    };
    let mut members = Members::default();
    value.members.into_iter().for_each(|stored| members.insert(member(stored)));
    let instances = members.values().filter_map(|member| Some((member.instance.clone()?, member.id.clone())));
    *group = Group {
        state: if members.is_empty() { State::Empty } else { State::Stable },
        initial: false,
        grew: false,
        delay_left_ms: 0,
        state_since_ms: value.current_state_timestamp,
        generation: value.generation,
        protocol_type: Some(value.protocol_type.clone()).filter(|kind| !kind.is_empty()),
        leader: value.leader.clone().filter(|leader| members.contains_key(leader)),
        instances: instances.collect(),
        pending: SharedMap::new(),
        unsynced: SharedMap::new(),
        assigning: 0,
        offsets: std::mem::take(&mut group.offsets),
        protocol,
        members,
    };
}
