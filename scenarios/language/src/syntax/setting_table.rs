//! Settings by Kafka's names, as a file gives them. What they mean is decided in `settings.rs`.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use crate::syntax::keys::{Context, Keys, Value, Visitor, wrong_type};

pub(crate) const CLIENT_RACK: &str = "client.rack";
/// The bytes of an inline name, and of a value with an effect. Both are copied: to nested names, and to other tables.
pub(crate) const MAX_LENGTH: usize = 1 << 10;

/// Values by Kafka's names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Settings(pub BTreeMap<String, String>);

impl Settings {
    /// The value of a setting.
    pub fn get<T: FromStr>(&self, name: &str) -> Option<T> {
        self.0.get(name)?.parse().ok()
    }

    /// The value of a setting in milliseconds.
    pub fn span(&self, name: &str) -> Option<Span> {
        self.get(name).map(Span::from_millis)
    }

    /// Sets a value.
    pub fn set(&mut self, name: &str, value: impl ToString) {
        self.0.insert(name.to_owned(), value.to_string());
    }

    /// The inline table, unless it is empty.
    pub fn to_toml(&self) -> Option<String> {
        self.0.write()
    }

    /// TOML reads a name with dots but without quotes as nested tables.
    fn collect(&mut self, cx: &mut Context, path: &str, name: &str, value: &Spanned<DeValue<'_>>) {
        if name.len() > MAX_LENGTH {
            return cx.error(value.span(), "the name of this setting is too long", "it may have 1 KiB");
        }
        cx.spans.insert(format!("{path}{name}"), value.span());
        let text = match value.get_ref() {
            DeValue::Table(table) => {
                return table
                    .iter()
                    .for_each(|(key, value)| self.collect(cx, path, &format!("{name}.{}", key.get_ref()), value));
            }
            DeValue::String(text) => text.to_string(),
            DeValue::Integer(number) => number.to_string(),
            DeValue::Float(number) => number.to_string(),
            DeValue::Boolean(is) => is.to_string(),
            _ => return wrong_type(cx, value, "a text, a number, true or false").unwrap_or(()),
        };
        self.set(&name[1..], text);
    }
}

impl Value for Settings {
    const FORM: &'static str = "a table such as { \"linger.ms\" = 20 }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Settings> {
        if !value.get_ref().is_table() {
            return wrong_type(cx, value, Self::FORM);
        }
        let mut settings = Settings::default();
        settings.collect(cx, path, "", value);
        Some(settings)
    }

    fn write(&self) -> Option<String> {
        self.to_toml()
    }
}

/// A table that takes settings by Kafka's names.
pub(crate) trait Configurable: Keys + Clone + PartialEq {
    /// Its fields `settings` and `settings_file`.
    fn settings(&mut self) -> (&mut Settings, &mut Option<String>);

    /// Shows these two keys to the visitor.
    fn settings_keys<V: Visitor>(&mut self, v: &mut V) {
        let (settings, file) = self.settings();
        v.key("settings", "A table of settings by Kafka's names. The other keys win over it.", settings);
        v.key(
            "settings_file",
            "A .properties file of such settings, relative to this file. `settings` wins over it.",
            file,
        );
    }
}

/// The keys that a table's file does not have. It takes no part in comparisons: only a library can tell them from defaults.
#[derive(Clone, Debug, Default)]
pub struct Unwritten {
    pub(crate) keys: Vec<&'static str>,
    /// The entries of `settings` that are only Kafka's defaults.
    pub(crate) settings: Vec<&'static str>,
}

impl PartialEq for Unwritten {
    fn eq(&self, _: &Unwritten) -> bool {
        true
    }
}

impl Eq for Unwritten {}

impl Hash for Unwritten {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The broker settings of a command line, as `NAME=VALUE`.
#[derive(Clone, Debug, Default)]
pub struct Overrides {
    /// Those of `--config-file`.
    pub file: Vec<String>,
    /// Those of `--config`.
    pub flags: Vec<String>,
}

/// Implements [`Configurable`] for tables with the fields `settings` and `settings_file`.
macro_rules! configurable {
    ($($type:ident),*) => {$(
        impl $crate::syntax::setting_table::Configurable for $type {
            fn settings(&mut self) -> (&mut $crate::syntax::setting_table::Settings, &mut Option<String>) {
                (&mut self.settings, &mut self.settings_file)
            }
        }
    )*};
}
pub(crate) use configurable;
