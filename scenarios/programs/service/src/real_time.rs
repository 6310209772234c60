//! A run that serves a user's program in real time.
//!
//! The run has a thread of its own, because it checks what the brokers report as fast as they work. [`LiveRun`] is what other
//! threads have of it.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use tokio::sync::{mpsc, oneshot, watch};
use tribunal_common::Bug;
use tribunal_hosts::ClusterFailure;
use tribunal_hosts::clock::block_on;
use tribunal_hosts::process::scratch;
use tribunal_language::Plan;
use tribunal_reports::RunFolder;
use tribunal_world::run::{How, Trial};

use crate::cluster::ServedCluster;
use crate::conclusion::Conclusion;
use crate::console::Console;
use crate::ending::Ending;
use crate::run::context::{Context, Output};
use crate::run::handle::Handle;
use crate::run::observed::Observed;
use crate::scenario::LiveScenario;

/// The time between two looks at something that ends within moments.
const POLL: Duration = Duration::from_millis(2);

/// Why a run in real time has no conclusion.
#[derive(Debug, thiserror::Error)]
pub enum LiveRunError {
    /// The run's thread cannot be started.
    #[error("cannot start a thread: {0}")]
    NoThread(io::Error),
    /// The run's thread has ended, and has reported this reason.
    #[error("{0}")]
    Failed(String),
}

/// A running cluster with its faults and checks. Dropping it ends the run without a verdict.
pub struct LiveRun {
    /// Lets other threads send jobs to the run.
    pub handle: Handle,
    failure: watch::Receiver<Option<String>>,
    result: oneshot::Receiver<Conclusion>,
    /// The run's thread, if it has processes that must be gone before this one ends.
    thread: Option<JoinHandle<()>>,
}

impl LiveRun {
    /// Starts a run on a thread of its own, with the brokers that `cluster` starts.
    pub fn start(
        scenario: LiveScenario,
        bugs: Vec<Bug>,
        output: Output,
        cluster: impl FnOnce(&LiveScenario) -> Result<Rc<dyn StartedCluster>, ClusterFailure> + Send + 'static,
    ) -> Result<LiveRun, LiveRunError> {
        let ((sender, jobs), (fail, failure), (mut conclude, result)) =
            (mpsc::unbounded_channel(), watch::channel(None), oneshot::channel());
        let handle = Handle(sender.clone());
        let main = move || {
            let run = async {
                let scratch = output.folder.as_ref().map(|_| scratch()).transpose()?;
                let folder = scratch.as_ref().map(|(folder, _)| RunFolder::create(folder.path())).transpose()?;
                let cluster = cluster(&scenario)?;
                let context = Context::start(cluster.clone(), scenario, output, (Handle(sender), jobs), fail.clone());
                let how = How { bugs: &bugs, folder: folder.as_ref(), ..How::default() };
                let trial = cluster.run(context.clone(), &context.scenario.plan, &how).await?;
                Ok::<_, ClusterFailure>(Conclusion::of(&context, trial, &how))
            };
            let ended = block_on(async {
                tokio::select! {
                    ended = run => ended,
                    () = conclude.closed() => Err("the run was cancelled".into()),
                }
            });
            match ended.unwrap_or_else(|error| Err(error.into())) {
                Ok(conclusion) => drop(conclude.send(conclusion)),
                Err(why) => drop(fail.send(Some(why.to_string()))),
            }
        };
        let thread = std::thread::Builder::new().name("run".into()).stack_size(8 << 20).spawn(main);
        Ok(LiveRun { handle, failure, result, thread: Some(thread.map_err(LiveRunError::NoThread)?) })
    }

    /// Lets this process end without waiting for the run's thread, which suits brokers that have no processes.
    pub fn detached(mut self) -> LiveRun {
        self.thread = None;
        self
    }

    /// Waits until the brokers serve the scenario's topics. Returns their addresses, and `bootstrap.servers`.
    pub async fn up(&self) -> (Vec<SocketAddr>, String) {
        while !self.handle.with(|_, run| run.is_up()).await {
            tokio::time::sleep(POLL).await;
        }
        self.handle.with(|context, _| (context.running(), context.cluster.bootstrap())).await
    }

    /// From now on times count, and triggers watch. Returns once the faults of time zero have begun.
    pub fn open(&self) {
        let open = || self.handle.blocking(|_, run| run.is_up().then(|| run.open()).is_some() && run.is_open());
        while open() == Some(false) {
            std::thread::sleep(POLL);
        }
    }

    /// Begins to say what faults do, from the first on. The caller can say before that the cluster is ready.
    pub fn start_telling(&self) {
        self.handle.send(|context, _| context.is_telling.set(true));
    }

    /// Lets a console look at the cluster and break it.
    pub fn serve(&self, console: Console) {
        // Requests are counted from the first look on.
        self.handle.blocking(|context, _| context.cluster.requests_answered());
        console.serve(self.handle.clone());
    }

    /// Waits until the run cannot go on, and returns the reason.
    pub async fn failed(&self) -> String {
        let why = self.failure.clone().wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
        why.unwrap_or_else(|| "the run has ended early".to_owned())
    }

    /// Notes at the end of a run how many requests the schema registry has had, and so which outages happened.
    pub fn count_registry_requests(&self, requests: u32) {
        self.handle.blocking(move |context, run| {
            context.registry_requests.set(requests);
            for outage in context.scenario.live().outages.iter().filter(|outage| outage.nth <= requests) {
                context.say(run, &format!("registry_outage began at request {}", outage.nth));
            }
        });
    }

    /// Ends the run and judges it. Brokers whose data stays are shut down in order, others end at once.
    ///
    /// # Errors
    /// If the run could not go on.
    pub async fn close(mut self, ending: Ending, keeps_data: bool) -> Result<Conclusion, LiveRunError> {
        self.handle.send(move |context, run| context.end(run, ending, keeps_data));
        match (&mut self.result).await {
            Ok(conclusion) => Ok(conclusion),
            Err(_) => Err(LiveRunError::Failed(self.failed().await)),
        }
    }

    /// Makes the run inconclusive, because a signal has ended its program.
    pub fn note_interruption(&self) {
        self.handle.send(|_, run| run.reach_limit("the command was interrupted during this run"));
    }

    /// What the program that started at `started` has done.
    pub fn observed(&self, started: Instant, ending: Ending) -> Observed {
        self.handle.blocking(move |context, run| context.observed(run, started, ending)).unwrap_or_default()
    }

    /// Completes after `timeout`, or later if a client is then waiting out a session or transaction timeout.
    pub fn hang(&self, timeout: Duration) -> impl Future<Output = ()> + use<> {
        self.handle.hang(timeout)
    }
}

impl Drop for LiveRun {
    fn drop(&mut self) {
        self.result.close();
        // A thread that has panicked has said so.
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// A future that yields the result of a run, or why it has none.
pub type Running<'r> = Pin<Box<dyn Future<Output = Result<Trial, ClusterFailure>> + 'r>>;

/// Real brokers that wait for their run.
pub trait StartedCluster: ServedCluster {
    /// Runs the plan on these brokers, with the user's program as their client.
    fn run<'r>(self: Rc<Self>, program: Rc<Context>, plan: &'r Plan, how: &'r How<'r>) -> Running<'r>;
}
