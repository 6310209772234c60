//! The errors that a client of the stand-in gets, in a response or in a container's log.

use std::io;
use std::time::Duration;

use tribunal_hosts::{CertificateError, FileError, MissingServer};

use crate::admin::AdminError;
use crate::run::FaultRefusal;

/// Why a container cannot be created, started, changed or removed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ContainerError {
    #[error(transparent)]
    Files(#[from] FilesError),
    #[error(transparent)]
    Port(#[from] PortError),
    #[error(transparent)]
    Process(#[from] ProcessError),
    #[error(transparent)]
    Kafka(#[from] KafkaError),
    #[error(transparent)]
    Database(#[from] DatabaseError),
    #[error("the signal {0} is not passed on, only INT, TERM and KILL")]
    UnknownSignal(String),
}

impl ContainerError {
    /// Whether the real image would end too. As with Docker, the request to start it then succeeds, and the container's state
    /// and log tell of the error. Otherwise the stand-in cannot do what the image would, and the request fails.
    pub(crate) fn ends_image_too(&self) -> bool {
        matches!(
            self,
            ContainerError::Process(ProcessError::EndedEarly { .. })
                | ContainerError::Database(
                    DatabaseError::NoPostgresPassword
                        | DatabaseError::NoMySqlPassword
                        | DatabaseError::InitFailed { .. }
                )
        )
    }
}

/// Why a container's files cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FilesError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("the archive cannot be read: {0}")]
    UnreadableArchive(io::Error),
    /// The reason is text, because a checkpoint of a simulated run records it.
    #[error("{0}")]
    NotWritten(String),
}

/// Why a container's port does not lead to its server.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PortError {
    #[error("there is no free port: {0}")]
    NoneFree(io::Error),
    #[error("its port {port} cannot be opened: {error}")]
    Mapped { port: u16, error: io::Error },
    #[error("its fixed port {port} cannot be opened: {error}")]
    Fixed { port: u16, error: io::Error },
}

/// Why a container's server or command has not done its work.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProcessError {
    #[error("its standard input is not passed on")]
    WantsInput,
    #[error("the commands of a container need bash")]
    NoBash,
    #[error(transparent)]
    OwnPathUnknown(io::Error),
    #[error("cannot run {program}: {error}")]
    NotRun { program: String, error: io::Error },
    #[error("the command has not ended within {limit:?}, or prints more than {most_mib} MiB")]
    Unfinished { limit: Duration, most_mib: usize },
    #[error("its server does not start: {headline}")]
    EndedEarly { headline: String },
    #[error("its server does not start: {headline}")]
    NotReady { headline: String },
}

/// Why our brokers cannot stand for a Kafka container.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KafkaError {
    #[error("the run has no broker")]
    NoBroker,
    #[error("it has an authorizer, and Tribunal's brokers have no ACLs; --containers docker uses a real engine")]
    Authorizer,
    #[error(
        "its listener {0} needs TLS or SASL, which the stand-in does not set up; --containers docker uses a real engine"
    )]
    SecuredListeners(String),
    #[error("the run begins again with its settings")]
    NeedsNewStart,
    #[error("these brokers cannot pause: add --deterministic, or give --scenario")]
    CannotPause,
    #[error("{0}")]
    FaultRefused(FaultRefusal),
    #[error(transparent)]
    Admin(#[from] AdminError),
}

/// Why an installed server cannot stand for a database container.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DatabaseError {
    #[error("it has no server")]
    NoServer,
    #[error("it needs `{program}`, which is not in PATH; on Debian and Ubuntu: apt-get install {package}")]
    NotInstalled { program: &'static str, package: &'static str },
    #[error(transparent)]
    Missing(MissingServer),
    #[error(transparent)]
    Certificates(#[from] CertificateError),
    #[error(
        "Database is uninitialized and superuser password is not specified. Set POSTGRES_PASSWORD or POSTGRES_HOST_AUTH_METHOD"
    )]
    NoPostgresPassword,
    #[error(
        "Database is uninitialized and password option is not specified. Set MYSQL_ROOT_PASSWORD, MYSQL_ALLOW_EMPTY_PASSWORD or MYSQL_RANDOM_ROOT_PASSWORD"
    )]
    NoMySqlPassword,
    #[error("{step} has failed: {headline}")]
    InitFailed { step: String, headline: String },
    /// The image may have the program that is missing here.
    #[error("{step} has failed: {headline}")]
    InitLacksProgram { step: String, headline: String },
}
