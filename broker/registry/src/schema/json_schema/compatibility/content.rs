//! Content models: the properties of an object or the items of an array that a schema describes, and whether it permits
//! others.

use std::cell::OnceCell;

use regex_lite::{Regex, RegexBuilder};
use tribunal_contract::{SortedMap, SortedSet};

use super::super::{Place, Resolver};
use super::cost;
use crate::json::Json;

pub(super) struct Object<'a> {
    pub(super) properties: SortedMap<&'a str, Place<'a>>,
    pub(super) required: SortedSet<&'a str>,
    /// The schemas of properties whose name fits a pattern.
    pub(super) patterns: Vec<(&'a str, Place<'a>)>,
    /// The patterns, once a name is looked up. `None` fits nothing.
    compiled: OnceCell<Vec<Option<Regex>>>,
    /// `additionalProperties`. `None` if it is missing or true.
    pub(super) additional: Option<Place<'a>>,
    pub(super) unevaluated: Option<Place<'a>>,
}

/// A keyword's schema. `None` if it is missing or true.
fn restriction<'a>(place: Place<'a>, name: &str) -> Option<Place<'a>> {
    let json = place.json.get(name).filter(|json| **json != Json::Bool(true))?;
    Some(Place { json, ..place })
}

/// The size of a compiled pattern in bytes. It bounds the time that a name takes. `[a-z]{1,1000}` needs 100 kB.
pub(super) const MAX_PATTERN: usize = 1 << 18;

fn compiled(pattern: &str) -> Option<Regex> {
    RegexBuilder::new(pattern).size_limit(MAX_PATTERN).build().ok()
}

impl<'a> Object<'a> {
    pub(super) fn of(schema: &Resolver<'_>, place: Place<'a>) -> Object<'a> {
        let members = |name: &str| {
            let members = place.json.get(name).and_then(Json::as_object).unwrap_or_default();
            members.iter().map(move |(name, json)| (name.as_str(), Place { json, ..place }))
        };
        let required = place.json.get("required").and_then(Json::as_array).unwrap_or_default();
        Object {
            properties: members("properties").collect(),
            required: required.iter().filter_map(Json::as_str).collect(),
            patterns: members("patternProperties").collect(),
            compiled: OnceCell::new(),
            additional: restriction(place, "additionalProperties"),
            unevaluated: schema.is_modern.then(|| restriction(place, "unevaluatedProperties")).flatten(),
        }
    }

    pub(super) fn requires(&self, name: &str) -> bool {
        self.required.contains(name)
    }

    pub(super) fn is_open(&self) -> bool {
        self.additional.is_none() && self.unevaluated.is_none() && self.patterns.is_empty()
    }

    /// The cost of [`Object::covering`].
    pub(super) fn cost_of_covering(&self, name: &str) -> usize {
        let size: usize = self.patterns.iter().map(|(text, _)| cost::pattern(text)).sum();
        size * (1 + name.len()) / cost::VALUE + if self.compiled.get().is_none() { size } else { 0 }
    }

    /// The schema for a property that is not described by its name.
    pub(super) fn covering(&self, name: &str) -> Option<Place<'a>> {
        let fits = |pattern: &Option<Regex>| pattern.as_ref().is_some_and(|pattern| pattern.is_match(name));
        let compiled = self.compiled.get_or_init(|| self.patterns.iter().map(|(text, _)| compiled(text)).collect());
        let by_pattern = compiled.iter().position(fits).map(|at| self.patterns[at].1);
        by_pattern.or(self.additional).or(self.unevaluated).filter(|place| *place.json != Json::Bool(false))
    }
}

pub(super) struct Array<'a> {
    /// The schema of all elements.
    pub(super) all: Option<Place<'a>>,
    /// The schemas of the first elements.
    pub(super) items: Vec<Place<'a>>,
    pub(super) additional: Option<Place<'a>>,
    pub(super) unevaluated: Option<Place<'a>>,
}

impl<'a> Array<'a> {
    pub(super) fn of(schema: &Resolver<'_>, place: Place<'a>) -> Array<'a> {
        // The tuple and the rest have had two pairs of names.
        let prefix = place.json.get("prefixItems").filter(|_| schema.is_modern);
        let items = place.json.get("items");
        let tuple = prefix.or(items).and_then(Json::as_array);
        let rest = if prefix.is_some() { "items" } else { "additionalItems" };
        Array {
            all: items.filter(|_| tuple.is_none()).map(|json| Place { json, ..place }),
            items: tuple.unwrap_or_default().iter().map(|json| Place { json, ..place }).collect(),
            additional: restriction(place, rest),
            unevaluated: schema.is_modern.then(|| restriction(place, "unevaluatedItems")).flatten(),
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.additional.is_none() && self.unevaluated.is_none()
    }

    pub(super) fn covering(&self) -> Option<Place<'a>> {
        self.additional.or(self.unevaluated).filter(|place| *place.json != Json::Bool(false))
    }
}
