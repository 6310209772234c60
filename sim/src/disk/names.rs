//! Paths and the files they name. Folders exist as the prefixes of paths.
//!
//! A process sees its changes of names at once. A change is durable once its folder is synced. Until then every
//! creation, rename and removal may or may not have reached the device, independently of the changes before and after
//! it. POSIX allows that; most file systems promise more. A file exists only if all folders above it exist.

use std::ops::Bound;
use tribunal_contract::{SortedMap, SortedSet};

use crate::Seed;

#[derive(Clone, Debug, Default)]
pub(super) struct Names {
    /// The names that processes see.
    now: SortedMap<Box<str>, u32>,
    /// The names that survive every power loss.
    durable: SortedMap<Box<str>, u32>,
    durable_folders: SortedSet<Box<str>>,
    /// The changes that are not durable yet, by their number from 0.
    pending: SortedMap<u64, Change>,
    /// The numbers of the pending changes of each folder, in order. A sync of a folder costs what it makes durable.
    of_folder: SortedMap<Box<str>, Vec<u64>>,
    /// For each file, the number of its names that are durable or pending.
    links: Vec<u32>,
    /// The number of changes so far.
    changes: u64,
}

/// A change of one folder's entries.
#[derive(Clone, Debug)]
enum Change {
    Link { path: Box<str>, file: u32 },
    MakeFolder { path: Box<str> },
    Move { from: Box<str>, to: Box<str>, file: u32 },
    MoveFolder { from: Box<str>, to: Box<str> },
    RemoveFolder { path: Box<str> },
    Unlink { path: Box<str> },
}

impl Names {
    pub(super) fn get(&self, path: &str) -> Option<u32> {
        self.now.get(path).copied()
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &str> {
        self.now.keys().map(AsRef::as_ref)
    }

    pub(super) fn paths_in(&self, dir: &str) -> impl Iterator<Item = &str> {
        // '0' follows '/'.
        self.now.range(Box::<str>::from(format!("{dir}/"))..format!("{dir}0").into()).map(|(path, _)| path.as_ref())
    }

    pub(super) fn files(&self) -> impl Iterator<Item = u32> + '_ {
        self.now.values().copied()
    }

    /// Gives `file` the name `path`. Returns the file that had the name before.
    pub(super) fn insert(&mut self, path: &str, file: u32) -> Option<u32> {
        self.make_folders(path);
        self.change(Change::Link { path: path.into(), file });
        self.now.insert(path.into(), file)
    }

    /// Removes a file, or a folder with its contents. Returns the files. `None` if there is no such path.
    pub(super) fn remove(&mut self, path: &str) -> Option<Vec<u32>> {
        if let Some(file) = self.now.remove(path) {
            self.change(Change::Unlink { path: path.into() });
            return Some(vec![file]);
        }
        let inside = self.inside(path);
        if inside.is_empty() {
            return None;
        }
        let mut files = Vec::new();
        for name in inside {
            files.extend(self.now.remove(&name));
            self.change(Change::Unlink { path: name });
        }
        self.change(Change::RemoveFolder { path: path.into() });
        Some(files)
    }

    /// Renames a file or a folder. Returns the files that were replaced. `None` if there is no such path.
    pub(super) fn rename(&mut self, from: &str, to: &str) -> Option<Vec<u32>> {
        if from == to {
            return (self.now.contains_key(from) || !self.inside(from).is_empty()).then(Vec::new);
        }
        if let Some(file) = self.now.remove(from) {
            self.make_folders(to);
            if folder(from) == folder(to) {
                self.change(Change::Move { from: from.into(), to: to.into(), file });
            } else {
                // The two folders have separate syncs, so the rename is two changes.
                self.change(Change::Link { path: to.into(), file });
                self.change(Change::Unlink { path: from.into() });
            }
            return Some(self.now.insert(to.into(), file).into_iter().collect());
        }
        let inside = self.inside(from);
        if inside.is_empty() {
            return None;
        }
        self.make_folders(to);
        self.change(Change::MoveFolder { from: from.into(), to: to.into() });
        let mut replaced = Vec::new();
        for name in inside {
            if let Some(file) = self.now.remove(&name) {
                let renamed = format!("{to}{}", &name[from.len()..]);
                replaced.extend(self.now.insert(renamed.into(), file));
            }
        }
        Some(replaced)
    }

    /// The names of files and folders directly in `dir`, sorted. The root is the empty path.
    pub(super) fn list(&self, dir: &str) -> Vec<String> {
        let prefix = if dir.is_empty() { String::new() } else { [dir, "/"].concat() };
        let mut names: Vec<String> = Vec::new();
        for name in from(&self.now, &prefix) {
            let rest = &name[prefix.len()..];
            let first = rest.split_once('/').map_or(rest, |(first, _)| first);
            if names.last().is_none_or(|last| last != first) {
                names.push(first.to_owned());
            }
        }
        // `a.x` sorts before `a/y` as a path and after `a` as a name.
        names.sort_unstable();
        names.dedup();
        names
    }

    /// The number of changes so far, which is the number that a sync requested now covers.
    pub(super) const fn changes(&self) -> u64 {
        self.changes
    }

    /// Whether a change is not durable yet.
    pub(super) fn is_dirty(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Makes those of the first `covers` changes durable that belong to `dir`.
    pub(super) fn synced(&mut self, dir: &str, covers: u64) {
        let Some(changes) = self.of_folder.get_mut(dir) else { return };
        let later = changes.split_off(changes.partition_point(|&nth| nth < covers));
        let now = core::mem::replace(changes, later);
        if changes.is_empty() {
            self.of_folder.remove(dir);
        }
        for nth in now {
            let Some(change) = self.pending.remove(&nth) else { continue };
            self.settle_one(&change);
            match &change {
                Change::MoveFolder { from, to } => self.follow_folder(from, to, nth),
                // No folder has this name, so nothing in it survives.
                Change::RemoveFolder { path } => self.follow_folder(path, &format!("\0{nth}"), nth),
                _ => {}
            }
        }
    }

    /// Lets the pending changes within a folder follow it to its durable name `to`. They belong to the folder, not to its
    /// path: a new folder at `old` must not get them. Only changes with a number below `before` are the old folder's.
    fn follow_folder(&mut self, old: &str, to: &str, before: u64) {
        let moved = |path: &str| -> Option<Box<str>> {
            let rest = path.strip_prefix(old).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
            Some(format!("{to}{rest}").into())
        };
        let alike = self.of_folder.range::<str>((Bound::Included(old), Bound::Unbounded)).map(|(name, _)| name);
        let folders: Vec<_> = alike.take_while(|name| name.starts_with(old)).cloned().collect();
        for folder in folders {
            let (Some(target), Some(changes)) = (moved(&folder), self.of_folder.get_mut(&folder)) else { continue };
            let earlier: Vec<u64> = changes.drain(..changes.partition_point(|&nth| nth < before)).collect();
            if changes.is_empty() {
                self.of_folder.remove(&folder);
            }
            for nth in &earlier {
                for path in self.pending.get_mut(nth).into_iter().flat_map(Change::paths) {
                    *path = moved(path).unwrap_or_else(|| path.clone());
                }
            }
            self.of_folder.entry(target).or_default().splice(..0, earlier);
        }
    }

    /// Applies a power loss. None, a prefix, all, or any subset of the pending changes survive.
    pub(super) fn power_lost(&mut self, draws: Seed, percent: u8) {
        let pending = self.take_pending();
        let count = pending.len() as u64;
        let some = count > 0 && draws.chance(0, percent);
        let prefix = draws.below(2, count + 1);
        let way = draws.below(1, 3);
        for (n, change) in (0..count).zip(pending.values()) {
            let kept = match way {
                0 => n < prefix,
                1 => true,
                _ => draws.chance(3 + n, 50),
            };
            if some && kept {
                self.apply(change);
            }
        }
        let folders = &self.durable_folders;
        self.durable.retain(|path, _| ancestors(path).all(|folder| folders.contains(folder)));
        self.now.clone_from(&self.durable);
        self.count_links();
    }

    /// Whether a name of `file` may exist after a power loss.
    pub(super) fn may_return(&self, file: u32) -> bool {
        self.links.get(file as usize).is_some_and(|&links| links > 0)
    }

    /// Makes all pending changes durable.
    pub(super) fn settle(&mut self) {
        for change in self.take_pending().values() {
            self.settle_one(change);
        }
    }

    fn take_pending(&mut self) -> SortedMap<u64, Change> {
        self.of_folder.clear();
        core::mem::take(&mut self.pending)
    }

    /// Removes every name that does not begin with `kept`, durably. Returns the files.
    pub(super) fn wipe(&mut self, kept: &str) -> Vec<u32> {
        self.settle();
        let stays = |path: &str| !kept.is_empty() && path.starts_with(kept);
        let gone = self.now.iter().filter(|(path, _)| !stays(path)).map(|(_, &file)| file).collect();
        self.now.retain(|path, _| stays(path));
        self.durable.clone_from(&self.now);
        self.count_links();
        gone
    }

    fn change(&mut self, change: Change) {
        if let Some(file) = change.links() {
            self.link(file);
        }
        match self.of_folder.get_mut(change.folder()) {
            Some(changes) => changes.push(self.changes),
            None => {
                self.of_folder.insert(change.folder().into(), vec![self.changes]);
            }
        }
        self.pending.insert(self.changes, change);
        self.changes += 1;
    }

    /// Creates the folders above `path` that do not exist yet.
    fn make_folders(&mut self, path: &str) {
        if self.is_folder(folder(path)) {
            return;
        }
        let missing: Vec<Box<str>> = ancestors(path).filter(|folder| !self.is_folder(folder)).map(Into::into).collect();
        for path in missing {
            self.change(Change::MakeFolder { path });
        }
    }

    fn is_folder(&self, path: &str) -> bool {
        from(&self.now, &[path, "/"].concat()).next().is_some()
    }

    /// The paths inside the folder `dir`.
    fn inside(&self, dir: &str) -> Vec<Box<str>> {
        from(&self.now, &format!("{dir}/")).map(Into::into).collect()
    }

    /// Applies a change to the device that is no longer pending.
    fn settle_one(&mut self, change: &Change) {
        self.apply(change);
        if let Some(file) = change.links() {
            self.unlink(file);
        }
    }

    fn link(&mut self, file: u32) {
        let at = file as usize;
        if self.links.len() <= at {
            self.links.resize(at + 1, 0);
        }
        self.links[at] += 1;
    }

    fn unlink(&mut self, file: u32) {
        self.links[file as usize] -= 1;
    }

    /// Recounts `links` when no change is pending.
    fn count_links(&mut self) {
        self.links.clear();
        for file in self.durable.values().copied().collect::<Vec<_>>() {
            self.link(file);
        }
    }

    /// Adds a durable name.
    fn hold(&mut self, path: Box<str>, file: u32) {
        self.link(file);
        if let Some(before) = self.durable.insert(path, file) {
            self.unlink(before);
        }
    }

    /// Removes a durable name.
    fn let_go(&mut self, path: &str) -> Option<u32> {
        let file = self.durable.remove(path)?;
        self.unlink(file);
        Some(file)
    }

    /// Applies a change to the device.
    fn apply(&mut self, change: &Change) {
        match change {
            Change::Link { path, file } => self.hold(path.clone(), *file),
            Change::MakeFolder { path } => {
                self.durable_folders.insert(path.clone());
            }
            Change::Move { from, to, file } => {
                if self.durable.get(from) == Some(file) {
                    self.let_go(from);
                }
                self.hold(to.clone(), *file);
            }
            Change::MoveFolder { from: old, to } => {
                self.durable_folders.remove(old);
                self.durable_folders.insert(to.clone());
                let inside: Vec<Box<str>> = from(&self.durable, &format!("{old}/")).map(Into::into).collect();
                for name in inside {
                    if let Some(file) = self.let_go(&name) {
                        self.hold(format!("{to}{}", &name[old.len()..]).into(), file);
                    }
                }
            }
            Change::RemoveFolder { path } => {
                self.durable_folders.remove(path);
                let inside: Vec<Box<str>> = from(&self.durable, &format!("{path}/")).map(Into::into).collect();
                for name in inside {
                    self.let_go(&name);
                }
            }
            Change::Unlink { path } => {
                self.let_go(path);
            }
        }
    }
}

impl Change {
    /// The file that the change gives a name.
    const fn links(&self) -> Option<u32> {
        match self {
            Change::Link { file, .. } | Change::Move { file, .. } => Some(*file),
            _ => None,
        }
    }

    /// The paths that the change names.
    fn paths(&mut self) -> Vec<&mut Box<str>> {
        match self {
            Change::Link { path, .. }
            | Change::MakeFolder { path }
            | Change::RemoveFolder { path }
            | Change::Unlink { path } => vec![path],
            Change::Move { from, to, .. } | Change::MoveFolder { from, to } => vec![from, to],
        }
    }

    /// The folder whose sync makes the change durable.
    fn folder(&self) -> &str {
        match self {
            Change::Link { path, .. }
            | Change::MakeFolder { path }
            | Change::Move { to: path, .. }
            | Change::MoveFolder { to: path, .. }
            | Change::RemoveFolder { path }
            | Change::Unlink { path } => folder(path),
        }
    }
}

fn folder(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(at, _)| &path[..at])
}

fn from<'a>(names: &'a SortedMap<Box<str>, u32>, prefix: &'a str) -> impl Iterator<Item = &'a str> {
    let range = (Bound::Included(prefix), Bound::Unbounded);
    names.range::<str>(range).map(|(name, _)| name.as_ref()).take_while(move |name| name.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn names(paths: &[&str]) -> Names {
        let mut names = Names::default();
        for (i, path) in paths.iter().enumerate() {
            assert_eq!(names.insert(path, i as u32), None);
        }
        names
    }

    impl Names {
        /// The result of `may_return`, computed from every name.
        fn is_held_or_pending(&self, file: u32) -> bool {
            let pending = self.pending.values().any(|change| change.links() == Some(file));
            pending || self.durable.values().any(|&held| held == file)
        }
    }

    #[test]
    fn a_list_holds_each_direct_entry_once_and_sorted() {
        let names = names(&["a/y", "a.x", "a/b/c", "a/b/d", "b", "ab/z"]);
        assert_eq!(names.list(""), ["a", "a.x", "ab", "b"]);
        assert_eq!(names.list("a"), ["b", "y"]);
        assert_eq!(names.list("a/b"), ["c", "d"]);
        assert!(names.list("none").is_empty());
    }

    #[test]
    fn renaming_a_folder_moves_all_in_it_and_nothing_beside_it() {
        let mut names = names(&["t-0/1.log", "t-0/2.log", "t-00/1.log", "gone/2.log"]);
        assert_eq!(names.rename("t-0", "gone"), Some(vec![3]));
        assert_eq!(names.paths().collect::<Vec<_>>(), ["gone/1.log", "gone/2.log", "t-00/1.log"]);
        assert_eq!(names.rename("t-0", "x"), None);
    }

    #[test]
    fn removing_a_folder_removes_all_in_it() {
        let mut names = names(&["d/1", "d/2", "d2"]);
        assert_eq!(names.remove("d"), Some(vec![0, 1]));
        assert_eq!(names.remove("d"), None);
        assert_eq!(names.paths().collect::<Vec<_>>(), ["d2"]);
    }

    #[test]
    fn renaming_onto_itself_changes_nothing() {
        let mut names = names(&["a"]);
        assert_eq!(names.rename("a", "a"), Some(vec![]));
        assert_eq!(names.get("a"), Some(0));
    }

    #[test]
    fn a_file_survives_once_all_its_folders_are_synced() {
        let mut half = names(&["t-0/1.log"]);
        half.synced("t-0", half.changes());
        half.power_lost(Seed(1), 0);
        assert_eq!(half.paths().count(), 0, "the folder's own name was not synced");
        let mut whole = names(&["t-0/1.log"]);
        whole.synced("t-0", whole.changes());
        whole.synced("", whole.changes());
        whole.power_lost(Seed(1), 0);
        assert_eq!(whole.get("t-0/1.log"), Some(0));
    }

    #[test]
    fn an_undone_rename_brings_the_replaced_file_back() {
        let mut names = names(&["a", "a.tmp"]);
        names.synced("", names.changes());
        assert_eq!(names.rename("a.tmp", "a"), Some(vec![0]));
        assert!(names.may_return(0) && names.may_return(1));
        names.power_lost(Seed(1), 0);
        assert_eq!((names.get("a"), names.get("a.tmp")), (Some(0), Some(1)));
    }

    #[test]
    fn a_sync_covers_only_changes_before_its_request() {
        let mut names = names(&["a"]);
        let asked = names.changes();
        names.insert("b", 1);
        names.synced("", asked);
        names.power_lost(Seed(1), 0);
        assert_eq!(names.paths().collect::<Vec<_>>(), ["a"]);
    }

    #[test]
    fn a_new_folder_gets_no_unsynced_name_of_the_one_that_had_its_path() {
        for is_removed in [false, true] {
            for seed in 0..20 {
                let mut names = names(&["t-0/old"]);
                names.synced("", names.changes());
                assert!(if is_removed { names.remove("t-0") } else { names.rename("t-0", "gone") }.is_some());
                names.synced("", names.changes());
                names.insert("t-0/new", 1);
                names.synced("", names.changes());
                if seed % 2 == 0 {
                    names.synced("t-0", names.changes());
                }
                names.power_lost(Seed(seed), 100);
                assert_eq!(names.get("t-0/old"), None);
            }
        }
    }

    #[test]
    fn a_sync_under_the_new_name_of_a_folder_covers_what_changed_under_its_old_one() {
        let mut names = names(&["t-0/old"]);
        names.rename("t-0", "gone");
        names.synced("", names.changes());
        names.synced("gone", names.changes());
        names.power_lost(Seed(1), 0);
        assert_eq!(names.paths().collect::<Vec<_>>(), ["gone/old"]);
    }

    #[derive(Clone, Debug)]
    enum Op {
        Create(u8),
        Remove(u8),
        Rename(u8, u8),
        Sync(bool),
    }

    fn path(n: u8) -> String {
        if n < 3 { format!("d/{n}") } else { n.to_string() }
    }

    proptest! {
        /// After any operations and a power loss, a name is in a state that it had since the last sync of its folder.
        #[test]
        fn a_loss_of_power_leaves_each_name_as_it_was_at_some_time_since_its_sync(
            ops in prop::collection::vec(prop_oneof![
                (0u8..6).prop_map(Op::Create),
                (0u8..6).prop_map(Op::Remove),
                (0u8..6, 0u8..6).prop_map(|(a, b)| Op::Rename(a, b)),
                any::<bool>().prop_map(Op::Sync),
            ], 1..40),
            seed in any::<u64>(),
        ) {
            let mut names = Names::default();
            let mut was: SortedMap<String, SortedSet<Option<u32>>> = (0..6).map(|n| (path(n), [None].into())).collect();
            let mut above: SortedSet<bool> = [false].into();
            for (file, op) in (0u32..).zip(ops) {
                match op {
                    Op::Create(n) => drop(names.insert(&path(n), file)),
                    Op::Remove(n) => drop(names.remove(&path(n))),
                    Op::Rename(a, b) => drop(names.rename(&path(a), &path(b))),
                    Op::Sync(root) => {
                        names.synced(if root { "" } else { "d" }, names.changes());
                        for (path, was) in was.iter_mut().filter(|(path, _)| path.contains('/') != root) {
                            *was = [names.get(path)].into();
                        }
                        if root {
                            above = [names.durable_folders.contains("d")].into();
                        }
                    }
                }
                above.insert(!names.inside("d").is_empty());
                for (path, was) in &mut was {
                    was.insert(names.get(path));
                }
                prop_assert!((0..=file).all(|file| names.may_return(file) == names.is_held_or_pending(file)));
            }
            names.power_lost(Seed(seed), 100);
            prop_assert!((0..40).all(|file| names.may_return(file) == names.is_held_or_pending(file)));
            for (path, was) in &was {
                let found = names.get(path);
                let orphaned = found.is_none() && path.contains('/') && above.contains(&false);
                prop_assert!(was.contains(&found) || orphaned, "{path}: {found:?}, was {was:?}");
            }
        }
    }
}
