//! Why the cluster of `serve` ends before its time.

use std::net::SocketAddr;
use std::{fmt, io};

use tribunal_server::admin::CreateError;

use super::server_setup::SetupError;
use super::wrong::Cause;

/// Why a cluster does not get ready, or does not go on.
#[derive(Debug)]
pub(super) enum ServingError {
    BrokerEnded {
        broker: i32,
        cause: Cause,
    },
    Console {
        listen: SocketAddr,
        error: io::Error,
    },
    InterruptedTeardown,
    NoBroker,
    #[cfg(feature = "registry")]
    Registry(super::registry_start::RegistryError),
    RegistryNotElected,
    /// The brokers, the run of the scenario, or one of the scenario's commands has failed.
    Run(Cause),
    Setup(SetupError),
    Thread(io::Error),
    Topics(CreateError),
}

impl fmt::Display for ServingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BrokerEnded { broker, cause } => write!(f, "broker {broker} has ended: {cause}"),
            Self::Console { listen, error } => {
                write!(f, "the console cannot listen on {listen}: {error}; choose another")
            }
            Self::InterruptedTeardown => write!(f, "stopped before `teardown` had ended"),
            Self::NoBroker => write!(f, "there is no broker"),
            #[cfg(feature = "registry")]
            Self::Registry(error) => write!(f, "{error}"),
            Self::RegistryNotElected => write!(f, "the registry has not joined its group"),
            Self::Run(cause) => write!(f, "{cause}"),
            Self::Setup(error) => write!(f, "{error}"),
            Self::Thread(error) => write!(f, "cannot start a thread: {error}"),
            Self::Topics(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for ServingError {}

impl ServingError {
    pub(super) fn of_run(cause: impl Into<Cause>) -> ServingError {
        ServingError::Run(cause.into())
    }
}
