//! Injected outages.

use std::path::PathBuf;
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
    count_file: Option<PathBuf>,
}

impl Outages {
    /// Plans an outage that begins with the `nth` request, counted from 1.
    pub fn plan(&self, nth: u32, lasts: Duration) {
        lock(&self.0).planned.push((nth, lasts));
    }

    /// Keeps the number of requests in a file, and goes on from what an earlier process has left there.
    pub fn count_in(&self, file: PathBuf) {
        let state = &mut *lock(&self.0);
        state.requests += std::fs::read_to_string(&file).ok().and_then(|text| text.parse().ok()).unwrap_or(0);
        state.count_file = Some(file);
    }

    /// The number of requests so far.
    pub fn requests(&self) -> u32 {
        lock(&self.0).requests
    }

    /// Counts a request. Returns whether it fails.
    pub(crate) fn refuses(&self) -> bool {
        let (state, now) = (&mut *lock(&self.0), Instant::now());
        state.requests = state.requests.saturating_add(1);
        // A fault may have made the disk fail, which must not fail the request.
        state.count_file.iter().for_each(|file| _ = std::fs::write(file, state.requests.to_string()));
        let begun = state.planned.iter().filter(|(nth, _)| *nth == state.requests);
        state.until = begun.map(|(_, lasts)| now + *lasts).chain(state.until).max();
        state.until.is_some_and(|until| now < until)
    }
}
