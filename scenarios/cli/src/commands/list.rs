//! `tribunal list`.

use serde::Serialize;
use tribunal_common::{Bug, ObsKind, RarePath};
use tribunal_language::files::{catalog, regressions};
use tribunal_language::{Plan, Scenario, faults, reference};
use tribunal_model::{Property, PropertyKind};

use super::args::MessageFormat;
use super::lookup_args::{ListArgs, Listed};
use super::{Exit, json, print};

/// An entry of a list.
#[derive(Serialize)]
pub(super) struct Item {
    r#type: &'static str,
    pub(super) name: String,
    pub(super) about: String,
}

/// Prints the lists.
pub(super) fn list(args: ListArgs) -> Exit {
    const ALL: [Listed; 8] = [
        Listed::Scenarios,
        Listed::Regressions,
        Listed::Checks,
        Listed::Faults,
        Listed::RarePaths,
        Listed::Properties,
        Listed::Bugs,
        Listed::Observations,
    ];
    let chosen = args.what.map_or(ALL.to_vec(), |what| vec![what]);
    for (index, what) in chosen.iter().enumerate() {
        if *what == Listed::Keys {
            print(&reference());
            continue;
        }
        let items = items(*what);
        match args.output.message_format {
            MessageFormat::Json => items.iter().for_each(json::print),
            MessageFormat::Human => {
                let gap = if index == 0 { "" } else { "\n" };
                let width = items.iter().map(|item| item.name.chars().count()).max().unwrap_or(0);
                let lines = items.iter().map(|item| format!("  {:<width$}  {}\n", item.name, item.about));
                print(&format!("{gap}{}\n{}", title(*what), lines.collect::<String>()));
                if *what == Listed::Scenarios {
                    print(&patterns());
                }
            }
        }
    }
    Exit::AllHeld
}

/// What an application may need when its records fail, and the scenario that shows the pattern for it.
const PATTERNS: [(&str, &str); 6] = [
    ("try a record again, then write a dead letter", "failed-records-become-dead-letters"),
    ("the same, and keep the order of each key", "dead-letters-keep-the-order-of-keys"),
    ("let no other record wait for one that fails", "retry-topics-delay-no-other-record"),
    ("store what could not be sent, and send it again", "failed-messages-are-stored-and-sent-again"),
    ("write a row and its message, or neither", "outbox-survives-crashes-of-its-application"),
    ("read, transform and write each record once", "pipeline-processes-each-record-exactly-once"),
];

fn patterns() -> String {
    let lines: String = PATTERNS.iter().map(|(need, scenario)| format!("  {need:<48}  {scenario}\n")).collect();
    let more =
        "docs/reference/patterns.md says what each guarantees, and docs/reference/rust.md has whole applications";
    format!("\nif your application must …\n{lines}{more}\n")
}

fn title(what: Listed) -> &'static str {
    match what {
        Listed::Bugs => "bugs, for --bug",
        Listed::Checks => "configurations, for `check`",
        Listed::Faults => "faults, for [[fault]]",
        Listed::Keys => "keys",
        Listed::Observations => "observations, for `sometimes` and `when = { event = … }`",
        Listed::Properties => "properties, for [expect]",
        Listed::RarePaths => "rare paths, for `rare_paths` of [cluster]",
        Listed::Regressions => "regressions: runs that failed once, and what must hold now",
        Listed::Scenarios => "scenarios of the catalog",
    }
}

/// The entries of a list.
pub(super) fn items(what: Listed) -> Vec<Item> {
    let item = |r#type, name: &str, about: &str| Item { r#type, name: name.to_owned(), about: about.to_owned() };
    match what {
        Listed::Bugs => {
            let entry = |bug: &Bug| match bug.is_checker_only() {
                true => item("checker-bug", bug.id(), &format!("{} (only with `check`)", bug.about())),
                false => item("bug", bug.id(), bug.about()),
            };
            Bug::ALL.iter().map(entry).collect()
        }
        Listed::Checks => tribunal_checker::configuration::Configuration::shipped()
            .map(|config| item("check", config.name(), config.promise().lines().next().unwrap_or_default()))
            .collect(),
        Listed::Faults => faults().into_iter().map(|(name, about)| item("fault", name, about)).collect(),
        Listed::Keys => Vec::new(),
        Listed::Observations => {
            ObsKind::ALL.iter().map(|kind| item("observation", kind.name(), kind.about())).collect()
        }
        Listed::Properties => Property::ALL
            .iter()
            .map(|property| {
                let judged = match property.kind() {
                    PropertyKind::Invariant => "after every event",
                    PropertyKind::Liveness => "after healing",
                    PropertyKind::Service => "during faults",
                    PropertyKind::Validation => "at the end",
                    PropertyKind::Program => {
                        let enabled_by = property.enabled_by().unwrap_or_default();
                        let about = format!("{} (not for [expect]; enabled by {enabled_by})", property.about());
                        return item("program-property", property.name(), &about);
                    }
                };
                let always = if property.always_on() { ", always" } else { "" };
                item("property", property.name(), &format!("{} ({judged}{always})", property.about()))
            })
            .collect(),
        Listed::RarePaths => RarePath::ALL.iter().map(|path| item("rare-path", path.name(), path.about())).collect(),
        Listed::Regressions => regressions()
            .filter_map(|source| Plan::parse(source).ok())
            .map(|plan| item("regression", &plan.scenario, &plan.about))
            .collect(),
        Listed::Scenarios => catalog()
            .filter_map(|source| Scenario::parse(source).ok())
            .map(|scenario| item("scenario", &scenario.name, &scenario.about))
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pattern_names_a_scenario_of_the_catalog() {
        let known = items(Listed::Scenarios);
        for (_, scenario) in PATTERNS {
            assert!(known.iter().any(|item| item.name == scenario), "{scenario}");
        }
    }
}
