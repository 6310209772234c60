//! Changes of role. The permitted transitions are those of Kafka's `QuorumState`.

use tribunal_common::{DynIo, timers};
use tribunal_contract::{Effects, Span, TimerId};
use tribunal_protocol::ErrorCode;

use crate::leading::Leading;
use crate::role::{Following, Resigned, Role};
use crate::voters::{VoterSet, Votes};
use crate::{Election, Quorum, control};

pub(crate) const ELECTION: TimerId = TimerId { class: timers::QUORUM_ELECTION, index: 0 };
pub(crate) const FETCH: TimerId = TimerId { class: timers::QUORUM_FETCH, index: 0 };
pub(crate) const CHECK: TimerId = TimerId { class: timers::QUORUM_CHECK, index: 0 };

impl Quorum {
    /// Changes role and election. Nothing else does. [`Quorum::drive`] writes the new election later, because one event
    /// often changes it more than once.
    ///
    /// # Panics
    /// If the epoch would go back, or a vote would be withdrawn.
    fn enter(&mut self, election: Election, role: Role, io: &mut DynIo<'_>) {
        assert!(election.keeps(&self.election), "{:?} after {:?}", election, self.election);
        let was = std::mem::replace(&mut self.role, role);
        self.election = election;
        if let Role::Leader(leading) = was {
            io.fx.cancel_timer(CHECK);
            for (_, _, parked) in leading.parked {
                let body = self.fetch_error(ErrorCode::NotLeaderOrFollower);
                self.reply(parked.conn, body.into(), io);
            }
        }
    }

    /// Sets the election timer to between one and two election timeouts, as Kafka does, so that not all nodes stand at
    /// once.
    pub(crate) fn set_election_timer(io: &mut DynIo<'_>) {
        io.fx.set_timer(ELECTION, io.cfg.election_timeout, io.cfg.election_timeout.times(2));
    }

    /// Sets the fetch timer anew, after the leader has answered.
    pub(crate) fn set_fetch_timer(io: &mut DynIo<'_>) {
        io.fx.set_timer(FETCH, io.cfg.quorum_fetch_timeout, io.cfg.quorum_fetch_timeout);
    }

    /// Sets the check-quorum timer anew, to 1.5 times the fetch timeout.
    pub(crate) fn set_check_timer(io: &mut DynIo<'_>) {
        let after = Span(io.cfg.quorum_fetch_timeout.as_nanos() / 2 * 3);
        io.fx.set_timer(CHECK, after, after);
    }

    /// Enters an epoch without a known leader. The vote stays if the epoch does.
    pub(crate) fn unattach(&mut self, epoch: i32, io: &mut DynIo<'_>) {
        let voted = if epoch == self.election.epoch { self.election.voted } else { None };
        // A node that already waits for an election keeps its timer: a stream of new epochs must not keep it from
        // standing.
        let keep_timer = match &self.role {
            Role::Candidate(_) | Role::Unattached | Role::Resigned(_) => true,
            Role::Prospective(votes) => !votes.is_lost(io.cfg.voters.len(), self.needed_votes(io.cfg)),
            Role::Follower(_) | Role::Leader(_) => false,
        };
        io.fx.cancel_timer(FETCH);
        if io.cfg.is_voter() && !keep_timer {
            Self::set_election_timer(io);
        }
        self.enter(Election { epoch, leader: None, voted }, Role::Unattached, io);
    }

    /// Becomes follower of the epoch's leader.
    pub(crate) fn follow(&mut self, epoch: i32, leader: i32, io: &mut DynIo<'_>) {
        let voted = if epoch == self.election.epoch { self.election.voted } else { None };
        io.fx.cancel_timer(ELECTION);
        Self::set_fetch_timer(io);
        let role = Role::Follower(Following { heard: false, leader_hw: -1 });
        self.enter(Election { epoch, leader: Some(leader), voted }, role, io);
    }

    /// Becomes prospective: asks in the same epoch whether it would be elected, without a promise (KIP-996).
    pub(crate) fn stand(&mut self, io: &mut DynIo<'_>) {
        let Some(me) = Self::voter(io.cfg, io.cfg.node_id) else { return };
        io.fx.cancel_timer(FETCH);
        Self::set_election_timer(io);
        self.enter(self.election, Role::Prospective(Votes::of(me)), io);
    }

    /// Becomes candidate: votes for itself in the next epoch.
    pub(crate) fn campaign(&mut self, io: &mut DynIo<'_>) {
        let Some(me) = Self::voter(io.cfg, io.cfg.node_id) else { return };
        Self::set_election_timer(io);
        let epoch = self.election.epoch + 1;
        let election = Election { epoch, leader: None, voted: Some(io.cfg.node_id) };
        // This node got the votes that its log needs.
        self.lost_disk = false;
        self.enter(election, Role::Candidate(Votes::of(me)), io);
    }

    /// Ends a lost election, or one with too few answers, and returns to the state before it.
    pub(crate) fn lose(&mut self, io: &mut DynIo<'_>) {
        match self.election.leader {
            Some(leader) => self.follow(self.election.epoch, leader, io),
            None => self.unattach(self.election.epoch, io),
        }
    }

    /// Becomes leader of the epoch that elected it, and appends a LeaderChange record to the log.
    pub(crate) fn lead(&mut self, granted: VoterSet, io: &mut DynIo<'_>) {
        io.fx.cancel_timer(ELECTION);
        let (me, voters) = (io.cfg.node_id, &io.cfg.voters);
        if voters.len() > 1 {
            Self::set_check_timer(io);
        }
        let leading = Leading::new(self.log.end().offset, voters.len(), granted);
        self.enter(Election { leader: Some(me), ..self.election }, Role::Leader(Box::new(leading)), io);
        let granting = voters.iter().enumerate().filter(|(at, _)| granted.contains(*at)).map(|(_, id)| *id);
        let batch = control::leader_change(me, voters, granting, io.now.as_millis());
        self.append_batch(batch, io);
    }

    /// Steps down as leader, and asks the others to stand for election, best successor first.
    pub(crate) fn step_down(&mut self, io: &mut DynIo<'_>) {
        let Role::Leader(leading) = &self.role else { return };
        let mut unacknowledged = VoterSet::all(io.cfg.voters.len());
        if let Some(me) = Self::voter(io.cfg, io.cfg.node_id) {
            unacknowledged.remove(me);
        }
        let successors = leading.successors(&io.cfg.voters, io.cfg.node_id);
        Self::set_election_timer(io);
        self.enter(self.election, Role::Resigned(Resigned { unacknowledged, successors }), io);
    }

    /// Takes over the epoch and leader that a message names. Returns false if they contradict what this node knows of
    /// the same epoch.
    pub(crate) fn learn(&mut self, epoch: i32, leader: Option<i32>, io: &mut DynIo<'_>) -> bool {
        // No other node knows better whether this node leads.
        let leader = leader.filter(|id| *id != io.cfg.node_id && io.cfg.voters.contains(id));
        if epoch > self.election.epoch {
            match leader {
                Some(leader) => self.follow(epoch, leader, io),
                None => self.unattach(epoch, io),
            }
            return true;
        }
        match (leader, self.election.leader) {
            (Some(leader), None) if epoch == self.election.epoch => self.follow(epoch, leader, io),
            (Some(leader), Some(known)) if epoch == self.election.epoch => return leader == known,
            _ => {}
        }
        true
    }

    /// Notes the vote for `candidate`. A node that may have lost its disk votes only if no voter has anything, so from
    /// then on it has lost nothing.
    pub(crate) fn vote_for(&mut self, candidate: i32, io: &mut DynIo<'_>) {
        self.lost_disk = false;
        // The candidate has at least as good a chance as this node, so this node waits. If it was standing, it starts
        // over.
        Self::set_election_timer(io);
        let role = match Self::voter(io.cfg, io.cfg.node_id) {
            Some(me) if matches!(self.role, Role::Prospective(_)) => Role::Prospective(Votes::of(me)),
            _ => Role::Unattached,
        };
        self.enter(Election { voted: Some(candidate), ..self.election }, role, io);
    }
}
