//! The files of `[[schema]]`, and the input that producers encode by them.

use std::hash::{Hash, Hasher};

use bytes::Bytes;
use serde_json::Value;
use tribunal_language::{Plan, Serializer, Server, TopicSchema};
use tribunal_registry::schema::{Kind, Schema};
use tribunal_registry::values::Codec;
use tribunal_registry::wire::{Header, SchemaId};

use crate::checks::service::producers;

/// A numeric `id` of a generated record is its number, plus this much for each earlier client.
const IDS_PER_CLIENT: u64 = 1_000_000;

/// The schema of a topic.
#[derive(Clone, Debug)]
pub struct LoadedSchema {
    /// The name of the topic whose values follow the schema.
    pub topic: String,
    /// The schema language.
    pub kind: Kind,
    /// The schema's source text.
    pub text: String,
    /// The id that the run's registry gives it. `None` without a registry.
    pub id: Option<i32>,
    /// Encodes and decodes values by the schema.
    pub codec: Codec,
}

impl PartialEq for LoadedSchema {
    fn eq(&self, other: &LoadedSchema) -> bool {
        self.topic == other.topic
    }
}

impl Eq for LoadedSchema {}

impl Hash for LoadedSchema {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.topic.hash(hasher);
    }
}

impl LoadedSchema {
    /// Reads the schemas of a plan.
    ///
    /// # Errors
    /// If a file is missing or wrong, or an input does not fit it.
    pub fn of_plan(plan: &Plan) -> Result<Vec<LoadedSchema>, String> {
        let has_registry = plan.live.servers().iter().any(|app| app.server == Some(Server::Registry));
        let mut registered = Vec::new();
        let mut load = |TopicSchema { topic, file, message }: &TopicSchema| {
            let source = tribunal_language::files::load(file.as_ref())
                .map_err(|error| format!("{}; give a path from the working folder", error.why))?;
            let kind = if file.ends_with(".proto") { Kind::Protobuf } else { Kind::Avro };
            let schema = Schema::parse(kind, source.text(), &[])?;
            let codec = Codec::new(&schema, &|name, _| message.as_ref().is_none_or(|message| message == name))?;
            // An empty registry numbers different schemas in their order.
            let text = schema.canonical(false);
            registered.extend((!registered.contains(&text)).then(|| text.clone()));
            let id = registered
                .iter()
                .position(|known| *known == text)
                .filter(|_| has_registry)
                .map(|index| index as i32 + 1);
            let loaded = LoadedSchema { topic: topic.clone(), kind, text, id, codec };
            loaded.check_input(plan).map(|()| loaded)
        };
        plan.live
            .schemas
            .iter()
            .map(|one| load(one).map_err(|why: String| format!("{}, the schema of {}: {why}", one.file, one.topic)))
            .collect()
    }

    fn check_input(&self, plan: &Plan) -> Result<(), String> {
        for producer in producers(plan).filter(|producer| producer.topic == self.topic) {
            if producer.serializer != Serializer::Json || producer.client.is_some() || producer.outbox.is_some() {
                return Err("its producer needs serializer = \"json\", and neither `client` nor `outbox`".to_owned());
            }
            let Some(file) = &producer.file else {
                self.encode_generated("p0-0").map_err(|why| {
                    format!("{why}; a generated record has only an `id`, so give the producer a `file`")
                })?;
                continue;
            };
            for (number, value) in
                (1..).zip(producer.records.iter()).filter_map(|(number, record)| Some((number, record.value.as_ref()?)))
            {
                let json = serde_json::from_str(value).map_err(|error| error.to_string());
                json.and_then(|json| self.codec.encode(&json))
                    .map_err(|why| format!("record {number} of {file}: {why}"))?;
            }
        }
        Ok(())
    }

    /// A record that has nothing but an id such as `p0-7`, or a number in its place.
    fn encode_generated(&self, id: &str) -> Result<Vec<u8>, String> {
        let mut record = self.codec.blank().filter(Value::is_object).ok_or("it has no record with empty fields")?;
        let mut with = |id: Value| {
            record["id"] = id;
            self.codec.encode(&record)
        };
        let numbers = id.split(['p', '-']).filter_map(|part| part.parse::<u64>().ok());
        with(id.into()).or_else(|_| with(numbers.fold(0, |sum, part| sum * IDS_PER_CLIENT + part).into()))
    }

    /// The value to send for a producer's JSON. `None` if it does not fit.
    pub(crate) fn encode(&self, json: &[u8]) -> Option<Bytes> {
        let (json, mut bytes): (Value, _) = (serde_json::from_slice(json).ok()?, Vec::new());
        self.id.into_iter().for_each(|id| {
            Header { schema: SchemaId::Id(id), message: self.codec.message_indexes() }.write(&mut bytes)
        });
        bytes.extend(self.codec.encode(&json).ok().or_else(|| self.encode_generated(json["id"].as_str()?).ok())?);
        Some(bytes.into())
    }
}
