//! What a move has changed, and the harm in which a counterexample ends, in words. Brokers are numbered from 1.

use super::Harm;
use super::view::{Broker, View, records};

impl View {
    /// What has happened since an earlier view, a sentence each: lost and truncated records, elections and acknowledgements.
    pub(super) fn effects_since(&self, before: &View) -> Vec<String> {
        let mut lost_with_power = Vec::new();
        let mut truncations = Vec::new();
        for (id, (earlier, now)) in (1..).zip(before.brokers.iter().zip(&self.brokers)) {
            let Some(removed) = removed_records(earlier, now) else { continue };
            if now.is_up {
                truncations
                    .push(format!("broker {id} truncates its log to agree with the leader, which removes {removed}"));
            } else {
                lost_with_power.push(format!("broker {id} loses {removed}, which it had not synced"));
            }
        }
        let mut effects = lost_with_power;
        effects.extend(self.election_since(before));
        effects.extend(truncations);
        let acknowledged =
            records(self.acknowledged.iter().copied().filter(|number| !before.acknowledged.contains(number)));
        if !acknowledged.is_empty() {
            effects.push(format!("the producer reports {acknowledged} as written"));
        }
        effects
    }

    /// The sentence for a change of the leader. `None` if it is the same.
    fn election_since(&self, before: &View) -> Option<String> {
        if self.leader == before.leader {
            return None;
        }
        let Some(id) = self.leader else { return Some("the partition has no leader".to_owned()) };
        // The log of its election, to which it may have appended since.
        let elected = &before.brokers[usize::from(id)];
        let log = if elected.log.is_empty() { "an empty log".to_owned() } else { records(elected.records()) };
        let how = if before.isr.contains(&id.into()) { "" } else { ", although it is not in the ISR" };
        Some(format!("broker {} is elected with {log}{how}", id + 1))
    }

    /// The sentence for a harm that this view shows, with the records that it concerns.
    pub(super) fn harm_in_words(&self, harm: Harm) -> String {
        let log = Vec::from_iter(self.leader.into_iter().flat_map(|id| self.brokers[usize::from(id)].records()));
        let whole_log = records(log.iter().copied());
        match harm {
            Harm::Lost => {
                let lost = records(self.acknowledged.iter().copied().filter(|number| !log.contains(number)));
                format!("lost: {lost}, which the producer has reported as written, and the leader does not have")
            }
            Harm::Duplicated => format!("duplicated: the leader's log is {whole_log}"),
            Harm::Reordered => format!("reordered: the leader's log is {whole_log}"),
            Harm::OffsetChanged => {
                let changed = self.read.iter().filter(|(offset, number)| log.get(*offset) != Some(number));
                let changes = changed.map(|(offset, number)| {
                    let now = log.get(*offset).map_or("no record".to_owned(), |other| format!("r{other}"));
                    format!("consumers could read r{number} at offset {offset}, where the leader now has {now}")
                });
                Vec::from_iter(changes).join("; ")
            }
            Harm::WritesStop => format!("writes stop: r{} is not acknowledged until a broker returns", self.sent),
        }
    }
}

/// The records at the end of a broker's log that it no longer has at their offsets. `None` if it has kept all.
fn removed_records(before: &Broker, after: &Broker) -> Option<String> {
    let kept = before.records().zip(after.records()).take_while(|(old, new)| old == new).count();
    (kept < before.log.len()).then(|| records(before.records().skip(kept)))
}
