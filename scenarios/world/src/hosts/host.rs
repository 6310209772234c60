//! The driver of one node: it steps the machine from within the node's host.

use std::rc::Rc;
use std::task::Context;

use tribunal_app::Detached;
use tribunal_contract::{Event, NodeId};
use tribunal_sim::{Fault, Mode};

use super::hub::{Alarm, Hub};
use super::sockets::Sockets;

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

    /// Steps the machine until it has nothing to do.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) {
        let (hub, node) = (&self.hub, self.node);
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
            let event = self.sockets.next_event().or_else(|| self.calls.as_ref()?.poll_event(cx.waker()));
            match event.or_else(|| hub.real.as_ref()?.poll_driver(node, cx).map(Event::Timer)) {
                Some(event) => {
                    // Checks must know what a broker has done before they see its response.
                    hub.take_news(kernel);
                    kernel.receive(node, event);
                }
                None => break next,
            }
        };
        if let Some(at) = next.into_iter().chain(self.sockets.deadline()).min() {
            self.alarm.wake_at(hub, at, cx);
        }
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
