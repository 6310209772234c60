//! Tries every sequence of events within the budgets and the depth.
//!
//! stateright does not drive this search, because a state is a kernel: it is too large to queue, and cannot move between threads.

use std::ops::ControlFlow;
use std::rc::Rc;
use std::time::{Duration, Instant};

use tribunal_model::{Reached, Violation};

use super::cluster::Cluster;
use super::config::Config;
use super::events::{Event, Move};
use crate::search::{Order, Search};

/// The states that a breadth-first search keeps. It computes any others again from their paths.
const MOST_KEPT: usize = 1_000;

/// The result of a search.
#[derive(Clone, Debug, Default)]
pub struct Found {
    /// The first violation, and the moves after `start` that lead to it.
    pub violation: Option<(Violation, Vec<Move>)>,
    /// Whether every sequence was tried.
    pub is_exhausted: bool,
    /// The number of sequences that were tried.
    pub states: u64,
    /// The greatest depth among them.
    pub depth: u64,
    /// The time that the search took.
    pub took: Duration,
    /// Required observations that never occurred.
    pub never: Vec<&'static str>,
    /// Whether some state has lost committed records by an unclean election.
    pub has_excused_loss: bool,
    /// The paths that have ended with the harm of the excuse `late-request`.
    pub late_requests: u64,
}

/// A cluster just after an event, and the same cluster once it has settled.
struct State {
    begun: Cluster,
    settled: Cluster,
}

impl State {
    fn of(begun: Cluster) -> State {
        let mut settled = begun.clone();
        settled.settle();
        State { begun, settled }
    }

    fn after(&self, next: Move) -> State {
        let mut cluster = if next.after_steps.is_some() { self.begun.clone() } else { self.settled.clone() };
        if next.after_steps.is_some() {
            cluster.run_to(next);
        }
        cluster.apply(next);
        State::of(cluster)
    }
}

fn cost(one: &Move) -> u8 {
    u8::from(*one != Move::END_OF_FAULTS) + u8::from(one.after_steps.is_some())
}

fn depth(path: &[Move]) -> u8 {
    path.iter().map(cost).sum()
}

/// A state that has successors within the depth.
struct Open {
    path: Vec<Move>,
    moves: Vec<Move>,
    state: Option<State>,
}

struct Searcher {
    config: Rc<Config>,
    search: Search,
    began: Instant,
    reached: Reached,
    found: Found,
}

/// Searches the states of a configuration.
pub fn search(config: &Config, search: Search) -> Found {
    let (config, began) = (Rc::new(config.clone()), Instant::now());
    let mut cluster = Cluster::new(Rc::clone(&config), None);
    cluster.follow(&config.start);
    let mut searcher = Searcher { config, search, began, reached: Reached::new(), found: Found::default() };
    let mut open = Vec::new();
    let root = State::of(cluster);
    let mut ended =
        searcher.visit(Vec::new(), State { begun: root.begun.clone(), settled: root.settled.clone() }, &mut open);
    if ended.is_continue() {
        ended = match search.order {
            Order::Breadth => searcher.breadth_first(&root, open),
            Order::Depth => searcher.depth_first(open),
        };
    }
    let Searcher { config, reached, found, .. } = searcher;
    let never = config.sometimes.iter().filter(|kind| reached.count(**kind) == 0).map(|kind| kind.name()).collect();
    Found { is_exhausted: ended.is_continue(), took: began.elapsed(), never, ..found }
}

impl Cluster {
    /// Performs these moves. The period after the last one is still to come.
    pub(super) fn follow(&mut self, moves: &[Move]) {
        for &next in moves {
            self.run_to(next);
            if self.is_over() {
                return;
            }
            self.apply(next);
        }
    }
}

impl Searcher {
    /// Counts a state, and the state after its faults have ended. Adds those of them to `open` that have successors.
    fn visit(&mut self, path: Vec<Move>, mut state: State, open: &mut Vec<Open>) -> ControlFlow<()> {
        let (found, settled) = (&mut self.found, &mut state.settled);
        (found.states, found.depth) = (found.states + 1, found.depth.max(depth(&path).into()));
        if let Some(violation) = settled.violation() {
            found.violation = Some((violation, path));
            return ControlFlow::Break(());
        }
        found.has_excused_loss |= settled.truth().has_lost_committed();
        found.late_requests += u64::from(settled.kernel.observer().is_excused);
        self.reached.add(&std::mem::take(&mut settled.kernel.observer_mut().reached));
        if settled.is_over() {
            return ControlFlow::Continue(());
        }
        let recovered = (!settled.faults.is_empty()).then(|| state.after(Move::END_OF_FAULTS));
        let (moves, longer) = (self.moves(&path, &state.settled), [&path[..], &[Move::END_OF_FAULTS]].concat());
        if !moves.is_empty() {
            open.push(Open { path, moves, state: (open.len() < MOST_KEPT).then_some(state) });
        }
        recovered.map_or(ControlFlow::Continue(()), |recovered| self.visit(longer, recovered, open))
    }

    fn moves(&self, path: &[Move], settled: &Cluster) -> Vec<Move> {
        let mut budgets = self.config.budgets;
        path.iter().filter(|one| **one != Move::END_OF_FAULTS).for_each(|one| budgets[one.event as usize] -= 1);
        let mut moves = Vec::new();
        for one in settled.possible(&budgets) {
            let node = one.node.filter(|_| one.event != Event::Recovery);
            let steps = node.map_or(0, |node| settled.kernel.observer().steps[node as usize]);
            moves.push(one);
            moves.extend((1..=steps).map(|steps| Move { after_steps: Some(steps), ..one }));
        }
        moves.retain(|one| depth(path) + cost(one) <= self.config.depth);
        moves
    }

    fn step(&mut self, path: &[Move], state: &State, next: Move, open: &mut Vec<Open>) -> ControlFlow<()> {
        if self.found.states >= self.search.limit || crate::search::is_out_of_time(self.began, self.search.time) {
            return ControlFlow::Break(());
        }
        self.visit([path, &[next]].concat(), state.after(next), open)
    }

    fn depth_first(&mut self, open: Vec<Open>) -> ControlFlow<()> {
        for Open { path, moves, state } in open {
            for (next, state) in moves.into_iter().zip(state.iter().cycle()) {
                let mut deeper = Vec::new();
                self.step(&path, state, next, &mut deeper)?;
                self.depth_first(deeper)?;
            }
        }
        ControlFlow::Continue(())
    }

    fn breadth_first(&mut self, root: &State, mut open: Vec<Open>) -> ControlFlow<()> {
        for level in 1..=self.config.depth {
            let mut deeper = Vec::new();
            let due = |one: &Open| {
                Vec::from_iter(one.moves.iter().copied().filter(|next| depth(&one.path) + cost(next) == level))
            };
            // A budget may end within a level. So its moves are taken in a scattered order, not state by state.
            let kept = open.iter().filter_map(|one| Some((one, one.state.as_ref()?)));
            let mut steps = Vec::from_iter(
                kept.flat_map(|(one, state)| due(one).into_iter().map(move |next| (&one.path, state, next)))
                    .enumerate(),
            );
            steps.sort_by_key(|(index, _)| tribunal_sim::stable_hash(index));
            for (_, (path, state, next)) in steps {
                self.step(path, state, next, &mut deeper)?;
            }
            for one in open.iter().filter(|one| one.state.is_none() && !due(one).is_empty()) {
                let mut cluster = root.begun.clone();
                cluster.follow(&one.path);
                let state = State::of(cluster);
                due(one).into_iter().try_for_each(|next| self.step(&one.path, &state, next, &mut deeper))?;
            }
            open.retain(|one| depth(&one.path) + 1 == level);
            open.append(&mut deeper);
        }
        ControlFlow::Continue(())
    }
}
