//! YAML and JSON as Compose, Helm and kubectl read them: with merge keys, and lenient about indentation.

use std::ops::Index;

use granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError, StrInput};
use tribunal_contract::SortedMap;

use crate::model::Entries;
use crate::remarks::Remarks;

/// A value with its aliases and merge keys expanded.
#[derive(Clone, Default, PartialEq)]
pub enum Yaml {
    /// `null`, `~` or nothing.
    #[default]
    Null,
    /// Any other scalar, as it is written.
    Text(String),
    /// A sequence.
    List(Vec<Yaml>),
    /// A mapping. Of a repeated key it has the last value.
    Map(SortedMap<String, Yaml>),
    /// Compose's `!override`, or its `!reset` with null: the value is not merged with an earlier one.
    Replace(Box<Yaml>),
}

impl Index<&str> for Yaml {
    type Output = Yaml;

    fn index(&self, key: &str) -> &Yaml {
        self.map().and_then(|map| map.get(key)).unwrap_or(&Yaml::Null)
    }
}

impl Yaml {
    fn untagged(&self) -> &Yaml {
        if let Yaml::Replace(value) = self { value } else { self }
    }

    pub(crate) fn map(&self) -> Option<&SortedMap<String, Yaml>> {
        if let Yaml::Map(map) = self.untagged() { Some(map) } else { None }
    }

    /// The text of a scalar that is not null.
    pub fn text(&self) -> Option<&str> {
        if let Yaml::Text(text) = self.untagged() { Some(text) } else { None }
    }

    /// The value at a path of keys. Mappings are created on the way, in place of any other value.
    pub(crate) fn entry(&mut self, keys: &[&str]) -> &mut Yaml {
        let Some((key, rest)) = keys.split_first() else { return self };
        if !matches!(self, Yaml::Map(_)) {
            *self = Yaml::Map(SortedMap::new());
        }
        let Yaml::Map(map) = self else { unreachable!("it has just become a mapping") };
        map.entry((*key).to_owned()).or_default().entry(rest)
    }

    /// Roughly the bytes that a copy takes. None if it is nested more deeply than a file may be.
    pub(crate) fn size(&self) -> Option<usize> {
        let mut size = 0;
        charge(self, 0, &mut size).ok().map(|()| size)
    }

    /// The items of a list. Another value counts as a list of one.
    pub fn items(&self) -> &[Yaml] {
        match self.untagged() {
            Yaml::Null => &[],
            Yaml::List(items) => items,
            one => std::slice::from_ref(one),
        }
    }

    pub(crate) fn texts(&self) -> Vec<&str> {
        self.items().iter().filter_map(Yaml::text).collect()
    }

    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, &Yaml)> {
        self.map().into_iter().flatten().map(|(key, value)| (key.as_str(), value))
    }

    /// Whether it has one of these keys, which are separated by spaces.
    pub(crate) fn has_any(&self, keys: &str) -> bool {
        self.map().is_some_and(|map| keys.split(' ').any(|key| map.contains_key(key)))
    }

    /// Whether it is neither null nor empty.
    pub(crate) fn is_set(&self) -> bool {
        !self.items().is_empty() && self.text() != Some("") && self.map().is_none_or(|map| !map.is_empty())
    }

    pub(crate) fn flag(&self) -> Option<bool> {
        self.text().map(|text| ["on", "true", "yes"].contains(&text.to_lowercase().as_str()))
    }

    pub(crate) fn number(&self) -> Option<u32> {
        whole(self.text()?).parse().ok()
    }

    /// A number of nodes, without which there is no topology.
    pub(crate) fn count(&self, place: &str, default: Option<u32>) -> Result<u32, NotACount> {
        let count = if self.is_set() { self.number() } else { default };
        count.ok_or_else(|| NotACount { place: place.to_owned() })
    }

    /// A mapping of Kafka's settings.
    pub(crate) fn settings(&self, place: &str) -> Entries {
        let mut entries = Entries::default();
        for (name, value) in self.pairs() {
            // A misplaced comma or colon makes a key of a part of a value.
            let shown = if name.contains('.') && name.chars().all(crate::model::is_plain) { name } else { "a key" };
            entries.set(name, &whole(&value.texts().join(",")), &format!("{shown} in {place}"));
        }
        entries
    }
}

/// Go's libraries write large integers as `6.048e+08`.
fn whole(text: &str) -> String {
    match text.trim().parse::<f64>() {
        Ok(number) if text.contains(['.', 'e', 'E']) && number.fract() == 0.0 => (number as i64).to_string(),
        _ => text.trim().to_owned(),
    }
}

/// Whether a file without a telling name is YAML or JSON.
pub(crate) fn is_likely(text: &str) -> bool {
    let opens =
        |line: &str| line.trim_end().strip_suffix(':').is_some_and(|key| key.chars().all(char::is_alphanumeric));
    text.trim_start().strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"'))
        || text.lines().any(|line| opens(line) || line.starts_with("services:") || line.starts_with("apiVersion:"))
}

/// The documents that are not empty, with a remark for each repeated key. Errors never quote the file.
pub(crate) fn parse(path: &str, text: &str, remarks: &mut Remarks) -> Result<Vec<Yaml>, YamlError> {
    let mut loader =
        Loader { parser: Parser::new_from_str(text), anchors: SortedMap::new(), copied: 0, repeated: Vec::new() };
    let documents = loader.documents().map_err(|wrong| wrong.in_file(path, text))?;
    for line in loader.repeated {
        remarks.list("repeated keys, of which the last counts", format!("{path}:{line}"));
    }
    Ok(documents)
}

/// The documents that are not empty. None if the text is not YAML.
pub fn documents(text: &str) -> Option<Vec<Yaml>> {
    parse("", text, &mut Remarks::default()).ok()
}

fn is_template(text: &str) -> bool {
    ["{{-", "{{ ", "{{.", "{%"].iter().any(|mark| text.contains(mark))
}

/// Why a file gives no YAML documents.
#[derive(Debug, thiserror::Error)]
pub(crate) enum YamlError {
    #[error("{path}: too large or too deeply nested once its aliases are expanded")]
    TooLarge { path: String },
    #[error("{path}:{line}: this is a template, not YAML; render it first, as `helm template` does")]
    Template { path: String, line: usize },
    #[error("{path}:{line}: not YAML or JSON: {mistake}")]
    Syntax { path: String, line: usize, mistake: String },
}

/// A number of nodes that is missing, or is no number.
#[derive(Debug, thiserror::Error)]
#[error("{place} is not a whole number; write the number of nodes there")]
pub(crate) struct NotACount {
    /// The file and the key.
    place: String,
}

/// An error of the loader, which does not know its file.
enum Wrong {
    Syntax(ScanError),
    TooLarge,
}

impl Wrong {
    /// The error for the file with this path and text.
    fn in_file(self, path: &str, text: &str) -> YamlError {
        let path = path.to_owned();
        match self {
            Wrong::TooLarge => YamlError::TooLarge { path },
            Wrong::Syntax(error) if is_template(text) => YamlError::Template { path, line: error.marker().line() },
            Wrong::Syntax(error) => {
                YamlError::Syntax { path, line: error.marker().line(), mistake: error.info().to_string() }
            }
        }
    }
}

impl From<ScanError> for Wrong {
    fn from(error: ScanError) -> Wrong {
        if matches!(error.kind(), ErrorKind::RecursionLimitExceeded) { Wrong::TooLarge } else { Wrong::Syntax(error) }
    }
}

/// Builds values from the parser's events. Through serde, a value of unknown type would lose its spelling: the version
/// `3.10` would become the number 3.1.
struct Loader<'t> {
    parser: Parser<'t, StrInput<'t>>,
    anchors: SortedMap<usize, Yaml>,
    /// The bytes that anchors and aliases have copied.
    copied: usize,
    /// The lines of repeated keys.
    repeated: Vec<usize>,
}

const MAX_DEPTH: usize = 64;

impl Loader<'_> {
    fn documents(&mut self) -> Result<Vec<Yaml>, Wrong> {
        let mut documents = Vec::new();
        while let Some(next) = self.parser.next_event() {
            if let (Event::DocumentStart { .. }, _) = next? {
                documents.extend(self.value(0)?.map(|(value, _)| value).filter(Yaml::is_set));
            }
        }
        Ok(documents)
    }

    /// The next value and its line, or none at the end of a list or mapping.
    fn value(&mut self, depth: usize) -> Result<Option<(Yaml, usize)>, Wrong> {
        let Some(next) = self.parser.next_event() else { return Ok(None) };
        let (event, span) = next?;
        let value = match &event {
            _ if depth > MAX_DEPTH => return Err(Wrong::TooLarge),
            Event::Alias { anchor_id, .. } => {
                let value = self.anchors.get(anchor_id).unwrap_or(&Yaml::Null);
                charge(value, depth, &mut self.copied)?;
                value.clone()
            }
            Event::Scalar { value, style: ScalarStyle::Plain { .. }, .. } if ["", "~", "null"].contains(&&**value) => {
                Yaml::Null
            }
            Event::Scalar { value, .. } => Yaml::Text(value.to_string()),
            Event::SequenceStart { .. } => {
                let mut items = Vec::new();
                while let Some((item, _)) = self.value(depth + 1)? {
                    items.push(item);
                }
                Yaml::List(items)
            }
            Event::MappingStart { .. } => self.mapping(depth + 1)?,
            _ => return Ok(None),
        };
        let value = match event.tag().map(|tag| tag.suffix()) {
            Some("override") => Yaml::Replace(Box::new(value)),
            Some("reset") => Yaml::Replace(Box::default()),
            _ => value,
        };
        if let Some(anchor) = event.anchor_id() {
            charge(&value, depth, &mut self.copied)?;
            self.anchors.insert(anchor, value.clone());
        }
        Ok(Some((value, span.start.line())))
    }

    fn mapping(&mut self, depth: usize) -> Result<Yaml, Wrong> {
        let (mut own, mut merged) = (SortedMap::new(), SortedMap::new());
        while let Some((key, line)) = self.value(depth)? {
            let (key, (value, _)) = (key.text().unwrap_or_default(), self.value(depth)?.unwrap_or_default());
            if key == "<<" {
                merged.extend(value.items().iter().rev().filter_map(Yaml::map).flat_map(SortedMap::clone));
            } else if own.insert(key.to_owned(), value).is_some_and(|earlier| earlier != own[key]) {
                self.repeated.push(line);
            }
        }
        merged.append(&mut own);
        Ok(Yaml::Map(merged))
    }
}

/// Adds the size of a copy to `copied`, so that a small file cannot fill the memory or the stack.
fn charge(value: &Yaml, depth: usize, copied: &mut usize) -> Result<(), Wrong> {
    *copied += 100 + value.text().map_or(0, str::len) + value.pairs().map(|(key, _)| key.len()).sum::<usize>();
    match value.untagged() {
        _ if *copied > 32 << 20 || depth > MAX_DEPTH => Err(Wrong::TooLarge),
        Yaml::List(items) => items.iter().try_for_each(|item| charge(item, depth + 1, copied)),
        other => other.pairs().try_for_each(|(_, item)| charge(item, depth + 1, copied)),
    }
}
