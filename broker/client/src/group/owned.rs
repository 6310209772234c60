//! The partitions that a member owns: their positions, and changes of ownership.

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{Effects, NodeId, SortedSet};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use tribunal_protocol::messages::offset_fetch_response::OffsetFetchResponse;

use crate::group::requests::GroupCall;
use crate::group::{GroupConsumer, GroupEvent, TopicPartition};
use crate::io::DynClientIo;
use crate::{Isolation, SeekTo, versions};

/// The kind of a change of ownership, for reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Assigned,
    Revoked,
    Lost,
}

/// A seek or a pause that waits for the partition's committed offset. Applications ask for them as soon as it is assigned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Wish {
    pub(super) seek: Option<SeekTo>,
    pub(super) pause: bool,
}

impl GroupConsumer {
    /// The wish for a partition. `None` if it is not owned.
    pub(super) fn wish(&mut self, partition: &TopicPartition) -> Option<&mut Wish> {
        self.owned.contains(partition).then(|| self.wishes.entry(partition.clone()).or_default())
    }

    /// Adds partitions, which begin at their committed offsets.
    pub(super) fn take(&mut self, new: Vec<TopicPartition>, io: &mut DynClientIo<'_>) {
        new.iter().for_each(|partition| self.owned.add(partition.clone()));
        self.report(Change::Assigned, &new, io);
        self.events.push_back(GroupEvent::Assigned(new));
    }

    /// Removes partitions.
    pub(super) fn give_up(&mut self, gone: Vec<TopicPartition>, change: Change, io: &mut DynClientIo<'_>) {
        for partition in &gone {
            self.wishes.remove(partition);
            if let Some(source) = self.owned.remove(partition) {
                let place = self.consumer.place(source).filter(|_| change == Change::Revoked);
                self.revoked_at.extend(place.map(|place| (partition.clone(), place)));
                self.consumer.remove(source);
            }
        }
        self.forget_commits(&gone);
        if gone.is_empty() {
            return;
        }
        self.report(change, &gone, io);
        self.events.push_back(match change {
            Change::Lost => GroupEvent::Lost(gone),
            _ => GroupEvent::Revoked(gone),
        });
    }

    fn report(&mut self, change: Change, partitions: &[TopicPartition], io: &mut DynClientIo<'_>) {
        let (group, member) = (self.config.group.clone(), self.last_member.clone());
        let (generation, partitions) = (self.last_generation, partitions.to_vec());
        io.fx.observe(Obs::Client(match change {
            Change::Assigned => ClientObs::PartitionsAssigned { group, member, generation, partitions },
            Change::Revoked => ClientObs::PartitionsRevoked { group, member, generation, partitions },
            Change::Lost => ClientObs::PartitionsLost { group, member, generation, partitions },
        }));
    }

    /// Whether partitions wait for their committed offsets.
    pub(super) fn is_unplaced(&self) -> bool {
        !self.placing && self.owned.has_unplaced()
    }

    pub(super) fn send_offset_fetch(&mut self, node: NodeId, io: &mut DynClientIo<'_>) {
        let partitions: Vec<TopicPartition> = self.owned.unplaced().cloned().collect();
        let mut topics: Vec<OffsetFetchRequestTopics> = Vec::new();
        for (topic, partition) in &partitions {
            match topics.last_mut().filter(|last| last.name == *topic) {
                Some(last) => last.partition_indexes.push(*partition),
                None => topics.push(OffsetFetchRequestTopics {
                    name: topic.clone(),
                    partition_indexes: vec![*partition],
                    ..OffsetFetchRequestTopics::default()
                }),
            }
        }
        let group = OffsetFetchRequestGroup {
            group_id: self.config.group.clone(),
            member_id: None,
            member_epoch: -1,
            topics: Some(topics),
        };
        // Offsets of an open transaction may still become committed (KIP-447).
        let require_stable =
            self.config.always_requires_stable || self.config.consumer.isolation == Isolation::ReadCommitted;
        let request = OffsetFetchRequest { groups: vec![group], require_stable, ..OffsetFetchRequest::default() };
        self.placing = true;
        let call = GroupCall::Offsets { generation: self.generation, partitions };
        self.links.send(io.fx, node, versions::OFFSET_FETCH, request.into(), call);
    }

    pub(super) fn on_offsets(
        &mut self,
        generation: i32,
        partitions: Vec<TopicPartition>,
        response: &OffsetFetchResponse,
        io: &mut DynClientIo<'_>,
    ) {
        self.placing = false;
        let answer = response.groups.iter().find(|group| group.group_id == self.config.group);
        let Some(answer) = answer else { return self.rest(io) };
        match ErrorCode::from_code(answer.error_code) {
            ErrorCode::None => {}
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => {
                self.forget_coordinator();
                return self.rest(io);
            }
            error @ ErrorCode::GroupAuthorizationFailed => return self.fail(error, io),
            _ => return self.rest(io),
        }
        // In the meantime the partitions may have been revoked and assigned again in another generation.
        if generation != self.generation {
            return;
        }
        let asked: SortedSet<TopicPartition> = partitions.into_iter().collect();
        for topic in &answer.topics {
            for found in &topic.partitions {
                let partition = (topic.name.clone(), found.partition_index);
                if !asked.contains(&partition) || !self.owned.is_unplaced(&partition) {
                    continue;
                }
                if found.error_code != 0 {
                    self.rest(io);
                    continue;
                }
                io.fx.observe(Obs::Client(ClientObs::OffsetFetched {
                    group: self.config.group.clone(),
                    generation,
                    topic: partition.0.clone(),
                    partition: partition.1,
                    offset: found.committed_offset,
                }));
                let from =
                    (found.committed_offset >= 0).then_some((found.committed_offset, found.committed_leader_epoch));
                let source = self.consumer.add(&partition.0, partition.1, from, io);
                let wish = self.wishes.remove(&partition).unwrap_or_default();
                let Some(source) = source else {
                    self.owned.remove(&partition);
                    continue;
                };
                self.owned.place(partition, source);
                if wish.pause {
                    self.consumer.pause(source);
                }
                if let Some(to) = wish.seek {
                    self.consumer.seek(source, to, io);
                }
            }
        }
        self.failures = 0;
        self.consumer.pump(io);
    }
}
