//! Chooses the compose files of a folder that form one project, and tells them from alternatives.

use std::path::{Path, PathBuf};

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use crate::compose::{ComposeError, DEFAULTS, Project, folder_of, has_default_name};
use crate::images::Image;
use crate::input::{Unreadable, has_override_name, mentions, read_optional, real_path};
use crate::model::Deployment;
use crate::service::Service;
use crate::yaml::Yaml;
use crate::{container, variables};

/// A compose file, read without the others.
struct Candidate {
    path: PathBuf,
    documents: Vec<(PathBuf, Yaml)>,
    services: SortedMap<String, Service>,
    /// The services that are Kafka nodes.
    nodes: SortedSet<String>,
    /// The real paths of the files that it includes, extends or takes variables from.
    read: SortedSet<PathBuf>,
}

/// The files of the project in the order in which they merge, and the real paths of those that they refer to. There are
/// none if no service is a broker. `all` has the documents of each compose file in and below the folder.
pub(crate) fn of_project(
    folder: &Path,
    all: Vec<Vec<(PathBuf, Yaml)>>,
) -> Result<(Vec<PathBuf>, Vec<PathBuf>), ProjectError> {
    let env_file = read_optional(&folder.join(".env"))?;
    if let Some(listed) = env_file.and_then(|text| listed_in_env(folder, &text)) {
        return Ok((listed, Vec::new()));
    }
    let mut all = all.into_iter().filter_map(Candidate::of).collect::<Result<Vec<_>, _>>()?;
    let referred = SortedSet::from_iter(
        all.iter().flat_map(|one| one.read.iter().filter(|path| **path != real_path(&one.path)).cloned()),
    );
    let default = DEFAULTS.iter().map(|name| folder.join(name)).find(|path| all.iter().any(|one| one.path == *path));
    let is_default = |one: &Candidate| Some(&one.path) == default.as_ref();
    all.retain(|one| is_default(one) || !referred.contains(&real_path(&one.path)));
    all.stable_sort_by_key(|one| (!is_default(one), has_override_name(&one.path), one.nodes.is_empty()));

    let of_kafka = SortedSet::from_iter(all.iter().flat_map(Candidate::kafka_services));
    let matters = |one: &&Candidate| one.services.keys().any(|name| of_kafka.contains(name));
    let has_own_cluster = all.first().is_some_and(|first| is_default(first) && !first.nodes.is_empty());
    let (mut chosen, mut other_projects) = (Vec::<&Candidate>::new(), SortedSet::new());
    for one in all.iter().filter(matters) {
        let rival = chosen.iter().find_map(|other| Some((other, one.conflict(other, |name| of_kafka.contains(name))?)));
        // Examples and tests below a project often have a cluster of their own.
        let is_below = has_own_cluster && folder_of(&one.path) != folder;
        let starts_another = !one.nodes.is_empty() && (has_default_name(&one.path) || rival.is_some());
        if is_below && (starts_another || other_projects.contains(folder_of(&one.path))) {
            other_projects.insert(folder_of(&one.path));
        } else if let Some((other, name)) = rival {
            return Err(alternatives(folder, other, one, Conflict::Service(name.clone())));
        } else {
            chosen.push(one);
        }
    }
    for one in all.iter().filter(|one| !matters(one)) {
        let is_beside = chosen.iter().any(|other| folder_of(&other.path) == folder_of(&one.path));
        if is_default(one) {
            chosen.insert(0, one);
        } else if is_beside && chosen.iter().all(|other| one.conflict(other, |_| true).is_none()) {
            chosen.push(one);
        }
    }
    let mut merged = Deployment::default();
    let project = Project::of(&Vec::from_iter(chosen.iter().flat_map(|one| one.documents.iter().cloned())))?;
    if container::read(project, &mut merged).is_err() && chosen.iter().all(|one| one.nodes.is_empty()) {
        return Ok((Vec::new(), Vec::new()));
    }
    check_ids(folder, &merged, &chosen)?;
    let read = chosen.iter().flat_map(|one| one.read.iter().cloned()).collect();
    Ok((chosen.iter().map(|one| one.path.clone()).collect(), read))
}

/// The files that `COMPOSE_FILE` names in the folder's `.env`.
fn listed_in_env(folder: &Path, text: &str) -> Option<Vec<PathBuf>> {
    let all = variables::of_file(text, &SortedMap::new(), &mut SortedSet::new()).ok()?;
    let names = all.get("COMPOSE_FILE").filter(|list| !list.is_empty())?;
    let names = match all.get("COMPOSE_PATH_SEPARATOR") {
        Some(separator) => Vec::from_iter(names.split(separator.as_str())),
        None => names.split([':', ';']).collect(),
    };
    Some(names.iter().map(|name| folder.join(name.trim())).collect())
}

/// Files whose services have different names are alternatives too if they give one id to two nodes of a cluster.
fn check_ids(folder: &Path, merged: &Deployment, chosen: &[&Candidate]) -> Result<(), ProjectError> {
    for cluster in &merged.clusters {
        let mut owners = SortedMap::new();
        for node in &cluster.nodes {
            let Some((id, file)) = node.id().zip(chosen.iter().find(|one| one.nodes.contains(&node.name))) else {
                continue;
            };
            if let Some(other) = owners.insert(id, file).filter(|other| other.path != file.path) {
                return Err(alternatives(folder, other, file, Conflict::NodeId(id)));
            }
        }
    }
    Ok(())
}

fn alternatives(folder: &Path, one: &Candidate, other: &Candidate, conflict: Conflict) -> ProjectError {
    ProjectError::Alternatives { folder: folder.to_owned(), one: one.path.clone(), other: other.path.clone(), conflict }
}

impl Candidate {
    /// None for an invalid file that does not mention Kafka.
    fn of(documents: Vec<(PathBuf, Yaml)>) -> Option<Result<Candidate, ComposeError>> {
        let path = documents.first()?.0.clone();
        let (project, again) = match Project::of(&documents).and_then(|one| Ok((one, Project::of(&documents)?))) {
            Ok(both) => both,
            Err(why) => return mentions(&path, &["kafka"]).then_some(Err(why)),
        };
        let mut alone = Deployment::default();
        // A file without a broker is refused, and leaves no cluster.
        let _ = container::read(again, &mut alone);
        let nodes = alone.clusters.into_iter().flat_map(|cluster| cluster.nodes).map(|node| node.name).collect();
        let read = project.also_read.iter().map(|path| real_path(path)).collect();
        Some(Ok(Candidate { path, documents, services: project.services, nodes, read }))
    }

    /// The services that are nodes, or may create topics.
    fn kafka_services(&self) -> impl Iterator<Item = &String> {
        let is_of_kafka = |(name, service): &(&String, &Service)| {
            let mut texts = [name, &service.entrypoint, &service.command].into_iter().chain(service.mounts.keys());
            self.nodes.contains(*name)
                || Image::of(&service.image).is_kafka()
                || texts.any(|text| text.contains("topic"))
        };
        self.services.iter().filter(is_of_kafka).map(|(name, _)| name)
    }

    /// A service on which the files disagree, although neither overrides the other.
    fn conflict(&self, other: &Candidate, matters: impl Fn(&String) -> bool) -> Option<&String> {
        let is_base = |file: &Candidate, service: &Service| {
            !has_override_name(&file.path) && (service.is_whole() || has_default_name(&file.path))
        };
        let disagrees = |(name, own): &(&String, &Service)| {
            let Some(others) = other.services.get(*name).filter(|_| matters(name)) else { return false };
            is_base(self, own) == is_base(other, others) && own.contradicts(others)
        };
        self.services.iter().find(disagrees).map(|(name, _)| name)
    }
}

/// Why the compose files of a folder do not form one project.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProjectError {
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    #[error(transparent)]
    Compose(#[from] ComposeError),
    #[error(
        "{} has several compose files that are alternatives: {} and {} {conflict}; give --from the files of one \
         cluster, as you do for `docker compose -f`",
        folder.display(),
        one.display(),
        other.display()
    )]
    Alternatives { folder: PathBuf, one: PathBuf, other: PathBuf, conflict: Conflict },
}

/// What shows that two compose files are alternatives.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Conflict {
    #[error("define the service `{0}` differently")]
    Service(String),
    #[error("both have a node with the id {0}")]
    NodeId(u32),
}
