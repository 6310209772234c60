//! Access to the running cluster from other tasks.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tribunal_hosts::caller::request;
use tribunal_hosts::{Programs, broker_at, clock};
use tribunal_protocol::{RequestBody, ResponseBody};
use tribunal_server::faults::RequestLog;
use tribunal_world::external::Control;

use super::context::Context;
use crate::waiting::hang;

pub(crate) type Job = Box<dyn FnOnce(&Context, &mut Control<'_, '_>) + Send>;

/// Runs closures on the run's thread, between two of its events.
#[derive(Clone)]
pub struct Handle(pub(crate) mpsc::UnboundedSender<Job>);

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
    pub async fn with<T: Send + 'static>(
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
            tribunal_hosts::clock::duration(run.plan().duration)
                .checked_sub(tribunal_hosts::clock::duration(run.elapsed()))
                .filter(|_| has_workloads)
        });
        if let Some(left) = left.await {
            clock::sleep(left).await;
        }
    }

    /// Tells the user what happens.
    pub fn say(&self, what: String) {
        self.send(move |context, run| context.say(run, &what));
    }

    /// Completes after `timeout`, or later if a client is then waiting out a session or transaction timeout.
    pub fn hang(&self, timeout: Duration) -> impl Future<Output = ()> + use<> {
        self.hang_of(self.blocking(|context, _| context.cluster.log()).unwrap_or_default(), timeout)
    }

    pub(crate) fn hang_of(&self, log: Arc<RequestLog>, timeout: Duration) -> impl Future<Output = ()> + use<> {
        let run = self.clone();
        hang(log, timeout, move |line| run.say(line))
    }
}
