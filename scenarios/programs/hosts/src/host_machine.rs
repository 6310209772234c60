//! The machine of a node that programs run on. It exchanges their decoded messages with our brokers.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_common::{Obs, timers};
use tribunal_contract::{ConnId, Disk, Effects, Event, Lane, Machine, NodeId, SortedMap, Time, TimerId};
use tribunal_protocol::Message;

/// The timer at which a host performs its orders.
pub(crate) const ORDERED: TimerId = TimerId { class: timers::WORKLOAD, index: u32::MAX };

#[derive(Debug)]
pub(crate) enum Order {
    Connect(NodeId, Lane),
    Send(ConnId, Box<Message>),
    Close(ConnId),
}

/// What lies between the hosts and the programs' sockets.
#[derive(Debug, Default)]
pub(crate) struct Mail {
    pub(crate) orders: SortedMap<NodeId, Vec<Order>>,
    /// What each host has got from the network. `None` is the end of the host.
    pub(crate) events: Vec<(NodeId, Option<Event<Message, ()>>)>,
}

/// A host, with the application of a driver if it has one.
#[derive(Debug)]
pub(crate) struct Host<M> {
    pub(crate) node: NodeId,
    pub(crate) mail: Rc<RefCell<Mail>>,
    pub(crate) application: Option<M>,
}

impl<M: Machine<Msg = Message, Input = (), Obs = Obs>> Machine for Host<M> {
    type Msg = Message;
    type Input = ();
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        now: Time,
        event: Event<Message, ()>,
        disk: &mut D,
        fx: &mut F,
    ) {
        match event {
            Event::Timer(ORDERED) => {
                for order in self.mail.borrow_mut().orders.remove(&self.node).unwrap_or_default() {
                    match order {
                        Order::Connect(broker, lane) => fx.connect(broker, lane),
                        Order::Send(conn, message) => fx.send(conn, *message),
                        Order::Close(conn) => fx.close(conn),
                    }
                }
            }
            Event::Up { .. } | Event::Refused { .. } | Event::Down { .. } | Event::Msg { .. } => {
                self.mail.borrow_mut().events.push((self.node, Some(event)));
            }
            _ => {
                if let Some(application) = &mut self.application {
                    application.step(now, event, disk, fx);
                }
            }
        }
    }
}

impl<M> Drop for Host<M> {
    fn drop(&mut self) {
        let mail = &mut *self.mail.borrow_mut();
        mail.orders.remove(&self.node);
        mail.events.push((self.node, None));
    }
}
