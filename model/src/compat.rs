//! Released questions that the checks no longer ask. The rows of [`crate::Excuse`] have replaced them.

use crate::Property::{self, *};
use crate::{FUZZED, Truth};

/// An observed event that makes checks leave out cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Gap {
    /// A partition has lost committed records.
    LostRecords,
    /// A disk was corrupted or has failed.
    HarmedDisk,
    /// A fault has moved a clock.
    MovedClock,
    /// The API fuzzer has made its topics, whose old timestamps expire producers early.
    FuzzedTopics,
}

impl Gap {
    /// What the check of a property leaves out after this event.
    pub fn leaves_out(self, property: Property) -> Option<&'static str> {
        Some(match (self, property) {
            (Gap::LostRecords, InconsistentOffsets | NonmonotonicSend | OffsetLookup) => {
                "partitions that have lost committed records"
            }

            (Gap::LostRecords, TransactionAtomicity | TransactionEpochs) => {
                "coordinators' decisions after committed records were lost"
            }
            (
                Gap::HarmedDisk,
                AnswersAgree | CompactionSpec | CoordinatorReloads | DeletedAsAsked | ErrorHasCause | FetchSpec
                | FilesAgree | NoNeedlessStop | OffsetLookup | ProducerSpec,
            ) => "files, storage errors and stops of brokers whose disks a fault has harmed",
            (
                Gap::MovedClock,
                CompactionSpec | ErrorHasCause | FetchSpec | MembershipSpec | OffsetsSpec | ProducerSpec
                | TransactionSpec,
            ) => "timeouts and expiry after a fault has moved a clock",
            (Gap::FuzzedTopics, AnswersAgree | SequencesContiguous) => {
                "producers in the fuzzer's topics, which producer-spec checks"
            }
            _ => return None,
        })
    }
}

impl Truth {
    /// Whether the logs show this event.
    pub fn shows(&self, gap: Gap) -> bool {
        match gap {
            Gap::LostRecords => self.has_lost_records(),
            Gap::FuzzedTopics => self
                .partitions
                .iter()
                .any(|one| self.names.of_topic(one.id).is_some_and(|name| name.starts_with(FUZZED))),
            Gap::HarmedDisk | Gap::MovedClock => false,
        }
    }

    /// Whether committed records of any partition were lost.
    pub fn has_lost_records(&self) -> bool {
        self.losses().next().is_some()
    }
}
