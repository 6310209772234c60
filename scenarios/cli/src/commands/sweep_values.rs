//! `sweep --knob` and `--values`: a scenario at values that its file does not list.

use std::fmt;

use toml_edit::{Array, DocumentMut, InlineTable, Item, TableLike, Value};
use tribunal_language::{Scenario, Source, Sweep, SweepPoint};

use super::wrong::Wrong;

/// Keys that a run's figures do not depend on, or that decide how all values run, each with what to do instead.
const NO_KNOBS: [(&str, &str); 7] = [
    ("about", "name a setting"),
    ("name", "name a setting"),
    ("seeds", "use --seeds"),
    ("sweep", "name a setting"),
    ("time", "use `tribunal compare --world`"),
    ("workload.client", "repeat --client"),
    ("world", "use `tribunal compare --world`"),
];
/// Each value has its own copy of the scenario.
const MAX_VALUES: usize = 1_000;

/// The sweep of a valid scenario. `knob` has the keys and `lists` the values, both separated by commas.
pub(super) fn sweep(source: &Source, knob: &str, lists: &[String]) -> Result<Sweep, Wrong> {
    let keys = keys_of(knob)?;
    let texts = Vec::from_iter(lists.iter().flat_map(|list| elements(list)));
    if texts.len() > MAX_VALUES {
        return Err(Wrong::usage(KnobError::TooManyValues(texts.len())));
    }
    // A row is one point of the sweep, with a value for each key.
    let rows = texts.iter().map(|text| row(text, keys.len())).collect::<Result<Vec<_>, _>>()?;
    let mut document: DocumentMut = source.text().parse().expect("a valid scenario is TOML");
    document.remove("sweep");
    let file = File { source, document };
    let places_by_key = Vec::from_iter(keys.iter().enumerate().map(|(nth, key)| file.places(key, &rows, nth)));
    if let Some(nth) = places_by_key.iter().position(Vec::is_empty) {
        let key = keys[nth].clone();
        let table = key.rsplit_once('.').map_or("", |(table, _)| table).to_owned();
        return Err(Wrong::usage(KnobError::NoTable { key, file: source.name().to_owned(), table }));
    }
    let mut sweep = Sweep { knob: keys.join(", "), points: Vec::new() };
    for row in &rows {
        let value = Vec::from_iter(row.iter().map(|text| text.trim_matches(['"', '\'']))).join(", ");
        if sweep.points.iter().any(|point| point.value == value) {
            return Err(Wrong::usage(KnobError::Twice(value)));
        }
        let mut edits = Vec::new();
        for (places, text) in places_by_key.iter().zip(row) {
            edits.extend(places.iter().map(|place| (place, *text)));
        }
        let edited = file.with(edits);
        if let Some(why) = first_mistake(&edited) {
            let file = edited.name().to_owned();
            return Err(Wrong::usage(KnobError::Invalid { file, knob: sweep.knob, value, why }));
        }
        sweep.points.push(SweepPoint { value, source: edited });
    }
    Ok(sweep)
}

/// Splits `--knob` into its dotted keys. It refuses a key that cannot be swept, and one with an empty part.
fn keys_of(knob: &str) -> Result<Vec<String>, Wrong> {
    let keys = Vec::from_iter(knob.split(',').map(|key| key.trim().replace('"', "")));
    for key in &keys {
        let is_within = |name: &str| key == name || key.starts_with(&format!("{name}."));
        if let Some((_, instead)) = NO_KNOBS.iter().find(|(name, _)| is_within(name)) {
            return Err(Wrong::usage(KnobError::Fixed { key: key.clone(), instead }));
        }
        if key.split('.').any(str::is_empty) {
            return Err(Wrong::usage(KnobError::NoKey(knob.to_owned())));
        }
    }
    Ok(keys)
}

/// The first mistake of a scenario in one line, or `None` if the scenario is valid.
fn first_mistake(source: &Source) -> Option<String> {
    let Err(mistakes) = Scenario::parse(source.clone()) else { return None };
    let first = &mistakes.0[0];
    let parts = [&first.message, &first.label].into_iter().chain(&first.help).filter(|part| !part.is_empty());
    Some(Vec::from_iter(parts.map(String::as_str)).join("; "))
}

/// The text for each key in one value of the knob.
fn row(text: &str, keys: usize) -> Result<Vec<&str>, Wrong> {
    let row = if keys == 1 { vec![text] } else { bracketed(text).unwrap_or_default() };
    if row.len() != keys {
        return Err(Wrong::usage(KnobError::NoList { text: text.to_owned(), keys }));
    }
    if row.contains(&"") {
        return Err(Wrong::usage(KnobError::EmptyValue));
    }
    Ok(row)
}

/// Splits at the commas that are outside brackets and quotes.
fn elements(list: &str) -> Vec<&str> {
    let (mut depth, mut quote) = (0, None);
    let is_separator = |c: char| {
        match (quote, c) {
            (Some(open), _) => quote = (open != c).then_some(open),
            (None, '"' | '\'') => quote = Some(c),
            (None, '[' | '{') => depth += 1,
            (None, ']' | '}') => depth -= 1,
            (None, _) => return c == ',' && depth == 0,
        }
        false
    };
    list.split(is_separator).map(str::trim).collect()
}

fn bracketed(text: &str) -> Option<Vec<&str>> {
    Some(elements(text.strip_prefix('[')?.strip_suffix(']')?))
}

/// A value as TOML reads it. A word needs no quotes, because a shell would remove them.
fn value_of(text: &str) -> Value {
    text.parse().unwrap_or_else(|_| match bracketed(text) {
        Some(elements) => Value::Array(Array::from_iter(elements.into_iter().map(value_of))),
        None => text.into(),
    })
}

/// The way to a key: the names of its tables, each with its index if it is in a list, and its own name.
#[derive(Clone, Default)]
struct Place {
    tables: Vec<(String, Option<usize>)>,
    key: String,
    is_set: bool,
}

struct File<'s> {
    source: &'s Source,
    document: DocumentMut,
}

impl File<'_> {
    /// Where the file sets a key. If it does nowhere, each table that accepts it: `workload.linger` is only for producers.
    fn places(&self, key: &str, rows: &[Vec<&str>], nth: usize) -> Vec<Place> {
        let mut all = Vec::new();
        find(Some(self.document.as_item()), key, Place::default(), &mut all);
        let accepts = |place: &Place| rows.iter().any(|row| Scenario::parse(self.with([(place, row[nth])])).is_ok());
        let is_set = all.iter().any(|place| place.is_set);
        let chosen =
            Vec::from_iter(all.iter().filter(|place| if is_set { place.is_set } else { accepts(place) }).cloned());
        // Without any, the scenario's own error says why.
        if chosen.is_empty() { all } else { chosen }
    }

    fn with<'e>(&self, edits: impl IntoIterator<Item = (&'e Place, &'e str)>) -> Source {
        let mut document = self.document.clone();
        for (place, text) in edits {
            let mut item = document.as_item_mut();
            for (name, index) in &place.tables {
                item = item[name].or_insert(toml_edit::value(InlineTable::new()));
                if let Some(index) = index {
                    item = &mut item[*index];
                }
            }
            item[&place.key] = Item::Value(value_of(text));
        }
        self.source.with_text(with_lines_of(&self.document.to_string(), document.to_string()))
    }
}

/// Adds the places of `path` below a table, which may be missing from the file.
fn find(item: Option<&Item>, path: &str, at: Place, all: &mut Vec<Place>) {
    let table: Option<&dyn TableLike> = item.and_then(Item::as_table_like);
    if item.is_some() && table.is_none() {
        return;
    }
    let is_set = table.is_some_and(|table| table.contains_key(path));
    // The names of Kafka's settings have dots.
    let is_setting = at.tables.last().is_some_and(|(name, _)| name == "settings");
    let Some((name, rest)) = path.split_once('.').filter(|_| !is_set && !is_setting) else {
        return all.push(Place { key: path.to_owned(), is_set, ..at });
    };
    let below = |index| Place { tables: [&at.tables[..], &[(name.to_owned(), index)]].concat(), ..Place::default() };
    match table.and_then(|table| table.get(name)) {
        Some(list) if list.is_array() || list.is_array_of_tables() => {
            let entries = (0..).map_while(|index| Some((index, list.get(index)?)));
            entries.for_each(|(index, entry)| find(Some(entry), rest, below(Some(index)), all));
        }
        // A new table in a fault would be a second action.
        None if name != "settings" && at.tables.iter().any(|(_, index)| index.is_some()) => {}
        None if at.tables.is_empty() && !["cluster", "expect"].contains(&name) => {}
        inner => find(inner, rest, below(None), all),
    }
}

/// Drops an empty line after each added one, so that notes name the lines of the user's file.
fn with_lines_of(original: &str, edited: String) -> String {
    if ["\"\"\"", "'''"].iter().any(|quotes| edited.contains(quotes)) {
        return edited;
    }
    let same = original.lines().zip(edited.lines()).take_while(|(before, after)| before == after).count();
    let mut added = edited.lines().count().saturating_sub(original.lines().count());
    let kept = edited.split_inclusive('\n').enumerate().filter(|(at, line)| {
        let is_dropped = added > 0 && *at > same && (line.trim().is_empty() || line.starts_with('#'));
        added -= usize::from(is_dropped);
        !is_dropped
    });
    kept.map(|(_, line)| line).collect()
}

/// Why `--knob` and `--values` make no sweep.
#[derive(Debug)]
enum KnobError {
    EmptyValue,
    Fixed { key: String, instead: &'static str },
    Invalid { file: String, knob: String, value: String, why: String },
    NoKey(String),
    NoList { text: String, keys: usize },
    NoTable { key: String, file: String, table: String },
    TooManyValues(usize),
    Twice(String),
}

impl fmt::Display for KnobError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::EmptyValue => write!(f, "--values has an empty value: write a list such as 3s,6s"),
            Self::Fixed { key, instead } => write!(f, "--knob cannot vary `{key}`: {instead}"),
            Self::Invalid { file, knob, value, why } => write!(f, "{file} is wrong with {knob} = {value}: {why}"),
            Self::NoKey(knob) => write!(f, "--knob `{knob}` is no key: write one such as cluster.session_timeout"),
            Self::NoList { text, keys } => write!(
                f,
                "--values: `{text}` is no list of {keys} values, one for each key; write lists such as '[3,2],[5,3]'"
            ),
            Self::NoTable { key, file, table } => {
                write!(f, "--knob {key}: {file} has no `{table}`; add it, or name another key")
            }
            Self::TooManyValues(count) => write!(f, "--values has {count} values: give at most {MAX_VALUES}"),
            Self::Twice(value) => write!(f, "--values has `{value}` twice: give each value once"),
        }
    }
}

impl std::error::Error for KnobError {}
