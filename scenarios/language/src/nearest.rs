//! The known name that is nearest to a misspelt one.

/// The entry of `known` that `word` most likely means, if one is near enough.
///
/// Case, `_` and `-` do not count. An edit inserts, deletes or replaces a character, or swaps two neighbours.
/// An entry is near if the number of edits is at most a third of the word's length, or if the word is a prefix of it.
pub fn nearest<'k>(word: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let word = plain(word);
    let length = word.chars().count();
    let reach = (length / 3).max(1);
    known
        .into_iter()
        // Each surplus character is an edit, so a huge word needs no comparison.
        .filter(|name| length <= name.len() + reach)
        .map(|name| {
            let plain_name = plain(name);
            let begins = word.len() >= 3 && plain_name.starts_with(&word);
            (if begins { 1.min(reach) } else { strsim::osa_distance(&word, &plain_name) }, name)
        })
        .filter(|&(edits, _)| edits <= reach)
        .min_by_key(|&(edits, _)| edits)
        .map(|(_, name)| name)
}

/// The label of a diagnostic for an unknown word: the nearest known word, or all of them if there are few.
pub fn suggestion(word: &str, known: &[&str]) -> String {
    UnknownName::new(word, known).to_string()
}

/// A word that is none of the known names. Its text helps to find the right one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnknownName {
    /// This known name is near to the word.
    #[error("did you mean `{0}`?")]
    Near(String),
    /// No name is known.
    #[error("there are none")]
    NoneKnown,
    /// No name is near, and these few are all.
    #[error("known: {}", .0.join(", "))]
    NotAmong(Vec<String>),
    /// No name is near, and there are too many to list.
    #[error("no such name")]
    NotAmongMany,
}

impl UnknownName {
    /// The error for a word that is not in `known`.
    pub fn new(word: &str, known: &[&str]) -> UnknownName {
        const MOST_LISTED: usize = 12;
        match nearest(word, known.iter().copied()) {
            Some(name) => UnknownName::Near(name.to_owned()),
            None if known.is_empty() => UnknownName::NoneKnown,
            None if known.len() <= MOST_LISTED => {
                UnknownName::NotAmong(known.iter().map(|name| name.to_string()).collect())
            }
            None => UnknownName::NotAmongMany,
        }
    }
}

fn plain(word: &str) -> String {
    word.chars().map(|c| if c == '_' { '-' } else { c.to_ascii_lowercase() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_near_name_is_suggested() {
        let known = ["brokers", "controllers", "flush", "min_insync"];
        assert_eq!(nearest("brokerz", known), Some("brokers"));
        assert_eq!(nearest("borkers", known), Some("brokers"));
        assert_eq!(nearest("min-insync", known), Some("min_insync"));
        assert_eq!(nearest("contr", known), Some("controllers"));
        assert_eq!(nearest("zookeeper", known), None);
        assert_eq!(nearest("", known), None);
    }

    #[test]
    fn a_swap_of_neighbours_is_one_edit() {
        assert_eq!(nearest("akcs", ["acks"]), Some("acks"));
        assert_eq!(nearest("kasc", ["acks"]), None);
    }
}
