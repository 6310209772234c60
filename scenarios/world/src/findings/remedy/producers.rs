//! Changes of the producer's settings that decide a phase of a slow send.

use tribunal_contract::Span;
use tribunal_language::{Plan, Producer, Workload};

use super::Setting;

/// A plan in which the producers of `topic` have a setting changed by a `factor`, and that change as a key. `None` if nothing changes.
pub(super) fn changed(plan: &Plan, topic: Option<&str>, setting: Setting, factor: u64) -> Option<(String, Plan)> {
    let (mut changed, mut text) = (plan.clone(), None);
    for workload in &mut changed.workloads {
        if let Workload::Producer(own) = workload
            && topic.is_none_or(|topic| topic == own.topic)
            && let Some(key) = change(own, setting, factor)
        {
            text.get_or_insert(key);
        }
    }
    Some((format!("{} for producers", text?), changed))
}

fn change(own: &mut Producer, setting: Setting, factor: u64) -> Option<String> {
    let usual = Producer::default();
    let shorten = |key: &str, time: &mut Span, usual: Span| {
        (*time > usual).then(|| {
            *time = usual;
            format!("{key} = \"{usual:?}\"")
        })
    };
    let buffer = crate::build::buffer_memory(own);
    match setting {
        Setting::BatchSize => {
            // Half of a request leaves a batch below the default of `max.message.bytes`. Java refuses one above the buffer.
            let size = (own.batch_size.max(usual.batch_size / 4) * factor).min(own.max_request_size / 2).min(buffer);
            (size > own.batch_size).then(|| {
                own.batch_size = size;
                format!("batch_size = {size}")
            })
        }
        Setting::InFlight => (own.max_in_flight < usual.max_in_flight && own.is_idempotent()).then(|| {
            own.max_in_flight = usual.max_in_flight;
            format!("max_in_flight = {}", own.max_in_flight)
        }),
        Setting::BufferMemory => {
            let bytes = buffer.saturating_mul(factor);
            own.settings.set(setting.name(), bytes);
            Some(format!("\"{}\" = {bytes} in `settings`", setting.name()))
        }
        Setting::Linger => shorten("linger", &mut own.linger, usual.linger),
        Setting::RetryBackoff => shorten("retry_backoff", &mut own.retry_backoff, usual.retry_backoff),
        _ => None,
    }
}
