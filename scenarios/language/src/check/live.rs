//! Checks the tables of live clusters.

use crate::live::images::FILL_IN;
use crate::live::{Guarantee, Identity, Live, Server, variable_name};
use crate::syntax::keys::{Clients, Context};
use crate::syntax::limits::{bounds, positive};

const MAX_INSTANCES: u32 = 32;
const MAX_INPUTS: u32 = 100_000;

pub(crate) fn check(cx: &mut Context, live: &Live) {
    for table in ["serve", "app[0]", "delivery[0]", "image[0]", "registry_outage[0]", "schema[0]"] {
        if cx.has(table) && cx.clients != Clients::Real {
            let label = "give the file to `tribunal run`, `hunt` or `compare`; if it names no program, use `tribunal serve FILE -- COMMAND`";
            cx.error_at(table, "this table needs a run with programs", label);
        }
    }
    live.serve.timeout.into_iter().for_each(|timeout| positive(cx, "serve.timeout", timeout));
    for (path, _) in live.commands().into_iter().filter(|(_, words)| words.is_empty()) {
        let message = if cx.has(&path) { "the command is empty" } else { "an app needs a `command`, or a `server`" };
        cx.error_at(&path, message, "such as [\"python3\", \"worker.py\"]");
    }
    for (path, _) in
        live.commands().into_iter().filter(|(_, words)| words.first().is_some_and(|first| first == FILL_IN))
    {
        cx.error_at(&path, "this command is not filled in", "write a command that runs on this computer");
    }
    for (index, name) in live.serve.bootstrap_env.iter().flatten().enumerate() {
        if let Err(help) = variable_name(name) {
            cx.error_at(&format!("serve.bootstrap_env[{index}]"), "this is no environment variable", help.to_string());
        }
    }
    for (index, app) in live.apps.iter().enumerate() {
        let at = |key: &str| format!("app[{index}].{key}");
        if app.name.is_empty() || app.name.contains('/') {
            cx.error_at(&at("name"), "an app needs a name without a slash", "such as \"billing\"");
        }
        if live.apps[..index].iter().any(|other| other.name == app.name) {
            cx.error_at(&at("name"), format!("two apps are called `{}`", app.name), "rename one, or use `instances`");
        }
        app.within.into_iter().for_each(|within| positive(cx, &at("within"), within));
        app.starts_within.into_iter().for_each(|within| positive(cx, &at("starts_within"), within));
        if app.within.is_some() && app.verify.is_none() {
            cx.error_at(
                &at("within"),
                "an app's `within` is for its `verify`",
                "add that, or move this to a [[delivery]]",
            );
        }
        if app.server.is_some() && !app.command.is_empty() {
            cx.error_at(&at("command"), "a `server` has its own command", "leave one out; `config` has its settings");
        }
        if app.server.is_some() && app.instances > 1 {
            cx.error_at(&at("instances"), "a `server` has one instance", "add an [[app]] for each further one");
        }
        if app.server.is_some() && !app.name.chars().all(|one| one.is_ascii_alphanumeric() || "-_".contains(one)) {
            cx.error_at(&at("name"), "this is no host name", "use letters, digits and hyphens");
        }
        for (key, is_given) in [
            ("init_command", app.init_command.is_some()),
            ("published_port", app.published_port.is_some()),
            ("init", app.init.is_some()),
            ("config", app.config.is_some()),
            ("image", app.image.is_some()),
        ] {
            if is_given && matches!(app.server, None | Some(Server::Registry)) {
                cx.error_at(&at(key), format!("`{key}` is for a database"), "give one in `server`, or leave this out");
            }
        }
        for (place, _) in app.config.iter().flatten().enumerate().filter(|(_, one)| !one.contains('=')) {
            cx.error_at(&at(&format!("config[{place}]")), "this is no setting", "write NAME=VALUE");
        }
        if app.init_scripts.is_some() && (app.image.is_none() || app.server == Some(Server::Redis)) {
            cx.error_at(
                &at("init_scripts"),
                "`init_scripts` is for the `image` of PostgreSQL, MySQL or MariaDB",
                "add that, or use `init`",
            );
        }
        for (place, name) in app.starts_after.iter().flatten().enumerate() {
            if app.server.is_some() || live.apps[..index].iter().all(|other| other.name != *name) {
                cx.error_at(
                    &at(&format!("starts_after[{place}]")),
                    "this app cannot wait for that one",
                    "name an [[app]] above it; servers always start first",
                );
            }
        }
        for (name, _) in app.env.iter().filter(|(_, value)| value.starts_with(FILL_IN)) {
            cx.error_at(
                &at("env"),
                format!("the variable {name} is not filled in"),
                format!("replace {FILL_IN} by its value"),
            );
        }
        bounds(cx, &at("instances"), app.instances, 1..=MAX_INSTANCES);
    }
    live.serve.images.iter().enumerate().for_each(|(index, image)| image.check(cx, &format!("image[{index}]")));
    for (_, name, port) in live.serve.broker_addresses() {
        if port.is_none()
            || name.is_empty()
            || name.contains(['/', ' '])
            || live.apps.iter().any(|app| app.name == name)
        {
            cx.error_at(
                "serve.broker_names",
                format!("{name:?} cannot be the address of a broker"),
                "write NAME or NAME:PORT, with a name that no app has",
            );
        }
    }
    for (index, schema) in live.schemas.iter().enumerate() {
        if live.schemas[..index].iter().any(|other| other.topic == schema.topic) {
            cx.error_at(&format!("schema[{index}].topic"), "this topic has a schema already", "leave one out");
        }
        if schema.message.is_some() && !schema.file.ends_with(".proto") {
            cx.error_at(&format!("schema[{index}].message"), "`message` is for a .proto file", "leave it out");
        }
    }
    for (index, delivery) in live.deliveries.iter().enumerate() {
        let at = |key: &str| format!("delivery[{index}].{key}");
        if delivery.from.is_empty() == delivery.from_command.is_none() {
            cx.error_at(&at("from"), "a delivery needs one input", "give either a topic in `from`, or `from_command`");
        }
        if delivery.from_command.is_none() && delivery.inputs.is_some() {
            cx.error_at(&at("inputs"), "`inputs` is for `from_command`", "a producer [[workload]] feeds a topic");
        }
        if delivery.from_command.is_some() && delivery.filter != Default::default() {
            cx.error_at(&at("filter"), "a command's inputs have no parts to filter by", "leave it out");
        }
        delivery.inputs.into_iter().for_each(|inputs| _ = bounds(cx, &at("inputs"), inputs, 1..=MAX_INPUTS));
        if delivery.to.is_empty() == delivery.to_command.is_none() {
            cx.error_at(&at("to"), "a delivery needs one output", "give either a topic in `to`, or `to_command`");
        }
        if delivery.to_command.is_some()
            && matches!(delivery.output_matched_by, Some(Identity::Key | Identity::Header(_)))
        {
            cx.error_at(&at("match_output"), "a command's lines have no key and no headers", "leave it out");
        }
        if delivery.from == delivery.to && !delivery.to.is_empty() {
            cx.error_at(&at("to"), "the output topic is the input topic", "name the topic that the service writes");
        }
        if delivery.dead_letters.as_ref().is_some_and(|topic| [&delivery.from, &delivery.to].contains(&topic)) {
            cx.error_at(&at("dead_letters"), "dead letters need a topic of their own", "name it, or leave this out");
        }
        if delivery.order_per_key && delivery.matched_by == Identity::Key {
            let label = "match by value, header or JSON field to check their order";
            cx.error_at(&at("match"), "records of one key cannot be told apart by their key", label);
        }
        if let Some(name) = &delivery.name {
            if name.is_empty() || !name.chars().all(|one| one.is_alphanumeric() || "-_.".contains(one)) {
                cx.error_at(&at("name"), "this is no name of a delivery", "use letters, digits and hyphens");
            } else if name.parse::<u32>().is_ok() {
                cx.error_at(&at("name"), "a number stands for a delivery without a name", "use a word");
            } else if live.deliveries[..index].iter().any(|other| other.name == delivery.name) {
                cx.error_at(&at("name"), format!("two deliveries are called `{name}`"), "rename one");
            }
        }
        // A plan has every key, also `guarantee` with its default.
        let has_guarantee = delivery.guarantee != Guarantee::AtLeastOnce || cx.has(&at("guarantee")) && !cx.plan;
        let conflicts = [
            ("guarantee", has_guarantee, "a later record of its key may replace any record; leave `guarantee` out"),
            ("order_per_key", delivery.order_per_key, "only the last record of a key stays; leave `order_per_key` out"),
            (
                "from_command",
                delivery.from_command.is_some(),
                "a command's inputs have no keys; give a topic in `from`",
            ),
        ];
        for (key, _, label) in conflicts.into_iter().filter(|(_, is_given, _)| delivery.last_value && *is_given) {
            cx.error_at(&at(key), format!("`{key}` does not go with `last_value`"), label);
        }
        if delivery.last_value && delivery.matched_by == Identity::Key {
            let label = "match by value, header or JSON field to check which is the last";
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
