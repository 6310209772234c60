//! Finds the keys that a released form cannot hold. It converts there and back and compares the files, so no list of keys is needed.

use std::collections::BTreeMap;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::{Released, Unreleased};
use crate::{Diagnostic, Diagnostics, Source};

/// The released form of a parsed file, or a mistake for each of the file's keys that it would lose.
pub(super) fn convert_file<T: Released<Working: PartialEq>>(
    working: &T::Working,
    write: fn(&T::Working) -> String,
    source: &Source,
) -> Result<T, Diagnostics> {
    let mistake = |range, what: Unreleased| Diagnostic {
        source: source.clone(),
        range,
        message: what.to_string(),
        label: "run the file with `Trials::of_file` or the `tribunal` command".to_owned(),
        help: None,
    };
    let released = T::from_working(working).map_err(|what| Diagnostics(vec![mistake(0..0, what)]))?;
    let lost = of(&released, working, write);
    if lost.is_empty() {
        return Ok(released);
    }
    // A key that only follows from a setting is dropped: the release accepted that setting, and ignored it.
    let given = values(source.text());
    let wrong =
        Vec::from_iter(lost.into_iter().filter_map(|path| Some(mistake(given.get(&path)?.clone(), Unreleased(path)))));
    if wrong.is_empty() { Ok(released) } else { Err(Diagnostics(wrong).in_order()) }
}

/// The paths of the keys of `working` that `released` has lost, such as `workload[0].compression`.
pub(super) fn of<T: Released<Working: PartialEq>>(
    released: &T,
    working: &T::Working,
    write: fn(&T::Working) -> String,
) -> Vec<String> {
    let back = released.to_working();
    if back == *working {
        return Vec::new();
    }
    let (whole, rest) = (write(working), write(&back));
    let kept = values(&rest);
    // `never` has the properties of `also_never` too.
    let is_lost = |(path, range): &(String, Range<usize>)| {
        path != "expect.also_never" && kept.get(path).is_none_or(|kept| rest[kept.clone()] != whole[range.clone()])
    };
    values(&whole).into_iter().filter(is_lost).map(|(path, _)| path).collect()
}

/// The place of each value that is not a table, by its path.
fn values(text: &str) -> BTreeMap<String, Range<usize>> {
    let mut all = BTreeMap::new();
    for (key, value) in DeTable::parse_recoverable(text).0.get_ref() {
        collect(key.get_ref().to_string(), value, &mut all);
    }
    all
}

fn collect(path: String, value: &Spanned<DeValue<'_>>, all: &mut BTreeMap<String, Range<usize>>) {
    match value.get_ref() {
        DeValue::Table(table) => {
            table.iter().for_each(|(key, value)| collect(format!("{path}.{}", key.get_ref()), value, all))
        }
        DeValue::Array(list) if list.iter().any(|value| value.get_ref().is_table()) => {
            list.iter().enumerate().for_each(|(index, value)| collect(format!("{path}[{index}]"), value, all));
        }
        _ => _ = all.insert(path, value.span()),
    }
}
