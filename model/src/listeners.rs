//! What listeners do with records that fail: their attempts, their dead letters, and the order of keys.

mod attempts;
mod letters;

use bytes::Bytes;
use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedSet, Span, Time};
use tribunal_protocol::{ErrorCode, Str};

use self::attempts::Attempts;
use self::letters::Content;
use crate::{Case, Names, Property, Truth, Violation};
use tribunal_contract::Lookup;

/// The promise of the listeners of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ListenerPromise {
    /// The group's id.
    pub group: Str,
    /// Whether a record that follows a dead letter with the same key becomes a dead letter too.
    pub in_order: bool,
    /// The least wait before each attempt after the first. There are no more attempts than these.
    pub waits: Vec<Span>,
    /// Whether those attempts are made in retry topics.
    pub in_topics: bool,
}

/// The judge of the listeners of a run. Without listeners it costs nothing.
///
/// The contents of records are those that the auditor reads at the end.
#[derive(Clone, Debug, Default)]
pub struct Listeners {
    promises: Vec<ListenerPromise>,
    /// What became of records, in the order of time.
    steps: IndexedMap<Str, Vec<Step>>,
    /// The partitions from which and to which the steps of each group lead.
    partitions: IndexedMap<Str, IndexedMap<TopicIdPartition, ()>>,
    /// The groups in which each member has made a step.
    groups: IndexedMap<NodeId, Vec<Str>>,
    /// The number of the last assignment of each member, counted over all members.
    assigned: IndexedMap<NodeId, u64>,
    assignments: u64,
    contents: Lookup<Place, Content>,
    attempts: Attempts,
    /// The values that members have sent and that have no outcome yet.
    sent: Lookup<(NodeId, u64), Bytes>,
    /// The values that a broker has refused for their size.
    oversized: SortedSet<Bytes>,
    /// The anomalies that `lost-listener-records` covers, by their records.
    excused: SortedSet<(Property, Vec<Place>)>,
}

type Place = (TopicIdPartition, i64);

/// Says whether an anomaly at a time is excused, from the records that it is about.
type IsExcused<'a> = &'a mut dyn FnMut(Property, Time, Vec<Place>) -> bool;

#[derive(Clone, Debug)]
struct Step {
    at: Time,
    node: NodeId,
    /// The member's last assignment at that time. A member that is slower than its session may go on with what others own.
    assignment: u64,
    from: Place,
    /// Where the record is now, if it was given up.
    to: Option<Place>,
}

impl Listeners {
    /// The judge of these listeners.
    pub fn new(promises: Vec<ListenerPromise>) -> Listeners {
        Listeners { promises, ..Listeners::default() }
    }

    /// Takes in an observation. `auditor` is the client that reads everything at the end.
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, auditor: Option<NodeId>) {
        let (false, Obs::Client(client)) = (self.promises.is_empty(), obs) else { return };
        self.attempts.observe(at, node, client);
        match client {
            ClientObs::Polled { partition, offset, timestamp, key, value } if auditor == Some(node) => {
                let (timestamp, key, value) = (*timestamp, key.clone(), value.clone());
                self.contents.insert((*partition, *offset), Content { timestamp, key, value, headers: Vec::new() });
            }
            ClientObs::Headers { partition, offset, headers } => {
                if let Some(content) = self.contents.get_mut(&(*partition, *offset)) {
                    content.headers.clone_from(headers);
                }
            }
            ClientObs::Send { id, value: Some(value), .. } if self.assigned.contains_key(&node) => {
                _ = self.sent.insert((node, *id), value.clone())
            }
            ClientObs::Acknowledged { id, .. } => _ = self.sent.remove(&(node, *id)),
            ClientObs::Failed { id, error, .. } => {
                let is_oversized =
                    matches!(ErrorCode::from_code(*error), ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge);
                self.oversized.extend(self.sent.remove(&(node, *id)).filter(|_| is_oversized));
            }
            ClientObs::PartitionsAssigned { .. } => {
                self.assignments += 1;
                self.assigned.insert(node, self.assignments);
            }
            ClientObs::Processed { group, partition, offset, .. } => {
                self.step(at, node, group, (*partition, *offset), None);
            }
            ClientObs::GivenUp { group, partition, offset, to, to_offset, .. } => {
                self.step(at, node, group, (*partition, *offset), Some((*to, *to_offset)));
            }
            _ => {}
        }
    }

    fn step(&mut self, at: Time, node: NodeId, group: &Str, from: Place, to: Option<Place>) {
        let assignment = self.assigned.get(&node).copied().unwrap_or(0);
        self.steps.entry(group.clone()).or_default().push(Step { at, node, assignment, from, to });
        let partitions = self.partitions.entry(group.clone()).or_default();
        for (partition, _) in to.into_iter().chain([from]) {
            partitions.insert(partition, ());
        }
        let groups = self.groups.entry(node).or_default();
        if !groups.contains(group) {
            groups.push(group.clone());
        }
    }

    /// Judges what became of the records. There is at most one violation for each property and group.
    /// The ground truth says which dead letters were deleted.
    pub fn finish(&self, names: &Names, truth: Option<&Truth>) -> Vec<Violation> {
        self.anomalies(names, truth, &mut |property, _, records| self.excused.contains(&(property, records)))
    }

    /// Finds the anomalies that a loss explains, so that none of them hides a later one.
    pub(crate) fn apply_losses(&mut self, names: &Names, events: &Truth) {
        let mut excused = SortedSet::new();
        self.anomalies(names, None, &mut |property, at, records| {
            // Keys and values come from the final reads, so a later loss changes them too.
            let until =
                if matches!(property, Property::DeadLetterIntact | Property::KeyOrder) { Time(u64::MAX) } else { at };
            if events.excuses_during(property, Case::ListenerRecords(&records), Time(0)..=until) {
                excused.insert((property, records));
            }
            true
        });
        self.excused = excused;
    }

    fn anomalies(&self, names: &Names, truth: Option<&Truth>, is_excused: IsExcused<'_>) -> Vec<Violation> {
        let mut violations = Vec::new();
        for promise in &self.promises {
            let steps = self.steps.get(&promise.group).map_or(&[][..], Vec::as_slice);
            let (shortened, damaged): (Vec<_>, Vec<_>) = steps
                .iter()
                .filter_map(|step| {
                    let (found, records) = (self.damaged(&promise.group, step, names)?, vec![step.from, step.to?]);
                    (!is_excused(found.property, step.at, records)).then_some(found)
                })
                .partition(|one| !one.subjects.is_empty());
            let shortened = shortened.into_iter().reduce(|mut all, one| {
                all.subjects.extend(one.subjects);
                all
            });
            violations.extend(damaged.into_iter().next().or(shortened));
            violations.extend(self.attempts.finish(promise, names, is_excused));
            if promise.in_order {
                violations.extend(self.overtaken(&promise.group, steps, names, truth, is_excused));
            }
        }
        violations
    }

    /// Whether this is a listener's anomaly, and an event in the partitions of its group excuses it.
    pub(crate) fn is_excused(&self, violation: &Violation, truth: &Truth) -> bool {
        let Some((id, member)) = violation.partition.zip(violation.node) else { return false };
        let groups = self.groups.get(&member).into_iter().flatten();
        let of_groups = groups.flat_map(|group| self.partitions[group].keys().copied());
        let partitions = SortedSet::from_iter(of_groups.chain([id]));
        truth.excuses_during(violation.property, Case::Listener(&Vec::from_iter(partitions)), Time(0)..=violation.at)
    }

    /// The violation of a record that is not the same in its next topic. It has a subject only if a size limit explains that.
    fn damaged(&self, group: &Str, step: &Step, names: &Names) -> Option<Violation> {
        let to = step.to?;
        let (before, after) = (self.contents.get(&step.from)?, self.contents.get(&to)?);
        let (partition, offset) = step.from;
        let place = (names.of_topic(partition)?, partition.partition, offset);
        let what = before.damage_in(after, place)?;
        let is_shortened = before.value.as_ref().is_some_and(|value| self.oversized.contains(value))
            && before.is_shortened_to(after, place);
        let what = if is_shortened { "lost its value to max.message.bytes" } else { &what };
        let (from_name, to_name) = (names.of_partition(step.from.0), names.of_partition(to.0));
        let detail = format!(
            "{group}: the record at offset {} of {from_name} has {what} at offset {} of {to_name}, where it was \
             written after it had failed",
            step.from.1, to.1
        );
        let subjects = Vec::from_iter(is_shortened.then(|| crate::Subject::read_by(group, partition, offset)));
        Some(Violation { subjects, ..violation(Property::DeadLetterIntact, step, detail) })
    }

    /// The violation of a record that was processed after an earlier one with its key had become a dead letter.
    fn overtaken(
        &self,
        group: &Str,
        steps: &[Step],
        names: &Names,
        truth: Option<&Truth>,
        is_excused: IsExcused<'_>,
    ) -> Option<Violation> {
        let mut letters: Lookup<(TopicIdPartition, &Bytes), Vec<&Step>> = Lookup::default();
        for step in steps {
            let Some(Content { key: Some(key), .. }) = self.contents.get(&step.from) else { continue };
            let place = (step.from.0, key);
            if step.to.is_some() {
                letters.entry(place).or_default().push(step);
                continue;
            }
            let is_forgotten = |letter: &&Step| {
                letter.assignment < step.assignment
                    && letter.to.zip(truth).is_some_and(|((id, offset), truth)| {
                        truth.excuses_during(Property::KeyOrder, Case::DeadLetter(id, offset), step.at..=step.at)
                    })
            };
            if let Some(all @ [letter, ..]) = letters.get(&place).map(Vec::as_slice)
                && letter.from.1 < step.from.1
                && letter.assignment <= step.assignment
                && !all.last().is_some_and(is_forgotten)
                && let records = all.iter().flat_map(|one| one.to.into_iter().chain([one.from])).chain([step.from])
                && !is_excused(Property::KeyOrder, step.at, records.collect())
            {
                let detail = format!(
                    "{group}: {} processes offset {} of {}, after offset {} with the same key has become a dead letter",
                    names.of_node(step.node),
                    step.from.1,
                    names.of_partition(step.from.0),
                    letter.from.1
                );
                return Some(violation(Property::KeyOrder, step, detail));
            }
        }
        None
    }
}

fn violation(property: Property, step: &Step, detail: String) -> Violation {
    Violation {
        property,
        partition: Some(step.from.0),
        at: step.at,
        node: Some(step.node),
        detail,
        cause: Vec::new(),
        subjects: Vec::new(),
    }
}
