//! Checks the tables of live clusters.

use super::{bounds, positive};
use crate::keys::{Clients, Context};
use crate::live_tables::{Identity, Live};

const MAX_INSTANCES: u32 = 32;

pub(crate) fn check(cx: &mut Context, live: &Live) {
    for table in ["serve", "app[0]", "delivery[0]", "registry_outage[0]"] {
        if cx.has(table) && cx.clients != Clients::Real {
            let label = "run the file with `tribunal serve --scenario` or `tribunal hunt --scenario`";
            cx.error_at(table, "this table needs a live cluster", label);
        }
    }
    live.serve.timeout.into_iter().for_each(|timeout| positive(cx, "serve.timeout", timeout));
    for (index, app) in live.apps.iter().enumerate() {
        let at = |key: &str| format!("app[{index}].{key}");
        if app.name.is_empty() || app.name.contains('/') {
            cx.error_at(&at("name"), "an app needs a name without a slash", "such as \"billing\"");
        }
        if live.apps[..index].iter().any(|other| other.name == app.name) {
            cx.error_at(&at("name"), format!("two apps are called `{}`", app.name), "rename one, or use `instances`");
        }
        if app.command.is_empty() {
            cx.error_at(&at("command"), "the command is empty", "such as [\"python3\", \"worker.py\"]");
        }
        bounds(cx, &at("instances"), app.instances, 1..=MAX_INSTANCES);
    }
    for (index, delivery) in live.deliveries.iter().enumerate() {
        let at = |key: &str| format!("delivery[{index}].{key}");
        if delivery.from == delivery.to {
            cx.error_at(&at("to"), "the output topic is the input topic", "name the topic that the service writes");
        }
        if delivery.dead_letters.as_ref().is_some_and(|topic| [&delivery.from, &delivery.to].contains(&topic)) {
            cx.error_at(&at("dead_letters"), "dead letters need a topic of their own", "name it, or leave this out");
        }
        if delivery.order_per_key && delivery.matched_by == Identity::Key {
            let label = "match by value, header or JSON field to check their order";
            cx.error_at(&at("match"), "records of one key cannot be told apart by their key", label);
        }
        positive(cx, &at("within"), delivery.within);
    }
    for (index, outage) in live.outages.iter().enumerate() {
        if outage.nth == 0 {
            cx.error_at(&format!("registry_outage[{index}].nth"), "`nth` is counted from 1", "");
        }
        positive(cx, &format!("registry_outage[{index}].for"), outage.lasts);
    }
}
