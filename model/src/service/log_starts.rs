//! deleted-as-asked, through crashes: a log start is there after a restart if it was acknowledged, or if the broker has had the
//! time to write it (KIP-107).

use tribunal_common::{METADATA_LOG, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Time};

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

/// The replicas whose log starts have moved.
#[derive(Clone, Debug, Default)]
pub(super) struct LogStarts(SortedMap<(NodeId, TopicIdPartition), Start>);

impl LogStarts {
    #[inline]
    pub(super) fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) {
        match *obs {
            Obs::LogOpened { log, start, .. } => {
                self.0.entry((node, log)).and_modify(|known| {
                    *known = Start { now: start, due: None, recovered: Some((start, at)), ..*known }
                });
            }
            // A snapshot keeps its start. No broker serves it as a partition, so every look would ask in vain.
            Obs::LogStart { log: METADATA_LOG, .. } => {}
            Obs::LogStart { log, start, emptied: false } => {
                let known = self.0.entry((node, log)).or_default();
                known.now = start;
                if known.recovered.is_some_and(|(_, opened)| opened == at) {
                    known.recovered = Some((start, at));
                }
            }
            Obs::Truncated { log, end } if self.0.get(&(node, log)).is_none_or(|known| end > known.now) => {}
            // Such a log begins anew.
            Obs::Truncated { log, .. } | Obs::LogStart { log, emptied: true, .. } | Obs::LogDeleted { log } => {
                self.0.remove(&(node, log));
            }
            _ => {}
        }
    }

    /// A leader has acknowledged that this replica has `start` on disk.
    pub(super) fn written(&mut self, node: NodeId, log: TopicIdPartition, start: i64) {
        if let Some(known) = self.0.get_mut(&(node, log)) {
            // The promise says nothing of a recovery before it.
            known.recovered = known.recovered.filter(|(recovered, _)| *recovered < known.written);
            known.written = known.written.max(start);
        }
    }

    pub(super) fn look<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits, found: &mut Vec<Violation>) {
        for (&(node, id), start) in
            self.0.iter_mut().filter(|(_, start)| start.now > start.written || start.recovered.is_some())
        {
            let serves = look.scene.high_watermark(node, id).is_some();
            let Some(calm) = look.calm_since(&[node]).filter(|_| serves) else { continue };
            let written = start.written;
            if let Some((now, at)) =
                start.recovered.take().filter(|(recovered, _)| *recovered < written && !look.excuses_disk(node))
            {
                let (called, who) = (look.truth.names.of_partition(id), look.truth.names.of_node(node));
                let detail = format!("{called}: the log start of {who} goes back from {written} to {now} at a restart");
                let undone = violation(Property::DeletedAsAsked, Some(id), at, node, detail);
                found.push(ending(undone, at, format!("opens its log with log start {now}")));
            }
            let (offset, since) = *start.due.get_or_insert((start.now, look.now));
            if look.now.since(since.max(calm)) > limits.log_start {
                (start.written, start.due) = (offset.max(written), None);
            }
        }
    }
}
