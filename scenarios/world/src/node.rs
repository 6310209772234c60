//! The machines of the world: brokers, clients and the admin.

pub(crate) mod app;
pub(crate) mod packet;
pub(crate) mod stand_in;

use std::rc::Rc;

use tribunal_contract::{Disk, Effects, Event, Machine, Time};
use tribunal_core::{Broker, BrokerInput};
use tribunal_patterns::ListenerNode;

use crate::apps::{
    AdminApp, AdminInput, ConsumerApp, ConsumerInput, MemberApp, MemberInput, ProducerApp, ProducerInput, RegistryApp,
    RegistryInput, Rule,
};
use crate::node::app::{App, DynEffects};
use crate::node::packet::{Inner, Limits, Packet, Report, translate};
use crate::node::stand_in::Duty;

/// A process of the world.
#[derive(Debug)]
pub enum Node {
    /// Creates the topics before the workload begins.
    Admin(AdminApp),
    /// An application of a user test, or a producer with an outbox.
    App(App),
    /// A broker.
    Broker(Broker),
    /// A consumer.
    Consumer(Box<ConsumerApp>),
    /// A member of a group whose application fails at some records.
    Listener(Box<ListenerNode<Rule>>),
    /// A client that reads as a member of a group.
    Member(Box<MemberApp>),
    /// A producer.
    Producer(Box<ProducerApp>),
    /// A schema registry with its application, and the number of earlier starts of its process.
    Registry(Box<RegistryApp>, u32),
    /// A function that stands in for a producer or a member.
    StandIn(App, Rc<Duty>),
    /// The old machine of a broker that was replaced.
    Zombie(Box<Broker>, Limits),
}

/// An input of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum NodeInput {
    /// For the admin.
    Admin(AdminInput),
    /// For a broker.
    Broker(BrokerInput),
    /// For a consumer.
    Consumer(ConsumerInput),
    /// For a member of a group.
    Member(MemberInput),
    /// For a producer.
    Producer(ProducerInput),
    /// For a schema registry.
    Registry(RegistryInput),
}

impl Node {
    /// Whether it is no producer that has records to send or outcomes to learn.
    pub(crate) fn is_drained(&self) -> bool {
        match self {
            Node::Producer(producer) => producer.is_drained(),
            Node::StandIn(_, duty) => duty.is_drained.get(),
            _ => true,
        }
    }
}

impl Machine for Node {
    type Msg = Packet;
    type Input = NodeInput;
    type Obs = Report;

    fn step<D: Disk, F: Effects<Packet, Report>>(
        &mut self,
        now: Time,
        event: Event<Packet, NodeInput>,
        disk: &mut D,
        fx: &mut F,
    ) {
        if let (Node::StandIn(_, duty), Event::Input(input)) = (&*self, &event)
            && matches!(input, NodeInput::Producer(ProducerInput::Stop) | NodeInput::Member(MemberInput::Close))
        {
            duty.is_stopped.set(true);
        }
        if let Node::App(app) | Node::StandIn(app, _) = self {
            translate(event, |_| None, |event| app.step(now, event, disk, fx));
            return;
        }
        let fx = &mut Inner(fx, None);
        match self {
            Node::Admin(admin) => {
                let own = |input| if let NodeInput::Admin(input) = input { Some(input) } else { None };
                translate(event, own, |event| admin.step(now, event, disk, fx));
            }
            Node::App(_) | Node::StandIn(..) => {}
            Node::Broker(broker) => {
                let own = |input| if let NodeInput::Broker(input) = input { Some(input) } else { None };
                translate(event, own, |event| broker.step(now, event, disk, fx));
            }
            Node::Consumer(consumer) => {
                let own = |input| if let NodeInput::Consumer(input) = input { Some(input) } else { None };
                translate(event, own, |event| consumer.step(now, event, disk, fx));
            }
            Node::Listener(listener) => match event {
                Event::Input(NodeInput::Member(MemberInput::Close)) => listener.close(now, fx),
                event => {
                    translate(event, |_| None, |event| listener.step(now, event, disk, fx));
                }
            },
            Node::Member(member) => {
                let own = |input| if let NodeInput::Member(input) = input { Some(input) } else { None };
                translate(event, own, |event| member.step(now, event, disk, fx));
            }
            Node::Producer(producer) => {
                let own = |input| if let NodeInput::Producer(input) = input { Some(input) } else { None };
                translate(event, own, |event| producer.step(now, event, disk, fx));
            }
            Node::Registry(registry, incarnation) => {
                let own = |input| if let NodeInput::Registry(input) = input { Some(input) } else { None };
                translate(event, own, |event| {
                    registry.step(now, event, disk, &mut DynEffects { fx, incarnation: *incarnation })
                });
            }
            Node::Zombie(broker, limits) => {
                translate(event, |_| None, |event| broker.step(now, event, disk, &mut Inner(&mut *fx.0, Some(limits))));
            }
        }
    }
}
