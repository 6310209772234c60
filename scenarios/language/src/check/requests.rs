//! Checks faults of single requests.

use tribunal_faults::{can_refuse, can_refuse_part, can_throttle, names_groups, names_partitions, names_whole_topics};

use super::positive;
use crate::keys::Context;
use crate::request_action::RequestFault;

/// Checks the fault at this path. Its topic may be one that a client makes, so it need not be in the file.
pub(super) fn check(cx: &mut Context, path: &str, request: &RequestFault) {
    let (api, at) = (request.api, |key: &str| format!("{path}.{key}"));
    let range = api.versions();
    if request.version.is_some_and(|version| !i16::try_from(version).is_ok_and(|version| range.contains(version))) {
        let label = format!("brokers serve versions {} to {}", range.min, range.max);
        cx.error_at(&at("version"), format!("no client can send this {}", api.name()), label);
    }
    let unnamed = [
        ("group", request.group.is_some() && !names_groups(api)),
        ("topic", request.topic.is_some() && !names_partitions(api) && !names_whole_topics(api)),
        ("partition", request.partition.is_some() && !names_partitions(api)),
    ];
    if let Some((key, _)) = unnamed.into_iter().find(|(_, is_unnamed)| *is_unnamed) {
        let message = format!("{} cannot be chosen by `{key}`", api.name());
        cx.error_at(&at(key), message, "leave it out, or choose by `client_id`");
    }
    let impossible = [
        ("error", request.error.is_some() && !can_refuse(api)),
        ("throttle", request.throttle.is_some() && !can_throttle(api)),
        ("partial", cx.has(&at("partial")) && !can_refuse_part(api)),
    ];
    if let Some((key, _)) = impossible.into_iter().find(|(_, is_impossible)| *is_impossible) {
        let message = format!("`{key}` is not possible for {}", api.name());
        cx.error_at(&at(key), message, "`delay` and `close` are possible for every API");
    }
    if request.nth == 0 {
        cx.error_at(&format!("{path}.nth"), "`nth` is counted from 1", "");
    }
    for (key, span) in [("delay", request.delay), ("throttle", request.throttle)] {
        if let Some(span) = span {
            positive(cx, &format!("{path}.{key}"), span);
        }
    }
}
