//! Avro, JSON Schema and Protobuf.

use std::fmt::Display;

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::writer::datum::GenericDatumWriter;
use protox::file::File;
use protox::prost_reflect::prost_types::DescriptorProto;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tribunal_app::{Bytes, Deserializer, Header, SerdeError, Serializer};
use tribunal_registry::schema::{self, Kind};

use crate::{Schema, Serde};

/// Avro, for any type that serde supports. What was written with another schema is read by the rules of Avro: by the names of
/// fields, with the defaults of the schema that was registered here.
pub type Avro = Serde<OfAvro>;

/// JSON, for any type that serde supports. A value is not checked against its schema, as Java's serializer does not either
/// unless it is told to.
pub type Json = Serde<OfJson>;

/// Protobuf, for the types of `prost`.
pub type Protobuf = Serde<OfProtobuf>;

/// A format.
pub trait Format {
    /// The type of its schemas.
    const KIND: Kind;
    /// Whether a record says which message of the schema it is.
    const HAS_MESSAGES: bool = false;
}

macro_rules! formats {
    ($($name:ident $kind:ident $messages:literal)*) => {$(
        #[doc = concat!("The format of [`", stringify!($kind), "`].")]
        #[derive(Clone, Copy, Debug)]
        pub enum $name {}

        impl Format for $name {
            const KIND: Kind = Kind::$kind;
            const HAS_MESSAGES: bool = $messages;
        }
    )*};
}

formats! { OfAvro Avro false OfJson Json false OfProtobuf Protobuf true }

/// What is needed of a schema to read and write values.
#[derive(Debug)]
pub(crate) enum Shape {
    Avro(Box<apache_avro::Schema>),
    Json,
    /// The full names of all messages, each with its place.
    Protobuf(Vec<(Vec<i32>, String)>),
}

impl Shape {
    pub(crate) fn parse(kind: Kind, text: &str) -> Result<Shape, String> {
        Ok(match kind {
            Kind::Avro => Shape::Avro(Box::new(
                apache_avro::Schema::parse_str(&plain_avro(text)).map_err(|error| error.to_string())?,
            )),
            Kind::Json => Shape::Json,
            Kind::Protobuf => Shape::Protobuf(messages(text)?),
        })
    }

    /// The place of a message in a Protobuf schema, with its name. `None` in other formats.
    pub(crate) fn message(&self, name: &str) -> Result<Option<(Vec<i32>, String)>, String> {
        let Shape::Protobuf(messages) = self else { return Ok(None) };
        let found = messages.iter().find(|(_, known)| known == name);
        found.cloned().map(Some).ok_or_else(|| format!("the schema has no message {name}"))
    }
}

/// An Avro schema without comments and forward references, which only Java's parser and the registry read.
fn plain_avro(text: &str) -> String {
    schema::Schema::parse(Kind::Avro, text, &[]).map_or_else(|_| text.to_owned(), |schema| schema.canonical(false))
}

/// The messages of a Protobuf schema, in two numberings. The first is for writing: as in Confluent's Java serializer, only
/// messages of the text count. The second also counts the entries of maps, as Python's and our earlier releases do.
fn messages(text: &str) -> Result<Vec<(Vec<i32>, String)>, String> {
    fn add(place: &[i32], prefix: &str, messages: &[DescriptorProto], entries: bool, to: &mut Vec<(Vec<i32>, String)>) {
        let counts =
            |one: &&DescriptorProto| entries || !one.options.as_ref().is_some_and(|options| options.map_entry());
        for (number, message) in (0..).zip(messages.iter().filter(counts)) {
            let place = [place, &[number]].concat();
            let name = format!("{prefix}{}", message.name());
            to.push((place.clone(), name.clone()));
            add(&place, &format!("{name}."), &message.nested_type, entries, to);
        }
    }
    let file = File::from_source("schema.proto", text).map_err(|error| error.to_string())?;
    let file = file.file_descriptor_proto();
    let package = if file.package().is_empty() { String::new() } else { format!("{}.", file.package()) };
    let mut found = Vec::new();
    for entries in [false, true] {
        add(&[], &package, &file.message_type, entries, &mut found);
    }
    Ok(found)
}

/// The full name of the type of a schema's records. Empty if it has none.
pub(crate) fn record_name(kind: Kind, schema: &Schema) -> Result<String, String> {
    if let Some(name) = &schema.message {
        return Ok(name.clone());
    }
    if kind == Kind::Protobuf {
        let mut all = messages(&schema.text)?.into_iter();
        return all.next().map(|(_, name)| name).ok_or_else(|| "the schema has no message".to_owned());
    }
    let text = if kind == Kind::Avro { plain_avro(&schema.text) } else { schema.text.clone() };
    let json: Value = serde_json::from_str(&text).map_err(|error| format!("the schema is not JSON: {error}"))?;
    let text = |key: &str| json[key].as_str().unwrap_or_default();
    Ok(match (kind, text("name"), text("namespace")) {
        (Kind::Json, ..) => text("title").to_owned(),
        (_, name, "") => name.to_owned(),
        (_, name, _) if name.contains('.') => name.to_owned(),
        (_, name, space) => format!("{space}.{name}"),
    })
}

fn format(error: impl Display) -> SerdeError {
    SerdeError::Format(error.to_string())
}

fn other(kind: Kind) -> SerdeError {
    format(format_args!("the record's schema is not one of type {}", kind.name()))
}

/// Implements both traits by two functions that take headers.
macro_rules! serde {
    ($format:ty, $writes:path, $reads:path) => {
        impl<T: $writes> Serializer<T> for Serde<$format> {
            fn serialize(&self, _: &str, value: &T) -> Result<Bytes, SerdeError> {
                self.write(None, value)
            }

            fn serialize_with_headers(
                &self,
                _: &str,
                headers: &mut Vec<Header>,
                value: &T,
            ) -> Result<Bytes, SerdeError> {
                self.write(Some(headers), value)
            }
        }

        impl<T: $reads> Deserializer<T> for Serde<$format> {
            fn deserialize(&self, topic: &str, bytes: &Bytes) -> Result<T, SerdeError> {
                self.deserialize_with_headers(topic, &[], bytes)
            }

            fn deserialize_with_headers(&self, _: &str, headers: &[Header], bytes: &Bytes) -> Result<T, SerdeError> {
                self.parse(headers, bytes)
            }
        }
    };
}

serde!(OfAvro, Serialize, DeserializeOwned);
serde!(OfJson, Serialize, DeserializeOwned);
serde!(OfProtobuf, prost::Message, ProstMessage);

/// A message that can be made of bytes.
pub trait ProstMessage: prost::Message + Default {}
impl<T: prost::Message + Default> ProstMessage for T {}

impl Avro {
    fn write<T: Serialize>(&self, headers: Option<&mut Vec<Header>>, value: &T) -> Result<Bytes, SerdeError> {
        let (own, mut bytes) = self.begin(headers)?;
        let Shape::Avro(schema) = &own.shape else { return Err(other(Kind::Avro)) };
        let writer = GenericDatumWriter::builder(schema).build().map_err(format)?;
        writer.write_ser(&mut bytes, value).map_err(format)?;
        Ok(bytes.into())
    }

    fn parse<T: DeserializeOwned>(&self, headers: &[Header], bytes: &Bytes) -> Result<T, SerdeError> {
        let (known, _, mut value) = self.written(headers, bytes)?;
        let Shape::Avro(written) = &known.shape else { return Err(other(Kind::Avro)) };
        let reader = match self.own.as_ref().map(|own| &own.shape) {
            Some(Shape::Avro(own)) if own != written => GenericDatumReader::builder(written).reader_schema(own).build(),
            _ => GenericDatumReader::builder(written).build(),
        };
        // The direct way, `read_deser`, refuses a struct that is not called like the record.
        let value = reader.map_err(format)?.read_value(&mut value).map_err(format)?;
        apache_avro::from_value(&value).map_err(format)
    }
}

impl Json {
    fn write<T: Serialize>(&self, headers: Option<&mut Vec<Header>>, value: &T) -> Result<Bytes, SerdeError> {
        let (_, mut bytes) = self.begin(headers)?;
        serde_json::to_writer(&mut bytes, value).map_err(format)?;
        Ok(bytes.into())
    }

    fn parse<T: DeserializeOwned>(&self, headers: &[Header], bytes: &Bytes) -> Result<T, SerdeError> {
        let (known, _, value) = self.written(headers, bytes)?;
        if !matches!(known.shape, Shape::Json) {
            return Err(other(Kind::Json));
        }
        serde_json::from_slice(value).map_err(format)
    }
}

impl Protobuf {
    fn write<T: prost::Message>(&self, headers: Option<&mut Vec<Header>>, value: &T) -> Result<Bytes, SerdeError> {
        let (_, mut bytes) = self.begin(headers)?;
        value.encode(&mut bytes).map_err(format)?;
        Ok(bytes.into())
    }

    fn parse<T: ProstMessage>(&self, headers: &[Header], bytes: &Bytes) -> Result<T, SerdeError> {
        let (known, header, value) = self.written(headers, bytes)?;
        let Shape::Protobuf(messages) = &known.shape else { return Err(other(Kind::Protobuf)) };
        let mut names =
            messages.iter().filter(|(known, _)| Some(known) == header.message.as_ref()).map(|(_, name)| name);
        let written = names
            .clone()
            .next()
            .ok_or_else(|| format("the record's schema has no message at the place that it names"))?;
        if let Some((_, own)) = self.message.as_ref().filter(|(_, own)| names.all(|name| name != own)) {
            return Err(format(format_args!("the record is a {written} and no {own}")));
        }
        T::decode(value).map_err(format)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn map_entries_count_only_for_reading() {
        let text = r#"syntax = "proto3"; message A { map<string, string> tags = 1; message B {} }"#;
        let written = Shape::parse(Kind::Protobuf, text).unwrap().message("A.B");
        assert_eq!(written, Ok(Some((vec![0, 0], "A.B".to_owned()))));
        assert!(messages(text).unwrap().contains(&(vec![0, 1], "A.B".to_owned())));
    }
}
