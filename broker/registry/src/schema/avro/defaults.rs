//! Whether the default values of fields fit their types.

use tribunal_contract::SortedMap;

use super::{Primitive, Schema, Shape, Type};
use crate::json::Json;

/// The largest number of comparisons of a value with a type. Unions of records inside each other multiply them.
const MAX_STEPS: usize = 2_000_000;

impl Schema {
    /// Checks the defaults of the schema's own records, as Java does for new schemas.
    pub(super) fn check_defaults(&self) -> Result<(), String> {
        let mut steps = 0;
        for named in &self.named[self.foreign..] {
            let Shape::Record { fields, .. } = &named.shape else { continue };
            for field in fields {
                // The parser has checked floating-point numbers in quotes.
                let is_float = matches!(field.kind, Type::Primitive(Primitive::Float | Primitive::Double, _));
                if let Some(default) = &field.default
                    && !(is_float && default.as_str().is_some())
                    && !self.accepts(&field.kind, default, &mut steps)
                {
                    if steps > MAX_STEPS {
                        return Err(format!("The default for field {} is too complex to be checked", field.name));
                    }
                    let kind = self.spelled_out(&field.kind)?;
                    return Err(format!("Invalid default for field {}: {default} not a {kind}", field.name));
                }
            }
        }
        Ok(())
    }

    fn accepts(&self, kind: &Type, value: &Json, steps: &mut usize) -> bool {
        *steps += 1;
        if *steps > MAX_STEPS {
            return false;
        }
        match (kind, value) {
            (Type::Primitive(Primitive::Null, _), Json::Null)
            | (Type::Primitive(Primitive::Boolean, _), Json::Bool(_))
            | (Type::Primitive(Primitive::String | Primitive::Bytes, _), Json::String(_))
            | (Type::Primitive(Primitive::Float | Primitive::Double, _), Json::Number(_)) => true,
            (Type::Primitive(Primitive::Int, _), Json::Number(number)) => {
                number.as_i64().is_some_and(|number| i32::try_from(number).is_ok())
            }
            (Type::Primitive(Primitive::Long, _), Json::Number(number)) => number.as_i64().is_some(),
            (Type::Array(element, _), Json::Array(values)) => {
                values.iter().all(|value| self.accepts(element, value, steps))
            }
            (Type::Map(element, _), Json::Object(values)) => {
                values.iter().all(|(_, value)| self.accepts(element, value, steps))
            }
            (Type::Union(branches), value) => branches.iter().any(|branch| self.accepts(branch, value, steps)),
            (Type::Named(index), value) => match (&self.named[*index].shape, value) {
                // Java does not look the symbol up either.
                (Shape::Enum { .. } | Shape::Fixed(_), Json::String(_)) => true,
                (Shape::Record { fields, .. }, Json::Object(members)) => {
                    *steps += (fields.len() + members.len()) / 8;
                    let members: SortedMap<_, _> = members.iter().map(|(name, value)| (name, value)).collect();
                    fields.iter().all(|field| match members.get(&field.name) {
                        Some(value) => self.accepts(&field.kind, value, steps),
                        // That default is checked on its own. Following it would not end in a recursive record.
                        None => field.default.is_some(),
                    })
                }
                _ => false,
            },
            _ => false,
        }
    }
}
