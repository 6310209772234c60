//! Injected outages.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use tribunal_host::lock;

/// Counts HTTP requests, and decides which of them fail with status 503.
#[derive(Debug, Default)]
pub struct Outages(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    requests: u32,
    planned: Vec<(u32, Duration)>,
    until: Option<Instant>,
}

impl Outages {
    /// Plans an outage that begins with the `nth` request, counted from 1.
    pub fn plan(&self, nth: u32, lasts: Duration) {
        lock(&self.0).planned.push((nth, lasts));
    }

    /// The number of requests so far.
    pub fn requests(&self) -> u32 {
        lock(&self.0).requests
    }

    /// Counts a request. Returns whether it fails.
    pub(crate) fn refuses(&self) -> bool {
        let (state, now) = (&mut *lock(&self.0), Instant::now());
        state.requests = state.requests.saturating_add(1);
        let begun = state.planned.iter().filter(|(nth, _)| *nth == state.requests);
        state.until = begun.map(|(_, lasts)| now + *lasts).chain(state.until).max();
        state.until.is_some_and(|until| now < until)
    }
}
