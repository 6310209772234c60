//! The file of `--accept`: known findings that do not fail a hunt, each with a reason.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use toml::Spanned;
use tribunal_contract::SortedSet;
use tribunal_reports::program_hunt::{FRAGILE_TEST, PASSED_ON};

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

/// Why the file of `--accept` cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum AcceptError {
    /// It cannot be read.
    #[error("cannot read {}: {source}; check --accept", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The error of the read.
        source: std::io::Error,
    },
    /// It has a mistake.
    #[error("{}:{line}: {what}; {FORM}", path.display())]
    Mistake {
        /// The file.
        path: PathBuf,
        /// The line of the mistake, from 1.
        line: usize,
        /// What is wrong, as the TOML parser says it.
        what: String,
    },
}

impl Accepted {
    /// # Errors
    /// If the file cannot be read, or has a mistake.
    pub fn read(path: &Path) -> Result<Accepted, AcceptError> {
        let text =
            tribunal_text::read(path).map_err(|source| AcceptError::Unreadable { path: path.to_owned(), source })?;
        let mistake = |at: usize, what: &str| {
            let line = 1 + text.bytes().take(at).filter(|byte| *byte == b'\n').count();
            AcceptError::Mistake { path: path.to_owned(), line, what: what.to_owned() }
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
