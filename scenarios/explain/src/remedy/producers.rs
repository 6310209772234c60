//! The remedies for a producer's settings that decide a phase of a slow send. Their new values depend on the present ones.

use tribunal_client::ProducerConfig;
use tribunal_contract::Span;
use tribunal_language::{Producer, Workload};

use super::edit::{Edit, Key, Place};
use super::list::Remedy;
use super::setup::{Setup, Strength};
use crate::setting::Setting;

impl Setup<'_> {
    /// The edits of a remedy for slow sends, one for each producer that it changes. Empty for any other remedy.
    pub(super) fn producer_edits(&self, remedy: Remedy, strength: Strength) -> Vec<Edit> {
        let Strength::Factor(factor) = strength else { return Vec::new() };
        let mut edits = Vec::new();
        for (index, workload) in self.workloads.iter().enumerate() {
            if let Workload::Producer(producer) = workload
                && self.slow_topic.is_none_or(|topic| topic == producer.topic)
            {
                edits.extend(producer_edit(remedy, producer, Place::Workload(index), factor * factor));
            }
        }
        edits
    }
}

/// The edit that a remedy for slow sends makes in one producer. Sizes grow by `growth`, and the other settings get their defaults.
/// `None` if that changes nothing, or for any other remedy.
fn producer_edit(remedy: Remedy, producer: &Producer, place: Place, growth: u64) -> Option<Edit> {
    let usual = Producer::default();
    let number =
        |key, setting: Setting, value: u64| Edit::new(vec![place], key, value, format!("{}={value}", setting.name()));
    let time = |key, setting: Setting, value: Span| {
        Edit::new(vec![place], key, format!("\"{value:?}\""), setting.millis(value))
    };
    match remedy {
        Remedy::LargerBatches => Some(number("batch_size", Setting::BatchSize, larger_batch_size(producer, growth)?)),
        Remedy::LargerBuffer => {
            let name = Setting::BufferMemory.name();
            let bytes = buffer_memory(producer).saturating_mul(growth);
            Some(Edit { key: Key::ProducerSetting(name), ..number(name, Setting::BufferMemory, bytes) })
        }
        // Without idempotence, more requests in flight could reorder records.
        Remedy::MoreInFlight if producer.max_in_flight < usual.max_in_flight && producer.is_idempotent() => {
            Some(number("max_in_flight", Setting::InFlight, usual.max_in_flight.into()))
        }
        Remedy::ShorterBackoff if producer.retry_backoff > usual.retry_backoff => {
            Some(time("retry_backoff", Setting::RetryBackoff, usual.retry_backoff))
        }
        Remedy::ShorterLinger if producer.linger > usual.linger => Some(time("linger", Setting::Linger, usual.linger)),
        _ => None,
    }
}

/// A producer's `batch.size` times `growth`, as far as its other limits allow. `None` if they allow no larger one.
fn larger_batch_size(producer: &Producer, growth: u64) -> Option<u64> {
    let wanted = producer.batch_size.max(Producer::default().batch_size / 4) * growth;
    // Half of a request leaves a batch below the default of `max.message.bytes`. Java refuses one above the buffer.
    let allowed = (producer.max_request_size / 2).min(buffer_memory(producer));
    Some(wanted.min(allowed)).filter(|size| *size > producer.batch_size)
}

/// A producer's `buffer.memory` in bytes: its own, or the client's default.
pub fn buffer_memory(producer: &Producer) -> u64 {
    producer.settings.get("buffer.memory").unwrap_or(ProducerConfig::new(Vec::new()).buffer_memory)
}
