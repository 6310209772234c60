//! An application whose tasks run on another executor.

use std::task::Waker;

use tribunal_common::timers;
use tribunal_contract::{Event, TimerId};

use crate::Context;

/// The world's end of [`Application::detached`](crate::Application::detached).
#[derive(Debug)]
pub struct Detached(pub(crate) Context);

impl Detached {
    /// The context for the other executor's tasks.
    pub fn context(&self) -> Context {
        self.0.clone()
    }

    /// An event that makes the machine perform the tasks' calls, if there are any. Otherwise the next call wakes `waker`.
    pub fn poll_event<M, I>(&self, waker: &Waker) -> Option<Event<M, I>> {
        let shared = self.0.shared();
        shared.on_ask.set(Some(waker.clone()));
        // No sleep has this timer.
        let event = Event::Timer(TimerId { class: timers::APPLICATION, index: u32::MAX });
        (!shared.asks.borrow().is_empty()).then_some(event)
    }
}
