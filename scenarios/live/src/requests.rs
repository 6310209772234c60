//! Arms request faults.

use std::sync::Arc;

use tokio::sync::mpsc::unbounded_channel;
use tribunal_faults::Rule;
use tribunal_host::{lock, wall_clock};
use tribunal_language::internal::RequestFault;
use tribunal_protocol::ApiKey;
use tribunal_server::faults::{self, Effect, Hold};
use tribunal_world::requests::rule_of;

use crate::dock::Dock;
use crate::ledger::ARMED;
use crate::request_events::Event;
use crate::undo::Undo;

impl Dock {
    /// Notes at the end of a run how many requests the schema registry has had, and so which outages happened.
    pub fn count_registry_requests(&mut self, requests: u32) {
        self.registry_requests = requests;
        for outage in self.live.outages.clone() {
            match outage.nth <= requests {
                true => self.strikes(&format!("registry_outage began at request {}", outage.nth), ""),
                false => {
                    self.missed.push(format!("no registry outage at request {}: there were {requests}", outage.nth))
                }
            }
        }
    }

    /// Arms the request fault at this line of the scenario.
    pub(crate) fn arm_planned(&mut self, line: u32, request: &RequestFault) -> String {
        let is_it = |(index, planned)| !self.armed.contains_key(&index) && planned == (line, request);
        let index = self.plan.request_faults().enumerate().position(is_it).unwrap_or(usize::MAX);
        let (fault, what) = self.arm(request);
        self.armed.extend(fault.map(|fault| (index, fault)));
        what
    }

    /// Ends the faults of an API, which delivers their held requests.
    fn release(&mut self, api: ApiKey) {
        for (id, active) in self.active.clone() {
            if let [Undo::Accept(fault)] = &active.undo[..]
                && fault.api == api
            {
                lock(&fault.period).iter_mut().for_each(|(_, end)| *end = wall_clock().min(*end));
                self.end(id);
            }
        }
    }

    /// Returns the fault, unless it is a release, and a description.
    pub(crate) fn arm(&mut self, request: &RequestFault) -> (Option<Arc<faults::RequestFault>>, String) {
        let applied = request.applied;
        let Rule { api, version, topic, partition, group, client_id, nth, times, effect, partial, percent } =
            rule_of(request);
        let (name, hold) = match effect {
            _ if request.release == Some(true) => {
                self.release(api);
                return (None, format!("request {} (release)", api.name()));
            }
            _ if let Some(kind) = request.event => {
                let (hold, held) = unbounded_channel();
                tokio::spawn(Event { kind, applied, down: request.down }.serve(self.handle.clone(), held));
                (kind.name(), Hold::Until(hold))
            }
            _ if request.late.is_some() => ("late".into(), Hold::Disconnected),
            _ if request.hold == Some(true) => ("hold".into(), Hold::Disconnected),
            Effect::Delay(_) => ("delay".into(), if applied { Hold::Response } else { Hold::Request }),
            Effect::Error { error, .. } => (error.name().into(), Hold::Request),
            Effect::Throttle(_) => ("throttle".into(), Hold::Request),
            Effect::Close { .. } => ("close".into(), Hold::Request),
        };
        if needs_log(request) {
            self.cluster.network().log();
        }
        let fault = Arc::new(faults::RequestFault {
            version,
            topic,
            partition,
            group,
            client_id,
            nth,
            times,
            hold,
            partial,
            percent,
            ..faults::RequestFault::new(request.api, effect)
        });
        self.cluster.network().refuse(fault.clone());
        self.ledger.awaits_request(fault.clone());
        let what = format!("request {} ({name})", request.api.name());
        self.begin(what.clone(), vec![Undo::Accept(fault.clone())], None);
        let (news, line, waiting) = (self.news.0.clone(), format!("{what} is injected"), fault.clone());
        tokio::spawn(async move {
            waiting.begun.notified().await;
            // The cluster may have stopped meanwhile.
            let _ = news.send(line);
        });
        (Some(fault), format!("{what}{ARMED}"))
    }
}

/// Whether a fault depends on earlier requests: for group members, or for names by their order.
pub(crate) fn needs_log(request: &RequestFault) -> bool {
    let mut names = [&request.client_id, &request.topic, &request.group].into_iter().flatten();
    request.event.is_some() || names.any(|name| name.starts_with('#'))
}
