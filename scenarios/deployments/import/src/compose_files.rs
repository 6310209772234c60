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
    let mut candidates = all.into_iter().filter_map(Candidate::of).collect::<Result<Vec<_>, _>>()?;
    let is_candidate = |path: &PathBuf| candidates.iter().any(|file| file.path == *path);
    let default_file = DEFAULTS.iter().map(|name| folder.join(name)).find(is_candidate);
    let is_default = |file: &Candidate| Some(&file.path) == default_file.as_ref();
    // A file that another one refers to is read through that one.
    let referred = referred_by_others(&candidates);
    candidates.retain(|file| is_default(file) || !referred.contains(&real_path(&file.path)));
    // The order of merging: the default file first, overrides last, and otherwise files with Kafka nodes first.
    candidates.stable_sort_by_key(|file| (!is_default(file), has_override_name(&file.path), file.nodes.is_empty()));
    let chosen = choose(folder, &candidates, is_default)?;

    let mut merged = Deployment::default();
    let project = Project::of(&Vec::from_iter(chosen.iter().flat_map(|file| file.documents.iter().cloned())))?;
    if container::read(project, &mut merged).is_err() && chosen.iter().all(|file| file.nodes.is_empty()) {
        return Ok((Vec::new(), Vec::new()));
    }
    check_ids(folder, &merged, &chosen)?;
    let read = chosen.iter().flat_map(|file| file.read.iter().cloned()).collect();
    Ok((chosen.iter().map(|file| file.path.clone()).collect(), read))
}

/// The real paths that the candidates refer to. A file's references to itself do not count.
fn referred_by_others(candidates: &[Candidate]) -> SortedSet<PathBuf> {
    let mut referred = SortedSet::new();
    for file in candidates {
        let own_path = real_path(&file.path);
        referred.extend(file.read.iter().filter(|path| **path != own_path).cloned());
    }
    referred
}

/// Chooses the project's files from `candidates`, which are in the order of merging: first those with services of Kafka,
/// and then the default file and the files that lie beside a chosen one and contradict none.
fn choose<'c>(
    folder: &Path,
    candidates: &'c [Candidate],
    is_default: impl Fn(&Candidate) -> bool,
) -> Result<Vec<&'c Candidate>, ProjectError> {
    let kafka_services = SortedSet::from_iter(candidates.iter().flat_map(Candidate::kafka_services));
    let (kafka_files, other_files): (Vec<_>, Vec<_>) =
        candidates.iter().partition(|file| file.services.keys().any(|name| kafka_services.contains(name)));
    let default_has_cluster = candidates.first().is_some_and(|first| is_default(first) && !first.nodes.is_empty());
    let mut chosen = choose_kafka_files(folder, kafka_files, &kafka_services, default_has_cluster)?;
    for file in other_files {
        let is_beside_chosen = chosen.iter().any(|other| folder_of(&other.path) == folder_of(&file.path));
        if is_default(file) {
            chosen.insert(0, file);
        } else if is_beside_chosen && chosen.iter().all(|other| file.conflict(other, |_| true).is_none()) {
            chosen.push(file);
        }
    }
    Ok(chosen)
}

/// Chooses among files with services of Kafka. Two that disagree on such a service are an error. If the folder's default file
/// has a cluster, a subfolder with another cluster is left out instead: examples and tests often have one of their own.
fn choose_kafka_files<'c>(
    folder: &Path,
    files: Vec<&'c Candidate>,
    kafka_services: &SortedSet<&String>,
    default_has_cluster: bool,
) -> Result<Vec<&'c Candidate>, ProjectError> {
    let mut chosen: Vec<&Candidate> = Vec::new();
    let mut other_projects = SortedSet::new();
    for file in files {
        let conflict = chosen.iter().find_map(|rival| {
            let service = file.conflict(rival, |name| kafka_services.contains(name))?;
            Some((rival, service))
        });
        let own_folder = folder_of(&file.path);
        let may_be_other_project = default_has_cluster && own_folder != folder;
        let has_kafka_nodes = !file.nodes.is_empty();
        // Compose starts a file with the default name by itself, so such a file is a project of its own.
        let starts_other_cluster = has_kafka_nodes && (has_default_name(&file.path) || conflict.is_some());
        if may_be_other_project && (starts_other_cluster || other_projects.contains(own_folder)) {
            other_projects.insert(own_folder);
        } else if let Some((rival, service)) = conflict {
            return Err(alternatives(folder, rival, file, Conflict::Service(service.clone())));
        } else {
            chosen.push(file);
        }
    }
    Ok(chosen)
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
