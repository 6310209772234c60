//! The producers of a plan that have an outbox.

use tribunal_common::Bugs;
use tribunal_contract::Span;
use tribunal_language::plan::Plan;
use tribunal_language::{Action, Outbox, Producer, Store, Workload};
use tribunal_model::OutboxPromise;
use tribunal_outbox::{PollerConfig, Retries};

use super::broker_nodes;
use super::clients::producer_app;
use crate::apps::outbox::OutboxApp;

/// The applications, each with its promise, in the order of the workloads.
pub(crate) fn outboxes(plan: &Plan, bugs: Bugs) -> Vec<(OutboxApp, OutboxPromise)> {
    // Their values are numbered after those of all other producers.
    let first: u32 = plan.workloads.iter().map(Workload::clients).sum();
    let outboxes = (first..).zip(plan.workloads.iter().filter_map(Workload::outbox));
    let build = |(number, (producer, outbox)): (u32, (&Producer, &Outbox))| {
        let poller = PollerConfig {
            instance: outbox.name.clone(),
            batch: outbox.batch as usize,
            lease: outbox.lease_with(producer.delivery_timeout),
            delivery_timeout: producer.delivery_timeout,
            retries: Retries { back_off: outbox.retries.back_off(), stops_key: outbox.stop_key },
            bugs,
        };
        let config = producer_app(plan, producer, 0, number, &broker_nodes(&plan.cluster));
        (OutboxApp::new(outbox.clone(), config, poller), promise(plan, producer, outbox))
    };
    outboxes.map(build).collect()
}

fn promise(plan: &Plan, producer: &Producer, outbox: &Outbox) -> OutboxPromise {
    // Leases and back-offs are times of the application's clock.
    let sets_clock =
        |action: &Action| matches!(action, Action::Clock(clock) if clock.broker.app() == Some(&outbox.name));
    let is_timed = !plan.faults.iter().any(|fault| sets_clock(&fault.action));
    OutboxPromise {
        is_transactional: outbox.store == Store::All,
        waits: outbox.retries.waits(),
        counts_attempts: outbox.pollers == 1 && is_timed,
        stops_key: outbox.stop_key,
        exclusive: if is_timed { producer.delivery_timeout } else { Span::ZERO },
    }
}
