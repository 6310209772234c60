//! The empty data folders of databases. Each is formatted once, and then copied from the cache.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use tribunal_process::{BEFORE_RUNS, Processes, Resumable, Settings, TEMPORARY, Unsupported, inherited_variables};
use tribunal_sim::{Config, Seed, stable_hash};

use crate::cache::{self, CacheError};
use crate::excerpt::{excerpt_of_text, quoted};
use crate::{FileError, InstalledServer, Launch, PreparationError, Role, at, run_alone};

/// Why a server gets no data folder.
#[derive(Debug, thiserror::Error)]
pub enum DataFolderError {
    /// The cache cannot keep the formatted folder.
    #[error(transparent)]
    Cache(#[from] CacheError),
    /// A file cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// This computer cannot simulate processes.
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
    /// The command that formats the folder cannot be simulated.
    #[error(transparent)]
    Preparation(#[from] PreparationError),
    /// The command that formats the folder has failed.
    #[error("the data folder of app {app} cannot be made{quote}")]
    NotFormatted {
        /// The name of the app.
        app: String,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
}

/// Creates the folder `data`, with an empty database and the server's configuration files.
pub fn write_data_folder(server: &InstalledServer, data: &Path) -> Result<(), DataFolderError> {
    match formatted_folder(server)? {
        Some(entry) => cache::copy(&entry, data)?,
        None => fs::create_dir(data).map_err(at(data))?,
    }
    for (name, text) in server.files().iter() {
        fs::write(data.join(name), text).map_err(at(data))?;
    }
    fs::set_permissions(data, fs::Permissions::from_mode(0o700)).map_err(at(data))?;
    Ok(())
}

/// The cache entry with an empty database of this server, which is made if it is missing. `None` if the server needs no formatting.
fn formatted_folder(server: &InstalledServer) -> Result<Option<PathBuf>, DataFolderError> {
    let Some(words) = server.format_command("data") else { return Ok(None) };
    let executable = fs::read(server.program()).map_err(at(server.program()))?;
    let version = stable_hash(&(executable, &words, TEMPORARY));
    let entry = cache::folder()?.join("servers").join(format!("{version:016x}"));
    if !cache::is_intact(&entry) {
        cache::publish(&entry, |scratch, made| format_folder(server, &words, scratch, made))?;
    }
    Ok(Some(entry))
}

/// Runs the server's formatting command `words` in a simulation whose temporary folder is `scratch`, and moves the result to `made`.
fn format_folder(
    server: &InstalledServer,
    words: &[String],
    scratch: &Path,
    made: &Path,
) -> Result<(), DataFolderError> {
    let processes = Processes::new(Settings::new(Seed(0), scratch.to_owned()))?;
    let launch = format_launch(server, words);
    let date_before_runs = Config::new(0).epoch.0 - BEFORE_RUNS.0;
    let is_done_early = |_: &Processes, _, _: &[u8]| false;
    let ran = run_alone(&mut Resumable::new(processes, None), &launch, date_before_runs, is_done_early);
    if let Err(PreparationError::Failed { printed }) = &ran {
        let quote = quoted(&excerpt_of_text(printed));
        return Err(DataFolderError::NotFormatted { app: server.name().to_owned(), quote });
    }
    ran?;
    fs::rename(scratch.join("data"), made).map_err(at(made))?;
    Ok(())
}

/// The formatting command, without the user's variables, so that every user gets the same folder.
fn format_launch(server: &InstalledServer, words: &[String]) -> Launch {
    let mut command = Command::new(&words[0]);
    for (name, _) in inherited_variables() {
        command.env_remove(name);
    }
    let folder_of_server = server.program().with_file_name("");
    command.args(&words[1..]).current_dir("/").env("TMPDIR", TEMPORARY);
    command.env("PATH", format!("{}:/usr/bin:/bin", folder_of_server.display()));
    let mut launch = Launch::new(Role::Check(words[0].clone()), command);
    launch.refuses_root = true;
    launch
}
