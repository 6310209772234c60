//! The rules by which a follower makes its log agree with its leader's.

use tribunal_common::{Bugs, DynIo, Obs, planted};
use tribunal_contract::Effects;
use tribunal_log::LogError;
use tribunal_protocol::Str;

use crate::partition::Partition;

/// A point of truncation, and whether the logs are then known to agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cut {
    pub offset: i64,
    pub agreed: bool,
}

impl Partition {
    /// The offset at which to truncate this follower's log. `leader_epoch` is the leader's largest epoch at or below
    /// the one that the follower asked for, and `leader_end` is its end offset.
    ///
    /// The leader may name an epoch that this follower never had (KIP-279). The follower then truncates to the end of
    /// its own largest epoch below it, and asks again.
    pub(crate) fn truncation_point(&self, leader_epoch: i32, leader_end: i64, bugs: Bugs) -> Cut {
        let end = self.log.end_offset();
        if leader_epoch < 0 || leader_end < 0 {
            // The leader knows no such epoch, so no record of this follower above the high watermark is known to be in
            // the leader's log.
            return Cut { offset: self.high_watermark.min(end), agreed: true };
        }
        if planted!(bugs, Kip279) {
            return Cut { offset: leader_end.min(end), agreed: true };
        }
        match self.log.end_offset_for_epoch(leader_epoch) {
            None => Cut { offset: leader_end.min(end), agreed: true },
            Some((epoch, own_end)) if epoch == leader_epoch => {
                Cut { offset: own_end.min(leader_end).min(end), agreed: true }
            }
            Some((_, own_end)) => Cut { offset: own_end.min(end), agreed: false },
        }
    }

    /// Truncates the log to `offset`.
    pub(crate) fn truncate(&mut self, offset: i64, io: &mut DynIo<'_>) -> Result<(), LogError> {
        let (start, before, size) = (self.log.start_offset(), self.log.end_offset(), self.log.size());
        if offset >= before && planted!(io.cfg.bugs, Kafka10706) {
            return Ok(());
        }
        // The call is needed even if no record is removed: an epoch that began at the log end and wrote nothing must
        // go, or the leader would find a divergence for ever (KAFKA-10706).
        let end = self.log.truncate_to(offset, io.disk)?;
        if end == before {
            return Ok(());
        }
        // Only the leader of an unclean election can end below the log start. The log is then empty and begins at that
        // end.
        io.fx.observe(match end < start {
            true => Obs::LogStart { log: self.id, start: end, emptied: true },
            false => Obs::Truncated { log: self.id, end },
        });
        io.fx.observe(Obs::FollowerTruncated { partition: self.id, end });
        if self.high_watermark > end {
            let (records, bytes) = (before - end, size.saturating_sub(self.log.size()));
            let (hw, epoch) = (self.high_watermark, self.leader_epoch);
            let why = format!(
                "{}: cut to agree with the leader of epoch {epoch}; its high watermark was {hw}",
                self.log.dir()
            );
            io.fx.observe(Obs::RecordsLost { log: self.id, from: end, records, bytes, why: Str::from(why) });
            self.high_watermark = end;
            io.fx.observe(Obs::HighWatermark { partition: self.id, value: end, leader: false });
        }
        Ok(())
    }

    /// Takes over the leader's high watermark, but no further than the end of this log.
    pub(crate) fn follow_high_watermark(&mut self, leaders: i64, io: &mut DynIo<'_>) {
        let value = leaders.min(self.log.end_offset());
        if value > self.high_watermark {
            self.high_watermark = value;
            self.log.committed(value);
            io.fx.observe(Obs::HighWatermark { partition: self.id, value, leader: false });
        }
    }
}
