//! Checks the service objectives.

use super::Setup;
use crate::syntax::keys::{Clients, Context};
use crate::{Percentiles, Workload};

/// Refuses an objective that nothing could miss.
pub(super) fn check(cx: &mut Context, setup: &Setup<'_>) {
    let has = |wanted: fn(&Workload) -> bool| {
        cx.plan || cx.clients != Clients::Workloads || setup.workloads.iter().any(wanted)
    };
    let producer = (has(|one| matches!(one, Workload::Producer(_))), "a producer");
    let reader = (has(|one| matches!(one, Workload::Consumer(_) | Workload::Group(_))), "a consumer or a group");
    let group = (has(|one| matches!(one, Workload::Group(_))), "a group");
    let given = &setup.expect.objectives;
    let is_blank = |limits| limits == Some(Percentiles::default());
    let needs = [
        ("latency", producer, is_blank(given.latency)),
        ("availability", producer, false),
        ("longest_outage", producer, false),
        ("delivery_latency", reader, is_blank(given.delivery_latency)),
        ("consumer_lag", reader, false),
        ("rebalance_time", group, false),
    ];
    for (key, (is_there, what), is_blank) in needs {
        let path = format!("expect.{key}");
        let label = match () {
            () if !cx.has(&path) => continue,
            // The requests of a user's program do not show when its members own their partitions.
            () if cx.clients == Clients::Real
                && key == "rebalance_time"
                && !setup.workloads.iter().any(|one| matches!(one, Workload::Group(_))) =>
            {
                "it needs a group workload".to_owned()
            }
            () if !is_there => format!("it needs {what}"),
            () if is_blank && cx.diagnostics.0.is_empty() => "name a percentile, such as p99".to_owned(),
            () => continue,
        };
        cx.error_at(&path, format!("`{key}` would measure nothing"), label);
    }
}
