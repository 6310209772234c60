//! no-needless-stop: a broker stops, refuses to start or gives up its log directory only for a reason that the world
//! knows: a command, or a fault of its disk that this process may have met.

use tribunal_contract::{NodeId, SortedMap, Time};

use super::{Look, Scene, ending, violation};
use crate::{Property, Violation};

/// A process that has ceased to serve.
#[derive(Clone, Debug)]
struct Stop {
    at: Time,
    node: NodeId,
    /// The start of the process.
    started: Time,
    /// The stop as a predicate to the broker's name.
    what: String,
    /// Whether a command may ask for such a stop.
    is_orderly: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Stops {
    started: SortedMap<NodeId, Time>,
    /// The stops since the last look.
    new: Vec<Stop>,
}

impl Stops {
    pub(super) fn started(&mut self, at: Time, node: NodeId) {
        self.started.insert(node, at);
    }

    pub(super) fn halted(&mut self, at: Time, node: NodeId, reason: &str) {
        self.note(at, node, format!("ends its process ({reason})"), true);
    }

    pub(super) fn offline(&mut self, at: Time, node: NodeId, why: &str) {
        self.note(at, node, format!("takes its log directory offline ({why})"), false);
    }

    pub(super) fn refused(&mut self, at: Time, node: NodeId, why: &str) {
        self.note(at, node, format!("refuses to start ({why})"), false);
    }

    fn note(&mut self, at: Time, node: NodeId, what: String, is_orderly: bool) {
        let started = self.started.get(&node).copied().unwrap_or(Time(0));
        self.new.push(Stop { at, node, started, what, is_orderly });
    }

    pub(super) fn look<S: Scene>(&mut self, look: &Look<'_, S>, found: &mut Vec<Violation>) {
        for Stop { at, node, started, what, is_orderly } in self.new.drain(..) {
            let told = is_orderly && look.scene.told_at(node) >= Some(started);
            if told || look.scene.has_failed_since(node, started) {
                continue;
            }
            let who = look.truth.names.of_node(node);
            let detail = format!("{who} {what}, and no fault has made its disk fail since the process started");
            found.push(ending(violation(Property::NoNeedlessStop, None, at, node, detail), at, what));
        }
    }
}
