//! Arms request faults, and schedules what follows when one affects a request.

use tribunal_contract::Span;
use tribunal_language::{Action, Api, Plan, RequestEvent, RequestFault, Stop, Target};
use tribunal_protocol::ApiKey;

use crate::cluster;
use crate::faults::actions::Injection;
use crate::faults::{Faults, Task};
use crate::kernel::{SimKernel, gate};
use crate::requests::{Affected, Fault, TAKES_EFFECT, leave_requests, rule_of};

const BETWEEN_BROKERS: [ApiKey; 9] = [
    ApiKey::AllocateProducerIds,
    ApiKey::AlterPartition,
    ApiKey::BeginQuorumEpoch,
    ApiKey::BrokerHeartbeat,
    ApiKey::BrokerRegistration,
    ApiKey::EndQuorumEpoch,
    ApiKey::FetchSnapshot,
    ApiKey::Vote,
    ApiKey::WriteTxnMarkers,
];

fn is_between_brokers(api: Api) -> bool {
    match api {
        Api::Ours(api) => BETWEEN_BROKERS.contains(&api),
        Api::OfKafka(api) => !api.is_of_clients(),
    }
}

impl Faults {
    /// Says which nodes are clients. The admin, the prober and the auditor are none.
    pub(crate) fn name_clients(&self, kernel: &SimKernel) {
        let mut clients = self.resolve(kernel, &Target::Clients, None, 0);
        clients.extend(self.apps.iter().map(|(_, node)| node).filter(|node| !self.servers.contains(node)));
        if self.program.as_ref().is_some_and(|program| program.serving().feeds) {
            clients.retain(|node| !self.producers.contains(node));
        }
        kernel
            .observer()
            .outside
            .attachment
            .iter()
            .for_each(|attached| attached.facts().borrow_mut().clients.extend(&clients));
        kernel.observer().requests.borrow_mut().add_clients(clients);
    }

    /// Arms a request fault, or performs its `release`.
    pub(crate) fn arm(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, request: &RequestFault) {
        let index = injection.index;
        if let Some(lasts) = injection.fault.lasts {
            self.schedule(kernel, kernel.now() + lasts, Task::Disarm(index));
        }
        let armed = &mut *kernel.observer().requests.borrow_mut();
        if request.release == Some(true) {
            armed.faults.retain(|fault| fault.request.api != request.api);
            armed.waiting.retain(|_, held| held.api != request.api);
            armed.begun.insert(index);
            return self.log.begin(kernel.now(), index, Vec::new());
        }
        let senders = match &request.from {
            Some(from) => Some(self.resolve(kernel, from, injection.subject, injection.chance)),
            None => is_between_brokers(request.api).then(|| self.brokers.clone()),
        };
        armed.triggered.push(index);
        armed.faults.push(Fault { index, rule: rule_of(request), request: request.clone(), senders, matched: 0 });
    }

    /// Lets one affected request go on. With `None`, ends every request fault.
    pub(crate) fn release(&self, kernel: &SimKernel, ticket: Option<u64>) {
        let armed = &mut *kernel.observer().requests.borrow_mut();
        match ticket {
            Some(ticket) => _ = armed.waiting.remove(&ticket),
            None => (armed.faults, armed.waiting, armed.fresh) = Default::default(),
        }
    }

    /// Takes up the newly affected requests, and moves those that may go on.
    pub(crate) fn serve_requests(&mut self, plan: &Plan, kernel: &mut SimKernel) {
        let armed = kernel.observer().requests.clone();
        let fresh = std::mem::take(&mut armed.borrow_mut().fresh);
        // Service bounds do not run for a node whose requests are affected.
        for affected in armed.borrow().waiting.values().chain(fresh.iter().map(|(_, affected)| affected)) {
            kernel.disturb(affected.sender);
            if self.brokers.contains(&affected.sender) {
                kernel.disturb(affected.broker);
            }
        }
        for (ticket, affected) in fresh {
            if armed.borrow_mut().begun.insert(affected.fault) {
                self.count += 1;
                self.log.begin(kernel.now(), affected.fault, Vec::new());
            } else {
                self.log.reopen(affected.fault);
            }
            self.log.done_to(&[affected.sender, affected.broker]);
            if let Some(after) = self.follow(plan, kernel, ticket, &affected) {
                self.schedule(kernel, kernel.now() + after, Task::Release(ticket));
            }
            self.log.pause(kernel.now());
        }
        gate::pump(kernel);
    }

    /// Begins the event of a request's fault. Returns the time for which the request waits, if that is known.
    fn follow(&mut self, plan: &Plan, kernel: &mut SimKernel, ticket: u64, affected: &Affected) -> Option<Span> {
        let Action::Request(request) = &plan.faults[affected.fault].action else { return None };
        let node = affected.broker;
        match request.event {
            // With `applied` the broker serves the request, and dies before a follower has fetched from it.
            Some(RequestEvent::Failover) => {
                let links: Vec<_> =
                    self.brokers.iter().filter(|peer| **peer != node).map(|peer| (*peer, node)).collect();
                let links = [links.iter().map(|(peer, _)| (node, *peer)).collect(), links].concat();
                let at = kernel.now() + if request.applied { TAKES_EFFECT } else { Span::ZERO };
                let down = request.down.unwrap_or(plan.cluster.session_timeout + plan.cluster.fetch_timeout);
                self.cut(kernel, &links);
                self.schedule(kernel, at, Task::Stop { node, stop: Stop::Kill, down, truncation: None });
                self.schedule(kernel, at, Task::Disconnect(node));
                self.schedule(kernel, at + TAKES_EFFECT, Task::Uncut(links));
                Some(if request.applied { Span::ZERO } else { TAKES_EFFECT })
            }
            Some(_) if self.program.as_ref().is_some_and(|program| program.on_request(ticket, request)) => None,
            // A workload is no process that could be signalled.
            Some(_) => {
                expire_sessions(kernel, &affected.client_id);
                Some(TAKES_EFFECT)
            }
            None => request.delay.or(request.late).or(request.throttle),
        }
    }
}

/// Removes a client from its groups, as its session timeout would.
fn expire_sessions(kernel: &mut SimKernel, client_id: &str) {
    let members = kernel.observer().requests.borrow().members.clone();
    for ((_, group_id), (broker, member_id)) in members.into_iter().filter(|((id, _), _)| id == client_id) {
        for (version, body) in leave_requests(group_id, member_id) {
            cluster::send(kernel, broker, version, body);
        }
    }
}
