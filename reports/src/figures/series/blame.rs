//! Which fault has caused an election.

use crate::files::run::FaultRecord;

/// The kinds of faults that can take a leader away, and those that move leadership without harming a broker.
const STOPS: [&str; 6] = ["crash", "partition", "pause", "restart_loop", "rolling_restart", "shutdown"];
const MOVES: [&str; 2] = ["elect", "reassign"];

/// A fault, or one stop of a fault that makes several.
#[derive(Clone, Debug)]
pub(super) struct Strike<'f> {
    /// The index of its fault.
    pub(super) fault: usize,
    kind: &'f str,
    nodes: &'f [String],
    pub(super) began_s: f64,
    /// Equal to `began_s` if it has no length.
    ended_s: f64,
}

/// The start of a leader. Brokers are known by their names.
pub(super) struct Election<'e> {
    pub(super) time_s: f64,
    pub(super) old_leader: Option<&'e str>,
    pub(super) new_leader: &'e str,
}

/// The strikes of a run's faults, among which the cause of an election is sought.
pub(super) struct Suspects<'f> {
    /// By their beginnings.
    pub(super) strikes: Vec<Strike<'f>>,
    /// The names of the nodes that vote in the controller quorum.
    voters: Vec<&'f str>,
    /// For this many seconds after its end a strike can still cause an election.
    aftermath_s: f64,
}

impl Strike<'_> {
    /// Whether an operator has asked for another leader, so that its election is no failover.
    pub(super) fn moves_leadership(&self) -> bool {
        MOVES.contains(&self.kind)
    }

    fn has_struck(&self, node: &str) -> bool {
        self.nodes.iter().any(|own| own == node)
    }
}

impl<'f> Suspects<'f> {
    pub(super) fn new(faults: &'f [FaultRecord], voters: Vec<&'f str>, aftermath_s: f64) -> Suspects<'f> {
        let mut strikes = Vec::new();
        for (index, fault) in faults.iter().enumerate().filter(|(_, fault)| fault.happened()) {
            let (began_s, ended_s) = (fault.began_s, fault.ended_s.unwrap_or(fault.began_s));
            let whole = Strike { fault: index, kind: &fault.kind, nodes: &fault.nodes, began_s, ended_s };
            for turn in &fault.turns {
                let nodes = std::slice::from_ref(&turn.node);
                strikes.push(Strike { nodes, began_s: turn.began_s, ended_s: turn.ended_s, ..whole.clone() });
            }
            if fault.turns.is_empty() {
                strikes.push(whole);
            }
        }
        tribunal_contract::StableSort::stable_sort_by(&mut strikes[..], |a, b| a.began_s.total_cmp(&b.began_s));
        Suspects { strikes, voters, aftermath_s }
    }

    /// The index of the strike that has caused an election. `None` if none can have, as when the controller balances leaders.
    ///
    /// Only a strike that began before the election and did not end long before it counts. These are tried in turn:
    ///
    /// 1. one that stopped the old leader or moved leadership
    /// 2. any other that struck the old leader
    /// 3. if the leader has changed, one that struck the new leader, a voter or the whole cluster
    ///
    /// Among several, the one that lasted closest to the election decides, and then the earliest.
    pub(super) fn cause(&self, election: &Election<'_>) -> Option<usize> {
        let struck_old_leader = |strike: &Strike<'_>| election.old_leader.is_some_and(|old| strike.has_struck(old));
        let took_leadership = |strike: &Strike<'_>| {
            strike.moves_leadership() || (STOPS.contains(&strike.kind) && struck_old_leader(strike))
        };
        let has_new_leader = election.old_leader != Some(election.new_leader);
        let struck_others = |strike: &Strike<'_>| {
            let struck_voter = self.voters.iter().any(|voter| strike.has_struck(voter));
            has_new_leader && (strike.nodes.is_empty() || strike.has_struck(election.new_leader) || struck_voter)
        };
        self.closest(election.time_s, took_leadership)
            .or_else(|| self.closest(election.time_s, struck_old_leader))
            .or_else(|| self.closest(election.time_s, struck_others))
    }

    /// The index of the recent strike for which `is_suspect` holds and which lasted closest to a time.
    fn closest(&self, time_s: f64, is_suspect: impl Fn(&Strike<'_>) -> bool) -> Option<usize> {
        let since_end_s = |strike: &Strike<'_>| (time_s - strike.ended_s).max(0.0);
        let begun = self.strikes.iter().enumerate().take_while(|(_, strike)| strike.began_s <= time_s);
        let suspects = begun.filter(|(_, strike)| since_end_s(strike) <= self.aftermath_s && is_suspect(strike));
        suspects.min_by(|(_, a), (_, b)| since_end_s(a).total_cmp(&since_end_s(b))).map(|(index, _)| index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TurnRecord;

    fn fault(kind: &str, node: &str, began_s: f64, ended_s: f64) -> FaultRecord {
        let nodes = node.split_whitespace().map(str::to_owned).collect();
        FaultRecord { kind: kind.into(), began_s, ended_s: Some(ended_s), nodes, ..FaultRecord::default() }
    }

    /// The index of the fault that has made b2 the leader in place of b1 at 5 s.
    fn blamed(faults: &[FaultRecord]) -> Option<usize> {
        let suspects = Suspects::new(faults, vec!["b9"], 5.0);
        let cause = suspects.cause(&Election { time_s: 5.0, old_leader: Some("b1"), new_leader: "b2" })?;
        Some(suspects.strikes[cause].fault)
    }

    #[test]
    fn an_election_belongs_to_the_fault_that_took_the_old_leader_away() {
        let cut = || fault("partition", "b1", 3.0, 9.0);
        assert_eq!(blamed(&[cut(), fault("shutdown", "b3", 4.0, 8.0)]), Some(0));
        assert_eq!(blamed(&[cut(), fault("pause", "b1", 4.5, 4.6)]), Some(0));
        assert_eq!(blamed(&[fault("slow_link", "b1", 0.0, 9.0), fault("pause", "b1", 1.0, 1.1), cut()]), Some(2));
        assert_eq!(blamed(&[fault("crash", "b1", 1.0, 2.0), fault("elect", "", 4.9, 4.9)]), Some(1));
        assert_eq!(blamed(&[fault("disk", "b1", 3.0, 9.0), fault("pause", "b3", 4.0, 4.1)]), Some(0));
    }

    #[test]
    fn a_fault_of_a_bystander_causes_no_election() {
        assert_eq!(blamed(&[fault("pause", "b4", 3.0, 9.0)]), None);
        assert_eq!(blamed(&[fault("pause", "b4", 3.0, 9.0), fault("pause", "b9", 4.0, 4.1)]), Some(1));
    }

    #[test]
    fn a_rolling_restart_counts_only_during_the_turn_of_the_leader() {
        let rolling = |began_s| FaultRecord {
            turns: vec![TurnRecord { node: "b1".into(), began_s, ended_s: began_s + 1.0 }],
            ..fault("rolling_restart", "b1 b2 b3", 0.0, 40.0)
        };
        assert_eq!(blamed(&[rolling(0.0), fault("crash", "b1", 3.0, 9.0)]), Some(1));
        assert_eq!(blamed(&[rolling(4.9), fault("crash", "b1", 1.0, 2.0)]), Some(0));
    }
}
