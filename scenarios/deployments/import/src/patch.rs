//! The two kinds of patches, as Kustomize applies them to custom resources.

use crate::yaml::Yaml;

/// Whether a strategic merge patch removes the value that it stands for.
pub(crate) fn deletes(patch: &Yaml) -> bool {
    *patch == Yaml::Null || patch["$patch"].text() == Some("delete")
}

/// Applies a strategic merge patch. Kustomize knows no merge keys of custom resources, so it replaces their lists.
pub(crate) fn merge(into: &mut Yaml, patch: &Yaml) {
    match patch {
        Yaml::Map(changes) => {
            if into.map().is_none() || patch["$patch"].text() == Some("replace") {
                *into = Yaml::Map(Default::default());
            }
            for (key, change) in changes.iter().filter(|(key, _)| *key != "$patch") {
                match into {
                    Yaml::Map(map) if deletes(change) => drop(map.remove(key)),
                    _ => merge(into.entry(&[key]), change),
                }
            }
        }
        Yaml::List(items) => *into = Yaml::List(items.iter().filter(|item| !item.has_any("$patch")).cloned().collect()),
        _ => *into = patch.clone(),
    }
}

/// Applies one operation of a JSON patch (RFC 6902). Kustomize also takes negative indexes, and `replace` for a missing
/// key, which the libraries for Rust refuse.
pub(crate) fn operate(document: &mut Yaml, operation: &Yaml) -> Result<(), OperationError> {
    let text = |key| operation[key].text().ok_or(OperationError::MissingKey(key));
    let (name, path, value) = (text("op")?, text("path")?, &operation["value"]);
    let done = match name {
        "add" => put(document, path, value.clone(), true),
        "copy" => find(document, text("from")?).cloned().and_then(|value| put(document, path, value, true)),
        "move" => take(document, text("from")?).and_then(|value| put(document, path, value, true)),
        "remove" => take(document, path).map(drop),
        "replace" => put(document, path, value.clone(), false),
        "test" if find(document, path).map_or(&Yaml::Null, |found| &*found) == value => Some(()),
        "test" => return Err(OperationError::TestFailed { path: path.to_owned() }),
        _ => return Err(OperationError::Unknown(name.to_owned())),
    };
    done.ok_or_else(|| OperationError::NoSuchPath { operation: name.to_owned(), path: path.to_owned() })
}

fn find<'y>(document: &'y mut Yaml, pointer: &str) -> Option<&'y mut Yaml> {
    pointer.split('/').skip(1).try_fold(document, |value, key| match value {
        Yaml::Map(map) => map.get_mut(&unescaped(key)),
        Yaml::List(items) => index(key, items.len()).map(|at| &mut items[at]),
        _ => None,
    })
}

/// In a list, `inserts` moves the later items back.
fn put(document: &mut Yaml, pointer: &str, value: Yaml, inserts: bool) -> Option<()> {
    let (parent, key) = pointer.rsplit_once('/')?;
    match find(document, parent)? {
        Yaml::Map(map) => drop(map.insert(unescaped(key), value)),
        Yaml::List(items) if inserts && key == "-" => items.push(value),
        Yaml::List(items) if inserts => items.insert(index(key, items.len() + 1)?, value),
        Yaml::List(items) => {
            let at = index(key, items.len())?;
            items[at] = value;
        }
        _ => return None,
    }
    Some(())
}

fn take(document: &mut Yaml, pointer: &str) -> Option<Yaml> {
    let (parent, key) = pointer.rsplit_once('/')?;
    match find(document, parent)? {
        Yaml::Map(map) => map.remove(&unescaped(key)),
        Yaml::List(items) => index(key, items.len()).map(|at| items.remove(at)),
        _ => None,
    }
}

fn index(key: &str, length: usize) -> Option<usize> {
    match key.strip_prefix('-') {
        Some(from_end) => length.checked_sub(from_end.parse().ok()?),
        None => key.parse().ok(),
    }
    .filter(|at| *at < length)
}

fn unescaped(key: &str) -> String {
    key.replace("~1", "/").replace("~0", "~")
}

/// Why an operation of a JSON patch cannot be applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OperationError {
    #[error("an operation has no `{0}`")]
    MissingKey(&'static str),
    #[error("`{0:.20}` is none of add, copy, move, remove, replace and test")]
    Unknown(String),
    #[error("`{operation}` of {path} names a path that does not exist")]
    NoSuchPath { operation: String, path: String },
    #[error("`test` finds another value at {path}")]
    TestFailed { path: String },
}
