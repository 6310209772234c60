//! The application of a listener: a handler that fails at some records, always at the same ones.

use tribunal_contract::Span;
use tribunal_language::{Failures, Listener};
use tribunal_patterns::{Attempt, Failure, Handler, Origin, Received, attempt};
use tribunal_sim::stable_hash;

/// A handler that fails by rule. Whether a record fails depends only on its key and on where it was first written, so it
/// is the same for every member, and after a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rule {
    fail_percent: u64,
    fail_every: Option<i64>,
    fail_keys: Vec<String>,
    fatal_percent: u64,
    /// How often the handler fails at such a record. None if it always does.
    failures: Option<u32>,
    /// The time that it works on a record, from and to.
    work: (Span, Span),
}

impl Rule {
    /// The handler of a scenario's listener.
    pub fn new(listener: &Listener, work: (Span, Span)) -> Rule {
        Rule {
            fail_percent: u64::from(listener.fail_percent),
            fail_every: listener.fail_every.map(i64::from),
            fail_keys: listener.fail_keys.clone(),
            fatal_percent: u64::from(listener.fatal_percent),
            failures: match listener.failures {
                Failures::Always => None,
                Failures::Times(times) => Some(times),
            },
            work,
        }
    }
}

impl Handler for Rule {
    fn handle(&mut self, record: &Received, current: Attempt) -> Result<(), Failure> {
        let origin = Origin::of(&record.headers);
        let place = origin.as_ref().map_or((record.topic.as_str(), record.partition, record.offset), |origin| {
            (origin.topic.as_str(), origin.partition, origin.offset)
        });
        let lot = stable_hash(&place);
        let number = attempt(record).max(current.number);
        let is_struck = lot % 100 < self.fail_percent
            || self.fail_every.is_some_and(|every| (place.2 + 1) % every == 0)
            || self.fail_keys.iter().any(|key| record.key.as_deref() == Some(key.as_bytes()));
        if !is_struck || self.failures.is_some_and(|failures| number > failures) {
            return Ok(());
        }
        Err(match lot / 100 % 100 < self.fatal_percent {
            true => Failure::new("java.lang.ClassCastException", "the value is of another type"),
            false => Failure::new("java.util.concurrent.TimeoutException", "the service does not answer"),
        })
    }

    fn work(&self) -> (Span, Span) {
        self.work
    }
}

#[cfg(test)]
mod tests {
    use tribunal_contract::Time;
    use tribunal_records::TimestampType;

    use super::*;

    #[test]
    fn a_handler_fails_at_every_nth_offset_and_at_named_keys() {
        let listener =
            Listener { fail_percent: 0, fail_every: Some(4), fail_keys: vec!["key-1".into()], ..Listener::default() };
        let mut rule = Rule::new(&listener, (Span::ZERO, Span::ZERO));
        let fails = |offset: &i64| {
            let record = Received {
                topic: "orders".into(),
                partition: 0,
                offset: *offset,
                leader_epoch: 0,
                timestamp: 0,
                timestamp_type: TimestampType::CreateTime,
                key: Some(format!("key-{offset}").into()),
                value: None,
                headers: Vec::new(),
            };
            rule.handle(&record, Attempt { number: 1, now: Time(0) }).is_err()
        };
        assert_eq!((0..9).filter(fails).collect::<Vec<_>>(), [1, 3, 7]);
    }
}
