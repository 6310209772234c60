//! Finds when a failure became inevitable, by rerunning it with other seeds from several times.
//!
//! With other seeds alone, a shrunk plan often fails from the start, because its faults are written. So each time has a second kind
//! of rerun, in which all faults end at that time. Those fail once the damage is done.

use tribunal_common::Bug;
use tribunal_contract::{SortedMap, Span};
use tribunal_language::{Action, Branch, Plan, Trigger};
use tribunal_model::PropertyKind;
use tribunal_reports::Reruns;
use tribunal_world::run::{EndsAt, How, RunError, World, judge, run_caught};

use super::cost;
use super::shrunk::Shrunk;

/// The run is first divided into this many parts. Then the part with the greatest rise is halved, at most so often.
const PARTS: u64 = 6;
const HALVINGS: u64 = 20;
const RESOLUTION: Span = Span::from_millis(1);
/// The reruns of each kind from one time.
const SEEDS: std::ops::RangeInclusive<u64> = 2..=10;
const MOST_EVENTS: u64 = 3_000_000;

/// A rise by at least this many tenths of the reruns of one kind is a jump.
const JUMP: u32 = 4;

/// The greater rise of the two kinds from one time to another, if it is a jump.
pub(super) fn jump(from: &Reruns, to: &Reruns) -> Option<u32> {
    let rise = to.failed.saturating_sub(from.failed).max(to.failed_if_healed.saturating_sub(from.failed_if_healed));
    Some(rise).filter(|rise| rise * 10 >= JUMP * to.runs)
}

/// The reruns by time. Empty if `max_runs` or the limit of events allows too few, or if `is_stopped` becomes true.
pub(super) fn measure(
    shrunk: &Shrunk,
    bugs: &[Bug],
    max_runs: u64,
    world: &dyn World,
    is_stopped: &dyn Fn() -> bool,
) -> Result<Vec<Reruns>, RunError> {
    let (plan, property) = (&shrunk.plan, shrunk.violation.property);
    let events = cost(plan, &run_caught(world, plan, &How { bugs, ..How::default() })?).max(1);
    let seeds = (max_runs.min(MOST_EVENTS / events) / (2 * (PARTS + 1 + HALVINGS))).min(*SEEDS.end());
    let fails = |plan: &Plan| -> Result<u32, RunError> {
        let trial = run_caught(world, plan, &How { bugs, ends_at: EndsAt::Property(property), ..How::default() })?;
        Ok(judge(&plan.expect, trial.violations)[0].iter().any(|one| one.property == property).into())
    };
    let seen = Span(shrunk.violation.at.max(0) as u64);
    let end = RESOLUTION
        + if matches!(property.kind(), PropertyKind::Invariant | PropertyKind::Program) {
            seen
        } else {
            seen.max(plan.duration)
        };
    let mut all: SortedMap<Span, Reruns> = SortedMap::new();
    for turn in 0..=PARTS + HALVINGS {
        if !SEEDS.contains(&seeds) || is_stopped() {
            return Ok(Vec::new());
        }
        let wide = all.iter().zip(all.iter().skip(1)).filter(|((from, _), (to, _))| **to - **from > RESOLUTION);
        let steepest = wide
            .filter_map(|((from, before), (to, after))| Some((jump(before, after)?, Span(from.0.midpoint(to.0)))))
            .max();
        let Some(at) = (turn <= PARTS).then(|| Span(end.0 * turn / PARTS)).or(steepest.map(|(_, middle)| middle))
        else {
            break;
        };
        let mut one = Reruns::default();
        (one.time_s, one.runs) = (at.as_secs_f64(), seeds as u32);
        for seed in 0..seeds {
            let mut other = plan.clone();
            other.branches.retain(|branch| branch.at < at);
            other.branches.push(Branch { at, seed });
            let failed = fails(&other)?;
            one.failed += failed;
            one.failed_if_healed += if at < plan.duration { fails(&healed_at(other, at))? } else { failed };
        }
        all.insert(at, one);
    }
    Ok(all.into_values().collect())
}

/// Later faults and clients stay in the plan, because the numbers of the others decide the run until `at`. Healing cancels the faults.
fn healed_at(mut plan: Plan, at: Span) -> Plan {
    plan.duration = at;
    for fault in &mut plan.faults {
        // The final reads would wait for partitions that nobody has added.
        if let (Trigger::At(due), Action::AlterTopic(alter)) = (&fault.trigger, &mut fault.action)
            && *due + fault.after >= at
        {
            alter.partitions = None;
        }
    }
    plan
}
