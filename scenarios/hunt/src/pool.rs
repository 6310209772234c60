//! What earlier runs have shown, and the choice of the next run.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use tribunal_language::plan::Stream;
use tribunal_language::{Branch, Plan, Scenario, Timing};
use tribunal_world::run::{HuntScope, Mark, Trial};
use tribunal_world::{Activities, Activity};

use crate::budget::{Budget, Generator};
use crate::catalog::Catalog;
use crate::mutate;
use crate::space::draws::Draws;
use crate::space::reactions::{Moment, Reaction};
use crate::space::{handovers, lasting, limits, themes, whole};

/// The number of runs that are kept for each activity and each generator, and of those that have neighbours.
const KEPT: usize = 12;
const KEPT_FOR_NEIGHBOURS: usize = 128;
/// The number of draws of which the one is taken whose pair of activity and fault the fewest runs have reached.
const CANDIDATES: u64 = 3;
/// A run with more faults or branches than this gets no further branch.
const MOST_FAULTS: usize = 30;
const MOST_BRANCHES: usize = 4;

/// A run that a hunt has chosen.
#[derive(Clone, Debug)]
pub(super) struct Draft {
    /// `None` for a user's file, and for a single fault.
    pub(super) generator: Option<Generator>,
    pub(super) scenario: Arc<Scenario>,
    /// The plan's seed. A branch has that of the run that it continues.
    pub(super) seed: u64,
    branches: Vec<Branch>,
}

impl Draft {
    pub(super) fn new(scenario: Arc<Scenario>, seed: u64) -> Draft {
        Draft { generator: None, scenario, seed, branches: Vec::new() }
    }

    pub(super) fn plan(&self) -> Plan {
        Plan { branches: self.branches.clone(), ..Plan::generate(&self.scenario, self.seed) }
    }
}

#[derive(Debug)]
struct Parent {
    draft: Draft,
    activities: Activities,
    events: u64,
}

impl Parent {
    fn moment(&self, activity: Activity, draws: &mut Draws) -> Moment {
        let occurrence = draws.pick(&self.activities.occurrences[&activity]);
        Moment { activity, occurrence, is_of_client: occurrence.node.0 > self.draft.scenario.cluster.nodes() }
    }
}

#[derive(Debug, Default)]
struct Parents(VecDeque<Arc<Parent>>);

impl Parents {
    fn push(&mut self, parent: &Arc<Parent>, most: usize) {
        self.0.truncate(most - 1);
        self.0.push_front(parent.clone());
    }

    /// The cheaper of two. There must be one.
    fn pick(&self, draws: &mut Draws) -> &Parent {
        let [one, other] = [(); 2].map(|()| &*self.0[draws.below(self.0.len() as u64) as usize]);
        if one.events <= other.events { one } else { other }
    }
}

/// The results of earlier rounds.
#[derive(Default)]
pub(super) struct Pool {
    /// Whether the world runs plans with branches.
    pub(super) can_branch: bool,
    /// `None` in a world that starts no programs.
    scope: Option<HuntScope>,
    catalog: Catalog,
    budget: Budget,
    marks: BTreeSet<Mark>,
    /// The marks of other shards, as records name them. A run that brings only those is not worth a variation here.
    pub(super) reached_elsewhere: BTreeSet<String>,
    /// The number of runs in which a fault of this name has met this activity.
    pairs: BTreeMap<(Activity, &'static str), u64>,
    /// The newest runs that brought new marks, and those of them that reached each activity.
    parents: Parents,
    by_activity: BTreeMap<Activity, Parents>,
    /// The newest runs of each generator. They say which activities its next scenario is likely to have.
    by_generator: BTreeMap<Generator, Parents>,
}

impl Pool {
    pub(super) fn new(scope: Option<HuntScope>) -> Pool {
        Pool { budget: scope.as_ref().map(Budget::of_programs).unwrap_or_default(), scope, ..Pool::default() }
    }

    /// The run of a seed in a hunt without files.
    pub(super) fn next(&self, seed: u64, name: &str) -> Draft {
        let mut draft = self.draw(seed, name);
        if let Some(scope) = &self.scope {
            let (scenario, draws) = (Arc::make_mut(&mut draft.scenario), &mut Draws::new(seed, "programs"));
            match draft.generator {
                // Its parent is adapted already.
                Some(Generator::Branch | Generator::Neighbour) => {}
                Some(Generator::Theme(theme, _)) => themes::adapt(scenario, Some(theme), scope, draws),
                _ => themes::adapt(scenario, None, scope, draws),
            }
            limits::apply(scenario, scope);
        }
        draft
    }

    fn draw(&self, seed: u64, name: &str) -> Draft {
        let (generator, draws) = (self.budget.choose(seed, !self.parents.0.is_empty()), &mut Draws::new(seed, "hunt"));
        let drawn = |focus, draws: &mut Draws| {
            let mut scenario = whole::draw_around(focus, seed, name);
            (0..draws.below(4)).for_each(|_| self.react_as_before(generator, &mut scenario, draws));
            scenario.into()
        };
        let mut scenario = match generator {
            Generator::Branch if !self.by_activity.is_empty() => return self.branch(seed, name, draws),
            Generator::Catalog => self.catalog.of(seed),
            Generator::Focus(focus) | Generator::Theme(_, focus) => drawn(Some(focus), draws),
            Generator::Handovers => handovers::draw(seed, name).into(),
            Generator::Lasting => lasting::draw(seed, name).into(),
            // A user's own world reports no activities.
            Generator::Branch | Generator::Neighbour => {
                mutate::neighbour(&self.parents.pick(draws).draft.scenario, seed, name).into()
            }
            Generator::Whole => drawn(None, draws),
        };
        if !matches!(generator, Generator::Branch | Generator::Catalog | Generator::Neighbour) {
            // A hunt looks for bugs, not for figures, and a cluster that has just started has more races and uneven placements.
            Arc::make_mut(&mut scenario).cluster.timing = Some(Timing::Legacy);
        }
        Arc::make_mut(&mut scenario).expect.protocol_rules = Some(true);
        Draft { generator: Some(generator), ..Draft::new(scenario, seed) }
    }

    /// Adds a fault that waits for an observation which the generator's earlier runs have had.
    fn react_as_before(&self, generator: Generator, scenario: &mut Scenario, draws: &mut Draws) {
        let Some(earlier) = self.by_generator.get(&generator).map(|all| all.pick(draws)) else { return };
        let observed = earlier.activities.occurrences.keys().filter(|one| matches!(one, Activity::Observed(_)));
        let observed = Vec::from_iter(observed.copied());
        let all = (0..CANDIDATES).filter(|_| !observed.is_empty());
        let all = all.map(|_| Reaction::draw(scenario, earlier.moment(draws.pick(&observed), draws), draws));
        if let Some(reaction) = all.min_by_key(|one| self.times_tried(one)) {
            reaction.add_to(scenario);
        }
    }

    /// Every activity is as likely as any other, so a rare one gets far more than its share. Errors and undoing are rare.
    fn branch(&self, seed: u64, name: &str, draws: &mut Draws) -> Draft {
        let activities = Vec::from_iter(&self.by_activity);
        let all = (0..CANDIDATES).map(|_| {
            let (activity, parents) = draws.pick(&activities);
            let parent = parents.pick(draws);
            (parent, Reaction::draw(&parent.draft.scenario, parent.moment(*activity, draws), draws))
        });
        let (parent, reaction) = all.min_by_key(|(_, one)| self.times_tried(one)).expect("there are candidates");
        let (moment, mut draft) = (reaction.moment, parent.draft.clone());
        let scenario = Arc::make_mut(&mut draft.scenario);
        name.clone_into(&mut scenario.name);
        reaction.add_to(scenario);
        for _ in 0..draws.below(3) {
            Reaction::draw(scenario, moment, draws).later(draws).add_to(scenario);
        }
        // Just after the activity, so that it happens again.
        let at = moment.just_after();
        draft.branches.retain(|branch| branch.at < at);
        draft.branches.extend(self.can_branch.then_some(Branch { at, seed }));
        Draft { generator: Some(Generator::Branch), ..draft }
    }

    fn times_tried(&self, reaction: &Reaction) -> u64 {
        self.pairs.get(&reaction.pair()).map_or(0, |runs| runs.div_ceil(reaction.weight))
    }

    /// The file that a seed runs. The files take turns, but a quarter of the seeds run the file that last showed
    /// something new.
    pub(super) fn next_of(&self, files: &[Arc<Scenario>], turn: u64, seed: u64) -> Draft {
        let scenario = match self.parents.0.front() {
            Some(newest) if Stream::new(seed, "hunt", 1).percent(25) => &newest.draft.scenario,
            _ => &files[(turn % files.len() as u64) as usize],
        };
        Draft::new(scenario.clone(), seed)
    }

    /// Learns from a run, and returns its new marks. Called in the order of the seeds.
    pub(super) fn take(&mut self, draft: Draft, trial: &mut Trial) -> Vec<Mark> {
        let new = Vec::from_iter(trial.marks.iter().copied().filter(|mark| self.marks.insert(*mark)));
        let unknown = new.iter().filter(|mark| !self.reached_elsewhere.contains(&mark.to_string())).count();
        let parent =
            Arc::new(Parent { draft, activities: std::mem::take(&mut trial.activities), events: trial.events });
        let Parent { draft, activities, events } = &*parent;
        activities.pairs.iter().for_each(|pair| *self.pairs.entry(*pair).or_default() += 1);
        if let Some(generator) = draft.generator {
            self.budget.charge(generator, if self.scope.is_some() { 0 } else { *events }, unknown as u64);
            self.by_generator.entry(generator).or_default().push(&parent, KEPT);
        }
        // What a catalog scenario expects may not hold with other faults.
        // A single fault may be one that the rules for drawn faults would drop.
        let is_single = draft.generator.is_none() && self.scope.is_some();
        if unknown == 0 || is_single || draft.generator == Some(Generator::Catalog) {
            return new;
        }
        self.parents.push(&parent, KEPT_FOR_NEIGHBOURS);
        if draft.scenario.faults.len() < MOST_FAULTS && draft.branches.len() < MOST_BRANCHES {
            activities.occurrences.keys().for_each(|one| self.by_activity.entry(*one).or_default().push(&parent, KEPT));
        }
        new
    }
}

#[cfg(test)]
mod tests {
    use tribunal_language::Source;
    use tribunal_world::KernelWorld;
    use tribunal_world::run::{How, run_caught};

    use super::*;

    #[test]
    fn what_is_drawn_for_programs_suits_their_world_and_driver() {
        use tribunal_world::capabilities::Capabilities;
        use tribunal_world::run::{HuntedLibrary, MarkClass};
        use tribunal_world::{Activity, Occurrence};
        const ALL: &str =
            "assign auto-commit consumer-protocol idempotence pipeline seek static subscribe transactions";
        for (capabilities, features) in [
            (Capabilities::DETERMINISTIC, Some(ALL)),
            (Capabilities::CHILD_PROCESSES, Some("")),
            (Capabilities::CHILD_PROCESSES.at_most(1), None),
            (Capabilities::SIMULATED_PROCESSES, None),
        ] {
            let library = features.map(|all| HuntedLibrary {
                client: "java".parse().unwrap(),
                features: all.split(' ').map(String::from).collect(),
                single_faults: Vec::new(),
            });
            let mut pool = Pool::new(Some(HuntScope { capabilities, library, is_upgrade: true }));
            let (mut with_faults, mut share_groups) = (0, 0);
            for seed in 0..30 {
                let mut draft = pool.next(seed, "drawn");
                draft.scenario =
                    whole::written(&draft.scenario, "drawn").unwrap_or_else(|wrong| panic!("{seed}: {wrong}")).into();
                let plan = Plan::parse(Source::new("plan", draft.plan().to_toml())).unwrap();
                assert_eq!(capabilities.refusal("it", &plan), None, "{seed}");
                let driven = plan.workloads.iter().filter(|workload| workload.driver().is_some());
                let (shared, driven): (Vec<_>, Vec<_>) = driven.partition(|workload| workload.share_group().is_some());
                share_groups += shared.len();
                assert_eq!(driven.len(), usize::from(features.is_some()));
                assert!(
                    features != Some("")
                        || matches!(driven[0], tribunal_language::Workload::Producer(own) if !own.is_idempotent())
                );
                if let [tribunal_language::Workload::Group(own)] = driven[..] {
                    let mut outputs = plan.topics.iter().filter(|topic| own.to.as_ref() == Some(&topic.name));
                    assert!(outputs.all(|topic| topic.segment_bytes > Some(1_000_000)), "{seed}");
                }
                with_faults += u32::from(!plan.faults.is_empty());
                let mut trial =
                    Trial { marks: [Mark { class: MarkClass::Fault, hash: seed }].into(), ..Trial::default() };
                let once = Occurrence {
                    count: 1,
                    at: tribunal_contract::Span::from_secs(1),
                    node: tribunal_contract::NodeId(1),
                };
                trial
                    .activities
                    .occurrences
                    .insert(Activity::Observed(tribunal_common::ObsKind::LeaderElected), vec![once]);
                pool.take(draft, &mut trial);
            }
            assert!(with_faults > 20, "{with_faults}");
            assert_eq!(share_groups > 0, capabilities == Capabilities::SIMULATED_PROCESSES);
        }
    }

    #[test]
    #[ignore = "long; `.ci/run` runs it"]
    fn what_is_drawn_from_earlier_runs_is_valid_and_uses_every_generator() {
        let mut pool = Pool { can_branch: true, ..Pool::default() };
        for seed in 0..24 {
            let draft = pool.next(seed, "drawn");
            let mut trial = run_caught(&KernelWorld, &draft.plan(), &How { coverage: true, ..How::default() }).unwrap();
            pool.take(draft, &mut trial);
        }
        assert!(pool.pairs.len() > 100, "{}", pool.pairs.len());
        let mut generators = BTreeSet::new();
        for seed in 100..600 {
            let draft = pool.next(seed, "drawn");
            generators.extend(draft.generator);
            if draft.generator != Some(Generator::Catalog) {
                let plan = Plan::parse(Source::new("plan.toml", draft.plan().to_toml()))
                    .unwrap_or_else(|wrong| panic!("{seed}: {wrong}"));
                assert_eq!(
                    plan.branches.last().map(|last| last.seed),
                    (draft.generator == Some(Generator::Branch)).then_some(seed)
                );
            }
        }
        assert_eq!(generators.len(), 19);
    }
}
