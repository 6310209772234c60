//! Sets and gets a key of a table by its name, as a value in TOML.

use std::collections::BTreeMap;

use toml::de::DeValue;

use crate::syntax::keys::{Context, Entry, Keys, Value, Visitor};
use crate::syntax::source::Source;

/// Sets an optional key. An error says what is wrong with the value.
pub(crate) fn set(table: &mut impl Keys, key: &str, text: &str) -> Result<(), InvalidValue> {
    let mut setter = Setter { key, text, result: Ok(()) };
    table.keys(&mut setter);
    setter.result
}

/// Gives tables the method `set_key`.
macro_rules! settable {
    ($($type:ident),*) => {$(
        impl $type {
            /// Sets an optional key to a value in TOML. An error says what is wrong with the value.
            pub fn set_key(&mut self, key: &str, text: &str) -> Result<(), $crate::InvalidValue> {
                $crate::syntax::key_by_name::set(self, key, text)
            }
        }
    )*};
}
pub(crate) use settable;

/// Reads a value from its text in TOML.
pub(crate) fn parse<T: Value>(text: &str) -> Result<T, InvalidValue> {
    let mut cx = Context::new(Source::new("", ""), true);
    let value = DeValue::parse(text).ok().and_then(|value| T::read(&mut cx, "value", &value));
    let label = cx.diagnostics.0.pop().map(|wrong| wrong.label).filter(|label| !label.is_empty());
    value.ok_or_else(|| label.map_or(InvalidValue::Expected(T::FORM), InvalidValue::Diagnosed))
}

struct Setter<'s> {
    key: &'s str,
    text: &'s str,
    result: Result<(), InvalidValue>,
}

impl Visitor for Setter<'_> {
    fn key<T: Value>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        if name == self.key {
            self.result = parse(self.text).map(|value| *field = value);
        }
    }

    fn required<T: Value>(&mut self, _: &'static str, _: &'static str, _: &mut T) {}
    fn tables<T: Entry>(&mut self, _: &'static str, _: &'static str, _: &mut Vec<T>) {}
    fn table<T: Keys>(&mut self, _: &'static str, _: &'static str, _: &mut T) {}
}

/// The values in TOML of those optional keys that have one.
pub(crate) fn get(table: &mut impl Keys, names: &[&'static str]) -> BTreeMap<String, String> {
    let mut getter = Getter { names, texts: BTreeMap::new() };
    table.keys(&mut getter);
    getter.texts
}

struct Getter<'n> {
    names: &'n [&'static str],
    texts: BTreeMap<String, String>,
}

impl Visitor for Getter<'_> {
    fn key<T: Value>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        if self.names.contains(&name) {
            self.texts.extend(field.write().map(|text| (name.to_owned(), text)));
        }
    }

    fn required<T: Value>(&mut self, _: &'static str, _: &'static str, _: &mut T) {}
    fn tables<T: Entry>(&mut self, _: &'static str, _: &'static str, _: &mut Vec<T>) {}
    fn table<T: Keys>(&mut self, _: &'static str, _: &'static str, _: &mut T) {}
}

/// Why a text is no value of a key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidValue {
    /// Reading it gave a diagnostic with this label.
    #[error("{0}")]
    Diagnosed(String),
    /// It does not have this form.
    #[error("expected {0}")]
    Expected(&'static str),
}
