//! Vote: requesting votes and granting them (KIP-595, KIP-996).

use tribunal_common::{Answer, DynIo, SaferPath, guard, lanes, planted};
use tribunal_contract::{ConnId, NodeId};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::{VoteRequest, VoteResponse};

use crate::Quorum;
use crate::quorum::{Granted, Held};
use crate::role::{Ballot, Role, grants};
use crate::wire::{self, LogEnd};

impl Quorum {
    pub(crate) fn on_vote_request(&mut self, conn: ConnId, body: &VoteRequest, io: &mut DynIo<'_>) -> Answer {
        let top_level =
            |error: ErrorCode| Answer::Now(VoteResponse { error_code: error.code(), ..Default::default() }.into());
        if body.cluster_id.as_ref().is_some_and(|id| *id != io.cfg.cluster_id) {
            return top_level(ErrorCode::InconsistentClusterId);
        }
        let Some(request) = wire::vote_request(body) else {
            return top_level(ErrorCode::InvalidRequest);
        };
        let (candidate, epoch, pre_vote) = (request.replica_id, request.replica_epoch, request.pre_vote);
        let end = LogEnd { epoch: request.last_offset_epoch, offset: request.last_offset };
        // A candidate has raised the epoch and cannot have a record of it. A prospective node can.
        let impossible = if pre_vote { end.epoch > epoch } else { end.epoch >= epoch };
        let error = if end.offset < 0 || end.epoch < 0 || impossible || candidate == io.cfg.node_id {
            Some(ErrorCode::InvalidRequest)
        } else {
            self.refuse_voter_request(candidate, epoch, io)
        };
        if let Some(error) = error {
            return self.answer(conn, wire::answer_vote(error, &self.election, false).into());
        }
        if epoch > self.election.epoch {
            self.unattach(epoch, io);
        }
        if body.voter_id >= 0 && body.voter_id != io.cfg.node_id {
            return self.answer(conn, wire::answer_vote(ErrorCode::InvalidVoterKey, &self.election, false).into());
        }
        let up_to_date = end >= self.acknowledged_end() || !guard!(io.cfg.bugs, VoterLogs);
        let ballot = Ballot { candidate, up_to_date, pre_vote };
        // All voters may be new. But a candidate that has records shows that the cluster is not.
        if self.lost_disk && end.offset > 0 {
            if grants(&self.role, self.election.leader, self.election.voted, ballot) {
                SaferPath::EmptyVoter.report(io.fx);
            }
            return self.answer(conn, wire::answer_vote(ErrorCode::None, &self.election, false).into());
        }
        let disturbs = pre_vote && ballot.up_to_date && planted!(io.cfg.bugs, Kip996);
        if !grants(&self.role, self.election.leader, self.election.voted, ballot) && !disturbs {
            return self.answer(conn, wire::answer_vote(ErrorCode::None, &self.election, false).into());
        }
        if !pre_vote && self.election.voted.is_none() {
            self.vote_for(candidate, io);
        }
        let body = wire::answer_vote(ErrorCode::None, &self.election, true).into();
        let granted = Granted { epoch, candidate, pre_vote };
        if planted!(io.cfg.bugs, VotePersistence) || self.store.keeps(&self.election) {
            granted.observe(io);
            return Answer::Now(body);
        }
        self.held.push(Held { conn, promise: self.election, body, grants: Some(granted) });
        Answer::Later
    }

    /// The log end that a candidate must at least have: that of this log, or of the snapshot that is about to replace
    /// it. After a restart that may be a snapshot that this node acknowledged before a power loss.
    fn acknowledged_end(&self) -> LogEnd {
        let snapshot = self.snapshots.fetching.filter(|fetching| fetching.is_here());
        snapshot.map_or(self.log.end(), |fetching| self.log.end().max(fetching.id.log_end()))
    }

    /// The error with which every node refuses a Vote, BeginQuorumEpoch or EndQuorumEpoch, if there is a reason.
    pub(crate) fn refuse_voter_request(&self, from: i32, epoch: i32, io: &DynIo<'_>) -> Option<ErrorCode> {
        if epoch < self.election.epoch && guard!(io.cfg.bugs, OldVoterRequest) {
            Some(ErrorCode::FencedLeaderEpoch)
        } else if from < 0 {
            Some(ErrorCode::InvalidRequest)
        } else if !io.cfg.is_voter() || !io.cfg.voters.contains(&from) {
            Some(ErrorCode::InconsistentVoterSet)
        } else {
            None
        }
    }

    pub(crate) fn on_vote_response(&mut self, peer: NodeId, body: &VoteResponse, io: &mut DynIo<'_>) {
        if body.error_code == ErrorCode::UnsupportedVersion.code() && matches!(self.role, Role::Prospective(_)) {
            // The voter does not know pre-votes.
            self.campaign(io);
            return;
        }
        let Some(answer) = wire::vote_response(body).filter(|_| body.error_code == ErrorCode::None.code()) else {
            self.back_off(peer, lanes::QUORUM, io);
            return;
        };
        let epoch = self.election.epoch;
        let consistent = self.learn(answer.leader_epoch, (answer.leader_id >= 0).then_some(answer.leader_id), io);
        if answer.leader_epoch < epoch && guard!(io.cfg.bugs, OldVote) || self.election.epoch != epoch {
            return;
        }
        let voter = Self::voter(io.cfg, peer.0 as i32);
        let (Some(voter), true) = (voter, consistent && answer.error_code == ErrorCode::None.code()) else {
            self.back_off(peer, lanes::QUORUM, io);
            return;
        };
        let needed = self.needed_votes(io.cfg);
        match &mut self.role {
            // A late grant of a real vote counts like a grant of a pre-vote. The answer to a pre-vote never reaches a
            // candidate, because a candidate's epoch is later.
            Role::Prospective(votes) => {
                votes.record(voter, answer.vote_granted);
                if votes.is_lost(io.cfg.voters.len(), needed) {
                    self.lose(io);
                }
            }
            Role::Candidate(votes) => votes.record(voter, answer.vote_granted),
            Role::Follower(_) | Role::Leader(_) | Role::Resigned(_) | Role::Unattached => {}
        }
    }
}
