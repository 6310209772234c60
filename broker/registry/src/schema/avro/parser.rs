//! Turns JSON into Avro types, by the rules of Java's parser (Avro 1.12).

use std::collections::BTreeMap;
use tribunal_contract::SortedSet;

use super::{Field, Name, Named, Primitive, Props, Shape, Type, check_name, name_of, primitive, text};
use crate::json::Json;

#[derive(Default)]
pub(super) struct Parser {
    /// A place is empty until its type is parsed.
    pub(super) named: Vec<Option<Named>>,
    by_name: BTreeMap<String, usize>,
    /// Names that are used and not yet defined, as written, by their places.
    undefined: BTreeMap<usize, String>,
    /// Whether a name was used before its definition.
    pub(super) looked_ahead: bool,
}

/// Members of a schema that are no custom properties.
const RESERVED: [&str; 10] =
    ["doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "type", "aliases"];
const RESERVED_OF_FIELDS: [&str; 6] = ["default", "doc", "name", "order", "type", "aliases"];

impl Parser {
    /// Parses a whole text, which must define the names that it uses.
    pub(super) fn document(&mut self, json: &Json) -> Result<Type, String> {
        let root = self.parse(json, None)?;
        self.undefined.values().next().map_or(Ok(root), |name| Err(format!("Undefined schema: {name}")))
    }

    fn reserve(&mut self, name: String) -> usize {
        self.by_name.insert(name, self.named.len());
        self.named.push(None);
        self.named.len() - 1
    }

    fn parse(&mut self, json: &Json, space: Option<&str>) -> Result<Type, String> {
        match json {
            Json::String(name) => Ok(self.by_name(name, space)),
            Json::Array(branches) => self.union(branches, space),
            Json::Object(_) => self.object(json, space),
            other => Err(format!("Schema not yet supported: {other}")),
        }
    }

    fn by_name(&mut self, name: &str, space: Option<&str>) -> Type {
        if let Some(primitive) = primitive(name) {
            return Type::Primitive(primitive, Props::new());
        }
        let full = Name::new(name, space).full();
        if let Some(index) = self.by_name.get(&full).or_else(|| self.by_name.get(name)) {
            return Type::Named(*index);
        }
        let index = self.reserve(full);
        self.undefined.insert(index, name.to_owned());
        self.looked_ahead = true;
        Type::Named(index)
    }

    fn union(&mut self, branches: &[Json], space: Option<&str>) -> Result<Type, String> {
        let mut seen = SortedSet::new();
        let mut types = Vec::new();
        for branch in branches {
            let branch = self.parse(branch, space)?;
            let name = match &branch {
                Type::Union(_) => return Err("Nested union".into()),
                Type::Primitive(primitive, _) => name_of(*primitive).to_owned(),
                Type::Array(..) => "array".to_owned(),
                Type::Map(..) => "map".to_owned(),
                // Numbers are no names.
                Type::Named(index) => index.to_string(),
            };
            if !seen.insert(name) {
                return Err(format!("Duplicate in union: {}", branches[types.len()]));
            }
            types.push(branch);
        }
        Ok(Type::Union(types))
    }

    fn object(&mut self, json: &Json, space: Option<&str>) -> Result<Type, String> {
        let kind = json.get("type").and_then(Json::as_str).ok_or_else(|| format!("No type: {json}"))?;
        let part = |name: &str| json.get(name).ok_or_else(|| format!("Map or array has no {name} type: {json}"));
        let has_default = matches!(kind, "enum");
        let props = props(json, |name| RESERVED.contains(&name) || (has_default && name == "default"));
        match kind {
            "array" => Ok(Type::Array(Box::new(self.parse(part("items")?, space)?), props)),
            "map" => Ok(Type::Map(Box::new(self.parse(part("values")?, space)?), props)),
            "record" | "error" | "enum" | "fixed" => self.named(json, kind, space, props),
            _ => match primitive(kind) {
                Some(primitive) => Ok(Type::Primitive(primitive, props)),
                None => Ok(self.by_name(kind, space)),
            },
        }
    }

    fn named(&mut self, json: &Json, kind: &str, space: Option<&str>, props: Props) -> Result<Type, String> {
        let name = json.get("name").and_then(Json::as_str).ok_or_else(|| format!("No name in schema: {json}"))?;
        let space = json.get("namespace").and_then(Json::as_str).or(space);
        let name = Name::new(name, space);
        name.check()?;
        if primitive(&name.name).is_some() && name.space.is_none() {
            return Err(format!("Schemas may not be named after primitives: {}", name.name));
        }
        let redefined = |name: &Name| format!("Can't redefine: {}", name.full());
        let index = match self.by_name.get(&name.full()).copied() {
            None => self.reserve(name.full()),
            Some(index) if self.undefined.remove(&index).is_some() || self.named[index].is_some() => index,
            Some(_) => return Err(redefined(&name)),
        };
        let space = name.space.clone();
        let shape = match kind {
            "enum" => enumeration(json)?,
            "fixed" => match json.get("size") {
                Some(Json::Number(size)) if size.as_u64().is_some() => Shape::Fixed(size.as_u64().unwrap_or_default()),
                _ => return Err(format!("Invalid or no size: {json}")),
            },
            _ => Shape::Record { is_error: kind == "error", fields: self.fields(json, space.as_deref())? },
        };
        let aliases = strings(json, "aliases")?.iter().map(|alias| Name::new(alias, space.as_deref())).collect();
        let doc = json.get("doc").and_then(Json::as_str).map(str::to_owned);
        match &self.named[index] {
            None => self.named[index] = Some(Named { name, aliases, doc, props, shape }),
            Some(first) if first.props == props && is_same(&first.shape, &shape) => {}
            Some(_) => return Err(redefined(&name)),
        }
        Ok(Type::Named(index))
    }

    fn fields(&mut self, json: &Json, space: Option<&str>) -> Result<Vec<Field>, String> {
        let fields = json.get("fields").and_then(Json::as_array);
        let mut names = SortedSet::new();
        let mut parsed = Vec::new();
        for field in fields.ok_or_else(|| format!("Record has no fields: {json}"))? {
            let name = field.get("name").and_then(Json::as_str).ok_or_else(|| format!("No field name: {field}"))?;
            check_name(name)?;
            if !names.insert(name) {
                return Err(format!("Duplicate field {name} in record {}", json.get("name").unwrap_or(&Json::Null)));
            }
            let kind = field.get("type").ok_or_else(|| format!("No field type: {field}"))?;
            let order = field.get("order").and_then(Json::as_str).map(str::to_lowercase);
            if order.as_ref().is_some_and(|order| !["ascending", "descending", "ignore"].contains(&order.as_str())) {
                return Err(format!("Invalid order of the field {name}"));
            }
            let kind = self.parse(kind, space)?;
            let default = match (&kind, field.get("default")) {
                (Type::Primitive(Primitive::Float | Primitive::Double, _), Some(Json::String(quoted))) => Some(
                    text::float(quoted)
                        .ok_or_else(|| format!("Invalid default for field {name}: {quoted:?} not a number"))?,
                ),
                (_, default) => default.cloned(),
            };
            parsed.push(Field {
                name: name.to_owned(),
                kind,
                doc: field.get("doc").and_then(Json::as_str).map(str::to_owned),
                default,
                order: order.filter(|order| order != "ascending"),
                aliases: strings(field, "aliases")?,
                props: props(field, |name| RESERVED_OF_FIELDS.contains(&name)),
            });
        }
        Ok(parsed)
    }
}

/// Whether a second definition only repeats the first. Docs and aliases do not count.
fn is_same(first: &Shape, second: &Shape) -> bool {
    let (Shape::Record { fields: first, .. }, Shape::Record { fields: second, .. }) = (first, second) else {
        return first == second;
    };
    let bare = |field: &Field| Field { doc: None, aliases: Vec::new(), ..field.clone() };
    first.iter().map(bare).eq(second.iter().map(bare))
}

fn enumeration(json: &Json) -> Result<Shape, String> {
    if json.get("symbols").and_then(Json::as_array).is_none() {
        return Err(format!("Enum has no symbols: {json}"));
    }
    let symbols = strings(json, "symbols")?;
    let mut seen = SortedSet::new();
    for symbol in &symbols {
        check_name(symbol)?;
        if !seen.insert(symbol) {
            return Err(format!("Duplicate enum symbol: {symbol}"));
        }
    }
    let default = json.get("default").and_then(Json::as_str).map(str::to_owned);
    match &default {
        Some(default) if !symbols.contains(default) => {
            Err(format!("The Enum Default: {default} is not in the enum symbol set: {symbols:?}"))
        }
        _ => Ok(Shape::Enum { symbols, default }),
    }
}

fn strings(json: &Json, member: &str) -> Result<Vec<String>, String> {
    let Some(list) = json.get(member) else { return Ok(Vec::new()) };
    let strings = list.as_array().map(|list| list.iter().map(|one| one.as_str().map(str::to_owned)).collect());
    strings.flatten().ok_or_else(|| format!("{member} is no array of strings: {json}"))
}

fn props(json: &Json, reserved: impl Fn(&str) -> bool) -> Props {
    json.as_object().unwrap_or_default().iter().filter(|(name, _)| !reserved(name)).cloned().collect()
}
