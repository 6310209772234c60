//! The errors of brokers in child processes: of choosing them, of installing Kafka, and of a run.

use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use tribunal_hosts::cache::CacheError;
use tribunal_hosts::clock::RuntimeError;
use tribunal_hosts::process::ScratchError;
use tribunal_hosts::{ClusterFailure, FileError};
use tribunal_reports::ReportError;

use super::adapter::{AdapterError, TemplateError};
use super::jvm::JvmError;
use super::warm_jvm::JavaToolError;
use crate::drivers::DriverError;

/// Why `--world` and `--kafka-home` name no brokers.
#[derive(Debug, thiserror::Error)]
pub enum ChoiceError {
    /// The world is Kafka, without a version.
    #[error("name a release, such as --world kafka:4.1.1, or give --kafka-home")]
    NoRelease,
    /// The world does not use an unpacked release that was given.
    #[error("--kafka-home has Kafka {version}: give --world kafka:{version}")]
    UnusedHome {
        /// The version of Kafka.
        version: String,
    },
    /// A run folder's list of unpacked releases is damaged.
    #[error("{path}: {error}; give --kafka-home or --world")]
    StoredHomes {
        /// The path of the file or folder.
        path: PathBuf,
        /// The underlying error.
        error: serde_json::Error,
    },
    /// The release cannot be used.
    #[error(transparent)]
    Kafka(#[from] KafkaError),
    /// The adapter's file cannot be used.
    #[error(transparent)]
    Adapter(#[from] AdapterError),
}

/// Why a release of Apache Kafka cannot be installed or prepared for a broker.
#[derive(Debug, thiserror::Error)]
pub enum KafkaError {
    /// This text names no release.
    #[error("{0:?} is no version of Kafka: write three numbers, such as kafka:4.1.1")]
    InvalidVersion(String),
    /// The release is older than KRaft.
    #[error("Kafka {version} needs ZooKeeper: choose 3.3.0 or later")]
    NeedsZooKeeper {
        /// The version of Kafka.
        version: String,
    },
    /// A folder holds no binary release.
    #[error("--kafka-home {path}: there is no libs/kafka_2.*.jar; give an unpacked binary release")]
    NoJars {
        /// The path of the file or folder.
        path: PathBuf,
    },
    /// Maven is missing.
    #[error("Maven cannot be run ({error}): install it, or unpack Kafka {version} and give --kafka-home")]
    MavenNotRun {
        /// The version of Kafka.
        version: String,
        /// The underlying error.
        error: io::Error,
    },
    /// Maven has failed.
    #[error("Maven cannot get Kafka {version}: check the version and the network, or give --kafka-home{quote}")]
    NotDownloaded {
        /// The version of Kafka.
        version: String,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// Kafka's storage tool has failed.
    #[error("Kafka {version} cannot format its storage:{quote}")]
    NotFormatted {
        /// The version of Kafka.
        version: String,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// Java cannot be used.
    #[error(transparent)]
    Jvm(#[from] JvmError),
    /// A tool that prepares the brokers cannot be run.
    #[error(transparent)]
    Tool(#[from] JavaToolError),
    /// The cache cannot keep the release.
    #[error(transparent)]
    Cache(#[from] CacheError),
    /// A file of the release or of a broker cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
}

/// Why a broker's process is not started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Its proxy cannot listen.
    #[error("cannot listen on 127.0.0.1:{port}: {error}; choose another port, or 0 for any")]
    PortTaken {
        /// The TCP port.
        port: u16,
        /// The underlying error.
        error: io::Error,
    },
    /// Our own broker's executable cannot be found.
    #[error("this program's path: {0}")]
    OwnPathUnknown(io::Error),
    /// Its command cannot be run.
    #[error("cannot run {program}: {error}")]
    NotRun {
        /// The name or path of the executable.
        program: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// Kafka's files cannot be prepared.
    #[error(transparent)]
    Kafka(#[from] KafkaError),
    /// An adapter's command or configuration cannot be filled in.
    #[error(transparent)]
    Template(#[from] TemplateError),
    /// One of its files cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
}

/// Why a run on brokers in child processes has no result. This says nothing about the brokers' guarantees.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// Kafka cannot be installed. All runs of a command share the error.
    #[error(transparent)]
    NotInstalled(Arc<KafkaError>),
    /// A broker is not started.
    #[error(transparent)]
    Start(#[from] StartError),
    /// A broker has ended before any fault.
    #[error("broker {broker} ended before it was ready ({status}){quote}")]
    EndedEarly {
        /// The id of the broker.
        broker: u32,
        /// How the process has ended.
        status: ExitStatus,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// A broker runs, but does not serve.
    #[error("broker {broker} is not ready after {limit:?}{quote}")]
    NotReady {
        /// The id of the broker.
        broker: u32,
        /// The time that it had.
        limit: Duration,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// The brokers serve, but the run has not come as far as its faults.
    #[error("{why}; see broker 1{quote}")]
    NotUp {
        /// What the run was waiting for, or what the brokers have refused.
        why: String,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// The simulation of the brokers has stopped at this limit.
    #[error("{0}")]
    Limit(String),
    /// A client library cannot be used.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// One of the run's tasks has ended it.
    #[error("{0}")]
    Reported(ClusterFailure),
    /// The run's tasks cannot run.
    #[error(transparent)]
    Runtime(#[from] RuntimeError),
    /// The brokers get no folder.
    #[error(transparent)]
    Scratch(#[from] ScratchError),
    /// A file of a broker cannot be read or changed.
    #[error(transparent)]
    File(#[from] FileError),
    /// The run's folder cannot be written.
    #[error(transparent)]
    Report(#[from] ReportError),
}

/// What a running broker does that keeps a run from using it.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnsuitableBroker {
    #[error(
        "broker {broker} must advertise its id with the proxy's port {port}, and has id {advertised_id} with port {advertised_port}"
    )]
    WrongAdvertisement { broker: i32, port: i32, advertised_id: i32, advertised_port: i32 },
    #[error("the brokers refuse topic {topic}: {reason}")]
    RefusedTopic { topic: String, reason: String },
    #[error(
        "broker {broker} delivers to a share group without a ReadShareGroupState that Tribunal can read; use Kafka 4.1 to 4.4 with its default persister"
    )]
    UnreadableShareState { broker: u32 },
}
