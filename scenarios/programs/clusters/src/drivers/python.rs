//! Installs a Python library. A release has wheels only for the Pythons of its time, so an old one may need another interpreter.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

use tribunal_hosts::at;
use tribunal_hosts::cache::{self, ToolError};
use tribunal_language::Library;

use super::InstallError;

/// Prints the version and the path of the interpreter, or fails if it is too old for the drivers.
pub(super) const PROBE: &str =
    "import sys; print(sys.version); sys.exit(1) if sys.version_info < (3, 10) else print(sys.executable)";

/// The minor versions of Python 3 that are tried, unless the user's own is newer.
const OLDEST: u32 = 10;
const NEWEST: u32 = 15;
/// The earlier ones, which only an error names.
const TOO_OLD: Range<u32> = 7..OLDEST;

/// The file of a cache entry that names the minor version of its Python. An entry without it runs on the user's own.
const CHOICE: &str = "python-minor-version";

/// What pip says if the registry has nothing that fits.
const NOT_FOUND: &str = "No matching distribution";

/// An installation into a folder with a driver's sources.
pub(super) struct Installation<'a> {
    pub(super) library: Library,
    /// The library's name in the registry.
    pub(super) package: &'a str,
    /// The same with its extras and version, or a path.
    pub(super) requirement: &'a str,
    /// Whether a release may be built from its source if no Python with a wheel is at hand.
    pub(super) may_build: bool,
    pub(super) scratch: &'a Path,
    pub(super) folder: &'a Path,
}

impl Installation<'_> {
    /// Installs a release for `python` if that has a wheel, and else for the newest Python that has one.
    pub(super) fn add_release(&self, python: &str, python_version: &str) -> Result<(), InstallError> {
        let not_found = match self.add_wheel(python) {
            Err(error) if finds_no_release(&error) => error,
            done => return done,
        };
        let own = minor_version(python_version).unwrap_or(NEWEST);
        let mut suitable = Vec::new();
        for minor in (OLDEST..=NEWEST.max(own)).rev().filter(|minor| *minor != own) {
            if !self.has_wheel(python, minor) {
                continue;
            }
            if let Some(other) = find(minor) {
                self.add_wheel(&other)?;
                let choice = self.folder.join(CHOICE);
                fs::write(&choice, minor.to_string()).map_err(at(&choice))?;
                return Ok(());
            }
            suitable.push(minor);
        }
        if self.may_build && self.add_source(python).is_ok() {
            return Ok(());
        }
        if !suitable.is_empty() {
            return Err(InstallError::NeedsPython(suitable));
        }
        match TOO_OLD.rev().find(|minor| self.has_wheel(python, *minor)) {
            Some(newest) => Err(InstallError::OnlyOldWheels { newest, needed: OLDEST }),
            None => Err(not_found),
        }
    }

    /// Builds the library if it has no wheel.
    pub(super) fn add_source(&self, python: &str) -> Result<(), InstallError> {
        self.run(self.install_command(python)?)
    }

    fn add_wheel(&self, python: &str) -> Result<(), InstallError> {
        let mut pip = self.install_command(python)?;
        pip.args(["--only-binary", self.package]);
        self.run(pip)
    }

    /// Asks the pip of `python` whether the release has a wheel for another Python on this machine's platform.
    fn has_wheel(&self, python: &str, minor: u32) -> bool {
        let Ok(mut pip) = self.pip(python) else { return false };
        pip.args(["download", "--quiet", "--retries=1", "--no-deps", "--only-binary=:all:", "--dest=wheels"]);
        pip.arg(format!("--python-version=3.{minor}")).arg(self.requirement);
        self.run(pip).is_ok()
    }

    fn install_command(&self, python: &str) -> Result<Command, InstallError> {
        let mut pip = self.pip(python)?;
        pip.args(["install", "--no-user", "--target"]).arg(self.folder);
        pip.arg("--constraint").arg(self.folder.join("constraints.txt")).arg(self.requirement);
        Ok(pip)
    }

    /// The interpreter has a full path, so it can run in `scratch`, where no module of the user's hides one of pip's.
    fn pip(&self, python: &str) -> Result<Command, InstallError> {
        let module = |python: &Path, words: &str| {
            let mut command = Command::new(python);
            command.arg("-m").args(words.split(' ')).current_dir(self.scratch);
            command
        };
        let mut python = PathBuf::from(python);
        // A virtual environment from uv has no pip. One from `venv` has, and uses the same interpreter.
        if self.run(module(&python, "pip --version")).is_err() {
            self.run(module(&python, "venv --clear with-pip"))?;
            python = self.scratch.join("with-pip/bin/python");
        }
        let mut pip = module(&python, "pip --disable-pip-version-check --no-input");
        pip.env("PIP_REQUIRE_VIRTUALENV", "false");
        Ok(pip)
    }

    fn run(&self, step: Command) -> Result<(), InstallError> {
        let program = step.get_program().display().to_string();
        cache::run(step, self.scratch).map_err(|error| match error {
            ToolError::NotStarted(error) => InstallError::PythonNotRun { program, error },
            ToolError::Failed { quote } => InstallError::StepFailed { library: self.library, quote },
        })
    }
}

/// The interpreter for the library in this cache entry. `None` stands for the user's own.
pub(super) fn chosen_for(entry: &Path) -> Result<Option<String>, InstallError> {
    let choice = fs::read_to_string(entry.join(CHOICE)).ok();
    let Some(minor) = choice.and_then(|text| text.parse().ok()) else { return Ok(None) };
    find(minor).map(Some).ok_or_else(|| InstallError::NeedsPython(vec![minor]))
}

/// The path of a Python of this minor version, from PATH, pyenv or uv. uv downloads one that it lacks.
fn find(minor: u32) -> Option<String> {
    let version = format!("3.{minor}");
    let on_path = Command::new(format!("python{version}"));
    // A script of pyenv runs only the versions that are selected.
    let mut of_pyenv = Command::new(format!("python{version}"));
    of_pyenv.env("PYENV_VERSION", &version);
    let mut of_uv = Command::new("uv");
    of_uv.args(["run", "--no-project", "--python", &version, "python"]);
    [on_path, of_pyenv, of_uv].into_iter().find_map(|mut python| {
        let output = python.args(["-c", PROBE]).output().ok().filter(|output| output.status.success())?;
        let said = String::from_utf8(output.stdout).ok()?;
        let (found, path) = said.trim_end().rsplit_once('\n')?;
        (minor_version(found) == Some(minor)).then(|| path.to_owned())
    })
}

/// Whether pip has failed because the registry has nothing that fits.
fn finds_no_release(error: &InstallError) -> bool {
    matches!(error, InstallError::StepFailed { quote, .. } if quote.contains(NOT_FOUND))
}

/// Reads 13 from `3.13.0 (main, …)`.
fn minor_version(version: &str) -> Option<u32> {
    version.split(['.', ' ']).nth(1)?.parse().ok()
}
