//! The events after which a check cannot tell right from wrong in some of its cases.

use crate::Property::{self, *};

/// An observed event that makes checks leave out cases. The verdict names it.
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
