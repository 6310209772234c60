//! The error of a run on simulated hosts.

use std::sync::Arc;

use tribunal_hosts::clock::RuntimeError;
use tribunal_hosts::process::ScratchError;
use tribunal_hosts::{CopyError, FileError, LEAVE_OUT};
use tribunal_process::Unsupported;
use tribunal_reports::ReportError;
use tribunal_service::fixture::FixtureError;
use tribunal_service::run::servers::ServerError;
use tribunal_service::scenario::UnservablePlan;

use crate::drivers::DriverError;
use crate::processes::{ClusterError, KafkaError};

/// Why a run on simulated hosts has no result.
#[derive(Debug, thiserror::Error)]
pub enum SimulationError {
    /// This computer cannot simulate processes.
    #[error("{0}; {LEAVE_OUT}")]
    Unsupported(Unsupported),
    /// The plan asks for what this world cannot do, as this refusal says.
    #[error("{0}")]
    Refused(String),
    /// The brokers cannot be what the plan asks for.
    #[error(transparent)]
    Plan(#[from] UnservablePlan),
    /// The plan's schemas cannot be loaded, for this reason.
    #[error("{0}")]
    Schemas(tribunal_world::external::SchemaError),
    /// Kafka cannot be installed. All runs of a command share the error.
    #[error(transparent)]
    Kafka(#[from] Arc<KafkaError>),
    /// Brokers that are processes cannot be used.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// A client library cannot be used.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// A database or the schema registry cannot be prepared.
    #[error(transparent)]
    Server(#[from] ServerError),
    /// The run cannot be set up or torn down.
    #[error(transparent)]
    Fixture(#[from] FixtureError),
    /// The run has ended at this mistake in a command or a driver.
    #[error("{0}")]
    Reported(String),
    /// The commands around the run cannot run.
    #[error(transparent)]
    Runtime(#[from] RuntimeError),
    /// The programs get no temporary folder.
    #[error(transparent)]
    Scratch(#[from] ScratchError),
    /// The folder of an earlier run cannot be copied.
    #[error(transparent)]
    File(#[from] FileError),
    /// The run's folder cannot be written.
    #[error(transparent)]
    Report(#[from] ReportError),
}

/// Why a replay gives no stacks or files.
#[derive(Debug, thiserror::Error)]
pub enum InspectionError {
    /// The replay has no result.
    #[error(transparent)]
    Run(#[from] SimulationError),
    /// The replay does not reach the chosen moment.
    #[error("the run ends before that time: choose an earlier one")]
    EndsEarlier,
    /// The files cannot be copied at that moment.
    #[error(transparent)]
    Copy(#[from] Arc<CopyError>),
}
