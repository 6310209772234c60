//! The settings in which groups differ, from the plans of their runs.

use std::collections::BTreeMap;

use toml::{Table, Value};
use tribunal_contract::SortedSet;

use super::Comparison;

/// The keys of a plan that say where it comes from, or what is expected of it, and not what happens.
const NO_SETTINGS: [&str; 9] =
    ["about", "clock_offsets", "expect", "format", "found", "path", "scenario", "seed", "tribunal"];

/// The value of each setting; `None` if it differs between the runs of a group.
#[derive(Clone, Debug, Default)]
pub(super) struct Settings(BTreeMap<String, Option<String>>);

impl Settings {
    /// Empty for a run without a plan.
    pub(super) fn of(plan: &str) -> Settings {
        let mut settings = Settings::default();
        let plan = plan.parse::<Table>().unwrap_or_default();
        for (key, value) in plan.iter().filter(|(key, _)| !NO_SETTINGS.contains(&key.as_str())) {
            settings.add(key.clone(), value);
        }
        // This key changes nothing that happens, but it defines the availability.
        if let Some(within) = plan.get("expect").and_then(|expect| expect.get("available_within")) {
            settings.add("expect.available_within".to_owned(), within);
        }
        settings
    }

    pub(super) fn set(&mut self, key: &str, value: String) {
        self.0.insert(key.to_owned(), Some(value));
    }

    fn add(&mut self, key: String, value: &Value) {
        match value {
            Value::Table(table) => {
                let inner = table.iter().filter(|(inner, _)| *inner != "line");
                inner.for_each(|(inner, value)| self.add(format!("{key}.{inner}"), value));
            }
            Value::Array(tables) if tables.first().is_some_and(Value::is_table) => {
                for (number, table) in (1..).zip(tables) {
                    self.add(if number == 1 { key.clone() } else { format!("{key} {number}") }, table);
                }
            }
            Value::String(text) => self.set(&key, text.clone()),
            other => self.set(&key, other.to_string()),
        }
    }

    /// Keeps the values that another run has too.
    pub(super) fn merge(&mut self, mut other: Settings) {
        for (key, value) in &mut self.0 {
            if other.0.remove(key).flatten() != *value {
                *value = None;
            }
        }
        self.0.extend(other.0.into_keys().map(|key| (key, None)));
    }
}

impl Comparison {
    /// Each setting that differs, followed by its value in each group that has runs.
    pub fn different_settings(&self) -> Vec<Vec<String>> {
        let keys: SortedSet<&String> = self.groups.iter().flat_map(|group| group.settings.0.keys()).collect();
        // The settings of a group without runs are unknown, and must not count as a difference.
        let groups = Vec::from_iter(self.groups.iter().filter(|group| !group.runs.is_empty()));
        let mut rows = Vec::new();
        for key in keys {
            let values = Vec::from_iter(groups.iter().map(|group| group.settings.0.get(key)));
            // What only some seeds draw, such as a random fault, is no difference between the groups.
            let is_fixed_in_a_group = values.iter().any(|value| matches!(value, Some(Some(_))));
            let differs = values.iter().any(|value| *value != values[0]);
            if is_fixed_in_a_group && differs {
                let mut row = vec![key.clone()];
                row.extend(values.into_iter().map(|value| match value {
                    Some(Some(text)) => text.clone(),
                    Some(None) => "varies".to_owned(),
                    None => "not set".to_owned(),
                }));
                rows.push(row);
            }
        }
        rows
    }
}
