//! committed-offsets-kept: a library's automatic commits cover only the records of earlier polls.

use core::ops::Range;

use tribunal_contract::SortedMap;
use tribunal_protocol::Str;

/// The polls and commits of one member, across its restarts. Commits name their topic, so partitions are known by name.
#[derive(Debug, Default)]
pub struct AutoCommits(SortedMap<(Str, i32), Partition>);

#[derive(Debug, Default)]
struct Partition {
    /// The highest offset that the member could rightly commit at any time. A commit of it may still be on its way.
    allowed: i64,
    /// The records of the last poll, while the application works on them.
    unprocessed: Option<Range<i64>>,
    /// The last commit since the application's last call. It may be seen before the result of a poll.
    requested: Option<i64>,
}

impl AutoCommits {
    fn partition(&mut self, topic: &str, partition: i32) -> &mut Partition {
        self.0.entry((topic.into(), partition)).or_default()
    }

    /// The application calls its library, so it has processed the records of the last poll.
    pub fn called(&mut self) {
        for one in self.0.values_mut() {
            let end = one.unprocessed.take().map_or(0, |records| records.end);
            (one.allowed, one.requested) = (one.allowed.max(end), None);
        }
    }

    /// A coordinator has given the member this committed offset.
    pub fn fetched(&mut self, topic: &str, partition: i32, offset: i64) {
        let one = self.partition(topic, partition);
        one.allowed = one.allowed.max(offset);
    }

    /// A poll has returned this record. Returns what the library has done wrong.
    pub fn polled(&mut self, topic: &str, partition: i32, offset: i64) -> Option<String> {
        let one = self.partition(topic, partition);
        one.unprocessed.get_or_insert(offset..offset).end = offset + 1;
        one.check(topic, partition)
    }

    /// The library has sent a commit. Returns what it has done wrong.
    pub fn requested(&mut self, topic: &str, partition: i32, offset: i64) -> Option<String> {
        let one = self.partition(topic, partition);
        one.requested = Some(offset);
        one.check(topic, partition)
    }
}

impl Partition {
    fn check(&self, topic: &str, partition: i32) -> Option<String> {
        let (offset, records) = self.requested.zip(self.unprocessed.as_ref())?;
        let first = records.start.max(self.allowed);
        (first < offset && offset <= records.end).then(|| {
            format!(
                "commits offset {offset} of {topic}/{partition} before its application has processed offset {first}"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_waits_for_the_next_call() {
        let mut member = AutoCommits::default();
        assert_eq!(
            [member.polled("t", 0, 4), member.requested("t", 0, 4), member.requested("t", 1, 5)],
            [None, None, None]
        );
        let wrong = member.requested("t", 0, 5).unwrap();
        assert_eq!(wrong, "commits offset 5 of t/0 before its application has processed offset 4");
        member.called();
        assert_eq!([member.requested("t", 0, 5), member.requested("t", 0, 6)], [None, None]);
        assert!(member.polled("t", 0, 5).is_some(), "the commit has overtaken the result of the poll");
    }

    #[test]
    fn a_late_commit_may_cover_records_that_are_read_again() {
        let mut member = AutoCommits::default();
        member.polled("t", 0, 4);
        member.fetched("t", 1, 5);
        member.called();
        for partition in [0, 1] {
            assert_eq!([member.polled("t", partition, 4), member.requested("t", partition, 5)], [None, None]);
        }
    }
}
