//! Chooses the files of a folder that describe a cluster.

use std::path::{Path, PathBuf};

use tribunal_contract::{SortedSet, StableSort};

use super::Reader;
use crate::compose_files;
use crate::input::{is_in, is_undecodable, mentions, read_text, real_path, refusal};
use crate::remarks::{Remarks, joined};
use crate::{Versions, kustomize, yaml};

const MAX_ENTRIES: usize = 5_000;
/// Folders with copies of files, or with those of other projects.
const GENERATED: &str = "node_modules target vendor";

/// The files in and below a folder that a reader knows, in the order in which they merge.
pub(crate) fn files(folder: &Path, versions: Versions, remarks: &mut Remarks) -> Result<Vec<PathBuf>, String> {
    let (mut chosen, mut projects, mut values) = (Vec::new(), Vec::new(), Vec::new());
    let all = walk(folder)?;
    let found = kustomize::Found::in_folder(folder, &all)?;
    for path in all.iter().filter(|path| !found.has_read(path)).cloned() {
        let mut reader = Reader { versions, ..Reader::default() };
        match reader.file(&path) {
            Err(why) if is_damaged(&path) => return Err(format!("{why}; correct it, or give --from the other files")),
            Err(_) if has_ending(&path, "json properties txt yaml yml") && is_undecodable(&path) => {
                let name = path.strip_prefix(folder).unwrap_or(&path).to_string_lossy();
                remarks.list("files that are not UTF-8 text; save them as UTF-8 if they describe the cluster", name);
            }
            Err(_) => {}
            Ok(()) if reader.resources.are_foreign() || !reader.kustomizations.is_empty() => {}
            Ok(()) if !reader.resources.is_empty() && found.leaves_out(&path) => {}
            Ok(()) if !reader.project.is_empty() => projects.push(reader.project),
            Ok(()) if !reader.values.is_empty() => values.push(path),
            Ok(()) => chosen.push(path),
        }
    }
    if values.len() > 1 {
        return Err(format!(
            "{} has several files of Helm values, which may be alternatives: {}; give --from the files of one cluster, in \
             the order in which they merge",
            folder.display(),
            joined(values.iter().map(|path| path.to_string_lossy()), 10)
        ));
    }
    let (projects, included) = compose_files::of_project(folder, projects)?;
    let chosen = [projects, values, found.tops.clone(), chosen].concat();
    if chosen.is_empty() {
        return Err(refusal(&folder.to_string_lossy(), "a folder in which no file describes a cluster"));
    }
    let taken = SortedSet::from_iter(chosen.iter().map(|path| real_path(path)).chain(included).chain(found.taken));
    for path in all.iter().filter(|path| !taken.contains(&real_path(path))) {
        remarks.list(
            "files that are not taken from the folder",
            path.strip_prefix(folder).unwrap_or(path).to_string_lossy(),
        );
    }
    Ok(chosen)
}

/// Words of which nearly every file about a cluster has one. Kafka's own files of settings need not name Kafka.
const KAFKA_WORDS: &[&str] = &["kafka", "bootstrap.servers", "insync.replicas", "log.dir", "replication.factor"];

/// Whether a file about Kafka is not text, or is invalid YAML or JSON and no template. Without it, the cluster might look
/// safer than it is.
fn is_damaged(path: &Path) -> bool {
    if has_ending(path, "json properties yaml yml") && is_undecodable(path) {
        return mentions(path, KAFKA_WORDS);
    }
    has_ending(path, "json yaml yml")
        && read_text(path).is_ok_and(|text| {
            text.to_lowercase().contains("kafka") && !text.contains("{{") && yaml::documents(&text).is_none()
        })
}

fn has_ending(path: &Path, endings: &str) -> bool {
    path.extension().is_some_and(|ending| is_in(endings, &ending.to_string_lossy()))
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
