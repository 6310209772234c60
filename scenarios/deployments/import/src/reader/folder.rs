//! Chooses the files of a folder that describe a cluster.

use std::path::{Path, PathBuf};

use tribunal_contract::SortedSet;
use walkdir::{DirEntry, WalkDir};

use super::Reader;
use super::error::FolderError;
use crate::input::{ascii_of, is_in, is_undecodable, mentions, read_text, real_path};
use crate::remarks::Remarks;
use crate::unsupported::Unsupported;
use crate::{Versions, compose_files, kustomize, yaml};

const MAX_ENTRIES: usize = 5_000;
/// Folders with copies of files, or with those of other projects.
const GENERATED: &str = "node_modules target vendor";

/// The files in and below a folder that a reader knows, in the order in which they merge.
pub(crate) fn files(folder: &Path, versions: Versions, remarks: &mut Remarks) -> Result<Vec<PathBuf>, FolderError> {
    let (mut chosen, mut projects, mut values) = (Vec::new(), Vec::new(), Vec::new());
    let all = walk(folder)?;
    let found = kustomize::Found::in_folder(folder, &all)?;
    for path in all.iter().filter(|path| !found.has_read(path)).cloned() {
        let mut reader = Reader { versions, ..Reader::default() };
        match reader.file(&path) {
            Err(error) if is_damaged(&path, versions) => {
                return Err(FolderError::DamagedFile(Box::new(error)));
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
        return Err(FolderError::SeveralHelmValues { folder: folder.to_owned(), files: values });
    }
    let (projects, included) = compose_files::of_project(folder, projects)?;
    let chosen = [projects, values, found.tops.clone(), chosen].concat();
    if chosen.is_empty() {
        return Err(Unsupported::new(&folder.to_string_lossy(), "a folder in which no file describes a cluster").into());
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

/// Whether a file about Kafka is not text, or is invalid YAML or JSON and no template. Without it, the cluster might look
/// safer than it is.
fn is_damaged(path: &Path, versions: Versions) -> bool {
    if is_undecodable(path) {
        let would_be_read = Reader { versions, ..Reader::default() }.text(path, &ascii_of(path)).is_ok();
        return would_be_read || has_ending(path, "json yaml yml") && mentions(path, &["kafka"]);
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
fn walk(top: &Path) -> Result<Vec<PathBuf>, FolderError> {
    let is_wanted = |entry: &DirEntry| !entry.is_hidden() && !is_in(GENERATED, &entry.file_name().to_string_lossy());
    let unreadable =
        |source: walkdir::Error| FolderError::Unlisted { path: source.path().unwrap_or(top).to_owned(), source };
    let mut files = Vec::new();
    let entries = WalkDir::new(top).min_depth(1).sort_by_file_name().into_iter().filter_entry(is_wanted);
    for (seen, entry) in entries.enumerate() {
        if seen == MAX_ENTRIES {
            return Err(FolderError::TooManyFiles { folder: top.to_owned(), limit: MAX_ENTRIES });
        }
        let path = entry.map_err(unreadable)?.into_path();
        if path.is_file() {
            files.push(path);
        }
    }
    Ok(files)
}
