//! What the kernel calls at each step, message and observation.

use tribunal_common::SaferPath;
use tribunal_contract::{Caller, ConnId, Event, NodeId, Time};
use tribunal_model::{AppEvent, RunEvent};
use tribunal_protocol::Message;
use tribunal_sim::{Judge, Lifecycle, Machines, Step};

use super::{Ended, Observer};
use crate::apps::client_errors::SeenError;
use crate::checks::feed;
use crate::node::packet::{Packet, Report};
use crate::node::{Node, NodeInput};

impl Judge<Node> for Observer {
    type Violation = Ended;

    /// Passes an observation of a node to the checks, the tallies, the triggers and the records, in that order.
    fn observe(&mut self, at: Time, node: NodeId, report: &Report) {
        let obs = &report.obs;
        if let Some(obs) = self.send_with_topic(node, obs) {
            return self.observe(at, node, &Report { obs, client: report.client });
        }
        if self.checks.invariants.truth().is_large() {
            self.prefetch(node, obs);
        }
        // The client or process that properties speak of.
        let speaker = match report.client {
            None => node,
            Some(client) => self.speaker(node, client, obs),
        };
        self.pass_to_checks(at, node, speaker, obs);
        self.plan_checks_after_event(obs);
        if !self.watches.is_empty() {
            self.watch(at, node, obs);
        }
        self.keep(at, node, obs);
        let before = self.known.observe(node, obs);
        self.note_special_kinds(at, node, obs, before.as_ref());
        let is_repeated = self.known.repeats_generation(obs);
        self.count_and_trigger(at, node, obs, before.as_ref(), is_repeated);
        self.pass_to_records(at, node, obs, before.as_ref(), is_repeated);
    }

    #[inline]
    fn before_observation(&mut self, event: u64) {
        if let Some(landmarks) = &mut self.records.landmarks {
            landmarks.present_event = event;
        }
    }

    #[inline]
    fn delivered(&mut self, at: Time, Packet(message): &Packet) {
        self.tallies.counts.note(at, |bound| {
            matches!(**message, Message::Request { .. })
                && bound.error.is_none()
                && bound.request == Some(message.api_key())
        });
    }

    #[inline]
    fn intercept(&mut self, conn: ConnId, packet: Packet) -> Option<Packet> {
        match &mut self.gate {
            Some(gate) => {
                let known = (self.checks.invariants.truth().names(), self.outside.processes.as_deref());
                gate.intercept(&mut self.requests.borrow_mut(), known, conn, packet)
            }
            None => Some(packet),
        }
    }

    /// Makes the checks that the observations of an event have asked for, and that need the state of its broker.
    /// Stops the kernel if a violation has ended the run.
    fn after_event(&mut self, at: Time, node: NodeId, machines: Machines<'_, Node>) -> Result<(), Ended> {
        self.name_fuzzed_topics(node, machines);
        self.read_election_settings(node, machines);
        while let Some(id) = self.below_min_insync.pop() {
            self.note_stale_min_insync(at, node, id, machines);
        }
        while let Some(id) = self.unsettled.pop() {
            if let Some(violation) = self.check_stable_offset(at, node, id, machines) {
                self.found(violation);
            }
        }
        if self.failures.ended { Err(Ended) } else { Ok(()) }
    }

    fn mark(&mut self, site: u8) {
        self.tallies.safer.taken.extend(SaferPath::from_site(site));
    }

    fn interrupts(&mut self) -> bool {
        self.triggers.has_fired() || self.is_awaited()
    }

    fn caller(&self, conn: ConnId) -> Caller<'_> {
        self.outside.callers.get(&conn).map(|name| Caller { name, host: "/127.0.0.1" }).unwrap_or_default()
    }

    /// Passes the event that a machine is about to take to the checks and to the recording.
    #[inline]
    fn before_step(&mut self, step: Step<'_, Node>, event: &Event<Packet, NodeInput>) {
        self.note_produce_event(&step, event);
        self.note_group_timer(&step, event);
        if step.is_harmed {
            self.checks.invariants.note(step.at, RunEvent::HarmedDisk(step.node));
        }
        self.begin_step_of_rules(&step, event);
        if self.records.landmarks.is_some() {
            crate::kernel::recorded::note_step(self, &step, event);
        }
        if let Node::Broker(_) = step.machine {
            self.see_event_of_broker(step, event);
        } else if let Event::Msg { conn, msg: Packet(message), .. } = event {
            self.see_message_to_client(&step, *conn, message);
        }
    }

    /// Shows the checks a message that a machine sends. Without a packet, the machine closes the connection.
    #[inline]
    fn sent(&mut self, at: Time, conn: ConnId, packet: Option<&Packet>) {
        let Some(Packet(message)) = packet else {
            if let Some(oracles) = &mut self.checks.oracles {
                oracles.closed(conn);
            }
            return;
        };
        self.note_produce_sent(at, conn, message);
        self.see_sent_message(at, conn, message);
        self.check_sent_message(at, conn, message);
    }

    /// Checks the step that a machine has taken. Returns whether the kernel must pause: a violation has ended the run, or
    /// simulated processes must run first.
    #[inline]
    fn after_step(&mut self, step: Step<'_, Node>) -> bool {
        self.end_step_of_rules(&step);
        self.note_produce_step(&step);
        self.note_removals(&step);
        if self.beliefs.end_step() {
            feed::with_view(&step, self.checks.invariants.truth(), |view| self.beliefs.compare(view));
        }
        if let Node::App(_) | Node::Listener(_) = step.machine {
            let event = self.commit_waits.after_step(step.node);
            self.note_application(step.at, step.node, event.as_slice());
        }
        self.check_machine(step);
        self.failures.ended || self.is_awaited()
    }

    /// Tells the records and the checks that the process of a node has started or stopped.
    fn lifecycle(&mut self, at: Time, node: NodeId, change: Lifecycle) {
        if let Some(events) = &mut self.records.events {
            events.lifecycle(at, node, change);
        }
        let is_start = matches!(change, Lifecycle::Started(_));
        if !is_start && self.known.has_replicas(node) {
            self.tallies.safer.stopped(at, self.outside.real.as_ref().and_then(|real| real.last_deletion()));
        }
        if self.reports_own_lifecycle(node) {
            return;
        }
        if is_start {
            self.checks.on_start(at, node);
        } else {
            self.note_stop(at, node, change);
        }
    }
}

impl Observer {
    /// Gives the checks the names of the fuzzer's topics that have got a leader on this node. They know those by name, from
    /// their first record on.
    #[inline]
    fn name_fuzzed_topics(&mut self, node: NodeId, machines: Machines<'_, Node>) {
        while let Some(id) = self.unnamed.pop() {
            if let Some(Node::Broker(broker)) = machines.get(node)
                && let Some(replica) = broker.replicas().and_then(|all| all.get(id))
                && replica.topic.starts_with(tribunal_model::FUZZED)
            {
                self.checks.invariants.name_topic(id.topic, &replica.topic);
            }
        }
    }

    /// Whether this is a real broker that says itself when it starts and ends, in order with its observations.
    fn reports_own_lifecycle(&self, node: NodeId) -> bool {
        self.hears_real_brokers()
            && self.outside.reported.as_ref().is_some_and(|reported| reported.brokers.contains(&node.0))
    }

    /// Tells every check that the process of a node has crashed, halted or lost power.
    fn note_stop(&mut self, at: Time, node: NodeId, change: Lifecycle) {
        if let (Lifecycle::Halted(reason), Some(service)) = (change, &mut self.checks.service) {
            let is_application = self.auditor.is_some_and(|auditor| node > auditor);
            if is_application {
                // An application halts when its function returns.
                self.returned.insert(node);
            } else {
                service.on_halt(at, node, reason);
            }
        }
        self.calls.on_stop(node);
        self.records.series.iter_mut().for_each(|series| series.observe_stop(node));
        self.outside.external.iter().for_each(|external| external.borrow_mut().see_stop(node));
        self.rules.iter_mut().for_each(|rules| rules.on_stop(node));
        self.beliefs.on_stop(node);
        self.known.stopped(node);
        self.checks.on_stop(at, node, self.clients.ended(at, node), change == Lifecycle::PowerLost);
    }

    /// Passes the events of a workload's application to the objectives, if the run is measured.
    #[inline]
    pub(crate) fn note_application(&mut self, at: Time, node: NodeId, events: &[AppEvent]) {
        if !events.is_empty()
            && let Some(objectives) = &mut self.checks.objectives
            && self.auditor.is_none_or(|auditor| node.0 + 1 != auditor.0)
        {
            let topic = self.producer_topics.get(&node).copied();
            events.iter().for_each(|event| objectives.observe_application(at, node, topic, *event));
        }
    }

    /// Counts an error, and its client if that cannot go on.
    pub(crate) fn note_client_error(&mut self, at: Time, node: NodeId, error: SeenError) {
        self.note_error(at, error);
        if error.is_fatal {
            self.note_application(at, node, &[AppEvent::ClientFailed]);
        }
    }
}
