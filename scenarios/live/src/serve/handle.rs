//! Access to the running cluster from other tasks.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tribunal_hosts::{Programs, broker_at};
use tribunal_protocol::{RequestBody, ResponseBody};
use tribunal_server::admin::call_as;
use tribunal_server::faults::INTERNAL_CLIENT;
use tribunal_world::real::Control;

use super::context::Context;
use crate::clock;
use crate::real::Caller;

pub(crate) type Job = Box<dyn FnOnce(&Context, &mut Control<'_, '_>) + Send>;

/// Runs closures on the run's thread, between two of its events.
#[derive(Clone)]
pub(crate) struct Handle(pub(crate) mpsc::UnboundedSender<Job>);

impl Handle {
    /// A run that has ended needs no job.
    pub(crate) fn send(&self, job: impl FnOnce(&Context, &mut Control<'_, '_>) + Send + 'static) {
        drop(self.0.send(Box::new(job)));
    }

    /// `None` once the run has ended.
    pub(crate) async fn ask<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Context, &mut Control<'_, '_>) -> T + Send + 'static,
    ) -> Option<T> {
        let (result, received) = oneshot::channel();
        self.send(move |context, run| drop(result.send(job(context, run))));
        received.await.ok()
    }

    /// Never completes once the run has ended: the calling task ends with its runtime.
    pub(crate) async fn with<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Context, &mut Control<'_, '_>) -> T + Send + 'static,
    ) -> T {
        match self.ask(job).await {
            Some(result) => result,
            None => std::future::pending().await,
        }
    }

    /// Like [`Handle::ask`], for any thread but that of the run.
    pub(crate) fn blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Context, &mut Control<'_, '_>) -> T + Send + 'static,
    ) -> Option<T> {
        let (result, received) = std::sync::mpsc::channel();
        self.send(move |context, run| drop(result.send(job(context, run))));
        received.recv().ok()
    }

    /// Sends a request that no fault applies to. `None` without a response.
    pub(crate) async fn request(&self, broker: SocketAddr, version: i16, body: RequestBody) -> Option<ResponseBody> {
        match broker {
            SocketAddr::V4(broker) if Programs::current().is_some_and(|all| !all.has_brokers.get()) => {
                self.ask(move |_, run| run.ask(broker_at(broker), version, body)).await??
            }
            _ => request(broker, version, body).await,
        }
    }

    /// Waits until the time of the scenario's workloads is over.
    pub(crate) async fn workloads_ended(&self) {
        let left = self.with(|context, run| {
            let has_workloads = context.scenario.serving.probes && !run.plan().workloads.is_empty();
            crate::duration(run.plan().duration).checked_sub(crate::duration(run.elapsed())).filter(|_| has_workloads)
        });
        if let Some(left) = left.await {
            clock::sleep(left).await;
        }
    }

    /// Tells the user what happens.
    pub(crate) fn say(&self, what: String) {
        self.send(move |context, run| context.say(run, &what));
    }
}

/// Sends a request that no request fault applies to. `None` if the broker does not respond within two seconds.
pub(crate) async fn request(broker: SocketAddr, version: i16, body: RequestBody) -> Option<ResponseBody> {
    let call = async {
        match clock::is_simulated() {
            true => Caller::connect(broker).await?.call(version, body).await,
            false => call_as(INTERNAL_CLIENT, broker, version, body).await.ok(),
        }
    };
    clock::timeout(Duration::from_secs(2), call).await?
}
