//! The topics that a group subscribes to, by name or by regular expression.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use regex_lite::{Regex, RegexBuilder};
use tribunal_contract::SortedSet;
use tribunal_protocol::{Str, Uuid};
use twox_hash::XxHash3_64;

use crate::consumer::group::ConsumerGroup;
use crate::consumer::member::ConsumerMember;

/// The size of a compiled regular expression, in bytes. The broker serves nothing else while it matches, which may take that
/// size times the length of all names. It has room for a list of some 5,000 letters.
const MAX_COMPILED: usize = 256 << 10;

/// The cluster's topics, as groups need them.
pub trait Topics: Debug {
    /// A number that changes with every topic or partition that is created or deleted. It is never 0.
    fn version(&self) -> u64;
    /// The id of a topic and the number of its partitions.
    fn find(&self, name: &str) -> Option<(Uuid, i32)>;
    /// The name of a topic.
    fn name(&self, topic: Uuid) -> Option<&Str>;
    /// The names of all topics, ascending.
    fn names(&self) -> Box<dyn Iterator<Item = &Str> + '_>;
}

/// The regular expression that matches whole names. `None` if it is invalid or too large.
///
/// Kafka uses RE2. Here Unicode's classes, such as `\pL`, are refused, and `\Q…\E` is translated. The other differences concern
/// characters that no topic name has.
pub(crate) fn compile(pattern: &str) -> Option<Regex> {
    let mut text = String::with_capacity(pattern.len());
    let mut rest = pattern;
    while let Some((before, quoted)) = rest.split_once("\\Q") {
        // An escaped backslash before the Q quotes nothing.
        if before.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1 {
            text.push_str(before);
            text.push_str("\\Q");
            rest = quoted;
            continue;
        }
        let (literal, after) = quoted.split_once("\\E").unwrap_or((quoted, ""));
        text.push_str(before);
        text.push_str(&regex_lite::escape(literal));
        rest = after;
    }
    text.push_str(rest);
    // `a)(b` would be valid only with what surrounds it.
    let build = |text: &str| RegexBuilder::new(text).size_limit(MAX_COMPILED).build().ok();
    build(&text)?;
    build(&format!("^(?:{text})$"))
}

/// The topics that match a regular expression.
pub(crate) fn matching(pattern: &str, topics: &dyn Topics) -> BTreeSet<Str> {
    match compile(pattern) {
        Some(regex) => topics.names().filter(|name| regex.is_match(name)).cloned().collect(),
        None => BTreeSet::new(),
    }
}

/// Kafka's hash of one topic (KIP-1101). Racks are left out, so where brokers have racks, a group that moves between
/// Kafka and this broker rebalances once.
fn topic_hash(name: &str, id: Uuid, partitions: i32) -> u64 {
    let mut bytes = Vec::with_capacity(1 + 16 + 2 * name.len() + 8 + 4 * partitions.max(0) as usize);
    bytes.push(0);
    bytes.extend(((id.0 >> 64) as u64).to_le_bytes());
    bytes.extend((id.0 as u64).to_le_bytes());
    let before = bytes.len();
    bytes.extend(name.encode_utf16().flat_map(u16::to_le_bytes));
    let characters = ((bytes.len() - before) / 2) as i32;
    bytes.extend(characters.to_le_bytes());
    bytes.extend(partitions.to_le_bytes());
    bytes.extend((0..partitions).flat_map(i32::to_le_bytes));
    XxHash3_64::oneshot(&bytes)
}

impl ConsumerGroup {
    /// Kafka's hash of the topics that the group subscribes to (KIP-1101). Topics that do not exist do not count.
    pub(crate) fn hash_topics(&self, topics: &dyn Topics) -> i64 {
        let mut bytes = Vec::new();
        for name in self.subscribed() {
            if let Some((id, partitions)) = topics.find(name) {
                bytes.extend(topic_hash(name, id, partitions).to_le_bytes());
            }
        }
        if bytes.is_empty() { 0 } else { XxHash3_64::oneshot(&bytes) as i64 }
    }

    /// The ids of the topics that a member subscribes to. Their partitions are added to `counts`.
    pub(crate) fn topics_of(
        &self,
        member: &ConsumerMember,
        topics: &dyn Topics,
        counts: &mut BTreeMap<Uuid, i32>,
    ) -> SortedSet<Uuid> {
        let matched = member.pattern().and_then(|pattern| self.patterns.get(pattern));
        let names = member.topics.iter().chain(matched.iter().flat_map(|matched| &matched.topics));
        let found = names.filter_map(|name| topics.find(name));
        found
            .map(|(id, partitions)| {
                counts.insert(id, partitions);
                id
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_have_the_hashes_that_kafka_computes() {
        // Computed with Kafka's own hash function, hash4j 0.22.
        let orders = topic_hash("orders", Uuid(0x0102_0304_0506_0708_1112_1314_1516_1718), 3);
        let a = topic_hash("a", Uuid(9), 100);
        assert_eq!((orders as i64, a as i64), (-3_967_608_492_204_731_963, -8_503_362_346_043_353_372));
        let group = [a.to_le_bytes(), orders.to_le_bytes()].concat();
        assert_eq!(XxHash3_64::oneshot(&group) as i64, -7_874_030_910_135_911_042);
    }

    #[test]
    fn a_regular_expression_matches_whole_names_and_may_quote() {
        let matches = |pattern: &str, name: &str| compile(pattern).is_some_and(|regex| regex.is_match(name));
        assert!(matches("a.*", "abc") && !matches("b", "abc") && matches("a|abc", "abc"));
        assert!(matches(r"\Qa.b\E-\d+", "a.b-12") && !matches(r"\Qa.b\E-\d+", "axb-12") && matches(r"\Qa.b", "a.b"));
        assert!(matches(r"(\Qa.b\E|t)", "a.b") && matches(r"\Qa\E+", "aa") && matches(r"\Qa\E?t", "t"));
        assert!(matches(r"[[:alpha:]]+", "abc"));
        assert!(matches(&("abcdefghijklmnopqrstuvwxy|".repeat(200) + "z"), "z") && matches("[a-z]{1,249}", "z"));
        for invalid in ["((.?){1000}){50}x", "a(", "[", "*", "a)(b", r"a)(\Qb\E", r"(?=a)", r"(a)\1"] {
            assert!(compile(invalid).is_none(), "{invalid}");
        }
    }
}
