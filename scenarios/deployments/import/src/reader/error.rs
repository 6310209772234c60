//! Why the given files and folders are not read.

use std::io;
use std::path::PathBuf;

use crate::compose::ComposeError;
use crate::compose_files::ProjectError;
use crate::container::ContainerError;
use crate::describe::IncompleteAssignment;
use crate::helm::HelmError;
use crate::input::Unreadable;
use crate::kustomize::KustomizeError;
use crate::msk::MskError;
use crate::properties::PropertiesError;
use crate::remarks::joined;
use crate::strimzi::StrimziError;
use crate::unsupported::Unsupported;
use crate::yaml::YamlError;

/// The error of the reader of one format, or of the search in a folder.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error(transparent)]
    Assignment(#[from] IncompleteAssignment),
    #[error(transparent)]
    Compose(#[from] ComposeError),
    #[error(transparent)]
    Container(#[from] ContainerError),
    #[error(transparent)]
    Folder(#[from] FolderError),
    #[error(transparent)]
    Helm(#[from] HelmError),
    #[error(transparent)]
    Kustomize(#[from] KustomizeError),
    #[error(transparent)]
    Msk(#[from] MskError),
    #[error(transparent)]
    Properties(#[from] PropertiesError),
    #[error(transparent)]
    Strimzi(#[from] StrimziError),
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
    #[error(transparent)]
    Yaml(#[from] YamlError),
}

/// Why no files are chosen from a folder.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FolderError {
    #[error(transparent)]
    Kustomize(#[from] KustomizeError),
    #[error(transparent)]
    Project(#[from] ProjectError),
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
    #[error("{0}; correct it, or give --from the other files")]
    DamagedFile(Box<ReadError>),
    #[error(
        "{} has several files of Helm values, which may be alternatives: {}; give --from the files of one cluster, in \
         the order in which they merge",
        folder.display(),
        joined(files.iter().map(|path| path.to_string_lossy()), 10)
    )]
    SeveralHelmValues { folder: PathBuf, files: Vec<PathBuf> },
    #[error("{} has over {limit} files; give --from the folder or the files of the cluster", folder.display())]
    TooManyFiles { folder: PathBuf, limit: usize },
    #[error(
        "{}: {}; give --from the files of the cluster",
        path.display(),
        source.io_error().map(io::Error::to_string).unwrap_or_default()
    )]
    Unlisted { path: PathBuf, source: walkdir::Error },
}
