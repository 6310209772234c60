//! retained-as-set: retention keeps what `retention.bytes` says, deletes nothing without a setting, and deletes the rest
//! soon after it may. Records that were deleted too young are found in the history, which knows when they were sent.

use std::collections::BTreeSet;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Span, Time};

use super::agenda::Agenda;
use super::{Limits, Look, Scene, Topics, ending, rounded, violation};
use crate::truth::Partition;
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
    /// The place in `moved` of each replica's last deletion.
    last_moved: SortedMap<(NodeId, TopicIdPartition), usize>,
    agenda: Agenda,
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
            self.last_moved.insert((node, partition), self.moved.len());
            self.moved.push(Moved { at, node, partition, start, cut: false });
        }
    }

    pub(super) fn truncated(&mut self, node: NodeId, partition: TopicIdPartition) {
        if let Some(&place) = self.last_moved.get(&(node, partition)) {
            self.moved[place].cut = true;
        }
    }

    /// Makes the next look visit every partition.
    pub(super) fn visit_all(&mut self) {
        self.agenda = Agenda::default();
    }

    pub(super) fn asked(&mut self, partition: TopicIdPartition, start: i64) {
        let asked = self.asked.entry(partition).or_insert(start);
        *asked = start.max(*asked);
    }

    pub(super) fn look<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        topics: &Topics,
        found: &mut Vec<Violation>,
    ) {
        self.last_moved.clear();
        for moved in std::mem::take(&mut self.moved) {
            let kept = topics.get(&moved.partition.topic).and_then(|topic| topic.kept);
            let asked = self.asked.get(&moved.partition).is_some_and(|asked| moved.start <= *asked);
            found.extend(kept.filter(|_| !asked).and_then(|kept| self.too_much(look, &moved, kept)));
        }
        for index in self.agenda.take(look.now, look.truth) {
            let partition = &look.truth.partitions[index];
            let kept = topics.get(&partition.id.topic).and_then(|topic| topic.kept);
            let Some(kept) = kept.filter(|kept| kept.oldest.is_some() || kept.largest.is_some()) else { continue };
            for by_age in [false, true] {
                match first_segment(look, partition, kept, by_age) {
                    FirstSegment::Goes(due) => {
                        self.agenda.revisit(index);
                        found.extend(self.too_little(look, limits, partition.id, by_age, due));
                        continue;
                    }
                    FirstSegment::Stays => {}
                    FirstSegment::StaysUntil(time) => self.agenda.revisit_after(index, time),
                    FirstSegment::Unknown => self.agenda.revisit(index),
                }
                self.overdue.remove(&(partition.id, by_age));
            }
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
        id: TopicIdPartition,
        by_age: bool,
        DueSegment { leader, base, why }: DueSegment,
    ) -> Option<Violation> {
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

/// What retention must do with the first segment of a partition's leader, while the partition does not change.
enum FirstSegment {
    Goes(DueSegment),
    Stays,
    /// It is old enough to go after this time at the earliest.
    StaysUntil(Time),
    /// The leader does not serve its log now.
    Unknown,
}

/// A segment that has to go.
struct DueSegment {
    leader: NodeId,
    base: i64,
    /// The reason, as a sentence.
    why: String,
}

/// The leader that the committed metadata names, if it takes itself for a leader and the topic is not deleted.
fn acting_leader(partition: &Partition) -> Option<NodeId> {
    let (_, state) = partition.state.as_ref()?;
    let leader = NodeId(u32::try_from(state.leader).ok()?);
    (!partition.removed && partition.leads(leader).is_some()).then_some(leader)
}

/// Decides whether the leader's first segment has to go: for its age if `by_age`, and otherwise for the size of its log.
fn first_segment<S: Scene>(look: &Look<'_, S>, partition: &Partition, kept: Kept, by_age: bool) -> FirstSegment {
    let Some(leader) = acting_leader(partition) else { return FirstSegment::Stays };
    let verdict = match by_age {
        true => kept.oldest.map(|oldest| judge_age(look, partition, leader, oldest)),
        false => kept.largest.map(|largest| judge_size(look, partition, leader, largest)),
    };
    verdict.unwrap_or(FirstSegment::Stays)
}

/// Whether the leader's first segment has to go, because `largest` bytes would stay without it.
fn judge_size<S: Scene>(look: &Look<'_, S>, partition: &Partition, leader: NodeId, largest: u64) -> FirstSegment {
    let Segment { base, bytes_behind, .. } = match deletable_segment(look, partition, leader) {
        Ok(segment) => segment,
        Err(verdict) => return verdict,
    };
    if bytes_behind < largest {
        return FirstSegment::Stays;
    }
    let why = format!("{bytes_behind} bytes are behind it, and retention.bytes is {largest}");
    FirstSegment::Goes(DueSegment { leader, base, why })
}

/// Whether the leader's first segment has to go, because its newest record is older than `oldest`. A record is never younger
/// than the first high watermark above it.
fn judge_age<S: Scene>(look: &Look<'_, S>, partition: &Partition, leader: NodeId, oldest: Span) -> FirstSegment {
    let stays_from = |exposed: Time| FirstSegment::StaysUntil(Time(exposed.0.saturating_add(oldest.0)));
    // Most runs end before their first record is old enough, and then the disk need not be asked.
    let Some(first_exposed) = partition.committed.first_exposed() else { return FirstSegment::Stays };
    if look.now.since(first_exposed) <= oldest {
        return stays_from(first_exposed);
    }
    let Segment { base, end, .. } = match deletable_segment(look, partition, leader) {
        Ok(segment) => segment,
        Err(verdict) => return verdict,
    };
    let Some(exposure) = partition.committed.exposure_of(end - 1) else { return FirstSegment::Stays };
    let age = look.now.since(exposure.at);
    if age <= oldest {
        return stays_from(exposure.at);
    }
    let why = format!("its newest record is {:?} old, and retention.ms is {oldest:?}", rounded(age));
    FirstSegment::Goes(DueSegment { leader, base, why })
}

/// The first segment of a log.
struct Segment {
    base: i64,
    end: i64,
    /// The size of all later segments.
    bytes_behind: u64,
}

/// The leader's first segment, if it has records and all of them are committed. Otherwise the verdict on it, whatever the settings.
fn deletable_segment<S: Scene>(
    look: &Look<'_, S>,
    partition: &Partition,
    leader: NodeId,
) -> Result<Segment, FirstSegment> {
    let segments = look.scene.segments(leader, partition.id);
    let (&(base, size), later) = segments.split_first().ok_or(FirstSegment::Unknown)?;
    let served = look.scene.high_watermark(leader, partition.id).ok_or(FirstSegment::Unknown)?;
    let end = later.first().map_or(partition.log_end(leader), |(next, _)| *next);
    if size == 0 || served < end {
        return Err(FirstSegment::Stays);
    }
    Ok(Segment { base, end, bytes_behind: later.iter().map(|(_, bytes)| bytes).sum() })
}
