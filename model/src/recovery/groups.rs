//! group-stuck, static-member-fenced and registry-stuck: groups and schema registries read their topics to the end.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span};
use tribunal_protocol::{ErrorCode, Str};

use super::Recovery;
use crate::{Entity, Property, Subject, Violation};

/// A running member of a group.
pub trait GroupReader {
    /// The error after which it cannot go on.
    fn failed(&self) -> Option<ErrorCode>;
    /// Whether it has processed all records before an offset.
    fn has_reached(&self, partition: &(Str, i32), offset: i64) -> bool;
    /// The offset that it fetches next, if it owns the partition.
    fn position(&self, partition: &(Str, i32)) -> Option<i64>;
}

/// A group or a registry that has not caught up.
#[derive(Clone, Debug)]
pub struct Lag {
    property: Property,
    why: String,
    subject: Option<Subject>,
}

impl Recovery<'_> {
    /// Whether a group has read its partitions to these ends. So many of its members are `replaceable`, because another member
    /// has their instance id.
    pub fn group_lag(
        self,
        name: &str,
        members: &[impl GroupReader],
        replaceable: usize,
        mut ends: impl Iterator<Item = (TopicIdPartition, i64)>,
    ) -> Option<Lag> {
        let lag = |property, why, records| Lag {
            property,
            why,
            subject: Some(Subject { records, ..Subject::of(Entity::Group(name.into())) }),
        };
        let (errors, is_fenced) = (
            || members.iter().filter_map(GroupReader::failed),
            |error: &ErrorCode| *error == ErrorCode::FencedInstanceId,
        );
        let are_replaced = errors().filter(is_fenced).count() <= replaceable;
        if let Some(error) = errors().find(|error| !(are_replaced && is_fenced(error))) {
            let property = if is_fenced(&error) { Property::StaticMemberFenced } else { Property::GroupStuck };
            return Some(lag(property, format!("a member of {name} cannot go on: {}", error.name()), None));
        }
        ends.find_map(|(id, end)| {
            let partition = (Str::from(self.names.of_topic(id)?), id.partition);
            if members.iter().any(|member| member.has_reached(&partition, end)) {
                return None;
            }
            let place = format!("{}/{}", partition.0, id.partition);
            let state = match members.iter().filter_map(|member| member.position(&partition)).max() {
                Some(position) if position >= end => {
                    format!("has fetched all of {place} but has not finished processing it")
                }
                Some(position) => format!("has read {place} to {position} of {end}"),
                None => format!("does not read {place}"),
            };
            Some(lag(Property::GroupStuck, format!("{name} {state}"), Some((id, 0, end))))
        })
    }

    /// Whether a registry has read its topic to the end, and has nothing left to do.
    pub fn registry_lag(
        self,
        node: NodeId,
        (topic, position, end): (&str, i64, i64),
        needs_repairs: bool,
        is_idle: bool,
    ) -> Option<Lag> {
        let name = self.names.of_node(node);
        let why = match () {
            () if position < end => format!("{name} has read {topic} to {position} of {end}"),
            () if needs_repairs => format!("{name} has not repaired {topic} after a race"),
            () if !is_idle => format!("{name} has not answered every request"),
            () => return None,
        };
        Some(Lag { property: Property::RegistryStuck, why, subject: None })
    }

    /// The violation of a lag that has outlasted its bound.
    pub fn stuck(self, lag: Lag, within: Span) -> Violation {
        Violation { subjects: Vec::from_iter(lag.subject), ..self.overdue(lag.property, &lag.why, within) }
    }
}
