//! Listeners: the topics that their records may go to.

use super::{Setup, bounds, positive};
use crate::group::{Assignor, Group, Protocol};
use crate::keys::Context;
use crate::listener::{Listener, Recovery};

/// Checks what a listener has beyond a group.
pub(super) fn check(cx: &mut Context, setup: &Setup<'_>, index: usize, group: &Group, listener: &Listener) {
    let at = |key: &str| format!("workload[{index}].{key}");
    let usual = Group::default();
    let set = [
        ("commit", group.commit != usual.commit),
        ("commit_interval", group.commit_interval != usual.commit_interval),
        ("to", group.to.is_some()),
    ];
    for (key, is_set) in set {
        if is_set {
            cx.error_at(&at(key), "a listener commits by itself, once a record is dealt with", "leave it out");
        }
    }
    if group.by_pattern {
        cx.error_at(&at("by_pattern"), "a listener subscribes to its retry topics by their names", "leave it out");
    }
    if matches!(group.protocol, Protocol::Upgrade | Protocol::Downgrade) {
        cx.error_at(&at("protocol"), "a listener does not change its protocol", "\"classic\" or \"consumer\"");
    }
    bounds(cx, &at("fail_percent"), listener.fail_percent, 0..=100);
    if let Some(every) = listener.fail_every {
        bounds(cx, &at("fail_every"), every, 1..=1_000_000);
    }
    bounds(cx, &at("fatal_percent"), listener.fatal_percent, 0..=100);
    bounds(cx, &at("retries"), listener.retries, 0..=100);
    positive(cx, &at("backoff"), listener.backoff);
    if listener.backoff_max < listener.backoff {
        let label = format!("below backoff, {:?}", listener.backoff);
        cx.error_at(&at("backoff_max"), "the longest wait is shorter than the first", label);
    }
    if listener.replay && listener.recovery != Recovery::InOrder {
        cx.error_at(&at("replay"), "only recovery \"in-order\" replays", "or leave it out");
    }
    if listener.recovery == Recovery::InOrder && group.assignor != Assignor::Range {
        let label = "\"range\": a member needs a partition and its dead letters";
        cx.error_at(&at("assignor"), "recovery \"in-order\" has one assignor", label);
    }
    for topic in own_topics(group, listener) {
        let partitions = setup.topic(topic).map_or(0, |topic| topic.partitions);
        let next = listener.next_topics(topic);
        let last = next.len() - 1;
        for (position, name) in next.iter().enumerate() {
            let Some(found) = setup.topic(name) else {
                let label = format!("add [[topic]] with name = \"{name}\"");
                return cx.error_at(&at("topics"), format!("records of `{topic}` that fail go to `{name}`"), label);
            };
            if position < last && !group.topics.contains(name) {
                let label = format!("add \"{name}\"");
                return cx.error_at(&at("topics"), format!("nobody reads the retry topic `{name}`"), label);
            }
            if listener.recovery == Recovery::InOrder && found.partitions != partitions {
                let label = format!("`{topic}` has {partitions}");
                let message = format!("`{name}` needs as many partitions as `{topic}`");
                return cx.error_at(&at("topics"), message, label);
            }
        }
    }
}

/// The topics of a listener that are no retry topics of another one.
fn own_topics<'g>(group: &'g Group, listener: &Listener) -> Vec<&'g String> {
    let nexts: Vec<String> = group.topics.iter().flat_map(|topic| listener.next_topics(topic)).collect();
    group.topics.iter().filter(|topic| !nexts.contains(topic)).collect()
}
