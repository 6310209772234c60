//! One definition of each table's keys, for reading, writing and documenting it.
//!
//! A type that is a table implements [`Keys`]: it shows each of its keys, with a sentence and the field, to a
//! [`Visitor`]. Visitors read the fields from a file, write them, or list them. So a written plan reads back as itself,
//! and the reference cannot be out of date.

use std::collections::BTreeMap;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::diagnostic::{Diagnostic, Diagnostics};
use super::source::Source;
use crate::nearest::suggestion;

/// The number of mistakes that are reported. Each repeats its line, which may be the whole file.
const MAX_MISTAKES: usize = 100;

/// A type that is a table of a file. Its `Default` has the defaults of its keys.
pub(crate) trait Keys: Default {
    /// Shows each key to the visitor.
    fn keys<V: Visitor>(&mut self, v: &mut V);
}

/// A visitor of all keys of a table.
pub(crate) trait Visitor {
    /// Visits an optional key; `field` has its default.
    fn key<T: Value>(&mut self, name: &'static str, about: &'static str, field: &mut T);

    /// Visits a required key.
    fn required<T: Value>(&mut self, name: &'static str, about: &'static str, field: &mut T);
    /// Visits the tables `[[name]]`.
    fn tables<T: Entry>(&mut self, name: &'static str, about: &'static str, field: &mut Vec<T>);
    /// Visits the table `[name]`.
    fn table<T: Keys>(&mut self, name: &'static str, about: &'static str, field: &mut T);
}

/// A `[[table]]` of the file. Usually this is a type with [`Keys`], unless one key decides which others exist.
pub(crate) trait Entry: Sized {
    /// Reads the table. None if it is too wrong to be read; the mistakes are in `cx`.
    fn read(cx: &mut Context, table: &mut Table<'_>) -> Option<Self>;
    /// Writes its keys.
    fn write(&self, writer: &mut Writer);
    /// Shows every possible key to the visitor that lists them.
    fn list<V: Visitor>(v: &mut V);
}

impl<T: Keys + Clone> Entry for T {
    fn read(cx: &mut Context, table: &mut Table<'_>) -> Option<T> {
        Some(read_keys(cx, table))
    }
    fn write(&self, writer: &mut Writer) {
        self.clone().keys(writer);
    }
    fn list<V: Visitor>(v: &mut V) {
        T::default().keys(v);
    }
}

/// A type that is a value in a file.
pub(crate) trait Value: Sized {
    /// Its form, for messages and the reference: `a duration, such as "3s"`.
    const FORM: &'static str;
    /// Reads the value. None if it is wrong; the mistake is in `cx`.
    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Self>;
    /// The value's text in a file. None leaves the key out.
    fn write(&self) -> Option<String>;
}

/// The state of reading a file: the place of each value, and the mistakes.
pub(crate) struct Context {
    pub(crate) source: Source,
    /// Whether the file is a plan, in which everything is explicit, or a scenario.
    pub(crate) plan: bool,
    pub(crate) clients: Clients,
    pub(crate) overrides: crate::syntax::setting_table::Overrides,
    /// The size of the files of settings that were read.
    pub(crate) settings_bytes: usize,
    pub(crate) spans: BTreeMap<String, Range<usize>>,
    pub(crate) diagnostics: Diagnostics,
}

/// The clients of the cluster. If the workloads are not the only ones, a file may be without any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clients {
    /// Those of the file.
    Workloads,
    /// Also the applications of a test.
    Applications,
    /// Also programs outside, which connect to real brokers.
    Real,
}

impl Context {
    pub(crate) fn new(source: Source, plan: bool) -> Context {
        Context {
            source,
            plan,
            clients: Clients::Workloads,
            overrides: Default::default(),
            settings_bytes: 0,
            spans: BTreeMap::new(),
            diagnostics: Diagnostics::default(),
        }
    }

    /// Reports a mistake at a range of bytes.
    pub(crate) fn error(&mut self, range: Range<usize>, message: impl Into<String>, label: impl Into<String>) {
        self.push(range, message.into(), label.into(), None);
    }

    /// Reports a mistake at a range of bytes, with help.
    pub(crate) fn error_help(
        &mut self,
        range: Range<usize>,
        message: impl Into<String>,
        label: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.push(range, message.into(), label.into(), Some(help.into()));
    }

    /// Reports a mistake at the value of a key, given by its path (`topic[0].replication`). A value has at most one
    /// mistake, because a check of a value that could not be read would only report a consequence.
    pub(crate) fn error_at(&mut self, path: &str, message: impl Into<String>, label: impl Into<String>) {
        let range = self.span(path);
        let known = self.diagnostics.0.iter().filter(|known| known.source == self.source).map(|known| &known.range);
        let follows = match self.has(path) && !self.has(&format!("{path}[0]")) {
            true => known.clone().any(|known| *known == range),
            // The check concerns a table or a list that has a mistake inside.
            false => known.clone().any(|known| range.start <= known.start && known.end <= range.end),
        };
        if follows {
            return;
        }
        self.error(range, message, label);
    }

    /// The range of a key's value. Without the key, the range of the table around it.
    pub(crate) fn span(&self, path: &str) -> Range<usize> {
        let mut path = path;
        loop {
            if let Some(range) = self.spans.get(path) {
                return range.clone();
            }
            match path.rfind(['.', '[']) {
                Some(end) => path = &path[..end],
                None => return 0..0,
            }
        }
    }

    /// Whether the file has the key.
    pub(crate) fn has(&self, path: &str) -> bool {
        self.spans.contains_key(path)
    }

    /// The line of a key's value, from 1.
    pub(crate) fn line(&self, path: &str) -> u32 {
        self.source.position(self.span(path).start).line as u32
    }

    /// Whether no more mistakes are reported.
    pub(crate) fn is_full(&self) -> bool {
        self.diagnostics.0.len() >= MAX_MISTAKES
    }

    fn push(&mut self, range: Range<usize>, message: String, label: String, help: Option<String>) {
        if !self.is_full() {
            self.diagnostics.0.push(Diagnostic { source: self.source.clone(), range, message, label, help });
        }
    }
}

/// A table while it is being read.
pub(crate) struct Table<'t> {
    table: &'t DeTable<'t>,
    /// Its path; empty for the file itself.
    pub(crate) path: String,
    /// Its header, or the whole inline table.
    pub(crate) range: Range<usize>,
    /// Its name in messages.
    title: String,
    known: Vec<&'static str>,
    lenient: bool,
    /// Keys that belong to another table, with a sentence that says where.
    pub(crate) elsewhere: Vec<(&'static str, &'static str)>,
}

impl<'t> Table<'t> {
    pub(crate) fn new(
        cx: &mut Context,
        path: String,
        title: String,
        value: &'t DeTable<'t>,
        range: Range<usize>,
    ) -> Self {
        cx.spans.insert(path.clone(), range.clone());
        Table { table: value, path, range, title, known: Vec::new(), lenient: false, elsewhere: Vec::new() }
    }

    pub(crate) fn path_of(&self, key: &str) -> String {
        if self.path.is_empty() { key.to_owned() } else { format!("{}.{key}", self.path) }
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.table.contains_key(key)
    }

    /// The range of a key, without its value.
    pub(crate) fn key_range(&self, key: &str) -> Range<usize> {
        self.table.get_key_value(key).map_or(self.range.clone(), |(key, _)| key.span())
    }

    /// Reads a key into `field`. Returns whether the table has the key.
    pub(crate) fn take<T: Value>(&mut self, cx: &mut Context, name: &'static str, field: &mut T) -> bool {
        self.known.push(name);
        let Some(value) = self.table.get(name) else { return false };
        let path = self.path_of(name);
        cx.spans.insert(path.clone(), value.span());
        if let Some(value) = T::read(cx, &path, value) {
            *field = value;
        }
        true
    }

    pub(crate) fn missing(&self, cx: &mut Context, name: &str, form: &str) {
        let message = format!("missing key `{name}` in {}", self.title);
        cx.error(self.range.clone(), message, format!("needs `{name}`, {form}"));
    }

    /// Accepts every key. A mistake in the table makes its keys meaningless.
    pub(crate) fn accept_all(&mut self) {
        self.lenient = true;
    }

    /// The keys that have not been read so far.
    pub(crate) fn unknown(&self) -> impl Iterator<Item = &'t Spanned<DeString<'t>>> {
        let known = &self.known;
        self.table.keys().filter(move |key| !self.lenient && !known.contains(&key.get_ref().as_ref()))
    }

    /// Reports unknown keys. Called when all known keys have been read.
    pub(crate) fn finish(self, cx: &mut Context) {
        for key in self.unknown().take(MAX_MISTAKES) {
            let name: &str = key.get_ref();
            let message = format!("unknown key `{name}` in {}", self.title);
            match self.elsewhere.iter().find(|(key, _)| *key == name) {
                Some((_, place)) => cx.error(key.span(), message, *place),
                None => cx.error(key.span(), message, suggestion(name, &self.known)),
            }
        }
    }
}

/// Reads a table by its keys.
pub(crate) fn read_keys<T: Keys>(cx: &mut Context, table: &mut Table<'_>) -> T {
    let mut value = T::default();
    value.keys(&mut Reader { cx, table });
    value
}

/// Reads a value that is an inline table.
pub(crate) fn read_inline<T: Keys>(
    cx: &mut Context,
    path: &str,
    value: &Spanned<DeValue<'_>>,
    form: &str,
) -> Option<T> {
    let Some(inner) = value.get_ref().as_table() else {
        return wrong_type(cx, value, form);
    };
    let title = format!("`{}`", path.rsplit('.').next().unwrap_or(path));
    let mut table = Table::new(cx, path.to_owned(), title, inner, value.span());
    if path.starts_with("fault") {
        table.elsewhere = FAULT_KEYS.to_vec();
    }
    let value = read_keys(cx, &mut table);
    table.finish(cx);
    Some(value)
}

/// Keys of a fault that are often written inside its action.
const FAULT_KEYS: &[(&str, &str)] = &[
    ("restart_after", "`restart_after` stands beside the action, not inside it"),
    ("heal_after", "`heal_after` stands beside the action, not inside it"),
    ("for", "`for` stands beside the action, not inside it"),
    ("after", "`after` stands beside the trigger, not inside it"),
];

/// Keys of the file that are often written below the header of a table.
const FILE_KEYS: &[(&str, &str)] = &[
    ("name", "`name` stands at the top of the file, before the first table"),
    ("about", "`about` stands at the top of the file, before the first table"),
    ("seeds", "`seeds` stands at the top of the file, before the first table"),
    ("duration", "`duration` stands at the top of the file, before the first table"),
];

/// Reports a value of the wrong type.
pub(crate) fn wrong_type<T>(cx: &mut Context, value: &Spanned<DeValue<'_>>, form: &str) -> Option<T> {
    cx.error(value.span(), format!("expected {form}, found {}", article(value)), "");
    None
}

/// The type of a value, with its article.
fn article(value: &Spanned<DeValue<'_>>) -> String {
    let found = value.get_ref().type_str();
    format!("{} {found}", if found.starts_with(['a', 'i']) { "an" } else { "a" })
}

struct Reader<'r, 't> {
    cx: &'r mut Context,
    table: &'r mut Table<'t>,
}

impl Visitor for Reader<'_, '_> {
    fn key<T: Value>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        self.table.take(self.cx, name, field);
    }

    fn required<T: Value>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        if !self.table.take(self.cx, name, field) {
            self.table.missing(self.cx, name, T::FORM);
        }
    }

    fn tables<T: Entry>(&mut self, name: &'static str, _: &'static str, field: &mut Vec<T>) {
        self.table.known.push(name);
        let Some(value) = self.table.table.get(name) else { return };
        let path = self.table.path_of(name);
        let Some(array) = value.get_ref().as_array() else {
            let message = format!("expected tables, each with the header [[{name}]], found {}", article(value));
            return self.cx.error(value.span(), message, format!("write [[{name}]]"));
        };
        for (index, element) in array.iter().enumerate() {
            let Some(inner) = element.get_ref().as_table() else {
                wrong_type::<()>(self.cx, element, &format!("a table with the header [[{name}]]"));
                continue;
            };
            let title = format!("[[{name}]]");
            let mut table = Table::new(self.cx, format!("{path}[{index}]"), title, inner, element.span());
            field.extend(T::read(self.cx, &mut table));
            table.finish(self.cx);
        }
    }

    fn table<T: Keys>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        self.table.known.push(name);
        let Some(value) = self.table.table.get(name) else { return };
        let path = self.table.path_of(name);
        let Some(inner) = value.get_ref().as_table() else {
            return wrong_type(self.cx, value, &format!("a table with the header [{name}]")).unwrap_or(());
        };
        let mut table = Table::new(self.cx, path, format!("[{name}]"), inner, value.span());
        table.elsewhere = FILE_KEYS.to_vec();
        *field = read_keys(self.cx, &mut table);
        table.finish(self.cx);
    }
}

/// Writes tables as TOML, with every key, in the order of their definition.
#[derive(Default)]
pub(crate) struct Writer {
    out: String,
    /// The keys of the inline table that is being written, if any.
    inline: Option<Vec<String>>,
    /// The keys that are not written.
    pub(crate) left_out: Vec<&'static str>,
}

impl Writer {
    pub(crate) fn finish(self) -> String {
        self.out
    }

    /// Writes a comment, with one `#` line for each line of `text`.
    pub(crate) fn comment(&mut self, text: &str) {
        for line in text.lines() {
            self.out += &format!("# {line}\n");
        }
    }

    fn line(&mut self, name: &str, text: Option<String>) {
        let Some(text) = text.filter(|_| !self.left_out.contains(&name)) else { return };
        match &mut self.inline {
            Some(entries) => entries.push(format!("{name} = {text}")),
            None => self.out += &format!("{name} = {text}\n"),
        }
    }
}

/// The text of a table as an inline table.
pub(crate) fn write_inline<T: Keys + Clone>(value: &T) -> String {
    let mut writer = Writer { inline: Some(Vec::new()), ..Writer::default() };
    value.clone().keys(&mut writer);
    format!("{{ {} }}", writer.inline.unwrap_or_default().join(", "))
}

impl Visitor for Writer {
    fn key<T: Value>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        self.line(name, field.write());
    }

    fn required<T: Value>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        self.line(name, field.write());
    }

    fn tables<T: Entry>(&mut self, name: &'static str, _: &'static str, field: &mut Vec<T>) {
        for entry in field {
            self.out += &format!("\n[[{name}]]\n");
            entry.write(self);
        }
    }

    fn table<T: Keys>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        let before = self.out.len();
        self.out += &format!("\n[{name}]\n");
        let header = self.out.len();
        field.keys(self);
        // A table without keys is left out.
        if self.out.len() == header {
            self.out.truncate(before);
        }
    }
}

/// Makes a type with [`Keys`] a value that is written as an inline table. The text is its [`Value::FORM`].
macro_rules! inline_table {
    ($type:ident, $form:literal) => {
        impl $crate::syntax::keys::Value for $type {
            const FORM: &'static str = $form;
            fn read(
                cx: &mut $crate::syntax::keys::Context,
                path: &str,
                value: &toml::Spanned<toml::de::DeValue<'_>>,
            ) -> Option<$type> {
                $crate::syntax::keys::read_inline(cx, path, value, $form)
            }
            fn write(&self) -> Option<String> {
                Some($crate::syntax::keys::write_inline(self))
            }
        }
    };
}

/// Defines the keys of types that are inline tables.
macro_rules! tables {
    ($($type:ident, $form:literal, |$this:ident, $v:ident| $keys:block;)*) => {$(
        impl $crate::syntax::keys::Keys for $type {
            fn keys<V: $crate::syntax::keys::Visitor>(&mut self, $v: &mut V) {
                let $this = self;
                $keys
            }
        }
        $crate::syntax::keys::inline_table!($type, $form);
    )*};
}

/// Defines the defaults of tables.
macro_rules! defaults {
    ($($type:ident $default:expr;)*) => {
        $(impl Default for $type { fn default() -> $type { $default } })*
    };
}

pub(crate) use {defaults, inline_table, tables};

/// The text of a value without the optional keys that have their defaults, except those in `kept`.
pub(crate) fn write_brief<T: Keys + Value + Clone>(value: &T, kept: &[&str]) -> String {
    let (mut given, mut defaults) = (OptionalKeys::default(), OptionalKeys::default());
    value.clone().keys(&mut given);
    T::default().keys(&mut defaults);
    let at_default = given.0.into_iter().filter(|key| defaults.0.contains(key)).map(|(name, _)| name);
    let left_out = Vec::from_iter(at_default.filter(|name| !kept.contains(name)));
    if left_out.is_empty() {
        return value.write().unwrap_or_default();
    }
    let mut writer = Writer { inline: Some(Vec::new()), left_out, ..Writer::default() };
    value.clone().keys(&mut writer);
    format!("{{ {} }}", writer.inline.unwrap_or_default().join(", "))
}

/// The optional keys of a table, each with its value.
#[derive(Default)]
struct OptionalKeys(Vec<(&'static str, Option<String>)>);

impl Visitor for OptionalKeys {
    fn key<T: Value>(&mut self, name: &'static str, _: &'static str, field: &mut T) {
        self.0.push((name, field.write()));
    }
    fn required<T: Value>(&mut self, _: &'static str, _: &'static str, _: &mut T) {}
    fn tables<T: Entry>(&mut self, _: &'static str, _: &'static str, _: &mut Vec<T>) {}
    fn table<T: Keys>(&mut self, _: &'static str, _: &'static str, _: &mut T) {}
}
