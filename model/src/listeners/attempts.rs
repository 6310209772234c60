//! attempts-bounded and retry-delayed: how often and how soon a listener tries a record again.

use tribunal_common::ClientObs;
use tribunal_contract::{IndexedMap, NodeId, Span, Time};
use tribunal_protocol::Str;

use super::{IsExcused, ListenerPromise, Place};
use crate::{Names, Property, Violation};
use tribunal_contract::Lookup;

/// The header that says when a record of a retry topic is due has whole milliseconds.
const ROUNDING: Span = Span::from_millis(1);

/// A call of a handler.
#[derive(Clone, Copy, Debug)]
struct Attempt {
    at: Time,
    node: NodeId,
    /// A member that gets a partition, or goes back in it, knows nothing of earlier attempts and begins another turn.
    turn: u64,
    place: Place,
}

/// The attempts of one group.
#[derive(Clone, Debug, Default)]
struct OfGroup {
    attempts: Vec<Attempt>,
    /// For each record that a listener has written: the index of the attempt that had failed before.
    after: Lookup<Place, usize>,
    /// The index of each member's last attempt at a record, if that has failed.
    failed: Lookup<(NodeId, Place), usize>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Attempts {
    groups: IndexedMap<Str, OfGroup>,
    turns: IndexedMap<NodeId, u64>,
}

impl Attempts {
    pub(super) fn observe(&mut self, at: Time, node: NodeId, obs: &ClientObs) {
        match obs {
            ClientObs::PartitionsAssigned { .. } | ClientObs::Reset { .. } => *self.turns.entry(node).or_default() += 1,
            ClientObs::AttemptFailed { group, partition, offset }
            | ClientObs::Processed { group, partition, offset, .. } => {
                let (turn, place) = (self.turns.get(&node).copied().unwrap_or(0), (*partition, *offset));
                let group = self.groups.entry(group.clone()).or_default();
                if matches!(obs, ClientObs::AttemptFailed { .. }) {
                    group.failed.insert((node, place), group.attempts.len());
                }
                group.attempts.push(Attempt { at, node, turn, place });
            }
            ClientObs::GivenUp { group, partition, offset, to, to_offset, .. } => {
                let Some(group) = self.groups.get_mut(group) else { return };
                let failed = group.failed.remove(&(node, (*partition, *offset)));
                group.after.extend(failed.map(|failed| ((*to, *to_offset), failed)));
            }
            _ => {}
        }
    }

    /// The first attempt of a group that is one too many, and the first that is too early.
    pub(super) fn finish(&self, promise: &ListenerPromise, names: &Names, is_excused: IsExcused<'_>) -> Vec<Violation> {
        let Some(group) = self.groups.get(&promise.group) else { return Vec::new() };
        let mut violations: Vec<Violation> = Vec::new();
        // The number of each attempt at its record, from 1, and each turn's last attempt at a record.
        let (mut numbers, mut last) = (Vec::with_capacity(group.attempts.len()), Lookup::default());
        let mut previous = Vec::with_capacity(group.attempts.len());
        for (index, &Attempt { at, node, turn, place }) in group.attempts.iter().enumerate() {
            let in_place = last.insert((node, turn, place), index);
            let before = in_place.or_else(|| group.after.get(&place).copied().filter(|_| promise.in_topics));
            let before = before.filter(|before| *before < index);
            numbers.push(before.map_or(1, |before| numbers[before] + 1));
            previous.push(before);
            let Some(before) = before else { continue };
            let (number, waited): (usize, _) = (numbers[index], at.since(group.attempts[before].at));
            let (property, what) = match promise.waits.get(number - 2) {
                None => (Property::AttemptsBounded, format!("but only {} are allowed", promise.waits.len() + 1)),
                Some(wait) if waited + ROUNDING < *wait => {
                    (Property::RetryDelayed, format!("{waited:?} after the last one, and should wait for {wait:?}"))
                }
                Some(_) => continue,
            };
            let chain = std::iter::successors(Some(index), |index| previous[*index]).take(promise.waits.len() + 2);
            if violations.iter().all(|violation| violation.property != property)
                && !is_excused(property, at, chain.map(|index| group.attempts[index].place).collect())
            {
                let (name, who, called) = (&promise.group, names.of_node(node), names.of_partition(place.0));
                let detail = format!("{name}: {who} makes attempt {number} at offset {} of {called}, {what}", place.1);
                let (partition, node) = (Some(place.0), Some(node));
                violations.push(Violation {
                    property,
                    partition,
                    at,
                    node,
                    detail,
                    cause: Vec::new(),
                    subjects: Vec::new(),
                });
            }
        }
        violations
    }
}
