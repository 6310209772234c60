//! Partitions that this broker no longer has leave the checkpoints before another log can take their folder's name.
//!
//! The files name partitions by topic and number, without the topic's id. Without this rule, a crash soon after a topic
//! was deleted and created again would give the new log the high watermark of the old one, and records that were never
//! committed would count as committed.

use tribunal_common::DynIo;
use tribunal_contract::SortedSet;
use tribunal_log::{CLEANER_CHECKPOINT, REPLICATION_CHECKPOINT, partition_folder};

use super::{CLEANED, Checkpoints, HIGH_WATERMARKS};
use crate::replicas::Replicas;

impl Checkpoints {
    /// Forgets the offsets of a partition whose folder was put out of use. The caller must call
    /// [`Replicas::write_forgotten`] then.
    pub(crate) fn forget(&mut self, topic: &str, partition: i32) {
        for (index, checkpoint) in [(HIGH_WATERMARKS, &mut self.high_watermarks), (CLEANED, &mut self.cleaned)] {
            if checkpoint.get(topic, partition).is_some() {
                checkpoint.remove(topic, partition);
                self.forgetting.insert(index, false);
            }
        }
    }

    /// Forgets the partitions that have no folder among `folders`, which are sorted: a crash came between the end of a
    /// folder and that of its entries.
    pub(crate) fn forget_missing(&mut self, folders: &[String]) {
        let named = self.high_watermarks.iter().chain(self.cleaned.iter());
        let missing: SortedSet<(String, i32)> = named
            .filter(|(topic, partition, _)| folders.binary_search(&partition_folder(topic, *partition)).is_err())
            .map(|(topic, partition, _)| (topic.to_owned(), partition))
            .collect();
        for (topic, partition) in missing {
            self.forget(&topic, partition);
        }
    }

    /// Whether a file may still name a forgotten partition. A directory that has failed is not waited for.
    pub(crate) fn is_forgetting(&self) -> bool {
        !self.forgetting.is_empty() && self.failed.is_none()
    }

    /// Notes that the replacement of a file is durable.
    pub(super) fn forgotten(&mut self, index: u32) {
        if self.forgetting.get(&index) == Some(&true) {
            self.forgetting.remove(&index);
        }
    }
}

impl Replicas {
    /// Writes the checkpoints that name forgotten partitions. A file that is being replaced right now is written again
    /// after that. What is forgotten during a shutdown is left to the next start, which finds no folder for it.
    pub(crate) fn write_forgotten(&mut self, io: &mut DynIo<'_>) {
        if self.is_stopped() {
            return;
        }
        let checkpoints = &mut self.checkpoints;
        for (index, path) in [(HIGH_WATERMARKS, REPLICATION_CHECKPOINT), (CLEANED, CLEANER_CHECKPOINT)] {
            if checkpoints.forgetting.get(&index) != Some(&false) || checkpoints.replacing.contains_key(&index) {
                continue;
            }
            let checkpoint = if index == CLEANED { &checkpoints.cleaned } else { &checkpoints.high_watermarks };
            let contents = checkpoint.encode();
            checkpoints.forgetting.insert(index, true);
            checkpoints.replace(index, path, contents, io);
        }
        self.check_checkpoints(io);
    }
}
