//! What the stand-in needs of the run whose brokers stand for a Kafka container.

use std::net::SocketAddr;
use std::pin::Pin;

use tribunal_contract::Span;
use tribunal_hosts::BrokerAccess;
use tribunal_protocol::{RequestBody, ResponseBody};

/// A result that the run gives between two of its events.
pub type Pending<'r, T> = Pin<Box<dyn Future<Output = T> + 'r>>;

/// Why a run does not inject a fault.
pub type FaultRefusal = Box<dyn std::error::Error + Send + Sync>;

/// A run with faults and checks.
pub trait Run {
    /// The addresses of its brokers.
    fn brokers(&self) -> Pending<'_, Vec<SocketAddr>>;

    /// Sends a request that no fault applies to. `None` without a response.
    fn request(&self, broker: SocketAddr, version: i16, body: RequestBody) -> Pending<'_, Option<ResponseBody>>;

    /// The broker settings that the user has given, as `NAME=VALUE`.
    fn given_settings(&self) -> Pending<'_, Vec<String>>;

    /// The brokers' `group.initial.rebalance.delay.ms`.
    fn rebalance_delay(&self) -> Pending<'_, Span>;

    /// Ends `earlier_fault`, and then pauses or crashes one broker, or all with `None`, unless `access` is open.
    /// Returns the new fault's index in the plan.
    fn set_access(
        &self,
        broker: Option<u32>,
        access: BrokerAccess,
        earlier_fault: Option<usize>,
    ) -> Pending<'_, Result<Option<usize>, FaultRefusal>>;

    /// Adds a note on the containers to the run's report.
    fn note(&self, note: String);
}
