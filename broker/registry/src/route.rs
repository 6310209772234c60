//! Requests as HTTP brings them: method, path, parameters and body.
//!
//! Paths may begin with more than one slash, as those of clients whose base URL ends in one. Unknown parameters are
//! ignored. A boolean is true if it says so in any case: Python's clients send `True`.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

use crate::Refusal;
use crate::json::Json;
use crate::record::{ConfigValue, Level, Mode, Reference};
use crate::schema;
use crate::subject;

/// A request that makes sense.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Request {
    pub(crate) kind: Kind,
    size: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Kind {
    /// A question, which the state answers.
    Read(Read),
    /// A change, which must be written first.
    Write(Write),
}

/// A question.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Read {
    /// `GET /`, and `POST /`.
    Root,
    /// `GET /schemas/types`
    Types,
    /// `GET /v1/metadata/id`
    ClusterId,
    /// `GET /v1/metadata/version`
    ServerVersion,
    /// `GET /contexts`
    Contexts { page: Page, prefix: String },
    /// `GET /subjects`
    Subjects { prefix: String, deleted: Deleted, page: Page },
    /// `GET /subjects/S/versions`
    Versions { subject: String, deleted: Deleted, negative: bool, page: Page },
    /// `GET /subjects/S/versions/V`, and its `/schema`.
    Version { subject: String, version: Version, deleted: bool, format: String, text_only: bool },
    /// `GET /subjects/S/versions/V/referencedby`
    ReferencedBy { subject: String, version: Version, deleted: bool, page: Page },
    /// `GET /subjects/S/metadata`
    WithMetadata { subject: String, wanted: Vec<(String, String)>, deleted: bool, format: String },
    /// `GET /schemas`
    Schemas { prefix: String, deleted: bool, latest_only: bool, page: Page },
    /// `GET /schemas/ids/N`, and its `/schema`.
    ById { id: i32, subject: Option<String>, format: String, max_id: bool, text_only: bool },
    /// `GET /schemas/ids/N/subjects`, or `/versions`.
    UsesOfId { id: i32, subject: Option<String>, deleted: bool, versions: bool, page: Page },
    /// `GET /schemas/guids/G`, or its `/ids`.
    ByGuid { guid: String, format: String, ids: bool },
    /// `POST /subjects/S`
    Lookup { subject: String, schema: Proposal, normalize: bool, deleted: bool, format: String },
    /// `POST /compatibility/subjects/S/versions`, or `/V`.
    Compatibility { subject: String, version: Option<Version>, schema: Proposal, normalize: bool, verbose: bool },
    /// `GET /config`, or `/S`.
    Config { subject: Option<String>, default_to_global: bool },
    /// `GET /mode`, or `/S`.
    Mode { subject: Option<String>, default_to_global: bool },
}

/// A change.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Write {
    /// `POST /subjects/S/versions`
    Register { subject: String, schema: Proposal, normalize: bool },
    /// `DELETE /subjects/S`
    DeleteSubject { subject: String, permanent: bool },
    /// `DELETE /subjects/S/versions/V`
    DeleteVersion { subject: String, version: Version, permanent: bool },
    /// `PUT /config`, or `/S`.
    SetConfig { subject: Option<String>, config: ConfigValue },
    /// `DELETE /config`, or `/S`.
    DeleteConfig { subject: Option<String> },
    /// `PUT /mode`, or `/S`.
    SetMode { subject: Option<String>, mode: Mode, force: bool },
    /// `DELETE /mode`, or `/S`.
    DeleteMode { subject: Option<String> },
    /// `DELETE /contexts/C`
    DeleteContext { context: String },
}

/// A version in a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Version {
    /// `latest`, or -1.
    Latest,
    /// This one, from 1.
    Number(i32),
}

/// The deleted subjects or versions in a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Deleted {
    /// Those that are deleted too.
    pub(crate) also: bool,
    /// Only those that are deleted.
    pub(crate) only: bool,
}

/// A part of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Page {
    offset: usize,
    /// `None` for all.
    limit: Option<usize>,
}

impl Page {
    pub(crate) fn of<T>(self, all: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
        all.skip(self.offset).take(self.limit.unwrap_or(usize::MAX))
    }
}

/// A schema in the body of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Proposal {
    /// The version, which only an import may choose.
    #[serde(default)]
    pub(crate) version: Option<i32>,
    /// The id, which only an import may choose.
    #[serde(default)]
    pub(crate) id: Option<i32>,
    /// The type. `None` for Avro.
    #[serde(default)]
    pub(crate) schema_type: Option<String>,
    /// The schemas that it refers to.
    #[serde(default)]
    pub(crate) references: Option<Vec<Reference>>,
    /// Tags and properties.
    #[serde(default)]
    pub(crate) metadata: Option<Json>,
    /// Rules for clients.
    #[serde(default)]
    pub(crate) rule_set: Option<Json>,
    /// The text.
    #[serde(default, deserialize_with = "text")]
    pub(crate) schema: Option<String>,
}

impl Proposal {
    /// The type of the schema.
    pub(crate) fn kind(&self) -> Result<schema::Kind, Refusal> {
        match self.schema_type.as_deref() {
            None | Some("") => Ok(schema::Kind::Avro),
            Some(name) => {
                schema::Kind::parse(name).ok_or_else(|| Refusal::invalid_schema(format!("Invalid schema type {name}")))
            }
        }
    }
}

/// The body of `PUT /config`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ConfigBody {
    #[serde(default)]
    compatibility: Option<String>,
    #[serde(default)]
    compatibility_level: Option<String>,
    #[serde(default)]
    compatibility_group: Option<String>,
    #[serde(default)]
    normalize: Option<bool>,
    #[serde(default)]
    alias: Option<String>,
    #[serde(flatten)]
    others: BTreeMap<String, Json>,
}

/// Settings that only Confluent's registry has, each with the value that describes ours, as JSON.
const FIXED_SETTINGS: [(&str, &str); 9] = [
    ("aliasForDeks", r#""""#),
    ("compatibilityPolicy", r#""STRICT""#),
    ("defaultMetadata", "{}"),
    ("defaultRuleSet", "{}"),
    ("overrideMetadata", "{}"),
    ("overrideRuleSet", "{}"),
    ("validateFields", "false"),
    ("validateNewSchemas", "true"),
    ("validateRules", "false"),
];

impl ConfigBody {
    fn check(&self) -> Result<(), Refusal> {
        for (name, fixed) in FIXED_SETTINGS {
            if self.others.get(name).is_some_and(|value| ![fixed, "null"].contains(&value.to_string().as_str())) {
                return Err(Refusal::not_supported(&format!("the setting {name}")));
            }
        }
        match &self.alias {
            Some(alias) if !subject::is_valid(alias, false) => Err(Refusal::invalid_subject(alias)),
            _ => Ok(()),
        }
    }
}

#[derive(Deserialize)]
struct ModeBody {
    #[serde(default)]
    mode: Option<String>,
}

/// Decodes `%20` and the like. What is no escape stays.
pub(crate) fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// The parameters of a request.
struct Query(Vec<(String, String)>);

impl Query {
    fn new(query: &str) -> Query {
        let pairs = query.split('&').filter(|pair| !pair.is_empty()).map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (decode(name), decode(&value.replace('+', " ")))
        });
        Query(pairs.collect())
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    fn text(&self, name: &str) -> String {
        self.get(name).unwrap_or_default().to_owned()
    }

    fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a String> {
        self.0.iter().filter(move |(known, _)| known == name).map(|(_, value)| value)
    }

    fn is(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    fn page(&self) -> Page {
        let number = |name: &str| self.get(name).and_then(|value| value.parse::<usize>().ok());
        Page { offset: number("offset").unwrap_or_default(), limit: number("limit") }
    }

    fn deleted(&self) -> Deleted {
        // Confluent's documentation has both spellings.
        Deleted { also: self.is("deleted"), only: self.is("deletedOnly") || self.is("deleted_only") }
    }
}

fn version(text: &str) -> Result<Version, Refusal> {
    let text = text.trim();
    if text.eq_ignore_ascii_case("latest") {
        return Ok(Version::Latest);
    }
    match text.parse::<i32>() {
        Ok(-1) => Ok(Version::Latest),
        Ok(number) if number > 0 => Ok(Version::Number(number)),
        _ => Err(Refusal::invalid_version(text)),
    }
}

/// Text, or a number or truth value, which Java's parser takes for text.
fn text<'a, D: Deserializer<'a>>(from: D) -> Result<Option<String>, D::Error> {
    match serde_json::Value::deserialize(from)? {
        serde_json::Value::Null => Ok(None),
        serde_json::Value::String(text) => Ok(Some(text)),
        value @ (serde_json::Value::Number(_) | serde_json::Value::Bool(_)) => Ok(Some(value.to_string())),
        _ => Err(D::Error::custom("a schema is text, with its quotes escaped")),
    }
}

fn body<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Refusal> {
    if matches!(body.trim_ascii(), b"" | b"null") {
        return Err(Refusal::http(422, "The request has no body: must not be null"));
    }
    // The fields of an object may not come as a list, which serde would take.
    if body.trim_ascii_start().starts_with(b"[") {
        return Err(Refusal::http(400, "The body is a list and must be an object"));
    }
    serde_json::from_slice(body).map_err(|error| Refusal::http(400, error.to_string()))
}

impl Request {
    /// Whether the request changes something, so that it must be written before it is answered.
    pub fn is_write(&self) -> bool {
        matches!(self.kind, Kind::Write(_))
    }

    /// The bytes of its path, parameters and body.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Reads a request. `path` is the one of the URL, still escaped, and `query` what follows its question mark.
    ///
    /// # Errors
    /// If there is no such path, or its parameters or body are wrong.
    pub fn new(method: &str, path: &str, query: &str, content: &[u8]) -> Result<Request, Refusal> {
        let size = path.len() + query.len() + content.len();
        let parts: Vec<String> =
            path.trim_matches('/').split('/').filter(|part| !part.is_empty()).map(decode).collect();
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        let query = Query::new(query);
        let found = match method {
            "GET" | "HEAD" => get(&parts, &query)?.map(Kind::Read),
            "POST" => post(&parts, &query, content)?,
            "PUT" => put(&parts, &query, content)?.map(Kind::Write),
            "DELETE" => delete(&parts, &query)?.map(Kind::Write),
            _ => None,
        };
        found.map(|kind| Request { kind, size }).ok_or_else(|| {
            // The path may exist for another method.
            let other = ["GET", "POST", "PUT", "DELETE"].iter().any(|other| *other != method && exists(other, &parts));
            if other {
                Refusal::http(405, "HTTP 405 Method Not Allowed")
            } else {
                Refusal::http(404, "HTTP 404 Not Found")
            }
        })
    }
}

/// Whether a method has this path.
fn exists(method: &str, parts: &[&str]) -> bool {
    let query = Query(Vec::new());
    match method {
        "GET" => !matches!(get(parts, &query), Ok(None)),
        "POST" => !matches!(post(parts, &query, b""), Ok(None)),
        "PUT" => !matches!(put(parts, &query, b""), Ok(None)),
        _ => !matches!(delete(parts, &query), Ok(None)),
    }
}

/// The subject of settings. The default context's are those of the registry.
fn settings_of(parts: &[&str]) -> Option<String> {
    let subject = subject::normal(parts.first()?);
    (!subject.is_empty()).then_some(subject)
}

fn get(parts: &[&str], query: &Query) -> Result<Option<Read>, Refusal> {
    let (deleted, page, format) = (query.is("deleted"), query.page(), query.text("format"));
    let subject = subject::normal;
    let hint = || query.get("subject").map(subject::normal);
    let id = |text: &str| text.parse::<i32>().map_err(|_| Refusal::http(404, "HTTP 404 Not Found"));
    Ok(Some(match *parts {
        [] => Read::Root,
        ["schemas", "types"] => Read::Types,
        ["v1", "metadata", "id"] => Read::ClusterId,
        ["v1", "metadata", "version"] => Read::ServerVersion,
        ["contexts"] => Read::Contexts { page, prefix: query.text("contextPrefix") },
        ["subjects"] => Read::Subjects {
            prefix: query.get("subjectPrefix").unwrap_or(":*:").to_owned(),
            deleted: query.deleted(),
            page,
        },
        ["subjects", name, "versions"] => {
            let negative = query.is("deletedAsNegative");
            Read::Versions { subject: subject(name), deleted: query.deleted(), negative, page }
        }
        ["subjects", name, "versions", number] | ["subjects", name, "versions", number, "schema"] => {
            let text_only = parts.len() == 5;
            Read::Version { subject: subject(name), version: version(number)?, deleted, format, text_only }
        }
        ["subjects", name, "versions", number, "referencedby"] => {
            Read::ReferencedBy { subject: subject(name), version: version(number)?, deleted, page }
        }
        ["subjects", name, "metadata"] => {
            let wanted = query.all("key").cloned().zip(query.all("value").cloned()).collect();
            Read::WithMetadata { subject: subject(name), wanted, deleted, format }
        }
        ["schemas"] => {
            let (prefix, latest_only) = (query.text("subjectPrefix"), query.is("latestOnly"));
            Read::Schemas { prefix, deleted, latest_only, page }
        }
        ["schemas", "ids", number] | ["schemas", "ids", number, "schema"] => {
            let (max_id, text_only) = (query.is("fetchMaxId"), parts.len() == 4);
            Read::ById { id: id(number)?, subject: hint(), format, max_id, text_only }
        }
        ["schemas", "ids", number, uses @ ("subjects" | "versions")] => {
            Read::UsesOfId { id: id(number)?, subject: hint(), deleted, versions: uses == "versions", page }
        }
        ["schemas", "guids", guid] => Read::ByGuid { guid: guid.into(), format, ids: false },
        ["schemas", "guids", guid, "ids"] => Read::ByGuid { guid: guid.into(), format, ids: true },
        ["config"] | ["config", _] => {
            Read::Config { subject: settings_of(&parts[1..]), default_to_global: query.is("defaultToGlobal") }
        }
        ["mode"] | ["mode", _] => {
            Read::Mode { subject: settings_of(&parts[1..]), default_to_global: query.is("defaultToGlobal") }
        }
        ["associations", ..] => return Err(Refusal::no_association(parts.last().unwrap_or(&""))),
        _ => return Ok(None),
    }))
}

fn post(parts: &[&str], query: &Query, content: &[u8]) -> Result<Option<Kind>, Refusal> {
    let (normalize, deleted, format) = (query.is("normalize"), query.is("deleted"), query.text("format"));
    let subject = subject::normal;
    Ok(Some(match *parts {
        [] => Kind::Read(Read::Root),
        ["subjects", name, "versions"] => {
            if !subject::is_valid(name, false) {
                return Err(Refusal::invalid_subject(name));
            }
            Kind::Write(Write::Register { subject: subject(name), schema: body(content)?, normalize })
        }
        ["subjects", name] => {
            let schema = body(content)?;
            Kind::Read(Read::Lookup { subject: subject(name), schema, normalize, deleted, format })
        }
        ["compatibility", "subjects", name, "versions"] | ["compatibility", "subjects", name, "versions", _] => {
            let version = parts.get(4).map(|text| version(text)).transpose()?;
            let (schema, verbose) = (body(content)?, query.is("verbose"));
            Kind::Read(Read::Compatibility { subject: subject(name), version, schema, normalize, verbose })
        }
        _ => return Ok(None),
    }))
}

fn put(parts: &[&str], query: &Query, content: &[u8]) -> Result<Option<Write>, Refusal> {
    if let [_, name] = parts
        && !subject::is_valid(name, true)
    {
        return Err(Refusal::invalid_subject(name));
    }
    Ok(Some(match *parts {
        ["config"] | ["config", _] => {
            let given: ConfigBody = body(content)?;
            given.check()?;
            let level = given.compatibility.or(given.compatibility_level);
            let level = level.map(|name| Level::parse(&name).ok_or_else(Refusal::invalid_compatibility)).transpose()?;
            let subject = settings_of(&parts[1..]);
            let config = ConfigValue {
                subject: subject.clone(),
                alias: given.alias,
                normalize: given.normalize,
                compatibility_level: level,
                compatibility_group: given.compatibility_group,
            };
            Write::SetConfig { subject, config }
        }
        ["mode"] | ["mode", _] => {
            let given: ModeBody = body(content)?;
            let mode = given.mode.as_deref().and_then(Mode::parse).ok_or_else(Refusal::invalid_mode)?;
            if mode == Mode::Forward {
                return Err(Refusal::not_supported("the mode FORWARD"));
            }
            Write::SetMode { subject: settings_of(&parts[1..]), mode, force: query.is("force") }
        }
        _ => return Ok(None),
    }))
}

fn delete(parts: &[&str], query: &Query) -> Result<Option<Write>, Refusal> {
    let permanent = query.is("permanent");
    let subject = subject::normal;
    Ok(Some(match *parts {
        ["subjects", name] => Write::DeleteSubject { subject: subject(name), permanent },
        ["subjects", name, "versions", number] => {
            Write::DeleteVersion { subject: subject(name), version: version(number)?, permanent }
        }
        ["config"] | ["config", _] => Write::DeleteConfig { subject: settings_of(&parts[1..]) },
        ["mode"] | ["mode", _] => Write::DeleteMode { subject: settings_of(&parts[1..]) },
        ["contexts", context] => Write::DeleteContext { context: context.to_owned() },
        _ => return Ok(None),
    }))
}
