//! The owner of a folder: `meta.properties`, as Kafka writes it, and a lock.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::Path;

use tribunal_protocol::{Str, Uuid};

use crate::StartError;

/// The file that names the owner of a folder.
const META_PROPERTIES: &str = "meta.properties";
/// The file with a voter's election state. It exists once the voter has taken part in an election.
const QUORUM_STATE: &str = "__cluster_metadata-0/quorum-state";
/// The file that names the topic of a partition's folder.
const PARTITION_METADATA: &str = "partition.metadata";
/// The file that is locked while a broker uses the folder.
const LOCK: &str = ".lock";
/// Files that Apache Kafka has written once it has run in a folder, and that our brokers never write.
const OF_KAFKA: [&str; 2] = ["bootstrap.checkpoint", "__cluster_metadata-0/partition.metadata"];

/// The mark in the election state until the voter of a new folder knows that it has not lost its disk, or has fetched the
/// cluster's metadata.
const LOST_DISK: &str = "\"appliedOffset\":-1";

/// The identity of a broker according to its folder.
#[derive(Debug)]
pub(crate) struct Identity {
    pub(crate) cluster_id: Str,
    pub(crate) directory: Uuid,
    /// The lock, held for as long as the broker uses the folder.
    pub(crate) lock: File,
}

/// Claims the folder of broker `node_id`, and creates it if it does not exist. `cluster_id` is the expected cluster.
/// With `None` the folder decides, or `fresh` if the folder is new.
pub(crate) fn claim(
    folder: &Path,
    node_id: i32,
    cluster_id: Option<&Str>,
    fresh: &Str,
) -> Result<Identity, StartError> {
    let unwritable = |error: io::Error| StartError::Folder { folder: folder.to_owned(), error };
    if OF_KAFKA.iter().all(|file| folder.join(file).exists()) {
        return Err(StartError::OfKafka { folder: folder.to_owned() });
    }
    fs::create_dir_all(folder).map_err(unwritable)?;
    let lock = OpenOptions::new().create(true).truncate(false).write(true).open(folder.join(LOCK));
    let lock = lock.map_err(|error| StartError::Folder { folder: folder.join(LOCK), error })?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(StartError::Locked { folder: folder.to_owned() }),
        Err(TryLockError::Error(error)) => return Err(unwritable(error)),
    }
    let path = folder.join(META_PROPERTIES);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound && cluster_id.is_none() && is_used(folder) => {
            return Err(StartError::MetaMissing { file: path });
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let cluster_id = cluster_id.unwrap_or(fresh).clone();
            let directory = random_uuid();
            write(&path, node_id, &cluster_id, directory).map_err(unwritable)?;
            return Ok(Identity { cluster_id, directory, lock });
        }
        Err(error) => {
            let why = match error.kind() {
                io::ErrorKind::IsADirectory => "a folder is in the place of the file".into(),
                io::ErrorKind::InvalidData => "it is not text".into(),
                _ => error.to_string(),
            };
            return Err(StartError::Meta { file: path, why });
        }
    };
    let damaged = |why: String| StartError::Meta { file: path.clone(), why };
    // The number of a key's line, and its value.
    let value = |key: &str| {
        let mut lines = (1..).zip(text.lines()).filter_map(|(number, line)| Some((number, line.split_once('=')?)));
        lines.find(|(_, (name, _))| name.trim() == key).map(|(number, (_, value))| (number, value.trim()))
    };
    let required = |key: &str| value(key).ok_or_else(|| damaged(format!("no line has `{key}`")));
    let (line, node) = required("node.id")?;
    let node: i32 = node.parse().map_err(|_| damaged(format!("line {line}: `node.id` is no number")))?;
    if node != node_id {
        return Err(StartError::OtherNode { folder: folder.to_owned(), theirs: node, ours: node_id });
    }
    let theirs = Str::from(required("cluster.id")?.1);
    if let Some(ours) = cluster_id
        && *ours != theirs
    {
        return Err(StartError::OtherCluster { folder: folder.to_owned(), theirs, ours: ours.clone() });
    }
    let directory = match value("directory.id") {
        Some((line, id)) => id.parse().map_err(|_| damaged(format!("line {line}: `directory.id` is no id")))?,
        None => {
            // Folders of Kafka versions before 3.7 have no directory id.
            let directory = random_uuid();
            write(&path, node_id, &theirs, directory).map_err(unwritable)?;
            directory
        }
    };
    Ok(Identity { cluster_id: theirs, directory, lock })
}

/// Whether the folder names its cluster.
pub(crate) fn names_cluster(folder: &Path) -> bool {
    folder.join(META_PROPERTIES).exists()
}

/// Whether a broker has used the folder, so that it contains metadata or a partition's records.
pub(crate) fn is_used(folder: &Path) -> bool {
    let partition =
        |entry: io::Result<fs::DirEntry>| entry.is_ok_and(|entry| entry.path().join(PARTITION_METADATA).is_file());
    has_data(folder) || fs::read_dir(folder).is_ok_and(|mut entries| entries.any(partition))
}

/// Whether a voter of a quorum has used the folder. The folder then has the cluster's metadata, except what the voter
/// was behind.
pub(crate) fn has_data(folder: &Path) -> bool {
    let state = folder.join(QUORUM_STATE);
    // A file that cannot be read is refused by name later.
    state.exists() && !fs::read_to_string(state).is_ok_and(|state| state.contains(LOST_DISK))
}

/// Lets the voter of a new folder vote although others have the cluster's metadata.
pub(crate) fn let_vote(folder: &Path) -> io::Result<()> {
    const KNOWS: &str = "\"appliedOffset\":0";
    let path = folder.join(QUORUM_STATE);
    let state = match fs::read_to_string(&path) {
        Ok(state) => state.replace(LOST_DISK, KNOWS),
        Err(error) if error.kind() == io::ErrorKind::NotFound => format!(
            "{{\"clusterId\":\"\",\"leaderId\":-1,\"leaderEpoch\":0,\"votedId\":-1,{KNOWS},\"currentVoters\":[],\"data_version\":0}}"
        ),
        Err(error) => return Err(error),
    };
    fs::create_dir_all(path.parent().unwrap_or(folder))?;
    let tmp = path.with_extension("tmp");
    let mut file = File::create(&tmp)?;
    file.write_all(state.as_bytes())?;
    file.sync_data()?;
    fs::rename(tmp, path)
}

/// Writes the file atomically: it is complete or absent.
fn write(path: &Path, node_id: i32, cluster_id: &Str, directory: Uuid) -> io::Result<()> {
    let tmp = path.with_extension("properties.tmp");
    let mut file = File::create(&tmp)?;
    writeln!(file, "#tribunal {}", crate::build::id())?;
    write!(file, "version=1\ncluster.id={cluster_id}\nnode.id={node_id}\ndirectory.id={directory}\n")?;
    // This runs before the broker starts, so blocking delays nobody.
    file.sync_data()?;
    fs::rename(tmp, path)
}

/// A random id. As in Kafka it does not begin with a dash, so that tools do not take it for an option.
pub(crate) fn random_uuid() -> Uuid {
    loop {
        let id = Uuid(rand::random());
        if id.0 > u128::from(u8::MAX) && !id.to_string().starts_with('-') {
            return id;
        }
    }
}
