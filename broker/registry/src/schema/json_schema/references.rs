//! Follows `$ref`. Members, anchors and targets are indexed, so that many references do not each search a document.

use std::cell::{OnceCell, RefCell};
use tribunal_contract::SortedMap;

use super::{Place, Schema};
use crate::json::Json;

/// The longest chain of references that only lead to references.
const MAX_HOPS: usize = 64;

type Index<'a> = SortedMap<&'a str, &'a Json>;

pub(super) struct Resolver<'a> {
    schema: &'a Schema,
    /// Whether the schema is of the draft 2019-09 or a later one.
    pub(super) is_modern: bool,
    /// The `$id` of each document.
    ids: Vec<Option<&'a str>>,
    /// The anchors of each document.
    anchors: Vec<OnceCell<Index<'a>>>,
    /// The members of objects, by the object's address.
    members: RefCell<SortedMap<usize, Index<'a>>>,
    /// The next step from each schema, by its address.
    hops: RefCell<SortedMap<usize, Hop<'a>>>,
}

#[derive(Clone, Copy)]
enum Hop<'a> {
    End,
    To(Place<'a>),
    Unresolved(&'a str),
}

pub(super) fn address(json: &Json) -> usize {
    std::ptr::from_ref(json).addr()
}

impl<'a> Resolver<'a> {
    pub(super) fn new(schema: &'a Schema) -> Resolver<'a> {
        let draft = schema.root().json.get("$schema").and_then(Json::as_str).unwrap_or_default();
        let ids = schema.documents.iter().map(|one| Some(one.json.get("$id")?.as_str()?.trim_end_matches('#')));
        Resolver {
            schema,
            is_modern: ["2019-09", "2020-12"].iter().any(|modern| draft.contains(modern)),
            ids: ids.collect(),
            anchors: vec![OnceCell::new(); schema.documents.len()],
            members: RefCell::default(),
            hops: RefCell::default(),
        }
    }

    /// The schema that a reference leads to, in the end.
    pub(super) fn resolve(&self, mut place: Place<'a>) -> Result<Place<'a>, String> {
        for _ in 0..MAX_HOPS {
            let hop = || match place.json.get("$ref").and_then(Json::as_str) {
                Some(reference) => self.follow(place, reference).map_or(Hop::Unresolved(reference), Hop::To),
                None => Hop::End,
            };
            match *self.hops.borrow_mut().entry(address(place.json)).or_insert_with(hop) {
                Hop::End => return Ok(place),
                Hop::To(next) => place = next,
                Hop::Unresolved(reference) => return Err(format!("Unresolved $ref '{reference:.1000}'")),
            }
        }
        Err("a $ref leads back to itself".into())
    }

    fn follow(&self, from: Place<'a>, reference: &str) -> Option<Place<'a>> {
        let (uri, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let document = if uri.is_empty() { from.document } else { self.document(uri)? };
        let root = &self.schema.documents[document].json;
        let json = match fragment.strip_prefix('/') {
            Some(pointer) => pointer.split('/').try_fold(root, |json, part| self.descend(json, part))?,
            None if fragment.is_empty() => root,
            None => *self.anchors[document].get_or_init(|| with_anchors(Index::new(), root)).get(fragment)?,
        };
        Some(Place { json, document })
    }

    /// A document by its name, or by the end of it: `$id` may make a relative reference absolute.
    fn document(&self, uri: &str) -> Option<usize> {
        let ends = |long: &str, short: &str| long.strip_suffix(short).is_some_and(|rest| rest.ends_with('/'));
        let names = || self.schema.documents.iter().map(|document| document.name.as_str());
        let exact = names().zip(&self.ids).position(|(name, id)| name == uri || *id == Some(uri));
        exact.or_else(|| names().position(|name| !name.is_empty() && (ends(name, uri) || ends(uri, name))))
    }

    /// Follows one part of a JSON pointer in a URI.
    fn descend(&self, json: &'a Json, part: &str) -> Option<&'a Json> {
        let part = crate::route::decode(part).replace("~1", "/").replace("~0", "~");
        if let Json::Array(elements) = json {
            return elements.get(part.parse::<usize>().ok()?);
        }
        let members = json.as_object()?.iter().map(|(name, value)| (name.as_str(), value));
        self.members.borrow_mut().entry(address(json)).or_insert_with(|| members.collect()).get(part.as_str()).copied()
    }
}

/// Adds the anchors in and below a value. The first of a name counts.
fn with_anchors<'a>(mut found: Index<'a>, json: &'a Json) -> Index<'a> {
    for (keyword, prefix) in [("$anchor", ""), ("$id", "#"), ("id", "#")] {
        if let Some(name) = json.get(keyword).and_then(|name| name.as_str()?.strip_prefix(prefix)) {
            found.entry(name).or_insert(json);
        }
    }
    match json {
        Json::Array(elements) => elements.iter().fold(found, with_anchors),
        Json::Object(members) => members.iter().map(|(_, value)| value).fold(found, with_anchors),
        _ => found,
    }
}
