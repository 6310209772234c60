//! Producers with an outbox.

use super::Setup;
use super::listeners::check_retries;
use crate::syntax::keys::Context;
use crate::syntax::limits::{bounds, milliseconds};
use crate::target::rack_name;
use crate::workload::{Outbox, Producer, Workload};

/// Each poller has a producer, and an application has a limited number of clients.
const MAX_POLLERS: u32 = 32;

/// Checks what a producer with an outbox has beyond a producer.
pub(super) fn check(cx: &mut Context, setup: &Setup<'_>, index: usize, producer: &Producer, outbox: &Outbox) {
    let beside = |key: &str| format!("workload[{index}].{key}");
    let at = |key: &str| beside(&format!("outbox.{key}"));
    let told_apart = "messages are told apart by their generated values";
    let refused = [
        ("clients", producer.clients != 1, "an outbox is one process; it may have several `pollers`"),
        ("file", producer.file.is_some(), told_apart),
        ("null_every", producer.null_every > 0, told_apart),
        ("timestamp_lag", producer.timestamp_lag.is_some(), "a `clock` fault moves the timestamps of an application"),
        ("transactional_id", producer.transactional_id.is_some(), "the transaction is that of the database"),
    ];
    for (key, _, why) in refused.into_iter().filter(|(_, is_set, _)| *is_set) {
        cx.error_at(&beside(key), format!("`{key}` does not go with `outbox`"), why);
    }
    let name = &outbox.name;
    if !rack_name(name) {
        cx.error_at(&at("name"), format!("`{name}` is not a name"), "letters, digits, `.`, `_` and `-`");
    } else if setup.workloads[..index].iter().filter_map(Workload::outbox).any(|(_, other)| other.name == *name) {
        cx.error_at(&at("name"), format!("two outboxes are called `{name}`"), "give this one another `name`");
    }
    bounds(cx, &at("pollers"), outbox.pollers, 1..=MAX_POLLERS);
    bounds(cx, &at("batch"), outbox.batch, 1..=1_000_000);
    milliseconds(cx, &at("poll_every"), outbox.poll_every);
    if outbox.lease.is_some_and(|lease| lease <= producer.delivery_timeout) {
        let label = format!("not above delivery_timeout, {:?}", producer.delivery_timeout);
        cx.error_at(&at("lease"), "the lease could end before a message is delivered", label);
    }
    check_retries(cx, &beside("outbox"), outbox.retries);
}
