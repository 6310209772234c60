//! The files of `[[schema]]`, and the input that producers encode by them.

use std::fmt;
use std::hash::{Hash, Hasher};

use bytes::Bytes;
use serde_json::Value;
use tribunal_contract::SortedMap;
use tribunal_language::files::{self, FileError};
use tribunal_language::{Plan, Producer, Serializer, Server, TopicSchema};
use tribunal_registry::schema::{Kind, Schema};
use tribunal_registry::values::Codec;
use tribunal_registry::wire::{Header, SchemaId};

use crate::plans::producers;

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
    pub fn of_plan(plan: &Plan) -> Result<Vec<LoadedSchema>, SchemaError> {
        let mut schemas = Vec::new();
        for written in &plan.live.schemas {
            let schema = LoadedSchema::load(written, plan).map_err(|problem| SchemaError {
                file: written.file.clone(),
                topic: written.topic.clone(),
                problem,
            })?;
            schemas.push(schema);
        }
        let has_registry = plan.live.servers().iter().any(|app| app.server == Some(Server::Registry));
        if has_registry {
            assign_ids(&mut schemas);
        }
        Ok(schemas)
    }

    /// Reads one schema, which has no id yet, and checks the input of the plan's producers against it.
    fn load(written: &TopicSchema, plan: &Plan) -> Result<LoadedSchema, Problem> {
        let source = files::load(written.file.as_ref()).map_err(Problem::Unreadable)?;
        let kind = if written.file.ends_with(".proto") { Kind::Protobuf } else { Kind::Avro };
        let schema = Schema::parse(kind, source.text(), &[]).map_err(Problem::Invalid)?;
        let is_wanted_message = |name: &str, _: &[i32]| written.message.as_ref().is_none_or(|message| message == name);
        let codec = Codec::new(&schema, &is_wanted_message).map_err(Problem::Invalid)?;
        let loaded =
            LoadedSchema { topic: written.topic.clone(), kind, text: schema.canonical(false), id: None, codec };
        for producer in producers(plan).filter(|producer| producer.topic == loaded.topic) {
            loaded.check_input(producer)?;
        }
        Ok(loaded)
    }

    /// Checks that every record of a producer can be encoded by this schema: those of its file, or else a generated one.
    fn check_input(&self, producer: &Producer) -> Result<(), Problem> {
        if producer.serializer != Serializer::Json || producer.client.is_some() || producer.outbox.is_some() {
            return Err(Problem::UnsuitableProducer);
        }
        let Some(file) = &producer.file else { return self.encode_generated("p0-0").map(drop) };
        for (number, record) in (1..).zip(producer.records.iter()) {
            let Some(value) = &record.value else { continue };
            let misfit = |why| Problem::Record { file: file.clone(), number, why };
            let json = serde_json::from_str(value).map_err(|error| misfit(error.to_string()))?;
            self.codec.encode(&json).map_err(misfit)?;
        }
        Ok(())
    }

    /// Encodes a record that has nothing but an id such as `p0-7`. If the schema takes no text there, the id becomes a number.
    fn encode_generated(&self, id: &str) -> Result<Vec<u8>, Problem> {
        let mut record = self.codec.blank().filter(Value::is_object).ok_or(Problem::NoBlankRecord)?;
        record["id"] = id.into();
        if let Ok(encoded) = self.codec.encode(&record) {
            return Ok(encoded);
        }
        let client_and_record = id.split(['p', '-']).filter_map(|part| part.parse::<u64>().ok());
        record["id"] = client_and_record.fold(0, |sum, part| sum * IDS_PER_CLIENT + part).into();
        self.codec.encode(&record).map_err(Problem::GeneratedRecord)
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

/// Gives schemas the ids that an empty registry would: from 1 in their order, and the same id for the same text.
fn assign_ids(schemas: &mut [LoadedSchema]) {
    let mut ids = SortedMap::new();
    for schema in schemas {
        let next = ids.len() as i32 + 1;
        schema.id = Some(*ids.entry(schema.text.clone()).or_insert(next));
    }
}

/// A `[[schema]]` that a run cannot use.
#[derive(Debug)]
pub struct SchemaError {
    file: String,
    topic: String,
    problem: Problem,
}

/// What is wrong with a schema. The texts are those of the parsers and the codec.
#[derive(Debug)]
enum Problem {
    /// A generated record does not fit.
    GeneratedRecord(String),
    /// The file is no schema, or lacks the message.
    Invalid(String),
    /// No record can be generated.
    NoBlankRecord,
    /// The record with this number, from 1, of a producer's file does not fit.
    Record {
        file: String,
        number: usize,
        why: String,
    },
    Unreadable(FileError),
    /// The topic's producer does not send JSON through the built-in client.
    UnsuitableProducer,
}

impl fmt::Display for SchemaError {
    /// Names the schema's file and its topic, then what is wrong and what to do.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const GIVE_A_FILE: &str = "a generated record has only an `id`, so give the producer a `file`";
        write!(f, "{}, the schema of {}: ", self.file, self.topic)?;
        match &self.problem {
            Problem::GeneratedRecord(why) => write!(f, "{why}; {GIVE_A_FILE}"),
            Problem::Invalid(why) => f.write_str(why),
            Problem::NoBlankRecord => write!(f, "it has no record with empty fields; {GIVE_A_FILE}"),
            Problem::Record { file, number, why } => write!(f, "record {number} of {file}: {why}"),
            Problem::Unreadable(error) => write!(f, "{}; give a path from the working folder", error.why),
            Problem::UnsuitableProducer => {
                f.write_str("its producer needs serializer = \"json\", and neither `client` nor `outbox`")
            }
        }
    }
}

impl std::error::Error for SchemaError {}
