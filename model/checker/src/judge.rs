//! Judges the same properties as every other world. Observations go to [`Invariants`], which is part of the state.
//!
//! Two states differ only in what later verdicts depend on; see the `Hash` of [`Invariants`].

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use tribunal_common::{Obs, ObsKind};
use tribunal_contract::{NodeId, Time};
use tribunal_model::{Groups, Invariants, Reached, Transactions, Violation};

use crate::hash::{Fingerprint, Hashed};
use crate::node::NOW;
use crate::remembered::{Once, Table, key};

/// The state of the properties.
#[derive(Clone, Debug, Hash)]
pub struct Truth {
    /// The invariants of logs, leaders and the quorum.
    pub invariants: Invariants,
    /// The promises about consumer groups.
    pub groups: Groups,
    /// The promises about transactions.
    pub transactions: Transactions,
}

impl Truth {
    /// Takes in an observation of `node`.
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) -> Result<(), Box<Violation>> {
        let seen = self.invariants.observe(at, node, obs);
        let truth = self.invariants.truth();
        let of_groups = self.groups.observe(at, node, obs, None, truth.names());
        seen.and(of_groups).and(self.transactions.observe(at, node, obs, truth.names(), truth))
    }

    /// The process of `node` has ended.
    pub fn on_crash(&mut self, at: Time, node: NodeId, power: bool) {
        self.invariants.on_crash(at, node, power);
        self.groups.on_crash(node);
    }
}

/// The properties after some observations.
#[derive(Clone, Debug)]
pub struct Judged {
    /// Their state.
    pub truth: Hashed<Truth>,
    /// A property that the observations violate, if any.
    pub violation: Option<Arc<Violation>>,
}

/// An event that changes the state of the properties.
#[derive(Clone, Debug, Hash)]
enum News<'a> {
    Crash(bool),
    Observed(&'a Hashed<Vec<Obs>>),
    Start,
}

/// The number of remembered verdicts at which all are forgotten.
const MAX_REMEMBERED: usize = 20_000;

/// Remembered verdicts, and counts of all observations.
#[derive(Default)]
pub struct Bench {
    known: Mutex<Known>,
    reached: Mutex<Reached>,
    has_excused_loss: AtomicBool,
}

#[derive(Default)]
struct Known {
    verdicts: Table<Judged>,
    truths: Once<Hashed<Truth>>,
}

impl core::fmt::Debug for Bench {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str("Bench")
    }
}

impl Bench {
    /// Judges the observations of a node.
    pub fn observed(&self, truth: &Hashed<Truth>, node: NodeId, observed: &Hashed<Vec<Obs>>) -> Judged {
        self.after_news(truth, node, &News::Observed(observed))
    }

    /// Judges the end of a process.
    pub fn crashed(&self, truth: &Hashed<Truth>, node: NodeId, power: bool) -> Judged {
        self.after_news(truth, node, &News::Crash(power))
    }

    /// Judges the start of a process.
    pub fn started(&self, truth: &Hashed<Truth>, node: NodeId) -> Judged {
        self.after_news(truth, node, &News::Start)
    }

    /// Counts observations from now on.
    pub fn open(&self) {
        if let Ok(mut reached) = self.reached.lock() {
            *reached = Reached::new();
        }
        // Verdicts remembered from the way to the initial state are dropped, because their observations must be counted
        // if they happen again.
        if let Ok(mut known) = self.known.lock() {
            *known = Known::default();
        }
    }

    /// The number of observations of a kind in all computed steps so far.
    pub fn times(&self, kind: ObsKind) -> u64 {
        self.reached.lock().map_or(0, |reached| reached.count(kind))
    }

    /// Whether committed records were lost in some state without a violation, which only an unclean election allows.
    pub fn has_excused_loss(&self) -> bool {
        self.has_excused_loss.load(Ordering::Relaxed)
    }

    fn after_news(&self, truth: &Hashed<Truth>, node: NodeId, news: &News<'_>) -> Judged {
        let key = key(Fingerprint::of(&(node, news)), truth.fingerprint());
        if let Some(known) = self.known.lock().unwrap_or_else(PoisonError::into_inner).verdicts.get(&key) {
            return known.clone();
        }
        let mut next = Truth::clone(truth);
        let mut violation = None;
        match news {
            News::Crash(power) => next.on_crash(NOW, node, *power),
            News::Start => next.invariants.on_start(node),
            News::Observed(observed) => {
                for obs in observed.iter() {
                    if let Err(broken) = next.observe(NOW, node, obs) {
                        violation.get_or_insert(Arc::new(*broken));
                    }
                    if let Ok(mut reached) = self.reached.lock() {
                        reached.note(obs);
                    }
                }
            }
        }
        if violation.is_none() && next.invariants.truth().has_lost_committed() {
            self.has_excused_loss.store(true, Ordering::Relaxed);
        }
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.verdicts.len() >= MAX_REMEMBERED {
            *known = Known::default();
        }
        let truth = Hashed::new(next);
        let truth = known.truths.same(truth.fingerprint(), &truth);
        let judged = Judged { truth, violation };
        known.verdicts.insert(key, judged.clone());
        judged
    }
}
