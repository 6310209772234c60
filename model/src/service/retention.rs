//! retained-as-set: retention keeps what `retention.bytes` says, deletes nothing without a setting, and deletes the rest
//! soon after it may. Records that were deleted too young are found in the history, which knows when they were sent.

use std::collections::BTreeSet;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_protocol::Uuid;

use super::{Limits, Look, Scene, TopicFacts, ending, rounded, violation};
use crate::truth::{Partition, QUORUM};
use crate::{Case, Property, Truth, Violation};

/// The records of a topic that retention must keep. If its settings change during the run, each field is the most
/// tolerant value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Kept {
    /// The least age of a record that may be deleted. `None` if no age allows it.
    pub age: Option<Span>,
    /// The bytes that must stay. `None` if no size allows a deletion.
    pub bytes: Option<u64>,
    /// The age at which a segment must go. `None` if none has to.
    pub oldest: Option<Span>,
    /// The size beyond which a segment must go. `None` if none has to.
    pub largest: Option<u64>,
}

/// A leader's log start that has moved.
#[derive(Clone, Copy, Debug)]
struct Moved {
    at: Time,
    node: NodeId,
    partition: TopicIdPartition,
    start: i64,
    /// Whether the log has lost more records since, so that its size says nothing about this deletion.
    cut: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Retention {
    /// Since the last look.
    moved: Vec<Moved>,
    /// The highest log start that an administrator asked for.
    asked: SortedMap<TopicIdPartition, i64>,
    /// By partition, and by whether age is the reason: the leader whose first segment may go, the segment's base offset, the
    /// time since which it may, and whether an excuse has covered it.
    overdue: SortedMap<(TopicIdPartition, bool), (NodeId, i64, Time, bool)>,
    /// The times of the deletions that the size of their log does not justify, and that the age of its records may. The log
    /// start does not tell them apart: a later leader with a shorter log may reach the same one.
    pub(super) by_age: BTreeSet<(TopicIdPartition, Time)>,
}

impl Retention {
    pub(super) fn begins(&mut self, at: Time, node: NodeId, partition: TopicIdPartition, start: i64, truth: &Truth) {
        self.truncated(node, partition);
        if truth.leads(partition, node) {
            self.moved.push(Moved { at, node, partition, start, cut: false });
        }
    }

    pub(super) fn truncated(&mut self, node: NodeId, partition: TopicIdPartition) {
        self.moved.iter_mut().for_each(|moved| moved.cut |= (moved.node, moved.partition) == (node, partition));
    }

    pub(super) fn asked(&mut self, partition: TopicIdPartition, start: i64) {
        let asked = self.asked.entry(partition).or_insert(start);
        *asked = start.max(*asked);
    }

    pub(super) fn look<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        topics: &SortedMap<Uuid, TopicFacts>,
        found: &mut Vec<Violation>,
    ) {
        for moved in std::mem::take(&mut self.moved) {
            let kept = topics.get(&moved.partition.topic).and_then(|topic| topic.kept);
            let asked = self.asked.get(&moved.partition).is_some_and(|asked| moved.start <= *asked);
            found.extend(kept.filter(|_| !asked).and_then(|kept| self.too_much(look, &moved, kept)));
        }
        for partition in &look.truth.partitions[QUORUM + 1..] {
            let kept = topics.get(&partition.id.topic).and_then(|topic| topic.kept);
            let Some(kept) = kept.filter(|kept| kept.oldest.is_some() || kept.largest.is_some()) else { continue };
            found.extend(
                [false, true].into_iter().filter_map(|by_age| self.too_little(look, limits, partition, kept, by_age)),
            );
        }
    }

    /// A deletion that no setting allows, or that leaves less than must stay.
    fn too_much<S: Scene>(&mut self, look: &Look<'_, S>, moved: &Moved, kept: Kept) -> Option<Violation> {
        let Moved { at, node, partition, start, cut } = *moved;
        if kept.age.is_some() && kept.bytes.is_none() {
            return None;
        }
        let sizes = look.scene.segments(node, partition).into_iter().map(|(_, bytes)| bytes);
        let left = sizes.reduce(|sum, bytes| sum + bytes)?;
        let wrong = match kept.bytes {
            None => "no setting lets it delete anything".to_owned(),
            Some(bytes) if left < bytes && !cut => format!("keeps {left} bytes, and retention.bytes is {bytes}"),
            Some(_) => return None,
        };
        if kept.age.is_some() {
            self.by_age.insert((partition, at));
            return None;
        }
        let (called, who) = (look.truth.names.of_partition(partition), look.truth.names.of_node(node));
        let what = format!("deletes the records before offset {start}");
        let detail = format!("{called}: {who} {what}: {wrong}");
        Some(ending(violation(Property::RetainedAsSet, Some(partition), at, node, detail), at, what))
    }

    /// A first segment that should have been deleted long ago.
    fn too_little<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        partition: &Partition,
        kept: Kept,
        by_age: bool,
    ) -> Option<Violation> {
        let id = partition.id;
        let kept = if by_age { Kept { largest: None, ..kept } } else { Kept { oldest: None, ..kept } };
        let leader = partition.state.as_ref().and_then(|(_, state)| Some(NodeId(u32::try_from(state.leader).ok()?)));
        let leader = leader.filter(|leader| !partition.removed && partition.leads(*leader).is_some());
        let due = leader.filter(|_| kept.oldest.is_some() || kept.largest.is_some()).and_then(|leader| {
            let (base, why) = goes(look, partition, leader, kept)?;
            Some((leader, base, why))
        });
        let Some((leader, base, why)) = due else {
            self.overdue.remove(&(id, by_age));
            return None;
        };
        let overdue = self.overdue.entry((id, by_age)).or_insert((leader, base, look.now, false));
        if (overdue.0, overdue.1) != (leader, base) {
            *overdue = (leader, base, look.now, false);
        }
        let since = overdue.2.max(look.calm_since(&[leader])?);
        let lasts = rounded(look.now.since(since));
        let case = Case::LateDeletion(id.topic, lasts - limits.retention);
        if lasts > limits.retention && by_age && look.excuses_wait(Property::RetainedAsSet, case, lasts, !overdue.3) {
            overdue.3 = true;
            return None;
        }
        (lasts > limits.retention).then(|| {
            let (called, who) = (look.truth.names.of_partition(id), look.truth.names.of_node(leader));
            let detail =
                format!("{called}: {who} has kept its segment from offset {base} on for {lasts:?} too long: {why}");
            let late = violation(Property::RetainedAsSet, Some(id), look.now, leader, detail);
            ending(late, since, format!("may delete its segment from offset {base} on, and does not"))
        })
    }
}

/// The base offset of the leader's first segment, and the reason, if the segment has to go.
fn goes<S: Scene>(look: &Look<'_, S>, partition: &Partition, leader: NodeId, kept: Kept) -> Option<(i64, String)> {
    let segments = look.scene.segments(leader, partition.id);
    let &(base, size) = segments.first()?;
    let end = segments.get(1).map_or(partition.log_end(leader), |(next, _)| *next);
    if size == 0 || look.scene.high_watermark(leader, partition.id)? < end {
        return None;
    }
    let left = segments.iter().map(|(_, bytes)| bytes).sum::<u64>() - size;
    if let Some(largest) = kept.largest.filter(|largest| left >= *largest) {
        return Some((base, format!("{left} bytes are behind it, and retention.bytes is {largest}")));
    }
    // A record is never younger than the first high watermark above it.
    let exposed = partition.committed.exposure_of(end - 1)?.at;
    let oldest = kept.oldest.filter(|oldest| look.now.since(exposed) > *oldest)?;
    Some((
        base,
        format!("its newest record is {:?} old, and retention.ms is {oldest:?}", rounded(look.now.since(exposed))),
    ))
}
