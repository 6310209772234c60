//! Describes the faults of a run to the check of libraries' replaced clients and blocked calls.

use tribunal_contract::Span;
use tribunal_language::{Action, KafkaAction, Power};
use tribunal_model::libraries::FaultImpact;
use tribunal_model::{Violation, holds_up_a_broker};

use super::Run;
use crate::faults::fault_log::Happened;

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
    fn impact(&self, fault: &Happened) -> Option<FaultImpact> {
        let (action, ended) = (&self.whole_plan().faults[fault.fault].action, fault.ended.unwrap_or(fault.began));
        let (for_ever, delay) = ((self.kernel.now().since(ended), true), |length: Span| (length, length >= SHORT));
        let (recovery, loses_requests) = match action {
            Action::Request(own) if own.event.is_none() && own.hold.is_none() && own.from.is_none() => {
                // A client is told of a throttle with its response, and waits only then.
                (own.throttle.unwrap_or_default(), own.error.is_none() && own.throttle.is_none())
            }
            Action::Crash { what, .. } if what.power == Power::Kept => (RESTART, true),
            Action::Shutdown { .. } => (RESTART, true),
            Action::AlterTopic(_) | Action::DeleteRecords(_) => return None,
            Action::Clock(clock) => delay(Span(clock.offset.0.unsigned_abs())),
            Action::Pause { lasts, .. } | Action::StallDisk { lasts, .. } if *lasts < SHORT => delay(*lasts),
            Action::SlowLink { what, lasts } if lasts.max(&what.latency.max) < &SHORT => {
                delay(*lasts + what.latency.max)
            }
            Action::Request(own) if own.hold.is_some() && fault.ended.is_none() => for_ever,
            Action::Kafka { what: KafkaAction::AlterBroker(alter), .. }
                if !alter.settings.0.iter().any(|(name, value)| {
                    holds_up_a_broker(name, value) || name.contains("num.network") || name.contains("throttled")
                }) =>
            {
                return None;
            }
            Action::Kafka { what: KafkaAction::UpgradeFeatures(_) | KafkaAction::Voters(..), .. } => (SILENCE, true),
            Action::Corrupt(_) | Action::Kafka { lasts: None, .. } | Action::Unregister(_) => for_ever,
            _ => (SILENCE, true),
        };
        // A driver sees the errors that its own client gets, except in the APIs that only Kafka has.
        let refuses = matches!(action, Action::Request(own)
 if own.api.ours().is_none() && own.error.is_some_and(|error| !error.is_retriable()));
        let stops_clients = match action {
            Action::Crash { .. } | Action::Shutdown { .. } => action.targets().iter().all(|target| target.is_client()),
            Action::RollingRestart(rolling) => rolling.of.as_ref().is_some_and(|target| target.is_client()),
            _ => false,
        };
        let (began, ended, moves_clock) = (fault.began, ended + recovery, matches!(action, Action::Clock(_)));
        Some(FaultImpact { began, ended, loses_requests, refuses, moves_clock, stops_clients })
    }
}
