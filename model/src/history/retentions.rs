//! What retention had to keep at each time, in topics whose settings change during a run.

use tribunal_contract::Time;
use tribunal_protocol::Uuid;

use super::{History, Promises};
use crate::Kept;

impl History {
    /// From this time on, retention must keep these records of a topic. That replaces [`Promises::kept`].
    pub fn note_retention(&mut self, at: Time, topic: Uuid, kept: Kept) {
        let all = self.retentions.entry(topic).or_default();
        if all.last().is_none_or(|(_, last)| (last.age, last.bytes) != (kept.age, kept.bytes)) {
            all.push((at, kept));
        }
    }

    /// The limits for a deletion at this time.
    pub(super) fn kept_at(&self, promises: &Promises, topic: Uuid, at: Time) -> Option<Kept> {
        let of_run = promises.kept.get(&topic).copied()?;
        let noted = self.retentions.get(&topic).and_then(|all| all.iter().rfind(|(since, _)| *since <= at));
        Some(noted.map_or(of_run, |(_, own)| Kept { age: own.age, bytes: own.bytes, ..of_run }))
    }
}
