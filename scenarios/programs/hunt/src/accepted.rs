//! The file of `--accept`: known findings that do not fail a hunt, each with a reason.

use std::path::Path;
use tribunal_reports::program_hunt::{FRAGILE_TEST, PASSED_ON};

use serde::Deserialize;
use toml::Spanned;
use tribunal_contract::SortedSet;

const FORM: &str = "each [[accept]] needs the `cause` that a finding prints, and a `reason`";

/// The accepted causes.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Accepted {
    #[serde(default)]
    accept: Vec<Entry>,
    /// The causes of `--allow`.
    #[serde(skip)]
    allowed: Vec<String>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    /// The signature of a finding.
    cause: Spanned<String>,
    reason: Spanned<String>,
}

impl Accepted {
    /// # Errors
    /// If the file cannot be read, or has a mistake.
    pub fn read(path: &Path) -> Result<Accepted, String> {
        let file = path.display();
        let text = tribunal_text::read(path).map_err(|error| format!("cannot read {file}: {error}; check --accept"))?;
        let mistake = |at: usize, what: &str| {
            let line = 1 + text.bytes().take(at).filter(|byte| *byte == b'\n').count();
            format!("{file}:{line}: {what}; {FORM}")
        };
        let accepted: Accepted = toml::from_str(&text)
            .map_err(|error| mistake(error.span().map_or(0, |span| span.start), error.message()))?;
        let texts = Vec::from_iter(accepted.accept.iter().flat_map(|entry| [&entry.cause, &entry.reason]));
        match texts.iter().find(|text| text.get_ref().trim().is_empty()) {
            Some(empty) => Err(mistake(empty.span().start, "the text is empty")),
            None => Ok(accepted),
        }
    }

    /// Adds the causes of `--allow`.
    pub fn allowing(self, allowed: Vec<String>) -> Accepted {
        Accepted { allowed, ..self }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries().next().is_none()
    }

    /// The cause and the reason of each entry.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&str, &str)> {
        let of_file = self.accept.iter().map(|entry| (entry.cause.get_ref().as_str(), entry.reason.get_ref().as_str()));
        of_file.chain(self.allowed.iter().map(|cause| (cause.as_str(), "--allow")))
    }

    pub(crate) fn entry(&self, cause: &str) -> Option<(&str, &str)> {
        self.entries().find(|(own, _)| *own == cause)
    }

    /// A warning for each cause that is not among those that have `occurred`.
    pub(crate) fn absent(&self, occurred: &SortedSet<String>) -> Vec<String> {
        let is_one_cause = |cause: &&str| ![FRAGILE_TEST, PASSED_ON].contains(cause);
        let absent =
            self.entries().map(|(cause, _)| cause).filter(is_one_cause).filter(|cause| !occurred.contains(*cause));
        absent.map(|cause| format!("the accepted `{cause}` did not occur; remove it if it is fixed")).collect()
    }
}
