//! Whether one Avro schema reads data of another: the rules of schema resolution, with the place of each difference.
//!
//! The places and the sentences are those of Java's `SchemaCompatibility`, which clients see in refusals.

use std::collections::BTreeSet;
use tribunal_contract::{SortedMap, SortedSet};

use super::depth::MAX_DEPTH;
use super::{Field, Named, Primitive, Schema, Shape, Type};
use crate::schema::MAX_DIFFERENCES;

/// The largest number of comparisons of types, fields and symbols. Only unions of many types need more than the schemas have,
/// and unions inside each other could keep the registry from other requests for hours.
const MAX_STEPS: usize = 1_000_000;

struct Comparison<'a> {
    reader: &'a Schema,
    writer: &'a Schema,
    steps: usize,
    depth: usize,
    is_too_deep: bool,
    /// Whether a union's branch is being tried, so that nobody reads the differences.
    is_trial: bool,
    /// Pairs of named types that are being compared or have been: a recursive type is as compatible as the rest of it.
    seen: BTreeSet<(usize, usize)>,
    /// The same pairs in the order in which they were met.
    met: Vec<(usize, usize)>,
    path: Vec<String>,
    found: Vec<Difference>,
}

/// A reason that a reader cannot read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) kind: &'static str,
    pub(crate) path: String,
    pub(crate) info: String,
}

impl Difference {
    /// The sentence of Confluent's registry. `names` says which of the schemas reads and which one wrote: "new" or "old".
    pub(crate) fn describe(&self, (reader, writer): (&str, &str)) -> String {
        let Difference { kind, path, info } = self;
        let description = match *kind {
            "FIXED_SIZE_MISMATCH" => format!(
                "The size of FIXED type field at path '{path}' in the {reader} schema does not match with the {writer} schema"
            ),
            "TOO_COMPLEX" => format!("The schemas are too complex to be compared (path '{path}')"),
            "TYPE_MISMATCH" => {
                format!(
                    "The type (path '{path}') of a field in the {reader} schema does not match with the {writer} schema"
                )
            }
            "NAME_MISMATCH" => format!("The name of the schema has changed (path '{path}')"),
            "MISSING_ENUM_SYMBOLS" => {
                format!("The {reader} schema is missing enum symbols '{info}' at path '{path}' in the {writer} schema")
            }
            "MISSING_UNION_BRANCH" => format!(
                "The {reader} schema is missing a type inside a union field at path '{path}' in the {writer} schema"
            ),
            _ => format!(
                "The field '{info}' at path '{path}' in the {reader} schema has no default value and is missing in the {writer} schema"
            ),
        };
        format!("{{errorType:'{kind}', description:'{description}', additionalInfo:'{info}'}}")
    }
}

impl Schema {
    /// The reasons that this schema cannot read what `writer` wrote. None if it can.
    pub(crate) fn differences(&self, writer: &Schema) -> Vec<Difference> {
        let (seen, met, path, found) = (BTreeSet::new(), Vec::new(), Vec::new(), Vec::new());
        let mut comparison = Comparison {
            reader: self,
            writer,
            steps: 0,
            depth: 0,
            is_too_deep: false,
            is_trial: false,
            seen,
            met,
            path,
            found,
        };
        comparison.compare(&self.root, &writer.root);
        if comparison.is_too_deep {
            comparison.found.clear();
            comparison.differ("TOO_COMPLEX", format!("more than {MAX_DEPTH} types inside each other"));
        } else if comparison.steps > MAX_STEPS {
            comparison.found.clear();
            comparison.differ("TOO_COMPLEX", format!("more than {MAX_STEPS} comparisons"));
        }
        comparison.found
    }
}

impl Comparison<'_> {
    fn differ(&mut self, kind: &'static str, info: String) {
        self.steps += info.len() / 256;
        if self.found.len() == MAX_DIFFERENCES {
            return;
        }
        let parts = if self.is_trial { &[][..] } else { &self.path };
        let path = parts.iter().map(|part| format!("/{part}")).collect::<String>();
        let path = if path.is_empty() { "/".to_owned() } else { path };
        self.found.push(Difference { kind, path, info: format!("{info:.10000}") });
    }

    fn at(&mut self, place: impl ToString, what: impl FnOnce(&mut Self)) {
        self.path.push(place.to_string());
        what(self);
        self.path.pop();
    }

    /// Whether a pair of types is compatible, without a report.
    fn fits(&mut self, reader: &Type, writer: &Type) -> bool {
        let (found, met) = (std::mem::take(&mut self.found), self.met.len());
        let was_trial = std::mem::replace(&mut self.is_trial, true);
        self.compare(reader, writer);
        self.is_trial = was_trial;
        let fits = std::mem::replace(&mut self.found, found).is_empty();
        if !fits {
            self.met.drain(met..).for_each(|pair| _ = self.seen.remove(&pair));
        }
        fits
    }

    fn compare(&mut self, reader: &Type, writer: &Type) {
        self.steps += 1;
        self.is_too_deep |= self.depth == MAX_DEPTH;
        if self.steps > MAX_STEPS || self.is_too_deep {
            return;
        }
        self.depth += 1;
        self.compare_kinds(reader, writer);
        self.depth -= 1;
    }

    fn compare_kinds(&mut self, reader: &Type, writer: &Type) {
        match (reader, writer) {
            (Type::Array(reader, _), Type::Array(writer, _)) => self.at("items", |at| at.compare(reader, writer)),
            (Type::Map(reader, _), Type::Map(writer, _)) => self.at("values", |at| at.compare(reader, writer)),
            (Type::Union(_), Type::Union(branches)) => {
                for (place, branch) in branches.iter().enumerate() {
                    if !self.fits(reader, branch) {
                        let info = format!("reader union lacking writer type: {}", self.writer.kind_of(branch));
                        self.at(place, |at| at.differ("MISSING_UNION_BRANCH", info));
                    }
                }
            }
            (_, Type::Union(branches)) => branches.iter().for_each(|branch| self.compare(reader, branch)),
            (Type::Union(branches), _) => {
                if !branches.iter().any(|branch| self.fits(branch, writer)) {
                    let info = format!("reader union lacking writer type: {}", self.writer.kind_of(writer));
                    self.differ("MISSING_UNION_BRANCH", info);
                }
            }
            (Type::Primitive(reads, _), Type::Primitive(wrote, _)) if promotes(*wrote, *reads) => {}
            (Type::Named(reads), Type::Named(wrote)) if self.have_one_shape(*reads, *wrote) => {
                if self.seen.insert((*reads, *wrote)) {
                    self.met.push((*reads, *wrote));
                    self.compare_named(*reads, *wrote);
                }
            }
            _ => {
                let (reads, wrote) = (self.reader.kind_of(reader), self.writer.kind_of(writer));
                self.differ("TYPE_MISMATCH", format!("reader type: {reads} not compatible with writer type: {wrote}"));
            }
        }
    }

    fn have_one_shape(&self, reader: usize, writer: usize) -> bool {
        let shapes = (&self.reader.named[reader].shape, &self.writer.named[writer].shape);
        core::mem::discriminant(shapes.0) == core::mem::discriminant(shapes.1)
    }

    fn compare_named(&mut self, reader: usize, writer: usize) {
        let (schemas, places) = ((self.reader, self.writer), (reader, writer));
        let (reader, writer): (&Named, &Named) = (&schemas.0.named[places.0], &schemas.1.named[places.1]);
        self.steps += reader.aliases.len() / 8;
        if reader.name.name != writer.name.name && !reader.aliases.contains(&writer.name) {
            self.at("name", |at| at.differ("NAME_MISMATCH", format!("expected: {}", writer.name.full())));
        }
        match (&reader.shape, &writer.shape) {
            (Shape::Fixed(reads), Shape::Fixed(wrote)) if reads != wrote => {
                let info = format!("expected: {wrote}, found: {reads}");
                self.at("size", |at| at.differ("FIXED_SIZE_MISMATCH", info));
            }
            (Shape::Enum { symbols, default: None }, Shape::Enum { symbols: wrote, .. }) => {
                self.steps += symbols.len() + wrote.len();
                let symbols: SortedSet<&String> = symbols.iter().collect();
                let missing: SortedSet<&str> =
                    wrote.iter().filter(|symbol| !symbols.contains(symbol)).map(String::as_str).collect();
                if !missing.is_empty() {
                    let missing = missing.into_iter().collect::<Vec<_>>().join(", ");
                    self.at("symbols", |at| at.differ("MISSING_ENUM_SYMBOLS", format!("[{missing}]")));
                }
            }
            (Shape::Record { fields, .. }, Shape::Record { fields: wrote, .. }) => {
                self.steps += wrote.len().max(fields.iter().map(|field| 1 + field.aliases.len()).sum());
                let wrote: SortedMap<&String, &Field> = wrote.iter().map(|field| (&field.name, field)).collect();
                for (place, field) in fields.iter().enumerate() {
                    let source = core::iter::once(&field.name).chain(&field.aliases).find_map(|name| wrote.get(name));
                    self.at("fields", |at| {
                        at.at(place, |at| match source {
                            Some(source) => at.at("type", |at| at.compare(&field.kind, &source.kind)),
                            None if field.default.is_none() => {
                                at.differ("READER_FIELD_MISSING_DEFAULT_VALUE", field.name.clone());
                            }
                            None => {}
                        });
                    });
                }
            }
            _ => {}
        }
    }
}

/// Whether a value that was written as one primitive can be read as another.
fn promotes(wrote: Primitive, reads: Primitive) -> bool {
    use Primitive::{Bytes, Double, Float, Int, Long, String};
    wrote == reads
        || matches!(
            (wrote, reads),
            (Int, Long | Float | Double) | (Long, Float | Double) | (Float, Double) | (String, Bytes) | (Bytes, String)
        )
}

impl Schema {
    /// The name of a type's kind, as Java writes it.
    fn kind_of(&self, kind: &Type) -> String {
        match kind {
            Type::Primitive(primitive, _) => super::name_of(*primitive).to_uppercase(),
            Type::Array(..) => "ARRAY".into(),
            Type::Map(..) => "MAP".into(),
            Type::Union(_) => "UNION".into(),
            Type::Named(index) => match self.named[*index].shape {
                Shape::Record { .. } => "RECORD",
                Shape::Enum { .. } => "ENUM",
                Shape::Fixed(_) => "FIXED",
            }
            .into(),
        }
    }
}
