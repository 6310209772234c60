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
    match nearest(word, known.iter().copied()) {
        Some(name) => format!("did you mean `{name}`?"),
        None if known.is_empty() => "there are none".into(),
        None if known.len() <= 12 => format!("known: {}", known.join(", ")),
        None => "no such name".into(),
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
