//! Whether a command gets the stand-in when the user has not chosen an engine.

use std::fs;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use tribunal_language::Containers;

/// The sockets of Docker and of the engines that replace it, each below the folder that a variable names.
const ENGINE_SOCKETS: [(&str, &str); 8] = [
    ("", "/var/run/docker.sock"),
    ("HOME", ".colima/default/docker.sock"),
    ("HOME", ".docker/desktop/docker.sock"),
    ("HOME", ".docker/run/docker.sock"),
    ("HOME", ".orbstack/run/docker.sock"),
    ("HOME", ".rd/docker.sock"),
    ("XDG_RUNTIME_DIR", "docker.sock"),
    ("XDG_RUNTIME_DIR", "podman/podman.sock"),
];

/// What a command gets if nobody has chosen. `None` leaves it to the computer's own engine, if there is a sign of one.
pub fn default_choice() -> Option<Containers> {
    if !has_own_engine() {
        return Some(Containers::StandIn);
    }
    eprintln!(
        "note: Testcontainers would use this computer's Docker, where no fault reaches; `--containers stand-in` gives it the run's brokers"
    );
    None
}

/// Whether a variable, a socket or a configuration file shows that this computer has a container engine.
fn has_own_engine() -> bool {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let is_socket = |path: PathBuf| fs::metadata(path).is_ok_and(|file| file.file_type().is_socket());
    is_set("DOCKER_CONTEXT")
        || is_set("DOCKER_HOST")
        || ENGINE_SOCKETS.iter().any(|(variable, path)| is_socket(below(variable, path)))
        || home_file_mentions(".testcontainers.properties", &["docker.host", "tc.host"])
        || home_file_mentions(".docker/config.json", &["currentContext"])
}

/// A path below the folder that an environment variable names.
fn below(variable: &str, path: &str) -> PathBuf {
    Path::new(&std::env::var_os(variable).unwrap_or_default()).join(path)
}

/// Whether a file in the user's home folder has one of these words.
fn home_file_mentions(file: &str, words: &[&str]) -> bool {
    fs::read_to_string(below("HOME", file)).is_ok_and(|text| words.iter().any(|word| text.contains(word)))
}
