//! Matches anomalies with the events that excuse them. Whatever no event covers stays a violation.
//!
//! Only this module can make a case count as excused. Checks pass in what they have seen.
//!
//! | file | decides |
//! |---|---|
//! | `rules.rs` | nothing: it is the table of all rows |
//! | `cases.rs` | the rows whose events the ground truth has; `clocks.rs` and `settings.rs` measure two of the causes |
//! | `clients.rs`, `history.rs`, `incidents.rs`, `offsets.rs` | the rows whose events only one check sees |
//! | `late.rs`, `losses.rs`, `members.rs` | the rows that a scenario names; `elections.rs` tells two of them apart |
//! | `needed.rs` | which of those rows a failing run would have to name |
//! | `programs.rs` | the rows of program hunts |

mod cases;
pub(crate) mod clients;
mod clocks;
mod elections;
pub(crate) mod history;
pub(crate) mod incidents;
mod late;
mod losses;
mod members;
mod needed;
pub(crate) mod offsets;
pub mod programs;
mod rules;
mod settings;
mod uses;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{ConnId, NodeId, SortedMap, Span, Time};
use tribunal_protocol::Message;

pub use self::cases::Case;
pub use self::clocks::ClockUse;
pub(crate) use self::clocks::Clocks;
pub use self::elections::UncleanElection;
pub(crate) use self::losses::{Origin, Record};
pub use self::needed::NeededExcuses;
pub use self::rules::{Basis, Excuse, Excused};
pub use self::settings::holds_up_a_broker;
pub use self::uses::{ExcuseUse, ExcuseUses};
use crate::{Check, Findings, Names, Property, RunEvent, Seen, Subject, Truth, Violation};

/// The properties whose checks name the record of each case, and so apply the excuses for losses themselves.
const BY_RECORD: [Property; 7] = [
    Property::Duplicate,
    Property::InconsistentOffsets,
    Property::LostWrite,
    Property::NonmonotonicPoll,
    Property::PollSkip,
    Property::SendOrder,
    Property::Unseen,
];

/// The rows for a leader that may lack committed records.
const OF_ELECTIONS: [Excuse; 3] = [Excuse::LastKnownLeader, Excuse::RaisedMinInsync, Excuse::UncleanElection];

/// The events of a run for the excuses that its scenario accepts.
#[derive(Clone, Debug, Default)]
pub struct Excuses {
    accepted: Vec<Excuse>,
    follows_requests: bool,
    /// Whether a missing record fails the run unless an accepted excuse covers it.
    is_strict: bool,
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
    #[must_use]
    pub fn with_old_protocol(self, is_old: bool) -> Excuses {
        Excuses { follows_requests: self.follows_requests || is_old, ..self }
    }

    /// Makes every missing record need an accepted excuse, as in a run that predicts Kafka.
    #[must_use]
    pub fn with_strict_losses(self, is_strict: bool) -> Excuses {
        Excuses { is_strict, ..self }
    }

    pub(crate) fn is_strict(&self) -> bool {
        self.is_strict
    }

    /// A strict run follows losses even if it accepts no excuse, so that it can say which one it lacks.
    #[inline]
    fn follows_losses(&self) -> bool {
        self.follows_requests || self.is_strict
    }

    /// Sets the least time for which each named topic keeps a tombstone. Until then no replica can miss it.
    #[must_use]
    pub fn with_tombstone_lives(mut self, lives: SortedMap<String, Span>) -> Excuses {
        self.losses.tombstone_lives = lives;
        self
    }

    /// Says what has permitted the unclean election of this leader epoch, and forgets what was said of later epochs. Without
    /// this call, an election counts as one that its topic allows.
    pub fn note_election(&mut self, partition: TopicIdPartition, epoch: i32, election: UncleanElection) {
        self.losses.note_election(partition, epoch, election);
    }

    /// The partition of each election of a last known leader.
    pub fn last_known_leaders(&self) -> Vec<TopicIdPartition> {
        self.losses.last_known_leaders()
    }

    /// When the first request was sent that a broker then served in a later transaction than its own.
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
            if one.needs_named_excuse() {
                return true;
            }
            let is_of_workload = Excuses::is_about_workload(one, truth);
            let case =
                |id| if is_of_workload { Case::HistoryOfWorkload(id, one.at) } else { Case::History(id, one.at) };
            let is_excused = |id| (0..one.subjects.len().max(1)).all(|_| truth.excuses(one.property, case(id)));
            let last_case = one.subjects.iter().filter_map(|subject| Some(subject.records?.1)).max().unwrap_or(0);
            let is_of_deleted =
                |id| !is_of_workload && truth.excuses(one.property, Case::RecordByTopicName(id, last_case));
            !one.partition.is_some_and(|id| is_excused(id) || is_of_deleted(id))
        });
    }

    /// Whether a violation is about the records of a workload beside a program, which the program cannot have harmed.
    pub fn is_about_workload(violation: &Violation, truth: &Truth) -> bool {
        let is_noted = |event| truth.events.contains_key(&event);
        // Compaction that the scenario does not give removes records unseen.
        let may_lack = matches!(violation.property, Property::LostWrite | Property::Unseen)
            && violation.partition.is_some_and(|id| is_noted(RunEvent::ProgramMayCompact(id)));
        (BY_RECORD.contains(&violation.property) || violation.property == Property::NonmonotonicSend)
            && violation.node.is_some_and(|node| is_noted(RunEvent::WorkloadProducer(node)))
            && !may_lack
    }

    /// The accepted excuse for losses that names this record.
    pub(crate) fn naming(&self, property: Property, record: &Record, names: &Names) -> Option<Excused> {
        let is_renumbered = matches!(property, Property::Duplicate | Property::SendOrder);
        self.accepted_for(property).find_map(|rule| {
            let event = match rule {
                Excuse::UnreplicatedWrite => self.losses.unreplicated(record, names),
                _ if OF_ELECTIONS.contains(&rule) => self
                    .losses
                    .unclean(Some(rule), record, names)
                    .or_else(|| self.losses.unclean_in_flight(rule, record, names).filter(|_| is_renumbered)),
                _ => None,
            };
            Some(rule.applies(property, event?))
        })
    }

    /// Whether all these copies of a record were there before any election, which then cannot have caused them.
    pub(crate) fn precede_elections(&self, mut copies: impl Iterator<Item = Record>) -> bool {
        copies.all(|copy| self.losses.had_one_leader(&copy))
    }

    fn accepted_for(&self, property: Property) -> impl Iterator<Item = Excuse> {
        self.accepted.iter().copied().filter(move |rule| rule.properties().contains(&property))
    }

    /// Takes an observation of polled brokers, whose elections `truncated-log` needs even if no excuse is accepted.
    pub(crate) fn observe_polled(&mut self, seen: &Seen<'_>) {
        if !self.follows_losses() {
            self.losses.observe(seen);
        }
    }

    /// Moves the cases of a violation that an excuse covers to `excused`. Returns whether any case remains.
    ///
    /// A subject has only offsets, so it stands for any record that has had them.
    pub fn sift(&self, violation: &mut Violation, truth: &Truth, excused: &mut Vec<Excused>) -> bool {
        self.sift_records(violation, Some(Origin::Unknown), truth, excused)
    }

    /// The same for the records that were written in one leader epoch.
    pub fn sift_epoch(&self, violation: &mut Violation, epoch: i32, truth: &Truth, excused: &mut Vec<Excused>) -> bool {
        let origin = if epoch < 0 { Origin::Unknown } else { Origin::Epoch(epoch) };
        self.sift_records(violation, Some(origin), truth, excused)
    }

    /// The same for a result of [`crate::Checks::finish`], whose history has already left out the records that a loss excuses.
    pub fn sift_judged(&self, violation: &mut Violation, truth: &Truth, excused: &mut Vec<Excused>) -> bool {
        let origin = (!BY_RECORD.contains(&violation.property)).then_some(Origin::Unknown);
        self.sift_records(violation, origin, truth, excused)
    }

    fn sift_records(
        &self,
        violation: &mut Violation,
        origin: Option<Origin>,
        truth: &Truth,
        excused: &mut Vec<Excused>,
    ) -> bool {
        let (property, names) = (violation.property, truth.names());
        let of_loss = |(partition, first, last): Records| {
            let origin = origin.filter(|_| property != Property::GroupRepeated)?;
            [first, last]
                .into_iter()
                .find_map(|offset| self.naming(property, &Record { partition, offset, origin }, names))
        };
        let cover = |subject: Option<&Subject>| {
            let records = subject.and_then(|subject| subject.records);
            if let Some(rule) = subject.and_then(|subject| subject.excuse) {
                return self.accepted.contains(&rule).then(|| rule.applies(property, violation.detail.clone()));
            }
            records.and_then(of_loss).or_else(|| {
                self.accepted_for(property).find_map(|rule| {
                    let event = match rule {
                        Excuse::RaisedMinInsync if let Some(event) = losses::unsafely_eligible(violation, truth) => {
                            Some(event)
                        }
                        _ if OF_ELECTIONS.contains(&rule) && subject.is_none() => {
                            self.losses.diverged(rule, violation.partition?, violation.at, names)
                        }
                        _ if OF_ELECTIONS.contains(&rule) && property == Property::GroupRepeated => {
                            self.losses.unclean_repeat(rule, records?, names)
                        }
                        Excuse::MissedTombstone => self.losses.compacted_away(records?, truth),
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
                    Some(rule.applies(property, event?))
                })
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

impl Excuses {
    /// [Prefetches](tribunal_contract::prefetch) what an append to a partition changes.
    #[inline]
    pub fn prefetch(&self, id: TopicIdPartition) {
        self.losses.prefetch(id);
    }
}

impl Check for Excuses {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        if self.follows_losses() {
            self.losses.observe(seen);
        }
        if self.follows_requests {
            self.late.observe(seen);
            self.members.observe(seen);
        }
    }
}

type Records = (TopicIdPartition, i64, i64);
