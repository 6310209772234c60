//! Why two runs of one plan differ: the first system call with another result, and the files and variables that have changed.

use std::collections::BTreeMap;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tribunal_process::CallLog;
use tribunal_reports::stored::{self, Sink};
use tribunal_reports::{ReportError, RunFolder};
use tribunal_sim::stable_hash;

const CALLS: &str = "system-calls.txt";
const INPUTS: &str = "inputs.json";
const ORIGIN: &str = "origin.txt";
/// A larger file is known by its size alone. A JVM reads hundreds of megabytes.
const HASHED: u64 = 1 << 20;
/// The number of changes that a note names.
const NAMED: usize = 5;

/// What is kept of a run to explain why another one differs.
pub struct Record {
    /// The log of the programs' system calls.
    pub calls: CallLog,
    inputs: Option<Inputs>,
}

/// What programs have depended on besides the plan.
#[derive(Serialize, Deserialize)]
struct Inputs {
    files: BTreeMap<String, u64>,
    /// Too few bits of a hash to tell a secret by.
    variables: BTreeMap<String, u8>,
}

fn fingerprint(path: &Path) -> Option<u64> {
    let size = std::fs::metadata(path).ok().filter(std::fs::Metadata::is_file)?.len();
    Some(if size > HASHED { size } else { stable_hash(&std::fs::read(path).ok()?) })
}

/// What a folder has and a copy of it lacks.
fn origin(folder: &Path) -> Option<String> {
    let metadata = std::fs::metadata(folder).ok()?;
    let created = metadata.created().ok().and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
    Some(format!("{:016x}\n", stable_hash(&(metadata.ino(), metadata.uid(), created))))
}

/// Whether a run has written this very folder, and not one that was copied to here.
pub fn is_original(folder: &Path) -> bool {
    origin(folder).is_some_and(|own| std::fs::read_to_string(folder.join(ORIGIN)).is_ok_and(|stored| stored == own))
}

/// Stores the folder's identity in it, by which [`is_original`] tells it from a copy.
pub fn mark_as_original(folder: &RunFolder) -> Result<(), ReportError> {
    folder.write_text(ORIGIN, &origin(folder.path()).unwrap_or_default())
}

impl Record {
    /// `files` are those that the programs have read, if the record is for a folder.
    pub fn new(calls: CallLog, files: Option<Vec<PathBuf>>) -> Record {
        let inputs = files.map(|files| Inputs {
            files: files.iter().filter_map(|path| Some((path.display().to_string(), fingerprint(path)?))).collect(),
            variables: tribunal_process::inherited_variables()
                .map(|(name, value)| (name.display().to_string(), stable_hash(&value.as_encoded_bytes()) as u8))
                .collect(),
        });
        Record { calls, inputs }
    }

    /// Writes the calls, with secrets masked, and the inputs to a run's folder, and marks the folder as original.
    pub fn write(&self, folder: &RunFolder) -> Result<(), ReportError> {
        let path = folder.path().join(CALLS);
        let written = Sink::create(&path).and_then(|mut file| {
            file.compress()?;
            file.write_all(tribunal_reports::secrets::mask_document(&self.calls.to_text()).as_bytes())?;
            file.finish()
        });
        written.map_err(|source| ReportError::Io { path, source })?;
        mark_as_original(folder)?;
        folder.write_text(INPUTS, &serde_json::to_string(&self.inputs).unwrap_or_default())
    }

    /// `None` for a folder without such files, or with damaged ones. They only explain a difference.
    pub fn read(folder: &Path) -> Option<Record> {
        let calls = CallLog::from_text(str::from_utf8(&stored::read(&folder.join(CALLS)).ok()?).ok()?)?;
        let inputs = std::fs::read(folder.join(INPUTS)).ok().and_then(|text| serde_json::from_slice(&text).ok());
        Some(Record { calls, inputs })
    }

    /// A sentence for each way in which a later run differs.
    pub fn differences(&self, later: &Record) -> Vec<String> {
        let mut all = Vec::from_iter(self.calls.first_difference(&later.calls));
        if let Some((earlier, later)) = self.inputs.as_ref().zip(later.inputs.as_ref()) {
            let files = earlier.files.iter().filter(|(path, hash)| fingerprint(Path::new(path)) != Some(**hash));
            all.extend(changed("files", files.map(|(path, _)| path).collect()));
            let names = earlier
                .variables
                .keys()
                .chain(later.variables.keys().filter(|name| !earlier.variables.contains_key(*name)));
            let names = names.filter(|name| earlier.variables.get(*name) != later.variables.get(*name));
            all.extend(changed("environment variables", names.collect()));
        }
        all
    }
}

fn changed(what: &str, names: Vec<&String>) -> Option<String> {
    let more = names.len().checked_sub(NAMED + 1).map(|more| format!(" and {} more", more + 1)).unwrap_or_default();
    let first = Vec::from_iter(names.iter().take(NAMED).map(|name| name.as_str())).join(", ");
    (!names.is_empty()).then(|| format!("these {what} have changed since the earlier run: {first}{more}"))
}
