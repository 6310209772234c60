//! Reads the tests from what a runner has printed or written.

use std::fs;
use std::path::Path;
use std::time::SystemTime;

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

    /// Adds those in the new reports of a Maven project and its modules.
    fn add_of_maven(&mut self, project: &Path, began: SystemTime) {
        let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
        let case = pattern(r#"<testcase name="([^"]*)" classname="([^"]+)""#);
        let is_new =
            |entry: &fs::DirEntry| entry.metadata().and_then(|file| file.modified()).is_ok_and(|at| at >= began);
        for (folder, is_integration_test) in [("target/surefire-reports", false), ("target/failsafe-reports", true)] {
            for report in entries(&project.join(folder)).filter(is_new) {
                for found in case.captures_iter(&String::from_utf8_lossy(&fs::read(report.path()).unwrap_or_default()))
                {
                    let name = match found[1].split(['(', '[', '{']).next() {
                        Some(method) if !method.is_empty() && !method.contains(' ') => {
                            format!("{}#{method}", &found[2])
                        }
                        _ => found[2].to_owned(),
                    };
                    self.add(&name, name.clone()).is_integration_test = is_integration_test;
                }
            }
        }
        let modules = entries(project)
            .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()) && entry.path().join("pom.xml").exists());
        modules.for_each(|module| self.add_of_maven(&module.path(), began));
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

pub(super) fn tests(kind: Kind, output: &str, began: SystemTime) -> Vec<Test> {
    let mut listed = Listed::default();
    match kind {
        Kind::Go | Kind::GoBinary => {
            for name in pattern(r"(?m)^(Example|Fuzz|Test)\S*$").find_iter(output) {
                listed.add(name.as_str(), escape(name.as_str()));
            }
        }
        Kind::Jest | Kind::Vitest => listed.add_of_jest(output),
        Kind::Maven => listed.add_of_maven(Path::new("."), began),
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
