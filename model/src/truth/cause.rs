//! The causes of a record's loss: the leader that exposed it, crashes, truncations, and elections of leaders without
//! it.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, StableSort, Time};

use super::{Cut, Leadership, Truth};
use crate::CauseStep;

/// Largest number of steps in an explanation.
const MAX_STEPS: usize = 6;

/// How an acknowledged record was lost, as far as the truth knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Loss {
    /// The last leader epoch in which the record was in the log, if known.
    pub(crate) last_epoch: Option<i32>,
    pub(crate) cause: Vec<CauseStep>,
}

impl Truth {
    /// The steps that led to the loss of `offset`, which was seen on the log of `culprit` at time `until`.
    pub(crate) fn cause_of_loss(&self, p: usize, offset: i64, until: Time, culprit: Option<NodeId>) -> Vec<CauseStep> {
        let partition = &self.partitions[p];
        let mut steps = Vec::new();
        let mut since = Time(0);
        let mut involved: Vec<NodeId> = culprit.into_iter().collect();
        if let Some(exposure) = partition.committed.exposure_of(offset) {
            since = exposure.at;
            let text = format!("raises the high watermark to {}", exposure.end);
            steps.push(CauseStep { at: exposure.at, node: exposure.node, text });
            involved.push(exposure.node);
        }
        self.steps_between(p, offset, since, until, &involved, &mut steps);
        steps
    }

    /// How `offset`, acknowledged at time `acknowledged`, was lost.
    pub(crate) fn loss(&self, id: TopicIdPartition, offset: i64, acknowledged: Time) -> Option<Loss> {
        let p = self.index_of(id)?;
        let partition = &self.partitions[p];
        let before = partition.leaderships.iter().rev().find(|leadership| leadership.at <= acknowledged);
        let without =
            partition.leaderships.iter().find(|leadership| leadership.at > acknowledged && leadership.end <= offset);
        let mut steps = Vec::new();
        let mut involved = Vec::new();
        if let Some(leadership) = before {
            steps.push(CauseStep { at: acknowledged, node: leadership.node, text: "acknowledges".to_owned() });
            involved.push(leadership.node);
        }
        involved.extend(without.map(|leadership| leadership.node));
        let until = without.map_or(Time(u64::MAX), |leadership| leadership.at);
        self.steps_between(p, offset, acknowledged, until, &involved, &mut steps);
        let last_epoch =
            without.and_then(|w| partition.leaderships.iter().rfind(|r| r.epoch < w.epoch)).map(|r| r.epoch);
        Some(Loss { last_epoch, cause: steps })
    }

    fn steps_between(
        &self,
        p: usize,
        offset: i64,
        since: Time,
        until: Time,
        who: &[NodeId],
        steps: &mut Vec<CauseStep>,
    ) {
        let partition = &self.partitions[p];
        let within = |at: Time| since <= at && at <= until;
        for (index, node) in self.nodes.iter().enumerate() {
            let id = NodeId(index as u32);
            for crash in node.crashes.iter().filter(|crash| within(crash.at) && (crash.power_lost || who.contains(&id)))
            {
                let text = if crash.power_lost { "loses power" } else { "crashes" };
                steps.push(CauseStep { at: crash.at, node: id, text: text.to_owned() });
            }
        }
        for Cut { at, node, end } in partition.cuts.iter().filter(|cut| within(cut.at) && cut.end <= offset) {
            steps.push(CauseStep { at: *at, node: *node, text: format!("truncates its log to offset {end}") });
        }
        let short =
            |leadership: &&Leadership| within(leadership.at) && leadership.at > since && leadership.end <= offset;
        for Leadership { at, node, end, .. } in partition.leaderships.iter().filter(short) {
            steps.push(CauseStep { at: *at, node: *node, text: format!("becomes leader with log end offset {end}") });
        }
        steps.stable_sort_by_key(|step| step.at);
        if steps.len() > MAX_STEPS {
            // Keep the first two steps and the last ones, and drop the middle.
            steps.drain(2..steps.len() - (MAX_STEPS - 2));
        }
    }
}
