//! A run that serves a user's program, on any real brokers.
//!
//! The run has a thread of its own, because it checks what the brokers report as fast as they work. [`LiveRun`] is what other
//! threads have of it.
//!
//! | for | open |
//! |---|---|
//! | what the run's thread keeps for the program | `context.rs`, `handle.rs` |
//! | the user's command and apps, from start to end | `program.rs` |
//! | events at a held request | `request_events.rs` |
//! | the faults and the restarts of a recording | `recording.rs` |
//! | hung programs | `waiting.rs` |
//! | programs that never connect | `unconnected.rs` |
//! | the verdict and the folder | `conclusion.rs` |

mod conclusion;
pub(crate) mod conductor;
pub(crate) mod context;
pub(crate) mod handle;
mod program;
mod recording;
pub(crate) mod request_events;
pub(crate) mod unconnected;
pub(crate) mod waiting;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;
use std::thread::JoinHandle;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tribunal_common::Bug;
use tribunal_reports::RunFolder;
use tribunal_world::run::How;

pub use self::conclusion::Conclusion;
use self::context::{Context, StartedCluster};
use self::handle::Handle;
pub use self::program::Program;
pub use self::recording::FAULTS;
use crate::hunt::Ending;
use crate::in_process::{InProcess, Reports};
use crate::process::scratch;
use crate::real::{Access, Brokers, block_on};
use crate::{Console, LiveScenario};

/// The time between two looks at something that ends within moments.
const POLL: Duration = Duration::from_millis(2);

/// Where the results of a run go.
pub struct Output {
    say: Box<dyn Fn(&str) + Send>,
    /// The parent of the run's folder, and whether that gets a report.
    folder: Option<(PathBuf, bool)>,
}

impl Output {
    /// `say` is told in a line what happens.
    pub fn new(say: impl Fn(&str) + Send + 'static) -> Output {
        Output { say: Box::new(say), folder: None }
    }

    /// Also writes a run folder below `out`.
    pub fn with_folder(self, out: PathBuf, has_report: bool) -> Output {
        Output { folder: Some((out, has_report)), ..self }
    }
}

/// A running cluster with its faults and checks. Dropping it ends the run without a verdict.
pub struct LiveRun {
    pub(crate) handle: Handle,
    failure: watch::Receiver<Option<String>>,
    result: oneshot::Receiver<Conclusion>,
    /// The run's thread, if it has processes that must be gone before this one ends.
    thread: Option<JoinHandle<()>>,
}

impl LiveRun {
    /// Takes brokers of this process that serve the scenario's topics, and report to `reports`. `bugs` are planted in them.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn in_process(
        cluster: tribunal_server::Cluster,
        reports: Reports,
        scenario: &LiveScenario,
        bugs: &[Bug],
        output: Output,
    ) -> Result<LiveRun, String> {
        let start = |scenario: &LiveScenario| Ok(InProcess::new(cluster, reports, scenario) as Rc<dyn StartedCluster>);
        let mut run = LiveRun::start(scenario.clone(), bugs.to_vec(), output, start)?;
        run.thread = None;
        Ok(run)
    }

    /// Starts brokers in child processes.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn in_children(
        brokers: &Brokers,
        access: Access,
        scenario: &LiveScenario,
        bugs: &[Bug],
        output: Output,
    ) -> Result<LiveRun, String> {
        let (brokers, planted) = (brokers.clone(), bugs.to_vec());
        LiveRun::start(scenario.clone(), bugs.to_vec(), output, move |scenario| {
            brokers.serve(scenario, &planted, access)
        })
    }

    pub(crate) fn start(
        scenario: LiveScenario,
        bugs: Vec<Bug>,
        output: Output,
        cluster: impl FnOnce(&LiveScenario) -> Result<Rc<dyn StartedCluster>, String> + Send + 'static,
    ) -> Result<LiveRun, String> {
        let ((sender, jobs), (fail, failure), (mut conclude, result)) =
            (mpsc::unbounded_channel(), watch::channel(None), oneshot::channel());
        let handle = Handle(sender.clone());
        let main = move || {
            let run = async {
                let scratch = output.folder.as_ref().map(|_| scratch()).transpose()?;
                let folder = scratch
                    .as_ref()
                    .map(|(folder, _)| RunFolder::create(folder.path()))
                    .transpose()
                    .map_err(|error| error.to_string())?;
                let cluster = cluster(&scenario)?;
                let context = Context::start(cluster.clone(), scenario, output, (Handle(sender), jobs), fail.clone());
                let how = How { bugs: &bugs, folder: folder.as_ref(), ..How::default() };
                let trial = cluster.run(context.clone(), &context.scenario.plan, &how).await?;
                Ok(Conclusion::of(&context, trial, &how))
            };
            let ended = block_on(async {
                tokio::select! {
                    ended = run => ended,
                    () = conclude.closed() => Err("the run was cancelled".to_owned()),
                }
            });
            match ended {
                Ok(conclusion) => drop(conclude.send(conclusion)),
                Err(why) => drop(fail.send(Some(why))),
            }
        };
        let thread = std::thread::Builder::new().name("run".into()).stack_size(8 << 20).spawn(main);
        Ok(LiveRun {
            handle,
            failure,
            result,
            thread: Some(thread.map_err(|error| format!("cannot start a thread: {error}"))?),
        })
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

    /// Waits until the time of the scenario's workloads is over.
    pub async fn workloads_ended(&self) {
        self.handle.workloads_ended().await;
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
    pub async fn close(mut self, ending: Ending, keeps_data: bool) -> Result<Conclusion, String> {
        self.handle.send(move |context, run| context.end(run, ending, keeps_data));
        match (&mut self.result).await {
            Ok(conclusion) => Ok(conclusion),
            Err(_) => Err(self.failed().await),
        }
    }
}

impl Drop for LiveRun {
    fn drop(&mut self) {
        self.result.close();
        // A thread that has panicked has said so.
        drop(self.thread.take().map(JoinHandle::join));
    }
}
