//! How far a busy consumer has come through what its library has queued.
//!
//! A library hands out records and errors in the order of their responses. An empty poll shows that nothing is left, but a busy
//! consumer never has one. A record that was fetched after some time shows the same for everything before that time.

use std::collections::BTreeMap;
use std::time::Instant;

use tribunal_common::TopicIdPartition;

/// All that a library can have fetched by some time.
#[derive(Debug)]
pub(super) struct Backlog {
    pub(super) at: Instant,
    /// The greatest high watermark that a fetch had shown for each partition.
    pub(super) high_watermarks: BTreeMap<TopicIdPartition, i64>,
}

impl Backlog {
    /// Whether the library has certainly fetched this record later.
    pub(super) fn precedes(&self, partition: TopicIdPartition, offset: i64) -> bool {
        self.high_watermarks.get(&partition).is_none_or(|high_watermark| offset >= *high_watermark)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_hosts::clock;
    use tribunal_protocol::Uuid;

    use super::*;

    #[test]
    fn only_unexposed_records_follow_a_backlog() {
        let [fetched, unfetched] = [0, 1].map(|partition| TopicIdPartition { topic: Uuid::ZERO, partition });
        let backlog = Backlog { at: clock::now(), high_watermarks: BTreeMap::from([(fetched, 10)]) };
        assert!(!backlog.precedes(fetched, 9));
        assert!(backlog.precedes(fetched, 10));
        assert!(backlog.precedes(unfetched, 0));
    }
}
