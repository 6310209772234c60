//! Released forms that the checks no longer use. The rows of [`crate::Excuse`] have replaced the questions about gaps.

use tribunal_contract::{Span, Time};

use crate::Property::{self, *};
use crate::libraries::{FaultImpact, Incident};
use crate::{ExcuseUses, FUZZED, Truth};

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

/// A fault of the brokers that moves no clock, as far as it can affect a client.
#[derive(Clone, Copy, Debug)]
pub struct Disturbance {
    /// When it began.
    pub began: Time,
    /// When the cluster has recovered from it.
    pub ended: Time,
    /// Whether a request may get no response, so that the client waits for its timeouts.
    pub loses_requests: bool,
    /// Whether it gives a client an error that cannot be retried.
    pub refuses: bool,
}

impl Incident {
    /// What is wrong, if neither the brokers nor `faults` explain what the client of this name has reported at `at`.
    pub fn check(
        &self,
        at: Time,
        name: &str,
        request_timeout: Span,
        faults: &[Disturbance],
        uses: &ExcuseUses,
    ) -> Option<(Property, String)> {
        let impact = |&Disturbance { began, ended, loses_requests, refuses }| FaultImpact {
            began,
            ended,
            loses_requests,
            refuses,
            moves_clock: false,
            stops_clients: false,
        };
        self.check_against(at, name, request_timeout, &Vec::from_iter(faults.iter().map(impact)), uses)
    }
}
