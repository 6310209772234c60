//! Helpers for tests of the command line.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;
use toml_edit::{DocumentMut, InlineTable, value};

/// The path of the binary, built like these tests.
pub(crate) const TRIBUNAL: &str = env!("CARGO_BIN_EXE_tribunal");

/// The root of the repository.
pub(crate) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap()
}

/// An empty folder for a test.
pub(crate) fn scratch(test: &str) -> PathBuf {
    // A hunt that tries its program without ROLE runs the body of a test, which must not remove the folder of the real one.
    let parent =
        if std::env::var_os("TRIBUNAL_BOOTSTRAP").is_some() { "command_line_as_program" } else { "command_line" };
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(parent).join(test);
    let _ = fs::remove_dir_all(&path);
    fs::create_dir_all(&path).unwrap();
    path
}

/// A folder for a test, with `failover.toml`: a leader's crash from the catalog, with a twentieth of its records.
pub(crate) fn with_failover(test: &str) -> PathBuf {
    let scenario = include_str!("../../../catalog/leader-crash-keeps-acknowledged-records.toml");
    let folder = scratch(test);
    fs::write(folder.join("failover.toml"), scenario.replace("200/s", "10/s").replace("= 500", "= 25")).unwrap();
    folder
}

/// The scenario as a test of Tribunal's own broker, with short timeouts and the fault atlas, unless its keys say otherwise.
pub(crate) fn own_broker(scenario: impl AsRef<str>) -> String {
    // Some tests are about files that are no TOML.
    let Ok(mut file) = scenario.as_ref().parse::<DocumentMut>() else { return scenario.as_ref().to_owned() };
    let cluster = file["cluster"].or_insert(value(InlineTable::new()));
    cluster["defaults"].or_insert(value("short"));
    cluster["fault_atlas"].or_insert(value(true));
    cluster["behaviour"].or_insert(value("safe"));
    file.to_string()
}

/// Runs `tribunal` in `folder` until it ends.
pub(crate) fn tribunal(folder: &Path, arguments: &[&str]) -> Output {
    Command::new(TRIBUNAL).args(arguments).current_dir(folder).output().unwrap()
}

/// The standard output.
pub(crate) fn out(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

/// The standard error.
pub(crate) fn err(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

/// The JSON lines of a type in the standard output.
pub(crate) fn lines(output: &Output, r#type: &str) -> Vec<Value> {
    let all = out(output);
    let all = all.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    all.filter(|line| line["type"] == r#type).collect()
}
