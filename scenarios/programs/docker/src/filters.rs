//! The parameter `filters` of Docker's list calls.

use std::collections::BTreeMap;

use regex_lite::Regex;
use serde_json::Value;

use crate::container::texts;
use crate::http::{Request, Response, error};

/// The values of each filter.
pub(crate) struct Filters(BTreeMap<String, Vec<String>>);

impl Filters {
    /// As with Docker, a filter that is not among the `known` words of the call is an error.
    pub(crate) fn of(request: &Request, known: &str) -> Result<Filters, Response> {
        let text = request.parameter("filters").unwrap_or("{}".to_owned());
        let given: Option<BTreeMap<String, Value>> =
            serde_json::from_str(&text).map_err(|_| error(400, "invalid filter"))?;
        let mut all = BTreeMap::new();
        for (name, values) in given.unwrap_or_default() {
            if !known.split(' ').any(|one| one == name) {
                return Err(error(400, format!("invalid filter '{name}'")));
            }
            let values = texts(&values);
            if !values.is_empty() {
                all.insert(name, values);
            }
        }
        Ok(Filters(all))
    }

    pub(crate) fn values(&self, name: &str) -> &[String] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }

    /// An item must have every wanted label, and one value of each other filter. `has` gets the name of a filter and a value.
    pub(crate) fn admit(&self, labels: &Value, has: impl Fn(&str, &str) -> bool) -> bool {
        self.0.iter().all(|(name, values)| match name.as_str() {
            "label" => values.iter().all(|wanted| has_label(labels, wanted)),
            _ => values.iter().any(|value| has(name, value)),
        })
    }
}

fn has_label(labels: &Value, wanted: &str) -> bool {
    match wanted.split_once('=') {
        Some((name, value)) => labels[name] == value,
        None => !labels[wanted].is_null(),
    }
}

/// Docker takes a wanted name as a regular expression, which may match any part of a name.
pub(crate) fn is_match(wanted: &str, name: &str) -> bool {
    wanted == name || Regex::new(wanted).is_ok_and(|pattern| pattern.is_match(name))
}

/// Whether the value of a filter such as `dangling` says yes.
pub(crate) fn is_true(value: &str) -> bool {
    ["1", "true"].contains(&value)
}

/// Whether a port is within `PORT[-PORT][/PROTOCOL]`. Containers have only ports of TCP.
pub(crate) fn has_port(wanted: &str, port: u16) -> bool {
    let range = wanted.strip_suffix("/tcp").unwrap_or(wanted);
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    let (Ok(first), Ok(last)) = (first.parse::<u16>(), last.parse::<u16>()) else { return false };
    (first..=last).contains(&port)
}

/// Whether a whole name fits a pattern in which `*` and `?` stand for any characters but the slash.
pub(crate) fn fits_wildcards(wanted: &str, name: &str) -> bool {
    let pattern = regex_lite::escape(wanted).replace(r"\*", "[^/]*").replace(r"\?", "[^/]");
    is_match(&format!("^{pattern}$"), name)
}
