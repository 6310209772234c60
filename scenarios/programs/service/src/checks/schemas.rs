//! Reads Avro and Protobuf values as JSON, so that a delivery can match and filter by their fields.

use serde_json::Value;
use tribunal_contract::SortedMap;
use tribunal_language::{Identity, Plan};
use tribunal_registry::record::SchemaValue;
use tribunal_registry::schema::{Kind, Named, Schema};
use tribunal_registry::values::Codec;
use tribunal_registry::wire::Header;
use tribunal_world::external::LoadedSchema;

use super::CheckError;

pub(super) struct Schemas {
    of_files: Vec<LoadedSchema>,
    /// What the registry's topic has.
    registered: Vec<SchemaValue>,
    /// By id and the indexes of the message.
    codecs: SortedMap<(i32, Option<Vec<i32>>), Option<Codec>>,
}

impl Schemas {
    /// `None` if no delivery may look at a field.
    pub(super) fn of(plan: &Plan) -> Result<Option<Schemas>, CheckError> {
        let uses_fields = plan.live.deliveries.iter().any(|one| {
            one.filter != Default::default()
                || one.output_matched_by.iter().chain([&one.matched_by]).any(|by| matches!(by, Identity::Json(_)))
        });
        let of_files = LoadedSchema::of_plan(plan).map_err(CheckError::Schemas)?;
        Ok(uses_fields.then_some(Schemas { of_files, registered: Vec::new(), codecs: SortedMap::new() }))
    }

    /// Takes the value of a record of the registry's topic.
    pub(super) fn learn(&mut self, value: &[u8]) {
        self.registered.extend(serde_json::from_slice(value).ok());
    }

    pub(super) fn may_decode(&self, topic: &str) -> bool {
        !self.registered.is_empty() || self.of_files.iter().any(|one| one.topic == topic)
    }

    /// `None` for a value that has no known schema, or does not fit it.
    pub(super) fn decode(&mut self, topic: &str, value: &[u8]) -> Option<Value> {
        self.decode_registered(value).or_else(|| {
            let LoadedSchema { codec, kind, .. } = self.of_files.iter().find(|one| one.topic == topic)?;
            codec.decode(value).or_else(|| codec.decode(Header::read(value, *kind == Kind::Protobuf).ok()?.1))
        })
    }

    fn decode_registered(&mut self, value: &[u8]) -> Option<Value> {
        let id = i32::from_be_bytes(*value.strip_prefix(&[0])?.first_chunk()?);
        let own = self.registered.iter().rfind(|one| one.id == id)?;
        let (Header { message, .. }, rest) = Header::read(value, own.schema_type == Kind::Protobuf).ok()?;
        let codec = self.codecs.entry((id, message.clone())).or_insert_with(|| {
            let mut references = Vec::new();
            add_references(own, &self.registered, &mut references);
            let schema = Schema::parse(own.schema_type, &own.schema, &references).ok()?;
            Codec::new(&schema, &|_, indexes| message.as_deref() == Some(indexes)).ok()
        });
        codec.as_ref()?.decode(rest)
    }
}

/// Adds what a schema refers to, each after its own references. Those were registered `earlier`.
fn add_references(schema: &SchemaValue, earlier: &[SchemaValue], all: &mut Vec<Named>) {
    for reference in &schema.references {
        let is_meant = |one: &SchemaValue| (&one.subject, one.version) == (&reference.subject, reference.version);
        if let Some(place) =
            earlier.iter().position(is_meant).filter(|_| all.iter().all(|one| one.name != reference.name))
        {
            add_references(&earlier[place], &earlier[..place], all);
            all.push(Named { name: reference.name.clone(), text: earlier[place].schema.clone() });
        }
    }
}
