//! Checks the service objectives.

use super::{Setup, positive};
use crate::nearest::suggestion;
use crate::syntax::keys::{Clients, Context};
use crate::{Limits, PartLimits, Percentiles, Workload};

/// The clients that an objective measures.
#[derive(Clone, Copy)]
enum Needed {
    Writer,
    Reader,
    Group,
}

/// The key of each objective, with the clients that it measures.
const MEASURED_CLIENTS: [(&str, Needed); 7] = [
    ("latency", Needed::Writer),
    ("availability", Needed::Writer),
    ("longest_outage", Needed::Writer),
    ("delivery_latency", Needed::Reader),
    ("consumer_stall", Needed::Reader),
    ("consumer_lag", Needed::Reader),
    ("rebalance_time", Needed::Group),
];

/// Refuses an objective that nothing could miss.
pub(super) fn check(cx: &mut Context, setup: &Setup<'_>) {
    let objectives = &setup.expect.objectives;
    if let Some(within) = objectives.available_within {
        positive(cx, "expect.available_within", within);
    }
    check_limits(cx, setup, "expect", &PartLimits { limits: objectives.cluster.clone(), ..PartLimits::default() });
    for (index, part) in objectives.parts.iter().enumerate() {
        let path = format!("expect.objectives[{index}]");
        if part.topic.is_none() && part.group.is_none() {
            cx.error_at(
                &path,
                "an objective without `topic` or `group`",
                "those of the cluster stand in [expect] itself",
            );
        } else if part.limits == Limits::default() {
            cx.error_at(&path, "an objective without a limit", "add one, such as `availability` or `consumer_lag`");
        } else if are_known(cx, setup, &path, part.topic.as_deref(), part.group.as_deref()) {
            check_limits(cx, setup, &path, part);
        }
    }
}

/// Reports the keys `topic` and `group` of the table at `path`, if they name nothing. Returns whether both are right.
pub(super) fn are_known(
    cx: &mut Context,
    setup: &Setup<'_>,
    path: &str,
    topic: Option<&str>,
    group: Option<&str>,
) -> bool {
    // Programs and tests have topics and groups that the file does not know. A shrunk plan may have lost its group.
    if cx.plan || cx.clients != Clients::Workloads {
        return true;
    }
    if topic.is_some_and(|topic| !setup.declared().check_topic(cx, &format!("{path}.topic"), topic)) {
        return false;
    }
    let groups = Vec::from_iter(setup.workloads.iter().filter_map(group_of));
    let Some(unknown) = group.filter(|group| !groups.contains(group)) else { return true };
    cx.error_at(&format!("{path}.group"), format!("unknown group `{unknown}`"), suggestion(unknown, &groups));
    false
}

fn group_of(workload: &Workload) -> Option<&str> {
    match workload {
        Workload::Group(group) => Some(&group.group),
        _ => None,
    }
}

/// Reports the limits in the table at `path` that would measure nothing.
fn check_limits(cx: &mut Context, setup: &Setup<'_>, path: &str, part: &PartLimits) {
    let refuse = |cx: &mut Context, key: &str, reason: &str| {
        cx.error_at(&format!("{path}.{key}"), format!("`{key}` would measure nothing"), reason);
    };
    for (key, clients) in MEASURED_CLIENTS {
        let is_written = cx.has(&format!("{path}.{key}"));
        if is_written && let Some(reason) = why_without_clients(cx, setup, part, clients) {
            refuse(cx, key, &reason);
        }
    }
    for (key, percentiles) in [("latency", part.limits.latency), ("delivery_latency", part.limits.delivery_latency)] {
        let has_no_percentile = percentiles == Some(Percentiles::default());
        // A misspelt percentile also leaves the table without any, and has been reported as an unknown key.
        let may_be_misspelt = !cx.diagnostics.0.is_empty();
        if has_no_percentile && !may_be_misspelt {
            refuse(cx, key, "name a percentile, such as p99");
        }
    }
}

/// Why the topic or group of `part` has none of the `needed` clients. `None` if it has some, or may get them from elsewhere.
fn why_without_clients(cx: &Context, setup: &Setup<'_>, part: &PartLimits, needed: Needed) -> Option<String> {
    let has_client = setup.workloads.iter().any(|workload| is_measured(workload, part, needed));
    let has_unknown_clients = cx.plan || cx.clients != Clients::Workloads;
    let of_topic = part.topic.as_ref().map_or(String::new(), |topic| format!(" of topic {topic}"));
    match needed {
        Needed::Writer if part.group.is_some() => {
            Some("it measures sends, so give it a `topic` and no `group`".to_owned())
        }
        Needed::Group if part.topic.is_some() => Some("it measures a whole group, so leave out `topic`".to_owned()),
        _ if has_client => None,
        // The requests of a user's program do not show when its members own their partitions.
        Needed::Group if cx.clients == Clients::Real => Some("it needs a group workload".to_owned()),
        _ if has_unknown_clients => None,
        Needed::Writer => Some(format!("it needs a producer{of_topic}")),
        Needed::Reader if part.group.is_some() => Some("the group does not read that topic".to_owned()),
        Needed::Reader => Some(format!("it needs a consumer or a group{of_topic}")),
        Needed::Group => Some("it needs a group".to_owned()),
    }
}

/// Whether a workload is one of the `needed` clients of the topic or group of `part`.
fn is_measured(workload: &Workload, part: &PartLimits, needed: Needed) -> bool {
    let uses_topic = part.topic.as_ref().is_none_or(|topic| workload.topics().contains(topic));
    let is_of_group = part.group.is_none() || part.group.as_deref() == group_of(workload);
    match (needed, workload) {
        (Needed::Writer, Workload::Producer(_)) => uses_topic,
        (Needed::Writer, Workload::Group(group)) => group.to.is_some() && group.to == part.topic,
        (Needed::Reader, Workload::Consumer(_) | Workload::Group(_)) => uses_topic && is_of_group,
        (Needed::Group, Workload::Group(_)) => is_of_group,
        _ => false,
    }
}
