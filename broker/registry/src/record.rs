//! The records of `_schemas`, in the format of Confluent's registry: JSON keys and values.
//!
//! | key | value |
//! |---|---|
//! | `SCHEMA`, subject, version | the schema; none once the version is permanently deleted |
//! | `CONFIG` or `MODE`, subject or none | the setting; none once it is deleted |
//! | `DELETE_SUBJECT`, subject | versions up to this one are soft-deleted |
//! | `CLEAR_SUBJECT`, subject | the subject's deleted versions are forgotten |
//! | `CONTEXT`, tenant, context | the context exists |
//! | `NOOP` | none: other registries write it to find the end of the topic |

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::json::Json;
use crate::schema::Kind;

/// A schema that another one refers to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reference {
    /// The name under which the schema refers to it: a full name in Avro, a URI in JSON Schema, a path in Protobuf.
    pub name: String,
    /// Its subject.
    pub subject: String,
    /// Its version. -1 in a request means the latest one.
    pub version: i32,
}

/// A registered version of a subject.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SchemaValue {
    /// The subject, with its context.
    pub subject: String,
    /// The version, from 1.
    pub version: i32,
    /// The id that messages carry. Equal schemas of a context have the same one.
    pub id: i32,
    /// Avro, JSON Schema or Protobuf.
    #[serde(default)]
    pub schema_type: Kind,
    /// The schemas that this one refers to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    /// Tags and properties, as the client gave them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Json>,
    /// Rules for clients, as the client gave them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Json>,
    /// The text in its canonical form.
    pub schema: String,
    /// Whether the version is soft-deleted.
    #[serde(default)]
    pub deleted: bool,
}

/// The settings of a subject, of a context, or of the registry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConfigValue {
    /// The subject. `None` for the registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The subject that requests about this one mean. `None` or empty if they mean this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// Whether schemas are normalized before they are compared and stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub normalize: Option<bool>,
    /// The rule that a new version must obey.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compatibility_level: Option<Level>,
    /// The metadata property that divides a subject's versions into groups which need not be compatible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compatibility_group: Option<String>,
}

/// The rule that a new version must obey.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Level {
    /// Any schema is accepted.
    None,
    /// The new schema reads data of the latest version.
    #[default]
    Backward,
    /// The new schema reads data of all versions.
    BackwardTransitive,
    /// The latest version reads data of the new schema.
    Forward,
    /// All versions read data of the new schema.
    ForwardTransitive,
    /// Backward and forward.
    Full,
    /// Backward and forward, for all versions.
    FullTransitive,
}

impl Level {
    /// The level of this name, in any case.
    pub fn parse(name: &str) -> Option<Level> {
        serde_json::from_value(name.to_uppercase().into()).ok()
    }

    /// Confluent's name.
    pub fn name(self) -> &'static str {
        match self {
            Level::None => "NONE",
            Level::Backward => "BACKWARD",
            Level::BackwardTransitive => "BACKWARD_TRANSITIVE",
            Level::Forward => "FORWARD",
            Level::ForwardTransitive => "FORWARD_TRANSITIVE",
            Level::Full => "FULL",
            Level::FullTransitive => "FULL_TRANSITIVE",
        }
    }
}

/// Whether a subject takes new schemas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Mode {
    /// The registry gives ids and versions.
    #[default]
    Readwrite,
    /// Nothing is changed.
    Readonly,
    /// The same. It is deprecated in Confluent's registry, and no longer overrides the mode of a subject.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadonlyOverride,
    /// Confluent's registry sends changes to another cluster. Ours cannot, so it refuses them. No request sets this mode.
    Forward,
    /// The client gives ids and versions, as when another registry is copied. Compatibility is not checked.
    Import,
}

impl Mode {
    /// The mode of this name, in any case.
    pub fn parse(name: &str) -> Option<Mode> {
        serde_json::from_value(name.to_uppercase().into()).ok()
    }

    /// Confluent's name.
    pub fn name(self) -> &'static str {
        match self {
            Mode::Readwrite => "READWRITE",
            Mode::Readonly => "READONLY",
            Mode::ReadonlyOverride => "READONLY_OVERRIDE",
            Mode::Forward => "FORWARD",
            Mode::Import => "IMPORT",
        }
    }
}

/// A change of the registry's state: one record of `_schemas`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// A version was registered, soft-deleted or restored.
    Schema(Box<SchemaValue>),
    /// A version was permanently deleted.
    SchemaGone(String, i32),
    /// A setting of a subject, a context (a subject without a name) or the registry (`None`).
    Config(Option<String>, Option<ConfigValue>),
    /// The mode of a subject, a context or the registry.
    Mode(Option<String>, Option<Mode>),
    /// The versions of a subject up to this one are soft-deleted.
    DeleteSubject(String, i32),
    /// The deleted versions of a subject, or of all, are forgotten.
    ClearSubject(Option<String>),
    /// A context exists, or does not any more.
    Context(String, bool),
    /// Nothing.
    Noop,
}

#[derive(Serialize, Deserialize)]
struct Key {
    keytype: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tenant: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    context: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(default)]
    magic: i32,
}

#[derive(Serialize, Deserialize)]
struct ModeValue {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    mode: Mode,
}

#[derive(Serialize, Deserialize)]
struct DeleteValue {
    subject: String,
    version: i32,
}

#[derive(Serialize, Deserialize)]
struct ContextValue {
    tenant: String,
    context: String,
}

/// The only tenant of a registry that is not Confluent's cloud.
const TENANT: &str = "default";

impl Change {
    /// The record's key and value.
    pub fn encode(&self) -> (Bytes, Option<Bytes>) {
        let key = |keytype: &str, subject: Option<&String>, version: Option<i32>| Key {
            keytype: keytype.into(),
            tenant: None,
            context: None,
            subject: subject.cloned(),
            version,
            magic: i32::from(version.is_some()),
        };
        match self {
            Change::Schema(schema) => {
                (json(&key("SCHEMA", Some(&schema.subject), Some(schema.version))), Some(json(schema)))
            }
            Change::SchemaGone(subject, version) => (json(&key("SCHEMA", Some(subject), Some(*version))), None),
            Change::Config(subject, value) => (json(&key("CONFIG", subject.as_ref(), None)), value.as_ref().map(json)),
            Change::Mode(subject, mode) => {
                let value = mode.map(|mode| json(&ModeValue { subject: subject.clone(), mode }));
                (json(&key("MODE", subject.as_ref(), None)), value)
            }
            Change::DeleteSubject(subject, version) => {
                let value = DeleteValue { subject: subject.clone(), version: *version };
                (json(&key("DELETE_SUBJECT", Some(subject), None)), Some(json(&value)))
            }
            Change::ClearSubject(subject) => {
                let value = serde_json::json!({ "subject": subject });
                (json(&key("CLEAR_SUBJECT", subject.as_ref(), None)), Some(json(&value)))
            }
            Change::Context(context, exists) => {
                let (tenant, context) = (TENANT.to_owned(), context.clone());
                let value = exists.then(|| json(&ContextValue { tenant: tenant.clone(), context: context.clone() }));
                let key = Key { tenant: Some(tenant), context: Some(context), ..key("CONTEXT", None, None) };
                (json(&key), value)
            }
            Change::Noop => (json(&key("NOOP", None, None)), None),
        }
    }

    /// Reads a record.
    ///
    /// # Errors
    /// If the record is in no format of Confluent's registry. The text says why.
    pub fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Change, String> {
        let key: Key = read(key.ok_or("there is no key")?).map_err(|error| format!("its key: {error}"))?;
        let subject = key.subject;
        let needed = || subject.clone().ok_or_else(|| "its key has no subject".to_owned());
        let wrong = |error: serde_json::Error| format!("its value: {error}");
        Ok(match key.keytype.as_str() {
            "SCHEMA" => {
                let (subject, version) = (needed()?, key.version.ok_or("its key has no version")?);
                match value {
                    None => Change::SchemaGone(subject, version),
                    Some(value) => {
                        let schema: SchemaValue = read(value).map_err(wrong)?;
                        if schema.subject != subject || schema.version != version {
                            return Err("its key and its value name different versions".into());
                        }
                        Change::Schema(Box::new(schema))
                    }
                }
            }
            "CONFIG" => Change::Config(subject, value.map(read).transpose().map_err(wrong)?),
            "MODE" => {
                let value: Option<ModeValue> = value.map(read).transpose().map_err(wrong)?;
                Change::Mode(subject, value.map(|value| value.mode))
            }
            "DELETE_SUBJECT" => match value {
                None => Change::Noop,
                Some(value) => {
                    let value: DeleteValue = read(value).map_err(wrong)?;
                    Change::DeleteSubject(needed()?, value.version)
                }
            },
            "CLEAR_SUBJECT" if value.is_some() => Change::ClearSubject(subject),
            "CONTEXT" => Change::Context(key.context.ok_or("its key has no context")?, value.is_some()),
            // Associations of topics with subjects belong to Confluent's cloud.
            "NOOP" | "CLEAR_SUBJECT" | "ASSOC" => Change::Noop,
            other => return Err(format!("its key has the unknown type {other:?}")),
        })
    }
}

fn json(value: &impl Serialize) -> Bytes {
    Bytes::from(serde_json::to_vec(value).expect("these types have string keys"))
}

fn read<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, serde_json::Error> {
    serde_json::from_slice(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(change: &Change) -> (String, Option<String>) {
        let text = |bytes: Bytes| String::from_utf8(bytes.to_vec()).unwrap();
        let (key, value) = change.encode();
        (text(key), value.map(text))
    }

    #[test]
    fn records_have_confluents_format() {
        let schema = SchemaValue {
            subject: "orders-value".into(),
            version: 2,
            id: 7,
            schema_type: Kind::Avro,
            references: vec![],
            metadata: None,
            rule_set: None,
            schema: "\"string\"".into(),
            deleted: false,
        };
        let (key, value) = text(&Change::Schema(Box::new(schema)));
        assert_eq!(key, r#"{"keytype":"SCHEMA","subject":"orders-value","version":2,"magic":1}"#);
        let expected = r#"{"subject":"orders-value","version":2,"id":7,"schemaType":"AVRO","schema":"\"string\"","deleted":false}"#;
        assert_eq!(value.as_deref(), Some(expected));
        let level = ConfigValue { compatibility_level: Some(Level::FullTransitive), ..Default::default() };
        let (key, value) = text(&Change::Config(None, Some(level)));
        assert_eq!(key, r#"{"keytype":"CONFIG","magic":0}"#);
        assert_eq!(value.as_deref(), Some(r#"{"compatibilityLevel":"FULL_TRANSITIVE"}"#));
    }

    #[test]
    fn every_change_is_read_as_it_was_written() {
        let subject = || Some("s".to_owned());
        let changes = [
            Change::SchemaGone("s".into(), 3),
            Change::Config(subject(), None),
            Change::Config(subject(), Some(ConfigValue { normalize: Some(true), ..Default::default() })),
            Change::Mode(None, Some(Mode::Import)),
            Change::Mode(subject(), None),
            Change::DeleteSubject("s".into(), 4),
            Change::ClearSubject(None),
            Change::ClearSubject(subject()),
            Change::Context(".a".into(), true),
            Change::Context(".a".into(), false),
            Change::Noop,
        ];
        for change in changes {
            let (key, value) = change.encode();
            assert_eq!(Change::decode(Some(&key), value.as_deref()), Ok(change));
        }
    }

    #[test]
    fn records_of_older_registries_are_read() {
        let key = br#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":0}"#;
        let value = br#"{"subject":"s","version":1,"id":1,"schema":"\"int\""}"#;
        let Ok(Change::Schema(schema)) = Change::decode(Some(key), Some(value)) else { panic!("a schema") };
        assert_eq!((schema.schema_type, schema.deleted), (Kind::Avro, false));
        let key = br#"{"keytype":"CONFIG","subject":null,"magic":0}"#;
        let change = Change::decode(Some(key), Some(br#"{"compatibilityLevel":"NONE"}"#)).unwrap();
        assert!(matches!(change, Change::Config(None, Some(value)) if value.compatibility_level == Some(Level::None)));
    }

    #[test]
    fn foreign_records_are_refused_with_a_reason() {
        for (key, value) in [
            (None, None),
            (Some(&b"\0\0\0\x01x"[..]), None),
            (Some(br#"{"keytype":"OTHER"}"#), None),
            (Some(br#"{"keytype":"SCHEMA","subject":"s"}"#), None),
            (Some(br#"{"keytype":"SCHEMA","subject":"s","version":1}"#), Some(&b"{}"[..])),
        ] {
            assert!(!Change::decode(key, value).unwrap_err().is_empty());
        }
    }
}
