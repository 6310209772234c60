//! The effects that a machine may request from its world, except those of the disk.

use crate::{ConnId, Lane, NodeId, Span, TimerId};

/// The client at the other end of an accepted connection, as descriptions show it to people.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Caller<'a> {
    /// The name that the client gives itself. Empty if it gives none.
    pub name: &'a str,
    /// The host that the client calls from. Empty if the world has no hosts.
    pub host: &'a str,
}

/// The world from the view of a machine during one step. Every call takes effect at once.
///
/// `M` is the message type, and `O` the type of observations (see [`Effects::observe`]).
pub trait Effects<M, O> {
    /// Sends `msg` on `conn`. On a connection that is already gone the message is lost without an error, as with TCP.
    /// The loss appears as `Event::Down`.
    fn send(&mut self, conn: ConnId, msg: M);

    /// Closes `conn`. Messages sent before still arrive. The peer then gets `Event::Down`, and this machine does not.
    fn close(&mut self, conn: ConnId);

    /// Opens a connection to `peer` on `lane`. The result is `Event::Up` or `Event::Refused`.
    fn connect(&mut self, peer: NodeId, lane: Lane);

    /// Fires `Event::Timer(id)` once, after a time in `min..=max` that the *world* chooses. Replaces a timer with the
    /// same id. The call must be cheap, because every fetch makes it.
    fn set_timer(&mut self, id: TimerId, min: Span, max: Span);

    /// Cancels a timer. Does nothing if it is not set.
    fn cancel_timer(&mut self, id: TimerId);

    /// Reports an observation. It feeds the invariants, the history, `sometimes` properties and coverage, and costs
    /// nothing in a world that does not judge.
    fn observe(&mut self, observation: O);

    /// Chooses a number in `0..n`, where every choice is right. `n` is at least 1.
    ///
    /// The simulator draws it from the seed, the checker explores every value, and a server chooses at random.
    fn choose(&mut self, n: u32) -> u32;

    /// The client at the other end of an accepted connection. Unknown unless a world says otherwise, so no decision may
    /// depend on it.
    fn caller(&self, conn: ConnId) -> Caller<'_> {
        let _ = conn;
        Caller::default()
    }

    /// Whether to take a rare path: one that is as right as the usual one and seldom happens by itself (like
    /// FoundationDB's BUGGIFY). `site` is the number of the path in the machine's own list.
    ///
    /// The simulator decides by a hash of the seed, the node, the site and the number of earlier calls there, if the
    /// run has that site switched on. In every other case, and in servers, the answer is no.
    #[inline]
    fn rare(&mut self, site: u8) -> bool {
        let _ = site;
        false
    }

    /// Says that the machine has taken a noteworthy path. `site` is the number of the path in the machine's own list.
    /// Unlike an observation, a mark is not part of a trace or a recording.
    #[inline]
    fn mark(&mut self, site: u8) {
        let _ = site;
    }

    /// Ends this process by its own decision, like `exit`: after a controlled shutdown, or because it must not continue
    /// (all log directories have failed). Nothing is delivered to it until the world starts it again. `reason` is a
    /// text for people.
    fn halt(&mut self, reason: &'static str);

    /// These effects without their type.
    #[inline(always)]
    fn erased(&mut self) -> crate::DynEffects<'_, M, O>
    where
        Self: Sized,
    {
        crate::DynEffects(self)
    }
}
