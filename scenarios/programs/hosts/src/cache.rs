//! The folder for downloads. An entry is added whole or not at all, and is made again if it is damaged.

mod installer;
mod limit;
mod maven;

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use walkdir::WalkDir;

use crate::files::{cause, copy_tree};
use crate::process::ScratchError;
use crate::{FileError, at};

pub use self::installer::{ToolError, run};
pub use self::limit::version_of;
pub use self::maven::Maven;

/// The file in each entry that lists its other files.
const MANIFEST: &str = ".manifest.json";
/// The start of the name of a folder in which an entry waits for its own name.
const STAGING: &str = ".tribunal-part-";
/// The age at which such a folder cannot belong to a running process.
const ABANDONED: Duration = Duration::from_secs(3600);

/// For the path of each file: whether it is executable, and the hash of its contents.
type Manifest = BTreeMap<PathBuf, (bool, u64)>;

/// Why an entry cannot be found in the cache or added to it.
#[derive(Debug, thiserror::Error)]
pub enum CacheError {
    /// No variable of the environment names a folder.
    #[error("there is no folder for downloads: set TRIBUNAL_CACHE")]
    NoFolder,
    /// The limit of the cache's size is no number.
    #[error("{} must be a whole number, such as {}", limit::VARIABLE, limit::DEFAULT_MIB)]
    InvalidLimit,
    /// The cache's folder cannot be written.
    #[error("cannot write to {path}: {error}; set TRIBUNAL_CACHE to another folder")]
    Unwritable {
        /// The path of the file or folder.
        path: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// This jar is damaged in Maven's local repository.
    #[error("{0} has a wrong checksum: delete it, and Maven downloads it again")]
    WrongChecksum(PathBuf),
    /// There is no folder in which to make the entry.
    #[error(transparent)]
    Scratch(#[from] ScratchError),
    /// A file of the entry cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
}

/// The folder for downloads: `$TRIBUNAL_CACHE`, else `$XDG_CACHE_HOME/tribunal`, else `$HOME/.cache/tribunal`.
pub fn folder() -> Result<PathBuf, CacheError> {
    let places = [("TRIBUNAL_CACHE", ""), ("XDG_CACHE_HOME", "tribunal"), ("HOME", ".cache/tribunal")];
    let found =
        places.iter().find_map(|(name, below)| Some(std::path::absolute(std::env::var_os(name)?).ok()?.join(below)));
    found.ok_or(CacheError::NoFolder)
}

/// Whether an entry still has the files with which it was added. It then stays for as long as this process runs.
pub fn is_intact(entry: &Path) -> bool {
    limit::mark_as_used(entry);
    let manifest = fs::read(entry.join(MANIFEST)).ok().and_then(|text| serde_json::from_slice::<Manifest>(&text).ok());
    manifest.is_some_and(|all| all.iter().all(|(path, own)| fingerprint(&entry.join(path)).ok() == Some(*own)))
}

/// Whether an entry has a list of its files. Releases up to 9e9b0839 wrote none.
pub fn has_manifest(entry: &Path) -> bool {
    entry.join(MANIFEST).exists()
}

/// Copies the files of an entry.
pub fn copy(entry: &Path, to: &Path) -> Result<(), FileError> {
    copy_tree(entry, to).and_then(|()| fs::remove_file(to.join(MANIFEST))).map_err(at(entry))
}

/// Adds an entry, or replaces a damaged one. `make` gets a scratch folder and the empty folder to fill. Both are outside the
/// cache, and are removed even if this process is killed. Another process may be first.
pub fn publish<E: From<CacheError>>(entry: &Path, make: impl FnOnce(&Path, &Path) -> Result<(), E>) -> Result<(), E> {
    let root = folder()?;
    let most_bytes = limit::most_bytes()?;
    let unwritable = |error| CacheError::Unwritable { path: root.clone(), error };
    // A download can take minutes, so find out first whether it can be kept.
    fs::create_dir_all(&root).and_then(|()| staging(&root)).map_err(unwritable)?;

    let (scratch, _watchdog) = crate::process::scratch().map_err(CacheError::Scratch)?;
    let made = scratch.path().join("entry");
    fs::create_dir(&made).map_err(at(&made)).map_err(CacheError::File)?;
    make(scratch.path(), &made)?;
    write_manifest(&made).map_err(at(&made)).map_err(CacheError::File)?;

    move_in(&made, entry, &root).map_err(unwritable)?;
    limit::mark_as_used(entry);
    limit::make_space(&root, entry, most_bytes);
    Ok(())
}

fn move_in(made: &Path, entry: &Path, root: &Path) -> io::Result<()> {
    let staging = staging(root)?;
    let new = staging.path().join("new");
    // The temporary folder may be on another file system.
    fs::rename(made, &new).or_else(|_| copy_tree(made, &new))?;
    fs::create_dir_all(entry.parent().unwrap_or(root))?;
    if is_intact(entry) {
        return Ok(());
    }
    let _ = fs::rename(entry, staging.path().join("damaged"));
    fs::rename(new, entry).or_else(|error| if is_intact(entry) { Ok(()) } else { Err(error) })
}

/// Makes a temporary folder in the cache, and removes those that killed processes have left.
fn staging(root: &Path) -> io::Result<tempfile::TempDir> {
    for other in fs::read_dir(root)?.flatten() {
        let age = || other.metadata().ok()?.modified().ok()?.elapsed().ok();
        if other.file_name().to_string_lossy().starts_with(STAGING) && age() > Some(ABANDONED) {
            let _ = fs::remove_dir_all(other.path());
        }
    }
    tempfile::Builder::new().prefix(STAGING).tempdir_in(root)
}

fn write_manifest(entry: &Path) -> io::Result<()> {
    let mut manifest = Manifest::new();
    // Python rewrites its compiled files by itself.
    let walk = WalkDir::new(entry).follow_links(true).into_iter().filter_entry(|one| one.file_name() != "__pycache__");
    for one in walk {
        let one = one.map_err(cause)?;
        if one.file_type().is_file() {
            manifest.insert(one.relative_path().to_owned(), fingerprint(one.path())?);
        }
    }
    fs::write(entry.join(MANIFEST), serde_json::to_vec(&manifest)?)
}

/// Whether a file may run, and the `stable_hash` of its bytes. It is read in parts, as a snapshot would double the memory of a run.
fn fingerprint(file: &Path) -> io::Result<(bool, u64)> {
    use std::hash::Hasher;
    use std::io::Read;
    let (mut file, mut hash, mut part) = (fs::File::open(file)?, tribunal_sim::StableHasher::new(0), vec![0; 1 << 16]);
    let about = file.metadata()?;
    hash.write_u64(about.len());
    for start in (0..=about.len()).step_by(part.len()) {
        let length = part.len().min((about.len() - start) as usize);
        file.read_exact(&mut part[..length])?;
        // The last word is filled up with zeros, even if it has no byte.
        part[length..].fill(0);
        hash.write_words(&part[..part.len().min(length + 8)]);
    }
    hash.write_u64(about.len());
    Ok((about.permissions().mode() & 0o100 != 0, hash.finish()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_the_hash_that_earlier_manifests_list() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for length in [0, 3, 8, 65_535, 65_536, 65_541] {
            let bytes = Vec::from_iter((1..=251_u8).cycle().take(length));
            fs::write(&file, &bytes).unwrap();
            assert_eq!(fingerprint(file.path()).unwrap().1, tribunal_sim::stable_hash(&bytes), "{length}");
        }
    }

    #[test]
    fn a_damaged_entry_is_replaced_and_an_intact_one_is_kept() {
        let damages: [fn(&Path) -> io::Result<()>; 6] = [
            |entry| fs::remove_file(entry.join("bin/driver")),
            |entry| fs::write(entry.join("bin/driver"), "0ld"),
            |entry| fs::set_permissions(entry.join("bin/driver"), fs::Permissions::from_mode(0o644)),
            |entry| fs::write(entry.join(MANIFEST), ""),
            |entry| fs::remove_dir_all(entry).and_then(|()| fs::create_dir(entry)),
            |entry| fs::remove_dir_all(entry).and_then(|()| fs::write(entry, "")),
        ];
        for damage in damages {
            let root = tempfile::tempdir().unwrap();
            let entry = root.path().join("entry");
            let add = |text| {
                let made = tempfile::tempdir().unwrap();
                let driver = made.path().join("bin/driver");
                fs::create_dir(made.path().join("bin")).and_then(|()| fs::write(&driver, text)).unwrap();
                fs::set_permissions(driver, fs::Permissions::from_mode(0o755)).unwrap();
                write_manifest(made.path()).and_then(|()| move_in(made.path(), &entry, root.path())).unwrap();
                fs::read_to_string(entry.join("bin/driver")).unwrap()
            };
            assert_eq!([add("old"), add("new")], ["old", "old"]);
            damage(&entry).unwrap();
            assert!(!is_intact(&entry));
            assert_eq!(add("new"), "new");
            assert_eq!(fs::read_dir(root.path()).unwrap().count(), 1);
        }
    }
}
