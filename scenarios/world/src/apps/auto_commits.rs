//! Lists what the checks must know of a member with `enable.auto.commit`.

use tribunal_client::group::{CommitId, GroupConsumer, GroupEvent, TopicPartition};
use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, SortedSet, Span};
use tribunal_oracles::AutoCommitCall;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct AutoCommitCalls {
    pub(crate) interval: Span,
    /// Those of the present step.
    pub(crate) calls: Vec<AutoCommitCall>,
    next_commit: CommitId,
    /// [`GroupConsumer::position_changes`] when the positions were last compared with `ends`.
    position_changes: u64,
    /// The offset after the last record that the application has taken of each owned partition.
    ends: IndexedMap<TopicPartition, (TopicIdPartition, i64)>,
}

impl AutoCommitCalls {
    pub(super) fn new(interval: Span) -> Box<AutoCommitCalls> {
        Box::new(AutoCommitCalls { interval, ..AutoCommitCalls::default() })
    }

    pub(super) fn taken(&mut self, ends: &[(TopicPartition, TopicIdPartition, i64)]) {
        for (name, id, end) in ends {
            self.ends.insert(name.clone(), (*id, *end));
            self.calls.push(AutoCommitCall::Taken(*id, *end));
        }
    }

    /// Notes what the client has done by itself.
    pub(super) fn look_at(&mut self, member: &GroupConsumer) {
        if self.position_changes != member.position_changes() {
            self.position_changes = member.position_changes();
            self.note_lost_positions(member);
        }
        let first = std::mem::replace(&mut self.next_commit, member.next_commit_id());
        self.calls.extend((first..self.next_commit).map(AutoCommitCall::Begun));
        self.calls.extend((!member.is_stable()).then_some(AutoCommitCall::Rebalancing));
    }

    /// Reports and forgets each owned partition whose position is no longer behind the records that were taken.
    fn note_lost_positions(&mut self, member: &GroupConsumer) {
        let owned = SortedSet::from_iter(member.assignment());
        self.ends.retain(|name, (id, end)| {
            // An event follows for a partition that is no longer owned.
            let is_reset = member.position(name) < Some(*end) && owned.contains(name);
            if is_reset {
                self.calls.push(AutoCommitCall::Lost(*id));
            }
            !is_reset
        });
    }

    pub(super) fn happened(&mut self, event: &GroupEvent) {
        let (gone, call): (_, fn(_) -> _) = match event {
            GroupEvent::Committed(id, Ok(())) => return self.calls.push(AutoCommitCall::Succeeded(*id)),
            GroupEvent::Committed(..) => return self.calls.push(AutoCommitCall::Failed),
            GroupEvent::Lost(gone) => (gone, AutoCommitCall::Lost),
            GroupEvent::Revoked(gone) => (gone, AutoCommitCall::Revoked),
            _ => return self.calls.push(AutoCommitCall::Rebalancing),
        };
        self.calls.extend(gone.iter().filter_map(|name| self.ends.remove(name)).map(|(id, _)| call(id)));
    }
}
