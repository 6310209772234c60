//! Recognises the situations in which a group coordinator is safer than Kafka's because of its uncommitted writes.

use tribunal_common::{DynIo, SaferPath};
use tribunal_groups::{Groups, Out, Then};
use tribunal_protocol::Str;
use tribunal_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;

use crate::shard::Shard;

impl Shard<Groups> {
    /// Reports a leader's assignment that differs from an uncommitted one of the same generation.
    pub(crate) fn note_assignment(&self, out: &Out, io: &mut DynIo<'_>) {
        for write in &out.writes {
            let Then::Assigned { group: id, generation: number, assignment: last } = &write.then else { continue };
            if self.parked.iter().any(|parked| {
                matches!(&parked.then, Then::Assigned { group, generation, assignment }
                    if group == id && generation == number && assignment != last)
            }) {
                SaferPath::SecondAssignment.report(io.fx);
            }
        }
    }

    /// Handles an OffsetFetch without `require_stable` whose answer in `out` waits for uncommitted writes.
    pub(crate) fn fetch_during_write(&self, request: &OffsetFetchRequestGroup, out: &mut Out, io: &mut DynIo<'_>) {
        if io.cfg.bugs.takes(SaferPath::FetchDuringCommit) {
            return self.note_fetch(request, io);
        }
        let uncommitted = self.parked.iter().map(|parked| &parked.then);
        // A removal and the end of a transaction do not keep the offsets that they replace, so the answer still waits for them.
        let hides_offsets = |then: &Then| match then {
            Then::Remove { group, .. } => *group == request.group_id,
            Then::Ended { counts } => counts.iter().any(|(group, ..)| *group == request.group_id),
            _ => false,
        };
        if !uncommitted.clone().any(hides_offsets) {
            out.fetch_at_once(uncommitted);
        }
    }

    /// Reports an OffsetFetch that names a partition whose commit is being replicated. Monitoring tools, ours too, name
    /// none, and an older offset does them no harm.
    fn note_fetch(&self, request: &OffsetFetchRequestGroup, io: &mut DynIo<'_>) {
        let names = |name: &Str, index: &i32| {
            request.topics.iter().flatten().any(|topic| topic.name == *name && topic.partition_indexes.contains(index))
        };
        if self.parked.iter().any(|parked| {
            matches!(&parked.then, Then::Commit { group, offsets, .. }
                if *group == request.group_id && offsets.iter().any(|(topic, index, _)| names(topic, index)))
        }) {
            SaferPath::FetchDuringCommit.report(io.fx);
        }
    }
}
