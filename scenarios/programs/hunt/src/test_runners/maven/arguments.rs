//! What the arguments of a Maven command say about the projects and the tests that it runs.

use std::path::{Path, PathBuf};

use tribunal_contract::SortedMap;

/// The options that have a value, each by its long and its short name.
const WITH_VALUE: [(&str, &str); 4] =
    [("--activate-profiles", "-P"), ("--define", "-D"), ("--file", "-f"), ("--projects", "-pl")];
/// With these, the projects depend on the order of the build.
const BY_BUILD_ORDER: [&str; 6] = ["--also-make", "--also-make-dependents", "--resume-from", "-am", "-amd", "-rf"];
/// The phases that include `integration-test`.
const LATE_PHASES: [&str; 5] = ["deploy", "install", "integration-test", "post-integration-test", "verify"];

#[derive(Default)]
pub(super) struct Arguments {
    pub(super) pom: PathBuf,
    pub(super) properties: SortedMap<String, String>,
    pub(super) profiles: Choice,
    pub(super) projects: Choice,
    pub(super) is_recursive: bool,
    pub(super) follows_build_order: bool,
    pub(super) reaches_integration_tests: bool,
}

/// A list such as `a,b,!c`.
#[derive(Default)]
pub(super) struct Choice {
    pub(super) wanted: Vec<String>,
    pub(super) unwanted: Vec<String>,
}

impl Choice {
    fn add(&mut self, list: &str) {
        for item in list.split(',').map(str::trim) {
            match item.strip_prefix(['!', '-']) {
                Some(name) => self.unwanted.push(name.to_owned()),
                None => self.wanted.push(item.trim_start_matches(['+', '?']).to_owned()),
            }
        }
    }
}

pub(crate) fn reaches_integration_tests(words: &[String]) -> bool {
    words.iter().any(|word| LATE_PHASES.contains(&word.as_str()))
}

impl Arguments {
    /// For a command that runs in `folder`. It includes the options in the project's `.mvn/maven.config`.
    pub(super) fn of(folder: &Path, words: &[String]) -> Arguments {
        let given = Arguments::parse(folder, words);
        let pom = std::path::absolute(&given.pom).unwrap_or_default();
        let settings = pom.ancestors().map(|above| above.join(".mvn")).find(|settings| settings.is_dir());
        let Some(settings) = settings else { return given };
        let config = super::text(&settings.join("maven.config"));
        let of_config = config.lines().filter(|line| !line.starts_with('#')).flat_map(str::split_whitespace);
        Arguments::parse(folder, &Vec::from_iter(of_config.map(String::from).chain(words.iter().cloned())))
    }

    fn parse(folder: &Path, words: &[String]) -> Arguments {
        let has = |names: &[&str]| words.iter().any(|word| names.contains(&word.split('=').next().unwrap_or_default()));
        let mut arguments = Arguments {
            pom: folder.join("pom.xml"),
            is_recursive: !has(&["--non-recursive", "-N"]),
            follows_build_order: has(&BY_BUILD_ORDER),
            reaches_integration_tests: reaches_integration_tests(words),
            ..Arguments::default()
        };
        for (at, word) in words.iter().enumerate() {
            match option(word, words.get(at + 1)) {
                Some(("-D", property)) => {
                    let (name, value) = property.split_once('=').unwrap_or((property, "true"));
                    arguments.properties.insert(name.to_owned(), value.to_owned());
                }
                Some(("-P", list)) => arguments.profiles.add(list),
                Some(("-f", path)) => arguments.pom = super::pom::file_at(&folder.join(path)),
                Some(("-pl", list)) => arguments.projects.add(list),
                _ => {}
            }
        }
        arguments
    }
}

/// The short name and the value of the option that begins with this word.
fn option<'w>(word: &'w str, next: Option<&'w String>) -> Option<(&'static str, &'w str)> {
    for (long, short) in WITH_VALUE {
        let Some(rest) = word.strip_prefix(long).or(word.strip_prefix(short)) else { continue };
        if rest.is_empty() {
            return Some((short, next?.as_str()));
        }
        if let Some(value) = rest.strip_prefix('=') {
            return Some((short, value));
        }
        // `-fae` is an option of its own.
        if ["-D", "-P"].contains(&short) {
            return Some((short, rest));
        }
    }
    None
}
