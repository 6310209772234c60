//! The driver of one node: it steps the machine from within the node's host.

use std::rc::Rc;
use std::task::Context;

use tribunal_app::Detached;
use tribunal_contract::{Event, NodeId};
use tribunal_sim::{Fault, Mode};

use super::hub::{Alarm, Hub};
use super::sockets::Sockets;
use crate::node::NodeInput;
use crate::node::packet::Packet;

pub(crate) struct Host {
    hub: Rc<Hub>,
    node: NodeId,
    generation: u32,
    sockets: Sockets,
    alarm: Alarm,
    /// Of a user's client: the calls that its tasks make.
    calls: Option<Detached>,
}

impl Host {
    /// The host of a node. A second host of the same node means that the other simulator has restarted it, so the node
    /// crashes and restarts in the kernel too. `calls` are those of a user's client.
    pub(crate) fn new(hub: Rc<Hub>, node: NodeId, calls: Option<Detached>) -> Host {
        let generation = *hub.generations.borrow_mut().entry(node).and_modify(|count| *count += 1).or_default();
        // The phases make the first start. madsim may drop the former host only after it has made this one.
        if let Some(kernel) = hub.kernel.borrow_mut().as_mut().filter(|_| generation > 0 && calls.is_none()) {
            if matches!(kernel.mode(node), Mode::Running | Mode::Paused) {
                kernel.apply(Fault::Crash { node });
            }
            kernel.apply(Fault::Restart { node });
        }
        Host { sockets: Sockets::new(hub.clone(), node), hub, node, generation, alarm: Alarm::default(), calls }
    }

    /// Steps the node's machine until it has nothing to do: performs its commands on the sockets, and gives it what is due in
    /// the kernel and what has come from outside. Then sets an alarm for its next timer. Does nothing while the phases have
    /// the kernel.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) {
        let hub = self.hub.clone();
        let node = self.node;
        hub.wakers.borrow_mut().insert(node, cx.waker().clone());
        let mut kernel = hub.kernel.borrow_mut();
        let Some(kernel) = kernel.as_mut() else { return };
        let now = hub.now();
        let mut must_poll = true;
        let next = loop {
            while let Some(command) = kernel.next_command(node) {
                must_poll |= self.sockets.perform(command, cx);
            }
            if std::mem::take(&mut must_poll) {
                self.sockets.poll(cx);
            }
            let next = kernel.advance(now);
            if kernel.is_interrupted() {
                return hub.wake_phases();
            }
            if kernel.step_due(node) {
                continue;
            }
            if kernel.mode(node) != Mode::Running {
                break next;
            }
            let Some(event) = self.next_event(cx) else { break next };
            // Checks must know what a broker has done before they see its response.
            hub.take_news(kernel);
            kernel.receive(node, event);
        };
        if let Some(at) = next.into_iter().chain(self.sockets.deadline()).min() {
            self.alarm.wake_at(&hub, at, cx);
        }
    }

    /// The next event for the machine from outside the kernel: of a socket, a user's task or a client library's driver.
    fn next_event(&mut self, cx: &mut Context<'_>) -> Option<Event<Packet, NodeInput>> {
        self.sockets
            .next_event()
            .or_else(|| self.calls.as_ref()?.poll_event(cx.waker()))
            .or_else(|| self.hub.real.as_ref()?.poll_driver(self.node, cx).map(Event::Timer))
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        if self.hub.generations.borrow().get(&self.node) == Some(&self.generation)
            && let Ok(mut kernel) = self.hub.kernel.try_borrow_mut()
        {
            self.hub.wakers.borrow_mut().remove(&self.node);
            if let Some(kernel) = kernel.as_mut().filter(|kernel| kernel.mode(self.node) != Mode::Off) {
                kernel.apply(Fault::Crash { node: self.node });
            }
        }
    }
}
