//! The file system of a container's processes: they read this computer's programs, and can change only their own folders.

use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::Path;

use super::Processes;
use super::paths::{below, path};
use crate::{PrivateRoot, TEMPORARY, Tree};

fn is_below(given: &[u8], folder: &Path) -> bool {
    below(given, folder.as_os_str().as_bytes()).is_some()
}

impl PrivateRoot {
    /// Whether a real path outside the run's own folders may be changed.
    pub(super) fn allows_change(&self, real: &Path) -> bool {
        self.writable.iter().any(|source| real.starts_with(source))
    }

    /// The path that a program without this root has for a real one.
    pub(super) fn visible(&self, outer: Vec<u8>) -> Vec<u8> {
        match below(&outer, self.folder.as_os_str().as_bytes()) {
            Some([]) => b"/".to_vec(),
            Some(rest) => rest.to_vec(),
            None => outer,
        }
    }
}

impl Processes {
    /// Gives a command a file system of its own, before its first instruction.
    pub fn set_private_root(&mut self, tree: Tree, root: PrivateRoot) {
        self.trees[tree.0].private_root = Some(root);
    }

    /// The path that other programs have for one that the current program names. `None` if it is the same.
    pub(super) fn outside_private_root(&mut self, given: &[u8]) -> Option<Vec<u8>> {
        let tree = self.thread().tree;
        let root = self.trees[tree.0].private_root.as_ref().filter(|_| given.starts_with(b"/"))?;
        let mounts = root.mounts.iter().filter(|(target, _)| is_below(given, target));
        if let Some((target, source)) = mounts.max_by_key(|(target, _)| target.as_os_str().len()) {
            return Some([source.as_os_str().as_bytes(), below(given, target.as_os_str().as_bytes())?].concat());
        }
        let own = [root.folder.as_os_str().as_bytes(), given].concat();
        let is_shared =
            is_below(given, Path::new(TEMPORARY)) || root.shared.iter().any(|folder| is_below(given, folder));
        // A file that was copied into the container hides this computer's.
        let is_copied = || self.files.temporary_path(&own).is_some_and(|real| path(real).is_file());
        // `realpath` looks at each folder above a shared one.
        let is_above = || given.len() > 1 && root.shared.iter().any(|folder| folder.starts_with(path(given)));
        let exists = || self.files.temporary_path(&own).is_some_and(|real| path(real).exists());
        let is_own = if is_shared { is_copied() } else { !is_above() || exists() };
        is_own.then(|| path(own).into_os_string().into_vec())
    }
}
