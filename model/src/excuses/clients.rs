//! The rows for client libraries and outboxes. Their checks pass in what they have seen.

use tribunal_contract::{Span, Time};

use super::{Excuse, ExcuseUses, Excused};
use crate::Property;

/// The further time in which a library gives up its connections to a host that does not answer.
pub(super) const CONNECTS: Span = Span::from_secs(90);

/// `silent-host`, for one client during one outage.
#[derive(Debug, Default)]
pub(crate) struct SilentHost {
    is_counted: bool,
}

impl SilentHost {
    pub(crate) fn bound(usual: Span, is_silent: bool) -> Span {
        if is_silent { usual + CONNECTS } else { usual }
    }

    /// The bound that a wait has exceeded in spite of the excuse.
    pub(crate) fn exceeded(&mut self, waited: Span, usual: Span, is_silent: bool, uses: &ExcuseUses) -> Option<Span> {
        let bound = SilentHost::bound(usual, is_silent);
        if usual < waited && waited <= bound && !std::mem::replace(&mut self.is_counted, true) {
            let event = || "the host of a stopped broker did not even refuse connections".to_owned();
            uses.count(Excuse::SilentHost, Property::ServedInTime, event);
        }
        (waited > bound).then_some(bound)
    }
}

/// A partition that a library has given up.
#[derive(Debug)]
pub(crate) struct Handover {
    pub(crate) owner: String,
    /// The offset after the last record that the owner has polled.
    pub(crate) next: i64,
    pub(crate) is_cooperative: bool,
    pub(crate) was_refused: bool,
}

impl Handover {
    /// Whether the next owner of the partition may begin before `next`.
    pub(crate) fn excuses_repeats(&self, partition: &str, uses: &ExcuseUses) -> bool {
        let (rule, event) = match () {
            () if self.was_refused => (Excuse::RefusedCommit, "while the coordinator refused commits"),
            () if self.is_cooperative => (Excuse::CooperativeRebalance, "in a cooperative rebalance"),
            () => return false,
        };
        uses.count(rule, Property::GroupRepeated, || format!("{} gave up {partition} {event}", self.owner));
        true
    }
}

/// A message that an outbox sends too early or too often.
pub(crate) struct Resend<'a> {
    /// The times of all sends of the message, which end with this one.
    pub(crate) sends: &'a [Time],
    /// How much later this send would have been right. `None` if at no time.
    pub(crate) early_by: Option<Span>,
    /// The time for which a lease lasts at least after a send.
    pub(crate) lease: Span,
    /// How far faults have moved the application's clock.
    pub(crate) clock_error: Span,
    /// The ends of the application's pauses.
    pub(crate) resumed: &'a [Time],
    pub(crate) has_several_pollers: bool,
}

impl Resend<'_> {
    /// The event of the result is a predicate to the application's name.
    pub(crate) fn excuse(&self, property: Property) -> Option<Excused> {
        let follows_pause = |sent: &Time| self.resumed.iter().any(|&end| (end..=end + self.lease).contains(sent));
        // A poller does not store a failure after its lease has ended, so the next attempt is neither counted nor delayed.
        let longest = self.sends.windows(2).map(|pair| pair[1].since(pair[0])).max().unwrap_or_default();
        let lease_left = (property != Property::OneSender).then_some(self.lease - longest);
        let is_by_clock = |error: Span| Span::ZERO < error && error <= self.clock_error;
        let has_lost_lease = lease_left == Some(Span::ZERO) || self.sends.iter().any(follows_pause);
        let rows = [
            (
                Excuse::MovedClock,
                "has a clock that a fault has moved",
                self.early_by.into_iter().chain(lease_left).any(is_by_clock),
            ),
            (Excuse::PausedPoller, "was paused", self.sends.iter().rev().take(2).any(follows_pause)),
            (Excuse::SeveralPollers, "has a poller whose lease has ended", self.has_several_pollers && has_lost_lease),
        ];
        let (rule, event, _) =
            rows.into_iter().find(|(rule, _, is_seen)| *is_seen && rule.properties().contains(&property))?;
        Some(rule.applies(property, event.to_owned()))
    }
}
