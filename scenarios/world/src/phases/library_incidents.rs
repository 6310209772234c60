//! Describes the faults of a run to the check of libraries' replaced clients and blocked calls.

use tribunal_contract::Span;
use tribunal_explain::evidence::Happened;
use tribunal_language::{Action, AlterBroker, Crash, Family, Fault, Power, Shutdown, Symptom, Target};
use tribunal_model::libraries::FaultImpact;
use tribunal_model::{Violation, holds_up_a_broker};

use super::Run;

/// The time in which a restarted broker serves again, and in which a client gives up connections to a silent host.
const RESTART: Span = Span::from_secs(30);
const SILENCE: Span = Span::from_secs(90);
/// A shorter delay makes no request or session time out.
const SHORT: Span = Span::from_millis(500);

impl Run<'_> {
    /// Adds a violation for each incident that neither a broker nor a fault has forced.
    pub(super) fn check_library_incidents(&mut self) {
        let Some(attached) = self.attachment() else { return };
        let happened = self.faults.finish(self.whole_plan(), &self.kernel);
        let struck = happened.iter().filter(|one| !one.is_left_out() && one.hit_nothing.is_none());
        let faults = Vec::from_iter(struck.filter_map(|one| self.impact(one)));
        let uses = self.kernel.observer().checks.invariants.truth().excused();
        for one in &attached.facts().borrow().incidents {
            let at = one.at.unwrap_or(self.kernel.now());
            let wrong = one.what.check(at, &self.names.of_node(one.node), one.request_timeout, &faults, uses);
            self.extra.extend(wrong.map(|(property, detail)| Violation {
                node: Some(one.node),
                ..Violation::new(property, None, at, detail)
            }));
        }
    }

    /// `None` for a fault that reaches a client only as the errors of responses, which its driver sees.
    fn impact(&self, happened: &Happened) -> Option<FaultImpact> {
        let fault = &self.whole_plan().faults[happened.fault];
        let ended = happened.ended.unwrap_or(happened.began);
        let (recovery, loses_requests) = match disturbance(fault, happened.ended.is_some())? {
            Disturbance::Passing { recovery, loses_requests } => (recovery, loses_requests),
            Disturbance::Permanent => (self.kernel.now().since(ended), true),
        };
        Some(FaultImpact {
            began: happened.began,
            ended: ended + recovery,
            loses_requests,
            refuses: refuses_unseen(&fault.action),
            moves_clock: matches!(fault.action, Action::Clock(_)),
            stops_clients: stops_only_clients(&fault.action),
        })
    }
}

/// How a fault disturbs clients after its end.
enum Disturbance {
    /// For the time `recovery`.
    Passing { recovery: Span, loses_requests: bool },
    /// For the rest of the run.
    Permanent,
}

/// How a fault disturbs clients, if it does. A type of fault that is not named here counts as a host that falls silent.
fn disturbance(fault: &Fault, has_ended: bool) -> Option<Disturbance> {
    let lasts = fault.lasts.unwrap_or_default();
    let outage = |recovery: Span| Disturbance::Passing { recovery, loses_requests: true };
    let delay = |length: Span| Disturbance::Passing { recovery: length, loses_requests: length >= SHORT };
    Some(match &fault.action {
        Action::AlterTopic(_) | Action::DeleteRecords(_) => return None,
        Action::AlterBroker(alter) if !disturbs_connections(alter) => return None,
        Action::AlterBroker(_) | Action::FailLogDir(_) | Action::Quota(_) if fault.lasts.is_none() => {
            Disturbance::Permanent
        }
        Action::Corrupt(_) | Action::Unregister(_) => Disturbance::Permanent,
        Action::Request(request) if request.event.is_none() && request.hold.is_none() && request.from.is_none() => {
            // A client is told of a throttle with its response, and waits only then.
            let is_answered = request.error.is_some() || request.throttle.is_some();
            Disturbance::Passing { recovery: request.throttle.unwrap_or_default(), loses_requests: !is_answered }
        }
        Action::Request(request) if request.hold.is_some() && !has_ended => Disturbance::Permanent,
        Action::Crash(crash) if crash.power == Power::Kept => outage(RESTART),
        Action::Shutdown(_) => outage(RESTART),
        Action::Clock(clock) => delay(Span(clock.offset.0.unsigned_abs())),
        Action::SlowLink(slow) if lasts.max(slow.latency.max) < SHORT => delay(lasts + slow.latency.max),
        action if action.symptom() == Symptom::Hang && action.family() != Family::Network && lasts < SHORT => {
            delay(lasts)
        }
        _ => outage(SILENCE),
    })
}

/// Whether a change of settings can delay requests or close connections.
fn disturbs_connections(alter: &AlterBroker) -> bool {
    let mut settings = alter.settings.0.iter();
    settings.any(|(name, value)| {
        holds_up_a_broker(name, value) || name.contains("num.network") || name.contains("throttled")
    })
}

/// Whether a fault refuses requests for good in an API that only Kafka has. A driver sees the errors of all other APIs.
fn refuses_unseen(action: &Action) -> bool {
    let Action::Request(request) = action else { return false };
    request.api.ours().is_none() && request.error.is_some_and(|error| !error.is_retriable())
}

fn stops_only_clients(action: &Action) -> bool {
    match action {
        Action::Crash(Crash { broker: target, .. }) | Action::Shutdown(Shutdown { broker: target }) => {
            target.is_client()
        }
        Action::RollingRestart(rolling) => rolling.of.as_ref().is_some_and(Target::is_client),
        _ => false,
    }
}
