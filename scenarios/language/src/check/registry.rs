//! Checks of schema registries.

use super::{MAX_CLIENTS, Setup};
use crate::syntax::keys::Context;
use crate::syntax::limits::bounds;
use crate::workload::Workload;
use crate::workload::registry::{Registries, SCHEMAS};

/// The largest number of subjects of a workload.
const MAX_SUBJECTS: u32 = 1_000;

/// Checks a workload of registries.
pub(super) fn check(cx: &mut Context, setup: &Setup<'_>, index: usize, registry: &Registries) {
    let at = |key: &str| format!("workload[{index}].{key}");
    let is_registry = |workload: &Workload| matches!(workload, Workload::Registry(_));
    if setup.workloads[..index].iter().any(is_registry) {
        let label = "raise `registries` of the first: all registries of a cluster share a topic";
        cx.error_at(&at("kind"), "two workloads with kind = \"registry\"", label);
    }
    match setup.topic(SCHEMAS) {
        None => {
            let message = format!("registries keep their schemas in the topic `{SCHEMAS}`, and there is none");
            cx.error_at(
                &at("kind"),
                message,
                "add a [[topic]] with this name, one partition and cleanup = \"compact\"",
            );
        }
        Some(topic) if topic.partitions != 1 => {
            let message = format!("`{SCHEMAS}` has {} partitions", topic.partitions);
            cx.error_at(&at("kind"), message, "it needs 1, because the order of all changes counts");
        }
        Some(topic) if topic.cleanup.deletes() && (topic.retention_ms.is_some() || topic.retention_bytes.is_some()) => {
            let message = format!("retention would delete schemas from `{SCHEMAS}`");
            cx.error_at(&at("kind"), message, "use cleanup = \"compact\"");
        }
        Some(_) => {}
    }
    bounds(cx, &at("registries"), registry.registries, 1..=MAX_CLIENTS);
    bounds(cx, &at("subjects"), registry.subjects, 1..=MAX_SUBJECTS);
    if registry.start >= setup.duration {
        let label = format!("the run ends at {:?}", setup.duration);
        cx.error_at(&at("start"), "registries that start after the end", label);
    }
}
