//! The outcome of a start for every small file of a broker, in every state of the file.
//!
//! A file that recovery can rebuild never stops the start. For any other file the start is refused, with the file and a
//! remedy. No acknowledged record is lost without a report. `tests/interop/runner/damage.py` holds twelve of these cases beside
//! Apache Kafka.

mod payments;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;

use crate::common::{Client, PATIENCE, block_on, first, start_with};
use tempfile::{TempDir, tempdir};
use tribunal_contract::Span;
use tribunal_server::{Cluster, ClusterConfig, StartError};

/// The change to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Damage {
    Missing,
    Empty,
    Cut,
    Nuls,
    Garbage,
    Folder,
}

use Damage::{Cut, Empty, Folder, Garbage, Missing, Nuls};

const ALL: [Damage; 6] = [Missing, Empty, Cut, Nuls, Garbage, Folder];

/// The expected outcome of the start.
#[derive(Clone, Copy, Debug)]
enum Outcome {
    /// The broker serves all records.
    Serves,
    /// The partition's folder is set aside and kept, and the partition begins anew.
    SetsAside,
    /// The partition begins anew, and nothing of it was left to keep.
    Begins,
    /// The broker ends, and the reason contains all of these texts.
    Refuses(&'static [&'static str]),
}

use Outcome::{Begins, Refuses, Serves, SetsAside};

/// The files, relative to a broker's folder, with the change to each and the expected outcome. See [`meant`] for
/// `newest` and `every`.
const TABLE: &[(&str, &[Damage], Outcome)] = &[
    ("replication-offset-checkpoint", &ALL, Serves),
    ("recovery-point-offset-checkpoint", &ALL, Serves),
    ("log-start-offset-checkpoint", &ALL, Serves),
    ("cleaner-offset-checkpoint", &ALL, Serves),
    // Only its existence counts, as in Kafka.
    (".kafka_cleanshutdown", &ALL, Serves),
    ("orders-0/leader-epoch-checkpoint", &ALL, Serves),
    ("orders-0/00000000000000000000.index", &ALL, Serves),
    ("orders-0/00000000000000000000.timeindex", &ALL, Serves),
    ("payments-0/newest.snapshot", &ALL, Serves),
    // After an orderly shutdown, a log without these files is taken for one that needs none, as in Kafka.
    ("payments-0/every.snapshot", &[Empty, Cut, Nuls, Garbage, Folder], Serves),
    ("payments-0/every.txnindex", &[Empty, Cut, Nuls, Garbage, Folder], Serves),
    ("payments-0/every.index payments-0/every.txnindex", &ALL, Serves),
    // Kafka has no such file.
    ("payments-0/recovery-point", &ALL, Serves),
    // A folder without an owner is a stray in Kafka, too.
    ("orders-0/partition.metadata", &ALL, SetsAside),
    ("orders-0/00000000000000000000.log", &[Folder], Refuses(&["00000000000000000000.log", "restore the file"])),
    ("__cluster_metadata-0/leader-epoch-checkpoint", &ALL, Serves),
    ("__cluster_metadata-0/newest.index", &ALL, Serves),
    ("__cluster_metadata-0/newest.timeindex", &ALL, Serves),
    // The log continues from the older of two snapshots.
    ("__cluster_metadata-0/newest.checkpoint", &ALL, Serves),
    ("__cluster_metadata-0/every.checkpoint", &ALL, Refuses(&[".checkpoint: ", "restore the file"])),
    // A forgotten vote could be given twice. Kafka takes a missing file for a new voter.
    ("__cluster_metadata-0/quorum-state", &[Missing], Refuses(&["broker-1", "--allow-empty-voters"])),
    (
        "__cluster_metadata-0/quorum-state",
        &[Empty, Cut, Nuls, Garbage, Folder],
        Refuses(&["__cluster_metadata-0/quorum-state", "restore the file"]),
    ),
    ("meta.properties", &[Missing], Refuses(&["meta.properties", "missing", "--cluster-id"])),
    ("meta.properties", &[Empty, Cut, Nuls, Garbage, Folder], Refuses(&["meta.properties", "restore the file"])),
];

/// Foreign files and folders, beside the broker's own. They stay unchanged.
const FOREIGN: &[&str] = &[
    "lost+found/",
    "notes.txt",
    "backup-2024-01-01/",
    "orders-0/notes.txt",
    "orders-0/backup/",
    "__cluster_metadata-0/x",
];

/// Folders that a broker creates, with a file in their place.
const FILE_FOR_FOLDER: &[(&str, Outcome)] =
    &[("orders-0", Begins), ("__cluster_metadata-0", Refuses(&["broker-1", "--allow-empty-voters"]))];

fn quick(config: &mut ClusterConfig) {
    config.settings.session_timeout = Span::from_millis(1_000);
    config.settings.heartbeat_interval = Span::from_millis(200);
    config.settings.snapshot_every = 5;
    config.settings.log.segment_bytes = payments::SEGMENT;
    config.settings.transactions.verify = false;
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &to.join(entry.file_name())),
            // A running broker may rename a file in the meantime. The copy then has the new name, or the file was not
            // complete yet.
            false => drop(fs::copy(entry.path(), to.join(entry.file_name()))),
        }
    }
}

/// The data of a broker after an orderly shutdown, and after its process was killed.
struct Data {
    closed: TempDir,
    killed: TempDir,
}

const VALUES: [&str; 4] = ["a", "b", "c", "d"];

fn data() -> Data {
    let (closed, killed) = (tempdir().unwrap(), tempdir().unwrap());
    let cluster = start_with(1, closed.path(), quick);
    let mut client = Client::connect(first(&cluster));
    client.create("orders", 1, 1);
    client.leader("orders", 0);
    for value in VALUES {
        client.produce_at_last("orders", &[value]);
    }
    payments::write(&mut client);
    // This repeats until the metadata log has dropped some of its records.
    let metadata = closed.path().join("broker-1/__cluster_metadata-0");
    let mut more = 0;
    while metadata.join("00000000000000000000.log").exists() {
        client.create(&format!("more{more}"), 1, 1);
        more += 1;
        assert!(more < 100, "the metadata log is never shortened");
    }
    copy(closed.path(), killed.path());
    block_on(cluster.shut_down());
    Data { closed, killed }
}

/// The files that a line of the table names: `newest.END` and `every.END` are files with this suffix.
fn meant(broker: &Path, file: &str) -> Vec<PathBuf> {
    let (folder, name) = file.split_once('/').unwrap_or(("", file));
    let (which, end) = name.split_once('.').unwrap_or((name, ""));
    if !["newest", "every"].contains(&which) {
        return vec![broker.join(file)];
    }
    let names = fs::read_dir(broker.join(folder)).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<PathBuf> = names.filter(|path| path.extension().is_some_and(|found| found == end)).collect();
    found.sort_unstable();
    assert!(!found.is_empty(), "{file}");
    if which == "newest" { found.split_off(found.len() - 1) } else { found }
}

fn damage(path: &Path, damage: Damage) {
    let bytes = fs::read(path).unwrap_or_default();
    let _ = fs::remove_file(path);
    match damage {
        Missing => {}
        Empty => fs::write(path, []).unwrap(),
        Cut => fs::write(path, &bytes[..bytes.len() / 2]).unwrap(),
        Nuls => fs::write(path, vec![0; bytes.len().max(16)]).unwrap(),
        Garbage => fs::write(path, [0xff, 0xfe, 0x80, b'7', b'\n', 0xc3, 0x28, b' ', b'x', 0xf0]).unwrap(),
        Folder => {
            fs::create_dir_all(path.join("with")).unwrap();
            fs::write(path.join("with/contents"), "of somebody else's").unwrap();
        }
    }
}

/// Starts a broker. The error is the reason that it does not serve.
fn try_start(folder: &Path) -> Result<Cluster, String> {
    let mut config = ClusterConfig::local(1, "127.0.0.1:0".parse().unwrap(), folder).unwrap();
    quick(&mut config);
    let cluster = Cluster::start(config).map_err(|error| error.to_string())?;
    match block_on(cluster.ready(PATIENCE)) {
        Ok(()) => Ok(cluster),
        Err(error) => {
            assert!(!matches!(error, StartError::NotReady { .. }), "it neither serves nor says why not");
            Err(error.to_string())
        }
    }
}

/// Starts a broker on the folder and checks the outcome. The error says what is wrong.
fn check(folder: &Path, outcome: Outcome) -> Result<(), String> {
    match (try_start(folder), outcome) {
        (Err(reason), Refuses(parts)) => match parts.iter().find(|part| !reason.contains(**part)) {
            Some(part) => Err(format!("the reason lacks {part:?}: {reason}")),
            None => Ok(()),
        },
        (Err(reason), _) => Err(format!("it does not start: {reason}")),
        (Ok(cluster), Refuses(_)) => {
            block_on(cluster.shut_down());
            Err("it starts".into())
        }
        (Ok(cluster), _) => {
            let served = serves(&cluster, folder, outcome);
            block_on(cluster.shut_down());
            served?;
            // The broker can also close its logs in an orderly shutdown.
            match folder.join("broker-1/.kafka_cleanshutdown").is_file() {
                true => Ok(()),
                false => Err("it does not end in order".into()),
            }
        }
    }
}

fn serves(cluster: &Cluster, folder: &Path, outcome: Outcome) -> Result<(), String> {
    let mut client = Client::connect(first(cluster));
    client.leader("orders", 0);
    client.produce_at_last("orders", &["after"]);
    let mut expected = if matches!(outcome, SetsAside | Begins) { Vec::new() } else { VALUES.to_vec() };
    expected.push("after");
    let values = client.values("orders");
    if values != expected {
        return Err(format!("it serves {values:?}, not {expected:?}"));
    }
    payments::check(&mut client)?;
    let kept = || {
        let names = fs::read_dir(folder.join("broker-1")).unwrap().map(|entry| entry.unwrap().file_name());
        names
            .map(|name| name.into_string().unwrap())
            .any(|name| name.starts_with("orders-0.") && name.ends_with("-stray"))
    };
    match outcome {
        SetsAside if !kept() => Err("what was set aside is not kept".into()),
        _ => Ok(()),
    }
}

fn fresh(from: &TempDir) -> TempDir {
    let folder = tempdir().unwrap();
    copy(from.path(), folder.path());
    folder
}

/// A case: its name and its test.
type Case = (String, Box<dyn FnOnce() -> Result<(), String> + Send>);

/// Runs the cases on a few threads, because a start mostly waits.
fn all(cases: Vec<Case>) {
    let queue = std::sync::Mutex::new(cases.into_iter());
    let wrong = std::sync::Mutex::new(Vec::new());
    let next = || queue.lock().unwrap().next();
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                while let Some((name, case)) = next() {
                    if let Err(why) = case() {
                        wrong.lock().unwrap().push(format!("{name}: {why}"));
                    }
                }
            });
        }
    });
    let wrong = wrong.into_inner().unwrap();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_small_file_in_every_state_is_rebuilt_or_refused() {
    let data = data();
    let mut cases: Vec<Case> = Vec::new();
    for (stop, from) in [("closed", &data.closed), ("killed", &data.killed)] {
        for (file, damages, outcome) in TABLE {
            for &kind in *damages {
                let folder = fresh(from);
                let run = move || {
                    let paths = file.split(' ').flat_map(|file| meant(&folder.path().join("broker-1"), file));
                    paths.for_each(|path| damage(&path, kind));
                    check(folder.path(), *outcome)
                };
                cases.push((format!("{stop}, {file}, {kind:?}"), Box::new(run)));
            }
        }
        for (name, outcome) in FILE_FOR_FOLDER {
            let folder = fresh(from);
            let run = move || {
                let path = folder.path().join("broker-1").join(name);
                fs::remove_dir_all(&path).unwrap();
                fs::write(&path, "a file").unwrap();
                check(folder.path(), *outcome)
            };
            cases.push((format!("{stop}, {name}, a file in its place"), Box::new(run)));
        }
    }
    all(cases);
}

#[test]
fn foreign_files_and_folders_are_left_alone() {
    let data = data();
    for from in [&data.closed, &data.killed] {
        let folder = fresh(from);
        let paths: Vec<PathBuf> = FOREIGN.iter().map(|name| folder.path().join("broker-1").join(name)).collect();
        for (name, path) in FOREIGN.iter().zip(&paths) {
            match name.ends_with('/') {
                true => fs::create_dir_all(path.join("deeper")).unwrap(),
                false => fs::write(path, name).unwrap(),
            }
        }
        let started = Instant::now();
        check(folder.path(), Serves).unwrap();
        assert!(started.elapsed() < PATIENCE);
        assert!(paths.iter().all(|path| path.exists()));
    }
}
