//! Checks faults: targets must exist, times must be within the run, and partitions must not overlap.

use tribunal_contract::Span;

use super::{
    Checked, MAX_PARTITIONS, Setup, bounds, known_partition, known_topic, largest_message, positive, positive_range,
};
use crate::action::Action;
use crate::disk_action::DiskLoss;
use crate::fault::Fault;
use crate::kafka_action::KafkaAction;
use crate::keys::{Clients, Context};
use crate::nearest::suggestion;
use crate::network_action::Cut;
use crate::random::{FaultKind, RandomFaults};
use crate::target::{ClientKind, Target};
use crate::topic_action::AlterTopic;
use crate::trigger::{Condition, Trigger};
use crate::units::After;
use crate::workload::Workload;

/// Checks every fault.
pub(super) fn check(cx: &mut Context, setup: &Setup<'_>) {
    for (index, fault) in setup.faults.iter().enumerate() {
        let path = format!("fault[{index}]");
        match fault {
            Checked::Once(fault) => once(cx, setup, &path, fault),
            Checked::Random(random) => check_random(cx, setup, &format!("{path}.random"), random),
        }
    }
}

fn once(cx: &mut Context, setup: &Setup<'_>, path: &str, fault: &Fault) {
    let end = || format!("the run ends at {:?}", setup.duration);
    match &fault.trigger {
        Trigger::At(at) if *at >= setup.duration => {
            cx.error_at(&format!("{path}.at"), format!("a fault at {at:?} is after the end"), end());
        }
        Trigger::At(at) if at.0.saturating_add(fault.after.0) >= setup.duration.0 => {
            cx.error_at(&format!("{path}.after"), "a fault after the end", end());
        }
        Trigger::At(_) => (),
        Trigger::Episode(_) => super::service::needs_programs(cx, path, "episode"),
        Trigger::Start(at) => during_start(cx, path, Span(at.0.saturating_add(fault.after.0)), &fault.action),
        Trigger::When(_) if fault.after >= setup.duration => {
            cx.error_at(&format!("{path}.after"), "a fault after the end", end());
        }
        Trigger::When(condition) => check_condition(cx, setup, &format!("{path}.when"), condition),
    }
    if matches!(fault.trigger, Trigger::At(_) | Trigger::Episode(_))
        && fault.action.targets().contains(&&Target::Subject)
    {
        let label = "a fault `at` a time has no subject; use `when`";
        cx.error_at(&format!("{path}.{}", fault.action.name()), "`subject` needs a condition as trigger", label);
    }
    check_action(cx, setup, path, &fault.action);
    if let Action::AlterTopic(AlterTopic { topic, partitions: Some(partitions), .. }) = &fault.action {
        added_partitions(cx, setup, path, topic, *partitions, &fault.trigger);
    }
}

/// No client, topic or leader exists yet, and the cluster cannot come up while a fault lasts.
fn during_start(cx: &mut Context, path: &str, at: Span, action: &Action) {
    let ends = match action {
        Action::Crash { restart: end, .. }
        | Action::Shutdown { restart: end, .. }
        | Action::Partition { heal: end, .. } => *end != After::Never,
        Action::Clock(_)
        | Action::FullDisk { .. }
        | Action::Pause { .. }
        | Action::Process { .. }
        | Action::Reset(_)
        | Action::SlowCpu { .. }
        | Action::SlowDisk { .. }
        | Action::SlowLink { .. }
        | Action::StallDisk { .. } => true,
        _ => false,
    };
    let is_fixed = |target: &&Target| {
        matches!(
            target,
            Target::All | Target::Any | Target::Broker(_) | Target::Rack(_) | Target::Voter(_) | Target::Voters
        )
    };
    let (what, label) = match action.targets().into_iter().find(|target| !is_fixed(target)) {
        _ if at > Span::from_secs(60) => (format!("{at:?} is long after the start"), "use at most 60s, or `at`"),
        _ if !ends => (
            format!("this `{}` cannot happen during the start", action.name()),
            "use a fault of a broker's process, machine or links that ends",
        ),
        Some(target) => {
            (format!("`{target}` is not known during the start"), "name a broker by its id, or use \"any\"")
        }
        None => return,
    };
    cx.error_at(&format!("{path}.during_start"), what, label);
}

/// Partitions are added at a known time, because at the end every partition of the plan is written to and read.
fn added_partitions(cx: &mut Context, setup: &Setup<'_>, path: &str, topic: &str, count: u32, trigger: &Trigger) {
    let path = format!("{path}.alter_topic.partitions");
    let Some(before) = setup.topic(topic).map(|topic| topic.partitions) else { return };
    if count <= before {
        let label = format!("`{topic}` has {before} from the start");
        return cx.error_at(&path, format!("{count} partitions are not more than before"), label);
    }
    if matches!(trigger, Trigger::When(_)) {
        return cx.error_at(&path, "partitions are added at a time", "use `at` instead of `when`");
    }
    bounds(cx, &path, count, 1..=MAX_PARTITIONS);
}

fn check_condition(cx: &mut Context, setup: &Setup<'_>, path: &str, condition: &Condition) {
    let key = match condition {
        Condition::Acknowledged { .. } => "acknowledged",
        Condition::Fetch { .. } => "fetch",
        Condition::HighWatermark { .. } => "high_watermark",
        Condition::IsrExpanded { .. } => "isr_expanded",
        Condition::IsrShrunk { .. } => "isr_shrunk",
        Condition::LeaderElected { .. } => "leader_elected",
        Condition::Observed { of, .. } => {
            if let Some(of) = of {
                check_target(cx, setup, &format!("{path}.of"), of);
                if *of == Target::Subject {
                    cx.error_at(&format!("{path}.of"), "`subject` is for the action", "name a node");
                }
            }
            return;
        }
    };
    if let Some(partition) = condition.partition() {
        known_partition(cx, setup, &format!("{path}.{key}"), partition);
    }
}

fn check_action(cx: &mut Context, setup: &Setup<'_>, path: &str, action: &Action) {
    let at = |key: &str| format!("{path}.{}.{key}", action.name());
    let beside = |key: &str| format!("{path}.{key}");
    // A process of `[[app]]` shuts down by SIGTERM.
    if !(cx.has("app[0]") && matches!(action, Action::RollingRestart(_) | Action::Shutdown { .. })) {
        check_apps(cx, path, action);
    }
    match action {
        Action::AlterTopic(alter) => {
            known_topic(cx, setup, &at("topic"), &alter.topic);
            largest_message(cx, &at("max_message_bytes"), alter.max_message_bytes);
        }
        Action::RecreateTopic(again) => {
            known_topic(cx, setup, &at("topic"), &again.topic);
            let reads =
                |workload: &Workload| matches!(workload, Workload::Group(of) if of.topics.contains(&again.topic));
            if setup.workloads.iter().any(reads) {
                let label = "its committed offsets would be those of the deleted topic";
                cx.error_at(&at("topic"), format!("a group reads `{}`", again.topic), label);
            }
            let grows = |fault: &Checked<'_>| match fault {
                Checked::Once(Fault { action: Action::AlterTopic(alter), .. }) => {
                    alter.topic == again.topic && alter.partitions.is_some()
                }
                _ => false,
            };
            if setup.faults.iter().any(grows) {
                let label = "it is recreated with those of the file";
                cx.error_at(&at("topic"), format!("partitions are added to `{}`", again.topic), label);
            }
        }
        Action::DeleteRecords(delete) => known_partition(cx, setup, &at("partition"), &delete.partition),
        Action::Clock(clock) => {
            // A command has no name of its own.
            if clock.broker != Target::Clients || cx.clients != Clients::Real {
                check_machine(cx, setup, &at("broker"), &clock.broker);
            }
            if clock.offset.0 == 0 && clock.drift_ppm == 0 {
                cx.error_at(&at("offset"), "a clock fault that changes nothing", "");
            }
            if !(-MAX_DRIFT_PPM..=MAX_DRIFT_PPM).contains(&clock.drift_ppm) {
                let label = format!("from -{MAX_DRIFT_PPM} to {MAX_DRIFT_PPM}");
                cx.error_at(&at("drift_ppm"), format!("a drift of {}", clock.drift_ppm), label);
            }
        }
        Action::Corrupt(corrupt) => check_broker(cx, setup, &at("broker"), &corrupt.broker),
        Action::Crash { what, restart } => {
            check_process(cx, setup, &at("broker"), &what.broker);
            if what.broker.is_producer() && (what.mid_step || what.disk != DiskLoss::Kept) {
                cx.error_at(&at("broker"), "a producer has no disk", "leave out `mid_step` and `disk`");
            }
            if what.broker.is_member() && (what.mid_step || what.disk != DiskLoss::Kept) {
                cx.error_at(&at("broker"), "a member of a group has no disk", "leave out `mid_step` and `disk`");
            }
            check_after(cx, &beside("restart_after"), *restart);
            if what.metadata && what.disk == DiskLoss::Kept {
                cx.error_at(&at("metadata"), "no disk is lost", "needs disk = \"wiped\" or \"old\"");
            }
            if what.zombie && what.disk == DiskLoss::Kept {
                cx.error_at(&at("zombie"), "two machines cannot have one disk", "needs disk = \"wiped\" or \"old\"");
            }
            if what.zombie && *restart == After::Never {
                cx.error_at(
                    &at("zombie"),
                    "no other machine takes the broker's place",
                    "needs a time in `restart_after`",
                );
            }
            if what.mid_step && what.disk != DiskLoss::Kept {
                let label = "`mid_step` needs disk = \"kept\"";
                cx.error_at(&at("disk"), "the time of the process's death is not known in advance", label);
            }
        }
        Action::Disk(disk) => {
            check_disk_owner(cx, setup, &at("broker"), &disk.broker);
            disk.lasts.into_iter().for_each(|lasts| positive(cx, &beside("for"), lasts));
        }
        Action::Decommission(leaving) => {
            check_registered(cx, setup, &at("broker"), &leaving.broker);
            positive(cx, &at("look"), leaving.look);
        }
        Action::Join(join) => check_join(cx, setup, &at("broker"), &join.broker),
        Action::Reassign(reassign) => {
            known_partition(cx, setup, &at("partition"), &reassign.partition);
            check_replicas(cx, setup, &at("replicas"), &reassign.replicas);
            match reassign.throttle {
                Some(_) if reassign.cancel => {
                    cx.error_at(&at("throttle"), "`throttle` does not go with `cancel`", "leave one out")
                }
                Some(0) => cx.error_at(&at("throttle"), "a throttle of zero", "leave it out for no limit"),
                _ => {}
            }
        }
        Action::Unregister(gone) => check_registered(cx, setup, &at("broker"), &gone.broker),
        Action::Elect(elect) => {
            known_partition(cx, setup, &at("partition"), &elect.partition);
            if let Some(broker) = &elect.broker {
                check_registered(cx, setup, &at("broker"), broker);
            }
        }
        Action::Kafka { what, lasts } => {
            super::kafka::check_action(cx, setup, &beside(what.name()), what);
            lasts.iter().for_each(|lasts| positive(cx, &beside("for"), *lasts));
        }
        Action::FullDisk { what, lasts } => {
            check_disk_owner(cx, setup, &at("broker"), &what.broker);
            positive(cx, &beside("for"), *lasts);
        }
        Action::Partition { what, heal } => {
            if let Some(flap) = what.flap {
                let label = "must be at least 10ms";
                if flap < Span::from_millis(10) {
                    cx.error_at(&at("flap"), format!("a cut that flaps every {flap:?}"), label);
                }
            }
            check_cut(cx, setup, &format!("{path}.partition"), what);
            check_after(cx, &beside("heal_after"), *heal);
        }
        Action::Pause { what, lasts } => {
            check_machine(cx, setup, &at("broker"), &what.broker);
            positive(cx, &beside("for"), *lasts);
        }
        Action::Process { what, lasts } => {
            check_target(cx, setup, &at("of"), &what.of);
            bounds(cx, &at("packet_loss"), what.packet_loss, 0..=99);
            if what.description().is_empty() {
                let label = "needs connect_hangs, packet_loss, full_send_buffer, unresolved_names or delayed_thread";
                cx.error_at(&beside("process"), "a `process` fault that does nothing", label);
            }
            positive(cx, &beside("for"), *lasts);
        }
        Action::Request(request) => {
            super::requests::check(cx, &format!("{path}.request"), request);
            request.lasts.into_iter().for_each(|lasts| positive(cx, &beside("for"), lasts));
            request.from.iter().for_each(|from| check_target(cx, setup, &at("from"), from));
        }
        Action::Service { what, lasts } => super::service::check(cx, path, what, *lasts),
        Action::Reset(reset) => check_pair(cx, setup, &at("between"), &reset.between),
        Action::RestartLoop(restart) => {
            check_process(cx, setup, &at("broker"), &restart.broker);
            bounds(cx, &at("times"), restart.times, 1..=1_000);
            positive(cx, &at("up"), restart.up);
            positive(cx, &at("down"), restart.down);
        }
        Action::RollingRestart(rolling) => {
            if let Some(of) = &rolling.of {
                check_process(cx, setup, &at("of"), of);
                if rolling.truncation.is_some() && (of.is_client() || of.app().is_some()) {
                    cx.error_at(&at("truncation"), "`truncation` is for brokers", "leave it out");
                }
            }
            rolling.count.into_iter().for_each(|count| _ = bounds(cx, &at("count"), count, 1..=1_000));
            positive(cx, &at("every"), rolling.every);
            positive(cx, &at("down"), rolling.down);
        }
        Action::Shutdown { what, restart } => {
            check_process(cx, setup, &at("broker"), &what.broker);
            check_after(cx, &beside("restart_after"), *restart);
        }
        Action::SlowCpu { what, lasts } => {
            check_process(cx, setup, &at("broker"), &what.broker);
            positive(cx, &at("event"), what.event);
            positive(cx, &beside("for"), *lasts);
        }
        Action::StallDisk { what, lasts } => {
            check_disk_owner(cx, setup, &at("broker"), &what.broker);
            positive(cx, &beside("for"), *lasts);
        }
        Action::SlowDisk { what, lasts } => {
            check_disk_owner(cx, setup, &at("broker"), &what.broker);
            bounds(cx, &at("factor"), what.factor, 2..=1_000_000);
            positive(cx, &beside("for"), *lasts);
        }
        Action::SlowLink { what, lasts } => {
            check_pair(cx, setup, &at("between"), &what.between);
            positive_range(cx, &at("latency"), what.latency);
            if what.bandwidth == Some(0) {
                cx.error_at(&at("bandwidth"), "a bandwidth of zero", "use `partition`");
            }
            positive(cx, &beside("for"), *lasts);
        }
    }
}

/// An application has no partitions, no membership and no orderly shutdown.
fn check_apps(cx: &mut Context, path: &str, action: &Action) {
    let of_brokers = matches!(
        action,
        Action::Corrupt(_)
            | Action::Decommission(_)
            | Action::Elect(_)
            | Action::Join(_)
            | Action::Kafka { what: KafkaAction::AlterBroker(_) | KafkaAction::FailLogDir(_), .. }
            | Action::RestartLoop(_)
            | Action::RollingRestart(_)
            | Action::Shutdown { .. }
            | Action::Unregister(_)
    );
    if let Some(app) = action.targets().into_iter().find(|target| of_brokers && matches!(target, Target::App(_))) {
        cx.error_at(&format!("{path}.{}", action.name()), format!("`{app}` is not a broker"), "use `crash`");
    }
}

/// A broker that joins must be one of the `join_later` brokers.
fn check_join(cx: &mut Context, setup: &Setup<'_>, path: &str, target: &Target) {
    check_broker(cx, setup, path, target);
    let (first, brokers) = (setup.cluster.first_brokers(), setup.cluster.brokers);
    let later = matches!(target, Target::Broker(id) if *id > first);
    if !later {
        let label = match brokers - first {
            0 => "set `join_later` of the cluster".to_owned(),
            1 => format!("broker {brokers} joins later"),
            _ => format!("brokers {} to {brokers} join later", first + 1),
        };
        cx.error_at(path, format!("`{target}` is not a broker that joins later"), label);
    }
}

/// Replicas must be on distinct brokers that exist.
fn check_replicas(cx: &mut Context, setup: &Setup<'_>, path: &str, replicas: &[u32]) {
    for (index, id) in replicas.iter().enumerate() {
        let path = format!("{path}[{index}]");
        if replicas[..index].contains(id) {
            cx.error_at(&path, format!("broker {id} would hold two replicas"), "this is the second");
        } else {
            check_target(cx, setup, &path, &Target::Broker(*id));
        }
    }
}

/// The maximum drift. A clock that is off by a tenth is broken rather than drifting.
const MAX_DRIFT_PPM: i32 = 100_000;

fn check_after(cx: &mut Context, path: &str, after: After) {
    if let After::Span(span) = after {
        positive(cx, path, span);
    }
}

fn check_pair(cx: &mut Context, setup: &Setup<'_>, path: &str, [a, b]: &[Target; 2]) {
    check_target(cx, setup, &format!("{path}[0]"), a);
    check_target(cx, setup, &format!("{path}[1]"), b);
    if a == b
        && matches!(
            a,
            Target::App(_)
                | Target::Broker(_)
                | Target::Client(..)
                | Target::Controller
                | Target::Coordinator(_)
                | Target::Leader(_)
                | Target::Member(..)
                | Target::Standby
                | Target::Voter(_)
        )
    {
        cx.error_at(&format!("{path}[1]"), format!("`{a}` has no connection with itself"), "the same as the first");
    }
}

fn check_cut(cx: &mut Context, setup: &Setup<'_>, path: &str, cut: &Cut) {
    if let Some(target) = &cut.isolate {
        check_target(cx, setup, &format!("{path}.isolate"), target);
        if *target == Target::All {
            cx.error_at(
                &format!("{path}.isolate"),
                "isolating all brokers leaves no other node",
                "name one, or use `groups`",
            );
        }
    }
    let mut seen: Vec<&Target> = Vec::new();
    for (g, group) in cut.groups.iter().flatten().enumerate() {
        for (t, target) in group.iter().enumerate() {
            let path = format!("{path}.groups[{g}][{t}]");
            check_target(cx, setup, &path, target);
            if seen.contains(&target) && *target != Target::Any {
                cx.error_at(&path, format!("`{target}` is in two places of the partition"), "this is the second");
            }
            seen.push(target);
        }
    }
}

/// As [`check_process`], for a fault that stops no process, so that a consumer without a group keeps its position.
fn check_machine(cx: &mut Context, setup: &Setup<'_>, path: &str, target: &Target) {
    match target {
        Target::Client(..) => check_target(cx, setup, path, target),
        _ => check_process(cx, setup, path, target),
    }
}

/// A mistake if the target is none, or is a client that is neither a producer nor a member of a group.
fn check_process(cx: &mut Context, setup: &Setup<'_>, path: &str, target: &Target) {
    check_target(cx, setup, path, target);
    if !target.is_broker() && !target.is_member() && !target.is_producer() {
        cx.error_at(
            path,
            format!("`{target}` is not a broker"),
            "this fault is for brokers, producers and members of groups",
        );
    }
}

/// A client has a disk only as the simulated process of a driver.
fn check_disk_owner(cx: &mut Context, setup: &Setup<'_>, path: &str, target: &Target) {
    match cx.source.is_for_simulated_processes() {
        true => check_machine(cx, setup, path, target),
        false => check_broker(cx, setup, path, target),
    }
}

/// Reports a target that does not exist or is a client.
fn check_broker(cx: &mut Context, setup: &Setup<'_>, path: &str, target: &Target) {
    check_target(cx, setup, path, target);
    if !target.is_broker() {
        cx.error_at(path, format!("`{target}` is not a broker"), "this fault is for brokers");
    }
}

/// The same for an action that needs a broker's registration, which a dedicated controller does not have.
pub(super) fn check_registered(cx: &mut Context, setup: &Setup<'_>, path: &str, target: &Target) {
    check_broker(cx, setup, path, target);
    if matches!(target, Target::Voter(number) if *number > setup.cluster.controllers) {
        cx.error_at(
            path,
            format!("`{target}` is not a broker"),
            "on Kafka, `remove_controller` takes it out of a dynamic quorum",
        );
    }
}

pub(super) fn check_target(cx: &mut Context, setup: &Setup<'_>, path: &str, target: &Target) {
    if let Some(partition) = target.partition() {
        known_partition(cx, setup, path, partition);
    }
    let brokers = setup.cluster.brokers;
    match target {
        Target::Broker(id) if !(1..=brokers).contains(id) => {
            let label =
                if brokers == 1 { "there is broker 1 only".into() } else { format!("brokers are 1 to {brokers}") };
            cx.error_at(path, format!("there is no broker {id}"), label);
        }
        Target::Voter(number) if !(1..=setup.cluster.voters()).contains(number) => {
            let label = format!("controllers count from 1, and the quorum has {}", setup.cluster.voters());
            cx.error_at(path, format!("there is no controller {number}"), label);
        }
        Target::Standby if setup.cluster.voters() == 1 => {
            cx.error_at(path, "there is no standby controller", "the quorum has one voter");
        }
        Target::Rack(rack) if !setup.cluster.rack_names().contains(&rack.as_str()) => {
            let mut racks = setup.cluster.rack_names();
            racks.sort_unstable();
            let label = match racks[..] {
                [] => "no broker has a rack: set `racks` of the cluster".to_owned(),
                _ => suggestion(rack, &racks),
            };
            cx.error_at(path, format!("no broker is on rack `{rack}`"), label);
        }
        Target::Coordinator(group) | Target::Member(group, _) | Target::Members(group) => {
            super::groups::check_target(cx, setup, path, target, group);
        }
        // The applications of a test, and real clients, are not in the file.
        Target::App(name) if cx.clients == Clients::Workloads && !cx.plan => {
            let outboxes = setup.workloads.iter().filter_map(Workload::outbox);
            let names: Vec<&str> = outboxes.map(|(_, outbox)| outbox.name.as_str()).collect();
            if !names.is_empty() && !names.contains(&name.as_str()) {
                cx.error_at(path, format!("there is no application `{name}`"), suggestion(name, &names));
            }
        }
        Target::Producers(topic) => {
            let is_meant = |workload: &Workload| matches!(workload, Workload::Producer(one) if one.outbox.is_none() && topic.as_ref().is_none_or(|topic| *topic == one.topic));
            if !setup.workloads.iter().any(is_meant) {
                let message = topic
                    .as_ref()
                    .map_or("there is no producer".to_owned(), |topic| format!("no producer writes to `{topic}`"));
                cx.error_at(path, message, "needs a workload with kind = \"producer\" and no outbox");
            }
        }
        Target::Client(kind, index) => {
            let of_kind = |workload: &&Workload| match workload {
                Workload::Consumer(_) => *kind == ClientKind::Consumer,
                Workload::Group(_) | Workload::Registry(_) => false,
                Workload::Producer(producer) => *kind == ClientKind::Producer && producer.outbox.is_none(),
            };
            let count: u32 = setup.workloads.iter().filter(of_kind).map(|workload| workload.clients()).sum();
            if *index >= count {
                let label = match count {
                    0 => format!("there is no {kind}"),
                    1 => format!("there is {kind} 0 only"),
                    _ => format!("{kind}s are 0 to {}", count - 1),
                };
                cx.error_at(path, format!("there is no {kind} {index}"), label);
            }
        }
        _ => (),
    }
}

fn check_random(cx: &mut Context, setup: &Setup<'_>, path: &str, random: &RandomFaults) {
    let at = |key: &str| format!("{path}.{key}");
    positive(cx, &at("mean_interval"), random.mean_interval);
    if random.mean_interval > Span::ZERO && random.mean_interval < Span::from_millis(1) {
        cx.error_at(&at("mean_interval"), "faults less than a millisecond apart", "must be at least 1ms");
    }
    positive_range(cx, &at("restart_after"), random.restart_after);
    positive_range(cx, &at("heal_after"), random.heal_after);
    let until = random.until.unwrap_or(setup.duration);
    if until > setup.duration {
        let label = format!("the run ends at {:?}", setup.duration);
        cx.error_at(&at("until"), "random faults after the end", label);
    } else if random.from >= until {
        let key = if cx.has(&at("from")) || !cx.has(&at("until")) { "from" } else { "until" };
        cx.error_at(&at(key), "there is no time for random faults", format!("from {:?} until {until:?}", random.from));
    }
    let stops = [
        FaultKind::Crash,
        FaultKind::MidStepCrash,
        FaultKind::OldDisk,
        FaultKind::PowerLoss,
        FaultKind::Pause,
        FaultKind::RestartLoop,
        FaultKind::Shutdown,
        FaultKind::WipedDisk,
    ];
    if random.kinds.iter().any(|kind| stops.contains(kind)) {
        bounds(cx, &at("max_down"), random.max_down, 1..=setup.cluster.brokers.max(1));
    }
    let two = [FaultKind::Flap, FaultKind::HalfOpen, FaultKind::Partition, FaultKind::Reset, FaultKind::SlowLink];
    if let Some(index) = random.kinds.iter().position(|kind| two.contains(kind)).filter(|_| setup.cluster.brokers < 2) {
        cx.error_at(&format!("{}[{index}]", at("kinds")), "this fault needs two brokers", "there is one");
    }
    let of_partitions = [FaultKind::Elect, FaultKind::Reassign];
    if let Some(index) =
        random.kinds.iter().position(|kind| of_partitions.contains(kind)).filter(|_| setup.topics.is_empty())
    {
        cx.error_at(&format!("{}[{index}]", at("kinds")), "there is no partition that this could be done to", "");
    }
}
