//! deleted-as-asked, through crashes: a log start is there after a restart if it was acknowledged, or if the broker has had the
//! time to write it (KIP-107).

use tribunal_common::{METADATA_LOG, Obs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedSet, Time};

use super::{Limits, Look, Scene, ending, violation};
use crate::{Property, Violation};

/// The log start of a replica.
#[derive(Clone, Copy, Debug, Default)]
struct Start {
    now: i64,
    /// The one that must survive.
    written: i64,
    /// A higher one, and the time since which the broker has had it.
    due: Option<(i64, Time)>,
    /// The one that recovery has found, and its time, until it is judged. A follower soon learns a better one from its leader.
    recovered: Option<(i64, Time)>,
}

impl Start {
    /// Whether the broker has yet to write it, or a recovery has yet to be judged.
    fn is_pending(&self) -> bool {
        self.now > self.written || self.recovered.is_some()
    }

    /// Judges what a recovery has found, and notes whether the broker has had the time to write a new log start.
    fn look<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        node: NodeId,
        id: TopicIdPartition,
    ) -> Option<Violation> {
        // A replica that is not served writes nothing.
        look.scene.high_watermark(node, id)?;
        let calm = look.calm_since(&[node])?;
        let written = self.written;
        let (offset, since) = *self.due.get_or_insert((self.now, look.now));
        if look.now.since(since.max(calm)) > limits.log_start {
            self.written = offset.max(written);
            self.due = None;
        }
        let (recovered, at) = self.recovered.take()?;
        if recovered >= written || look.excuses_disk(node) {
            return None;
        }
        let (called, who) = (look.truth.names.of_partition(id), look.truth.names.of_node(node));
        let detail = format!("{called}: the log start of {who} goes back from {written} to {recovered} at a restart");
        let undone = violation(Property::DeletedAsAsked, Some(id), at, node, detail);
        Some(ending(undone, at, format!("opens its log with log start {recovered}")))
    }
}

/// The replicas whose log starts have moved.
#[derive(Clone, Debug, Default)]
pub(super) struct LogStarts {
    all: IndexedMap<(NodeId, TopicIdPartition), Start>,
    /// Includes every one of them that [is pending](Start::is_pending).
    pending: SortedSet<(NodeId, TopicIdPartition)>,
}

impl LogStarts {
    #[inline]
    pub(super) fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) {
        match *obs {
            Obs::LogOpened { log, start, .. } => {
                if let Some(known) = self.all.get_mut(&(node, log)) {
                    *known = Start { now: start, due: None, recovered: Some((start, at)), ..*known };
                    self.pending.insert((node, log));
                }
            }
            // A snapshot keeps its start. No broker serves it as a partition, so every look would ask in vain.
            Obs::LogStart { log: METADATA_LOG, .. } => {}
            Obs::LogStart { log, start, emptied: false } => {
                let known = self.all.entry((node, log)).or_default();
                known.now = start;
                self.pending.insert((node, log));
                if known.recovered.is_some_and(|(_, opened)| opened == at) {
                    known.recovered = Some((start, at));
                }
            }
            Obs::Truncated { log, end } if self.all.get(&(node, log)).is_none_or(|known| end > known.now) => {}
            // Such a log begins anew.
            Obs::Truncated { log, .. } | Obs::LogStart { log, emptied: true, .. } | Obs::LogDeleted { log } => {
                self.all.remove(&(node, log));
            }
            _ => {}
        }
    }

    /// A leader has acknowledged that this replica has `start` on disk.
    pub(super) fn written(&mut self, node: NodeId, log: TopicIdPartition, start: i64) {
        if let Some(known) = self.all.get_mut(&(node, log)) {
            // The promise says nothing of a recovery before it.
            known.recovered = known.recovered.filter(|(recovered, _)| *recovered < known.written);
            known.written = known.written.max(start);
        }
    }

    pub(super) fn look<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits, found: &mut Vec<Violation>) {
        self.pending.retain(|&(node, id)| {
            let Some(start) = self.all.get_mut(&(node, id)).filter(|start| start.is_pending()) else { return false };
            found.extend(start.look(look, limits, node, id));
            true
        });
    }
}
