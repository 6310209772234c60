//! The memory that groups take, estimated from what clients have put into them.

use tribunal_protocol::messages::OffsetCommitRequest;
use tribunal_protocol::{Bytes, Str};

use crate::consumer::{ConsumerGroup, ConsumerMember};
use crate::group::Group;
use crate::groups::Groups;
use crate::member::Member;

/// The bytes of a group or a member without its texts, with its share of maps and timers.
const NODE: usize = 1_024;
/// The bytes of an offset or of a name without its text.
const ENTRY: usize = 128;

impl Groups {
    /// The estimated memory of all groups, in bytes. It looks at every member and offset.
    pub fn weight(&self) -> usize {
        let classic = self.groups.iter().map(|(id, group)| id.len() + group.weight());
        let consumers = self.consumers.iter().map(|(id, group)| id.len() + group.weight());
        let open = self.open.iter().map(|(_, (group, ..), offset)| ENTRY + group.len() + offset.metadata.len());
        classic.chain(consumers).chain(open).sum()
    }

    /// Whether a commit adds nothing to the weight: each of its offsets replaces one with as much metadata or more.
    pub fn is_replacement(&self, commit: &OffsetCommitRequest) -> bool {
        let Some(group) = self.groups.get(&commit.group_id) else { return false };
        commit.topics.iter().all(|topic| {
            let known = group.offsets.get(&topic.name);
            topic.partitions.iter().all(|new| {
                let old = known.and_then(|known| known.get(&new.partition_index));
                old.is_some_and(|old| new.committed_metadata.as_ref().is_none_or(|new| new.len() <= old.metadata.len()))
            })
        })
    }
}

impl Member {
    /// The estimated memory of what a member said when it joined, in bytes.
    pub(crate) fn weight(&self) -> usize {
        texts([&self.id, &self.client_id].into_iter().chain(&self.instance)) + protocols(&self.protocols)
    }
}

impl Group {
    fn weight(&self) -> usize {
        let members = self.members.values().map(|member| NODE + member.weight() + member.assignment.len());
        let offsets = self.offsets.values().flatten().map(|(_, offset)| ENTRY + offset.metadata.len());
        let names = texts(self.pending.keys().chain(&self.protocol_type));
        NODE * (1 + self.offsets.len()) + names + members.chain(offsets).sum::<usize>()
    }
}

impl ConsumerGroup {
    /// The estimated memory of the group without its offsets, in bytes.
    pub fn weight(&self) -> usize {
        NODE + self.index.weight
    }
}

impl ConsumerMember {
    /// The estimated memory of the member with this id, in bytes.
    pub(crate) fn weight(&self, id: &Str) -> usize {
        let optional = [&self.instance, &self.rack, &self.pattern].into_iter().flatten();
        let names = texts([id, &self.client_id].into_iter().chain(optional).chain(&self.topics));
        NODE + names + self.classic.as_ref().map_or(0, |classic| protocols(&classic.protocols))
    }
}

fn texts<'a>(texts: impl Iterator<Item = &'a Str>) -> usize {
    texts.map(|text| ENTRY + text.len()).sum()
}

fn protocols(protocols: &[(Str, Bytes)]) -> usize {
    protocols.iter().map(|(name, metadata)| ENTRY + name.len() + metadata.len()).sum()
}
