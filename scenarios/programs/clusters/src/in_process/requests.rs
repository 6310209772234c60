//! The run's request faults at the brokers' own connections. The brokers' threads match requests, and the run learns of each hit.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tribunal_contract::SortedMap;
use tribunal_faults::Rule;
use tribunal_server::faults::{Held, Hold, RequestFault};
use tribunal_world::external::FOREIGN;
use tribunal_world::requests::Wait;

use super::InProcess;

#[derive(Default)]
pub(super) struct Requests {
    /// By the fault's index in the plan.
    installed: SortedMap<usize, Installed>,
    /// The requests that wait for an event, by their tickets.
    pub(super) held: SortedMap<u64, Held>,
}

struct Installed {
    fault: Arc<RequestFault>,
    /// The number of its hits that the run knows of.
    told: u64,
    /// The requests that it holds, if it has an event.
    held: Option<UnboundedReceiver<Held>>,
}

impl InProcess {
    /// Makes the brokers' faults and held requests those of the run.
    pub(super) fn update_requests(&self) {
        let (Requests { installed, held }, armed) = (&mut *self.requests.borrow_mut(), self.armed.borrow());
        for (_, ended) in installed.extract_if(.., |index, _| armed.rules().all(|(other, ..)| other != *index)) {
            self.network.accept(&ended.fault);
        }
        for (index, rule, wait, has_event) in armed.rules() {
            installed.entry(index).or_insert_with(|| self.install(rule.clone(), wait, has_event));
        }
        for (ticket, request) in held.extract_if(.., |ticket, _| armed.is_released(*ticket)) {
            if !armed.is_discarded(ticket) {
                request.release();
            }
        }
    }

    fn install(&self, rule: Rule, wait: Wait, has_event: bool) -> Installed {
        let Rule { api, version, topic, partition, group, client_id, nth, times, effect, partial, percent } = rule;
        // Group members, and names by their order, are known from earlier requests.
        if has_event || [&client_id, &topic, &group].into_iter().flatten().any(|name| name.starts_with('#')) {
            self.network.log();
        }
        let (sender, held) = has_event.then(unbounded_channel).unzip();
        let hold = match (sender, wait) {
            (Some(sender), _) => Hold::Until(sender),
            (_, Wait::Late) => Hold::Disconnected,
            (_, Wait::Response) => Hold::Response,
            (_, Wait::No | Wait::Request) => Hold::Request,
        };
        let fault = Arc::new(RequestFault {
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
            ..RequestFault::new(api, effect)
        });
        self.network.refuse(fault.clone());
        Installed { fault, told: 0, held }
    }

    /// Tells the run of the requests that faults have met.
    pub(super) fn collect_requests(&self) {
        let (Requests { installed, held }, facts) = (&mut *self.requests.borrow_mut(), self.facts.borrow());
        for (&index, one) in installed {
            let (sender, hits) = (facts.guests[FOREIGN], one.fault.struck());
            let tell = |broker| {
                facts.wake();
                self.armed.borrow_mut().applied(index, one.fault.matched.load(Ordering::Relaxed), (sender, broker))
            };
            match &mut one.held {
                Some(requests) => {
                    while let Ok(request) = requests.try_recv() {
                        held.extend(self.node(request.broker).and_then(tell).zip(Some(request)));
                    }
                }
                None if std::mem::replace(&mut one.told, hits) < hits => _ = tell(sender),
                None => {}
            }
        }
    }
}
