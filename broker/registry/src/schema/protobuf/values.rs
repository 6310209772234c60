//! Protobuf messages as plain JSON, with the names of the `.proto` file.
//!
//! The reflection library has Protobuf's own JSON, but keeps maps in a hash table. The bytes of an input would then differ between runs.

use protox::prost_reflect::prost::Message;
use protox::prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use protox::prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage, Value as Field,
};
use serde_json::{Value, json};

use super::Schema;

impl Schema {
    /// The first chosen message of the schema's own file.
    pub(crate) fn message(&self, is_chosen: &dyn Fn(&str, &[i32]) -> bool) -> Result<MessageDescriptor, String> {
        let mut pool = DescriptorPool::new();
        pool.add_file_descriptor_protos(self.compiled.clone()).map_err(|error| error.to_string())?;
        let own = pool.all_messages().filter(|one| one.parent_file().name() == super::OWN);
        let chosen = own.filter(|one| [one.name(), one.full_name()].iter().any(|name| is_chosen(name, &indexes(one))));
        chosen.min_by_key(indexes).ok_or_else(|| "the file has no such message".to_owned())
    }
}

pub(crate) fn indexes(message: &MessageDescriptor) -> Vec<i32> {
    message.path().iter().skip(1).step_by(2).copied().collect()
}

pub(crate) fn decode(message: &MessageDescriptor, bytes: &[u8]) -> Option<Value> {
    Some(json_of_message(&DynamicMessage::decode(message.clone(), bytes).ok()?))
}

fn json_of_message(message: &DynamicMessage) -> Value {
    let descriptor = message.descriptor();
    let present = descriptor.fields().filter(|field| !field.supports_presence() || message.has_field(field));
    present.map(|field| (field.name().to_owned(), json_of(&message.get_field(&field), &field.kind()))).collect()
}

fn json_of(value: &Field, kind: &Kind) -> Value {
    match value {
        Field::Bool(own) => (*own).into(),
        Field::I32(own) => (*own).into(),
        Field::I64(own) => (*own).into(),
        Field::U32(own) => (*own).into(),
        Field::U64(own) => (*own).into(),
        Field::F32(own) => (*own).into(),
        Field::F64(own) => (*own).into(),
        Field::String(own) => own.as_str().into(),
        Field::Bytes(own) => String::from_iter(own.iter().copied().map(char::from)).into(),
        Field::EnumNumber(own) => {
            kind.as_enum().and_then(|all| all.get_value(*own)).map_or((*own).into(), |one| one.name().into())
        }
        Field::Message(own) => json_of_message(own),
        Field::List(all) => all.iter().map(|one| json_of(one, kind)).collect(),
        Field::Map(all) => {
            let of_values = kind.as_message().map_or(Kind::String, |entry| entry.map_entry_value_field().kind());
            let name = |key: Value| key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            let mut object: Value = all
                .iter()
                .map(|(key, one)| (name(json_of(&key.clone().into(), kind)), json_of(one, &of_values)))
                .collect();
            object.sort_all_objects();
            object
        }
    }
}

pub(crate) fn encode(message: &MessageDescriptor, value: &Value) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    for (name, value) in value.as_object().ok_or_else(|| unfit(value))? {
        let field = message.get_field_by_name(name).or_else(|| message.get_field_by_json_name(name));
        let field = field.ok_or_else(|| format!("the schema has no field `{name}`"))?;
        let items = match value {
            Value::Null => Vec::new(),
            Value::Array(all) if field.is_list() => all.clone(),
            Value::Object(all) if field.is_map() => {
                all.iter().map(|(key, one)| json!({ "key": key, "value": one })).collect()
            }
            _ => vec![value.clone()],
        };
        items.iter().try_for_each(|item| put(&field, item, &mut bytes)).map_err(|why| format!("in `{name}`, {why}"))?;
    }
    Ok(bytes)
}

/// Appends one item of a field. Messages that follow each other are read as one.
fn put(field: &FieldDescriptor, value: &Value, to: &mut Vec<u8>) -> Result<(), String> {
    if let Kind::Message(inner) = field.kind() {
        let bytes = encode(&inner, value)?;
        encode_key(field.number(), WireType::LengthDelimited, to);
        encode_varint(bytes.len() as u64, to);
        to.extend(bytes);
    } else {
        let (own, mut part) = (
            scalar(&field.kind(), value).ok_or_else(|| unfit(value))?,
            DynamicMessage::new(field.parent_message().clone()),
        );
        part.set_field(field, if field.is_list() { Field::List(vec![own]) } else { own });
        to.extend(part.encode_to_vec());
    }
    Ok(())
}

fn scalar(kind: &Kind, value: &Value) -> Option<Field> {
    // Protobuf's own JSON quotes long numbers, and the keys of maps are always text.
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Some(match kind {
        Kind::Bool => Field::Bool(text.parse().ok()?),
        Kind::Int32 | Kind::Sfixed32 | Kind::Sint32 => Field::I32(text.parse().ok()?),
        Kind::Int64 | Kind::Sfixed64 | Kind::Sint64 => Field::I64(text.parse().ok()?),
        Kind::Fixed32 | Kind::Uint32 => Field::U32(text.parse().ok()?),
        Kind::Fixed64 | Kind::Uint64 => Field::U64(text.parse().ok()?),
        Kind::Float => Field::F32(text.parse().ok()?),
        Kind::Double => Field::F64(text.parse().ok()?),
        Kind::String => Field::String(value.as_str()?.to_owned()),
        Kind::Bytes => Field::Bytes(value.as_str()?.chars().map(|one| u8::try_from(one).ok()).collect::<Option<_>>()?),
        Kind::Enum(all) => {
            Field::EnumNumber(all.get_value_by_name(&text).map(|one| one.number()).or(text.parse().ok())?)
        }
        Kind::Message(_) => return None,
    })
}

fn unfit(value: &Value) -> String {
    format!("{:.60} does not fit its type", value.to_string())
}
