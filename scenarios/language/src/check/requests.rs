//! Checks faults of single requests.

use tribunal_faults::{can_refuse, can_refuse_part, can_throttle, names_groups, names_partitions, names_whole_topics};
use tribunal_protocol::ApiKey;

use super::positive;
use crate::RequestEvent;
use crate::api::{Api, KafkaApi};
use crate::keys::Context;
use crate::request_action::RequestFault;

/// Checks the fault at this path. Its topic may be one that a client makes, so it need not be in the file.
pub(super) fn check(cx: &mut Context, path: &str, request: &RequestFault) {
    let (api, at) = (request.api, |key: &str| format!("{path}.{key}"));
    let has = |of_ours: fn(ApiKey) -> bool, of_kafka: fn(KafkaApi) -> bool| match api {
        Api::Ours(api) => of_ours(api),
        Api::OfKafka(api) => of_kafka(api),
    };
    let has_partitions = has(names_partitions, |api| api.is_decoded() && api != KafkaApi::ShareGroupHeartbeat);
    if let Some(range) = api.ours().map(ApiKey::versions)
        && request.version.is_some_and(|version| !i16::try_from(version).is_ok_and(|version| range.contains(version)))
    {
        let label = format!("brokers serve versions {} to {}", range.min, range.max);
        cx.error_at(&at("version"), format!("no client can send this {}", api.name()), label);
    }
    let unnamed = [
        ("group", request.group.is_some() && !has(names_groups, KafkaApi::is_decoded)),
        ("topic", request.topic.is_some() && !has_partitions && !has(names_whole_topics, |_| false)),
        ("partition", request.partition.is_some() && !has_partitions),
    ];
    if let Some((key, _)) = unnamed.into_iter().find(|(_, is_unnamed)| *is_unnamed) {
        let message = format!("{} cannot be chosen by `{key}`", api.name());
        cx.error_at(&at(key), message, "leave it out, or choose by `client_id`");
    }
    let impossible = [
        ("error", request.error.is_some() && !has(can_refuse, KafkaApi::is_decoded)),
        ("throttle", request.throttle.is_some() && !has(can_throttle, KafkaApi::is_of_clients)),
        ("event", request.event.is_some_and(|event| event != RequestEvent::Failover) && api.ours().is_none()),
        ("partial", cx.has(&at("partial")) && !has(can_refuse_part, |_| false)),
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
