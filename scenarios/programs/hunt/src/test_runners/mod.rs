//! The commands with which test runners list their tests, and run some of them.

mod listings;
mod maven;
mod own_selection;

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use regex_lite::{Regex, escape};
use tribunal_contract::SortedSet;

/// The options of the runners and their common plug-ins whose value may be a path.
const WITH_PATH: &str = "-c -k -m -p -r --basetemp --confcutdir --config --config-file --cov --coverageDirectory --deselect --dir \
    --exclude --file --globalSetup --globalTeardown --ignore --import --junit-xml --junitxml --outputFile --project --projects \
    --require --root --rootDir --rootdir --roots --setupFiles --setupFilesAfterEnv --testPathIgnorePatterns --testPathPattern";
/// A test that is expected to fail would otherwise succeed, whatever error it raises.
const RUN_XFAIL: &str = "--runxfail";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Go,
    /// What `go test -c` writes.
    GoBinary,
    Jest,
    Maven,
    Mocha,
    Node,
    Pytest,
    Vitest,
}

/// A command that runs a suite.
pub(crate) struct Runner {
    kind: Kind,
    /// The words up to the place for further options.
    head: Vec<String>,
    rest: Vec<String>,
    /// Whether those words are the text of a script of npm, which takes no options in the right place.
    is_script: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Test {
    /// As a finding shows it.
    pub(crate) name: String,
    /// What selects it: names, or for some runners patterns. Node also needs those of its subtests.
    selectors: SortedSet<String>,
    /// For a runner that would otherwise load every file, or build every package.
    file: Option<String>,
    /// Whether Maven runs it with Failsafe.
    is_integration_test: bool,
}

impl Runner {
    /// `None` for another command, and for one whose own selection cannot be combined with a second one.
    pub(crate) fn of(command: &[String]) -> Option<Runner> {
        Runner::of_script(command, Path::new("package.json")).or_else(|| Runner::named_in(command))
    }

    fn named_in(command: &[String]) -> Option<Runner> {
        let has = |flag: &str| command.iter().any(|word| word.split('=').next() == Some(flag));
        command.iter().enumerate().find_map(|(at, word)| {
            let (kind, length) = match word.rsplit('/').next().filter(|_| !word.contains(' '))? {
                "go" if command.get(at + 1)? == "test" => (Kind::Go, 2),
                "jest" | "jest.js" => (Kind::Jest, 1),
                "mocha" | "mocha.js" => (Kind::Mocha, 1),
                "mvn" | "mvnw" if ["integration-test", "test", "verify"].into_iter().any(has) => (Kind::Maven, 1),
                "node" if has("--test") => (Kind::Node, 1),
                "py.test" | "pytest" => (Kind::Pytest, 1),
                "vitest" => (Kind::Vitest, 1),
                name if at == 0 && name.ends_with(".test") => (Kind::GoBinary, 1),
                _ => return None,
            };
            let (head, rest) = command.split_at(at + length);
            if own_selection::is_made(kind, command) {
                return None;
            }
            Some(Runner { kind, head: head.to_vec(), rest: rest.to_vec(), is_script: false })
        })
    }

    /// For `npm test` or `npm run NAME`, if the script ends with a call of a runner.
    fn of_script(command: &[String], package: &Path) -> Option<Runner> {
        let (own, passed) = command.split_at(command.iter().position(|word| word == "--").unwrap_or(command.len()));
        let name = match &own.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["npm", "t" | "test"] => "test",
            ["npm", "run", name] => name,
            _ => return None,
        };
        let package: serde_json::Value = serde_json::from_slice(&std::fs::read(package).ok()?).ok()?;
        let script = package["scripts"][name].as_str().filter(|script| !script.contains([';', '|', '>']))?;
        let (before, last) = script.rsplit_once("&&").unwrap_or(("", script));
        let rest = passed.get(1..).unwrap_or_default().to_vec();
        let inner = Runner::named_in(&Vec::from_iter(last.split_whitespace().map(String::from).chain(rest.clone())))?;
        // One test never reaches a limit of coverage.
        let coverage = inner.head.iter().position(|word| ["c8", "nyc"].contains(&word.as_str()));
        // Node takes no option after a file.
        if coverage.is_none() && (inner.kind != Kind::Node || inner.rest.iter().all(|word| word == "--test")) {
            return Some(Runner { head: [own, &["--".to_owned()]].concat(), rest, ..inner });
        }
        let mut head = inner.head.clone();
        head.drain(coverage.map_or(0..0, |at| at..head.len() - 1));
        let first = package["scripts"].get(format!("pre{name}")).map(|_| format!("npm run pre{name}"));
        let earlier = first.into_iter().chain((!before.is_empty()).then(|| before.trim().to_owned()));
        Some(Runner { head: earlier.map(|part| part + " &&").chain(head).collect(), is_script: true, ..inner })
    }

    fn with(&self, first: impl IntoIterator<Item = impl Into<String>>, last: &[impl AsRef<str>]) -> Vec<String> {
        let added = first.into_iter().map(Into::into).chain(last.iter().map(|word| word.as_ref().to_owned()));
        if !self.is_script {
            return self.head.iter().cloned().chain(added).collect();
        }
        let quoted =
            |word: String| if self.rest.contains(&word) { word } else { format!("'{}'", word.replace('\'', r"'\''")) };
        let script = Vec::from_iter(self.head.iter().cloned().chain(added.map(quoted))).join(" ");
        ["npm", "exec", "-c", &script].map(String::from).to_vec()
    }

    pub(crate) fn lists_by_running(&self) -> bool {
        self.kind == Kind::Node
    }

    /// The command whose output [`Runner::tests`] needs.
    pub(crate) fn listing(&self) -> Option<Vec<String>> {
        // Jest and Vitest report the tests that they skip.
        const NO_TEST: &str = "--testNamePattern=(?!)";
        Some(match self.kind {
            Kind::Go => self.with(["-list=.", "-count=1"], &self.rest),
            Kind::GoBinary => self.with(["-test.list=."], &self.rest),
            Kind::Jest => self.with(&self.rest, &["--json", NO_TEST]),
            Kind::Maven => return None,
            Kind::Mocha => self.with(&self.rest, &["--dry-run", "--reporter=json"]),
            Kind::Node => {
                let is_of_reporter = |at: usize| self.rest[at].starts_with("--test-reporter");
                let is_value = |at: usize| at > 0 && is_of_reporter(at - 1) && !self.rest[at - 1].contains('=');
                let kept = (0..self.rest.len()).filter(|at| !is_of_reporter(*at) && !is_value(*at));
                self.with(["--test-reporter=tap"], &Vec::from_iter(kept.map(|at| &self.rest[at])))
            }
            Kind::Pytest => self.with(&self.rest, &["--collect-only", "--verbosity=-1"]),
            Kind::Vitest => self.with(&self.rest, &["--reporter=json", NO_TEST]),
        })
    }

    /// The tests, with those first that are likely to use Kafka.
    pub(crate) fn tests(&self, output: &str) -> Vec<Test> {
        if self.kind == Kind::Maven {
            return maven::classes(Path::new("."), &self.rest);
        }
        let (mut tests, likely) =
            (listings::tests(self.kind, output), pattern("(?i)kafka|integration|e2e|produc|publish|consum"));
        tests.sort_by_cached_key(|test| {
            let words = format!("{} {}", test.name, test.file.as_deref().unwrap_or_default());
            std::cmp::Reverse(likely.find_iter(&words).count().min(2))
        });
        tests
    }

    /// Node does not say in which file a test is, and would start a process for each. `files` are those that its listing has read.
    pub(crate) fn find_files(&self, tests: &mut [Test], files: &[PathBuf]) {
        let (folder, of_tests) =
            (std::env::current_dir().unwrap_or_default(), pattern(r"(test|spec)[^/]*\.[cm]?[jt]s$|^tests?/"));
        let own = files
            .iter()
            .filter(|_| self.kind == Kind::Node)
            .filter_map(|file| file.strip_prefix(&folder).ok()?.to_str());
        let own = own.filter(|file| of_tests.is_match(file) && !file.contains("node_modules"));
        let texts = Vec::from_iter(own.filter_map(|file| Some((file, std::fs::read_to_string(file).ok()?))));
        for test in tests {
            let has_it = |text: &str| {
                ["'", "\"", "`"].iter().any(|quote| text.contains(&format!("({quote}{}{quote}", test.name)))
            };
            if let [(file, _)] = Vec::from_iter(texts.iter().filter(|(_, text)| has_it(text)))[..] {
                test.file = Some((*file).to_owned());
            }
        }
    }

    /// For a test with several parts that has failed since `began`: the names of the failed parts, and the others as a test.
    pub(crate) fn without_failed(&self, test: &Test, began: SystemTime) -> Option<(String, Test)> {
        (self.kind == Kind::Maven).then(|| maven::without_failed(&self.rest, test, began))?
    }

    /// The command that runs only these tests.
    pub(crate) fn only(&self, tests: &[Test]) -> Vec<String> {
        let selectors = |is_chosen: &dyn Fn(&Test) -> bool| {
            let all = tests.iter().filter(|test| is_chosen(test)).flat_map(|test| test.selectors.iter().cloned());
            Vec::from_iter(SortedSet::from_iter(all))
        };
        let (all, given) = (selectors(&|_| true), &self.rest);
        let any = format!("^({})$", all.join("|"));
        let without = |is_selection: &dyn Fn(usize) -> bool| {
            Vec::from_iter((0..given.len()).filter(|at| !is_selection(*at)).map(|at| given[at].clone()))
        };
        let is_path = |at: usize| {
            given[at].split("::").next().is_some_and(|path| Path::new(path).exists())
                && (at == 0 || WITH_PATH.split_whitespace().all(|option| option != given[at - 1]))
        };
        let in_files = |option: &str| {
            let files = SortedSet::from_iter(tests.iter().filter_map(|test| test.file.clone()));
            // Jest takes a path as a pattern.
            let files = files.into_iter().map(|file| match self.kind {
                Kind::Jest if file.contains(['(', '[', '+', '$']) => escape(&file),
                _ => file,
            });
            self.with(without(&is_path), &Vec::from_iter([format!("{option}={any}")].into_iter().chain(files)))
        };
        match self.kind {
            Kind::Go => {
                let packages =
                    tests.iter().map(|test| test.file.clone()).collect::<Option<SortedSet<_>>>().unwrap_or_default();
                // Each package in the pattern would be linked.
                let own =
                    without(&|at| given[at] == "-count=1").into_iter().flat_map(|word| match word.ends_with("/...") {
                        true if !word.starts_with('-') && !packages.is_empty() => {
                            Vec::from_iter(packages.iter().cloned())
                        }
                        _ => vec![word],
                    });
                self.with([&format!("-run={any}"), "-count=1"], &Vec::from_iter(own))
            }
            Kind::GoBinary => self.with([format!("-test.run={any}")], given),
            Kind::Jest | Kind::Vitest => in_files("--testNamePattern"),
            Kind::Maven => {
                let named = |key: &str, is_integration_test| {
                    let names = selectors(&|test| test.is_integration_test == is_integration_test).join(",");
                    format!("-D{key}={}", if names.is_empty() { "none" } else { &names })
                };
                let mut selection = vec![named("test", false), "-Dsurefire.failIfNoSpecifiedTests=false".to_owned()];
                if maven::reaches_integration_tests(given) {
                    selection.push(named("it.test", true));
                    // The name has changed with Failsafe 3.
                    selection.extend(["failsafe", "it"].map(|of| format!("-D{of}.failIfNoSpecifiedTests=false")));
                }
                selection.extend(maven::SKIPPED.map(|plug_in| format!("-D{plug_in}.skip")));
                let is_selection = |at: usize| ["-Dit.test=", "-Dtest="].iter().any(|key| given[at].starts_with(key));
                self.with(without(&is_selection), &selection)
            }
            // Its other files may have the hooks of the whole suite.
            Kind::Mocha => self.with(given, &[format!("--grep={any}")]),
            Kind::Node => {
                let files = tests.iter().map(|test| test.file.clone()).collect::<Option<SortedSet<_>>>();
                let is_file = |at: usize| {
                    let is_value = at > 0
                        && given[at - 1].starts_with('-')
                        && given[at - 1] != "--test"
                        && !given[at - 1].contains('=');
                    files.is_some() && !given[at].starts_with('-') && !is_value
                };
                let own = [without(&is_file), files.iter().flatten().cloned().collect()].concat();
                self.with([format!("--test-name-pattern={any}")], &own)
            }
            Kind::Pytest => {
                let coverage =
                    given.iter().any(|word| word.starts_with("--cov")).then(|| "--cov-fail-under=0".to_owned());
                self.with(
                    without(&is_path),
                    &Vec::from_iter(coverage.into_iter().chain([RUN_XFAIL.to_owned()]).chain(all)),
                )
            }
        }
    }
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(command: &str) -> Vec<String> {
        command.split(' ').map(String::from).collect()
    }

    fn first_alone(command: &str, listed: &str) -> Option<String> {
        let runner = Runner::of(&words(command))?;
        Some(runner.only(&runner.tests(listed)[..1]).join(" "))
    }

    #[test]
    fn a_test_is_selected_without_losing_the_users_options() {
        let pytest = first_alone(
            "python -m pytest -x src --cov src",
            "src/t.py::test_a[x y]\nsrc/t.py::test_b\n\n2 tests collected",
        );
        assert_eq!(
            pytest.unwrap(),
            "python -m pytest -x --cov src --cov-fail-under=0 --runxfail src/t.py::test_a[x y]"
        );
        assert_eq!(
            first_alone("go test ./...", "TestA\nTestAB\nok  \tx\t0.1s\nTestB\nok  \ty\t0.1s").unwrap(),
            "go test -run=^(TestA)$ -count=1 x"
        );
        let node = first_alone("node --test", "# Subtest: a.b\n    # Subtest: inner\n# Subtest: c\n");
        assert_eq!(node.unwrap(), r"node --test-name-pattern=^(a\.b|inner)$ --test");
        let of_jest = r#"{ set-up
{"testResults":[{"name":"t/a.js","assertionResults":[{"ancestorTitles":["x (y)"],"title":"z"}]}]}"#;
        assert_eq!(
            first_alone("npx jest --rootDir src src", of_jest).unwrap(),
            r"npx jest --rootDir src --testNamePattern=^( ?x \(y\)( >)? z)$ t/a.js"
        );
        let of_mocha = "{\n  \"tests\": [{\"fullTitle\": \"x z\", \"file\": \"a.js\"}]\n}done";
        assert_eq!(first_alone("mocha src", of_mocha).unwrap(), "mocha src --grep=^(x z)$");
        for own_selection in [
            "go test -run TestA/x",
            "go test --run=TestB",
            "env GOFLAGS=-run=TestB go test",
            "jest -t x",
            "jest --shard=1/2",
        ] {
            assert_eq!(first_alone(own_selection, "TestA"), None);
        }
    }

    #[test]
    fn a_script_of_npm_gets_the_options_at_its_runner() {
        let package = tempfile::NamedTempFile::new().unwrap();
        let scripts = r#"{"scripts":{"test":"CI=1 vitest run","both":"tsc && jest","own":"c8 --100 node --test --test-reporter dot t/*.js","piped":"jest | tee"}}"#;
        std::fs::write(&package, scripts).unwrap();
        let listing = |command| Some(Runner::of_script(&words(command), package.path())?.listing()?.join(" "));
        assert_eq!(listing("npm test -- -u").unwrap(), "npm test -- -u --reporter=json --testNamePattern=(?!)");
        assert_eq!(listing("npm run both").unwrap(), "npm run both -- --json --testNamePattern=(?!)");
        assert_eq!(listing("npm run own").unwrap(), "npm exec -c node '--test-reporter=tap' --test t/*.js");
        assert_eq!(["npm run piped", "npm test -- -t x"].map(listing), [None, None]);
    }

    #[test]
    fn maven_runs_an_integration_test_without_the_unit_tests() {
        let test = Test { selectors: ["a.BIT#c".to_owned()].into(), is_integration_test: true, ..Test::default() };
        let only = Runner::of(&words("mvn -o verify -Dit.test=*IT")).unwrap().only(&[test]).join(" ");
        assert!(only.starts_with("mvn -o verify -Dtest=none -D") && only.contains(" -Dit.test=a.BIT#c "), "{only}");
    }
}
