//! Why kustomizations are not imported.

use std::path::PathBuf;
use std::sync::Arc;

use crate::input::Unreadable;
use crate::patch::OperationError;
use crate::remarks::joined;
use crate::unsupported::Unsupported;
use crate::yaml::YamlError;

/// Ends the errors for what only Kustomize itself can do.
const ADVICE: &str = "import the output of `kubectl kustomize` instead";

/// Why the given kustomizations do not describe one deployment.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KustomizeError {
    #[error(transparent)]
    Build(Arc<BuildError>),
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
    #[error(
        "there are several Kustomize overlays of the same resources: {}; give --from the folder of one",
        joined(folders, 20)
    )]
    SeveralOverlays { folders: Vec<String> },
    #[error("{}: the kustomizations are too large together; give --from one overlay", .0.display())]
    TooLargeTogether(PathBuf),
}

/// Why one kustomization cannot be built.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BuildError {
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    #[error(transparent)]
    Yaml(#[from] YamlError),
    #[error("{}: the kustomizations form a cycle, or are over {limit} deep; correct their `resources`", path.display())]
    TooDeep { path: PathBuf, limit: usize },
    #[error("{}: over 64 MiB with its patches and the files that it names", .0.display())]
    TooLarge(PathBuf),
    #[error("{}: the folder {folder} has no kustomization.yaml", named_by.display())]
    NoKustomization { named_by: PathBuf, folder: String },
    #[error("{} is named by a kustomization, but is no file; add it, or {ADVICE}", .0.display())]
    NoFile(PathBuf),
    #[error("{}: a document has no `kind`, so it is no resource", .0.display())]
    NoKind(PathBuf),
    #[error("{}: `{key}` may change Kafka's resources, and is not built; {ADVICE}", path.display())]
    NotBuilt { path: PathBuf, key: &'static str },
    #[error("{}: {key}: {source}", path.display())]
    Entry { path: PathBuf, key: &'static str, source: Box<EntryError> },
}

/// Why an entry of a list of patches, or of `replicas`, cannot be applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EntryError {
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error(transparent)]
    Yaml(#[from] YamlError),
    #[error("an entry needs `path` or `patch`")]
    NoPatch,
    #[error("a JSON patch needs a `target`")]
    NoTarget,
    #[error("the target's `{key}` is no regular expression: {source}")]
    Pattern { key: &'static str, source: regex_lite::Error },
    #[error("the patch of {kind} `{name}` fits {count} local resources; correct its name and namespace, or {ADVICE}")]
    NotOneResource { kind: String, name: String, count: usize },
    #[error("{source} in {kind} {name}; correct the patch")]
    Operation { kind: String, name: String, source: OperationError },
    #[error("an entry needs `name` and `count`")]
    NoName,
    #[error("no local resource has the name `{0}`; correct it, or {ADVICE}")]
    NoSuchResource(String),
}
