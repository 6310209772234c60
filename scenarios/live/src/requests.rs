//! Arms request faults.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::unbounded_channel;
use tribunal_language::RequestFault;
use tribunal_language::live::RequestOptions;
use tribunal_server::faults::{self, Effect, Hold};

use crate::dock::{Dock, real};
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
        let mut unarmed = self.live.requests.iter().enumerate().filter(|(index, _)| !self.armed.contains_key(index));
        let (index, (.., options)) = unarmed
            .find(|(_, (at, other, _))| *at == line && other == request)
            .map_or((usize::MAX, Default::default()), |(index, found)| (index, found.clone()));
        let (fault, what) = self.arm(request, &options);
        self.armed.insert(index, fault);
        what
    }

    /// Returns the fault, and a description.
    pub(crate) fn arm(
        &mut self,
        request: &RequestFault,
        options: &RequestOptions,
    ) -> (Arc<faults::RequestFault>, String) {
        let applied = request.applied;
        let (name, effect, hold) = if let Some(kind) = options.event {
            let (hold, held) = unbounded_channel();
            tokio::spawn(Event { kind, applied, down: options.down }.serve(self.handle.clone(), held));
            (kind.name(), Effect::Delay(Duration::ZERO), Hold::Until(hold))
        } else if let Some(late) = options.late {
            ("late".into(), Effect::Delay(real(late)), Hold::Disconnected)
        } else if let Some(delay) = request.delay {
            ("delay".into(), Effect::Delay(real(delay)), if applied { Hold::Response } else { Hold::Request })
        } else if let Some(error) = request.error {
            (error.name().into(), Effect::Error { error, applied }, Hold::Request)
        } else if let Some(throttle) = request.throttle {
            ("throttle".into(), Effect::Throttle(real(throttle)), Hold::Request)
        } else {
            ("close".into(), Effect::Close { applied }, Hold::Request)
        };
        if needs_log(request, options) {
            self.cluster.network().log();
        }
        let fault = Arc::new(faults::RequestFault {
            // The script has checked that brokers serve this version.
            version: request.version.map(|version| version as i16),
            topic: request.topic.clone(),
            partition: request.partition.map(|index| index as i32),
            group: request.group.clone(),
            client_id: request.client_id.clone(),
            nth: u64::from(request.nth),
            times: if request.times == 0 { u64::MAX } else { u64::from(request.times) },
            hold,
            partial: options.partial == Some(true),
            percent: options.percent.map_or(100, u64::from),
            ..faults::RequestFault::new(request.api, effect)
        });
        self.cluster.network().refuse(fault.clone());
        self.ledger.awaits_request(fault.clone());
        let what = format!("request {} ({name})", request.api.name());
        self.begin(what.clone(), vec![Undo::Accept(fault.clone())], None);
        let (news, line, waiting) = (self.news.0.clone(), format!("{what} strikes"), fault.clone());
        tokio::spawn(async move {
            waiting.begun.notified().await;
            // The cluster may have stopped meanwhile.
            let _ = news.send(line);
        });
        (fault, format!("{what}{ARMED}"))
    }
}

/// Whether a fault depends on earlier requests: for group members, or for names by their order.
pub(crate) fn needs_log(request: &RequestFault, options: &RequestOptions) -> bool {
    let mut names = [&request.client_id, &request.topic, &request.group].into_iter().flatten();
    options.event.is_some() || names.any(|name| name.starts_with('#'))
}
