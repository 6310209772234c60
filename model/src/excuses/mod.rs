//! Matches anomalies with the events that excuse them. Whatever no event covers stays a violation.
//!
//! Only this module can make a case count as excused. Checks pass in what they have seen.
//!
//! | file | decides |
//! |---|---|
//! | `rules.rs` | nothing: it is the table of all rows |
//! | `cases.rs` | the rows whose events the ground truth has; `clocks.rs` and `settings.rs` measure two of the causes |
//! | `clients.rs`, `history.rs`, `incidents.rs`, `offsets.rs` | the rows whose events only one check sees |
//! | `late.rs`, `losses.rs`, `members.rs` | the rows that a scenario names |
//! | `programs.rs` | the rows of program hunts |

mod cases;
pub(crate) mod clients;
mod clocks;
pub(crate) mod history;
pub(crate) mod incidents;
mod late;
mod losses;
mod members;
pub(crate) mod offsets;
pub mod programs;
mod rules;
mod settings;
mod uses;

use tribunal_contract::{ConnId, NodeId, Time};
use tribunal_protocol::Message;

pub use self::cases::Case;
pub use self::clocks::ClockUse;
pub(crate) use self::clocks::Clocks;
pub use self::rules::{Basis, Excuse, Excused};
pub use self::settings::holds_up_a_broker;
pub use self::uses::{ExcuseUse, ExcuseUses};
use crate::{Check, Findings, Seen, Subject, Truth, Violation};

/// The events of a run for the excuses that its scenario accepts.
#[derive(Debug, Default)]
pub struct Excuses {
    accepted: Vec<Excuse>,
    follows_requests: bool,
    losses: losses::Losses,
    late: late::Late,
    members: members::Members,
}

impl Excuses {
    /// `weak` are the producers that do not wait for `acks=all`.
    pub fn new(accepted: Vec<Excuse>, weak: Vec<NodeId>) -> Excuses {
        Excuses {
            follows_requests: !accepted.is_empty(),
            accepted,
            losses: losses::Losses::new(weak),
            ..Excuses::default()
        }
    }

    /// Also looks for late requests if no excuse is accepted, as `old-transaction-protocol` needs.
    #[doc(hidden)]
    #[must_use]
    pub fn with_old_protocol(self, is_old: bool) -> Excuses {
        Excuses { follows_requests: self.follows_requests || is_old, ..self }
    }

    /// When the first request was sent that a broker then served in a later transaction than its own.
    #[doc(hidden)]
    pub fn first_late_request(&self) -> Option<Time> {
        self.late.first_sent
    }

    /// A message is sent.
    #[inline]
    pub fn sent(&mut self, at: Time, conn: ConnId, message: &Message) {
        if self.follows_requests {
            self.late.sent(at, conn, message);
            self.members.sent(at, conn, message);
        }
    }

    /// The same in a run whose brokers are polled, and report no internals.
    pub fn sent_with_polls(&mut self, at: Time, conn: ConnId, message: &Message) {
        if self.accepted.contains(&Excuse::SupersededMemberId) {
            self.members.sent(at, conn, message);
        }
    }

    /// A request reaches a broker.
    #[inline]
    pub fn arrived(&mut self, at: Time, conn: ConnId, message: &Message) {
        if self.follows_requests {
            self.late.arrived(at, conn, message);
            self.members.arrived(at, conn, message);
        }
    }

    /// Removes the anomalies of a finished history that a standing excuse covers, and counts their cases.
    pub fn sift_history(anomalies: &mut Vec<Violation>, truth: &Truth) {
        anomalies.retain(|one| {
            let is_excused =
                |id| (0..one.subjects.len().max(1)).all(|_| truth.excuses(one.property, Case::History(id, one.at)));
            !one.partition.is_some_and(is_excused)
        });
    }

    /// Moves the cases of a violation that an excuse covers to `excused`. Returns whether any case remains.
    pub fn sift(&self, violation: &mut Violation, truth: &Truth, excused: &mut Vec<Excused>) -> bool {
        let rules = || self.accepted.iter().filter(|rule| rule.properties().contains(&violation.property));
        let cover = |subject: Option<&Subject>| {
            rules().find_map(|&rule| {
                let (records, names) = (subject.and_then(|subject| subject.records), truth.names());
                let event = match rule {
                    Excuse::UnreplicatedWrite => self.losses.unreplicated(records?, names),
                    Excuse::RaisedMinInsync if let Some(event) = losses::unsafely_eligible(violation, truth) => {
                        Some(event)
                    }
                    Excuse::RaisedMinInsync | Excuse::UncleanElection if subject.is_none() => {
                        self.losses.diverged(rule, violation.partition?, violation.at, names)
                    }
                    Excuse::RaisedMinInsync | Excuse::UncleanElection => {
                        self.losses.unclean(rule, records?, violation.property, names)
                    }
                    Excuse::MissedTombstone => self.losses.compacted_away(records?, names),
                    Excuse::LateRequest => self.late.covers(records?, names),
                    Excuse::OversizedDeadLetter => records.map(|(id, offset, _)| {
                        format!(
                            "the dead letter of offset {offset} of {} is refused for its size",
                            names.of_partition(id)
                        )
                    }),
                    Excuse::SupersededMemberId => self.members.superseded(subject?, names),
                    Excuse::SkippedAssignment => self.members.skipped(subject?, names),
                    _ => None,
                };
                Some(rule.applies(violation.property, event?))
            })
        };
        if violation.subjects.is_empty() {
            return cover(None).map(|one| excused.push(one)).is_none();
        }
        let left: Vec<Subject> = violation
            .subjects
            .iter()
            .filter(|subject| cover(Some(subject)).map(|one| excused.push(one)).is_none())
            .cloned()
            .collect();
        if let Some((_, first, _)) =
            left.first().and_then(|first| first.records).filter(|_| left.len() < violation.subjects.len())
        {
            violation.detail += &format!("; {} not excused, from offset {first}", left.len());
        }
        violation.subjects = left;
        !violation.subjects.is_empty()
    }
}

impl Check for Excuses {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        if self.follows_requests {
            self.losses.observe(seen);
            self.late.observe(seen);
            self.members.observe(seen);
        }
    }
}

type Records = (tribunal_common::TopicIdPartition, i64, i64);
