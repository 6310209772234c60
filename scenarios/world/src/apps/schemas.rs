//! The subjects and schemas of applications that use a registry, chosen so that it is known which go together.

pub(crate) use tribunal_oracles::DRAFTS;
use tribunal_protocol::Str;

/// The subject with the level [`STRICT_LEVEL`]. Schemas of [`Family::Chain`] are registered in it.
pub(crate) const STRICT: &str = "strict";
/// The level of the subject [`STRICT`]: a schema reads the data of all versions.
pub(crate) const STRICT_LEVEL: &str = "BACKWARD_TRANSITIVE";

/// The subject with this number, whose schemas are never deleted.
pub(crate) fn evolving(number: u32) -> Str {
    Str::from(format!("events-{number}"))
}

/// A schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    /// One field with a default: it reads the data of every other schema of this kind.
    Optional(u32),
    /// One field without a default, which no other schema has: it reads no other schema's data.
    Required,
    /// Schema 0 has a field without a default. Schema 1 reads its data. Schema 2 reads the data of schema 1, and not that of
    /// schema 0, because the field has another type. Nor does schema 0 read the data of the other two.
    Chain(u32),
}

impl Family {
    /// The schema, in canonical form.
    pub(crate) fn text(self) -> Str {
        let field = match self {
            Family::Optional(number) => format!(r#"{{"name":"f{number}","type":"long","default":0}}"#),
            Family::Required => r#"{"name":"required","type":"string"}"#.to_owned(),
            Family::Chain(0) => r#"{"name":"chained","type":"long"}"#.to_owned(),
            Family::Chain(1) => r#"{"name":"between","type":"long","default":0}"#.to_owned(),
            Family::Chain(_) => r#"{"name":"chained","type":"string","default":""}"#.to_owned(),
        };
        Str::from(format!(r#"{{"type":"record","name":"Event","fields":[{field}]}}"#))
    }
}

/// The sets of schemas that no subject may have together.
pub(crate) fn incompatible() -> Vec<Vec<Str>> {
    vec![vec![Family::Required.text()], vec![Family::Chain(0).text(), Family::Chain(2).text()]]
}
