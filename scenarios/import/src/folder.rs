//! Chooses the files of a folder that describe a cluster.

use std::path::{Path, PathBuf};

use tribunal_contract::StableSort;

use crate::remarks::{Remarks, joined};
use crate::{Reader, Versions, is_in, read_text, refusal, yaml};

const MAX_ENTRIES: usize = 5_000;
/// Folders with copies of files, or with those of other projects.
const GENERATED: &str = "node_modules target vendor";
/// The files that `docker compose` looks for, in its order.
const COMPOSE: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

/// The files in and below a folder that a reader knows, in the order in which they merge.
pub(crate) fn files(folder: &Path, versions: Versions, remarks: &mut Remarks) -> Result<Vec<PathBuf>, String> {
    let (mut chosen, mut projects, mut values) = (Vec::new(), Vec::new(), Vec::new());
    let all = walk(folder)?;
    for path in all.iter().cloned() {
        let mut reader = Reader { versions, ..Reader::default() };
        match reader.file(&path) {
            Err(why) if is_damaged(&path) => return Err(format!("{why}; correct it, or give --from the other files")),
            Err(_) => {}
            Ok(()) if reader.resources.are_foreign() => {}
            Ok(()) if !reader.project.paths.is_empty() => {
                let has_brokers = crate::container::read(reader.project, &mut reader.deployment).is_ok();
                projects.extend(has_brokers.then_some(path));
            }
            Ok(()) if !reader.values.is_empty() => values.push(path),
            Ok(()) => chosen.push(path),
        }
    }
    let overrides = |path: &PathBuf| ["override.yml", "override.yaml"].map(|ending| path.with_extension(ending));
    let overriding = Vec::from_iter(projects.iter().flat_map(overrides));
    projects.retain(|path| !overriding.contains(path));
    if let Some(default) = COMPOSE.iter().map(|name| folder.join(name)).find(|path| projects.contains(path)) {
        projects = vec![default];
    }
    for (several, kind) in [(&projects, "compose files"), (&values, "files of Helm values")] {
        if several.len() > 1 {
            return Err(format!(
                "{} has several {kind}, which may be alternatives: {}; give --from the files of one cluster, in the order in \
                 which they merge",
                folder.display(),
                joined(several.iter().map(|path| path.to_string_lossy()), 10)
            ));
        }
    }
    projects.extend(projects.iter().flat_map(overrides).find(|path| all.contains(path)));
    let chosen = [projects, values, chosen].concat();
    if chosen.is_empty() {
        return Err(refusal(&folder.to_string_lossy(), "a folder in which no file describes a cluster"));
    }
    for path in all.iter().filter(|path| !chosen.contains(path)) {
        remarks.list(
            "files that are not taken from the folder",
            path.strip_prefix(folder).unwrap_or(path).to_string_lossy(),
        );
    }
    Ok(chosen)
}

/// Whether a file about Kafka is invalid YAML or JSON, and no template. Without it, the cluster might look safer than it is.
fn is_damaged(path: &Path) -> bool {
    path.extension().is_some_and(|ending| is_in("json yaml yml", &ending.to_string_lossy()))
        && read_text(path).is_ok_and(|text| {
            text.to_lowercase().contains("kafka")
                && !text.contains("{{")
                && yaml::parse("", &text, &mut Remarks::default()).is_err()
        })
}

/// The files that are not hidden, by name. Links to folders are not followed, because they may form a cycle.
fn walk(top: &Path) -> Result<Vec<PathBuf>, String> {
    let (mut files, mut folders, mut entries) = (Vec::new(), vec![top.to_owned()], 0);
    while let Some(folder) = folders.pop() {
        let unreadable =
            |error: std::io::Error| format!("{}: {error}; give --from the files of the cluster", folder.display());
        for entry in std::fs::read_dir(&folder).map_err(unreadable)? {
            let path = entry.map_err(unreadable)?.path();
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            entries += 1;
            if entries > MAX_ENTRIES {
                return Err(format!(
                    "{} has over {MAX_ENTRIES} files; give --from the folder or the files of the cluster",
                    top.display()
                ));
            } else if name.starts_with('.') || is_in(GENERATED, &name) {
                continue;
            }
            if path.is_file() {
                files.push(path);
            } else if path.is_dir() && !path.is_symlink() {
                folders.push(path);
            }
        }
    }
    files.stable_sort();
    Ok(files)
}
