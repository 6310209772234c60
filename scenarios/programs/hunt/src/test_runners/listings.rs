//! Reads the tests from what a runner has printed.

use std::path::Path;

use regex_lite::escape;
use serde_json::Value;
use tribunal_contract::SortedMap;

use super::{Kind, Test, pattern};

/// The tests by their names.
#[derive(Default)]
struct Listed(SortedMap<String, Test>);

impl Listed {
    fn add(&mut self, name: &str, selector: String) -> &mut Test {
        let test = self.0.entry(name.to_owned()).or_insert_with(|| Test { name: name.to_owned(), ..Test::default() });
        test.selectors.insert(selector);
        test
    }

    /// Vitest writes its report in the same form.
    fn add_of_jest(&mut self, output: &str) {
        let folder = std::env::current_dir().unwrap_or_default();
        for file in items_in(output, "testResults") {
            let path = Path::new(file["name"].as_str().unwrap_or_default());
            let path = path.strip_prefix(&folder).unwrap_or(path).display().to_string();
            for test in file["assertionResults"].as_array().into_iter().flatten() {
                let titles = test["ancestorTitles"].as_array().into_iter().flatten().chain([&test["title"]]);
                let titles = Vec::from_iter(titles.filter_map(Value::as_str).filter(|title| !title.is_empty()));
                // Releases of Vitest differ in what they put before and between the titles.
                let selector = format!(" ?{}", Vec::from_iter(titles.iter().map(|title| escape(title))).join("( >)? "));
                self.add(&format!("{path} > {}", titles.join(" > ")), selector).file = Some(path.clone());
            }
        }
    }
}

/// The array with this key in a JSON report, which may stand between other output.
fn items_in(output: &str, key: &str) -> Vec<Value> {
    let starts = pattern(r"(?m)^\{");
    let mut reports = starts.find_iter(output).filter_map(|start| {
        serde_json::Deserializer::from_str(&output[start.start()..]).into_iter::<Value>().next()?.ok()
    });
    reports.find_map(|report| report.get(key)?.as_array().cloned()).unwrap_or_default()
}

pub(super) fn tests(kind: Kind, output: &str) -> Vec<Test> {
    let mut listed = Listed::default();
    match kind {
        Kind::Go | Kind::GoBinary => {
            // The line of a package follows its tests.
            let (line, mut package) = (pattern(r"(?m)^(?:ok +\t(\S+).*|((?:Example|Fuzz|Test)\S*))$"), None);
            for found in Vec::from_iter(line.captures_iter(output)).iter().rev() {
                package = found.get(1).or(package);
                if let Some(name) = found.get(2).map(|name| name.as_str()) {
                    let is_taken = listed.0.contains_key(name);
                    let own = package.map(|package| package.as_str().to_owned());
                    let unique =
                        own.as_ref().filter(|_| is_taken).map_or(name.to_owned(), |own| format!("{own}.{name}"));
                    listed.add(&unique, escape(name)).file = own;
                }
            }
        }
        Kind::Jest | Kind::Vitest => listed.add_of_jest(output),
        Kind::Maven => {}
        Kind::Mocha => {
            for name in items_in(output, "tests").iter().filter_map(|test| test["fullTitle"].as_str()) {
                listed.add(name, escape(name));
            }
        }
        Kind::Node => {
            let mut outer = String::new();
            for line in pattern(r"(?m)^( *)# Subtest: (.+)$").captures_iter(output) {
                let name = line[2].replace(r"\#", "#").replace(r"\\", r"\");
                if line[1].is_empty() {
                    outer.clone_from(&name);
                }
                listed.add(&outer, escape(&name));
            }
        }
        Kind::Pytest => {
            for name in pattern(r"(?m)^\S+\.py::.+$").find_iter(output) {
                listed.add(name.as_str(), name.as_str().to_owned());
            }
        }
    }
    listed.0.into_values().collect()
}
