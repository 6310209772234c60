//! Checks the triggers of faults, and `random` tables. Each type of fault checks its own keys.

use tribunal_contract::Span;

use super::{Checked, Setup};
use crate::declared::Declared;
use crate::faults::Fault;
use crate::faults::checks::{check_action, needs_programs};
use crate::faults::random::{RandomFaults, Requires};
use crate::faults::trigger::{Condition, Trigger};
use crate::syntax::keys::Context;
use crate::syntax::limits::{bounds, positive, positive_range};
use crate::target::Target;

/// The latest time of a fault during the cluster's start.
const LATEST_DURING_START: Span = Span::from_secs(60);

/// Checks every fault.
pub(super) fn check(cx: &mut Context, setup: &Setup<'_>) {
    let single_faults = Vec::from_iter(setup.faults.iter().filter_map(|fault| match fault {
        Checked::Once(fault) => Some(*fault),
        Checked::Random(_) => None,
    }));
    for (index, fault) in setup.faults.iter().enumerate() {
        let path = format!("fault[{index}]");
        match fault {
            Checked::Once(fault) => {
                check_trigger(cx, setup, &path, fault);
                check_action(cx, setup.declared(), &single_faults, &path, fault);
            }
            Checked::Random(random) => {
                let path = format!("{path}.random");
                check_random_times(cx, setup, &path, random);
                check_random_kinds(cx, setup, &path, random);
            }
        }
    }
}

fn check_trigger(cx: &mut Context, setup: &Setup<'_>, path: &str, fault: &Fault) {
    let end = format!("the run ends at {:?}", setup.duration);
    let delayed = |time: Span| Span(time.0.saturating_add(fault.after.0));
    match &fault.trigger {
        Trigger::At(at) if *at >= setup.duration => {
            cx.error_at(&format!("{path}.at"), format!("a fault at {at:?} is after the end"), end)
        }
        Trigger::At(at) if delayed(*at) >= setup.duration => {
            cx.error_at(&format!("{path}.after"), "a fault after the end", end)
        }
        Trigger::At(_) => {}
        Trigger::Episode(_) => needs_programs(cx, &format!("{path}.episode"), "episode"),
        Trigger::Start(at) => check_during_start(cx, &format!("{path}.during_start"), delayed(*at), fault),
        Trigger::When(_) if fault.after >= setup.duration => {
            cx.error_at(&format!("{path}.after"), "a fault after the end", end)
        }
        Trigger::When(condition) => check_condition(cx, setup.declared(), &format!("{path}.when"), condition),
    }
    let has_no_subject = matches!(fault.trigger, Trigger::At(_) | Trigger::Episode(_));
    if has_no_subject && fault.action.targets().contains(&&Target::Subject) {
        let label = "a fault `at` a time has no subject; use `when`";
        cx.error_at(&format!("{path}.{}", fault.action.name()), "`subject` needs a condition as trigger", label);
    }
}

/// During the start no client, topic or leader exists yet, and the cluster cannot come up while a fault lasts.
fn check_during_start(cx: &mut Context, path: &str, at: Span, fault: &Fault) {
    let is_known_at_start = |target: &Target| {
        matches!(
            target,
            Target::All | Target::Any | Target::Broker(_) | Target::Rack(_) | Target::Voter(_) | Target::Voters
        )
    };
    let never_ends = fault.lasts.is_none() && !fault.is_momentary();
    if at > LATEST_DURING_START {
        cx.error_at(path, format!("{at:?} is long after the start"), "use at most 60s, or `at`");
    } else if never_ends || !fault.action.profile().fits_start {
        let message = format!("this `{}` cannot happen during the start", fault.action.name());
        cx.error_at(path, message, "use a fault of a broker's process, machine or links that ends");
    } else if let Some(target) = fault.action.targets().into_iter().find(|target| !is_known_at_start(target)) {
        cx.error_at(
            path,
            format!("`{target}` is not known during the start"),
            "name a broker by its id, or use \"any\"",
        );
    }
}

fn check_condition(cx: &mut Context, declared: Declared<'_>, path: &str, condition: &Condition) {
    let (key, partition) = match condition {
        Condition::Acknowledged { partition, .. } => ("acknowledged", partition),
        Condition::Fetch { partition, .. } => ("fetch", partition),
        Condition::HighWatermark { partition, .. } => ("high_watermark", partition),
        Condition::IsrExpanded { partition, .. } => ("isr_expanded", partition),
        Condition::IsrShrunk { partition, .. } => ("isr_shrunk", partition),
        Condition::LeaderElected { partition, .. } => ("leader_elected", partition),
        Condition::Observed { of: None, .. } => return,
        Condition::Observed { of: Some(Target::Subject), .. } => {
            return cx.error_at(&format!("{path}.of"), "`subject` is for the action", "name a node");
        }
        Condition::Observed { of: Some(observer), .. } => {
            return declared.check_target(cx, &format!("{path}.of"), observer);
        }
    };
    declared.check_partition(cx, &format!("{path}.{key}"), partition);
}

fn check_random_times(cx: &mut Context, setup: &Setup<'_>, path: &str, random: &RandomFaults) {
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
        let gives_only_until = cx.has(&at("until")) && !cx.has(&at("from"));
        let key = if gives_only_until { "until" } else { "from" };
        cx.error_at(&at(key), "there is no time for random faults", format!("from {:?} until {until:?}", random.from));
    }
}

/// Reports the first kind of each requirement that the file does not meet.
fn check_random_kinds(cx: &mut Context, setup: &Setup<'_>, path: &str, random: &RandomFaults) {
    let first_that = |requires: Requires| random.kinds.iter().position(|kind| kind.requires == requires);
    if first_that(Requires::RoomToStop).is_some() {
        bounds(cx, &format!("{path}.max_down"), random.max_down, 1..=setup.cluster.brokers.max(1));
    }
    if let Some(index) = first_that(Requires::TwoBrokers)
        && setup.cluster.brokers < 2
    {
        cx.error_at(&format!("{path}.kinds[{index}]"), "this fault needs two brokers", "there is one");
    }
    if let Some(index) = first_that(Requires::Partition)
        && setup.topics.is_empty()
    {
        cx.error_at(&format!("{path}.kinds[{index}]"), "there is no partition that this could be done to", "");
    }
}
