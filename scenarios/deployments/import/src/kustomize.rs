//! Finds the kustomizations that no other one builds on, and takes their Strimzi resources.

mod build;
mod error;
mod select;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_contract::{SortedMap, SortedSet};

use self::build::Build;
use crate::input::{mentions, real_path};
use crate::model::Deployment;
use crate::strimzi::Resources;
use crate::unsupported::{Content, Unsupported};

pub(crate) use self::error::KustomizeError;

const NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

pub(crate) fn is_kustomization(path: &Path) -> bool {
    NAMES.iter().any(|name| path.ends_with(name))
}

/// Adds what the kustomizations build, in place of the files that they read.
pub(crate) fn read(
    paths: &[PathBuf],
    resources: &mut Resources,
    deployment: &mut Deployment,
) -> Result<(), KustomizeError> {
    let all = builds(paths)?;
    let tops = tops(&all);
    let mut owners = SortedMap::new();
    for top in &tops {
        if let Some(error) = &top.error {
            return Err(KustomizeError::Build(Arc::clone(error)));
        }
        for identity in top.of_cluster().map(|object| object.first_identity()) {
            if owners.insert(identity, &top.path).is_some_and(|other| *other != top.path) {
                let folders = tops.iter().map(|top| top.path.parent().unwrap_or(&top.path).display().to_string());
                return Err(KustomizeError::SeveralOverlays { folders: folders.collect() });
            }
        }
        resources.forget(&top.read);
    }
    if let Some(first) = all.first()
        && owners.is_empty()
        && resources.is_empty()
    {
        let content = Content::Kustomization { remarks: first.remarks.lines().collect() };
        return Err(Unsupported { path: first.path.display().to_string(), content }.into());
    }
    for top in tops {
        top.objects.iter().for_each(|object| resources.add(&object.path, &object.yaml));
        deployment.remarks.extend(&top.remarks);
        deployment.sources.push(format!("{} (Kustomize)", top.path.display()));
    }
    Ok(())
}

/// Builds each kustomization, and limits the work of all of them together.
fn builds(paths: &[PathBuf]) -> Result<Vec<Build>, KustomizeError> {
    let mut builds = Vec::new();
    let mut work = 0;
    for path in paths {
        let build = Build::of(path);
        work += build.work;
        if work > 4 * build::MAX_WORK {
            return Err(KustomizeError::TooLargeTogether(path.clone()));
        }
        builds.push(build);
    }
    Ok(builds)
}

/// Whether a build has resources of a cluster. A failed build or a component may lack them, so it also counts if a file that
/// it has read, or one beside it, mentions Kafka. Another application's kustomization may be invalid without harm.
fn concerns_kafka(build: &Build, files: &[PathBuf]) -> bool {
    if build.of_cluster().next().is_some() {
        return true;
    }
    let is_incomplete = build.error.is_some() || build.is_component;
    let beside = files.iter().filter(|path| path.parent() == build.path.parent());
    let mentions_kafka = |path: &PathBuf| path.is_file() && mentions(path, &["kafka.strimzi.io/", "kind: Kafka"]);
    is_incomplete && build.read.iter().chain(beside).any(mentions_kafka)
}

/// Those that no other one reads. The members of a cycle stay, so that their error is shown.
fn tops(all: &[Build]) -> Vec<&Build> {
    let is_read = |one: &Build| {
        let path = real_path(&one.path);
        all.iter().any(|other| other.read.contains(&path) && !one.read.contains(&real_path(&other.path)))
    };
    all.iter().filter(|one| !is_read(one)).collect()
}

/// The kustomizations in and below a folder.
#[derive(Default)]
pub(crate) struct Found {
    /// Those to import.
    pub(crate) tops: Vec<PathBuf>,
    /// The real paths of the files that `tops` read.
    pub(crate) taken: SortedSet<PathBuf>,
    /// The real paths of the files that any kustomization of Strimzi's resources reads.
    read: SortedSet<PathBuf>,
    /// The folders of those kustomizations.
    folders: Vec<PathBuf>,
}

impl Found {
    /// Finds the kustomizations that may describe a cluster. `files` are all files in and below the folder.
    pub(crate) fn in_folder(folder: &Path, files: &[PathBuf]) -> Result<Found, KustomizeError> {
        let mut all = builds(&Vec::from_iter(files.iter().filter(|path| is_kustomization(path)).cloned()))?;
        all.retain(|build| concerns_kafka(build, files));
        // The folder's own kustomization is the only one to import, even if it is a component.
        let tops = match all.iter().find(|build| build.path.parent() == Some(folder)) {
            Some(own) => vec![own],
            None => tops(&all).into_iter().filter(|top| !top.is_component).collect(),
        };
        Ok(Found {
            taken: tops.iter().flat_map(|top| top.read.iter().cloned()).collect(),
            tops: tops.iter().map(|top| top.path.clone()).collect(),
            read: all.iter().flat_map(|one| one.read.iter().cloned()).collect(),
            folders: all.iter().filter_map(|one| one.path.parent()).map(Path::to_owned).collect(),
        })
    }

    pub(crate) fn has_read(&self, path: &Path) -> bool {
        self.read.contains(&real_path(path))
    }

    /// Whether a manifest that no kustomization lists is in the folder of one, and so is not deployed.
    pub(crate) fn leaves_out(&self, path: &Path) -> bool {
        self.folders.iter().any(|folder| path.starts_with(folder))
    }
}
