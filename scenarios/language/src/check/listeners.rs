//! Listeners: the topics that their records may go to.

use super::Setup;
use crate::syntax::keys::Context;
use crate::syntax::limits::{bounds, positive};
use crate::workload::group::{Assignor, Group, Protocol};
use crate::workload::listener::Listener;
use crate::workload::recovery::Recovery;
use crate::workload::retries::Retries;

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
    if listener.error_handler.is_some() && listener.retry_topics.is_some() {
        let label = "records are tried again in their partition or in retry topics; leave one table out";
        return cx.error_at(&at("retry_topics"), "`retry_topics` does not go with `error_handler`", label);
    }
    let recovery = listener.recovery();
    let (table, suffixes) = match &recovery {
        Recovery::ErrorHandler(handler) => ("error_handler", vec![("dlt_suffix", &handler.dlt_suffix)]),
        Recovery::RetryTopics(topics) => {
            ("retry_topics", vec![("suffix", &topics.suffix), ("dlt_suffix", &topics.dlt_suffix)])
        }
    };
    let known = cx.diagnostics.0.len();
    check_retries(cx, &at(table), recovery.retries());
    for (place, (key, suffix)) in suffixes.iter().enumerate() {
        if suffix.is_empty() || suffixes[..place].iter().any(|(_, other)| other == suffix) {
            let label = "records that fail would come back to where they were";
            cx.error_at(&at(&format!("{table}.{key}")), format!("`{key}` names no other topic"), label);
        }
    }
    if listener.error_handler.as_ref().is_some_and(|handler| handler.replay && !handler.in_order) {
        cx.error_at(&at("error_handler.replay"), "`replay` goes with in_order = true", "or leave it out");
    }
    if recovery.is_in_order() && group.assignor != Assignor::Range {
        let label = "\"range\": a member needs a partition and its dead letters";
        cx.error_at(&at("assignor"), "dead letters in order have one assignor", label);
    }
    // The names of the next topics follow from the keys above.
    if cx.diagnostics.0.len() > known {
        return;
    }
    for topic in own_topics(group, &recovery) {
        let partitions = setup.topic(topic).map_or(0, |topic| topic.partitions);
        let next = recovery.next_topics(topic);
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
            if recovery.is_in_order() && found.partitions != partitions {
                let label = format!("`{topic}` has {partitions}");
                let message = format!("`{name}` needs as many partitions as `{topic}`");
                return cx.error_at(&at("topics"), message, label);
            }
        }
    }
}

/// The topics of a listener that are no retry topics of another one.
fn own_topics<'g>(group: &'g Group, recovery: &Recovery) -> Vec<&'g String> {
    let nexts: Vec<String> = group.topics.iter().flat_map(|topic| recovery.next_topics(topic)).collect();
    group.topics.iter().filter(|topic| !nexts.contains(topic)).collect()
}

/// Checks the attempts of the table at `path`.
pub(super) fn check_retries(cx: &mut Context, path: &str, retries: Retries) {
    let at = |key: &str| format!("{path}.{key}");
    bounds(cx, &at("retries"), retries.count, 0..=100);
    bounds(cx, &at("multiplier"), retries.multiplier, 1..=100);
    positive(cx, &at("backoff"), retries.backoff);
    if retries.backoff_max < retries.backoff {
        let label = format!("backoff_max is {:?}, and backoff {:?}", retries.backoff_max, retries.backoff);
        cx.error_at(&at("backoff_max"), "the longest wait is shorter than the first", label);
    }
}
