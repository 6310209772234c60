//! The record of a hunt in a user's program: `hunt.json` with `"kind": "program"`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_contract::StableSort;

use crate::ReportError;
use crate::words::count;

pub use crate::files::fault_coverage::{FaultCoverage, Outcome, estimate};

/// The beginning of the note of an attempt that has shown the mistake of a finding again. Its signature follows.
pub const SAME_AS: &str = "same as: ";

/// Accepts every failure of a command that ends at the error of a request, and harms no record.
pub const PASSED_ON: &str = "error-passed-on";
/// Accepts every other failure of a command that harms no record.
pub const FRAGILE_TEST: &str = "fragile-test";

const KIND: &str = "program";
const FORMAT: u32 = 1;
/// The folders in which two machines of one CI system may differ, although they run the same program.
const OF_THE_SYSTEM: [&str; 6] = ["/bin/", "/etc/", "/lib", "/usr/bin/", "/usr/lib", "/usr/share/"];

/// What a hunt has tried and found.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ProgramHunt {
    kind: String,
    format: u32,
    /// The build that hunted.
    pub tribunal: String,
    /// The command, or the scenario of a service.
    pub subject: String,
    /// The parts that it covers: each one's number from 1, and the number of parts.
    pub parts: BTreeSet<(u64, u64)>,
    /// The time of the slowest run without faults, in seconds.
    pub healthy_s: f64,
    /// The time of the hunt, or of its slowest part, in seconds.
    pub wall_s: f64,
    /// Each kind of request of a run without faults, with its count.
    pub traffic: Vec<(String, usize)>,
    /// Each single fault and each tried combination: in the order of their results, and then those left out.
    pub attempts: Vec<Attempt>,
    /// The distinct failures.
    pub findings: Vec<ConfirmedFailure>,
    /// Why the hunt could not go on, if it could not.
    pub problem: Option<String>,
    /// The number of runs after those without faults.
    #[serde(default)]
    pub trials: usize,
    /// The single faults by kind.
    #[serde(default)]
    pub coverage: FaultCoverage,
    /// What limits the meaning of the result, in sentences.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The failures of trials as they were first seen, before any was confirmed.
    #[serde(default)]
    pub seen: Vec<String>,
    /// A hash of the scenario and of the files that its commands name. It is empty if the record has none.
    #[serde(default)]
    pub program_hash: String,
    /// A hash of each file of the program, by its path. It is empty if the record has none.
    #[serde(default)]
    pub program_files: BTreeMap<String, String>,
    /// The number of dense trials, which have many random faults each. It includes those of the hunt that this one continues.
    #[serde(default)]
    pub dense_trials: u64,
    /// The number of faults that they have injected.
    #[serde(default)]
    pub dense_faults: u64,
    /// The tests of a suite that fail without faults.
    #[serde(default)]
    pub failing_tests: Vec<String>,
}

/// One schedule of faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Attempt {
    /// The request that each fault is aimed at, and what happens to it.
    pub faults: Vec<(String, String)>,
    /// What came of it.
    pub outcome: Outcome,
    /// Details; may be empty.
    pub note: String,
    /// The time of the program, or of the fault's turn in a service, in seconds.
    pub program_s: f64,
    /// The time around the program, in seconds: start, checks and removal of the cluster.
    pub overhead_s: f64,
}

/// A failure that a hunt has confirmed, with its faults and reruns. The findings of its run explain it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ConfirmedFailure {
    /// What its duplicates have in common.
    pub signature: String,
    /// The violated property. `None` if the command failed or hung.
    pub property: Option<String>,
    /// The failure in a sentence.
    pub detail: String,
    /// The faults that are left after shrinking, as in [`Attempt::faults`].
    pub faults: Vec<(String, String)>,
    /// The number of runs that failed, and the number of runs.
    pub reproduced: (u32, u32),
    /// The client's requests after the first fault, and what became of missing or repeated records.
    pub next: Vec<String>,
    /// The part of the program's output that tells of the failure.
    pub output: String,
    /// Settings and habits that the requests point to.
    pub remedies: Vec<String>,
    /// The saved scenario.
    pub scenario: String,
    /// The command that runs it.
    pub replay: String,
}

impl ConfirmedFailure {
    /// Whether the violated property is `silent-loss`.
    pub fn is_silent_loss(&self) -> bool {
        self.property.as_deref() == Some("silent-loss")
    }
}

impl fmt::Display for ConfirmedFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// The page and the record have more.
        const OUTPUT_LINES: usize = 12;
        writeln!(f, "FAIL {}, reproduced {} of {}", self.detail, self.reproduced.0, self.reproduced.1)?;
        self.faults.iter().try_for_each(|(request, fault)| writeln!(f, "  fault:  {fault} at {request}"))?;
        self.next.iter().try_for_each(|step| writeln!(f, "{}", format!("  {step}").trim_end()))?;
        let output = Vec::from_iter(self.output.lines());
        let (skipped, shown) = output.split_at(output.len().saturating_sub(OUTPUT_LINES));
        // A stack trace has its message at the top, which may be among the skipped lines.
        if !shown.iter().any(|line| is_error_message(line))
            && let Some(message) = skipped.iter().rfind(|line| is_error_message(line))
        {
            writeln!(f, "  | {message}\n  | …")?;
        }
        shown.iter().try_for_each(|line| writeln!(f, "  | {line}"))?;
        self.remedies.iter().try_for_each(|remedy| writeln!(f, "  remedy: {remedy}"))?;
        writeln!(f, "  replay: {}", self.replay)
    }
}

/// Whether a line of output names an error, and is no frame of a stack trace.
fn is_error_message(line: &str) -> bool {
    let names_error = ["Error", "Exception", "panic"].iter().any(|word| line.contains(word));
    names_error && !line.trim().starts_with("at ")
}

impl ProgramHunt {
    /// An empty record of one part.
    pub fn new(tribunal: &str, subject: String, part: (u64, u64)) -> ProgramHunt {
        let tribunal = tribunal.to_owned();
        ProgramHunt { kind: KIND.into(), format: FORMAT, tribunal, subject, parts: [part].into(), ..Default::default() }
    }

    /// Reads a record, given as its file or its folder. `None` if there is no record of this kind.
    pub fn read(path: &Path) -> Option<Result<ProgramHunt, ReportError>> {
        let path = if path.is_dir() { path.join("hunt.json") } else { path.to_owned() };
        let text = tribunal_text::read(&path).ok()?;
        let json: serde_json::Value = serde_json::from_str(&text).ok()?;
        if json["kind"] != KIND {
            return None;
        }
        if json["format"] != FORMAT {
            let format = json["format"].to_string();
            let writer = json["tribunal"].to_string();
            return Some(Err(ReportError::NeedsVersion { path, format, writer }));
        }
        Some(ProgramHunt::from_json(json).map_err(|error| ReportError::Corrupt { path, why: error.to_string() }))
    }

    fn from_json(json: serde_json::Value) -> serde_json::Result<ProgramHunt> {
        let has_trials = json.get("trials").is_some();
        let mut record: ProgramHunt = serde_json::from_value(json)?;
        // The releases that did not store the number ran one trial for each attempt.
        if !has_trials {
            record.trials = record.attempts.len() - record.count(Outcome::LeftOut);
        }
        Ok(record)
    }

    /// Writes the record. A kill leaves the earlier file whole.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), ReportError> {
        crate::files::hunt::write_record(self, path)
    }

    /// Adds another part. The trials of a part that it has already do not count again.
    ///
    /// # Errors
    /// If the other is of another program, or of another build of Tribunal.
    pub fn merge(&mut self, mut other: ProgramHunt) -> Result<(), PartMismatch> {
        self.check_same_hunt(&other)?;
        let system_file = self.files_that_differ(&other).find(|file| is_of_system(file));
        let warning =
            system_file.map(|file| format!("the parts' machines have different system files, such as {file}"));
        if let Some(warning) = warning
            && !self.warnings.contains(&warning)
        {
            self.warnings.push(warning);
        }
        self.program_files.append(&mut other.program_files);
        if !other.parts.is_subset(&self.parts) {
            self.take_trials(&mut other);
        }
        self.parts.extend(other.parts);
        self.healthy_s = self.healthy_s.max(other.healthy_s);
        self.wall_s = self.wall_s.max(other.wall_s);
        self.problem = self.problem.take().or(other.problem);
        self.findings.extend(other.findings);
        self.findings.stable_sort_by_key(|found| (found.signature.clone(), found.faults.len(), found.faults.clone()));
        self.findings.dedup_by(|a, b| a.signature == b.signature);
        Ok(())
    }

    /// Checks that another part has hunted the same program in the same way.
    fn check_same_hunt(&self, other: &ProgramHunt) -> Result<(), PartMismatch> {
        if self.subject != other.subject {
            return Err(PartMismatch::Subjects(self.subject.clone(), other.subject.clone()));
        }
        if self.tribunal != other.tribunal {
            return Err(PartMismatch::Versions(self.tribunal.clone(), other.tribunal.clone()));
        }
        if let Some(file) = self.files_that_differ(other).find(|file| !is_of_system(file)) {
            return Err(PartMismatch::ProgramFile(file.clone()));
        }
        if self.program_hash != other.program_hash {
            return Err(PartMismatch::Inputs);
        }
        Ok(())
    }

    /// The program's files that both records have, with different hashes.
    fn files_that_differ(&self, other: &ProgramHunt) -> impl Iterator<Item = &String> {
        let differs = |name: &String, hash| other.program_files.get(name).is_some_and(|others| others != hash);
        self.program_files.iter().filter(move |(name, hash)| differs(name, *hash)).map(|(name, _)| name)
    }

    /// The record of a suite, with that of one more of its tests.
    pub fn with_test(mut self, name: &str, mut of_test: ProgramHunt) -> ProgramHunt {
        of_test.name_test(name);
        self.healthy_s = self.healthy_s.max(of_test.healthy_s);
        self.traffic.append(&mut of_test.traffic);

        self.findings.append(&mut of_test.findings);
        self.program_files.append(&mut of_test.program_files);
        self.take_trials(&mut of_test);
        self
    }

    /// Adds the name of a test to each request and each failure, so that they stay distinct in the record of a suite.
    fn name_test(&mut self, name: &str) {
        let faults = self.attempts.iter_mut().flat_map(|attempt| &mut attempt.faults);
        for (request, _) in faults {
            *request = format!("{request} in {name}");
        }
        for (request, _) in &mut self.traffic {
            *request = format!("{request} in {name}");
        }
        for finding in &mut self.findings {
            finding.detail = format!("{name}: {}", finding.detail);
        }
        for failure in &mut self.seen {
            *failure = format!("{name}: {failure}");
        }
    }

    fn take_trials(&mut self, other: &mut ProgramHunt) {
        self.attempts.append(&mut other.attempts);
        self.trials = self.trials.saturating_add(other.trials);
        self.dense_trials = self.dense_trials.saturating_add(other.dense_trials);
        self.dense_faults = self.dense_faults.saturating_add(other.dense_faults);
        self.coverage.merge(std::mem::take(&mut other.coverage));
        self.seen.append(&mut other.seen);
        other.warnings.retain(|warning| !self.warnings.contains(warning));
        self.warnings.append(&mut other.warnings);
    }

    /// Whether any fault has a result.
    pub fn has_injected(&self) -> bool {
        self.count(Outcome::Passed) + self.count(Outcome::Failed) > 0 || self.dense_faults > 0
    }

    /// The other single faults that end in the mistake of a finding, in words.
    pub fn also_after(&self, found: &ConfirmedFailure) -> Vec<String> {
        let same = self.attempts.iter().filter(|one| one.note.strip_prefix(SAME_AS) == Some(&found.signature));
        let singles =
            same.filter(|one| one.faults.len() == 1 && one.faults != found.faults).flat_map(|one| &one.faults);
        let mut all = Vec::from_iter(singles.map(|(place, what)| format!("{what} at {place}")));
        all.stable_sort();
        all.dedup();
        all
    }

    /// The first part that it lacks.
    pub fn missing(&self) -> Option<(u64, u64)> {
        let mut all = self.parts.iter().flat_map(|&(_, parts)| (1..=parts).map(move |part| (part, parts)));
        all.find(|part| !self.parts.contains(part))
    }

    /// The number of schedules with this outcome.
    pub fn count(&self, outcome: Outcome) -> usize {
        self.attempts.iter().filter(|attempt| attempt.outcome == outcome).count()
    }

    /// The findings and outcomes, counted in a line.
    pub fn summary(&self) -> String {
        use Outcome::*;
        let found = match self.findings.len() {
            0 if !self.failing_tests.is_empty() => "tests fail without faults, nothing else found".to_owned(),
            0 if self.problem.is_some() => "inconclusive".to_owned(),
            0 if self.coverage.is_low() => "most faults untried, nothing found".to_owned(),
            0 => "nothing found".to_owned(),
            1 => "1 finding".to_owned(),
            n => format!("{n} findings"),
        };
        let trials;
        let mut details = Vec::new();
        let listed_outcomes: &[Outcome];
        if let Some(share) = self.coverage.share() {
            trials = self.trials;
            details.extend([share, self.describe_combinations()]);
            // The share stands for the other outcomes.
            listed_outcomes = &[Failed, Unconfirmed, Waiting];
        } else {
            // The record has not counted its single faults, so each attempt that ran counts as a trial.
            trials = self.attempts.len() - self.count(LeftOut);
            listed_outcomes = &[Passed, Failed, Unconfirmed, Waiting, NotInjected, LeftOut];
        }
        for &outcome in listed_outcomes.iter().filter(|outcome| self.count(**outcome) > 0) {
            details.push(format!("{} {}", self.count(outcome), outcome.name()));
        }
        let noun = if trials == 1 { "trial" } else { "trials" };
        let mut parts = vec![format!("{found} in {trials} {noun}")];
        parts.extend(details);
        parts.join(" · ")
    }

    /// The trials with several faults, in words: the dense trials if there are any, or else the injected combinations.
    fn describe_combinations(&self) -> String {
        if self.dense_trials > 0 {
            return format!("{} in {}", count(self.dense_faults, "fault"), count(self.dense_trials, "dense trial"));
        }
        let injected = self.attempts.iter().filter(|attempt| attempt.outcome != Outcome::NotInjected);
        match injected.filter(|attempt| attempt.faults.len() > 1).count() {
            0 => "no combinations".to_owned(),
            1 => "1 combination".to_owned(),
            n => format!("{n} combinations"),
        }
    }
}

/// Whether a file belongs to the machine, and so may differ between the parts of one hunt.
fn is_of_system(file: &str) -> bool {
    OF_THE_SYSTEM.iter().any(|folder| file.starts_with(folder)) || file.contains("/.cache/")
}

const RUN_ALIKE: &str = "run all parts with the same program and the same Tribunal";

/// The reason that two records are no parts of one hunt.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PartMismatch {
    /// The parts have hunted these two programs.
    #[error("one hunted `{0}`, another `{1}`; merge the parts of one hunt")]
    Subjects(String, String),
    /// The parts are of these two versions of Tribunal.
    #[error("one part is of tribunal {0}, another of {1}; {RUN_ALIKE}")]
    Versions(String, String),
    /// This file of the program differs.
    #[error("the parts have run different versions of {0}; {RUN_ALIKE}")]
    ProgramFile(String),
    /// Something else that decides the trials differs.
    #[error("the parts differ in their scenario, their flags or a file in a command; {RUN_ALIKE}")]
    Inputs,
}
