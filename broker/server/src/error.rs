//! The reasons that brokers do not start, each with a remedy.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use tribunal_protocol::Str;

/// The reason that a broker or a cluster did not start.
#[derive(Debug)]
pub enum StartError {
    /// The broker cannot listen at the address.
    Bind {
        /// The address.
        address: SocketAddr,
        /// The error of the system.
        error: io::Error,
    },
    /// A folder cannot be used.
    Folder {
        /// The folder.
        folder: PathBuf,
        /// The error of the system.
        error: io::Error,
    },
    /// Another process uses the folder.
    Locked {
        /// The folder.
        folder: PathBuf,
    },
    /// `meta.properties` cannot be read.
    Meta {
        /// The file.
        file: PathBuf,
        /// The error in the file.
        why: String,
    },
    /// A folder with a cluster's data has no `meta.properties`, and no other folder or option names the cluster.
    MetaMissing {
        /// The file.
        file: PathBuf,
    },
    /// Apache Kafka has run in the folder. Its metadata log has records that our controller does not know.
    OfKafka {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder belongs to another cluster.
    OtherCluster {
        /// The folder.
        folder: PathBuf,
        /// The id of the cluster that owns the folder.
        theirs: Str,
        /// The id of the cluster to be started.
        ours: Str,
    },
    /// The folder belongs to another broker.
    OtherNode {
        /// The folder.
        folder: PathBuf,
        /// The id of the broker that owns the folder.
        theirs: i32,
        /// The id of the broker to be started.
        ours: i32,
    },
    /// The folders of a majority of the voters are new, but another folder has the cluster's data.
    MajorityLost {
        /// The ids of the brokers with new folders.
        new: Vec<i32>,
        /// A folder with data.
        kept: PathBuf,
    },
    /// A broker has ended before it served.
    Ended {
        /// The broker's id.
        broker: i32,
        /// The reason.
        reason: String,
    },
    /// The brokers did not form a cluster in time.
    NotReady {
        /// The time that was waited, in seconds.
        seconds: u64,
        /// The folders that still have no metadata.
        new: Vec<PathBuf>,
    },
    /// A thread or a runtime could not be created.
    System(io::Error),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartError::Bind { address, error } if error.kind() == io::ErrorKind::AddrInUse => {
                write!(f, "{address} is in use: stop what listens there, or choose another with --listen")
            }
            StartError::Bind { address, error } => write!(f, "cannot listen on {address}: {error}"),
            StartError::Folder { folder, error } => {
                write!(f, "cannot use the folder {}: {error}; choose another with --data", folder.display())
            }
            StartError::Locked { folder } => {
                write!(f, "{} is used by another process: stop it, or choose another with --data", folder.display())
            }
            StartError::Meta { file, why } => {
                let file = file.display();
                write!(f, "{file}: {why}; restore the file, or choose another folder with --data")
            }
            StartError::MetaMissing { file } => {
                let file = file.display();
                write!(f, "{file}: it is missing, and the folder has data of a cluster; restore the file, ")?;
                f.write_str("or say which cluster it is with --cluster-id")
            }
            StartError::OfKafka { folder } => {
                let log = folder.join("__cluster_metadata-0");
                write!(
                    f,
                    "{}: Apache Kafka wrote this metadata log, and these brokers cannot continue it. ",
                    log.display()
                )?;
                f.write_str("Nothing was changed; choose another folder with --data")
            }
            StartError::OtherCluster { folder, theirs, ours } => {
                let folder = folder.display();
                write!(f, "{folder} holds data of cluster {theirs}, not of {ours}: ")?;
                write!(f, "choose another folder with --data, or the cluster with --cluster-id {theirs}")
            }
            StartError::OtherNode { folder, theirs, ours } => {
                let folder = folder.display();
                write!(f, "{folder} holds data of broker {theirs}, not of broker {ours}: choose another with --data")
            }
            StartError::MajorityLost { new, kept } => {
                let kept = kept.display();
                write!(
                    f,
                    "the folders of brokers {new:?} are new, but {kept} has data of a cluster: a majority of its "
                )?;
                f.write_str("voters would have no metadata, and would discard the rest of it. Restore the folders, ")?;
                f.write_str("start as many brokers as before, or pass --allow-empty-voters to continue without them")
            }
            StartError::Ended { broker, reason } => write!(f, "broker {broker} has ended: {reason}"),
            StartError::NotReady { seconds, new } => {
                write!(f, "the brokers did not form a cluster within {seconds} s; --log debug shows what they do")?;
                let Some(new) = new.first() else { return Ok(()) };
                // A voter without metadata cannot tell a new cluster from a lost folder.
                write!(
                    f,
                    ". {} has no metadata, so its broker elects nobody until all voters are there and ",
                    new.display()
                )?;
                f.write_str(
                    "new, or one that has the metadata leads: start every broker. If the folders of a majority ",
                )?;
                f.write_str("are lost, --allow-empty-voters continues without them")
            }
            StartError::System(error) => write!(f, "cannot start a thread: {error}"),
        }
    }
}

impl std::error::Error for StartError {}
