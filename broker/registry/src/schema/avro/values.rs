//! Avro's binary encoding. `apache-avro` has it too, but would add a dozen crates to every build of the command line.

use std::io::{self, Read};

use protox::prost_reflect::prost::encoding::encode_varint;
use serde_json::{Map, Value};

use super::{Primitive, Schema, Shape, Type};

/// A schema can be recursive, and a few bytes can claim any number of empty items. So values have limits.
const MAX_DEPTH: u32 = 100;
const MAX_PARTS: u32 = 1_000_000;

struct Decoder<'a> {
    schema: &'a Schema,
    from: &'a mut dyn Read,
    parts: u32,
}

impl Decoder<'_> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        self.from.read_exact(&mut bytes).ok().map(|()| bytes)
    }

    fn long(&mut self) -> Option<i64> {
        let mut zigzag = 0;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
        }
        None
    }

    /// Without a length, that comes first.
    fn bytes(&mut self, length: Option<u64>) -> Option<Vec<u8>> {
        let (length, mut bytes) = (length.or_else(|| self.long()?.try_into().ok())?, Vec::new());
        ((&mut self.from).take(length).read_to_end(&mut bytes).ok()? as u64 == length).then_some(bytes)
    }

    fn text(&mut self) -> Option<String> {
        String::from_utf8(self.bytes(None)?).ok()
    }

    fn blocks(&mut self, item: &mut dyn FnMut(&mut Self) -> Option<()>) -> Option<()> {
        loop {
            match self.long()? {
                0 => return Some(()),
                count => {
                    // The size of the block follows a negative count.
                    if count < 0 {
                        self.long()?;
                    }
                    (0..count.unsigned_abs()).try_for_each(|_| item(self))?;
                }
            }
        }
    }

    fn value(&mut self, kind: &Type, depth: u32) -> Option<Value> {
        self.parts = self.parts.checked_sub(1)?;
        let (depth, schema) = (depth.checked_sub(1)?, self.schema);
        // As in Avro's own JSON, each byte is one character.
        let as_text = |bytes: Vec<u8>| Value::String(bytes.into_iter().map(char::from).collect());
        Some(match kind {
            Type::Primitive(Primitive::Null, _) => Value::Null,
            Type::Primitive(Primitive::Boolean, _) => (self.array()? != [0]).into(),
            Type::Primitive(Primitive::Int | Primitive::Long, _) => self.long()?.into(),
            Type::Primitive(Primitive::Float, _) => f32::from_le_bytes(self.array()?).into(),
            Type::Primitive(Primitive::Double, _) => f64::from_le_bytes(self.array()?).into(),
            Type::Primitive(Primitive::Bytes, _) => as_text(self.bytes(None)?),
            Type::Primitive(Primitive::String, _) => self.text()?.into(),
            Type::Array(item, _) => {
                let mut all = Vec::new();
                self.blocks(&mut |this| this.value(item, depth).map(|one| all.push(one)))?;
                all.into()
            }
            Type::Map(item, _) => {
                let mut all = Map::new();
                self.blocks(&mut |this| {
                    this.text().zip(this.value(item, depth)).map(|(key, one)| _ = all.insert(key, one))
                })?;
                all.into()
            }
            Type::Union(branches) => {
                let branch = branches.get(usize::try_from(self.long()?).ok()?)?;
                self.value(branch, depth)?
            }
            Type::Named(index) => match &schema.named[*index].shape {
                Shape::Record { fields, .. } => fields
                    .iter()
                    .map(|field| Some((field.name.clone(), self.value(&field.kind, depth)?)))
                    .collect::<Option<Map<_, _>>>()?
                    .into(),
                Shape::Enum { symbols, .. } => symbols.get(usize::try_from(self.long()?).ok()?)?.as_str().into(),
                Shape::Fixed(size) => as_text(self.bytes(Some(*size))?),
            },
        })
    }
}

fn put_long(number: i64, to: &mut Vec<u8>) {
    encode_varint((number << 1 ^ number >> 63) as u64, to);
}

fn put_bytes(bytes: &[u8], to: &mut Vec<u8>) {
    put_long(bytes.len() as i64, to);
    to.extend(bytes);
}

impl Schema {
    fn read(&self, from: &mut dyn Read) -> Option<Value> {
        Decoder { schema: self, from, parts: MAX_PARTS }.value(&self.root, MAX_DEPTH)
    }

    pub(crate) fn decode(&self, mut bytes: &[u8]) -> Option<Value> {
        self.read(&mut bytes).filter(|_| bytes.is_empty())
    }

    pub(crate) fn blank(&self) -> Option<Value> {
        self.read(&mut io::repeat(0).take(MAX_PARTS.into()))
    }

    pub(crate) fn encode(&self, value: &Value) -> Result<Vec<u8>, String> {
        let mut bytes = Vec::new();
        self.put(&self.root, value, MAX_DEPTH, &mut bytes).map(|()| bytes)
    }

    fn put(&self, kind: &Type, value: &Value, depth: u32, to: &mut Vec<u8>) -> Result<(), String> {
        let depth = depth.checked_sub(1).ok_or("the value is nested too deeply")?;
        let unfit = || format!("{:.60} does not fit its type", value.to_string());
        let bytes = || value.as_str()?.chars().map(|one| u8::try_from(one).ok()).collect::<Option<Vec<u8>>>();
        match (kind, value) {
            (Type::Primitive(Primitive::Null, _), Value::Null) => {}
            (Type::Primitive(Primitive::Boolean, _), Value::Bool(own)) => to.push(u8::from(*own)),
            (Type::Primitive(Primitive::Int, _), _) => {
                put_long(value.as_i64().filter(|own| i32::try_from(*own).is_ok()).ok_or_else(unfit)?, to)
            }
            (Type::Primitive(Primitive::Long, _), _) => put_long(value.as_i64().ok_or_else(unfit)?, to),
            (Type::Primitive(Primitive::Float, _), _) => {
                to.extend((value.as_f64().ok_or_else(unfit)? as f32).to_le_bytes())
            }
            (Type::Primitive(Primitive::Double, _), _) => to.extend(value.as_f64().ok_or_else(unfit)?.to_le_bytes()),
            (Type::Primitive(Primitive::Bytes, _), _) => put_bytes(&bytes().ok_or_else(unfit)?, to),
            (Type::Primitive(Primitive::String, _), Value::String(own)) => put_bytes(own.as_bytes(), to),
            (Type::Array(item, _), Value::Array(all)) => {
                put_long(all.len() as i64, to);
                all.iter().try_for_each(|one| self.put(item, one, depth, to))?;
                to.extend((!all.is_empty()).then_some(0));
            }
            (Type::Map(item, _), Value::Object(all)) => {
                put_long(all.len() as i64, to);
                for (key, one) in all {
                    put_bytes(key.as_bytes(), to);
                    self.put(item, one, depth, to)?;
                }
                to.extend((!all.is_empty()).then_some(0));
            }
            (Type::Union(branches), _) => {
                let start = to.len();
                let fits = |(index, branch): (i64, &Type)| {
                    to.truncate(start);
                    put_long(index, to);
                    self.put(branch, value, depth, to).is_ok()
                };
                (0..).zip(branches).any(fits).then_some(()).ok_or_else(unfit)?;
            }
            (Type::Named(index), _) => match (&self.named[*index].shape, value) {
                (Shape::Record { fields, .. }, Value::Object(given)) => {
                    if let Some(name) = given.keys().find(|name| fields.iter().all(|field| field.name != **name)) {
                        return Err(format!("the schema has no field `{name}`"));
                    }
                    for field in fields {
                        let default = field.default.as_ref().map(crate::json::Json::to_value);
                        let own = given
                            .get(&field.name)
                            .or(default.as_ref())
                            .ok_or_else(|| format!("`{}` is missing, and has no default", field.name))?;
                        self.put(&field.kind, own, depth, to).map_err(|why| format!("in `{}`, {why}", field.name))?;
                    }
                }
                (Shape::Enum { symbols, .. }, _) => {
                    put_long(symbols.iter().position(|one| value == one).ok_or_else(unfit)? as i64, to)
                }
                (Shape::Fixed(size), _) => {
                    to.extend(bytes().filter(|own| own.len() as u64 == *size).ok_or_else(unfit)?)
                }
                _ => return Err(unfit()),
            },
            _ => return Err(unfit()),
        }
        Ok(())
    }
}
