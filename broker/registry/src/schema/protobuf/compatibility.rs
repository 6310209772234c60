//! Whether a new Protobuf schema reads what an old one wrote, by the rules that Confluent documents.
//!
//! `protoc` has no such rules. Fields are found by their numbers, as on the wire, so they may be renamed, added and
//! removed. Types of one group, such as `int32` and `bool`, may replace each other. Only what breaks a reader is reported.

use protox::prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use protox::prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto};
use tribunal_contract::{SortedMap, SortedSet};

use super::Schema;
use super::print::is_map_entry;
use crate::schema::MAX_DIFFERENCES;

/// A change that breaks a reader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) kind: &'static str,
    pub(crate) path: String,
}

/// A message, with its package and whether its file is proto3.
#[derive(Clone, Copy)]
struct Message<'a> {
    proto: &'a DescriptorProto,
    package: &'a str,
    is_proto3: bool,
}

type Messages<'a> = SortedMap<String, Message<'a>>;

struct Comparison<'a> {
    old: Messages<'a>,
    new: Messages<'a>,
    /// The pairs of messages that are being compared or have been, by their full names.
    seen: SortedSet<(String, String)>,
    depth: usize,
    is_too_deep: bool,
    path: Vec<String>,
    found: Vec<Difference>,
}

/// The largest number of messages inside each other, through fields. It keeps the stack small.
const MAX_DEPTH: usize = 250;

impl Schema {
    /// The changes from `old` to this schema that break a reader.
    pub(crate) fn differences(&self, old: &Schema) -> Vec<Difference> {
        let mut comparison = Comparison {
            old: old.messages(),
            new: self.messages(),
            seen: SortedSet::new(),
            depth: 0,
            is_too_deep: false,
            path: Vec::new(),
            found: Vec::new(),
        };
        let (before, after) = (old.own(), self.own());
        if before.package() != after.package() {
            comparison.differ("PACKAGE_CHANGED");
        }
        let names = (format!(".{}", before.package()), format!(".{}", after.package()));
        comparison.types(&before.message_type, &after.message_type, (&names.0, &names.1));
        if comparison.is_too_deep {
            comparison.found.clear();
            comparison.differ("TOO_COMPLEX");
        }
        comparison.found.truncate(MAX_DIFFERENCES);
        comparison.found
    }

    /// Every message by its full name, with a leading dot.
    fn messages(&self) -> Messages<'_> {
        fn add<'a>(into: &mut Messages<'a>, scope: &str, message: Message<'a>) {
            let name = format!("{}.{}", scope.trim_end_matches('.'), message.proto.name());
            for proto in &message.proto.nested_type {
                add(into, &name, Message { proto, ..message });
            }
            into.insert(name, message);
        }
        let mut all = Messages::new();
        for file in &self.compiled {
            let scope = format!(".{}", file.package());
            for proto in &file.message_type {
                let is_proto3 = file.syntax() == "proto3";
                add(&mut all, &scope, Message { proto, package: file.package(), is_proto3 });
            }
        }
        all
    }
}

impl Comparison<'_> {
    fn differ(&mut self, kind: &'static str) {
        // Later differences are only counted.
        let path = if self.found.len() < MAX_DIFFERENCES { self.path.join("/") } else { String::new() };
        self.found.push(Difference { kind, path });
    }

    fn at(&mut self, place: impl ToString, what: impl FnOnce(&mut Self)) {
        self.path.push(place.to_string());
        what(self);
        self.path.pop();
    }

    fn types(&mut self, old: &[DescriptorProto], new: &[DescriptorProto], scopes: (&str, &str)) {
        let new: SortedSet<&str> = new.iter().map(DescriptorProto::name).collect();
        for before in old.iter().filter(|message| !is_map_entry(message)) {
            self.at(before.name(), |at| match new.contains(before.name()) {
                false => at.differ("MESSAGE_REMOVED"),
                true => {
                    let full = |scope: &str| format!("{}.{}", scope.trim_end_matches('.'), before.name());
                    at.messages(&full(scopes.0), &full(scopes.1));
                }
            });
        }
    }

    fn messages(&mut self, old_name: &str, new_name: &str) {
        let (Some(&old), Some(&new)) = (self.old.get(old_name), self.new.get(new_name)) else { return };
        self.is_too_deep |= self.depth == MAX_DEPTH;
        if self.is_too_deep || !self.seen.insert((old_name.to_owned(), new_name.to_owned())) {
            return;
        }
        self.depth += 1;
        self.fields(old, new);
        self.types(&old.proto.nested_type, &new.proto.nested_type, (old_name, new_name));
        self.depth -= 1;
    }

    fn fields(&mut self, old: Message<'_>, new: Message<'_>) {
        let (before, after) = (numbered(old.proto), numbered(new.proto));
        self.exclusive(&before, &after);
        let kept = before.iter().filter(|(number, _)| after.contains_key(number));
        let kept: SortedSet<&str> = kept.filter_map(|(_, (_, oneof))| oneof.as_deref()).collect();
        let oneofs: SortedSet<&str> = new.proto.oneof_decl.iter().map(|oneof| oneof.name()).collect();
        let numbers: SortedSet<i32> = before.keys().chain(after.keys()).copied().collect();
        for number in numbers {
            match (before.get(&number), after.get(&number)) {
                // A oneof that is gone with all its members is no loss for a reader.
                (Some((_, Some(oneof))), None) if oneofs.contains(oneof.as_str()) || kept.contains(oneof.as_str()) => {
                    self.at(oneof, |at| at.at(number, |at| at.differ("ONEOF_FIELD_REMOVED")));
                }
                (Some((field, None)), None) if field.label() == Label::Required => {
                    self.at(number, |at| at.differ("REQUIRED_FIELD_REMOVED"));
                }
                (None, Some((field, None))) if field.label() == Label::Required => {
                    self.at(number, |at| at.differ("REQUIRED_FIELD_ADDED"));
                }
                (Some((was, _)), Some((is, oneof))) => {
                    let labels = (label(was, old), label(is, new));
                    match oneof {
                        Some(oneof) => self.at(oneof, |at| at.at(number, |at| at.field(was, is, labels))),
                        None => self.at(number, |at| at.field(was, is, labels)),
                    }
                }
                _ => {}
            }
        }
    }

    /// Reports fields that could be set together and now exclude each other.
    fn exclusive(&mut self, before: &Fields<'_>, after: &Fields<'_>) {
        let mut oneofs: SortedMap<&String, Vec<i32>> = SortedMap::new();
        for (number, (_, oneof)) in after {
            oneof.iter().for_each(|oneof| oneofs.entry(oneof).or_default().push(*number));
        }
        for (oneof, members) in oneofs {
            let mut origins = SortedSet::new();
            let mut moved = 0;
            for number in members {
                match before.get(&number) {
                    Some((_, Some(of))) => _ = origins.insert(of.clone()),
                    Some((_, None)) => {
                        moved += 1;
                        // A name that no oneof can have.
                        origins.insert(format!("{number}"));
                    }
                    None => {}
                }
            }
            if origins.len() > 1 {
                let kind = if moved > 1 { "MULTIPLE_FIELDS_MOVED_TO_ONEOF" } else { "FIELD_MOVED_TO_EXISTING_ONEOF" };
                self.at(oneof, |at| at.differ(kind));
            }
        }
    }

    fn field(
        &mut self,
        old: &FieldDescriptorProto,
        new: &FieldDescriptorProto,
        labels: (Option<Label>, Option<Label>),
    ) {
        match (self.kind(old, true), self.kind(new, false)) {
            (Kind::Scalar(was), Kind::Scalar(is)) if was != is => self.differ("FIELD_SCALAR_KIND_CHANGED"),
            (Kind::Scalar(kind), Kind::Scalar(_)) => {
                let differ = matches!(labels, (Some(was), Some(is)) if was != is);
                if differ && kind != Scalar::Text {
                    self.differ("FIELD_NUMERIC_LABEL_CHANGED");
                }
            }
            (Kind::Map, Kind::Map) => {
                let entry = |messages: &Messages<'_>, field: &FieldDescriptorProto| {
                    messages.get(field.type_name()).map(|entry| entry.proto.field.clone()).unwrap_or_default()
                };
                let (was, is) = (entry(&self.old, old), entry(&self.new, new));
                for (was, is) in was.iter().zip(&is) {
                    self.field(was, is, (None, None));
                }
            }
            (Kind::Message, Kind::Message) => self.named(old.type_name(), new.type_name()),
            _ => self.differ("FIELD_KIND_CHANGED"),
        }
    }

    fn named(&mut self, old: &str, new: &str) {
        // The name inside the package counts: a schema may move to another one with all its types.
        let local = |messages: &Messages<'_>, name: &str| {
            let package = messages.get(name).map_or("", |message| message.package);
            let bare = name.trim_start_matches('.');
            bare.strip_prefix(package).unwrap_or(bare).trim_start_matches('.').to_owned()
        };
        if local(&self.old, old) != local(&self.new, new) {
            return self.differ("FIELD_NAMED_TYPE_CHANGED");
        }
        let before = self.found.len();
        let path = std::mem::replace(&mut self.path, vec![local(&self.old, old)]);
        self.messages(old, new);
        self.path = path;
        if self.found.len() > before {
            self.differ("FIELD_NAMED_TYPE_CHANGED");
        }
    }

    fn kind(&self, field: &FieldDescriptorProto, is_old: bool) -> Kind {
        let messages = if is_old { &self.old } else { &self.new };
        Kind::Scalar(match field.r#type() {
            Type::Message | Type::Group => {
                let is_map = messages.get(field.type_name()).is_some_and(|message| is_map_entry(message.proto));
                return if is_map { Kind::Map } else { Kind::Message };
            }
            Type::Int32 | Type::Int64 | Type::Uint32 | Type::Uint64 | Type::Bool | Type::Enum => Scalar::Varint,
            Type::Sint32 | Type::Sint64 => Scalar::ZigZag,
            Type::String | Type::Bytes => Scalar::Text,
            Type::Fixed32 | Type::Sfixed32 => Scalar::Fixed32,
            Type::Fixed64 | Type::Sfixed64 => Scalar::Fixed64,
            Type::Float => Scalar::Float,
            Type::Double => Scalar::Double,
        })
    }
}

enum Kind {
    Scalar(Scalar),
    Map,
    Message,
}

/// Types of one group have one form on the wire.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scalar {
    Varint,
    ZigZag,
    Text,
    Fixed32,
    Fixed64,
    Float,
    Double,
}

/// The fields of a message by their numbers, each with its oneof.
type Fields<'a> = SortedMap<i32, (&'a FieldDescriptorProto, Option<String>)>;

fn numbered(message: &DescriptorProto) -> Fields<'_> {
    let oneof = |field: &FieldDescriptorProto| {
        let index = field.oneof_index.filter(|_| !field.proto3_optional())?;
        Some(message.oneof_decl.get(usize::try_from(index).ok()?)?.name().to_owned())
    };
    message.field.iter().map(|field| (field.number(), (field, oneof(field)))).collect()
}

/// The label that the text has. A field of proto3 may have none.
fn label(field: &FieldDescriptorProto, message: Message<'_>) -> Option<Label> {
    let is_written = field.label() != Label::Optional || !message.is_proto3 || field.proto3_optional();
    (is_written && (field.oneof_index.is_none() || field.proto3_optional())).then(|| field.label())
}

impl Difference {
    /// The sentence of Confluent's registry. `names` says which schema is the later one of the comparison.
    pub(crate) fn describe(&self, (new, old): (&str, &str)) -> String {
        let Difference { kind, path } = self;
        let path = format!("#/{path}");
        let description = match *kind {
            "TOO_COMPLEX" => format!("More than {MAX_DEPTH} messages are inside each other, too many to be compared"),
            "PACKAGE_CHANGED" => {
                format!("The package at '{path}' in the {new} schema does not match the package in the {old} schema")
            }
            "MESSAGE_REMOVED" => {
                format!("The {new} schema is missing a MESSAGE type at path '{path}' in the {old} schema")
            }
            "FIELD_KIND_CHANGED" => {
                format!("The type of a field at path '{path}' in the {new} schema does not match the {old} schema")
            }
            "FIELD_SCALAR_KIND_CHANGED" => format!(
                "The kind of a SCALAR field at path '{path}' in the {new} schema does not match its kind in the {old} schema"
            ),
            "FIELD_NAMED_TYPE_CHANGED" => format!(
                "The type of a MESSAGE field at path '{path}' in the {new} schema does not match its type in the {old} schema"
            ),
            "FIELD_NUMERIC_LABEL_CHANGED" => format!(
                "The label for a NUMERIC field at path '{path}' in the {new} schema does not match its label in the {old} schema"
            ),
            "REQUIRED_FIELD_ADDED" => {
                format!("A required field  at path '{path}' in the {new} schema is missing in the {old} schema")
            }
            "REQUIRED_FIELD_REMOVED" => {
                format!("The {new} schema is missing a required field at path: '{path}' in the {old} schema")
            }
            "ONEOF_FIELD_REMOVED" => {
                format!("The {new} schema is missing a oneof field at path '{path}' in the {old} schema")
            }
            "MULTIPLE_FIELDS_MOVED_TO_ONEOF" => {
                format!(
                    "Multiple fields in the oneof at path '{path}' in the {new} schema are outside a oneof in the {old} schema"
                )
            }
            _ => format!(
                "A field in the oneof at path '{path}' in the {new} schema is outside an existing oneof in the {old} schema"
            ),
        };
        format!("{{errorType:\"{kind}\", description:\"{description}\"}}")
    }
}
