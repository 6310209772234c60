//! Bounded liveness: a state makes progress once its faults end.
//!
//! From the state, cuts are healed and processes start. Then everything happens in turn: deliveries, syncs, metadata.
//! When nothing else is left, time passes until the next timer. A record that is written then must be committed within
//! a bound.

use std::sync::Arc;

use tribunal_common::timers;
use tribunal_contract::{NodeId, SortedMap, TimerId};
use tribunal_model::Violation;

use super::{Action, Budget, State, World};
use crate::cluster::{Cluster, Next, Progress};
use crate::config::Machines;
use crate::node::NOW;

/// The armed timers and when each is due. Time is counted in retries, and passes only when there is nothing else to do.
#[derive(Default)]
struct Clock {
    now: u32,
    due: SortedMap<(NodeId, TimerId), u32>,
}

/// The duration of a timer, in retries, in roughly Kafka's ratios. Where a node would draw a random duration, it
/// depends on the id here, so that two candidates do not collide for ever.
fn length(node: NodeId, class: u8) -> u32 {
    match class {
        timers::SESSION => 18,
        timers::QUORUM_CALL | timers::FETCHER_CALL => 8,
        timers::QUORUM_FETCH | timers::QUORUM_CHECK => 12 + 2 * node.0,
        timers::QUORUM_ELECTION => 20 + 5 * node.0,
        _ => 1,
    }
}

impl Clock {
    /// The action of the armed timer that is due next.
    fn next(&mut self, cluster: &impl Cluster, actions: &[Action]) -> Option<Action> {
        let set: SortedMap<(NodeId, TimerId), Action> = actions
            .iter()
            .filter_map(|action| match action {
                Action::Timer(node, id, 0) => Some(((*node, *id), *action)),
                _ => None,
            })
            .collect();
        self.due.retain(|timer, _| set.contains_key(timer));
        for (node, id) in set.keys() {
            if cluster.is_of_use(*id) {
                self.due.entry((*node, *id)).or_insert(self.now + length(*node, id.class));
            }
        }
        let (timer, due) = self.due.iter().min_by_key(|(_, due)| **due).map(|(timer, due)| (*timer, *due))?;
        self.now = self.now.max(due);
        self.due.remove(&timer);
        set.get(&timer).copied()
    }
}

impl World {
    /// Returns the violation if the world makes no progress from `state` once its faults have ended.
    pub(crate) fn gets_on(&self, state: &State) -> Option<Arc<Violation>> {
        self.goes_on(state, |_, _| ())
    }

    /// Like [`World::gets_on`], and calls `happens` with every action and the state before it.
    pub(crate) fn goes_on(&self, state: &State, happens: impl FnMut(&State, Action)) -> Option<Arc<Violation>> {
        self.healed().runs_on(state, happens)
    }

    fn runs_on(&self, state: &State, mut happens: impl FnMut(&State, Action)) -> Option<Arc<Violation>> {
        let mut state = Self::unlimited(state);
        state.cuts = 0;
        let (mut progress, mut clock) = (Progress::default(), Clock::default());
        for turn in 0..Progress::BOUND {
            // Violations of other properties are left to the search.
            if state.violation.is_some() {
                return None;
            }
            match progress.next(&self.cluster(&state)) {
                Next::Committed => return None,
                Next::Wait => {}
                Next::Write(node) => {
                    state.budgets[Budget::Records as usize] = 1;
                    let write = match self.config.machines {
                        Machines::Quorum => Action::Append(node),
                        Machines::Replicas => Action::Produce(node),
                    };
                    state = self.after_each(&state, write, &mut happens)?;
                    progress.wrote(node, &self.cluster(&state));
                    // A single replica commits at once, and may have nothing left to do.
                    continue;
                }
            }
            let Some(action) = self.calm(&state, turn, &mut clock) else { break };
            state = self.after_each(&state, action, &mut happens)?;
        }
        Some(Arc::new(Progress::broken(NOW)))
    }

    /// The next action when nothing fails. Timers come last.
    fn calm(&self, state: &State, turn: usize, clock: &mut Clock) -> Option<Action> {
        let mut actions = Vec::new();
        self.possible(state, &mut actions);
        let rank = |action: &Action| match action {
            Action::Start(_) => Some(0),
            Action::Deliver(_, _, 0) | Action::Metadata(_) | Action::Sync(..) => Some(1),
            Action::Heartbeat(_) => Some(2),
            _ => None,
        };
        let Some(best) = actions.iter().filter_map(rank).min() else {
            return clock.next(&self.cluster(state), &actions);
        };
        actions.retain(|action| rank(action) == Some(best));
        // Each kind of action gets its turn, so that none waits for ever.
        Some(actions[turn % actions.len()])
    }
}
