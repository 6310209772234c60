//! The log directories of a Kafka broker, and their failure.
//!
//! A broker's data folder has its metadata log. With `log_dirs` its partitions are in `log-dir-1`, `log-dir-2` and so on inside
//! that folder. A directory fails by being renamed and replaced with a file, because permissions would not stop root. Open
//! segments stay writable, so Kafka notices at its next checkpoint of high watermarks, or when it creates a file.

use std::path::{Path, PathBuf};
use std::{fs, io};

use tribunal_contract::NodeId;
use tribunal_language::{DiskLoss, FailLogDir};
use tribunal_reports::words::{count, list};

use super::logs::entries;

const IDENTITY: &str = "meta.properties";
/// The extension of a directory that the next start puts back.
const REPAIRED: &str = "repaired";
/// The most partitions that a note names.
const MAX_NAMED: usize = 8;

fn path_of(data: &Path, number: u32) -> PathBuf {
    data.join(format!("log-dir-{number}"))
}

/// Where a directory is while a fault lasts.
fn failed_path(dir: &Path, fault: usize) -> PathBuf {
    dir.with_extension(format!("failed-{fault}"))
}

/// A broker's log directories, including the files that stand for failed ones.
pub(crate) fn all(data: &Path) -> Vec<PathBuf> {
    let dirs = Vec::from_iter(
        (1..).map(|number| path_of(data, number)).take_while(|dir| dir.is_file() || dir.join(IDENTITY).exists()),
    );
    if dirs.is_empty() { vec![data.to_owned()] } else { dirs }
}

/// The path of a partition's folder, such as `orders-0`.
pub(crate) fn find(data: &Path, folder: &str) -> PathBuf {
    all(data).into_iter().map(|dir| dir.join(folder)).find(|path| path.exists()).unwrap_or_else(|| data.join(folder))
}

pub(super) fn has_any_failed(data: &Path) -> bool {
    all(data).iter().any(|dir| dir.is_file())
}

/// Whether faults have left a broker no directory, for which Kafka halts.
pub(crate) fn have_all_failed(data: &Path) -> bool {
    all(data).iter().all(|dir| dir.is_file())
}

/// Creates and repairs the directories in a formatted folder before a start. Returns the arguments of `kafka.Kafka` that name them.
pub(crate) fn prepare(data: &Path, dirs: Option<u32>) -> io::Result<Vec<String>> {
    let Some(dirs) = dirs else { return Ok(Vec::new()) };
    // Kafka gives a directory without an id a new one.
    let identity = fs::read_to_string(data.join(IDENTITY))?;
    let identity: String = identity.split_inclusive('\n').filter(|line| !line.starts_with("directory.id")).collect();
    let mut paths = Vec::new();
    for dir in (1..=dirs).map(|number| path_of(data, number)) {
        if dir.with_extension(REPAIRED).exists() {
            fs::remove_file(&dir)?;
            fs::rename(dir.with_extension(REPAIRED), &dir)?;
        }
        if !dir.is_file() && !dir.join(IDENTITY).exists() {
            fs::create_dir_all(&dir)?;
            fs::write(dir.join(IDENTITY), &identity)?;
        }
        paths.push(dir.display().to_string());
    }
    let settings = [format!("log.dirs={}", paths.join(",")), format!("metadata.log.dir={}", data.display())];
    Ok(settings.into_iter().flat_map(|setting| ["--override".to_owned(), setting]).collect())
}

/// Fails a directory for the fault with this index. Returns the note for the verdict.
pub(crate) fn fail(data: &Path, broker: NodeId, fault: usize, what: &FailLogDir) -> io::Result<String> {
    let is_meant = |(number, dir): &(u32, PathBuf)| match &what.partition {
        Some(partition) => dir.join(format!("{}-{}", partition.topic, partition.index)).is_dir(),
        None => *number == what.dir.unwrap_or(1) && dir.is_dir(),
    };
    let Some((number, dir)) = (1..).zip(all(data)).find(is_meant).filter(|(_, dir)| dir != data) else {
        let why = what
            .partition
            .as_ref()
            .map_or("it has failed before".to_owned(), |partition| format!("no working one holds {partition}"));
        return Ok(format!("a log directory of broker {} was not failed: {why}", broker.0));
    };
    let failed = failed_path(&dir, fault);
    fs::rename(&dir, &failed)?;
    fs::write(&dir, "")?;
    let held = Vec::from_iter(entries(&failed).iter().filter(|path| path.is_dir()).filter_map(|path| {
        let (topic, index) = path.file_name()?.to_str()?.rsplit_once('-')?;
        Some(format!("{topic}/{}", index.parse::<u32>().ok()?))
    }));
    if what.disk == DiskLoss::Wiped {
        fs::remove_dir_all(&failed)?;
        fs::create_dir(&failed)?;
    }
    let held = if (1..=MAX_NAMED).contains(&held.len()) { list(held) } else { count(held.len() as u64, "partition") };
    Ok(format!("log directory {number} of broker {} failed while it held {held}", broker.0))
}

/// Lets the next start find the directory that this fault has failed.
pub(crate) fn repair(data: &Path, fault: usize) -> io::Result<()> {
    let mut failed = all(data).into_iter().map(|dir| failed_path(&dir, fault)).filter(|path| path.exists());
    failed.try_for_each(|path| fs::rename(&path, path.with_extension(REPAIRED)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_directory_returns_at_the_start_after_its_repair() {
        for disk in [DiskLoss::Kept, DiskLoss::Wiped] {
            let folder = tempfile::tempdir().unwrap();
            let (data, partition) = (folder.path(), tribunal_language::parse_partition("orders/0").ok());
            fs::write(data.join(IDENTITY), "node.id=1\ndirectory.id=x\n").unwrap();
            let start = || prepare(data, Some(2)).unwrap();
            start();
            fs::create_dir(data.join("log-dir-2/orders-0")).unwrap();
            let note = fail(data, NodeId(1), 0, &FailLogDir { partition, disk, ..FailLogDir::default() }).unwrap();
            assert_eq!(note, "log directory 2 of broker 1 failed while it held orders/0");
            start();
            assert!(!have_all_failed(data) && !find(data, "orders-0").exists());
            fail(data, NodeId(1), 1, &FailLogDir::default()).unwrap();
            repair(data, 0).unwrap();
            assert!(have_all_failed(data));
            start();
            assert!(path_of(data, 1).is_file());
            assert_eq!(find(data, "orders-0").exists(), disk == DiskLoss::Kept);
            assert_eq!(fs::read_to_string(path_of(data, 2).join(IDENTITY)).unwrap(), "node.id=1\n");
        }
    }
}
