//! Avro schemas: parsing and canonical text.
//!
//! This is written by hand and not taken from `apache-avro` for two reasons. Clients compare the text that a registry
//! returns, and it must be that of Java's `Schema.toString`, with docs, defaults and custom properties in their order;
//! the crate has no such text. And compatibility needs the place of every difference, which the crate does not report.

mod compatibility;
mod defaults;
mod depth;
mod parser;
mod text;
mod values;

use self::parser::Parser;
pub(super) use self::text::check_limits;
use super::Named as Reference;
use crate::json::Json;
use tribunal_contract::{SortedSet, StableSort};

/// A parsed schema, with the types that it refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schema {
    root: Type,
    /// Records, enums and fixed types, those of references first.
    named: Vec<Named>,
    /// The number of types that references define.
    foreign: usize,
}

type Props = Vec<(String, Json)>;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Type {
    Primitive(Primitive, Props),
    Array(Box<Type>, Props),
    Map(Box<Type>, Props),
    Union(Vec<Type>),
    /// An index into [`Schema::named`].
    Named(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Primitive {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
}

const PRIMITIVES: [(&str, Primitive); 8] = [
    ("null", Primitive::Null),
    ("boolean", Primitive::Boolean),
    ("int", Primitive::Int),
    ("long", Primitive::Long),
    ("float", Primitive::Float),
    ("double", Primitive::Double),
    ("bytes", Primitive::Bytes),
    ("string", Primitive::String),
];

fn primitive(name: &str) -> Option<Primitive> {
    PRIMITIVES.iter().find(|(known, _)| *known == name).map(|(_, primitive)| *primitive)
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Named {
    name: Name,
    /// Full names.
    aliases: Vec<Name>,
    doc: Option<String>,
    props: Props,
    shape: Shape,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Shape {
    Record { is_error: bool, fields: Vec<Field> },
    Enum { symbols: Vec<String>, default: Option<String> },
    Fixed(u64),
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Field {
    name: String,
    kind: Type,
    doc: Option<String>,
    default: Option<Json>,
    /// `None` for ascending.
    order: Option<String>,
    aliases: Vec<String>,
    props: Props,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Name {
    space: Option<String>,
    name: String,
}

impl Name {
    /// A name in a namespace, unless it names its own.
    fn new(name: &str, space: Option<&str>) -> Name {
        let (space, name) = match name.rsplit_once('.') {
            Some((space, name)) => (Some(space), name),
            None => (space, name),
        };
        Name { space: space.filter(|space| !space.is_empty()).map(str::to_owned), name: name.to_owned() }
    }

    fn full(&self) -> String {
        match &self.space {
            Some(space) => format!("{space}.{}", self.name),
            None => self.name.clone(),
        }
    }

    /// The name as it is written inside a namespace.
    fn within(&self, space: Option<&str>) -> String {
        if self.space.is_none() || self.space.as_deref() == space { self.name.clone() } else { self.full() }
    }

    fn check(&self) -> Result<(), String> {
        self.space.iter().flat_map(|space| space.split('.')).chain([self.name.as_str()]).try_for_each(check_name)
    }
}

fn check_name(name: &str) -> Result<(), String> {
    let mut chars = name.chars();
    match chars.next() {
        None => Err("Empty name".into()),
        Some(first) if !first.is_alphabetic() && first != '_' => Err(format!("Illegal initial character: {name}")),
        _ if chars.any(|c| !c.is_alphanumeric() && c != '_') => Err(format!("Illegal character in: {name}")),
        _ => Ok(()),
    }
}

impl Schema {
    /// Parses a schema. The references are its dependencies, each after its own.
    ///
    /// # Errors
    /// If the text is no schema. The sentence says why.
    pub fn parse(text: &str, references: &[Reference]) -> Result<Schema, String> {
        let mut parser = Parser::default();
        for reference in references {
            let json = text::parse(&reference.text).map_err(|error| format!("{}: {error}", reference.name))?;
            parser.document(&json)?;
        }
        let foreign = parser.named.len();
        let json = text::parse(text).map_err(|error| error.to_string())?;
        let root = parser.document(&json)?;
        let schema = Schema { root, named: parser.named.into_iter().flatten().collect(), foreign };
        if parser.looked_ahead {
            schema.check_canonical_depth()?;
        }
        schema.check_defaults()?;
        Ok(schema)
    }

    /// The text that Java's `Schema.toString` writes. Types of references appear by name. With `normal`, what has no
    /// order is sorted.
    pub fn canonical(&self, normal: bool) -> String {
        let mut known: SortedSet<usize> = (0..self.foreign).collect();
        self.write(&self.root, None, &mut known, normal).to_string()
    }

    /// The text with the types of references built in.
    ///
    /// # Errors
    /// If that text would be nested too deeply.
    pub fn resolved(&self) -> Result<String, String> {
        self.spelled_out(&self.root).map(|json| json.to_string())
    }

    fn write(&self, kind: &Type, space: Option<&str>, known: &mut SortedSet<usize>, normal: bool) -> Json {
        let text = |text: &str| Json::String(text.to_owned());
        match kind {
            Type::Primitive(primitive, props) if props.is_empty() => text(name_of(*primitive)),
            Type::Primitive(primitive, props) => {
                let mut members = vec![("type".to_owned(), text(name_of(*primitive)))];
                members.extend(ordered(props, normal));
                Json::Object(members)
            }
            Type::Array(element, props) | Type::Map(element, props) => {
                let (name, member) =
                    if matches!(kind, Type::Array(..)) { ("array", "items") } else { ("map", "values") };
                let element = self.write(element, space, known, normal);
                let mut members = vec![("type".to_owned(), text(name)), (member.to_owned(), element)];
                members.extend(ordered(props, normal));
                Json::Object(members)
            }
            Type::Union(branches) => {
                Json::Array(branches.iter().map(|branch| self.write(branch, space, known, normal)).collect())
            }
            Type::Named(index) => {
                let named = &self.named[*index];
                if !known.insert(*index) {
                    return text(&named.name.within(space));
                }
                self.write_named(named, space, known, normal)
            }
        }
    }

    fn write_named(&self, named: &Named, space: Option<&str>, known: &mut SortedSet<usize>, normal: bool) -> Json {
        let text = |text: &str| Json::String(text.to_owned());
        let mut members = Vec::new();
        let mut add = |name: &str, value: Json| members.push((name.to_owned(), value));
        add(
            "type",
            text(match &named.shape {
                Shape::Record { is_error: false, .. } => "record",
                Shape::Record { is_error: true, .. } => "error",
                Shape::Enum { .. } => "enum",
                Shape::Fixed(_) => "fixed",
            }),
        );
        add("name", text(&named.name.name));
        let own = named.name.space.as_deref();
        if own != space {
            add("namespace", text(own.unwrap_or_default()));
        }
        if let Some(doc) = named.doc.as_ref().filter(|doc| !normal || !doc.is_empty()) {
            add("doc", text(doc));
        }
        match &named.shape {
            Shape::Record { fields, .. } => {
                let fields = fields.iter().map(|field| self.write_field(field, own, known, normal)).collect();
                add("fields", Json::Array(fields));
            }
            Shape::Enum { symbols, default } => {
                add("symbols", Json::Array(symbols.iter().map(|symbol| text(symbol)).collect()));
                if let Some(default) = default {
                    add("default", text(default));
                }
            }
            Shape::Fixed(size) => add("size", Json::Number((*size).into())),
        }
        members.extend(ordered(&named.props, normal));
        if !named.aliases.is_empty() {
            let mut aliases = named.aliases.clone();
            if normal {
                aliases.stable_sort();
            }
            let aliases = aliases.iter().map(|alias| Json::String(alias.within(own))).collect();
            members.push(("aliases".to_owned(), Json::Array(aliases)));
        }
        Json::Object(members)
    }

    fn write_field(&self, field: &Field, space: Option<&str>, known: &mut SortedSet<usize>, normal: bool) -> Json {
        let text = |text: &String| Json::String(text.clone());
        let mut members = vec![("name".to_owned(), text(&field.name))];
        members.push(("type".to_owned(), self.write(&field.kind, space, known, normal)));
        members.extend(field.doc.iter().map(|doc| ("doc".to_owned(), text(doc))));
        members.extend(field.default.iter().map(|default| ("default".to_owned(), default.clone())));
        members.extend(field.order.iter().map(|order| ("order".to_owned(), text(order))));
        if !field.aliases.is_empty() {
            let mut aliases = field.aliases.clone();
            if normal {
                aliases.stable_sort();
            }
            members.push(("aliases".to_owned(), Json::Array(aliases.iter().map(text).collect())));
        }
        members.extend(ordered(&field.props, normal));
        Json::Object(members)
    }
}

fn name_of(primitive: Primitive) -> &'static str {
    PRIMITIVES.iter().find(|(_, known)| *known == primitive).map_or("", |(name, _)| name)
}

/// The properties in the order of the text: as they came or, in the normal form, the logical type first and the others
/// by name.
fn ordered(props: &Props, normal: bool) -> Props {
    if !normal {
        return props.clone();
    }
    const FIRST: [&str; 3] = ["logicalType", "precision", "scale"];
    let mut props: Props = props.iter().map(|(name, value)| (name.clone(), value.sorted())).collect();
    let place = |name: &str| FIRST.iter().position(|first| *first == name).unwrap_or(FIRST.len());
    props.stable_sort_by(|(a, _), (b, _)| (place(a), a).cmp(&(place(b), b)));
    props
}

#[cfg(test)]
mod tests;
