//! Finds the client library that the flags and the files of a command choose.

use std::fmt;
use std::path::PathBuf;

use tribunal_language::Client;

use super::clients::drivers_of;
use super::select;

/// The client through which the workloads of a command run.
#[derive(Default)]
pub(super) struct ClientChoice {
    /// The value of `--client`.
    pub(super) given: Option<Client>,
    /// Whether that value, or else each of the command's files, names a library. A library needs brokers that it can reach.
    pub(super) has_library: bool,
}

impl ClientChoice {
    /// The choice of a command with this `--client` and these files or folders of runs.
    pub(super) fn of(given: Option<&Client>, paths: &[PathBuf]) -> Result<ClientChoice, ClientError> {
        let Some(client) = given else {
            refuse_stored_commands(paths)?;
            return Ok(ClientChoice { given: None, has_library: all_name_a_library(paths) });
        };
        if matches!(client, Client::Local(_, path) if !std::path::Path::new(path).exists()) {
            return Err(ClientError::Missing(client.clone()));
        }
        Ok(ClientChoice { given: Some(client.clone()), has_library: *client != Client::Own })
    }

    /// The value of `--client`, if it is a library.
    pub(super) fn library(&self) -> Option<Client> {
        if self.has_library { self.given.clone() } else { None }
    }
}

/// The libraries of each file at these paths. The command reports what is wrong with a file.
fn libraries_by_file(paths: &[PathBuf]) -> Vec<Vec<Client>> {
    let sources = select::files(paths).unwrap_or_default();
    sources.iter().map(|source| drivers_of(&source.text().parse().unwrap_or_default())).collect()
}

/// Refuses the folder of a run whose plan starts a local program, because a folder from elsewhere must not choose a command.
fn refuse_stored_commands(paths: &[PathBuf]) -> Result<(), ClientError> {
    let plans = Vec::from_iter(paths.iter().map(|path| path.join("plan.toml")).filter(|plan| plan.is_file()));
    let mut libraries = libraries_by_file(&plans).into_iter().flatten();
    match libraries.find(|client| matches!(client, Client::Command(_) | Client::Local(..))) {
        Some(client) => Err(ClientError::OnlyStored(client)),
        None => Ok(()),
    }
}

/// Whether there are files at these paths, and each of them has a workload with a library.
fn all_name_a_library(paths: &[PathBuf]) -> bool {
    // A pipe can be read only once.
    if paths.iter().any(|path| path.exists() && !path.is_file() && !path.is_dir()) {
        return false;
    }
    let files = libraries_by_file(paths);
    !files.is_empty() && files.iter().all(|libraries| !libraries.is_empty())
}

/// Why a command cannot use a client.
#[derive(Debug)]
pub(super) enum ClientError {
    /// The path of `--client` does not exist.
    Missing(Client),
    /// A run's folder names a local program, and `--client` does not.
    OnlyStored(Client),
}

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(client) => write!(
                f,
                "--client {client} names no file or folder: a path starts at the working folder, and a version has three numbers"
            ),
            Self::OnlyStored(client) => write!(f, "this is a run of {:?}: give that as --client", client.to_string()),
        }
    }
}

impl std::error::Error for ClientError {}
