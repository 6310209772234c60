//! How test runners list their tests, run some of them, and report a failure in a suite's set-up.

use std::fs;
use std::path::Path;
use std::time::SystemTime;

use regex_lite::{Regex, escape};
use tribunal_contract::{SortedMap, SortedSet};

/// The options of pytest and its common plug-ins whose value may be a path.
const WITH_PATH: &str =
    "-c -k -m -p --basetemp --confcutdir --config-file --cov --deselect --ignore --junit-xml --junitxml --rootdir";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Go,
    /// What `go test -c` writes.
    GoBinary,
    Maven,
    Node,
    Pytest,
}

/// A command that runs a suite.
pub(crate) struct Runner<'c> {
    kind: Kind,
    /// The words up to the place for further options, and those after it.
    words: (&'c [String], &'c [String]),
}

/// The name of a test, and those of its subtests if the runner would skip them otherwise.
pub(crate) type Test = (String, SortedSet<String>);

impl<'c> Runner<'c> {
    /// `None` for another command, and for one whose own selection cannot be combined with a second one.
    pub(crate) fn of(command: &'c [String]) -> Option<Runner<'c>> {
        let has = |flag: &str| command.iter().any(|word| word.split('=').next() == Some(flag));
        command.iter().enumerate().find_map(|(at, word)| {
            let (kind, length) = match word.rsplit('/').next().filter(|_| !word.contains(' '))? {
                "go" if command.get(at + 1)? == "test" && !has("-run") && !has("-C") => (Kind::Go, 2),
                "mvn" | "mvnw" if has("test") && !has("verify") => (Kind::Maven, 1),
                "node" if has("--test") && !has("--test-name-pattern") && !has("--test-reporter") => (Kind::Node, 1),
                "py.test" | "pytest" => (Kind::Pytest, 1),
                name if at == 0 && name.ends_with(".test") && !has("-test.run") => (Kind::GoBinary, 1),
                _ => return None,
            };
            Some(Runner { kind, words: command.split_at(at + length) })
        })
    }

    fn with(&self, options: impl IntoIterator<Item = impl Into<String>>, rest: &[String]) -> Vec<String> {
        [self.words.0, &Vec::from_iter(options.into_iter().map(Into::into)), rest].concat()
    }

    /// The command after which [`Runner::tests`] knows them. Maven and Node must run the suite for that.
    pub(crate) fn listing(&self) -> Vec<String> {
        match self.kind {
            Kind::Go => self.with(["-list=.", "-count=1"], self.words.1),
            Kind::GoBinary => self.with(["-test.list=."], self.words.1),
            Kind::Maven => self.with(self.words.1, &[]),
            Kind::Node => self.with(["--test-reporter=tap"], self.words.1),
            Kind::Pytest => self.with(self.words.1, &["--collect-only", "--verbosity=-1"].map(String::from)),
        }
    }

    /// The tests, given the output of the listing and the time at which it began.
    pub(crate) fn tests(&self, output: &str, began: SystemTime) -> Vec<Test> {
        let mut tests = SortedMap::<String, SortedSet<String>>::new();
        let mut add = |name: &str| _ = tests.entry(name.to_owned()).or_default();
        match self.kind {
            Kind::Go | Kind::GoBinary => {
                pattern(r"(?m)^(Example|Fuzz|Test)\S*$").find_iter(output).for_each(|name| add(name.as_str()))
            }
            Kind::Maven => surefire_tests(Path::new("."), began, &mut add),
            Kind::Pytest => pattern(r"(?m)^\S+\.py::.+$").find_iter(output).for_each(|name| add(name.as_str())),
            Kind::Node => {
                let mut outer = String::new();
                for line in pattern(r"(?m)^( *)# Subtest: (.+)$").captures_iter(output) {
                    let name = line[2].replace(r"\#", "#").replace(r"\\", r"\");
                    if line[1].is_empty() {
                        outer.clone_from(&name);
                    }
                    tests.entry(outer.clone()).or_default().insert(name);
                }
            }
        }
        tests.into_iter().collect()
    }

    /// The command that runs only these tests.
    pub(crate) fn only(&self, tests: &[Test]) -> Vec<String> {
        let names = Vec::from_iter(SortedSet::from_iter(
            tests.iter().flat_map(|(name, inner)| inner.iter().chain([name]).cloned()),
        ));
        let (any, given) =
            (format!("^({})$", Vec::from_iter(names.iter().map(|name| escape(name))).join("|")), self.words.1);
        let without = |is_selection: &dyn Fn(usize) -> bool| {
            Vec::from_iter((0..given.len()).filter(|at| !is_selection(*at)).map(|at| given[at].clone()))
        };
        match self.kind {
            Kind::Go => self.with([&format!("-run={any}"), "-count=1"], &without(&|at| given[at] == "-count=1")),
            Kind::GoBinary => self.with([format!("-test.run={any}")], given),
            Kind::Maven => {
                let selection =
                    [format!("-Dtest={}", names.join(",")), "-Dsurefire.failIfNoSpecifiedTests=false".to_owned()];
                self.with(without(&|at| given[at].starts_with("-Dtest=")), &selection)
            }
            Kind::Node => self.with([format!("--test-name-pattern={any}")], given),
            Kind::Pytest => {
                let is_path = |at: usize| given[at].split("::").next().is_some_and(|path| Path::new(path).exists());
                self.with(
                    without(&|at| {
                        is_path(at) && (at == 0 || WITH_PATH.split(' ').all(|option| option != given[at - 1]))
                    }),
                    &names,
                )
            }
        }
    }
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// Finds the tests in the new reports of a Maven project and its modules.
fn surefire_tests(project: &Path, began: SystemTime, add: &mut dyn FnMut(&str)) {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let case = pattern(r#"<testcase name="([^"]*)" classname="([^"]+)""#);
    let is_new = |entry: &fs::DirEntry| entry.metadata().and_then(|file| file.modified()).is_ok_and(|at| at >= began);
    for report in entries(&project.join("target/surefire-reports")).filter(is_new) {
        for found in case.captures_iter(&String::from_utf8_lossy(&fs::read(report.path()).unwrap_or_default())) {
            match found[1].split(['(', '[', '{']).next().filter(|method| !method.is_empty() && !method.contains(' ')) {
                Some(method) => add(&format!("{}#{method}", &found[2])),
                None => add(&found[2]),
            }
        }
    }
    let modules = entries(project)
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()) && entry.path().join("pom.xml").exists());
    modules.for_each(|module| surefire_tests(&module.path(), began, add));
}

/// The runner's line about a failed set-up, unless it also reports a failure of anything else.
pub(crate) fn failed_set_up(output: &str) -> Option<String> {
    /// For pytest, Maven and Node: a failure in a fixture or a hook before the tests, and any other failure.
    const REPORTS: [(&str, &str); 3] = [
        (r"ERROR at setup of \S+", r"(?m)^FAILED |= FAILURES =|ERROR at teardown|^=* ?\d+ failed"),
        (
            r"\[ERROR\] (?:\w+\.)*[A-Z]\w* +(?:-- )?Time elapsed",
            r"\[ERROR\] (?:\S+\.)?[a-z][^.\s]*(?:\(.*\)\S*)? +(?:-- )?Time elapsed|Tests run: (?:[2-9]|\d\d+),",
        ),
        (r"failed running before(?:Each)? hook", r"failureType: 'test(?:Code|Timeout)Failure'|failed running after"),
    ];
    let output = &*pattern(r"\x1b\[[\d;]*m").replace_all(output, "");
    let of_runner =
        |(set_up, other): &(&str, &str)| pattern(set_up).find(output).filter(|_| !pattern(other).is_match(output));
    REPORTS.iter().find_map(of_runner).map(|line| line.as_str().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_alone(command: &str, listed: &str) -> Option<String> {
        let words = Vec::from_iter(command.split(' ').map(String::from));
        let runner = Runner::of(&words)?;
        Some(runner.only(&runner.tests(listed, SystemTime::now())[..1]).join(" "))
    }

    #[test]
    fn a_test_is_selected_without_losing_the_users_options() {
        let pytest = first_alone(
            "python -m pytest -x src --cov src",
            "src/t.py::test_a[x y]\nsrc/t.py::test_b\n\n2 tests collected",
        );
        assert_eq!(pytest.unwrap(), "python -m pytest -x --cov src src/t.py::test_a[x y]");
        assert_eq!(
            first_alone("go test ./...", "TestA\nTestAB\nok  \tx").unwrap(),
            "go test -run=^(TestA)$ -count=1 ./..."
        );
        let node = first_alone("node --test", "# Subtest: a.b\n    # Subtest: inner\n# Subtest: c\n");
        assert_eq!(node.unwrap(), r"node --test-name-pattern=^(a\.b|inner)$ --test");
        assert_eq!(first_alone("go test -run TestA/x", "TestA"), None);
    }

    #[test]
    fn set_up_is_excused_only_if_nothing_else_has_failed() {
        for (set_up, other) in [
            ("___ ERROR at setup of test_a ___", "FAILED t.py::test_b"),
            ("___ ERROR at setup of test_a ___", "___ ERROR at teardown of test_b ___"),
            (
                "[ERROR] shop.OrdersTest -- Time elapsed: 1 s <<< ERROR!",
                "[ERROR] shop.OrdersTest.stores -- Time elapsed: 1 s <<< FAILURE!",
            ),
            ("[ERROR] shop.OrdersTest -- Time elapsed: 1 s <<< ERROR!", "[ERROR] Tests run: 2, Failures: 0, Errors: 1"),
            ("error: 'failed running before hook'", "failureType: 'testCodeFailure'"),
        ] {
            assert!(failed_set_up(set_up).is_some(), "{set_up}");
            assert_eq!([failed_set_up(other), failed_set_up(&format!("{set_up}\n{other}"))], [None, None], "{other}");
        }
    }
}
