//! Consumer groups: names that are used once, topics that exist, timeouts in the order that Kafka asks for.

use tribunal_contract::Span;

use super::{MAX_CLIENTS, Setup};
use crate::syntax::keys::Context;
use crate::syntax::limits::{bounds, positive};
use crate::workload::group::{Assignor, Commit, Group, Protocol};
use crate::workload::{From, Workload};

fn all<'s>(setup: &Setup<'s>) -> impl Iterator<Item = (usize, &'s Group)> + use<'s> {
    setup.workloads.iter().enumerate().filter_map(|(index, workload)| match workload {
        Workload::Group(group) => Some((index, group)),
        _ => None,
    })
}

/// Checks a workload of a group.
pub(super) fn check(cx: &mut Context, setup: &Setup<'_>, index: usize, group: &Group) {
    let at = |key: &str| format!("workload[{index}].{key}");
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_.:@+=".contains(c);
    if group.group.is_empty() || !group.group.chars().all(plain) {
        let label = "letters, digits and any of -_.:@+=, because faults name it";
        cx.error_at(&at("group"), format!("`{}` is not the name of a group", group.group), label);
    } else if all(setup).any(|(other, known)| other < index && known.group == group.group) {
        let label = "raise `members` of the first, or give this one another name";
        cx.error_at(&at("group"), format!("group `{}` twice", group.group), label);
    }
    if group.topics.is_empty() && cx.has(&at("topics")) {
        cx.error_at(&at("topics"), "a group without a topic", "name one");
    }
    for (position, topic) in group.topics.iter().enumerate() {
        let path = format!("{}[{position}]", at("topics"));
        setup.declared().check_topic(cx, &path, topic);
        if group.topics[..position].contains(topic) {
            cx.error_at(&path, format!("topic `{topic}` twice"), "");
        }
    }
    match (&group.to, group.commit) {
        (Some(to), Commit::Transaction) => {
            setup.declared().check_topic(cx, &at("to"), to);
            if group.topics.contains(to) {
                cx.error_at(
                    &at("to"),
                    format!("`{to}` is read by the group too"),
                    "each record would make another one",
                );
            }
        }
        (Some(_), _) => cx.error_at(&at("to"), "`to` goes with commit \"transaction\"", "or leave it out"),
        (None, Commit::Transaction) => {
            cx.error_at(&at("commit"), "a transaction without records", "needs `to`, the topic that the members write");
        }
        (None, _) => {}
    }
    if group.from == From::MaxTimestamp {
        let label = "members of groups begin at \"earliest\", \"latest\", or at an age such as \"5s\"";
        cx.error_at(&at("from"), "no group begins at the greatest timestamp", label);
    }
    bounds(cx, &at("members"), group.members, 1..=MAX_CLIENTS);
    if let Some(instances) = group.instances {
        bounds(cx, &at("instances"), instances, 1..=group.members.max(1));
        if !group.fixed {
            cx.error_at(&at("instances"), "only static members have a group.instance.id", "write `static = true`");
        }
    }
    if group.start.0.saturating_add(group.start_apart.times(u64::from(group.members.saturating_sub(1))).0)
        >= setup.duration.0
    {
        let key = if group.start >= setup.duration { "start" } else { "start_apart" };
        cx.error_at(&at(key), "a member that starts after the end", format!("the run ends at {:?}", setup.duration));
    }
    for (key, span) in [
        ("commit_interval", group.commit_interval),
        ("session_timeout", group.session_timeout),
        ("heartbeat_interval", group.heartbeat_interval),
        ("max_poll_interval", group.max_poll_interval),
        ("metadata_max_age", group.metadata_max_age),
        ("request_timeout", group.request_timeout),
    ] {
        positive(cx, &at(key), span);
    }
    if group.heartbeat_interval >= group.session_timeout && group.session_timeout > Span::ZERO {
        let label = format!("not below session_timeout, {:?}", group.session_timeout);
        cx.error_at(&at("heartbeat_interval"), "every session would end between two heartbeats", label);
    }
    if group.fetch_max_wait >= group.request_timeout && group.request_timeout > Span::ZERO {
        let label = format!("not below request_timeout, {:?}", group.request_timeout);
        cx.error_at(&at("fetch_max_wait"), "every idle fetch would time out", label);
    }
    let of_broker = group.protocol == Protocol::Consumer;
    let is_known = match group.assignor {
        Assignor::Range => true,
        Assignor::Uniform => of_broker,
        Assignor::RoundRobin | Assignor::Sticky | Assignor::CooperativeSticky => !of_broker,
    };
    if !is_known {
        let label = match of_broker {
            true => "brokers have \"range\" and \"uniform\"",
            false => "only brokers have it: add protocol = \"consumer\"",
        };
        cx.error_at(&at("assignor"), "an assignor of the other protocol", label);
    }
    if let Some(share) = group.share {
        bounds(cx, &at("release_percent"), share.release_percent, 0..=100);
        bounds(cx, &at("reject_percent"), share.reject_percent, 0..=100u32.saturating_sub(share.release_percent));
        if share.lock_duration.is_some_and(|lock| !(1_000..=60_000).contains(&lock.as_millis())) {
            cx.error_at(&at("lock_duration"), "Kafka has no such lock", "use 1s to 60s");
        }
        if (group.commit, group.protocol, group.assignor, group.fixed) != Default::default() {
            cx.error_at(
                &at("settings"),
                "a share group has no automatic commits, protocol, assignor or static members",
                "leave that setting out",
            );
        }
    }
    bounds(cx, &at("max_poll_records"), group.max_poll_records, 1..=1_000_000);
}
