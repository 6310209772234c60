//! What a heartbeat asks about all members of a group of the consumer protocol.

use tribunal_contract::SharedCounts;
use tribunal_protocol::{Str, Uuid};

use crate::consumer::member::ConsumerMember;

/// Sums over the members of a group.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberIndex {
    /// The instance id and the member id of each static member.
    instances: SharedCounts<(Str, Str)>,
    /// The topics that members subscribe to by name.
    pub(crate) topics: SharedCounts<Str>,
    /// The regular expressions that members subscribe to.
    pub(crate) patterns: SharedCounts<Str>,
    /// The partitions that members may own at present.
    pub(crate) held: SharedCounts<(Uuid, i32)>,
    /// The number of members that use the classic protocol.
    pub(crate) classic: usize,
    /// The estimated memory of the members, in bytes.
    pub(crate) weight: usize,
}

impl MemberIndex {
    /// Adds what a member has said about itself if `sign` is 1, and takes it back if `sign` is -1.
    pub(crate) fn count_description(&mut self, id: &Str, member: &ConsumerMember, sign: isize) {
        if let Some(instance) = &member.instance {
            self.instances.add(&(instance.clone(), id.clone()), sign);
        }
        for topic in &member.topics {
            self.topics.add(topic, sign);
        }
        if let Some(pattern) = member.pattern() {
            self.patterns.add(pattern, sign);
        }
        self.classic = self.classic.strict_add_signed(sign * isize::from(member.classic.is_some()));
        self.weight = self.weight.strict_add_signed(sign * member.weight(id) as isize);
    }

    /// Adds the partitions of a member if `sign` is 1, and takes them back if `sign` is -1.
    pub(crate) fn count_partitions(&mut self, member: &ConsumerMember, sign: isize) {
        for (&topic, partitions) in member.assigned.iter().chain(&member.revoking) {
            partitions.iter().for_each(|&partition| self.held.add(&(topic, partition), sign));
        }
    }

    /// The member id of a static member.
    pub(crate) fn by_instance(&self, instance: &Str) -> Option<&Str> {
        let ((found, id), _) = self.instances.counts().iter_from(&(instance.clone(), Str::new())).next()?;
        (found == instance).then_some(id)
    }
}
