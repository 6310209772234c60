//! What a command has done after its failed requests.

use std::time::{Duration, Instant};

use tribunal_contract::SortedSet;
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_server::faults::Logged;

/// The requests of a command, and its start and end.
pub(super) struct Timeline {
    pub(super) requests: Vec<Logged>,
    pub(super) began: Instant,
    pub(super) ended: Instant,
}

fn has_succeeded(request: &Logged) -> bool {
    request.response.is_some_and(|(_, error)| error == ErrorCode::None)
}

impl Timeline {
    /// The times of the requests that a fault has made fail.
    fn failures(&self) -> impl DoubleEndedIterator<Item = Instant> {
        self.requests.iter().filter(|request| request.injected && !has_succeeded(request)).map(|request| request.at)
    }

    fn of_api(&self, api: ApiKey) -> impl DoubleEndedIterator<Item = &Logged> {
        self.requests.iter().filter(move |request| request.api == api)
    }

    /// The time from the first failed request to the command's end. It is the longest there is if none has failed.
    pub(super) fn since_first_failure(&self) -> Duration {
        self.failures().next().map_or(Duration::MAX, |at| self.ended.saturating_duration_since(at))
    }

    /// The time from the last failed request to the command's end. It is the longest there is if none has failed.
    pub(super) fn since_last_failure(&self) -> Duration {
        self.failures().next_back().map_or(Duration::MAX, |at| self.ended.saturating_duration_since(at))
    }

    /// Whether the command has read this topic, and was still fetching after this time. The time of its retries does not count.
    pub(super) fn has_read_beyond(&self, topic: &str, time: Duration) -> bool {
        let retrying = self.since_first_failure() - self.since_last_failure();
        let has_read_topic = self.of_api(ApiKey::Fetch).any(|fetch| fetch.topics.iter().any(|name| name == topic));
        let last_fetch = self.of_api(ApiKey::Fetch).next_back();
        has_read_topic && last_fetch.is_some_and(|fetch| fetch.at > self.began + time + retrying)
    }

    /// Whether the command has read another topic before its send to `output` failed, and has not committed that input. A new
    /// process would then get the input again.
    pub(super) fn has_uncommitted_input(&self, output: &str) -> bool {
        let Some(failed_at) = self.failures().next() else { return false };
        let earlier = |api| self.of_api(api).filter(move |request| request.at < failed_at);
        let read = SortedSet::from_iter(earlier(ApiKey::Fetch).flat_map(|fetch| &fetch.topics));
        read.into_iter().filter(|input| *input != output).any(|input| {
            let last_write = earlier(ApiKey::Produce).rfind(|produce| produce.topics.contains(input));
            last_write.is_some_and(|write| !self.has_committed_since(input, write.at))
        })
    }

    fn has_committed_since(&self, topic: &String, since: Instant) -> bool {
        self.of_api(ApiKey::OffsetCommit)
            .any(|commit| commit.at > since && commit.topics.contains(topic) && has_succeeded(commit))
    }
}
