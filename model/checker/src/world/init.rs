//! The initial state.

use std::sync::{Arc, OnceLock};

use tribunal_common::timers;

use super::{Action, Budget, State, UNLIMITED, World};
use crate::config::{CheckConfig, Clients};
use crate::hash::Hashed;
use crate::judge::{Bench, Truth};
use crate::node::{Happening, Rules};
use crate::parts::{Client, PartInput, TOPIC};
use crate::remembered::Steps;

/// The actions within which clients must come to rest. A transactional producer needs about a tenth.
const MOST_FIRST_ACTIONS: usize = 10_000;

impl World {
    /// The world of a configuration, without remembered steps.
    pub fn new(config: CheckConfig) -> World {
        let rules = config.rules();
        World::over(config, rules, Arc::new(Steps::default()))
    }

    fn over(config: CheckConfig, rules: Rules, steps: Arc<Steps>) -> World {
        World {
            config,
            rules,
            steps,
            bench: Bench::default(),
            healed: OnceLock::new(),
            prelude: OnceLock::new(),
            most_operations: 0.into(),
        }
    }

    /// A world with the same remembered steps, and without counts of observations.
    pub(crate) fn anew(&self) -> World {
        World::over(self.config.clone(), self.rules.clone(), Arc::clone(&self.steps))
    }

    /// The same world for what happens after faults have ended. Paths do not end early there.
    pub(super) fn healed(&self) -> &World {
        self.healed.get_or_init(|| {
            let mut healed = self.anew();
            healed.config.until = None;
            Box::new(healed)
        })
    }

    /// The initial state. Every process runs. Brokers are registered, unfenced and know the topic, and the followers'
    /// first fetches are in flight. Clients are at rest: members have their assignments, a producer has sent a record.
    /// The steps of `start` have happened.
    pub fn init(&self) -> State {
        let mut state = self.begin();
        for action in self.prelude() {
            state = self.after(&state, *action).expect("what was possible once is possible again");
        }
        // With a planted bug, the search begins wherever the clients have got to.
        if !self.is_at_rest(&state) && !self.config.has_bugs() {
            state.stall("without any fault, the clients do not finish their start");
        }
        state.budgets = self.config.budgets;
        self.bench.open();
        state
    }

    /// The actions from [`World::begin`] to the initial state.
    pub(crate) fn prelude(&self) -> &[Action] {
        self.prelude.get_or_init(|| {
            if !self.config.start.is_empty() {
                // If a planted bug makes a step impossible, the search begins there.
                return self.start_actions().0;
            }
            let (mut state, mut path) = (self.begin(), Vec::new());
            while !self.is_at_rest(&state)
                && path.len() < MOST_FIRST_ACTIONS
                && let Some(action) = self.welcome(&state)
            {
                state = self.after(&state, action).expect("it is possible");
                path.push(action);
            }
            path
        })
    }

    fn clients<'s>(&self, state: &'s State) -> impl Iterator<Item = &'s Client> {
        let nodes = self.config.client_nodes();
        nodes.filter_map(|id| state.nodes[id.index()].part.as_ref().and_then(|part| part.as_client()))
    }

    fn is_at_rest(&self, state: &State) -> bool {
        let has_sent = !self.config.clients.produce() || state.left(Budget::Records) < u8::MAX;
        let is_quiet = || state.wires.iter().all(|wire| wire.ways.iter().all(|way| way.items.is_empty()));
        self.config.clients == Clients::None || has_sent && self.clients(state).all(Client::is_at_rest) && is_quiet()
    }

    /// The next action on the way to the initial state: messages arrive at once, and a wait ends when there is nothing
    /// else to do.
    fn welcome(&self, state: &State) -> Option<Action> {
        let mut actions = Vec::new();
        self.possible(state, &mut actions);
        let has_sent = state.left(Budget::Records) < u8::MAX;
        let rank = |action: &Action| match action {
            Action::Deliver(_, _, 0) | Action::Metadata(_) | Action::Sync(..) => Some(0),
            Action::Produce(_) if !has_sent => Some(1),
            Action::Timer(_, id, 0) => match id.class {
                timers::COORDINATOR_LOAD | timers::TRANSACTION_LOAD => Some(2),
                timers::CLIENT_BACKOFF | timers::CLIENT_METADATA | timers::PRODUCER_ID | timers::PRODUCER_BATCH => {
                    Some(3)
                }
                timers::TRANSACTION_MARKERS | timers::TRANSACTION_EARLY => Some(3),
                timers::GROUP_REBALANCE => Some(4),
                timers::GROUP_MEMBER => Some(5),
                // A follower asks for a new partition only with its next fetch.
                timers::FETCH_PARKED | timers::FETCHER_BACKOFF => Some(6),
                _ => None,
            },
            _ => None,
        };
        actions.into_iter().filter(|action| rank(action).is_some()).min_by_key(rank)
    }

    /// The state in which every process has started.
    pub(crate) fn begin(&self) -> State {
        let node = Hashed::new(self.rules.node());
        let mut state = State {
            nodes: vec![node; self.rules.machines.len()],
            wires: Vec::new(),
            feeds: vec![Vec::new(); self.config.nodes.into()],
            cuts: 0,
            operations: 0,
            budgets: self.config.budgets,
            truth: Hashed::new(self.config.truth()),
            violation: None,
        };
        if let Some(controller) = self.controller() {
            self.happen(&mut state, controller, Happening::Start, 0);
        }
        // All processes start before any is told anything, so that no connection is refused.
        for node in self.members() {
            self.happen(&mut state, node, Happening::Start, 0);
        }
        for node in self.members() {
            self.introduce(&mut state, node);
        }
        self.name_topic(&mut state, TOPIC);
        for (topic, leader) in self.config.clients.topics() {
            if let Some(controller) = self.controller() {
                self.happen(&mut state, controller, Happening::Input(PartInput::Create(topic, *leader)), 0);
                self.name_topic(&mut state, topic);
            }
        }
        for client in self.config.client_nodes() {
            self.happen(&mut state, client, Happening::Start, 0);
        }
        if self.config.clients != Clients::None {
            // Nothing is limited on the way to the initial state.
            state.budgets = [UNLIMITED; Budget::ALL.len()];
        }
        state
    }

    /// Lets violations call a topic by its name.
    fn name_topic(&self, state: &mut State, name: &'static str) {
        let topic = self.controller().and_then(|at| {
            let active = state.nodes[at.index()].part.as_ref()?.as_controller()?;
            active.image().topic_id(&tribunal_protocol::Str::from_static(name))
        });
        if let Some(topic) = topic {
            let mut named = Truth::clone(&state.truth);
            named.invariants.name_topic(topic, name);
            state.truth = Hashed::new(named);
        }
    }

    /// The same state with enough timers to heal.
    pub(super) fn unlimited(state: &State) -> State {
        let mut free = state.clone();
        let timers = [Budget::Backoffs, Budget::Calls, Budget::Checks, Budget::Elections, Budget::Fences];
        for budget in timers.into_iter().chain([Budget::FetchTimeouts, Budget::Returns]) {
            free.budgets[budget as usize] = u8::MAX;
        }
        free
    }
}
