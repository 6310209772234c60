//! The limits on a log's unsynced records, between "every write" and "never".

use tribunal_contract::Span;

use crate::BrokerConfig;

/// `flush.messages` and `flush.ms` of a topic. The default has neither limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct FlushIntervals {
    /// The number of unsynced records at which an append waits for a sync. 1 is [`crate::FlushPolicy::EveryWrite`] instead.
    pub messages: Option<i64>,
    /// The time since the last sync after which the flush scheduler begins one.
    pub time: Option<Span>,
}

impl FlushIntervals {
    /// From the values of the two settings.
    pub fn parse(messages: Option<&str>, millis: Option<&str>) -> FlushIntervals {
        let messages = messages.and_then(|text| text.trim().parse().ok());
        FlushIntervals { messages: messages.filter(|count| (2..i64::MAX).contains(count)), time: millis.and_then(span) }
    }
}

const FLUSH_INDEXES: &str = "internal.log.flush.indexes";

impl BrokerConfig {
    /// Lets a write that waits for a flush also wait for the syncs of both indexes, and the followers for all three, as on Kafka.
    pub fn flush_indexes(&mut self) {
        self.give(FLUSH_INDEXES, "true");
    }

    /// Whether [`BrokerConfig::flush_indexes`] has been called.
    pub fn flushes_indexes(&self) -> bool {
        self.given(FLUSH_INDEXES).is_some()
    }

    /// `log.flush.scheduler.interval.ms`. `None` is Kafka's default, with which `flush.ms` is never checked.
    pub fn flush_scheduler_interval(&self) -> Option<Span> {
        self.given("log.flush.scheduler.interval.ms").and_then(span).filter(|interval| *interval > Span::ZERO)
    }
}

/// `None` for a time that no timer can hold.
fn span(millis: &str) -> Option<Span> {
    let nanos = millis.trim().parse::<i64>().ok()?.max(0).checked_mul(1_000_000)?;
    Some(Span::from_nanos(nanos as u64))
}
