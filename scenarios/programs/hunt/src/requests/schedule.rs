//! The faults of one trial: which may go together, and which are tried late.

use super::effect::Effect;
use super::targets::Injection;

/// What a fault adds that resembles one that has failed or was slow.
pub(crate) const RESEMBLES: u32 = 200;

/// What a fault adds whose topic no delivery compares, such as a framework's status topic.
pub(crate) const SIDE_TOPIC: u32 = 200;

pub(crate) type Schedule = Vec<Injection>;

/// Whether a correct program with default retries and timeouts should survive these faults together.
pub(crate) fn is_fair(schedule: &[Injection]) -> bool {
    let alike = |one: &Injection| schedule.iter().filter(|other| other.selector.api == one.selector.api).count();
    let mut closing = schedule.iter().filter(|one| {
        matches!(one.effect, Effect::Failover { .. } | Effect::Late | Effect::LostRequest | Effect::LostResponse)
    });
    // franz-go gives up if a new connection closes at its first request, an InitProducerId: it suspects missing SASL.
    (closing.clone().count() <= 1 || closing.all(|one| one.selector.api != "InitProducerId"))
        && (schedule.len() == 1 || !schedule.iter().any(|one| one.effect.is_refusal()))
        && schedule.iter().filter(|one| one.effect.is_long()).count() <= 1
        && schedule.iter().all(|one| alike(one) <= if one.effect.is_long() { 1 } else { 2 })
}
