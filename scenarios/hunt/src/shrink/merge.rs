//! Replaces several faults by one of wider reach, or by a setting.

use tribunal_contract::{SortedSet, Span};
use tribunal_language::{
    Action, After, Crash, Cut, Elect, Election, Fault, Plan, Power, RestartLoop, RollingRestart, Shutdown, SlowLink,
    Stop, Target, Trigger,
};
use tribunal_world::run::RunError;

use super::seeds::with_seeds;
use super::{FEW_FAULTS, Search};

/// The greatest number of faults whose pairs are tried.
const MOST_PAIRED: usize = 8;

/// Merges faults as long as there are more than a few.
pub(super) fn all(search: &mut Search<'_>) -> Result<(), RunError> {
    elections(search)?;
    network(search)?;
    while search.best.faults.len() <= MOST_PAIRED && pairs(search)? {}
    Ok(())
}

/// What a shrunk plan has in place of the original's faults, a sentence each. Fewer or shorter faults and named targets need none.
pub(super) fn replacements(original: &Plan, shrunk: &Plan) -> Vec<String> {
    let group =
        |target: &&Target| matches!(target, Target::All | Target::Followers(_) | Target::Isr(_) | Target::Rack(_));
    let is_from = |own: &Action, old: &Action| {
        own.name() == old.name() && (!own.targets().iter().any(group) || old.targets().iter().any(group))
    };
    let new = shrunk.faults.iter().filter(|own| !original.faults.iter().any(|old| is_from(&own.action, &old.action)));
    let mut all = SortedSet::from_iter(new.map(|own| format!("the fault `{}`", own.action.name())));
    let (own, old, usual) = (&shrunk.cluster, &original.cluster, original.cluster.defaults.cluster());
    let settings = [
        ("latency", ![old.latency, usual.latency].contains(&own.latency)),
        ("leader_rebalance", ![old.leader_rebalance, usual.leader_rebalance].contains(&own.leader_rebalance)),
    ];
    all.extend(settings.iter().filter(|(_, is_new)| *is_new).map(|(key, _)| format!("another `{key}` in [cluster]")));
    let sentence = |what| {
        format!(
            "shrinking has put {what} in place of other faults, so the original run may not have had that situation"
        )
    };
    all.into_iter().map(sentence).collect()
}

fn is_large(search: &Search<'_>) -> bool {
    search.best.faults.len() > FEW_FAULTS
}

/// The intervals of leader rebalancing that may replace elections.
const REBALANCE: [Span; 3] = [Span::from_millis(300), Span::from_secs(1), Span::from_millis(2_500)];

/// Replaces elections of the preferred replica by the controller's own leader rebalancing.
fn elections(search: &mut Search<'_>) -> Result<(), RunError> {
    let is_election =
        |fault: &Fault| matches!(fault.action, Action::Elect(Elect { kind: Election::Preferred, broker: None, .. }));
    for every in REBALANCE {
        let rebalanced = |plan: &mut Plan| {
            plan.faults.retain(|fault| !is_election(fault));
            plan.cluster.leader_rebalance = After::Span(every);
        };
        if !is_large(search) || !search.best.faults.iter().any(is_election) || with_seeds(search, rebalanced)? {
            break;
        }
    }
    Ok(())
}

/// Replaces slow links for a time by a slow network for the whole run.
fn network(search: &mut Search<'_>) -> Result<(), RunError> {
    let slow = search.best.faults.iter().filter_map(|fault| match &fault.action {
        Action::SlowLink(what) => Some(what.latency),
        _ => None,
    });
    for latency in slow.collect::<Vec<_>>() {
        let everywhere = |plan: &mut Plan| {
            plan.faults.retain(|fault| !matches!(fault.action, Action::SlowLink(_)));
            plan.cluster.latency = latency;
        };
        if !is_large(search) || with_seeds(search, everywhere)? {
            break;
        }
    }
    Ok(())
}

/// Replaces two faults by one. Returns whether it found a pair.
fn pairs(search: &mut Search<'_>) -> Result<bool, RunError> {
    let spells: Vec<(usize, Spell)> =
        search.best.faults.iter().enumerate().filter_map(|(place, fault)| Some((place, Spell::of(fault)?))).collect();
    for (n, (first, one)) in spells.iter().enumerate() {
        for (second, other) in &spells[n + 1..] {
            for replacement in one.with(other) {
                let merged = |plan: &mut Plan| {
                    let Fault { line, is_drawn, .. } = plan.faults[*first];
                    plan.faults[*first] = Fault { line, is_drawn, ..replacement.clone().at(one.at.min(other.at)) };
                    plan.faults.remove(*second);
                };
                if !is_large(search) {
                    return Ok(false);
                }
                if with_seeds(search, merged)? {
                    return Ok(true);
                }
            }
        }
    }
    Ok(false)
}

/// A fault with a duration.
struct Spell {
    at: Span,
    lasts: Span,
    what: What,
}

enum What {
    /// A broker is paused, or cannot hear others.
    Apart(Target),
    Slow(SlowLink),
    Stopped(Target, Stop),
}

impl Spell {
    /// None if the fault is of another kind, has no time, or never ends.
    fn of(fault: &Fault) -> Option<Spell> {
        let Trigger::At(at) = fault.trigger else { return None };
        let what = match &fault.action {
            Action::Crash(Crash { broker, .. }) | Action::Shutdown(Shutdown { broker }) => {
                What::Stopped(broker.clone(), fault.action.stop()?)
            }
            Action::Partition(cut) => What::Apart(alone(cut)?.clone()),
            Action::Pause(pause) => What::Apart(pause.broker.clone()),
            Action::SlowLink(slow) => What::Slow(slow.clone()),
            _ => return None,
        };
        Some(Spell { at: at + fault.after, lasts: fault.lasts?, what })
    }

    /// Faults that may replace both, starting when the first of them begins.
    fn with(&self, other: &Spell) -> Vec<Fault> {
        let begin = self.at.min(other.at);
        let end = (self.at + self.lasts).max(other.at + other.lasts);
        let (whole, overlap) =
            (Span(end.0 - begin.0), self.at.max(other.at) < (self.at + self.lasts).min(other.at + other.lasts));
        match (&self.what, &other.what) {
            (What::Apart(one), What::Apart(two)) if one == two && overlap => {
                let what = Cut { isolate: Some(one.clone()), ..Cut::default() };
                let crash = Crash { broker: one.clone(), power: Power::Kept, ..Crash::default() };
                // The duration of both together, or of either one.
                let lengths = [whole, self.lasts, other.lasts];
                let isolated = lengths.map(|heal| Fault::new(what.clone()).lasting(heal));
                let stopped = lengths.map(|down| Fault::new(crash.clone()).lasting(down));
                isolated.into_iter().chain(stopped).collect()
            }
            (What::Slow(one), What::Slow(two)) => {
                let shared = one.between.iter().filter(|target| two.between.contains(target)).cloned();
                let reach = shared
                    .chain([Target::All])
                    .map(|target| SlowLink { between: [target, Target::All], ..one.clone() });
                reach.map(|what| Fault::new(what).lasting(whole)).collect()
            }
            (What::Stopped(broker, stop), What::Stopped(..)) => {
                let every = Span(self.at.0.abs_diff(other.at.0)).max(Span::from_millis(1));
                let (down, stop) = (self.lasts, *stop);
                let up = Span(every.0.saturating_sub(down.0)).max(Span::from_millis(1));
                let again = RestartLoop { broker: broker.clone(), times: 2, up, down, stop };
                let each = RollingRestart { every, down, stop, ..RollingRestart::default() };
                vec![Fault::new(again), Fault::new(each)]
            }
            _ => Vec::new(),
        }
    }
}

/// The node that a cut isolates, if any.
fn alone(cut: &Cut) -> Option<&Target> {
    let groups = cut.groups.iter().flatten();
    cut.isolate.as_ref().or_else(|| groups.filter(|group| group.len() == 1).find_map(|group| group.first()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use tribunal_language::SpanRange;

    fn spell() -> impl Strategy<Value = (u64, u64)> {
        (0u64..10_000, 1u64..5_000)
    }

    fn of(what: What, (at, lasts): (u64, u64)) -> Spell {
        Spell { at: Span::from_millis(at), lasts: Span::from_millis(lasts), what }
    }

    fn slow(one: Target, other: Target) -> What {
        let latency = SpanRange { min: Span::from_millis(1), max: Span::from_millis(2) };
        What::Slow(SlowLink { between: [one, other], latency, bandwidth: None })
    }

    fn stopped(broker: u32) -> What {
        What::Stopped(Target::Broker(broker), Stop::Kill)
    }

    /// The time from the first beginning to the last end, in milliseconds.
    fn both(one: (u64, u64), other: (u64, u64)) -> Span {
        Span::from_millis((one.0 + one.1).max(other.0 + other.1) - one.0.min(other.0))
    }

    #[test]
    fn only_a_fault_of_another_kind_or_of_more_brokers_is_a_replacement() {
        let plan = |faults: &str| {
            let text = format!(
                "name = 's'\ncluster = {{ defaults = 'short', fault_atlas = true }}\nduration = '9s'\ntopic = [{{ name = 't' }}]\nworkload = [{{ kind = 'producer', topic = 't' }}]\nfault = [{faults}]"
            );
            Plan::generate(
                &tribunal_language::Scenario::parse(tribunal_language::Source::new("s.toml", text)).unwrap(),
                0,
            )
        };
        let original =
            plan("{ at = '1s', crash = { broker = 'any' } }, { at = '2s', crash = { broker = 'controller' } }");
        let count = |fault: &str| replacements(&original, &plan(&format!("{{ at = '1s', {fault} }}"))).len();
        assert_eq!(
            ["crash = { broker = 'broker 1' }", "crash = { broker = 'all' }", "rolling_restart = {}"].map(count),
            [0, 1, 1]
        );
    }

    proptest! {
        #[test]
        fn overlapping_isolations_merge_into_one_for_both_periods(one in spell(), other in spell()) {
            let apart = |times| of(What::Apart(Target::Broker(1)), times);
            let actions = apart(one).with(&apart(other));
            let overlap = one.0.max(other.0) < (one.0 + one.1).min(other.0 + other.1);
            prop_assert_eq!(overlap, !actions.is_empty());
            for action in &actions {
                prop_assert_eq!(action.action.targets(), [&Target::Broker(1)]);
            }
            if overlap {
                prop_assert_eq!((actions[0].action.name(), actions[0].lasts), ("partition", Some(both(one, other))));
            }
        }

        #[test]
        fn two_slow_links_merge_into_one_for_both_periods(
            one in spell(), other in spell(), to in 2u32..4, from in 1u32..4
        ) {
            let ends = [[Target::Broker(1), Target::Broker(to)], [Target::Broker(from), Target::Broker(1)]];
            let [a, b] = ends.clone().map(|[one, other]| slow(one, other));
            let actions = of(a, one).with(&of(b, other));
            prop_assert!(!actions.is_empty());
            for action in actions {
                let Action::SlowLink(what) = action.action else { return Err(TestCaseError::fail("another kind")) };
                prop_assert_eq!(action.lasts, Some(both(one, other)));
                let [reach, rest] = &what.between;
                prop_assert_eq!(rest, &Target::All);
                prop_assert!(ends.iter().all(|ends| *reach == Target::All || ends.contains(reach)));
            }
        }

        #[test]
        fn two_stops_merge_into_a_loop_with_their_times(one in spell(), other in spell()) {
            let apart = one.0.abs_diff(other.0);
            prop_assume!(apart > one.1);
            let faults = of(stopped(1), one).with(&of(stopped(2), other));
            let actions = Vec::from_iter(faults.into_iter().map(|fault| fault.action));
            let [Action::RestartLoop(again), Action::RollingRestart(each)] = &actions[..] else {
                return Err(TestCaseError::fail(format!("{actions:?}")));
            };
            let every = Span::from_millis(apart);
            prop_assert_eq!((again.times, again.up + again.down, again.stop), (2, every, Stop::Kill));
            prop_assert_eq!((each.every, each.down), (every, Span::from_millis(one.1)));
        }

        #[test]
        fn unrelated_faults_do_not_merge(one in spell(), other in spell()) {
            let apart = |broker| What::Apart(Target::Broker(broker));
            prop_assert_eq!(of(apart(1), one).with(&of(apart(2), other)), []);
            prop_assert_eq!(of(apart(1), one).with(&of(stopped(1), other)), []);
            prop_assert_eq!(of(stopped(1), one).with(&of(slow(Target::Any, Target::All), other)), []);
        }
    }
}
