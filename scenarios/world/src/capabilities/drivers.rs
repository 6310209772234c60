//! What the drivers of client libraries cannot run.

use tribunal_language::{Action, From, Plan, Workload};

use crate::capabilities::{Capabilities, Feature};

/// Why no driver can run the plan, if it has one.
pub fn driver_refusal(plan: &Plan, can: Capabilities) -> Option<String> {
    if plan.workloads.iter().any(|workload| workload.share_group().is_some() && workload.driver().is_none()) {
        return Some("Tribunal's own client has no share consumer: use the client java".to_owned());
    }
    let client = plan.workloads.iter().find_map(Workload::driver)?;
    let is_lookup = |from: From| !matches!(from, From::Earliest | From::Latest);
    let mut driven = plan.workloads.iter().filter(|workload| workload.driver().is_some());
    let of_workloads = driven.find_map(|workload| match workload {
        Workload::Consumer(consumer) if is_lookup(consumer.from) => Some("`from` by time"),
        Workload::Group(group) if is_lookup(group.from) => Some("`from` by time"),
        Workload::Group(group) if group.listener.is_some() => Some("a listener"),
        Workload::Group(group) if group.by_pattern => Some("`by_pattern`"),
        Workload::Group(group) if group.instances.is_some_and(|ids| ids < group.members) => Some("`instances`"),
        _ => workload.outbox().map(|_| "`outbox`"),
    });
    let of_faults = plan.faults.iter().find_map(|fault| match &fault.action {
        // Libraries report no topic ids, and a real process has the clock and the speed of this machine.
        Action::RecreateTopic(_) => Some("`recreate_topic`"),
        Action::Clock(_) if !can.has(Feature::ProcessFaults) => Some("`clock`"),
        Action::SlowCpu(what) if !can.has(Feature::ProcessFaults) || what.broker.is_client() => Some("`slow_cpu`"),
        _ => None,
    });
    Some(format!("{} is not supported with {client}: remove it, or use --client tribunal", of_workloads.or(of_faults)?))
}
