//! The files that make up the hunted program, so that a record is continued or merged only for the same code.

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::SystemTime;

use tribunal_contract::StableSort;
use tribunal_host::lock;
use tribunal_language::Workload;
use tribunal_sim::stable_hash;

use crate::accepted::Accepted;
use crate::options::Options;
use crate::trial::Trial;

/// The endings of code and configuration. Most JSON and XML files in a working folder are results of tools.
const SOURCES: &str = ".c .cc .cfg .cjs .class .clj .conf .cpp .cs .dll .erl .ex .exs .go .gradle .h .ini .jar .java .js .kt .kts .lock \
                       .mjs .mod .php .properties .py .rb .rs .scala .sh .so .sql .toml .ts .yaml .yml package-lock.json package.json \
                       pom.xml requirements.txt";
/// The folders of dependencies and build results. Sources and lock files stand for them.
const DERIVED: [&str; 7] = ["__pycache__", "build", "node_modules", "obj", "site-packages", "target", "venv"];
/// The most entries of folders that are searched for sources, the shallowest first.
const SEARCHED: usize = 50_000;
/// The number of bytes that are hashed at a time.
const CHUNK: u64 = 1 << 20;

/// The hash of each file when it was first seen. Paths in the working folder are relative to it.
#[derive(Default)]
pub(crate) struct ProgramFiles(Mutex<BTreeMap<String, Option<String>>>);

impl ProgramFiles {
    /// The files that are known before the first run. Only a simulated run tells what it reads, so in real time the sources in
    /// the working folder and beside the commands' scripts stand for that.
    pub(crate) fn of(options: &Options) -> ProgramFiles {
        let (files, plan) = (ProgramFiles::default(), &options.template.scenario.plan);
        for workload in &plan.workloads {
            if let Workload::Producer(producer) = workload {
                producer.file.iter().for_each(|file| files.add(Path::new(file), None));
            }
        }
        if options.is_simulated() {
            return files;
        }
        let of_file = plan.live.commands().into_iter().map(|(_, words)| Vec::from_iter(words.iter().map(Path::new)));
        let mut folders = VecDeque::from([PathBuf::from(".")]);
        for words in of_file.chain([options.command.iter().map(Path::new).collect()]) {
            words
                .first()
                .and_then(|program| which::which_global(program).ok())
                .iter()
                .for_each(|program| files.add(program, None));
            folders.extend(
                words.iter().filter(|word| is_source(word)).filter_map(|script| script.parent()).map(Path::to_owned),
            );
        }
        let (mut left, findings) = (SEARCHED, options.regressions.canonicalize().ok());
        while let Some(folder) = folders.pop_front().filter(|_| left > 0) {
            let mut entries =
                Vec::from_iter(fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()));
            entries.stable_sort();
            left = left.saturating_sub(entries.len());
            for path in entries {
                let name = path.file_name().and_then(|name| name.to_str()).unwrap_or(".");
                let Ok(metadata) = path.symlink_metadata() else { continue };
                let is_executable = metadata.is_file() && metadata.permissions().mode() & 0o100 != 0;
                if name.starts_with('.') || DERIVED.contains(&name) {
                    continue;
                } else if metadata.is_dir() {
                    let is_ours = path.join("verdict.json").exists() || path.canonicalize().ok() == findings;
                    folders.extend((!is_ours).then_some(path));
                } else if is_source(&path) || is_executable && path.extension().is_none() {
                    files.add(&path, None);
                }
            }
        }
        files
    }

    /// Adds the files that a simulated trial has read, apart from those that it has also written.
    pub(crate) fn add_read(&self, trial: &Trial) {
        let began = SystemTime::now() - trial.wall;
        for path in &trial.observed.files {
            self.add(&source_of_bytecode(path).unwrap_or_else(|| path.clone()), Some(began));
        }
    }

    fn add(&self, path: &Path, older_than: Option<SystemTime>) {
        let here = std::env::current_dir().unwrap_or_default();
        let path = path.strip_prefix(here).unwrap_or(path);
        let name = path.strip_prefix(".").unwrap_or(path).display().to_string();
        lock(&self.0).entry(name).or_insert_with(|| {
            let modified = path.metadata().ok()?.modified().ok()?;
            let is_written = older_than.is_some_and(|began| (began..=SystemTime::now()).contains(&modified));
            if is_written { None } else { hash(path) }
        });
    }

    pub(crate) fn hashes(&self) -> BTreeMap<String, String> {
        lock(&self.0).iter().filter_map(|(name, hash)| Some((name.clone(), hash.clone()?))).collect()
    }

    /// A file that differs from those of an earlier hunt. If none does, those that only its faults made the program read are added.
    pub(crate) fn continue_from(&self, earlier: &BTreeMap<String, String>) -> Option<String> {
        let known = self.hashes();
        let now = |name: &String| known.get(name).cloned().or_else(|| hash(Path::new(name)));
        let changed = earlier.iter().filter(|(name, then)| now(name).as_ref() != Some(then)).map(|(name, _)| name);
        let all = changed.chain(known.keys().filter(|name| !earlier.contains_key(*name)));
        let first = all.min_by_key(|name| Path::new(name).is_absolute()).cloned();
        if first.is_none() {
            lock(&self.0).extend(earlier.iter().map(|(name, hash)| (name.clone(), Some(hash.clone()))));
        }
        first
    }
}

fn is_source(path: &Path) -> bool {
    let name = path.to_string_lossy();
    let is_accept_file = || name.ends_with(".toml") && Accepted::read(path).is_ok();
    SOURCES.split(' ').any(|ending| name.ends_with(ending)) && path.is_file() && !is_accept_file()
}

/// Python reads `__pycache__/NAME.TAG.pyc` in place of `NAME.py`, and that file differs from machine to machine.
fn source_of_bytecode(path: &Path) -> Option<PathBuf> {
    let folder = path.parent().filter(|folder| folder.ends_with("__pycache__"))?.parent()?;
    Some(folder.join(path.file_name()?.to_str()?.split('.').next()?).with_extension("py"))
}

/// `None` for anything but a readable file. Opening a pipe would block.
fn hash(path: &Path) -> Option<String> {
    let (mut file, mut chunk, mut hash) = (path.is_file().then(|| File::open(path))?.ok()?, Vec::new(), 0);
    while file.by_ref().take(CHUNK).read_to_end(&mut chunk).ok()? > 0 {
        hash = stable_hash(&(hash, &chunk));
        chunk.clear();
    }
    Some(format!("{hash:016x}"))
}
