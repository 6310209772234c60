//! The record of a hunt in a user's program: `hunt.json` with `"kind": "program"`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_contract::StableSort;

use crate::cases::{Case, Failure, Suite};
pub use crate::fault_coverage::{FaultCoverage, estimate};
use crate::overview::{Cell, Grade, Overview, Row};
use crate::words::count;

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
    pub findings: Vec<Finding>,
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

/// What came of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The program survived every fault.
    Passed,
    /// It is a finding, or a duplicate of one.
    Failed,
    /// The program failed, but not in most repeats. That needs real time, or a server outside a simulated run.
    Unconfirmed,
    /// The program gave up while its client was waiting out a timeout.
    Waiting,
    /// A fault's request never came, so the trial is no coverage.
    NotInjected,
    /// It was not run.
    LeftOut,
}

impl Outcome {
    /// Its name in text.
    pub fn name(self) -> &'static str {
        match self {
            Outcome::Passed => "passed",
            Outcome::Failed => "failed",
            Outcome::Unconfirmed => "unconfirmed",
            Outcome::Waiting => "waiting out a timeout",
            Outcome::NotInjected => "not injected",
            Outcome::LeftOut => "left out",
        }
    }
}

/// A confirmed failure.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Finding {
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

impl Finding {
    /// Whether the violated property is `silent-loss`.
    pub fn is_silent_loss(&self) -> bool {
        self.property.as_deref() == Some("silent-loss")
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// The page and the record have more.
        const OUTPUT_LINES: usize = 12;
        writeln!(f, "FAIL {}, reproduced {} of {}", self.detail, self.reproduced.0, self.reproduced.1)?;
        self.faults.iter().try_for_each(|(request, fault)| writeln!(f, "  fault:  {fault} at {request}"))?;
        self.next.iter().try_for_each(|step| writeln!(f, "{}", format!("  {step}").trim_end()))?;
        let skipped = self.output.lines().count().saturating_sub(OUTPUT_LINES);
        // A stack trace has its message at the top.
        let is_error = |line: &&str| ["Error", "Exception", "panic"].iter().any(|word| line.contains(word));
        if !self.output.lines().skip(skipped).any(|line| is_error(&line) && !line.trim().starts_with("at ")) {
            let message = self.output.lines().filter(is_error).rfind(|line| !line.trim().starts_with("at "));
            message.iter().try_for_each(|line| writeln!(f, "  | {line}\n  | …"))?;
        }
        self.output.lines().skip(skipped).try_for_each(|line| writeln!(f, "  | {line}"))?;
        self.remedies.iter().try_for_each(|remedy| writeln!(f, "  remedy: {remedy}"))?;
        writeln!(f, "  replay: {}", self.replay)
    }
}

impl ProgramHunt {
    /// An empty record of one part.
    pub fn new(tribunal: &str, subject: String, part: (u64, u64)) -> ProgramHunt {
        let tribunal = tribunal.to_owned();
        ProgramHunt { kind: KIND.into(), format: FORMAT, tribunal, subject, parts: [part].into(), ..Default::default() }
    }

    /// Reads a record, given as its file or its folder. `None` if there is no record of this kind.
    pub fn read(path: &Path) -> Option<Result<ProgramHunt, String>> {
        let path = if path.is_dir() { path.join("hunt.json") } else { path.to_owned() };
        let text = tribunal_text::read(&path).ok()?;
        let json: serde_json::Value = serde_json::from_str(&text).ok()?;
        (json["kind"] == KIND).then(|| match json["format"] == FORMAT {
            true => ProgramHunt::from_json(json).map_err(|error| format!("{}: {error}", path.display())),
            false => Err(format!("{}: format {} needs tribunal {}", path.display(), json["format"], json["tribunal"])),
        })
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
    pub fn write(&self, path: &Path) -> Result<(), String> {
        crate::hunt::write_record(self, path).map_err(|error| error.to_string())
    }

    /// Adds another part. The trials of a part that it has already do not count again.
    ///
    /// # Errors
    /// If the other is of another program, or of another build of Tribunal.
    pub fn merge(&mut self, mut other: ProgramHunt) -> Result<(), String> {
        if self.subject != other.subject {
            return Err(format!(
                "one hunted `{}`, another `{}`; merge the parts of one hunt",
                self.subject, other.subject
            ));
        }
        let differs =
            |name: &&String| other.program_files.get(*name).is_some_and(|hash| *hash != self.program_files[*name]);
        let (of_system, own): (Vec<_>, Vec<_>) =
            self.program_files.keys().filter(differs).partition(|name| {
                OF_THE_SYSTEM.iter().any(|folder| name.starts_with(folder)) || name.contains("/.cache/")
            });
        let difference = match own.first() {
            _ if self.tribunal != other.tribunal => {
                Some(format!("one part is of tribunal {}, another of {}", self.tribunal, other.tribunal))
            }
            Some(file) => Some(format!("the parts have run different versions of {file}")),
            None if self.program_hash != other.program_hash => {
                Some("the parts differ in their scenario, their flags or a file in a command".to_owned())
            }
            None => None,
        };
        if let Some(difference) = difference {
            return Err(format!("{difference}; run all parts with the same program and the same Tribunal"));
        }
        let warning =
            of_system.first().map(|file| format!("the parts' machines have different system files, such as {file}"));
        self.warnings.extend(warning.filter(|warning| !self.warnings.contains(warning)));
        self.program_files.append(&mut other.program_files);
        if !other.parts.is_subset(&self.parts) {
            self.take_trials(&mut other);
        }
        self.parts.extend(other.parts);
        (self.healthy_s, self.wall_s) = (self.healthy_s.max(other.healthy_s), self.wall_s.max(other.wall_s));
        self.problem = self.problem.take().or(other.problem);
        self.findings.extend(other.findings);
        self.findings.stable_sort_by_key(|found| (found.signature.clone(), found.faults.len(), found.faults.clone()));
        self.findings.dedup_by(|a, b| a.signature == b.signature);
        Ok(())
    }

    /// The record of a suite, with that of one more of its tests.
    pub fn with_test(mut self, name: &str, mut of_test: ProgramHunt) -> ProgramHunt {
        let requests = of_test.attempts.iter_mut().flat_map(|one| one.faults.iter_mut().map(|(request, _)| request));
        requests
            .chain(of_test.traffic.iter_mut().map(|(request, _)| request))
            .for_each(|request| *request += &format!(" in {name}"));
        of_test
            .findings
            .iter_mut()
            .map(|found| &mut found.detail)
            .chain(&mut of_test.seen)
            .for_each(|text| *text = format!("{name}: {text}"));
        self.healthy_s = self.healthy_s.max(of_test.healthy_s);
        self.traffic.append(&mut of_test.traffic);

        self.findings.append(&mut of_test.findings);
        self.program_files.append(&mut of_test.program_files);
        self.take_trials(&mut of_test);
        self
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
    pub fn also_after(&self, found: &Finding) -> Vec<String> {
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
        let counts = |outcomes: &[Outcome]| -> String {
            let present = outcomes.iter().filter(|outcome| self.count(**outcome) > 0);
            present.map(|outcome| format!(" · {} {}", self.count(*outcome), outcome.name())).collect()
        };
        let (trials, counts) = match self.coverage.share() {
            Some(share) => {
                let combined = self.attempts.iter().filter(|one| one.faults.len() > 1 && one.outcome != NotInjected);
                let combined = match combined.count() {
                    _ if self.dense_trials > 0 => {
                        format!("{} in {}", count(self.dense_faults, "fault"), count(self.dense_trials, "dense trial"))
                    }
                    0 => "no combinations".to_owned(),
                    1 => "1 combination".to_owned(),
                    n => format!("{n} combinations"),
                };
                (self.trials, format!(" · {share} · {combined}{}", counts(&[Failed, Unconfirmed, Waiting])))
            }
            None => (
                self.attempts.len() - self.count(LeftOut),
                counts(&[Passed, Failed, Unconfirmed, Waiting, NotInjected, LeftOut]),
            ),
        };
        format!("{found} in {trials} {}{counts}", if trials == 1 { "trial" } else { "trials" })
    }

    /// The table of the findings, for a CI summary. Without a finding it has one row, with the hunt's verdict.
    pub fn overview(&self, verdict: Cell) -> Overview {
        let row = |found: &Finding| {
            let mut row = Row::new(&found.signature, Cell::new(Grade::Bad, "FAIL"));
            let faults = Vec::from_iter(found.faults.iter().map(|(request, fault)| format!("{fault} at {request}")));
            let reproduced = format!("{} of {}", found.reproduced.0, found.reproduced.1);
            row.cells = [faults.join("; "), reproduced].map(|text| Cell::new(Grade::Missing, text)).into();
            let remedy = found.remedies.first().map(|remedy| format!("remedy: {remedy}"));
            row.finding = [found.detail.clone()].into_iter().chain(remedy).collect();
            row.command = Some(found.replay.clone());
            row
        };
        let mut overview = match self.findings.is_empty() {
            true => Overview::new("hunt", "program", vec![Row::new(&self.subject, verdict.clone())]),
            false => Overview::new("hunt", "finding", self.findings.iter().map(row).collect()),
        };
        if !self.findings.is_empty() {
            overview.columns = ["faults", "reproduced"].map(str::to_owned).into();
        }
        (overview.verdict, overview.headline) = (verdict, self.summary());
        let problem = self.problem.iter().filter_map(|why| why.lines().next());
        overview.notes = problem.map(str::to_owned).chain(self.warnings.iter().cloned()).collect();
        overview
    }

    /// A case for each finding and for a problem, or one that passed.
    pub fn suite(&self) -> Suite {
        let failed = |name: &str, failure| Case { name: name.to_owned(), failure: Some(failure), ..Case::default() };
        let found = self.findings.iter().map(|found| {
            let kind = found.property.clone().unwrap_or_else(|| "command".into());
            let (message, file) = (found.detail.clone(), Some(found.scenario.clone()));
            failed(&found.signature, Failure { kind, message, body: found.to_string(), file, line: None })
        });
        let problem = self.problem.iter().map(|why| {
            let message = why.lines().next().unwrap_or_default().to_owned();
            failed(
                &self.subject,
                Failure { kind: "no-verdict".into(), message, body: why.clone(), ..Failure::default() },
            )
        });
        let failing_tests = self.failing_tests.iter().map(|name| {
            let message = "it fails without faults".to_owned();
            failed(name, Failure { kind: "command".into(), message, ..Failure::default() })
        });
        let mut cases: Vec<Case> = found.chain(failing_tests).chain(problem).collect();
        if cases.is_empty() {
            cases.push(Case { name: self.subject.clone(), ..Case::default() });
        }
        Suite { name: "hunt", cases }
    }
}
