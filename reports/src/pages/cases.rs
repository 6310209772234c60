//! Test cases in the formats of CI systems: JUnit XML, GitHub annotations and a GitHub step summary.

use std::collections::BTreeSet;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

/// The number of annotations that GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

/// The XML writer has failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct JunitError(quick_junit::SerializeError);

/// The results of one command.
#[derive(Clone, Debug, Default)]
pub struct Suite {
    /// The command, such as `run`.
    pub name: &'static str,
    /// One for each scenario, configuration or finding.
    pub cases: Vec<Case>,
}

/// One result.
#[derive(Clone, Debug, Default)]
pub struct Case {
    /// Its name, which stays the same from one CI run to the next.
    pub name: String,
    /// The wall time, if it was measured.
    pub time: Option<Duration>,
    /// `None` if it passed.
    pub failure: Option<Failure>,
    /// What the command has printed about it. It may be empty.
    pub output: String,
}

/// Why a case did not pass.
#[derive(Clone, Debug, Default)]
pub struct Failure {
    /// The violated property, or another short class.
    pub kind: String,
    /// One line.
    pub message: String,
    /// The full text, with the command that reproduces it.
    pub body: String,
    /// The file to annotate.
    pub file: Option<String>,
    /// The line of that file, from 1.
    pub line: Option<u32>,
}

impl Suite {
    fn failures(&self) -> impl Iterator<Item = (&str, &Failure)> {
        self.cases.iter().filter_map(|case| Some((case.name.as_str(), case.failure.as_ref()?)))
    }

    /// The names of the cases, with a number after each repetition: CI systems show only one case of a name.
    fn distinct_names(&self) -> Vec<String> {
        let plain = |case: &Case| crate::text::xml_characters(&crate::text::printable(&case.name));
        let (mut taken, mut seen) = (BTreeSet::from_iter(self.cases.iter().map(plain)), BTreeSet::new());
        let distinct = |name: String| match seen.insert(name.clone()) {
            true => name,
            false => (2..usize::MAX)
                .map(|nth| format!("{name} ({nth})"))
                .find(|own| taken.insert(own.clone()))
                .unwrap_or(name),
        };
        self.cases.iter().map(plain).map(distinct).collect()
    }

    /// JUnit XML.
    ///
    /// # Errors
    /// If the writer fails.
    pub fn junit(&self) -> Result<String, JunitError> {
        let mut suite = TestSuite::new(self.name);
        for (Case { time, failure, output, .. }, name) in self.cases.iter().zip(self.distinct_names()) {
            let status = failure.as_ref().map_or_else(TestCaseStatus::success, |failure| {
                let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
                status.set_message(&failure.message).set_type(&failure.kind).set_description(&failure.body);
                status
            });
            let mut case = TestCase::new(name, status);
            case.set_classname(self.name).time = *time;
            if !output.is_empty() {
                case.set_system_out(output);
            }
            suite.add_test_case(case);
        }
        let mut report = Report::new("tribunal");
        report.add_test_suite(suite);
        let xml = report.to_string().map_err(JunitError)?;
        // The library always gives the root element this attribute, which the schema of Jenkins' xUnit plugin (junit-10.xsd) refuses.
        Ok(crate::text::xml_characters(&xml.replacen(r#" skipped="0""#, "", 1)))
    }

    /// At most `MAX_ANNOTATIONS` workflow commands. If there are more failures, the last one counts the rest.
    pub fn annotations(&self) -> Vec<String> {
        let failed = self.failures().count();
        let room = if failed > MAX_ANNOTATIONS { MAX_ANNOTATIONS - 1 } else { failed };
        let mut lines: Vec<String> = self.failures().take(room).map(annotation).collect();
        if room < failed {
            lines.push(format!("::error title=tribunal::and {} more distinct failures", failed - room));
        }
        lines
    }

    /// Markdown for a step's summary: the failures, and then the output of the cases. Users' text is in indented blocks,
    /// where Markdown interprets nothing.
    pub fn step_summary(&self) -> String {
        let failed = self.failures().count();
        let mut text = format!("### tribunal {}: {} passed, {failed} failed\n", self.name, self.cases.len() - failed);
        let is_new = |case: &&Case| !case.failure.as_ref().map_or("", |failure| &failure.body).contains(&case.output);
        let outputs = self.cases.iter().filter(is_new).map(|case| (case.name.as_str(), &case.output));
        let failures = self.failures().map(|(name, failure)| (name, &failure.body));
        for (name, body) in failures.chain(outputs) {
            let block = format!("\n{name}\n{}", body.trim_end());
            text += &block.replace(['\r', '\n'], "\n    ");
            text.push('\n');
        }
        text
    }
}

fn annotation((name, failure): (&str, &Failure)) -> String {
    let message = |text: &str| text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    let property = |text: &str| message(text).replace(':', "%3A").replace(',', "%2C");
    let file = failure.file.as_ref().map(|file| format!("file={},", property(file))).unwrap_or_default();
    let line = failure.line.map(|line| format!("line={line},")).unwrap_or_default();
    format!("::error {file}{line}title={}::{}", property(name), message(failure.body.trim_end()))
}
