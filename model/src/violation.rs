//! A violation: the property that did not hold, its place and time, and its causes.

use core::fmt::Write;
use tribunal_protocol::Str;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Time};

use crate::{Excuse, Names, Property};

/// The end of a sentence that stands for several violations, without numbers.
const MORE: &str = " (# such)";

/// `1 record` or `2 records`.
pub(crate) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// One step of what led to a violation, as `6.103 b1 loses power`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CauseStep {
    /// Time of the step.
    pub at: Time,
    /// The node that took it.
    pub node: NodeId,
    /// The predicate that follows the node's name in a sentence: `loses power`.
    pub text: String,
}

/// A property that did not hold.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Violation {
    /// The property.
    pub property: Property,
    /// The partition, or none if the violation concerns no single partition.
    pub partition: Option<TopicIdPartition>,
    /// Time at which the violation was seen.
    pub at: Time,
    /// The node, or none if the violation concerns no single node.
    pub node: Option<NodeId>,
    /// A sentence with partitions, offsets, broker names and simulated seconds.
    pub detail: String,
    /// The steps that led to it, in order of time. Empty if none are known.
    pub cause: Vec<CauseStep>,
    /// What each of its cases is about, as far as the check knows.
    pub subjects: Vec<Subject>,
}

impl Violation {
    /// A violation without a node, a cause or subjects.
    pub fn new(property: Property, partition: Option<TopicIdPartition>, at: Time, detail: String) -> Violation {
        Violation { property, partition, at, node: None, detail, cause: Vec::new(), subjects: Vec::new() }
    }

    /// Whether it is about missing records that only an excuse of the scenario can cover.
    pub fn needs_named_excuse(&self) -> bool {
        self.subjects.iter().any(|subject| subject.excuse.is_some())
    }

    /// Keeps the first of the violations that are the same failure of a partition, and lets it say how many there were.
    /// `seen_at` belongs to the first violations, one by one, and loses the same ones.
    pub fn count(violations: &mut Vec<Violation>, seen_at: &mut Vec<u64>) {
        let mut counts: SortedMap<(Option<TopicIdPartition>, String), (usize, u64)> = SortedMap::new();
        let (mut kept, mut kept_at) = (Vec::new(), Vec::new());
        for (n, violation) in std::mem::take(violations).into_iter().enumerate() {
            let (_, count) = counts.entry((violation.partition, violation.signature())).or_insert((kept.len(), 0));
            *count += 1;
            if *count == 1 {
                kept_at.extend(seen_at.get(n));
                kept.push(violation);
            }
        }
        for (at, count) in counts.into_values().filter(|(_, count)| *count > 1) {
            write!(kept[at].detail, " ({count} such)").expect("a string takes everything");
        }
        (*violations, *seen_at) = (kept, kept_at);
    }

    /// Groups violations that are the same failure under other numbers: the property, and the sentence without numbers.
    pub fn signature(&self) -> String {
        let mut signature = format!("{}: ", self.property);
        let mut in_number = false;
        for c in self.detail.chars() {
            let digit = c.is_ascii_digit() || (in_number && c == '.');
            if digit && !in_number {
                signature.push('#');
            } else if !digit {
                signature.push(c);
            }
            in_number = digit;
        }
        if signature.ends_with(MORE) {
            signature.truncate(signature.len() - MORE.len());
        }
        signature
    }

    /// The causes in a line: `6.102 b1 acknowledges → 6.103 b1 loses power`. Empty if none are known.
    pub fn cause_line(&self, names: &Names) -> String {
        let mut line = String::new();
        for step in &self.cause {
            if !line.is_empty() {
                line.push_str(" → ");
            }
            let _ = write!(line, "{} {} {}", names.seconds(step.at), names.of_node(step.node), step.text);
        }
        line
    }
}

/// A group or a transactional id.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Entity {
    /// A group.
    Group(Str),
    /// A transactional id.
    Transaction(Str),
}

impl Entity {
    /// The internal topic that stores it.
    pub fn topic(&self) -> &'static str {
        match self {
            Entity::Group(_) => "__consumer_offsets",
            Entity::Transaction(_) => "__transaction_state",
        }
    }

    /// Its partition of that topic, by Java's hash of its name.
    pub fn partition(&self, partitions: i32) -> i32 {
        let (Entity::Group(name) | Entity::Transaction(name)) = self;
        let hash = name.encode_utf16().fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
        hash.checked_abs().unwrap_or(0) % partitions.max(1)
    }
}

impl std::fmt::Display for Entity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Entity::Group(id) => write!(f, "group {id}"),
            Entity::Transaction(id) => write!(f, "transactional id {id}"),
        }
    }
}

/// What one case of a violation is about. Excuses are matched against it, and explanations follow it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Subject {
    /// A partition, and the first and last offset.
    pub records: Option<(TopicIdPartition, i64, i64)>,
    /// A group or a transactional id.
    pub entity: Option<Entity>,
    /// The excuse whose event the check itself has seen for this case. It applies if the scenario names it.
    pub excuse: Option<Excuse>,
}

impl Subject {
    /// A group or a transactional id as a whole.
    pub fn of(entity: Entity) -> Subject {
        Subject { entity: Some(entity), ..Subject::default() }
    }

    /// The records from one offset to another.
    pub fn between(partition: TopicIdPartition, one: i64, other: i64) -> Subject {
        Subject { records: Some((partition, one.min(other), one.max(other))), ..Subject::default() }
    }

    /// A record, as a group has processed or missed it.
    pub fn read_by(group: &Str, partition: TopicIdPartition, offset: i64) -> Subject {
        Subject { entity: Some(Entity::Group(group.clone())), ..Subject::between(partition, offset, offset) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violation(detail: &str) -> Violation {
        let cause = vec![
            CauseStep { at: Time(6_102_000_000), node: NodeId(1), text: "acknowledges".to_owned() },
            CauseStep { at: Time(6_103_400_000), node: NodeId(1), text: "loses power".to_owned() },
        ];
        let property = Property::LostWrite;
        Violation {
            property,
            partition: None,
            at: Time(0),
            node: None,
            detail: detail.to_owned(),
            cause,
            subjects: Vec::new(),
        }
    }

    #[test]
    fn violations_that_differ_in_numbers_only_have_one_signature() {
        let a = violation("orders/0 offset 517, acknowledged at 6.104 s, absent after epoch 4");
        let b = violation("orders/2 offset 9, acknowledged at 16.1 s, absent after epoch 12");
        assert_eq!(a.signature(), b.signature());
        assert_eq!(a.signature(), "lost-write: orders/# offset #, acknowledged at # s, absent after epoch #");
        assert_ne!(a.signature(), violation("clicks/0 offset 517").signature());
    }

    #[test]
    fn equal_violations_of_a_partition_are_told_once_and_counted() {
        let other = Violation { property: Property::Duplicate, ..violation("offset 4") };
        let mut violations = vec![violation("offset 4"), violation("offset 5"), other.clone(), violation("offset 31")];
        let signature = violations[0].signature();
        let mut seen_at = vec![3, 5, 7];
        Violation::count(&mut violations, &mut seen_at);
        assert_eq!((violations.len(), seen_at), (2, vec![3, 7]));
        assert_eq!(violations[0].detail, "offset 4 (3 such)");
        assert_eq!(violations[0].signature(), signature);
        assert_eq!(violations[1], other);
    }

    #[test]
    fn causes_read_as_a_line_in_simulated_seconds() {
        let line = violation("").cause_line(&Names::new(Time(1_000_000_000)));
        assert_eq!(line, "5.102 b1 acknowledges → 5.103 b1 loses power");
    }
}
