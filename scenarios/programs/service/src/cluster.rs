//! The brokers as a program, its checks and the console use them.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tribunal_server::faults::{Logged, RequestLog};
use tribunal_server::recording::Recording;
use tribunal_server::{Answered, View};
use tribunal_world::external::Attachment;

/// A future that yields the brokers' views of the cluster.
pub type Views = Pin<Box<dyn Future<Output = Vec<View>> + Send>>;

/// What a program, its service and the console need of the brokers.
pub trait ServedCluster: Attachment {
    /// The id of each broker, its address for clients, and whether its process runs.
    fn brokers(&self) -> Vec<(i32, SocketAddr, bool)>;
    /// `bootstrap.servers`.
    fn bootstrap(&self) -> String;
    /// What the brokers know that answer within this time.
    fn views(&self, within: Duration) -> Views;
    /// The requests of clients, from the first call on at the latest.
    fn log(&self) -> Arc<RequestLog>;
    /// The statistics of the responses, for each API. Empty if the cluster keeps none.
    fn requests_answered(&self) -> Vec<Answered>;
    /// The program's request that waits under this ticket.
    fn held(&self, ticket: u64) -> Option<Logged>;
    /// Whether a client with this `client.id` may have sent a request.
    fn has_client(&self, id: &str) -> bool;
    /// When a share consumer last had a response to a fetch.
    fn last_share_fetch(&self) -> Option<std::time::Instant> {
        None
    }
    /// How often a share group got the record with this partition and offset. `None` if no share group reads the partition.
    fn share_attempts(&self, _topic: &str, _place: (i32, i64)) -> Option<usize> {
        None
    }
    /// Calls the closure with the recording of the brokers, if there is one.
    fn with_recording(&self, _read: &mut dyn FnMut(&Recording)) {}
    /// Has the brokers close their logs at the end.
    fn keep_data(&self) {}
    /// The brokers that did not do that in time.
    fn killed(&self) -> Vec<i32> {
        Vec::new()
    }
}
