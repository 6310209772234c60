//! The blocked commits and the failed clients of a program, as far as its requests show them.

use std::ops::Range;
use std::time::Instant;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_protocol::ApiKey;
use tribunal_server::faults::Logged;
use tribunal_world::external::SeenError;

/// Follows the requests of a program in the order of its log.
#[derive(Default)]
pub(super) struct Calls<'log> {
    /// The first attempt of each transactional id's commit that has no outcome yet.
    commits: SortedMap<&'log str, Instant>,
    /// The clients that have got a fatal error, and have not started again.
    failed: SortedSet<&'log str>,
}

impl<'log> Calls<'log> {
    /// The time of the commit to which this request has brought an outcome, with all its retries.
    pub(super) fn commit(&mut self, request: &'log Logged) -> Option<Range<Instant>> {
        let id = request.groups.last()?.as_str();
        match request.api {
            ApiKey::EndTxn if !request.aborts => {
                let began = *self.commits.entry(id).or_insert(request.at);
                let (ended, _) = request.response.filter(|(_, error)| !error.is_retriable())?;
                self.commits.remove(&id);
                Some(began..ended)
            }
            // The producer has given up or was killed, and the log does not say when.
            ApiKey::EndTxn | ApiKey::InitProducerId => self.commits.remove(&id).and(None),
            _ => None,
        }
    }

    /// The error with which this request has made its client fail.
    pub(super) fn failure(&mut self, request: &'log Logged) -> Option<(Instant, SeenError)> {
        let ((at, error), client) = (request.response?, request.client.as_str());
        if matches!(request.api, ApiKey::InitProducerId | ApiKey::JoinGroup) {
            self.failed.remove(&client);
        }
        let fatal = SeenError::fatal(request.api, error)?;
        self.failed.insert(client).then_some((at, fatal))
    }
}
