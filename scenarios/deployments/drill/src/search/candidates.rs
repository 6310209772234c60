//! The sets of changes that `check` tries for a topic that tolerates too few faults.

use tribunal_explain::remedy::Remedy;
use tribunal_language::Aspect;

use super::changes::{Change, Whose};
use super::subject::{Layout, Subject};

/// What a cluster needs to tolerate some faults, and what its platform allows.
struct Needs<'n> {
    layout: &'n Layout,
    unchangeable: &'n [Aspect],
    min_insync: u32,
    /// The number of voters, and of zones, of which a majority outlasts the faults.
    voters: u32,
}

/// Sets of changes with which the subject may tolerate so many faults, in one list for each way to go: with the brokers in their zones, and
/// with more zones. A later set of a list costs more, and so does a later change of a set.
pub fn candidates(subject: &Subject, faults: u8, unchangeable: &[Aspect]) -> Vec<Vec<Vec<Change>>> {
    let faults = u32::from(faults);
    let needs = Needs { layout: &subject.layout, unchangeable, min_insync: faults.max(2), voters: 2 * faults + 1 };
    let fewest_replicas = needs.min_insync + faults;
    // Two zones need twice the minimum, so that each can write alone.
    let most_replicas = fewest_replicas.max(2 * needs.min_insync);
    let sets =
        |moves_brokers| (fewest_replicas..=most_replicas).map(|replicas| needs.set(replicas, moves_brokers)).collect();
    let mut ways = vec![sets(false)];
    if needs.has_zones() && needs.may_change(Aspect::Racks) {
        ways.push(sets(true));
    }
    ways
}

impl Needs<'_> {
    fn may_change(&self, aspect: Aspect) -> bool {
        !self.unchangeable.contains(&aspect)
    }

    fn has_zones(&self) -> bool {
        !self.layout.zone_names().is_empty()
    }

    /// Every allowed change that may help a cluster whose topics get so many replicas, the cheapest first.
    fn set(&self, replicas: u32, moves_brokers: bool) -> Vec<Change> {
        let mut set = vec![Change::of(Remedy::EarliestReset), Change::of(Remedy::CommitAfterProcessing)];
        if self.may_change(Aspect::Producers) {
            set.push(Change::of(Remedy::Idempotence));
        }
        for whose in [Whose::Topic, Whose::Offsets, Whose::Transactions] {
            set.extend(self.of_any_topic(replicas).into_iter().map(|change| change.of_topic(whose)));
        }
        if self.may_change(Aspect::BrokerSession) {
            set.push(Change::of(Remedy::UsualSessions));
        }
        set.push(Change::of(Remedy::PersistentStorage));
        set.extend(self.of_quorum(moves_brokers));
        if moves_brokers {
            set.push(Change::of(Remedy::SpreadBrokers).to(self.voters));
        }
        set.push(Change::of(Remedy::EligibleLeaders));
        set
    }

    /// The changes of a topic's settings and replicas.
    fn of_any_topic(&self, replicas: u32) -> Vec<Change> {
        let mut changes = vec![
            Change::of(Remedy::CleanElections),
            Change::of(Remedy::RaiseMinInsync).to(self.min_insync),
            Change::of(Remedy::Reassignment),
        ];
        if replicas <= self.layout.brokers || self.may_change(Aspect::Brokers) {
            changes.push(Change::of(Remedy::MoreReplicas).to(replicas));
        }
        changes
    }

    /// The changes of the number and the zones of the voters, if faults hit them and the platform lets them change.
    fn of_quorum(&self, moves_brokers: bool) -> Vec<Change> {
        if !self.may_change(Aspect::Controllers) || !self.layout.voters_fail {
            return Vec::new();
        }
        let mut changes = vec![Change::of(Remedy::MoreControllers).to(self.voters)];
        let move_with_brokers = moves_brokers && self.layout.dedicated == 0;
        if self.has_zones() && !move_with_brokers {
            changes.push(Change::of(Remedy::SpreadControllers).to(self.voters));
        }
        changes
    }
}
