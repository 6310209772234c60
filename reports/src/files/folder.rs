//! One run's folder.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tribunal_contract::StableSort;

use crate::files::export_format::Format;
use crate::files::lines::{JsonLines, read_lines};
use crate::files::output::{self, OutputLine};
use crate::files::run::{RUN_FORMAT, RunRecord};
use crate::files::secrets::{mask_document, without_passwords};
use crate::files::stored;
use crate::files::tables::{OperationRow, SeriesRow, Table};
use crate::files::verdict::{FORMAT, VerdictRecord};
use crate::{Answer, Conditions, PropertyRecord, ReportError, ShareDelivery};

/// The folder of one run.
#[derive(Clone, Debug)]
pub struct RunFolder {
    path: PathBuf,
    /// The locked folder, if this command has claimed it.
    _lock: Option<Arc<fs::File>>,
    /// Whether a long run stores its figures here in place of its large files.
    may_be_brief: bool,
}

/// The figures that a long run stores in place of its large files. The file is always compressed.
pub(crate) const FIGURES: &str = "figures.jsonl";

impl PartialEq for RunFolder {
    fn eq(&self, other: &RunFolder) -> bool {
        self.path == other.path
    }
}

impl Eq for RunFolder {}

/// The files of a run's own record. A repeated run removes them first.
const FILES: [&str; 26] = [
    "answer.json",
    "steps.json",
    "cluster.jsonl",
    "conditions.json",
    "excerpts.bin",
    "faults.jsonl",
    "figures.jsonl.zst",
    "groups.jsonl",
    "history.jsonl",
    "inputs.json",
    "observations.jsonl",
    "operations.csv",
    "origin.txt",
    output::FILE,
    "plan.toml",
    "properties.json",
    "report.html",
    "run.json",
    "series.csv",
    crate::files::shares::FILE,
    "system-calls.txt.zst",
    "trace.bin",
    "verdict.json",
    "violation-excerpt.bin",
    crate::files::waits::FILE,
    "world.txt",
];

/// Whether a file or folder is one that only some runs have, or that is made from a run.
fn is_attachment(name: &str) -> bool {
    let exports = [Format::Csv, Format::Edn, Format::Jsonl, Format::Perfetto, Format::Shiviz].map(Format::file);
    let others = ["broker-files.txt", "charts", "kafka-homes.json", "paths.jsonl", "stacks.txt", "system-calls.txt"];
    is_of_node(name) || is_unfinished(name) || exports.contains(&name) || others.contains(&name)
}

/// Whether a file belongs to one broker or driver, as `broker-1.log` does.
fn is_of_node(name: &str) -> bool {
    let stem = [".log", ".properties", ".txt"].iter().find_map(|ending| name.strip_suffix(ending));
    let Some((role, id)) = stem.and_then(|stem| stem.split_once('-')) else { return false };
    ["broker", "driver"].contains(&role) && id.parse::<u32>().is_ok()
}

/// Whether a run has begun to write a file, and has not given it its final name.
fn is_unfinished(name: &str) -> bool {
    name == "trace.part" || (name.starts_with('.') && name.ends_with(".part"))
}

/// Removes the attachments of an earlier run. In a folder that has had no run, files of these names are a user's and stay.
fn remove_attachments(folder: &Path) -> Result<(), ReportError> {
    let entries = Vec::from_iter(fs::read_dir(folder).map_err(ReportError::io(folder))?.flatten());
    let proves_a_run = |name: &str| ["run.json", "verdict.json"].contains(&name) || is_unfinished(name);
    let has_had_run = entries.iter().any(|entry| entry.file_name().to_str().is_some_and(proves_a_run));
    if !has_had_run {
        return Ok(());
    }
    for entry in entries.iter().filter(|entry| entry.file_name().to_str().is_some_and(is_attachment)) {
        let path = entry.path();
        let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        removed.map_err(ReportError::io(&path))?;
    }
    Ok(())
}

impl RunFolder {
    /// The path of the folder of a scenario's run with a seed.
    pub fn path_of(out: &Path, scenario: &str, seed: u64) -> PathBuf {
        // `latest` is the link to the newest run. No scenario has a `+` in its name.
        out.join(if scenario == "latest" { "latest+runs" } else { scenario }).join(format!("{seed:#x}"))
    }

    /// Creates the folder, and removes the files of an earlier run from it.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create(path: &Path) -> Result<RunFolder, ReportError> {
        fs::create_dir_all(path).map_err(ReportError::io(path))?;
        remove_attachments(path)?;
        let plain_files = FILES.map(|name| path.join(name));
        let compressed_files = stored::LARGE.map(|name| stored::compressed(&path.join(name)));
        for file in plain_files.into_iter().chain(compressed_files) {
            if let Err(error) = fs::remove_file(&file)
                && error.kind() != std::io::ErrorKind::NotFound
            {
                return Err(ReportError::io(&file)(error));
            }
        }
        Ok(RunFolder { path: path.to_owned(), _lock: None, may_be_brief: false })
    }

    /// Creates the folder once no other command claims it, and claims it. The claim ends with the last clone.
    pub fn claim(path: &Path) -> Result<RunFolder, ReportError> {
        let lock = RunFolder::wait_for(path)?;
        Ok(RunFolder { _lock: lock.map(Arc::new), ..RunFolder::create(path)? })
    }

    /// Creates and claims the folder without waiting. `None` if another command has the folder.
    pub fn try_claim(path: &Path) -> Result<Option<RunFolder>, ReportError> {
        fs::create_dir_all(path).map_err(ReportError::io(path))?;
        let lock = fs::File::open(path).ok();
        if lock.as_ref().is_some_and(|lock| matches!(lock.try_lock(), Err(fs::TryLockError::WouldBlock))) {
            return Ok(None);
        }
        Ok(Some(RunFolder { _lock: lock.map(Arc::new), ..RunFolder::create(path)? }))
    }

    /// Creates any folder, and locks it until the result is dropped. Some file systems have no locks.
    pub fn wait_for(path: &Path) -> Result<Option<fs::File>, ReportError> {
        fs::create_dir_all(path).map_err(ReportError::io(path))?;
        Ok(fs::File::open(path).ok().filter(|lock| lock.lock().is_ok()))
    }

    /// Removes the files of a run that could not be written whole.
    pub fn discard(self) {
        _ = RunFolder::create(&self.path);
        _ = fs::remove_dir(&self.path);
    }

    /// Opens the folder of an earlier run.
    ///
    /// # Errors
    /// If it has no `verdict.json`. The error names the folders of runs inside it.
    pub fn open(path: &Path) -> Result<RunFolder, ReportError> {
        if path.join("verdict.json").is_file() {
            return Ok(RunFolder { path: path.to_owned(), _lock: None, may_be_brief: false });
        }
        let corrupt = |why: String| ReportError::Corrupt { path: path.to_owned(), why };
        if !path.exists() {
            return Err(corrupt("no such folder".to_owned()));
        }
        let inside = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
        let mut runs: Vec<PathBuf> = inside.filter(|inside| inside.join("verdict.json").is_file()).collect();
        runs.stable_sort();
        let meant = runs.first().map(|run| format!("; did you mean {}?", run.display())).unwrap_or_default();
        Err(corrupt(format!("not the folder of a run: there is no verdict.json in it{meant}")))
    }

    /// The path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Lets a long run store only its figures here, and leave out its trace, history, observations, operations and series.
    #[must_use]
    pub fn brief_if_long(self) -> RunFolder {
        RunFolder { may_be_brief: true, ..self }
    }

    /// Whether [`RunFolder::brief_if_long`] applies.
    pub fn may_be_brief(&self) -> bool {
        self.may_be_brief
    }

    /// Whether it has the figures of a long run in place of the large files.
    pub fn is_brief(&self) -> bool {
        stored::exists(&self.path.join(FIGURES))
    }

    /// Whether an export in this format needs large files that the folder of a long run has left out.
    pub fn lacks_files_of(&self, format: Format) -> bool {
        format != Format::Csv && self.is_brief() && !stored::exists(&self.path.join("operations.csv"))
    }

    /// Writes a text file.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_text(&self, name: &str, text: &str) -> Result<(), ReportError> {
        // A replay needs the passwords of a plan, so they become references and are not masked.
        let text = if name.ends_with(".toml") { without_passwords(text).into() } else { mask_document(text) };
        self.write_bytes(name, text.as_bytes())
    }

    /// Writes a file of bytes, such as `trace.bin`.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_bytes(&self, name: &str, bytes: &[u8]) -> Result<(), ReportError> {
        let path = self.path.join(name);
        crate::files::whole_file::write(&path, bytes).map_err(ReportError::io(&path))
    }

    /// Begins `history.jsonl`.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn history(&self) -> Result<JsonLines, ReportError> {
        JsonLines::create(&self.path.join("history.jsonl"))
    }

    /// Begins `faults.jsonl`.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn faults(&self) -> Result<JsonLines, ReportError> {
        JsonLines::create(&self.path.join("faults.jsonl"))
    }

    /// Begins `groups.jsonl`: lines are [`crate::GroupRecord`]s.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn groups(&self) -> Result<JsonLines, ReportError> {
        JsonLines::create(&self.path.join("groups.jsonl"))
    }

    /// Begins `observations.jsonl`: lines are [`crate::ObservationRecord`]s.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn observations(&self) -> Result<JsonLines, ReportError> {
        JsonLines::create(&self.path.join("observations.jsonl"))
    }

    /// Begins `series.csv`.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn series(&self) -> Result<Table<SeriesRow>, ReportError> {
        Table::create(&self.path.join("series.csv"))
    }

    /// Begins `operations.csv`.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn operations(&self) -> Result<Table<OperationRow>, ReportError> {
        Table::create(&self.path.join("operations.csv"))
    }

    /// Writes `verdict.json`.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_verdict(&self, verdict: &VerdictRecord) -> Result<(), ReportError> {
        #[derive(Serialize)]
        struct Whole<'v> {
            #[serde(flatten)]
            verdict: &'v VerdictRecord,
            #[serde(flatten)]
            answer: Answer,
            #[serde(skip_serializing_if = "Vec::is_empty")]
            properties: Vec<PropertyRecord>,
            #[serde(flatten)]
            conditions: Conditions,
        }
        let mut conditions = self.read_conditions()?;
        conditions.objectives.iter_mut().for_each(|objective| objective.series.clear());
        self.write_json(
            "verdict.json",
            &Whole { verdict, answer: self.read_answer()?, conditions, properties: self.read_properties()? },
        )
    }

    /// Writes `properties.json`. The verdict, which is written later, repeats it.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_properties(&self, properties: &[PropertyRecord]) -> Result<(), ReportError> {
        self.write_json("properties.json", &properties)
    }

    /// The outcome of each property. Empty for a folder without them.
    ///
    /// # Errors
    /// If the file is damaged.
    pub fn read_properties(&self) -> Result<Vec<PropertyRecord>, ReportError> {
        let name = "properties.json";
        if self.path.join(name).exists() { self.read_json(name, "list of properties", FORMAT) } else { Ok(Vec::new()) }
    }

    /// Writes `run.json`.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_run(&self, run: &RunRecord) -> Result<(), ReportError> {
        self.write_json("run.json", run)
    }

    /// Writes `waits.json`.
    pub fn write_waits(&self, waits: &crate::WaitsRecord) -> Result<(), ReportError> {
        self.write_json(crate::files::waits::FILE, waits)
    }

    /// Reads `waits.json`. `None` for a folder without it, such as that of a recording.
    pub(crate) fn read_waits(&self) -> Result<Option<crate::WaitsRecord>, ReportError> {
        let name = crate::files::waits::FILE;
        self.path.join(name).exists().then(|| self.read_json(name, "record of waits", FORMAT)).transpose()
    }

    /// Writes `conditions.json`.
    pub fn write_conditions(&self, conditions: &Conditions) -> Result<(), ReportError> {
        self.write_json("conditions.json", conditions)
    }

    /// Reads `conditions.json`. Empty for a folder without it.
    pub(crate) fn read_conditions(&self) -> Result<Conditions, ReportError> {
        let name = "conditions.json";
        if self.path.join(name).exists() {
            self.read_json(name, "record of conditions", FORMAT)
        } else {
            Ok(Conditions::default())
        }
    }

    /// Writes `answer.json`. The verdict, which is written later, repeats it.
    pub fn write_answer(&self, answer: &Answer) -> Result<(), ReportError> {
        self.write_json("answer.json", answer)
    }

    /// Reads `observations.jsonl`.
    pub fn read_observations(&self) -> Result<Vec<crate::ObservationRecord>, ReportError> {
        read_lines(&self.path.join("observations.jsonl"), Vec::push)
    }

    /// Reads `faults.jsonl`.
    pub fn read_faults(&self) -> Result<Vec<crate::FaultRecord>, ReportError> {
        read_lines(&self.path.join("faults.jsonl"), Vec::push)
    }

    /// Reads `trace.bin`.
    pub fn read_trace(&self) -> Result<tribunal_sim::trace::Trace, ReportError> {
        let path = self.path.join("trace.bin");
        let bytes = crate::files::stored::read(&path).map_err(ReportError::io(&path))?;
        tribunal_sim::trace::Trace::decode(&bytes)
            .map_err(|error| ReportError::Corrupt { path, why: error.to_string() })
    }

    /// Writes `output.jsonl`, in the order of `lines`.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_output(&self, lines: &[OutputLine]) -> Result<(), ReportError> {
        let mut file = JsonLines::create(&self.path.join(output::FILE))?;
        lines.iter().try_for_each(|line| file.push(line))?;
        file.finish()
    }

    /// Reads `output.jsonl`. Empty for a folder without it.
    ///
    /// # Errors
    /// If the file is damaged.
    pub fn read_output(&self) -> Result<Vec<OutputLine>, ReportError> {
        read_lines(&self.path.join(output::FILE), Vec::push)
    }

    /// Writes `shares.jsonl`, in the order of `deliveries`.
    pub fn write_share_deliveries(&self, deliveries: &[ShareDelivery]) -> Result<(), ReportError> {
        let mut file = JsonLines::create(&self.path.join(crate::files::shares::FILE))?;
        deliveries.iter().try_for_each(|delivery| file.push(delivery))?;
        file.finish()
    }

    /// Reads `shares.jsonl`. Empty for a folder without it.
    pub(crate) fn read_share_deliveries(&self) -> Result<Vec<ShareDelivery>, ReportError> {
        read_lines(&self.path.join(crate::files::shares::FILE), Vec::push)
    }

    /// Reads `answer.json`, which only runs of a plan have.
    pub fn read_answer(&self) -> Result<Answer, ReportError> {
        let name = "answer.json";
        if self.path.join(name).exists() {
            self.read_json(name, "record of findings", FORMAT)
        } else {
            Ok(Answer::default())
        }
    }

    pub(crate) fn write_json(&self, name: &str, value: &impl Serialize) -> Result<(), ReportError> {
        let path = self.path.join(name);
        let text = serde_json::to_string_pretty(value)
            .map_err(|error| ReportError::Corrupt { path: path.clone(), why: error.to_string() })?;
        self.write_text(name, &(text + "\n"))
    }

    /// Reads `verdict.json`.
    ///
    /// # Errors
    /// If it is missing, corrupt, or of another format.
    pub fn read_verdict(&self) -> Result<VerdictRecord, ReportError> {
        self.read_json("verdict.json", "verdict", FORMAT)
    }

    /// Reads `run.json`.
    ///
    /// # Errors
    /// If it is missing, corrupt, or of another format.
    pub fn read_run(&self) -> Result<RunRecord, ReportError> {
        self.read_json("run.json", "record of a run", RUN_FORMAT)
    }

    pub(crate) fn read_json<T: DeserializeOwned>(&self, name: &str, what: &str, known: u32) -> Result<T, ReportError> {
        let path = self.path.join(name);
        let text = fs::read_to_string(&path).map_err(ReportError::io(&path))?;
        let corrupt = |error: serde_json::Error| ReportError::Corrupt {
            path: path.clone(),
            why: format!("not a {what}: {error}"),
        };
        // The format is checked first, because this version cannot interpret the fields of another one.
        let value: serde_json::Value = serde_json::from_str(&text).map_err(corrupt)?;
        let found = value.get("format").and_then(serde_json::Value::as_u64);
        if let Some(found) = found.filter(|found| *found != u64::from(known)) {
            return Err(ReportError::Format { path, found, known });
        }
        serde_json::from_str(&text).map_err(corrupt)
    }

    /// Makes `<out>/latest` point at this folder, which must be in `out`. A real file or folder of that name is left alone.
    ///
    /// # Errors
    /// If the link cannot be made.
    #[cfg(unix)]
    pub fn link_latest(&self, out: &Path) -> Result<(), ReportError> {
        let latest = out.join("latest");
        if latest.exists() && !latest.is_symlink() {
            return Ok(());
        }
        let target = self.path.strip_prefix(out).unwrap_or(&self.path);
        // A new link is renamed over the old one, so that `latest` always exists.
        let link = |fresh: &Path| std::os::unix::fs::symlink(target, fresh);
        let fresh = tempfile::Builder::new().prefix(".latest-").make_in(out, link).map_err(ReportError::io(&latest))?;
        fresh.persist(&latest).map_err(|failed| ReportError::io(&latest)(failed.error))
    }

    /// Does nothing: this platform does not let every user create links.
    ///
    /// # Errors
    /// Never fails.
    #[cfg(not(unix))]
    pub fn link_latest(&self, _: &Path) -> Result<(), ReportError> {
        Ok(())
    }
}
