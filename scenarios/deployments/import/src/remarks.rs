//! What an import has assumed, changed or skipped.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::Aspect;

#[derive(Clone, Default)]
pub(crate) struct Remarks {
    /// Each sentence, with the names that it applies to.
    sentences: SortedMap<String, SortedSet<String>>,
    pub(crate) assumed: SortedSet<Aspect>,
    /// What the provider or the operator does not let its users set.
    pub(crate) unchangeable: SortedSet<Aspect>,
    /// The sentences that name a risk which the scenario cannot show.
    risks: SortedSet<String>,
}

impl Remarks {
    pub(crate) fn say(&mut self, sentence: impl Into<String>) {
        self.sentences.entry(sentence.into()).or_default();
    }

    pub(crate) fn assume(&mut self, aspect: Aspect, sentence: &str) {
        self.assumed.insert(aspect);
        self.say(sentence);
    }

    pub(crate) fn list(&mut self, heading: impl Into<String>, name: impl Into<String>) {
        self.sentences.entry(heading.into()).or_default().insert(name.into());
    }

    /// As `list`, where the real cluster is less safe than the scenario.
    pub(crate) fn risk(&mut self, heading: &str, name: impl Into<String>) {
        self.risks.insert(heading.to_owned());
        self.list(heading, name);
    }

    pub(crate) fn risks(&self) -> Vec<String> {
        self.risks.iter().map(|heading| format!("{heading}: {}", joined(&self.sentences[heading], 6))).collect()
    }

    /// The names that are listed under a heading.
    pub(crate) fn listed(&self, heading: &str) -> Vec<String> {
        self.sentences.get(heading).into_iter().flatten().map(|name| printable(name)).collect()
    }

    pub(crate) fn extend(&mut self, other: &Remarks) {
        self.risks.extend(other.risks.iter().cloned());
        self.assumed.extend(&other.assumed);
        self.unchangeable.extend(&other.unchangeable);
        for (heading, names) in &other.sentences {
            self.sentences.entry(heading.clone()).or_default().extend(names.iter().cloned());
        }
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        self.sentences.iter().map(|(heading, names)| match names.is_empty() {
            true => printable(heading),
            false => format!("{}: {}", printable(heading), joined(names, 60)),
        })
    }
}

/// The first `most` names, and the number of the others.
pub(crate) fn joined(names: impl IntoIterator<Item: AsRef<str>>, most: usize) -> String {
    let mut names = names.into_iter();
    let shown = Vec::from_iter(names.by_ref().take(most).map(|name| printable(name.as_ref()))).join(", ");
    match names.count() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// A number with its noun.
pub(crate) fn counted(number: impl ToString, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

/// Keeps users' text on one line of a terminal or of a TOML comment.
pub(crate) fn printable(text: &str) -> String {
    text.chars().map(|c| if "\"'\\".contains(c) { c.to_string() } else { c.escape_debug().to_string() }).collect()
}

/// The end of an error message with the remarks that may explain it, each after a semicolon.
pub(crate) fn reasons(remarks: &[String]) -> String {
    remarks.iter().map(|remark| format!("; {remark}")).collect()
}
