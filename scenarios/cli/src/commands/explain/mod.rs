//! `tribunal explain NAME`: the meaning of any name that the tool prints.
//!
//! Names and sentences come from their definitions. [`bugs`] and [`properties`] add how they belong together and how to
//! read a report, and [`exits`] adds what to do next.

mod bugs;
mod causes;
mod exits;
mod properties;

use std::sync::LazyLock;

use serde::Serialize;
use tribunal_checker::configuration::Configuration;
use tribunal_common::{Bug, ObsKind, RarePath};
use tribunal_language::files::{catalog, regressions, sweeps};
use tribunal_language::nearest::nearest;
use tribunal_language::{Plan, Scenario, Source, faults, reference};
use tribunal_model::{Excuse, Property};

use super::args::MessageFormat;
use super::lookup_args::ExplainArgs;
use super::wrong::say_error;
use super::{Exit, json, print};
use crate::commands::output::first_upper;

// Built once, because each lookup goes through all of them.
static SCENARIOS: LazyLock<Vec<Source>> = LazyLock::new(|| catalog().chain(sweeps()).collect());
static REGRESSIONS: LazyLock<Vec<Source>> = LazyLock::new(|| regressions().collect());
static CONFIGURATIONS: LazyLock<Vec<Configuration>> = LazyLock::new(|| Configuration::shipped().collect());
static REFERENCE: LazyLock<String> = LazyLock::new(reference);

/// The explanation of a name.
#[derive(Serialize)]
struct Explanation {
    r#type: &'static str,
    /// The kind of thing: a property, a planted bug, an exit code.
    kind: &'static str,
    name: String,
    text: String,
}

/// Explains everything with this name.
pub(super) fn explain(args: &ExplainArgs) -> Exit {
    let name = args.name.trim().trim_matches('`');
    let found = explanations(name);
    if found.is_empty() {
        let names = names();
        let is_code = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit());
        let hint = match nearest(name, names.iter().map(String::as_str)) {
            _ if is_code => {
                let codes: Vec<String> = Exit::ALL.iter().map(|(exit, _)| (*exit as u8).to_string()).collect();
                format!("exit codes are {}", codes.join(", "))
            }
            Some(near) => format!("did you mean `{near}`?"),
            None => "`tribunal list` shows the names that can be explained".to_owned(),
        };
        say_error(format!("there is nothing named `{name}`; {hint}"), args.output);
        return Exit::Usage;
    }
    for (index, explanation) in found.iter().enumerate() {
        match args.output.message_format {
            MessageFormat::Json => json::print(explanation),
            MessageFormat::Human => {
                let gap = if index == 0 { "" } else { "\n" };
                print(&format!("{gap}{} ({})\n{}", explanation.name, explanation.kind, explanation.text));
            }
        }
    }
    Exit::AllHeld
}

/// The explanations of everything with this name. For example, `crash` is a fault and a key of the language.
fn explanations(name: &str) -> Vec<Explanation> {
    let explanation = |kind, name: &str, text| Explanation { r#type: "explanation", kind, name: name.to_owned(), text };
    let same = |other: &str| is_same(other, name);
    let mut all = Vec::new();
    let property =
        Property::from_name(&plain(name)).or_else(|| Property::OF_CLUSTER.iter().copied().find(|p| same(p.name())));
    all.extend(property.map(|property| {
        let kind = if property.is_of_program() { "property of your program" } else { "property" };
        explanation(kind, property.name(), properties::text(property))
    }));
    all.extend(Bug::from_id(name).map(|bug| explanation("planted bug", bug.id(), bugs::text(bug))));
    all.extend(Excuse::ALL.iter().filter(|rule| same(rule.name())).map(|rule| {
        let ([event, covers, source], basis) = (rule.texts(), rule.basis().text());
        let applies = if rule.is_standing() { "always" } else { "if `excuse` in [expect] names it" };
        let text = format!("Event: {event}\nCovers: {covers}\nSource: {basis}; {source}\nApplies: {applies}\n");
        explanation("excuse", rule.name(), text)
    }));
    all.extend(name.parse().ok().and_then(exits::text).map(|text| explanation("exit code", name, text)));
    for (fault, about) in faults().into_iter().filter(|(fault, _)| same(fault)) {
        let keys = section(&format!("{fault} = {{ … }}"));
        let keys = if keys.is_empty() { keys } else { format!("Its keys, with their defaults:\n{keys}") };
        let text = format!("{about}\n{keys}Use it as an action of a [[fault]]: tribunal list keys\n");
        all.push(explanation("fault", fault, text));
    }
    for seen in ObsKind::ALL.iter().filter(|kind| same(kind.name())) {
        let text = format!(
            "{}.\nName it in `sometimes` of [expect] to require it, or in `when = {{ event = \"{}\" }}` of a [[fault]] to wait for it.\n",
            first_upper(seen.about()),
            seen.name()
        );
        all.push(explanation("observation", seen.name(), text));
    }
    for path in RarePath::ALL.iter().filter(|path| same(path.name())) {
        let text = format!(
            "{}.\nThe broker is right either way. Switch it on with `rare_paths = [\"{}\"]` in [cluster]; hunts do so at random.\n",
            first_upper(path.about()),
            path.name()
        );
        all.push(explanation("rare path", path.name(), text));
    }
    for source in SCENARIOS.iter().filter(|source| same(stem(source.name()))) {
        let path = source.name().to_owned();
        if let Ok(scenario) = Scenario::parse(source.clone()) {
            let command = if path.contains("/sweeps/") { "sweep" } else { "run" };
            let text = format!("{}\nFile: {path}\nNext: tribunal {command} {}\n", scenario.about, scenario.name);
            all.push(explanation("scenario", &scenario.name, text));
        }
    }
    for source in REGRESSIONS.iter().filter(|source| same(stem(source.name()))) {
        let path = source.name().to_owned();
        let story: Vec<&str> = source.text().lines().map_while(|line| line.strip_prefix("# ")).collect();
        let story = story.join("\n");
        if let Ok(plan) = Plan::parse(source.clone()) {
            let text = format!("{story}\nNow: {}\nFile: {path}\nNext: tribunal replay {path}\n", plan.about);
            all.push(explanation("regression", &plan.scenario, text));
        }
    }
    for config in CONFIGURATIONS.iter().filter(|config| same(config.name())) {
        let text = format!("{}\nNext: tribunal check {}\n", config.promise(), config.name());
        all.push(explanation("configuration of the checker", config.name(), text));
    }
    let keys = keys(name);
    if !keys.is_empty() {
        all.push(explanation("key of the scenario language", name, keys));
    }
    all
}

/// Every name that can be explained.
pub(super) fn names() -> Vec<String> {
    let mut names: Vec<String> = Property::ALL.iter().map(|property| property.name().to_owned()).collect();
    names.extend(Bug::ALL.iter().map(|bug| bug.id().to_owned()));
    names.extend(Excuse::ALL.iter().map(|rule| rule.name().to_owned()));
    names.extend(faults().into_iter().map(|(name, _)| name.to_owned()));
    names.extend(ObsKind::ALL.iter().map(|kind| kind.name().to_owned()));
    names.extend(RarePath::ALL.iter().map(|path| path.name().to_owned()));
    names.extend(SCENARIOS.iter().chain(&*REGRESSIONS).map(|source| stem(source.name()).to_owned()));
    names.extend(CONFIGURATIONS.iter().map(|config| config.name().to_owned()));
    names.extend(Exit::ALL.iter().map(|(exit, _)| (*exit as u8).to_string()));
    names.extend(REFERENCE.lines().filter_map(key_of).map(str::to_owned));
    names
}

/// The lines of the reference whose key or Kafka setting has this name, each below its table.
fn keys(name: &str) -> String {
    let (mut table, mut told, mut text) = ("", "", String::new());
    for line in REFERENCE.lines() {
        if !line.is_empty() && !line.starts_with(' ') {
            table = line;
        }
        let setting = name.contains('.') && line.split([' ', ',', ';']).any(|word| word == name);
        if key_of(line).is_some_and(|key| is_same(key, name)) || setting {
            if told != table {
                text += &format!("{table}\n");
                told = table;
            }
            text += &format!("{line}\n");
        }
    }
    text
}

/// The key that a line of the reference defines, if any.
fn key_of(line: &str) -> Option<&str> {
    let key = line.strip_prefix("  ")?.split(' ').next()?;
    let is_name = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    (!key.is_empty() && key.chars().all(is_name)).then_some(key)
}

/// The lines of the reference below a title.
fn section(title: &str) -> String {
    let lines = REFERENCE.lines().skip_while(|line| *line != title).skip(1).take_while(|line| line.starts_with(' '));
    lines.map(|line| format!("{line}\n")).collect()
}

/// A name without the differences that people mix up: case, `_` and `-`.
fn plain(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', "-")
}

fn is_same(one: &str, other: &str) -> bool {
    one.len() == other.len() && plain(one) == plain(other)
}

fn stem(path: &str) -> &str {
    let file = path.rsplit('/').next().unwrap_or(path);
    file.strip_suffix(".toml").unwrap_or(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_listed_name_is_explained() {
        for name in names() {
            let all = explanations(&name);
            assert!(!all.is_empty(), "{name}");
            for explanation in all {
                assert!(
                    explanation.text.ends_with('\n') && explanation.text.len() > 20,
                    "{name}: {}",
                    explanation.text
                );
            }
        }
    }

    #[test]
    fn names_are_found_in_any_spelling() {
        for name in
            ["lost-write", "LOST_WRITE", "kip-101", "g1a", "slow-disk", "slow_disk", "100", "min.insync.replicas"]
        {
            assert!(!explanations(name).is_empty(), "{name}");
        }
        for name in ["", " ", "=", "7", "lost-writes", "a.b"] {
            assert!(explanations(name).is_empty(), "{name}");
        }
    }
}
