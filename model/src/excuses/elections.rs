//! Which excuse an election outside the ISR and the eligible leader replicas has.

use super::Excuse;

/// What a world knows of such an election.
#[derive(Clone, Copy, Debug)]
pub struct UncleanElection {
    /// Whether the winner was the partition's last leader.
    pub is_of_last_leader: bool,
    /// Whether the partition had eligible leader replicas just before.
    pub had_eligible: bool,
    /// The topic's `unclean.leader.election.enable` at that time.
    pub is_enabled: bool,
    /// Whether an operator may have asked for an unclean election, which Kafka grants whatever that setting is.
    pub may_be_requested: bool,
}

impl UncleanElection {
    /// A controller elects the last known leader once no replica is eligible (KIP-966). One change can remove the last
    /// eligible replica and elect, so a topic that forbids other unclean elections may have had one just before.
    pub(super) fn is_of_last_known_leader(self) -> bool {
        self.is_of_last_leader && !(self.had_eligible && self.is_enabled)
    }

    pub(super) fn is_covered_by(self, rule: Excuse) -> bool {
        // Without an eligible replica, the last leader wins before any request can arrive.
        let needs_no_request = self.is_of_last_leader && !self.had_eligible;
        match rule {
            Excuse::LastKnownLeader => self.is_of_last_known_leader(),
            Excuse::UncleanElection => self.is_enabled || self.may_be_requested && !needs_no_request,
            _ => false,
        }
    }
}
