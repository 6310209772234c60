//! The errors that an application may see.

use tribunal_client::{DeliveryError, NoAnswer, PatternError, SendError, TransactionError};
use tribunal_contract::DiskError;
use tribunal_protocol::{ErrorCode, Str};

/// The reason that a record was not acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ProduceError {
    /// The producer did not accept the record: it is in no log.
    Refused(SendError),
    /// The producer has given up on the record.
    Failed(DeliveryError),
}

impl ProduceError {
    /// Kafka's code of the error.
    pub fn code(&self) -> ErrorCode {
        match self {
            ProduceError::Refused(error) => error.code(),
            ProduceError::Failed(error) => error.code,
        }
    }

    /// Whether the record is certainly in no log and never will be. Otherwise it may be there, and sending it again may
    /// store it twice.
    pub fn is_definite(&self) -> bool {
        match self {
            ProduceError::Refused(_) => true,
            ProduceError::Failed(error) => error.definite,
        }
    }
}

impl core::fmt::Display for ProduceError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            ProduceError::Refused(error) => write!(f, "the record was not accepted: {error}"),
            ProduceError::Failed(DeliveryError { code, definite: true }) => {
                write!(f, "the record was not written: {code}: {}", code.sentence())
            }
            ProduceError::Failed(DeliveryError { code, definite: false }) => {
                write!(f, "it is unknown whether the record was written: {code}: {}", code.sentence())
            }
        }
    }
}

impl core::error::Error for ProduceError {}

/// The reason that an administrator's request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminError {
    /// The cluster refused the request.
    Refused {
        /// Kafka's code.
        code: ErrorCode,
        /// The broker's own words, if it gave any.
        message: Option<Str>,
    },
    /// No broker answered.
    NoAnswer(NoAnswer),
    /// The broker's answer does not fit the request.
    Malformed,
}

impl core::fmt::Display for AdminError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            AdminError::Refused { code, message: Some(message) } => write!(f, "{code}: {message}"),
            AdminError::Refused { code, message: None } => write!(f, "{code}: {}", code.sentence()),
            AdminError::NoAnswer(error) => error.fmt(f),
            AdminError::Malformed => f.write_str("the broker's answer does not fit the request"),
        }
    }
}

impl core::error::Error for AdminError {}

/// Any error of this crate, for functions that pass errors on with `?`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// Of an administrator's request.
    Admin(AdminError),
    /// Of a consumer, a commit, or a lookup: Kafka's code.
    Code(ErrorCode),
    /// Of a file.
    Disk(DiskError),
    /// Of a pattern for topics.
    Pattern(PatternError),
    /// Of a record that was sent.
    Produce(ProduceError),
    /// Of a transaction.
    Transaction(TransactionError),
}

impl core::fmt::Display for Error {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Error::Admin(error) => error.fmt(f),
            Error::Code(code) => write!(f, "{code}: {}", code.sentence()),
            Error::Disk(error) => error.fmt(f),
            Error::Pattern(error) => error.fmt(f),
            Error::Produce(error) => error.fmt(f),
            Error::Transaction(error) => error.fmt(f),
        }
    }
}

impl core::error::Error for Error {}

impl From<AdminError> for Error {
    fn from(error: AdminError) -> Error {
        Error::Admin(error)
    }
}

impl From<ErrorCode> for Error {
    fn from(code: ErrorCode) -> Error {
        Error::Code(code)
    }
}

impl From<DiskError> for Error {
    fn from(error: DiskError) -> Error {
        Error::Disk(error)
    }
}

impl From<PatternError> for Error {
    fn from(error: PatternError) -> Error {
        Error::Pattern(error)
    }
}

impl From<ProduceError> for Error {
    fn from(error: ProduceError) -> Error {
        Error::Produce(error)
    }
}

impl From<TransactionError> for Error {
    fn from(error: TransactionError) -> Error {
        Error::Transaction(error)
    }
}
