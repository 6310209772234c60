//! The interface to the world that a client gets with each event.

use tribunal_contract::Time;

/// The world for the duration of one event. A client needs no disk.
#[derive(Debug)]
pub struct ClientIo<'a, F> {
    /// This node's wall clock. It stamps records, and no decision depends on it.
    pub now: Time,
    /// The interface for messages, timers, observations and choices.
    pub fx: &'a mut F,
}

/// The [`ClientIo`] of any world. Private functions take it, so that they are compiled once.
pub type DynClientIo<'a> = ClientIo<'a, tribunal_common::DynFx<'a>>;
