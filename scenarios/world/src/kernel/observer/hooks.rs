//! What the kernel calls at each step, message and observation.

use tribunal_common::{ClientObs, Obs, SaferPath, TopicIdPartition};
use tribunal_contract::{Caller, ConnId, Event, NodeId, Time};
use tribunal_model::{AppEvent, RunEvent};
use tribunal_oracles::Oracles;
use tribunal_protocol::{ApiKey, Message, Uuid};
use tribunal_sim::{Judge, Lifecycle, Machines, Step};

use super::{Ended, Observer};
use crate::apps::client_errors::SeenError;
use crate::checks::coverage::Known;
use crate::kernel::observer::triggers::Scene;
use crate::node::packet::{Packet, Report};
use crate::node::{Node, NodeInput};
use crate::trial::activities::{Activity, error_of};

impl Judge<Node> for Observer {
    type Violation = Ended;

    fn observe(&mut self, at: Time, node: NodeId, report: &Report) {
        let obs = &report.obs;
        if let Obs::Client(ClientObs::Send {
            id,
            partition: TopicIdPartition { topic: Uuid::ZERO, partition: -1 },
            key,
            value,
        }) = obs
            && let Some(&topic) = self.producer_topics.get(&node)
        {
            let (partition, key, value) = (TopicIdPartition { topic, partition: -1 }, key.clone(), value.clone());
            let obs = Obs::Client(ClientObs::Send { id: *id, partition, key, value });
            return self.observe(at, node, &Report { obs, client: report.client });
        }
        // The client or process that properties speak of.
        let speaker = match report.client {
            None => node,
            Some(client) => self.speaker(node, client, obs),
        };
        if let Obs::PartitionCommitted { state, .. } = obs {
            self.note_election(state);
        }
        self.checks.observe(at, (node, speaker), obs, self.auditor);
        if self.auditor.is_some_and(|last| node <= last) {
            self.calls.observe(node, obs);
        }
        self.rules.iter_mut().for_each(|rules| rules.observe(speaker, obs));
        self.beliefs.observe(obs);
        if let Some(external) = self.outside.external.as_ref().filter(|_| !self.checks.has_truth) {
            external.borrow_mut().see_observation(at, speaker, obs);
            external.borrow_mut().see_client(at, speaker, obs, &self.checks.transactions);
        }
        while !self.checks.found.violations.is_empty() {
            let first = self.checks.found.violations.remove(0);
            self.broken(first);
        }
        if let Obs::HighWatermark { partition, leader: true, .. }
        | Obs::LeaderStarted { partition, .. }
        | Obs::TransactionMarked { partition, .. } = obs
            && self.checks.transactions.knows(*partition)
        {
            self.unsettled.push(*partition);
        }
        if let Obs::LeaderStarted { partition, .. } = obs
            && self.checks.invariants.truth().names().of_topic(*partition).is_none()
        {
            self.unnamed.push(*partition);
        }
        if !self.watches.is_empty() {
            self.watch(at, node, obs);
        }
        self.tallies.observed += 1;
        if let Some(record) = &mut self.records.record {
            record.push((at, node, obs.clone()));
        }
        self.tallies.operations += u64::from(
            self.checks.has_history && matches!(obs, Obs::Client(ClientObs::Send { .. } | ClientObs::Polled { .. })),
        );
        let before = self.known.observe(node, obs);
        match obs {
            Obs::Client(ClientObs::Failed { error, .. }) if self.counts_errors(node) => {
                self.note_error(at, SeenError::of_send(*error))
            }
            Obs::PartitionCommitted { state, .. } if before.is_some() && state.leader >= 0 && !state.elr.is_empty() => {
                self.below_min_insync.push(state.partition)
            }
            Obs::DeletionAcknowledged { .. } => self.tallies.safer.last_deletion = Some(at),
            _ => {}
        }
        let is_again = self.known.repeats_generation(obs);
        if matches!(obs, Obs::Client(ClientObs::Acknowledged { .. })) && self.hears_real_brokers() {
            // The broker's report of it has counted.
        } else if self.open {
            if !is_again {
                self.count(at, obs);
            }
            self.note_shrink(at, obs, before.as_ref());
            if let Some(coverage) = &mut self.records.coverage {
                let known = Known {
                    before: before.as_ref(),
                    partitions: &self.known.partitions,
                    truth: self.checks.invariants.truth(),
                };
                coverage.observe(at, node, obs, &known);
            }
            let scene = Scene { partitions: &self.known.partitions, before: before.as_ref() };
            self.triggers.observe(node, obs, scene);
        } else {
            self.tallies.warm_up.note(obs);
        }
        if let Some(events) = self.records.events.as_mut().filter(|_| !is_again) {
            self.records.identities.observe(at, obs);
            events.observe(at, node, obs, before.as_ref());
        }
        if let Some(series) = &mut self.records.series {
            series.observe(at, node, obs, &self.known.partitions);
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

    fn after_event(&mut self, at: Time, node: NodeId, machines: Machines<'_, Node>) -> Result<(), Ended> {
        // Checks know the fuzzer's topics by name, from their first record on.
        while let Some(id) = self.unnamed.pop() {
            if let Some(Node::Broker(broker)) = machines.get(node)
                && let Some(replica) = broker.replicas().and_then(|all| all.get(id))
                && replica.topic.starts_with(tribunal_model::FUZZED)
            {
                self.checks.invariants.name_topic(id.topic, &replica.topic);
            }
        }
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

    #[inline]
    fn before_step(&mut self, step: Step<'_, Node>, event: &Event<Packet, NodeInput>) {
        self.note_produce_event(&step, event);
        if step.is_harmed {
            self.checks.invariants.note(step.at, RunEvent::HarmedDisk(step.node));
        }
        if let Some(rules) = &mut self.rules {
            crate::checks::feed::begin_step(rules, &step, event, self.checks.invariants.truth());
        } else if let Node::Broker(broker) = step.machine {
            let received = if let Event::Msg { conn, msg, .. } = event { Some((*conn, &*msg.0)) } else { None };
            self.beliefs.begin_step(broker, received);
        }
        if self.records.record.is_some() {
            crate::kernel::recorded::note_step(self, &step, event);
        }
        if self.counts_errors(step.node)
            && let Node::Consumer(_) | Node::Listener(_) | Node::Member(_) | Node::Producer(_) = step.machine
            && let Event::Msg { msg: Packet(message), .. } = event
            && let Message::Response { body, .. } = &**message
        {
            SeenError::of_response(body).for_each(|error| self.note_client_error(step.at, step.node, error));
        }
        if let (Node::App(_) | Node::Listener(_), Event::Msg { msg: Packet(message), .. }) = (step.machine, event)
            && let Message::Response { body, .. } = &**message
        {
            let event = self.commit_waits.response(step.node, body);
            self.note_application(step.at, step.node, event.as_slice());
        }
        if let (Node::Listener(_) | Node::Member(_), Event::Msg { conn, msg: Packet(response), .. }) =
            (step.machine, event)
        {
            // The responses of real brokers are not sent through the kernel.
            if self.checks.oracles.is_none() && !self.checks.has_truth {
                self.checks.excuses.sent_with_polls(step.at, *conn, response);
            }
            return self.calls.message(step.at, step.node, response, self.checks.invariants.truth().names());
        }
        if self.outside.processes.is_some() && matches!(step.machine, Node::Broker(_)) {
            self.note_caller(event);
        }
        let (Node::Broker(_), Some(oracles)) = (step.machine, &mut self.checks.oracles) else { return };
        match event {
            Event::Msg { conn, msg: Packet(message), .. } => {
                if let Message::Request { version, body } = &**message {
                    self.checks.excuses.arrived(step.at, *conn, message);
                    crate::checks::expiry::note_request(&mut self.checks.invariants, &step, body);
                    self.consult(step, |oracles, view| oracles.request(view, *conn, *version, body));
                }
            }
            Event::Up { conn, inbound: true, .. } => oracles.connected(*conn),
            Event::Down { conn, .. } if conn.acceptor == step.node => oracles.closed(*conn),
            Event::Timer(_) => oracles.timer(step.node),
            _ => {}
        }
    }

    #[inline]
    fn sent(&mut self, at: Time, conn: ConnId, packet: Option<&Packet>) {
        packet.into_iter().for_each(|Packet(message)| self.note_produce_sent(at, conn, message));
        match (packet.map(|packet| &*packet.0), &mut self.records.coverage) {
            (Some(request @ Message::Request { body, .. }), _) if body.api_key() == ApiKey::OffsetCommit => {
                self.calls.message(at, conn.initiator, request, self.checks.invariants.truth().names());
            }
            (Some(Message::Request { body, .. }), _) => {
                self.commit_waits.request(conn.initiator, body);
                self.elections.see_request(body);
            }
            (Some(Message::Response { body, .. }), Some(coverage)) if let Some(code) = error_of(body) => {
                coverage.activities.note(at, conn.acceptor, Activity::Error(body.api_key(), code));
            }
            _ => {}
        }
        if let Some(processes) = &self.outside.processes
            && let Some(Message::Response { body, .. }) = packet.map(|packet| &*packet.0)
        {
            processes.responded(conn, body);
        }
        let Some(oracles) = &mut self.checks.oracles else {
            if let Some(Packet(message)) = packet.filter(|_| !self.checks.has_truth) {
                self.checks.excuses.sent_with_polls(at, conn, message);
            }
            return;
        };
        let Some(Packet(message)) = packet else { return oracles.closed(conn) };
        oracles.sent(conn, message);
        self.rules.iter_mut().for_each(|rules| rules.sent(conn, message));
        self.checks.excuses.sent(at, conn, message);
    }

    #[inline]
    fn after_step(&mut self, step: Step<'_, Node>) -> bool {
        if let Some(rules) = &mut self.rules
            && let Some(broken) = crate::checks::feed::end_step(
                rules,
                &step,
                self.checks.oracles.as_ref(),
                self.checks.invariants.truth(),
            )
        {
            self.found(broken);
        }
        self.note_produce_step(&step);
        if self.beliefs.end_step() {
            crate::checks::feed::with_view(&step, self.checks.invariants.truth(), |view| self.beliefs.compare(view));
        }
        if let Node::App(_) | Node::Listener(_) = step.machine {
            let event = self.commit_waits.after_step(step.node);
            self.note_application(step.at, step.node, event.as_slice());
        }
        let mut check =
            |calls: &[_]| self.calls.step(step.at, step.node, calls, self.checks.invariants.truth().names());
        match (step.machine, &self.outside.attachment) {
            (Node::Consumer(app), _) => check(&app.calls),
            (Node::Member(app), _) => {
                check(&app.calls);
                if let Some(auto) = &app.auto_commits {
                    let interval = self.rules.is_some().then_some(auto.interval);
                    self.calls.auto_commits(
                        (step.at, step.node),
                        &auto.calls,
                        interval,
                        self.checks.invariants.truth().names(),
                    );
                }
                self.note_application(step.at, step.node, &app.waiting.events);
            }
            (Node::Producer(app), _) => {
                check(&app.calls);
                self.note_application(step.at, step.node, &app.waiting.events);
            }
            (Node::App(_) | Node::StandIn(..), Some(attached)) => {
                check(&std::mem::take(&mut attached.facts().borrow_mut().calls));
                let errors = std::mem::take(&mut attached.facts().borrow_mut().errors);
                let events = std::mem::take(&mut attached.facts().borrow_mut().events);
                for incident in
                    attached.facts().borrow_mut().incidents.iter_mut().rev().take_while(|one| one.at.is_none())
                {
                    incident.at = Some(step.at);
                }
                errors.into_iter().for_each(|error| self.note_client_error(step.at, step.node, error));
                self.note_application(step.at, step.node, &events);
            }
            _ => self.consult(step, Oracles::stepped),
        }
        self.failures.ended || self.is_awaited()
    }

    fn lifecycle(&mut self, at: Time, node: NodeId, change: Lifecycle) {
        self.records.events.iter_mut().for_each(|events| events.lifecycle(at, node, change));
        let is_replica = || self.known.partitions.values().any(|state| state.replicas.contains(&(node.0 as i32)));
        if !matches!(change, Lifecycle::Started(_)) && is_replica() {
            self.tallies.safer.stopped(at, self.outside.real.as_ref().and_then(|real| real.last_deletion()));
        }
        if self.hears_real_brokers()
            && self.outside.reported.as_ref().is_some_and(|reported| reported.brokers.contains(&node.0))
        {
            // The broker says itself when it starts and ends, in order with its observations.
            return;
        }
        match (change, &mut self.checks.service) {
            (Lifecycle::Started(_), _) => return self.checks.on_start(at, node),
            // An application halts when its function returns.
            (Lifecycle::Halted(_), Some(_)) if self.auditor.is_some_and(|auditor| node > auditor) => {
                _ = self.returned.insert(node)
            }
            (Lifecycle::Halted(reason), Some(service)) => service.on_halt(at, node, reason),
            _ => {}
        }
        self.calls.on_stop(node);
        self.records.series.iter_mut().for_each(|series| series.observe_stop(node));
        self.outside.external.iter().for_each(|external| external.borrow_mut().see_stop(node));
        self.rules.iter_mut().for_each(|rules| rules.on_stop(node));
        self.beliefs.on_stop(node);
        self.known.eligible.stopped(node, &self.known.partitions);
        self.checks.on_stop(at, node, self.clients.ended(at, node), change == Lifecycle::PowerLost);
    }
}

impl Observer {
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
