//! Whether a command gets the stand-in when the user has not chosen an engine.

use std::fs;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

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
    let below = |variable: &str, path| Path::new(&std::env::var_os(variable).unwrap_or_default()).join(path);
    let has = |file, words: &[&str]| {
        fs::read_to_string(below("HOME", file)).is_ok_and(|text| words.iter().any(|word| text.contains(word)))
    };
    let has_engine = ["DOCKER_CONTEXT", "DOCKER_HOST"]
        .iter()
        .any(|name| std::env::var_os(name).is_some_and(|value| !value.is_empty()))
        || ENGINE_SOCKETS.iter().any(|(variable, path)| {
            fs::metadata(below(variable, *path)).is_ok_and(|file| file.file_type().is_socket())
        })
        || has(".testcontainers.properties", &["docker.host", "tc.host"])
        || has(".docker/config.json", &["currentContext"]);
    if has_engine {
        eprintln!(
            "note: Testcontainers would use this computer's Docker, where no fault reaches; `--containers stand-in` gives it the run's brokers"
        );
    }
    (!has_engine).then_some(Containers::StandIn)
}
