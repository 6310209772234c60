//! What the formats have in common: how a schema is had, and where a record has its id.
//!
//! Protobuf message indexes count the messages of the registry's text, as Java's do. The deserializer also accepts indexes
//! that count map entries.

use std::marker::PhantomData;
use std::rc::Rc;

use serde_json::json;
use tribunal_app::{Bytes, Deserializer, Header, Record, SerdeError};
use tribunal_registry::record::Reference;
use tribunal_registry::wire::{self, KEY_HEADER, SchemaId, VALUE_HEADER};

use crate::formats::{Format, record_name};
use crate::schemas::Known;
use crate::{Error, Schemas};

/// The keys or the values of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Part<'a> {
    /// The keys.
    Key(&'a str),
    /// The values.
    Value(&'a str),
}

/// A schema to register or to look up: its text, and what the text does not say.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Schema {
    /// The text, in the language of its format.
    pub text: String,
    /// The registered schemas that it refers to.
    pub references: Vec<Reference>,
    /// In Protobuf, the full name of the record's type, such as `shop.Order`. `None` for the first message of the text.
    pub message: Option<String>,
}

impl From<&str> for Schema {
    fn from(text: &str) -> Schema {
        Schema { text: text.to_owned(), ..Schema::default() }
    }
}

/// Serializer and deserializer of a format: [`Avro`](crate::Avro), [`Json`](crate::Json) or [`Protobuf`](crate::Protobuf).
#[derive(Clone, Debug)]
pub struct Serde<F> {
    pub(crate) schemas: Schemas,
    is_key: bool,
    /// The schema of what is written. `None` if it only reads.
    pub(crate) own: Option<Rc<Known>>,
    /// The place of the message's type in a Protobuf schema, and its full name.
    pub(crate) message: Option<(Vec<i32>, String)>,
    in_header: bool,
    format: PhantomData<F>,
}

impl<F: Format> Serde<F> {
    /// Registers a schema, unless its subject has it already (`auto.register.schemas=true`).
    ///
    /// # Errors
    /// If the registry refuses it, for example because it is incompatible with an earlier one, or does not answer.
    pub async fn register(schemas: &Schemas, part: Part<'_>, schema: impl Into<Schema>) -> Result<Serde<F>, Error> {
        Serde::find(schemas, part, schema.into(), "/versions").await
    }

    /// Looks up a schema that is registered already (`auto.register.schemas=false`).
    ///
    /// # Errors
    /// If its subject does not have it, or the registry does not answer.
    pub async fn lookup(schemas: &Schemas, part: Part<'_>, schema: impl Into<Schema>) -> Result<Serde<F>, Error> {
        Serde::find(schemas, part, schema.into(), "").await
    }

    async fn find(schemas: &Schemas, part: Part<'_>, schema: Schema, path: &str) -> Result<Serde<F>, Error> {
        let (topic, is_key) = part.split();
        let record = record_name(F::KIND, &schema).map_err(Error::Schema)?;
        let subject = schemas.names.subject(topic, &record, is_key);
        let escaped: String = subject.bytes().map(escape).collect();
        let body = json!({ "schema": schema.text, "schemaType": F::KIND.name(), "references": schema.references });
        let path = format!("/subjects/{escaped}{path}");
        let found = schemas.ask("POST", &path, "", body.to_string()).await?;
        let id = found["id"].as_i64().and_then(|id| i32::try_from(id).ok());
        let id = id.ok_or_else(|| Error::Schema(format!("the answer to {path} has no id")))?;
        let own = schemas.load(SchemaId::Id(id)).await?;
        let message = own.shape.message(&record).map_err(Error::Schema)?;
        Ok(Serde { own: Some(own), message, ..Serde::reader(schemas, part) })
    }

    /// Only reads, whatever schema the records have.
    pub fn reader(schemas: &Schemas, part: Part<'_>) -> Serde<F> {
        let (_, is_key) = part.split();
        Serde { schemas: schemas.clone(), is_key, own: None, message: None, in_header: false, format: PhantomData }
    }

    /// Writes the guid of the schema into a header of the record instead of the id into its bytes. Such records are written by
    /// [`TypedRecord::serialize`](tribunal_app::TypedRecord::serialize) or
    /// [`Serializer::serialize_with_headers`](tribunal_app::Serializer::serialize_with_headers).
    #[must_use]
    pub fn with_id_in_header(self) -> Serde<F> {
        Serde { in_header: true, ..self }
    }

    /// The id of the schema of what is written. `None` if this only reads.
    pub fn id(&self) -> Option<i32> {
        self.own.as_ref().map(|own| own.id)
    }

    /// Reads the key or the value of a record, after its schema is loaded from the registry if it is not known. `None` if the
    /// record has none.
    ///
    /// # Errors
    /// If the registry does not have the schema or does not answer, or the bytes encode no value of this type.
    pub async fn read<T>(&self, record: &Record) -> Result<Option<T>, Error>
    where
        Serde<F>: Deserializer<T>,
    {
        let Some(bytes) = (if self.is_key { &record.key } else { &record.value }) else { return Ok(None) };
        self.load(&record.headers, bytes).await?;
        Ok(Some(self.deserialize_with_headers(&record.topic, &record.headers, bytes)?))
    }

    /// Loads the schema of a record from the registry if it is not known, so that the record can be deserialized.
    ///
    /// # Errors
    /// If the record has no schema, or the registry does not have it or does not answer.
    pub async fn load(&self, headers: &[Header], bytes: &Bytes) -> Result<(), Error> {
        let (header, _) = self.split(headers, bytes)?;
        self.schemas.load(header.schema).await.map(drop)
    }

    fn header_name(&self) -> &'static str {
        if self.is_key { KEY_HEADER } else { VALUE_HEADER }
    }

    /// The schema's id of a record, and the value alone.
    fn split<'a>(&self, headers: &'a [Header], bytes: &'a Bytes) -> Result<(wire::Header, &'a [u8]), SerdeError> {
        let in_header = headers.iter().find(|header| header.key == self.header_name());
        match in_header.and_then(|header| header.value.as_ref()) {
            Some(value) => wire::Header::read(value, F::HAS_MESSAGES).map(|(header, _)| (header, &bytes[..])),
            None => wire::Header::read(bytes, F::HAS_MESSAGES),
        }
        .map_err(SerdeError::Format)
    }

    /// The schema with which a record was written, what names it, and the value alone.
    pub(crate) fn written<'a>(
        &self,
        headers: &'a [Header],
        bytes: &'a Bytes,
    ) -> Result<(Rc<Known>, wire::Header, &'a [u8]), SerdeError> {
        let (header, value) = self.split(headers, bytes)?;
        let known = self.schemas.known(header.schema).ok_or_else(|| {
            SerdeError::Format(
                "the schema of the record is not loaded: await `load` or `read` with the record first".into(),
            )
        })?;
        Ok((known, header, value))
    }

    /// The schema of what is written, and a buffer with its id. If the id belongs into a header, it is there, and the buffer is
    /// empty.
    pub(crate) fn begin(&self, headers: Option<&mut Vec<Header>>) -> Result<(&Known, Vec<u8>), SerdeError> {
        let wrong = |why: &str| SerdeError::Format(why.to_owned());
        let own = self.own.as_deref().ok_or_else(|| wrong("a `reader` writes nothing: use `register` or `lookup`"))?;
        let message = self.message.as_ref().map(|(place, _)| place.clone());
        let mut bytes = Vec::new();
        if !self.in_header {
            wire::Header { schema: SchemaId::Id(own.id), message }.write(&mut bytes);
            return Ok((own, bytes));
        }
        let guid = own.guid.ok_or_else(|| wrong("this registry tells no guids, so the id cannot be in a header"))?;
        let headers = headers.ok_or_else(|| {
            wrong("the schema's id belongs into a header: use `TypedRecord::serialize` or `serialize_with_headers`")
        })?;
        wire::Header { schema: SchemaId::Guid(guid), message }.write(&mut bytes);
        headers.push(Header::new(self.header_name(), Some(bytes.into())));
        Ok((own, Vec::new()))
    }
}

impl<'a> Part<'a> {
    fn split(self) -> (&'a str, bool) {
        match self {
            Part::Key(topic) => (topic, true),
            Part::Value(topic) => (topic, false),
        }
    }
}

/// A byte of a subject, as it is written in a path.
fn escape(byte: u8) -> String {
    match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    }
}
