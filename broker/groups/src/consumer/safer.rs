//! Recognises the joins of the consumer protocol that this coordinator handles more safely than Kafka's.

use tribunal_common::SaferPath;
use tribunal_protocol::Str;

use super::draft::Draft;
use super::member::ConsumerMember;

impl Draft<'_> {
    /// Notes a repeated join of a member that has to give up partitions. Kafka takes such a join for their revocation.
    pub(super) fn note_repeated_join(&mut self, id: &Str, member: &ConsumerMember) {
        let target = self.next.target.get(id);
        let keeps_all = member.assigned.iter().all(|(topic, partitions)| {
            target.and_then(|target| target.get(topic)).is_some_and(|kept| partitions.is_subset(kept))
        });
        // Kafka rejects the repeated join of a static member.
        self.safer.add_if(SaferPath::LateJoin, member.instance.is_none() && !(keeps_all && member.revoking.is_empty()));
    }
}
