//! Keeps the cache within its size. A process holds a shared lock on each entry that it uses, and no such entry is removed.

use std::fs::{self, File, FileTimes};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::SystemTime;

use tribunal_contract::SortedMap;
use tribunal_host::lock;

use super::{CacheError, MANIFEST, Manifest};

pub(super) const VARIABLE: &str = "TRIBUNAL_CACHE_MIB";
pub(super) const DEFAULT_MIB: u64 = 4_096;
/// What follows the name that the versions of an entry share.
const VERSION: &str = "+build-";

static USED: Mutex<SortedMap<PathBuf, File>> = Mutex::new(SortedMap::new());

pub(super) fn most_bytes() -> Result<u64, CacheError> {
    let given = std::env::var(VARIABLE).map_or(Ok(DEFAULT_MIB), |text| text.parse());
    given.map(|mib| mib.saturating_mul(1 << 20)).map_err(|_| CacheError::InvalidLimit)
}

/// The path of an entry that replaces the other versions of `name`.
pub fn version_of(name: &Path, version: u64) -> PathBuf {
    let mut path = name.to_owned();
    path.as_mut_os_string().push(format!("{VERSION}{version:016x}"));
    path
}

pub(super) fn mark_as_used(entry: &Path) {
    let Ok(manifest) = File::open(entry.join(MANIFEST)) else { return };
    // A cache may be read-only, or on a file system without locks.
    _ = (manifest.lock_shared(), manifest.set_times(FileTimes::new().set_accessed(SystemTime::now())));
    lock(&USED).insert(entry.to_owned(), manifest);
}

/// When an entry was last used, and the bytes that it takes. `None` for any other folder.
fn measure(entry: &Path) -> Option<(SystemTime, u64)> {
    let file = File::open(entry.join(MANIFEST)).ok()?;
    let used = file.metadata().ok()?.accessed().ok()?;
    let manifest: Manifest = serde_json::from_reader(std::io::BufReader::new(&file)).ok()?;
    _ = file.set_times(FileTimes::new().set_accessed(used));
    manifest
        .keys()
        .filter_map(|path| Some(entry.join(path).metadata().ok()?.blocks() * 512))
        .reduce(|a, b| a + b)
        .map(|bytes| (used, bytes))
}

/// Removes the earlier versions of a new entry, and then those that were unused for longest.
pub(super) fn make_space(root: &Path, new: &Path, most: u64) {
    let children = |folder: &Path| {
        let all = fs::read_dir(folder).into_iter().flatten().flatten();
        Vec::from_iter(
            all.filter(|one| {
                one.file_type().is_ok_and(|kind| kind.is_dir()) && !one.file_name().as_encoded_bytes().starts_with(b".")
            })
            .map(|one| one.path()),
        )
    };
    let name = |entry: &Path| Some(entry.with_file_name(entry.file_name()?.to_str()?.split_once(VERSION)?.0));
    let all = children(root).into_iter().flat_map(|folder| children(&folder).into_iter().chain([folder]));
    let mut entries = Vec::from_iter(
        all.filter_map(|entry| Some((name(new).is_none() || name(&entry) != name(new), measure(&entry)?, entry))),
    );
    entries.sort_unstable();
    let mut total: u64 = entries.iter().map(|(_, (_, bytes), _)| bytes).sum();
    for (is_current, (_, bytes), entry) in entries {
        if (total > most || !is_current)
            && let Ok(manifest) = File::open(entry.join(MANIFEST))
            && manifest.try_lock().is_ok()
            && super::staging(root).and_then(|removed| fs::rename(&entry, removed.path().join("unused"))).is_ok()
        {
            total -= bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_builds_and_the_oldest_unused_entries_go() {
        let root = tempfile::tempdir().unwrap();
        let [old, recent, in_use, users] =
            ["kafka-1/libs", "recent", "in-use", "users"].map(|name| root.path().join(name));
        let [earlier, new] = [1, 2].map(|build| version_of(&root.path().join("snapshot"), build));
        for (second, entry) in (1..).zip([&users, &in_use, &old, &recent, &earlier, &new]) {
            fs::create_dir_all(entry).and_then(|()| fs::write(entry.join("file"), [1; 65_536])).unwrap();
            super::super::write_manifest(entry).unwrap();
            let used = SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(second);
            File::open(entry.join(MANIFEST)).unwrap().set_times(FileTimes::new().set_accessed(used)).unwrap();
        }
        fs::write(users.join(MANIFEST), "{\"name\": \"of another tool\"}").unwrap();
        [&in_use, &new].into_iter().for_each(|entry| mark_as_used(entry));
        let left = |most| {
            make_space(root.path(), &new, most);
            [&earlier, &old, &recent, &in_use, &new, &users].map(|entry| entry.exists())
        };
        assert_eq!(left(u64::MAX), [false, true, true, true, true, true]);
        assert_eq!(left(3 * measure(&new).unwrap().1), [false, false, true, true, true, true]);
        assert_eq!(left(0), [false, false, false, true, true, true]);
    }
}
