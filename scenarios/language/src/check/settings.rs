//! Checks the optional settings of the cluster, of clients and of `alter_topic`.

use tribunal_contract::Span;

use super::{Checked, Setup};
use crate::syntax::keys::Context;
use crate::syntax::limits::{bounds, milliseconds, positive};
use crate::{Action, Commit, Fault, Workload};

pub(super) fn check(cx: &mut Context, setup: &Setup<'_>) {
    cluster(cx, setup);
    for (index, workload) in setup.workloads.iter().enumerate() {
        if matches!(workload, Workload::Group(group) if group.compression.is_some() && group.to.is_none()) {
            cx.error_at(
                &format!("workload[{index}].compression"),
                "`compression` goes with `to`",
                "consumers read every codec",
            );
        }
        let (key, span) = match workload {
            Workload::Consumer(consumer) => ("metadata_max_age", consumer.metadata_max_age),
            Workload::Group(group) => ("transaction_timeout", group.transaction_timeout),
            Workload::Producer(producer) => ("metadata_max_age", producer.metadata_max_age),
            Workload::Registry(_) => continue,
        };
        let (Some(span), at) = (span, format!("workload[{index}].{key}")) else { continue };
        milliseconds(cx, &at, span);
        let longest = setup.cluster.settings.span("transaction.max.timeout.ms").unwrap_or(Span::from_secs(900));
        match workload {
            Workload::Group(group) if group.commit != Commit::Transaction => {
                cx.error_at(&at, "this group has no transactions", "needs commit = \"transaction\"")
            }
            Workload::Group(_) if span > longest => {
                cx.error_at(&at, "brokers would refuse this timeout", "it is above transaction.max.timeout.ms");
            }
            _ => {}
        }
    }
    for (index, fault) in setup.faults.iter().enumerate() {
        if let Checked::Once(Fault { action: Action::AlterTopic(alter), .. }) = fault
            && let Some(least) = alter.min_insync
            && let Some(topic) = setup.topic(&alter.topic)
        {
            bounds(cx, &format!("fault[{index}].alter_topic.min_insync"), least, 1..=topic.replication);
        }
    }
}

fn cluster(cx: &mut Context, setup: &Setup<'_>) {
    let (racks, brokers) = (setup.cluster.rack_names(), setup.cluster.first_brokers().max(1));
    bounds(cx, "cluster.fuzz_clients", setup.cluster.fuzz_clients.unwrap_or(0), 0..=64);
    if setup.cluster.machine_bandwidth == Some(0) {
        cx.error_at("cluster.machine_bandwidth", "a bandwidth of zero", "leave it out for no limit");
    }
    if setup.cluster.rack_latency.is_some() && racks.len() < 2 {
        cx.error_at(
            "cluster.rack_latency",
            "no two brokers are on different racks",
            "add racks = [\"a\", \"b\", \"c\"]",
        );
    }
    setup.cluster.calibration.iter().for_each(|times| positive(cx, "cluster.calibration.link", times.link.max));
    let [offsets, _] = ["offsets.topic.replication.factor", "transaction.state.log.replication.factor"].map(|name| {
        let replicas = setup.cluster.broker_settings().get(name).unwrap_or(brokers.min(3));
        if !(1..=brokers).contains(&replicas) {
            let path = if cx.has("cluster.internal_replication") {
                "cluster.internal_replication".to_owned()
            } else {
                format!("cluster.settings.{name}")
            };
            cx.error_at(
                &path,
                format!("{name} cannot be {replicas}"),
                format!("there {}", super::brokers_text(brokers)),
            );
        }
        replicas.max(1)
    });
    bounds(cx, "cluster.offsets_min_insync", setup.cluster.offsets_min_insync, 1..=offsets);
}
