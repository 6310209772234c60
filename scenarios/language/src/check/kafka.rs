//! Checks the keys and actions that only Apache Kafka has.

use super::faults::{check_registered, check_target};
use super::{Checked, Setup, bounds, known_partition};
use crate::keys::Context;
use crate::settings::{MAX_LENGTH, Scope};
use crate::target::rack_name;
use crate::{Action, AlterBroker, DiskLoss, FailLogDir, Features, KafkaAction, Quota, Target, VoterChange};

const MAX_LOG_DIRS: u32 = 32;
const FIXED_VOTERS: &str = "the voters of this quorum are fixed";
const MAKE_DYNAMIC: &str = "add `dynamic_quorum = true` to [cluster]";

pub(super) fn check(cx: &mut Context, setup: &Setup<'_>) {
    bounds(cx, "cluster.log_dirs", setup.cluster.log_dirs.unwrap_or(1), 1..=MAX_LOG_DIRS);
    let cluster = setup.cluster;
    for (key, count, range) in [
        ("cluster.bootstrap_controllers", cluster.bootstrap_controllers, 1..=cluster.voters().max(1)),
        ("cluster.spare_controllers", cluster.spare_controllers, 0..=cluster.voters().saturating_sub(1)),
    ] {
        match count {
            Some(_) if !cluster.has_dynamic_quorum() => cx.error_at(key, FIXED_VOTERS, MAKE_DYNAMIC),
            Some(count) => _ = bounds(cx, key, count, range),
            None => {}
        }
    }
    for (name, level) in cluster.features.iter().flat_map(|features| &features.0) {
        let advice = match (name.as_str(), level) {
            (Features::KRAFT, _) => "use `dynamic_quorum`",
            ("transaction.version", _) => "use `transaction_version`",
            (_, None) => "give its level, or leave it out for the release's default",
            _ => continue,
        };
        cx.error_at(&format!("cluster.features.{name}"), format!("`{name}` cannot be set so at the start"), advice);
    }
    for (index, workload) in setup.workloads.iter().enumerate() {
        if workload.rack().is_some_and(|rack| !rack_name(rack) || rack.len() > MAX_LENGTH) {
            cx.error_at(
                &format!("workload[{index}].rack"),
                "this cannot be the name of a rack",
                "use letters, digits, `-`, `_` and `.`",
            );
        }
    }
}

pub(super) fn check_action(cx: &mut Context, setup: &Setup<'_>, path: &str, action: &KafkaAction) {
    match action {
        KafkaAction::AlterBroker(alter) => check_settings(cx, setup, path, alter),
        KafkaAction::FailLogDir(fail) => check_log_dir(cx, setup, path, fail),
        KafkaAction::Quota(quota) => check_quota(cx, setup, path, quota),
        KafkaAction::UpgradeFeatures(_) => {}
        KafkaAction::Voters(change, of) => check_voter(cx, setup, path, *change, &of.controller),
    }
}

fn check_voter(cx: &mut Context, setup: &Setup<'_>, path: &str, change: VoterChange, target: &Target) {
    let upgrades_quorum = |fault: &Checked<'_>| matches!(fault, Checked::Once(fault) if matches!(&fault.action, Action::Kafka { what: KafkaAction::UpgradeFeatures(all), .. } if all.0.contains_key(Features::KRAFT)));
    // A new disk is formatted by the settings of the start.
    if !(setup.cluster.has_dynamic_quorum()
        || change != VoterChange::Replace && setup.faults.iter().any(upgrades_quorum))
    {
        cx.error_at(path, FIXED_VOTERS, MAKE_DYNAMIC);
    }
    let at = format!("{path}.controller");
    match target {
        Target::Broker(id) if setup.cluster.voter_number(*id).is_some() => {}
        Target::Voters if change == VoterChange::Add => {}
        Target::Controller | Target::Standby | Target::Voter(_) => check_target(cx, setup, &at, target),
        _ => cx.error_at(
            &at,
            format!("`{target}` is not one controller"),
            "write \"controller 2\", or \"controller\" for the active one",
        ),
    }
}

fn check_settings(cx: &mut Context, setup: &Setup<'_>, path: &str, alter: &AlterBroker) {
    alter.broker.iter().for_each(|broker| check_registered(cx, setup, &format!("{path}.broker"), broker));
    if alter.settings.0.is_empty() {
        cx.error_at(&format!("{path}.settings"), "an `alter_broker` that changes no setting", "name one");
    }
    for (name, value) in &alter.settings.0 {
        let why = match Scope::Broker.check_altered(name, value) {
            Ok(known) if known.is_dynamic || alter.at_restart => continue,
            Ok(_) => "Kafka reads it only at its start: add `at_restart = true`, and restart the broker".to_owned(),
            Err(why) => why,
        };
        cx.error_at(&format!("{path}.settings.{name}"), format!("cannot alter `{name}`"), why);
        if cx.is_full() {
            return;
        }
    }
}

fn check_log_dir(cx: &mut Context, setup: &Setup<'_>, path: &str, fail: &FailLogDir) {
    let at = |key: &str| format!("{path}.{key}");
    check_registered(cx, setup, &at("broker"), &fail.broker);
    match (setup.cluster.log_dirs, fail.dir, &fail.partition) {
        (None, ..) => {
            cx.error_at(path, "the brokers have no separate log directories", "add `log_dirs = 2` to [cluster]")
        }
        (_, Some(_), Some(_)) => cx.error_at(&at("dir"), "`dir` does not go with `partition`", "leave one out"),
        (_, None, Some(partition)) => known_partition(cx, setup, &at("partition"), partition),
        (Some(dirs), dir, None) => _ = bounds(cx, &at("dir"), dir.unwrap_or(1), 1..=dirs.max(1)),
    }
    if fail.disk == DiskLoss::Old {
        cx.error_at(&at("disk"), "a log directory cannot return in an old state", "use \"kept\" or \"wiped\"");
    }
}

fn check_quota(cx: &mut Context, setup: &Setup<'_>, path: &str, quota: &Quota) {
    let at = |key: &str| format!("{path}.{key}");
    match (&quota.of, &quota.client_id) {
        (Some(of), None) if of.is_client() => check_target(cx, setup, &at("of"), of),
        (Some(of), None) => {
            cx.error_at(&at("of"), format!("`{of}` is no client of a workload"), "for a program, use `client_id`")
        }
        (None, Some(id)) if (1..=MAX_LENGTH).contains(&id.len()) => {}
        (None, Some(_)) => {
            cx.error_at(&at("client_id"), "this cannot be a client id", format!("it has 1 to {MAX_LENGTH} bytes"))
        }
        _ => cx.error_at(path, "a quota has either `of` or `client_id`", "such as of = \"producers\""),
    }
    if quota.limits().next().is_none() {
        cx.error_at(
            path,
            "a quota without a limit",
            "needs producer_byte_rate, consumer_byte_rate or request_percentage",
        );
    }
    for (name, _) in quota.limits().filter(|(_, limit)| *limit == 0) {
        cx.error_at(&at(name), "a quota of zero", "Kafka needs at least 1");
    }
}
