//! The variables that a user's program gets, and the paths by which it knows its working folder.
//!
//! Each byte of these moves addresses, from which libraries seed their random numbers. So a run repeats in another shell only if
//! its programs get the same ones there.

use std::env::{join_paths, split_paths, var_os};
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use tribunal_contract::SortedMap;

use super::Processes;
use super::paths::{below, path};
use crate::{TEMPORARY, WORKING};

pub(super) type Variables = SortedMap<OsString, OsString>;

/// The folders that a shortened PATH always has.
const OF_THE_SYSTEM: [&str; 3] = ["/usr/local/bin", "/usr/bin", "/bin"];

/// Compiling takes no simulated time, so a JVM would optimise every warm method at once. That is most of the cost of its start.
const JAVA_OPTION: &str = "-XX:TieredStopAtLevel=1";
const JAVA_OPTIONS: &str = "JAVA_TOOL_OPTIONS";

/// The first folder of a search path that has a program. `None` for a name with a slash, which is not searched for.
fn folder_with(name: &OsStr, search: &OsStr) -> Option<PathBuf> {
    if name.as_bytes().contains(&b'/') {
        return None;
    }
    let program = which::which_in_global(name, Some(search)).ok()?.next()?;
    program.parent().map(Path::to_owned)
}

impl Processes {
    fn inherits(&self, name: &OsStr) -> bool {
        self.settings.variables.as_ref().is_none_or(|names| names.iter().any(|own| name == own.as_str()))
    }

    pub(super) fn inherited_variables(&self) -> Variables {
        let mut variables = Variables::from_iter(
            crate::inherited_variables().filter(|(name, _)| name == "PATH" || self.inherits(name)),
        );
        if self.settings.variables.is_some() {
            variables.entry("LANG".into()).or_insert("C.UTF-8".into());
        }
        // Otherwise a second run finds the files that the first has compiled or cached.
        variables.insert("PYTHONDONTWRITEBYTECODE".into(), "1".into());
        variables.insert("TMPDIR".into(), TEMPORARY.into());
        let of_pytest = variables.entry("PYTEST_ADDOPTS".into()).or_default();
        of_pytest.push(format!(" -o cache_dir={TEMPORARY}/pytest-cache"));
        // npm lists the logs of its earlier runs, and asks a registry for updates once a week.
        variables.insert("npm_config_logs_dir".into(), format!("{TEMPORARY}/npm-logs").into());
        variables.insert("npm_config_update_notifier".into(), "false".into());
        variables
    }

    /// Takes what differs between shells and folders out of a command's variables. Returns the path of its program.
    pub(super) fn settle_variables(&mut self, program: &OsStr, variables: &mut Variables) -> PathBuf {
        // The last option counts, and the command line comes after the variable.
        let options =
            Vec::from_iter([JAVA_OPTION.into()].into_iter().chain(variables.remove(OsStr::new(JAVA_OPTIONS))));
        variables.insert(JAVA_OPTIONS.into(), options.join(OsStr::new(" ")));
        let search = variables.get(OsStr::new("PATH")).cloned().unwrap_or_default();
        let found = folder_with(program, &search).unwrap_or_default().join(program);
        self.note_executed(&found);
        if !self.inherits("PATH".as_ref()) {
            let names = self.settings.programs.iter().map(OsStr::new).chain([program]);
            let (needed, ours) = (
                Vec::from_iter(names.filter_map(|name| folder_with(name, &search))),
                var_os("PATH").unwrap_or_default(),
            );
            let is_kept = |folder: &PathBuf| needed.contains(folder) || split_paths(&ours).all(|own| own != *folder);
            let mut folders = Vec::new();
            for folder in split_paths(&search).filter(is_kept).chain(OF_THE_SYSTEM.map(PathBuf::from)) {
                folders.extend((!folders.contains(&folder)).then_some(folder));
            }
            variables.extend(join_paths(folders).ok().map(|joined| ("PATH".into(), joined)));
        }
        for value in variables.values_mut().filter(|_| self.files.working.is_some()) {
            let parts = value.as_bytes().split(|byte| *byte == b':').map(|part| self.files.visible_path(part));
            *value = OsString::from_vec(Vec::from_iter(parts).join(&b':'));
        }
        found
    }

    /// Whether a JVM is about to say that it has got our option, and no other. A script may read the first line of `java -version`.
    pub(super) fn announces_java_option(&self, address: u64, length: u64) -> bool {
        let line = ["Picked up ", JAVA_OPTIONS, ": ", JAVA_OPTION, "\n"].concat();
        length == line.len() as u64 && self.load(address, length).is_ok_and(|bytes| bytes == line.as_bytes())
    }

    /// The path by which Linux is to start a program in the working folder. It puts that path on the program's stack.
    pub(super) fn relative_to_working(&self, real: &[u8]) -> Option<Vec<u8>> {
        Some([b".", below(real, self.files.working.as_ref()?)?].concat())
    }

    /// The real path for one below [`WORKING`].
    pub(super) fn in_working_folder(&self, given: &[u8]) -> Option<Vec<u8>> {
        Some(
            [self.files.working.as_ref()?, below(given.strip_prefix(b"/").unwrap_or(given), &WORKING.as_bytes()[1..])?]
                .concat(),
        )
    }

    /// Whether it is Python's compiled form of the user's own code, which one copy of a project has and another lacks.
    pub(super) fn is_compiled_cache(&self, given: &[u8]) -> bool {
        self.files.working.is_some() && given.starts_with(WORKING.as_bytes()) && {
            let has = |name: &str| path(given).iter().any(|part| part == name);
            has("__pycache__") && !has("site-packages")
        }
    }

    pub(super) fn note_executed(&mut self, program: &Path) {
        if split_paths(&var_os("PATH").unwrap_or_default()).any(|folder| program.parent() == Some(&folder)) {
            self.executed.extend(program.file_name().and_then(OsStr::to_str).map(str::to_owned));
        }
    }

    /// The names of the programs that were started from a folder of PATH.
    pub fn programs_from_path(&self) -> Vec<String> {
        self.executed.iter().cloned().collect()
    }
}
