//! Compares the numbers of stored records and rows with those of a run without faults.

use std::collections::{BTreeMap, VecDeque};

/// A name without the parts that differ from run to run, such as numbers and UUIDs.
pub fn stable_name(name: &str) -> String {
    let varying =
        regex_lite::Regex::new(r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|[0-9a-fA-F]{8,}|\d{4,}|/\d+\b");
    let keeps_word = |found: &regex_lite::Captures<'_>| match &found[0] {
        word if word.bytes().all(|byte| byte.is_ascii_alphabetic()) => word.to_owned(),
        word if word.starts_with('/') => "/*".to_owned(),
        _ => "*".to_owned(),
    };
    varying.expect("the pattern is valid").replace_all(name, keeps_word).into_owned()
}

pub(super) fn stable_names(counts: &BTreeMap<String, u32>) -> BTreeMap<String, u32> {
    let mut all = BTreeMap::new();
    counts.iter().for_each(|(name, count)| *all.entry(stable_name(name)).or_default() += count);
    all
}

/// How counts differ from those without faults.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Shortfall {
    /// Each name with its count, and its higher one without faults.
    pub(super) lacking: Vec<(String, u32, u32)>,
    pub(super) surplus: u32,
}

impl Shortfall {
    pub(super) fn of(counts: &BTreeMap<String, u32>, healthy: Option<&BTreeMap<String, u32>>) -> Shortfall {
        let mut result = Shortfall::default();
        let Some(healthy) = healthy else { return result };
        let mut absent = VecDeque::from_iter(healthy.iter().filter(|(name, _)| !counts.contains_key(*name)));
        for (name, count) in counts {
            let expected = match healthy.get(name) {
                Some(expected) => *expected,
                // A test may draw its names at random. A new name then stands for one that has not come.
                None => absent.pop_front().map_or(0, |(_, expected)| *expected),
            };
            result.add(name, *count, expected);
        }
        for (name, expected) in absent {
            result.add(name, 0, *expected);
        }
        result
    }

    fn add(&mut self, name: &str, count: u32, expected: u32) {
        if count < expected {
            self.lacking.push((name.to_owned(), count, expected));
        } else {
            self.surplus += count - expected;
        }
    }

    pub(super) fn at(&self, name: &str) -> Option<&(String, u32, u32)> {
        self.lacking.iter().find(|(own, ..)| *own == stable_name(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_compared_in_spite_of_random_names() {
        let of = |pairs: &[(&str, u32)]| {
            stable_names(&pairs.iter().map(|(name, count)| (name.to_string(), *count)).collect())
        };
        let healthy = of(&[("orders-1700000001", 2), ("xkqzw", 3), ("feedface.v2", 1)]);
        let same = of(&[("orders-1700000777", 2), ("pmmvb", 3), ("feedface.v2", 1)]);
        assert_eq!(Shortfall::of(&same, Some(&healthy)), Shortfall::default());
        let moved = of(&[("orders-1700000777", 1), ("xkqzw", 3), ("feedface.v2", 1), ("orders.dlt", 1)]);
        let expected = Shortfall { lacking: vec![("orders-*".to_owned(), 1, 2)], surplus: 1 };
        assert_eq!(Shortfall::of(&moved, Some(&healthy)), expected);
    }
}
