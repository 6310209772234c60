//! `columns`: how a scenario names the columns of its CSV file.

use toml::Spanned;
use toml::de::DeValue;

use crate::syntax::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};

/// The file's own column names. `None` is the standard name, and an empty name stands for no column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Columns {
    key: Option<String>,
    value: Option<String>,
    timestamp: Option<String>,
    pub(super) headers: Option<String>,
    pub(super) timestamp_format: Option<String>,
}

impl Columns {
    pub(super) const ROLES: [&'static str; 4] = ["key", "value", "timestamp", "headers"];

    /// The names in the order of [`Columns::ROLES`].
    pub(super) fn names(&self) -> [&str; 4] {
        let own = [&self.key, &self.value, &self.timestamp, &self.headers];
        std::array::from_fn(|at| own[at].as_deref().unwrap_or(Columns::ROLES[at]).trim())
    }
}

impl Keys for Columns {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("key", "The column of keys; \"\" for none.", &mut self.key);
        v.key("value", "The column of values.", &mut self.value);
        v.key("timestamp", "The column of timestamps.", &mut self.timestamp);
        v.key("headers", "The column of headers; \"\" for none.", &mut self.headers);
        v.key("timestamp_format", "A strptime format, such as \"%d/%m/%Y %H:%M\".", &mut self.timestamp_format);
    }
}

impl Value for Columns {
    const FORM: &'static str = "column names, such as { key = \"Customer\" }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Columns> {
        read_inline(cx, path, value, Self::FORM)
    }

    fn write(&self) -> Option<String> {
        Some(write_inline(self))
    }
}
