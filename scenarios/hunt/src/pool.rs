//! The pool of scenarios that showed something new, and the choice of the next scenario.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{mutate, space};
use tribunal_language::internal::Scenario;
use tribunal_language::plan::Stream;
use tribunal_world::run::{Mark, Marks};

/// The results of earlier rounds.
#[derive(Clone, Debug, Default)]
pub(super) struct Pool {
    marks: BTreeSet<Mark>,
    /// The scenarios that brought new marks, in the order of their seeds.
    parents: Vec<Arc<Scenario>>,
    /// Changes a scenario that is drawn from the whole space.
    pub(super) complete: Option<fn(u64, &mut Scenario)>,
}

/// The percentage of seeds that run a neighbour of a scenario in the pool.
const NEIGHBOURS: u64 = 50;
/// Half of the neighbours are variations of this many newest scenarios.
const NEWEST: u64 = 64;

impl Pool {
    /// The scenario of a seed that draws from the space or the pool.
    pub(super) fn next(&self, seed: u64, name: &str) -> Scenario {
        if let Some(scenario) = space::handovers::draw(seed, name).or_else(|| space::lasting::draw(seed, name)) {
            return scenario;
        }
        let mut stream = Stream::new(seed, "hunt", 0);
        let parents = self.parents.len() as u64;
        if parents == 0 || !stream.percent(NEIGHBOURS) {
            let mut scenario = space::whole::draw(seed, name);
            self.complete.iter().for_each(|complete| complete(seed, &mut scenario));
            return scenario;
        }
        let reach = if stream.percent(50) { parents.min(NEWEST) } else { parents };
        let parent = &self.parents[(parents - 1 - stream.below(reach)) as usize];
        mutate::neighbour(parent, seed, name)
    }

    /// The file that a seed runs. The files take turns, but a quarter of the seeds run the file that last showed
    /// something new.
    pub(super) fn next_of(&self, files: &[Arc<Scenario>], turn: u64, seed: u64) -> Arc<Scenario> {
        let mut stream = Stream::new(seed, "hunt", 1);
        match self.parents.last() {
            Some(newest) if stream.percent(25) => newest.clone(),
            _ => files[(turn % files.len() as u64) as usize].clone(),
        }
    }

    /// Takes the marks of a run. Called in the order of the seeds.
    pub(super) fn take(&mut self, scenario: &Arc<Scenario>, marks: &Marks) {
        let before = self.marks.len();
        self.marks.extend(marks);
        if self.marks.len() > before {
            self.parents.push(scenario.clone());
        }
    }
}
