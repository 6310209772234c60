//! The file of `--accept`: known findings that do not fail a hunt, each with a reason.

use std::path::Path;

use serde::Deserialize;
use toml::Spanned;
use tribunal_contract::SortedSet;
use tribunal_protocol::ApiKey;

use crate::trial::{LATE, OF_DELIVERY, STALLED};

const FORM: &str = "each [[accept]] needs the `cause` that a finding prints, and a `reason`";

/// The accepted causes.
#[doc(hidden)]
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Accepted {
    #[serde(default)]
    accept: Vec<Entry>,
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
        let text =
            std::fs::read_to_string(path).map_err(|error| format!("cannot read {file}: {error}; check --accept"))?;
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

    pub(crate) fn is_empty(&self) -> bool {
        self.accept.is_empty()
    }

    /// The cause and the reason of the entry that covers a finding. One that accepts lost output also accepts late and stalled
    /// output, which earlier releases gave the same cause.
    pub(crate) fn entry(&self, signature: &str) -> Option<(&str, &str)> {
        self.find(signature, |entry, cause| entry == cause)
    }

    /// The same for an entry of this symptom and family at any Kafka request. Another generator meets that mistake again.
    pub(crate) fn entry_at_request(&self, symptom: &str, family: &str) -> Option<(&str, &str)> {
        let is_request = |rest: &str| {
            ApiKey::ALL.iter().any(|api| rest.split(' ').next() == Some(api.name())) && !rest.contains(" and ")
        };
        self.find(&format!("{symptom} after {family} at "), |entry, start| {
            entry.strip_prefix(start).is_some_and(is_request)
        })
    }

    /// Earlier releases did not name the delivery either.
    fn find(&self, cause: &str, matches: impl Fn(&str, &str) -> bool) -> Option<(&str, &str)> {
        let of_any = cause
            .split_once(OF_DELIVERY)
            .map(|(kind, rest)| kind.to_owned() + rest.trim_start_matches(char::is_numeric));
        let mut forms = [cause.to_owned()]
            .into_iter()
            .chain(of_any)
            .flat_map(|one| [one.clone(), one.replacen(LATE, "", 1).replacen(STALLED, "", 1)]);
        let entry = forms.find_map(|form| self.accept.iter().find(|entry| matches(entry.cause.get_ref(), &form)))?;
        Some((entry.cause.get_ref(), entry.reason.get_ref()))
    }

    /// A warning for each cause that is not among those that have `occurred`.
    pub(crate) fn absent(&self, occurred: &SortedSet<String>) -> Vec<String> {
        let absent = self.accept.iter().map(|entry| entry.cause.get_ref()).filter(|cause| !occurred.contains(*cause));
        absent.map(|cause| format!("the accepted `{cause}` did not occur; remove it if it is fixed")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepting_late_output_does_not_accept_a_loss() {
        let causes = ["", LATE, STALLED].map(|word| format!("at-least-once{word} after failover at Fetch in"));
        for (accepted, covered) in causes.iter().zip([[true; 3], [false, true, false], [false, false, true]]) {
            let file: Accepted =
                toml::from_str(&format!("accept = [{{ cause = '{accepted}', reason = 'known' }}]")).unwrap();
            assert_eq!(causes.each_ref().map(|cause| file.entry(cause).is_some()), covered, "{accepted}");
        }
    }
}
