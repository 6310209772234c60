//! The times in which messages queue because a bandwidth is used up.

use tribunal_contract::{NodeId, SortedMap, Span, Time};

/// A time in which the messages from one node to another waited for bandwidth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Saturation {
    /// The sender and the receiver.
    pub link: [NodeId; 2],
    /// The machine whose bandwidth caused the longest wait; none if it was the link's own.
    pub machine: Option<NodeId>,
    /// When the first of these messages was sent.
    pub since: Time,
    /// When the last one had passed.
    pub until: Time,
    /// The longest wait.
    pub longest: Span,
}

impl Saturation {
    /// The shortest wait that counts.
    pub(crate) const LEAST_WAIT: Span = Span::from_millis(250);
}

/// Waits that are at most this far apart belong to one saturation.
const GAP: Span = Span::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(crate) struct Saturations(SortedMap<[NodeId; 2], Vec<Saturation>>);

impl Saturations {
    /// Notes that a message has entered a queue at `since`, and leaves it at `until`.
    pub(super) fn note(&mut self, link: [NodeId; 2], machine: Option<NodeId>, since: Time, until: Time) {
        let longest = until.since(since);
        if longest < Saturation::LEAST_WAIT {
            return;
        }
        let all = self.0.entry(link).or_default();
        match all.last_mut().filter(|last| since <= last.until + GAP) {
            Some(last) => {
                last.until = last.until.max(until);
                if longest > last.longest {
                    (last.longest, last.machine) = (longest, machine);
                }
            }
            None => all.push(Saturation { link, machine, since, until, longest }),
        }
    }

    /// The end of a link's last saturation.
    #[inline]
    pub(crate) fn end(&self, link: [NodeId; 2]) -> Option<Time> {
        Some(self.0.get(&link)?.last()?.until)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Saturation> {
        self.0.values().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_wait_saturates_and_only_its_link() {
        let (mut all, [a, b], at) = (Saturations::default(), [1, 2].map(NodeId), |ms| Time(0) + Span::from_millis(ms));
        all.note([a, b], None, at(0), at(249));
        assert_eq!(all.end([a, b]), None);
        all.note([a, b], None, at(100), at(350));
        all.note([a, b], Some(b), at(400), at(900));
        all.note([a, b], None, at(2_000), at(2_300));
        assert_eq!((all.end([a, b]), all.end([b, a])), (Some(at(2_300)), None));
        let found = Vec::from_iter(all.all().map(|one| (one.since, one.until, one.machine)));
        assert_eq!(found, [(at(100), at(900), Some(b)), (at(2_000), at(2_300), None)]);
    }
}
