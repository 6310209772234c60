//! The records of a workload, and when each is due.

use std::sync::Arc;

use tribunal_client::ProducerRecord;
use tribunal_contract::Span;
use tribunal_protocol::Str;
use tribunal_records::Header;

use super::values::{self, Values};

/// The records to send.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Source {
    /// Generated records at a fixed rate.
    Generated(Generated),
    /// The given records, each at its due time.
    Given(Arc<[DueRecord]>),
}

/// Generated records.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Generated {
    /// The topic.
    pub topic: Str,
    /// The partition; none leaves the choice to the partitioner.
    pub partition: Option<i32>,
    /// The time from one record to the next. The first is sent at the workload's zero.
    pub interval: Span,
    /// The due time of each record after the workload's zero, in order. It replaces `interval`.
    pub at: Option<Arc<[Span]>>,
    /// The number of records. For a workload with a length, that is the length divided by the interval, rounded up.
    pub count: u64,
    /// The number of distinct keys, used in turn; none sends records without key.
    pub keys: Option<u32>,
    /// Every n-th record has a null value; 0 if none has.
    pub null_every: u32,
    /// The number of headers of a record.
    pub headers: u32,
    /// The form of the values.
    pub values: Values,
    /// The least and the greatest size of a value, in bytes.
    pub value_size: (u32, u32),
}

/// A record and its due time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DueRecord {
    /// The due time after the workload's zero. It is not before that of the previous record.
    pub due: Span,
    /// The record.
    pub record: ProducerRecord,
}

impl Source {
    /// The number of records.
    pub fn count(&self) -> u64 {
        match self {
            Source::Generated(generated) => generated.count,
            Source::Given(records) => records.len() as u64,
        }
    }

    /// The due time of record `n`, after the workload's zero.
    pub fn due(&self, n: u64) -> Span {
        match self {
            Source::Generated(Generated { at: Some(at), .. }) => at.get(n as usize).copied().unwrap_or_default(),
            Source::Generated(generated) => generated.interval.times(n),
            Source::Given(records) => records.get(n as usize).map_or(Span::ZERO, |record| record.due),
        }
    }

    /// Record `n`, which is below [`Source::count`]. `choose` draws a number below its argument.
    pub fn record(&self, n: u64, choose: impl FnOnce(u32) -> u32) -> ProducerRecord {
        let generated = match self {
            Source::Given(records) => return records[n as usize].record.clone(),
            Source::Generated(generated) => generated,
        };
        let is_null =
            generated.null_every > 0 && n % u64::from(generated.null_every) == u64::from(generated.null_every) - 1;
        let (min, max) = generated.value_size;
        let size = if max > min { min + choose(max - min + 1) } else { min };
        let header = |number| Header::new(&format!("header-{number}"), Some(n.to_string().into()));
        ProducerRecord {
            topic: generated.topic.clone(),
            partition: generated.partition,
            timestamp: None,
            key: generated.keys.map(|keys| values::generated_key(n % u64::from(keys.max(1)))),
            value: (!is_null).then(|| generated.values.value(n, size as usize)),
            headers: (0..generated.headers).map(header).collect(),
        }
    }
}
