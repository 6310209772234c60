//! Converts the values of records between JSON and the encoding of their schema.
//!
//! The JSON is plain: a union is its value without a name, an enum is its symbol, and bytes are text.

use protox::prost_reflect::MessageDescriptor;
use serde_json::Value;

use crate::schema::{Schema, avro, protobuf};

/// Reads and writes the values of one Avro schema or Protobuf message, without the header of a registry.
#[derive(Clone, Debug)]
pub struct Codec(Format);

#[derive(Clone, Debug)]
enum Format {
    Avro(avro::Schema),
    Protobuf(MessageDescriptor),
}

impl Codec {
    /// `message` chooses among the messages of a Protobuf file, by a message's name and its indexes.
    ///
    /// # Errors
    /// If the schema has no binary encoding, or no such message.
    pub fn new(schema: &Schema, message: &dyn Fn(&str, &[i32]) -> bool) -> Result<Codec, String> {
        match schema {
            Schema::Avro(schema) => Ok(Codec(Format::Avro(schema.clone()))),
            Schema::Protobuf(schema) => schema.message(message).map(Format::Protobuf).map(Codec),
            Schema::Json(_) => Err("the values of a JSON Schema are JSON already".to_owned()),
        }
    }

    /// The indexes by which a header names the Protobuf message.
    pub fn message_indexes(&self) -> Option<Vec<i32>> {
        if let Format::Protobuf(message) = &self.0 { Some(protobuf::values::indexes(message)) } else { None }
    }

    /// `None` if the bytes are no value of the schema.
    pub fn decode(&self, bytes: &[u8]) -> Option<Value> {
        match &self.0 {
            Format::Avro(schema) => schema.decode(bytes),
            Format::Protobuf(message) => protobuf::values::decode(message, bytes),
        }
    }

    /// # Errors
    /// The field that does not fit the schema, and why.
    pub fn encode(&self, value: &Value) -> Result<Vec<u8>, String> {
        match &self.0 {
            Format::Avro(schema) => schema.encode(value),
            Format::Protobuf(message) => protobuf::values::encode(message, value),
        }
    }

    /// A value whose fields are all empty or zero.
    pub fn blank(&self) -> Option<Value> {
        match &self.0 {
            Format::Avro(schema) => schema.blank(),
            Format::Protobuf(_) => self.decode(&[]),
        }
    }
}
