//! The subjects of a violation, each with the epochs that tell it from others of the same name or offset.

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, Time};
use tribunal_protocol::Str;

use crate::{Entity, Truth, Violation};

/// What a violation is about. An epoch is `None` if no broker has reported it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields have Kafka's names")]
pub enum Identity {
    /// The records from `offset` to `last_offset`. The first was written in `leader_epoch`.
    Records { partition: TopicIdPartition, leader_epoch: Option<i32>, offset: i64, last_offset: i64 },
    /// A partition as a whole.
    Partition { partition: TopicIdPartition, leader_epoch: Option<i32> },
    /// A group.
    Group { group: Str, coordinator_epoch: Option<i32>, generation: Option<i32> },
    /// A transactional producer, with its producer id and epoch.
    Producer { transactional_id: Str, producer: Option<(i64, i16)> },
    /// A process of a broker or client, after so many restarts.
    Process { node: NodeId, restarts: usize },
}

/// Each new value with its time, by name.
type Changes<T> = IndexedMap<Str, Vec<(Time, T)>>;

/// The generations of groups and the epochs of producers over time.
#[derive(Debug, Default)]
pub struct Identities {
    generations: Changes<i32>,
    producers: Changes<(i64, i16)>,
}

impl Identities {
    /// Takes an observation.
    #[inline]
    pub fn observe(&mut self, at: Time, obs: &Obs) {
        match obs {
            Obs::GenerationStarted { group, generation, .. } => change(&mut self.generations, group, at, *generation),
            Obs::TransactionMoved { id, producer, .. } => change(&mut self.producers, id, at, *producer),
            _ => {}
        }
    }

    /// The subjects of a violation's first case, as they were at its time. A violation of the whole run has none.
    pub fn of(&self, violation: &Violation, truth: &Truth) -> Vec<Identity> {
        let (at, first) = (violation.at, violation.subjects.first().cloned().unwrap_or_default());
        let epoch = |id, offset| {
            let leaders = &truth.partition(id)?.leaderships;
            leaders.iter().filter(|leader| leader.at <= at && leader.end <= offset).map(|leader| leader.epoch).max()
        };
        let place = match (first.records, violation.partition) {
            (Some((partition, offset, last_offset)), _) => {
                Some(Identity::Records { partition, leader_epoch: epoch(partition, offset), offset, last_offset })
            }
            (None, whole) => whole.map(|id| Identity::Partition { partition: id, leader_epoch: epoch(id, i64::MAX) }),
        };
        let entity = first.entity.map(|entity| match &entity {
            Entity::Group(group) => Identity::Group {
                group: group.clone(),
                coordinator_epoch: truth.log_of(&entity).and_then(|log| epoch(log, i64::MAX)),
                generation: value_at(&self.generations, group, at),
            },
            Entity::Transaction(id) => {
                Identity::Producer { transactional_id: id.clone(), producer: value_at(&self.producers, id, at) }
            }
        });
        let process = violation.node.map(|node| {
            let crashes = truth.node(node).into_iter().flat_map(|known| &known.crashes);
            Identity::Process { node, restarts: crashes.filter(|crash| crash.at < at).count() }
        });
        [place, entity, process].into_iter().flatten().collect()
    }
}

fn change<T: PartialEq>(all: &mut Changes<T>, name: &Str, at: Time, value: T) {
    let values = all.entry(name.clone()).or_default();
    if values.last().is_none_or(|(_, last)| *last != value) {
        values.push((at, value));
    }
}

fn value_at<T: Copy>(all: &Changes<T>, name: &Str, at: Time) -> Option<T> {
    all.get(name)?.iter().rfind(|(since, _)| *since <= at).map(|(_, value)| *value)
}
