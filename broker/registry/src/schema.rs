//! Schemas of the three types: parsing, canonical text, compatibility.
//!
//! | for | open |
//! |---|---|
//! | Avro | `schema/avro.rs`, `schema/avro/compatibility.rs` |
//! | JSON Schema | `schema/json_schema.rs`, `schema/json_schema/compatibility.rs` |
//! | Protobuf | `schema/protobuf.rs`, `schema/protobuf/print.rs`, `schema/protobuf/compatibility.rs` |

pub(crate) mod avro;
mod json_schema;
pub(crate) mod protobuf;

use serde::{Deserialize, Serialize};

use crate::record::Level;

/// The type of a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Kind {
    /// Apache Avro.
    #[default]
    Avro,
    /// JSON Schema.
    Json,
    /// Protocol Buffers.
    Protobuf,
}

impl Kind {
    /// Every type, in the order of `/schemas/types`.
    pub const ALL: [Kind; 3] = [Kind::Json, Kind::Protobuf, Kind::Avro];

    /// Confluent's name.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Avro => "AVRO",
            Kind::Json => "JSON",
            Kind::Protobuf => "PROTOBUF",
        }
    }

    /// The type of this name.
    pub fn parse(name: &str) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

/// The text of a schema that others refer to, with the name under which they do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// The name.
    pub name: String,
    /// The text.
    pub text: String,
}

/// A parsed schema.
#[derive(Clone, Debug, PartialEq)]
pub enum Schema {
    /// Apache Avro.
    Avro(avro::Schema),
    /// JSON Schema.
    Json(json_schema::Schema),
    /// Protocol Buffers.
    Protobuf(Box<protobuf::Schema>),
}

/// A registered version to compare with.
#[derive(Clone, Debug)]
pub struct Version<'a> {
    /// Its number.
    pub version: i32,
    /// Its text.
    pub text: &'a str,
    /// The parsed text.
    pub schema: Schema,
}

/// The longest text of an old schema that a refusal repeats, in bytes.
const MAX_REPEATED: usize = 10 * 1024;
/// The number of differences that a comparison reports.
const MAX_DIFFERENCES: usize = 100;
/// The longest full name of a new type, in bytes. Everything inside a namespace has a copy of its name.
const MAX_NAME: usize = 1_024;

fn check_name_length(name: &str) -> Result<(), String> {
    if name.len() > MAX_NAME {
        return Err(format!("the name {name:.40}... is longer than {MAX_NAME} bytes"));
    }
    Ok(())
}

impl Schema {
    /// Parses a schema. `references` are the schemas that it refers to, each after those that it refers to itself.
    ///
    /// # Errors
    /// If the text is no schema of this type. The sentence says why.
    pub fn parse(kind: Kind, text: &str, references: &[Named]) -> Result<Schema, String> {
        match kind {
            Kind::Avro => avro::Schema::parse(text, references).map(Schema::Avro),
            Kind::Json => json_schema::Schema::parse(text, references).map(Schema::Json),
            Kind::Protobuf => protobuf::Schema::parse(text, references).map(Box::new).map(Schema::Protobuf),
        }
    }

    /// Checks the limits that apply to the schema of a request, and not to stored ones. Other mistakes are left to the parser.
    pub(crate) fn check_limits(kind: Kind, text: &str) -> Result<(), String> {
        match kind {
            Kind::Avro => avro::check_limits(text),
            Kind::Json => Ok(()),
            Kind::Protobuf => protobuf::check_limits(text),
        }
    }

    /// The canonical text that earlier releases stored, if they had another form.
    pub(crate) fn legacy_text(&self, normal: bool) -> Option<String> {
        let Schema::Protobuf(schema) = self else { return None };
        Some(schema.legacy_text(normal))
    }

    /// The text in the form in which it is stored and compared. With `normal`, what has no order is sorted.
    pub fn canonical(&self, normal: bool) -> String {
        match self {
            Schema::Avro(schema) => schema.canonical(normal),
            Schema::Json(schema) => schema.canonical(normal),
            Schema::Protobuf(schema) => schema.canonical(normal),
        }
    }

    /// The text in the form that a client asks for by `format`. An unknown form is that of the registry.
    ///
    /// # Errors
    /// If the text would be nested too deeply.
    pub fn formatted(&self, format: &str) -> Result<String, String> {
        match self {
            Schema::Avro(schema) if format == "resolved" => schema.resolved(),
            Schema::Protobuf(schema) if format == "serialized" => Ok(schema.serialized()),
            _ => Ok(self.canonical(false)),
        }
    }

    /// The reasons that this schema does not read what `writer` wrote, in Confluent's words. None if it does.
    fn unreadable(&self, writer: &Schema, names: (&str, &str)) -> Vec<String> {
        match (self, writer) {
            (Schema::Avro(new), Schema::Avro(old)) => new.differences(old).iter().map(|d| d.describe(names)).collect(),
            (Schema::Json(new), Schema::Json(old)) => new.differences(old).iter().map(|d| d.describe(names)).collect(),
            (Schema::Protobuf(new), Schema::Protobuf(old)) => {
                new.differences(old).iter().map(|d| d.describe(names)).collect()
            }
            _ => vec!["Incompatible because of different schema type".into()],
        }
    }

    /// The reasons that this schema may not follow the versions before it, in Confluent's words. None if it may. The
    /// versions are in descending order, and only those that matter are taken.
    pub fn violations<'a>(&self, level: Level, versions: impl Iterator<Item = Version<'a>>) -> Vec<String> {
        let (backward, forward, all) = match level {
            Level::None => return Vec::new(),
            Level::Backward => (true, false, false),
            Level::BackwardTransitive => (true, false, true),
            Level::Forward => (false, true, false),
            Level::ForwardTransitive => (false, true, true),
            Level::Full => (true, true, false),
            Level::FullTransitive => (true, true, true),
        };
        for old in versions.take(if all { usize::MAX } else { 1 }) {
            let mut found = Vec::new();
            if forward {
                found.extend(old.schema.unreadable(self, ("old", "new")));
            }
            if backward {
                found.extend(self.unreadable(&old.schema, ("new", "old")));
            }
            if found.is_empty() {
                continue;
            }
            found.push(format!("{{oldSchemaVersion: {}}}", old.version));
            found.push(if old.text.len() <= MAX_REPEATED {
                format!("{{oldSchema: '{}'}}", old.text)
            } else {
                let end = (0..=MAX_REPEATED).rev().find(|end| old.text.is_char_boundary(*end)).unwrap_or_default();
                format!("{{oldSchema: <truncated> '{}...'}}", &old.text[..end])
            });
            found.push(format!("{{validateFields: 'false', compatibility: '{}'}}", level.name()));
            return found;
        }
        Vec::new()
    }
}
