//! Searches all states of a world: depth first for exhaustion, breadth first for short counterexamples.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use stateright::{Checker, HasDiscoveries, Model, Property as Claim};
use tribunal_model::{Property, Violation};

use crate::beliefs::Beliefs;
use crate::estimate::{Estimate, Seen};
use crate::hash::Fingerprint;
use crate::parts::{Replica, Voter};
use crate::world::{Action, State, World};

/// The order in which a search visits states.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// The shortest counterexample first.
    Breadth,
    /// Uses little memory.
    #[default]
    Depth,
}

/// The order and the limits of a search.
#[derive(Clone, Copy, Debug)]
pub struct Search {
    /// The order.
    pub order: Order,
    /// Stops after this number of generated states.
    pub limit: u64,
    /// Stops after this time; none for no limit.
    pub time: Option<Duration>,
}

/// Why a search ended.
#[derive(Clone, Debug)]
pub enum Stopped {
    /// All states were visited, and every property held.
    Exhausted,
    /// A limit was reached. Every property held in the visited states.
    Limit,
    /// A property broke.
    Violation {
        /// The violation.
        violation: Arc<Violation>,
        /// The actions from the initial state to the violation.
        path: Vec<Action>,
    },
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Found {
    /// Why it ended.
    pub stopped: Stopped,
    /// The number of distinct states.
    pub unique: u64,
    /// The number of generated states, including repeated ones.
    pub generated: u64,
    /// The length of the longest path.
    pub depth: u64,
    /// The time that the search took.
    pub took: Duration,
    /// The number of machine steps that were computed, not remembered.
    pub steps: u64,
    /// Required observations that never occurred. Meaningful only after an exhaustive search.
    pub never: Vec<&'static str>,
    /// An estimate of the number of states, if a limit was reached.
    pub estimate: Option<Estimate>,
}

static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Ends every search of this process, as its time limit would.
pub fn interrupt_searches() {
    IS_INTERRUPTED.store(true, Ordering::Relaxed);
}

/// Whether a search that `began` then must end.
pub(crate) fn is_out_of_time(began: Instant, time: Option<Duration>) -> bool {
    IS_INTERRUPTED.load(Ordering::Relaxed) || time.is_some_and(|time| began.elapsed() > time)
}

/// The time for the estimate.
const GUESS: Duration = Duration::from_secs(3);

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Order::Breadth => "breadth first",
            Order::Depth => "depth first",
        })
    }
}

/// A world as a stateright model.
pub struct Checked {
    /// The world.
    pub world: Arc<World>,
    stop: Arc<AtomicBool>,
    seen: Arc<Seen>,
    /// Whether each property is a claim of its own, for the Explorer. stateright looks up every claim in every state.
    names_properties: bool,
}

impl Checked {
    /// A model of this world.
    pub fn new(world: Arc<World>) -> Checked {
        Checked { world, stop: Arc::default(), seen: Arc::default(), names_properties: true }
    }
}

impl Model for Checked {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.world.init()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if !self.stop.load(Ordering::Relaxed) {
            self.seen.note(state);
            self.world.possible(state, actions);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        self.world.after(state, action)
    }

    fn properties(&self) -> Vec<Claim<Checked>> {
        let all = |checked: &Checked, state: &State| state.violation.is_none() && checked.world.stuck(state).is_none();
        if self.names_properties { claims() } else { vec![Claim::always("all properties", all)] }
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }

    fn format_step(&self, last: &State, action: Action) -> Option<String> {
        self.next_state(last, action).map(|next| format!("{next:?}"))
    }
}

fn holds<const P: usize>(checked: &Checked, state: &State) -> bool {
    let broken = match Property::OF_CLUSTER[P] {
        Property::NoProgress => checked.world.stuck(state),
        _ => state.violation.clone(),
    };
    broken.is_none_or(|violation| violation.property != Property::OF_CLUSTER[P])
}

macro_rules! claims {
    ($($n:literal)*) => {
        /// Every property that can break in a checked world, as a stateright property of the same name.
        fn claims() -> Vec<Claim<Checked>> {
            const { assert!(Property::OF_CLUSTER.len() <= [$($n),*].len(), "a property is not claimed") };
            let mut claims = Vec::new();
            $(if $n < Property::OF_CLUSTER.len() {
                let property = Property::OF_CLUSTER[$n];
                claims.push(Claim::always(property.name(), {
                    const N: usize = if $n < Property::OF_CLUSTER.len() { $n } else { 0 };
                    holds::<N>
                }));
            })*
            claims
        }
    };
}

claims!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 36 37 38 39 40 41 42 43
    44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63 64 65 66 67 68 69 70 71 72 73 74 75 76 77 78 79 80 81 82 83
    84 85 86 87 88 89 90 91 92 93 94 95 96 97 98 99 100 101 102 103 104 105 106 107 108 109 110 111 112
    113 114 115 116 117 118 119 120 121);

impl World {
    /// The violation if `state` makes no progress. Only one state in `liveness_every` is checked.
    fn stuck(&self, state: &State) -> Option<Arc<Violation>> {
        let every = self.config.liveness_every;
        let asked = every > 0 && state.violation.is_none() && Fingerprint::of(state).0.is_multiple_of(every);
        if asked { self.gets_on(state) } else { None }
    }

    /// Searches the states.
    pub fn search(self: &Arc<World>, search: Search) -> Found {
        let (found, seen) = self.search_and_sample(search);
        let estimates = matches!(found.stopped, Stopped::Limit) && !IS_INTERRUPTED.load(Ordering::Relaxed);
        let estimate = estimates.then(|| self.estimate_beyond(&seen, GUESS));
        Found { estimate, ..found }
    }

    /// Searches the states, but does not estimate how many are left, which takes seconds.
    pub fn search_without_estimate(self: &Arc<World>, search: Search) -> Found {
        self.search_and_sample(search).0
    }

    /// The beliefs that are wrong at the end of a path, each after the number of the action since which it is.
    pub fn wrong_beliefs(&self, path: &[Action], violation: &Violation) -> Vec<(usize, String)> {
        let mut beliefs = Beliefs::default();
        let mut actions = path.iter();
        let states = std::iter::successors(Some(self.init()), |state| self.after(state, *actions.next()?));
        for (step, state) in states.enumerate() {
            let parts = self.members().filter_map(|node| Some((node, state.nodes[node.index()].part.as_deref()?)));
            let nodes = parts.map(|(node, part)| {
                (node, part.as_replica().map(Replica::replicas), part.as_voter().map(Voter::quorum))
            });
            beliefs.follow(step, nodes, state.truth.invariants.truth());
        }
        beliefs.concerning(Some(violation))
    }

    fn search_and_sample(self: &Arc<World>, search: Search) -> (Found, Arc<Seen>) {
        let checked = Checked { names_properties: false, ..Checked::new(Arc::clone(self)) };
        let (stop, seen) = (Arc::clone(&checked.stop), Arc::clone(&checked.seen));
        let builder = checked
            .checker()
            .finish_when(HasDiscoveries::AnyFailures)
            .target_state_count(usize::try_from(search.limit).unwrap_or(usize::MAX));
        let found = match search.order {
            Order::Breadth => self.finish(builder.spawn_bfs(), &stop, search),
            Order::Depth => self.finish(builder.spawn_dfs(), &stop, search),
        };
        (found, seen)
    }

    fn finish(&self, checker: impl Checker<Checked>, stop: &AtomicBool, search: Search) -> Found {
        let began = Instant::now();
        let mut out_of_time = false;
        // stateright does not check its time limit with one thread.
        while !checker.is_done() {
            std::thread::sleep(Duration::from_millis(5));
            if is_out_of_time(began, search.time) {
                out_of_time = true;
                stop.store(true, Ordering::Relaxed);
            }
        }
        let checker = checker.join();
        // The path to a violation is rebuilt from the possible actions, which a stopped model does not give.
        stop.store(false, Ordering::Relaxed);
        let took = began.elapsed();
        let (unique, generated) = (checker.unique_state_count() as u64, checker.state_count() as u64);
        let found = checker.discoveries().into_iter().next();
        let stopped = match found {
            Some((_, path)) => {
                let last = path.last_state();
                let violation = last.violation.clone().or_else(|| self.stuck(last));
                let violation = violation.expect("a failed claim has a violation");
                Stopped::Violation { violation, path: path.into_actions() }
            }
            None if out_of_time || generated >= search.limit => Stopped::Limit,
            None => Stopped::Exhausted,
        };
        let never = self.config.sometimes.iter().filter(|name| self.bench.times(**name) == 0).map(|name| name.name());
        Found {
            stopped,
            unique,
            generated,
            depth: checker.max_depth() as u64,
            took,
            steps: self.steps.remembered() as u64,
            never: never.chain((!self.has_finished_operations()).then_some("the end of `sequence`")).collect(),
            estimate: None,
        }
    }
}
