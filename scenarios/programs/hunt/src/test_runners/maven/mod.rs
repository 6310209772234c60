//! The test classes of a Maven project. Maven cannot list them without running them, so they are read from its sources.
//!
//! | for | open |
//! |---|---|
//! | the command line | `arguments.rs` |
//! | modules, parents, profiles and properties | `pom.rs`, which reads with `element.rs` |
//! | the executions of Surefire and Failsafe; their includes and excludes | `plugins.rs`, `patterns.rs` |

mod arguments;
mod element;
mod patterns;
mod plugins;
mod pom;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use self::arguments::Arguments;
pub(super) use self::arguments::reaches_integration_tests;
use self::plugins::{FAILSAFE, SUREFIRE};
use self::pom::Project;
use super::{Test, pattern};

/// These plug-ins judge the code and not a test. They take long, and one class never reaches a limit of coverage.
pub(super) const SKIPPED: [&str; 7] =
    ["checkstyle", "cpd", "jacoco", "maven.javadoc", "pmd", "spotbugs", "spotless.check"];

/// A file in a folder of tests.
struct Source {
    /// The name of its class, with the package.
    name: String,
    text: String,
    is_of_surefire: bool,
    is_of_failsafe: bool,
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    SortedSet::from_iter(fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())).into_iter()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    entries(folder)
        .flat_map(|path| if path.is_dir() && !path.is_symlink() { files(&path) } else { vec![path] })
        .collect()
}

fn text(file: &Path) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned()
}

/// The classes that Maven runs with these words in `folder`, with those first that are likely to reach a broker. There are none if
/// the files do not tell, because a class in `-Dtest` runs whatever the POM excludes.
pub(super) fn classes(folder: &Path, words: &[String]) -> Vec<Test> {
    let arguments = Arguments::of(folder, words);
    // It would take a start of Maven to learn of each class that it has no test of these groups.
    if arguments.properties.contains_key("groups") {
        return Vec::new();
    }
    let Some(projects) = pom::projects(&arguments) else { return Vec::new() };
    let Some(of_projects) = projects.iter().map(sources).collect::<Option<Vec<_>>>() else { return Vec::new() };
    of_sources(&Vec::from_iter(of_projects.into_iter().flatten()))
}

fn sources(project: &Project<'_>) -> Option<Vec<Source>> {
    let (of_surefire, of_failsafe) = (SUREFIRE.selections(project)?, FAILSAFE.selections(project)?);
    let mut sources = Vec::new();
    for folder in project.test_folders() {
        for file in files(&folder) {
            if file.extension().is_none_or(|end| end != "java" && end != "kt") {
                continue;
            }
            let name = file.strip_prefix(&folder).ok()?.with_extension("").to_string_lossy().replace('/', ".");
            sources.push(Source {
                is_of_surefire: of_surefire.iter().any(|selection| selection.has(&name)),
                is_of_failsafe: of_failsafe.iter().any(|selection| selection.has(&name)),
                text: text(&file),
                name,
            });
        }
    }
    Some(sources)
}

fn of_sources(sources: &[Source]) -> Vec<Test> {
    fn simple(name: &str) -> &str {
        name.rsplit('.').next().unwrap_or(name)
    }
    let by_name = SortedMap::from_iter(sources.iter().map(|source| (simple(&source.name), &source.text)));
    let [parent, runs, starts_broker, starts_application, kafka] = [
        r"(?:\bextends |class \w+ *: *|@Import\(|classes *= *\{? *)(\w+)",
        r"@[\w.]*(Test|TestFactory|TestTemplate|Suite|Property)\b|TestCase",
        "EmbeddedKafka|(Kafka|Redpanda)Container|Testcontainers",
        "@(SpringBoot|Quarkus|Micronaut)Test|@SpringJUnitConfig|@ContextConfiguration",
        "(?i)kafka|publish|produc(er|e\\b)|outbox",
    ]
    .map(pattern);
    let mut tests = Vec::new();
    for source in sources.iter().filter(|source| source.is_of_surefire || source.is_of_failsafe) {
        let Source { name, text: own, .. } = source;
        if own.contains(&format!("abstract class {}", simple(name))) {
            continue;
        }
        let (mut all, mut last) = (own.clone(), own.clone());
        for _ in 0..3 {
            last = parent
                .captures_iter(&last)
                .filter_map(|found| by_name.get(&found[1]))
                .map(|text| text.as_str())
                .collect();
            all += &last;
        }
        let is_integration_test = !source.is_of_surefire;
        if runs.is_match(&all) {
            let is_whole = starts_broker.is_match(&all) || starts_application.is_match(&all);
            // A class that only starts the application sends nothing.
            let order = (
                !is_whole,
                !kafka.is_match(&all),
                !kafka.is_match(own),
                std::cmp::Reverse(runs.find_iter(own).count()),
            );
            tests.push((
                order,
                Test { name: name.clone(), selectors: [name.clone()].into(), file: None, is_integration_test },
            ));
        }
    }
    tests.stable_sort_by_key(|(order, _)| *order);
    tests.into_iter().map(|(_, test)| test).collect()
}

/// Reads the reports that were written since `began`. `None` unless some methods of the class have failed, and others have passed.
pub(super) fn without_failed(words: &[String], class: &Test, began: SystemTime) -> Option<(String, Test)> {
    (!class.name.contains('#')).then_some(())?;
    let is_new_report = |file: &PathBuf| {
        file.file_name().is_some_and(|name| name.to_string_lossy().starts_with("TEST-"))
            && file.metadata().and_then(|file| file.modified()).is_ok_and(|at| at >= began)
    };
    let arguments = Arguments::of(Path::new("."), words);
    let built = pom::projects(&arguments)?.into_iter().flat_map(|one| files(&one.folder.join("target")));
    let reports = String::from_iter(built.filter(is_new_report).map(|file| text(&file)));
    let case = pattern(r#"<testcase name="(\w+)(?:[(\[{][^"]*)?" [^>]*>\s*(<(?:error|failure))?"#);
    let (failed, passed): (Vec<_>, Vec<_>) = case.captures_iter(&reports).partition(|found| found.get(2).is_some());
    let failed = SortedSet::from_iter(failed.iter().map(|found| &found[1]));
    (!failed.is_empty() && passed.iter().any(|found| !failed.contains(&found[1]))).then_some(())?;
    // A method may be in a nested class, which a report names in its own way.
    let selectors = failed.iter().map(|method| format!("!*#{method}")).chain([class.name.clone()]).collect();
    let others = Test { name: format!("{}#(its other methods)", class.name), selectors, ..class.clone() };
    Some((format!("{}#{}", class.name, Vec::from_iter(failed).join("+")), others))
}
