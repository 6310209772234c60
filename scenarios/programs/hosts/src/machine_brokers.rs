//! Joins the hosts to brokers that are machines of the kernel.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::rc::Rc;

use tribunal_common::Obs;
use tribunal_contract::{Machine, NodeId, Span, Time};
use tribunal_protocol::{Message, Uuid};
use tribunal_world::App;
use tribunal_world::external::Nodes;

use crate::Supervisor;
use crate::decoder::{Callers, Decoder, Ends};
use crate::host_machine::{Host, Mail, ORDERED};

/// Joins the hosts of simulated processes to brokers that are machines of the kernel.
pub struct MachineBrokers {
    supervisor: Rc<Supervisor>,
    decoder: RefCell<Decoder>,
    mail: Rc<RefCell<Mail>>,
    /// The incarnation with which each broker has opened its port.
    opened: RefCell<BTreeMap<NodeId, Uuid>>,
    /// The brokers whose port is open now.
    listening: RefCell<BTreeSet<NodeId>>,
}

impl MachineBrokers {
    /// `max_idle` is `connections.max.idle.ms`.
    pub fn new(supervisor: Rc<Supervisor>, max_idle: Option<Span>) -> MachineBrokers {
        let (mut decoder, (mail, opened, listening)) = (Decoder::default(), Default::default());
        decoder.max_idle = max_idle;
        MachineBrokers { supervisor, decoder: decoder.into(), mail, opened, listening }
    }

    /// The machine of a node that programs run on, with the application of its driver if it has one.
    pub fn machine<M>(&self, node: NodeId, application: Option<M>) -> App
    where
        M: Machine<Msg = Message, Input = (), Obs = Obs> + Debug + 'static,
    {
        App::machine(Host { node, mail: self.mail.clone(), application }, 0)
    }

    /// When a connection may have been idle for too long.
    pub fn due(&self) -> Option<Time> {
        self.decoder.borrow().due
    }

    /// Whether a broker has sent something that is not decoded yet.
    pub fn have_sent(&self) -> bool {
        !self.mail.borrow().events.is_empty()
    }

    /// Drops what the brokers have sent and the decoder has not handled yet.
    pub fn discard_sent(&self) {
        self.mail.borrow_mut().events.clear();
    }

    /// The decoder's notes for the run's report.
    pub fn notes(&self) -> Vec<String> {
        self.decoder.borrow().notes.iter().map(|note| (*note).to_owned()).collect()
    }

    /// The nodes of the plan's brokers, which are numbered from 1.
    pub fn broker_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.supervisor.plan.cluster.brokers).map(NodeId)
    }

    /// Updates which brokers have their port open. A restarted broker opens it once it has finished starting.
    pub fn note_listening(&self, nodes: &Nodes<'_>) {
        let (opened, listening) = (&mut *self.opened.borrow_mut(), &mut *self.listening.borrow_mut());
        for node in self.broker_nodes() {
            let Some(broker) = nodes.broker(node) else { continue };
            let incarnation = broker.config().incarnation;
            if opened.get(&node) == Some(&incarnation) {
                continue;
            } else if tribunal_server::has_started(broker) {
                opened.insert(node, incarnation);
                listening.insert(node);
            } else {
                listening.remove(&node);
            }
        }
    }

    /// Passes the kernel's faults on to the hosts. A broker can also lose power in the middle of a step.
    pub fn pass_faults_on(&self, nodes: &mut Nodes<'_>) {
        nodes.take_faults().into_iter().for_each(|fault| self.supervisor.apply(fault));
        let streams = &mut self.supervisor.programs.hosts.borrow_mut().streams;
        self.broker_nodes().for_each(|node| streams.set_power(node, nodes.has_power(node)));
    }

    /// Serves the brokers' ends of the programs' connections.
    pub fn decode(&self, nodes: &Nodes<'_>, requests: &dyn Callers) {
        let (hosts, decoder) = (&mut *self.supervisor.programs.hosts.borrow_mut(), &mut *self.decoder.borrow_mut());
        let ((attempts, news), mail) = (hosts.take_arrivals(), &mut *self.mail.borrow_mut());
        let mut ends = Ends { now: nodes.now(), streams: &mut hosts.streams, mail, requests };
        for attempt in attempts {
            // Kafka opens its port only when it has caught up with the metadata.
            self.note_listening(nodes);
            match self.listening.borrow().contains(&attempt.to) {
                true => decoder.accept(attempt, &mut ends),
                false => ends.streams.reset(attempt.end),
            }
        }
        decoder.busy.extend(news);
        decoder.advance(&mut ends);
    }

    /// Lets the hosts perform their orders.
    pub fn wake_hosts(&self, nodes: &mut Nodes<'_>) {
        self.mail.borrow_mut().orders.retain(|_, orders| !orders.is_empty());
        let hosts = Vec::from_iter(self.mail.borrow().orders.keys().copied().filter(|host| nodes.runs(*host)));
        for host in hosts {
            nodes.set_decoded(host);
            nodes.wake(host, ORDERED);
        }
    }
}
