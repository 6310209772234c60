//! Access to the running cluster from other tasks.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tribunal_protocol::{RequestBody, ResponseBody};
use tribunal_server::admin::call_as;
use tribunal_server::faults::INTERNAL_CLIENT;

use crate::Dock;

pub(crate) type Job = Box<dyn FnOnce(&mut Dock) + Send>;

/// Runs closures on the cluster's task.
#[derive(Clone)]
pub(crate) struct Handle(pub(crate) mpsc::UnboundedSender<Job>);

impl Handle {
    /// Never completes once the cluster has stopped: the calling task ends with the runtime.
    pub(crate) async fn with<T: Send + 'static>(&self, job: impl FnOnce(&mut Dock) -> T + Send + 'static) -> T {
        let (result, received) = oneshot::channel();
        drop(self.0.send(Box::new(move |dock| drop(result.send(job(dock))))));
        match received.await {
            Ok(result) => result,
            Err(_) => std::future::pending().await,
        }
    }
}

/// Sends a request that no request fault applies to. `None` if the broker does not respond within two seconds.
pub(crate) async fn request(broker: SocketAddr, version: i16, body: RequestBody) -> Option<ResponseBody> {
    tokio::time::timeout(Duration::from_secs(2), call_as(INTERNAL_CLIENT, broker, version, body)).await.ok()?.ok()
}
