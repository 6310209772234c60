//! `settings_file`. Thousands of tables may name one file, so it is read once for each kind of table.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::names::Meaning;
use super::{Given, Givens, Resolver, Scope, is_name};
use crate::files;
use crate::properties::{self, PropertiesError, Property};
use crate::syntax::setting_table::MAX_LENGTH;

/// The number of a file's settings without an effect that are listed. Every plan has that list. Kafka has fewer settings.
const MAX_LISTED: usize = 400;

/// The entries with an effect, by the file's canonical path, the kind of table, and whether that names a client.
pub(super) type Files = BTreeMap<(PathBuf, Scope, bool), Result<Vec<Property>, Arc<PropertiesError>>>;

impl Resolver<'_> {
    /// The settings with an effect in a table's file.
    pub(super) fn read_file(
        &mut self,
        table: &str,
        file: Option<String>,
        scope: Scope,
    ) -> Result<Givens, Arc<PropertiesError>> {
        let Some(file) = file else {
            return Ok(Givens::new());
        };
        let path = Path::new(self.cx.source.name()).parent().unwrap_or(Path::new("")).join(&file);
        let key = (path.canonicalize().unwrap_or_else(|_| path.clone()), scope, self.has_client);
        if !self.files.contains_key(&key) {
            let entries = self.load(&path, &file, scope).map_err(Arc::new);
            self.files.insert(key.clone(), entries);
        }
        let range = self.cx.span(&format!("{table}.settings_file"));
        let given = |Property { line, name, value }: &Property| {
            (name.clone(), Given { value: value.clone(), range: range.clone(), origin: Some(format!("{file}:{line}")) })
        };
        Ok(self.files[&key].as_ref().map_err(Arc::clone)?.iter().map(given).collect())
    }

    /// Returns the entries with an effect, and notes the others.
    fn load(&mut self, path: &Path, file: &str, scope: Scope) -> Result<Vec<Property>, PropertiesError> {
        let text =
            files::read_settings(path).map_err(|source| PropertiesError::Io { path: path.to_owned(), source })?;
        self.cx.settings_bytes += text.len();
        let entries = properties::parse(file, &text)?;
        self.has_settings |= !entries.is_empty();
        let last: BTreeMap<_, _> = entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect();
        let (mut used, mut unused) = (Vec::new(), 0);
        for mut entry in last.into_values() {
            let Ok(meaning @ (Meaning::Ignored | Meaning::Unknown)) = self.meaning(scope, &entry.name, &entry.value)
            else {
                // What is left of an overlong value is still refused, unless the table overrides it.
                entry.value.truncate(entry.value.ceil_char_boundary(MAX_LENGTH + 1));
                used.push(entry);
                continue;
            };
            unused += 1;
            if unused <= MAX_LISTED {
                let is_shown =
                    matches!(meaning, Meaning::Ignored) && entry.name.len() <= MAX_LENGTH || is_name(&entry.name);
                self.ignored.insert(if is_shown { entry.name } else { format!("{file}:{}", entry.line) });
            }
        }
        self.ignored.extend((unused > MAX_LISTED).then(|| format!("{} other entries of {file}", unused - MAX_LISTED)));
        Ok(used)
    }
}
