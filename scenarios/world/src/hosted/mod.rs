//! Runs inside another simulator, such as turmoil or madsim. Use it through `tribunal-turmoil` or `tribunal-madsim`.
//!
//! Each node is a host of that simulator, and exchanges Kafka frames on its TCP. The kernel keeps the machines, their disks and
//! the checks, so phases, faults and reports are those of every other run.

mod builder;
mod clients;
mod embedded;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::Poll;

use tribunal_language::Plan;
use tribunal_reports::{ReportError, RunFolder};

use crate::hosts::{Host, Hub};
use crate::node::app::Extras;
use crate::phases::Run;
use crate::trial::{How, Trial};

pub use self::builder::Builder;
pub use self::clients::{Admin, Client, Consumer, Producer, Reader};
pub use self::embedded::{Checked, Failure, Kafka};
pub use crate::outside::simulator::{CONTROL_HOST, Listener, Local, PORT, Simulator, Socket};

/// The file of a run folder that names the simulator, unless it was ours.
pub const WORLD_FILE: &str = "world.txt";

/// The software of a run's hosts.
#[derive(Clone)]
pub struct Hosts {
    hub: Rc<Hub>,
    phases: Rc<Cell<Option<Local<Option<Failure>>>>>,
}

/// The result of a run, once it has ended.
pub type Slot<T> = Rc<RefCell<Option<T>>>;

impl Hosts {
    /// The hosts that run a plan.
    ///
    /// # Errors
    /// If the plan is refused, or the folder cannot be written.
    pub fn running(
        simulator: &'static dyn Simulator,
        plan: &Plan,
        how: &How<'_>,
    ) -> Result<(Hosts, Slot<Result<Trial, ReportError>>), ReportError> {
        if let Some(error) = refusal(simulator.name(), plan) {
            return Err(error);
        }
        how.folder.map(|folder| folder.write_text(WORLD_FILE, simulator.name())).transpose()?;
        let (hub, result) = (Hub::new(simulator, plan, false), Slot::default());
        let (plan, bugs, folder): (_, _, Option<RunFolder>) = (plan.clone(), how.bugs.to_vec(), how.folder.cloned());
        let settings = How { bugs: &[], folder: None, ..*how };
        let (shared, slot) = (hub.clone(), result.clone());
        let phases = async move {
            let how = How { bugs: &bugs, folder: folder.as_ref(), ..settings };
            let run = Run::new(&plan, &how, &Extras::default(), Some(shared));
            let trial = run.finish(&mut |_| Ok(folder.clone())).await;
            slot.replace(Some(trial));
            None
        };
        Ok((Hosts::new(hub, Box::pin(phases)), result))
    }

    fn new(hub: Rc<Hub>, phases: Local<Option<Failure>>) -> Hosts {
        Hosts { hub, phases: Rc::new(Cell::new(Some(phases))) }
    }

    /// The names under which the simulator must register them.
    pub fn names(&self) -> Vec<String> {
        let own = self.hub.hosts.iter().filter(|name| *name != CONTROL_HOST).cloned();
        [CONTROL_HOST.to_owned()].into_iter().chain(own).collect()
    }

    /// Runs a host. Dropping the future crashes its process, and another call restarts it. It ends only if the run cannot go on.
    pub fn run(&self, name: &str) -> Local<Failure> {
        let mut phases = if name == CONTROL_HOST { self.phases.take() } else { None };
        if name == CONTROL_HOST && phases.is_none() {
            let why = format!("the host `{CONTROL_HOST}` runs the checks: do not crash or restart it");
            return Box::pin(std::future::ready(Failure::new(why)));
        }
        let mut hosts: Vec<Host> =
            self.hub.nodes_of(name).map(|node| Host::new(self.hub.clone(), node, None)).collect();
        Box::pin(std::future::poll_fn(move |cx| {
            if let Some(Poll::Ready(failure)) = phases.as_mut().map(|phases| phases.as_mut().poll(cx)) {
                phases = None;
                return failure.map_or(Poll::Pending, Poll::Ready);
            }
            hosts.iter_mut().for_each(|host| host.poll(cx));
            Poll::Pending
        }))
    }
}

/// The first thing in a plan that needs our own simulator's network, with its line.
pub fn refusal(world: &str, plan: &Plan) -> Option<ReportError> {
    crate::capabilities::Capabilities::HOSTED.error(world, plan)
}
