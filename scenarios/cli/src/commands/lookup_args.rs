//! The arguments of commands that run nothing: `list`, `new`, `explain`, `completions`, `man`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use tribunal_import::Versions;

use super::args::OutputArgs;

#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// What to list [default: all but keys]
    #[arg(value_enum)]
    pub(crate) what: Option<Listed>,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct NewArgs {
    /// The scenario's name, or the path of its file
    #[arg(required_unless_present = "from")]
    name: Option<PathBuf>,
    /// A compose file, Strimzi resources, Bitnami's Helm values, a broker's or client's .properties, or the output of
    /// `kafka-topics --describe`, `kafka-configs --describe` or `aws kafka describe-cluster`; several files, or a folder, are combined
    #[arg(long, value_name = "PATH", num_args = 1..)]
    from: Vec<PathBuf>,
    /// The cluster to import, if the files describe several
    #[arg(long, value_name = "NAME", requires = "from")]
    pub(crate) cluster: Option<String>,
    #[command(flatten)]
    pub(crate) versions: Versions,
}

impl NewArgs {
    /// The name and the paths to import. In `new --from FILE NAME`, the parser takes the name for one more path.
    pub(crate) fn name_and_paths(&self) -> Option<(PathBuf, Vec<PathBuf>)> {
        let mut paths = self.from.clone();
        let name = self.name.clone().or_else(|| {
            let is_name =
                |at: &usize| !paths[*at].is_file() || paths[*at].extension().is_some_and(|ending| ending == "toml");
            let at = (1..paths.len()).filter(is_name).max_by_key(|at| !paths[*at].exists())?;
            Some(paths.remove(at))
        })?;
        Some((name, paths))
    }
}

#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// A name, as `tribunal list` or a failure shows it, or an exit code: lost-write, KIP-101, crash, flush, 100
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct CompletionsArgs {
    /// The shell
    #[arg(value_enum)]
    pub(crate) shell: clap_complete::Shell,
}

#[derive(Debug, Args)]
pub(crate) struct ManArgs {
    /// The command whose page is printed [default: tribunal itself]
    pub(crate) command: Option<String>,
    /// Instead, write the reference of commands, scenario keys, faults, properties and more into this folder
    #[arg(long, value_name = "DIR", conflicts_with = "command")]
    pub(crate) markdown: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Listed {
    Checks,
    Scenarios,
    Regressions,
    Faults,
    RarePaths,
    Properties,
    Bugs,
    Observations,
    Keys,
}
