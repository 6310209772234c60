//! Polls, frames and bounds.

use tribunal_client::group::encode_assignment;
use tribunal_protocol::messages::{self, offset_commit_request, sync_group_request, vote_request, vote_response};

use super::*;
use crate::checks::service::LOOK;

#[test]
fn a_broker_may_lag_but_not_contradict() {
    let then = |node, leader, epoch, restarts: bool| {
        violated(|checks| {
            checks.see_metadata(LEADER, &metadata(1, 5, &[1, 2]));
            if restarts {
                checks.see_restart(LEADER);
            }
            checks.see_metadata(NodeId(node), &metadata(leader, epoch, &[1, 2]));
        })
    };
    assert_eq!([then(2, 2, 4, false), then(1, 2, 4, true), then(2, -1, 5, false)].concat(), []);
    assert_eq!(then(1, 2, 4, false), [MonotonicEpochs]);
    assert_eq!(then(2, 2, 5, false), [OneLeaderPerEpoch]);
}

#[test]
fn a_high_watermark_goes_back_only_in_another_epoch() {
    let then = |epoch, offsets| {
        violated(|checks| {
            poll(checks, 1, &[1], [5, 5, 0]);
            poll(checks, epoch, &[1], offsets);
        })
    };
    assert_eq!(then(2, [4, 4, 4]), []);
    assert_eq!(then(1, [4, 4, 0]), [MonotonicHighWatermark]);
    assert_eq!(then(1, [5, 5, 6]), [HighWatermarkNotBelowStart]);
}

#[test]
fn only_a_replaced_quorum_leader_may_be_behind() {
    let then = |node, epoch, high_watermark| {
        violated(|checks| {
            checks.see_quorum(LEADER, Some((5, 50)));
            checks.see_quorum(NodeId(node), Some((epoch, high_watermark)));
        })
    };
    assert_eq!([then(2, 4, 40), then(2, 6, -1)].concat(), []);
    assert_eq!(then(2, 5, 50), [QuorumElectionSafety]);
    assert_eq!(then(1, 4, 50), [QuorumMonotonicEpoch]);
    assert_eq!(then(2, 6, 49), [QuorumMonotonicHighWatermark]);
}

#[test]
fn a_voter_has_one_vote_and_one_leader_in_an_epoch() {
    let twice = |pre_vote, vote_granted, leaders: [i32; 2]| {
        violated(|checks| {
            for (replica_id, leader_id) in [2, 3].into_iter().zip(leaders) {
                let partitions = vec![vote_request::PartitionData { replica_id, pre_vote, ..Default::default() }];
                let topics = vec![vote_request::TopicData { partitions, ..Default::default() }];
                let request = messages::VoteRequest { topics, ..Default::default() };
                let partitions = vec![vote_response::PartitionData { leader_id, vote_granted, ..Default::default() }];
                let topics = vec![vote_response::TopicData { partitions, ..Default::default() }];
                let response = messages::VoteResponse { topics, ..Default::default() };
                checks.see_exchange(LEADER, 0, &request.into(), &response.into());
            }
        })
    };
    assert_eq!([twice(true, true, [-1, -1]), twice(false, false, [-1, 2])].concat(), []);
    assert_eq!(twice(false, true, [-1, -1]), [QuorumVoteSafety]);
    assert_eq!(twice(false, false, [2, 3]), [QuorumSingleLeader]);
}

fn rebalance(checks: &mut ExternalChecks, generation_id: i32, partitions: [i32; 2]) {
    let join = messages::JoinGroupRequest { protocol_type: "consumer".into(), ..Default::default() };
    checks.see_exchange(LEADER, 0, &join.into(), &messages::JoinGroupResponse::default().into());
    let assignments = ["a", "b"].into_iter().zip(partitions).map(|(member, partition)| {
        let assignment = encode_assignment(&[("t".into(), partition)]);
        sync_group_request::SyncGroupRequestAssignment { member_id: member.into(), assignment }
    });
    let sync = messages::SyncGroupRequest { generation_id, assignments: assignments.collect(), ..Default::default() };
    checks.see_exchange(LEADER, 0, &sync.into(), &messages::SyncGroupResponse::default().into());
}

#[test]
fn a_partition_has_one_owner_and_a_late_commit_is_refused() {
    assert_eq!(violated(|checks| rebalance(checks, 1, [0, 0])), [OneOwnerPerGeneration]);
    let accepted = |is_late| {
        violated(|checks| {
            rebalance(checks, 1, [0, 1]);
            let early = checks.number_request();
            rebalance(checks, 2, [1, 0]);
            let number = if is_late { checks.number_request() } else { early };
            let partitions = vec![Default::default()];
            let topics = vec![offset_commit_request::OffsetCommitRequestTopic { partitions, ..Default::default() }];
            let commit = messages::OffsetCommitRequest {
                generation_id_or_member_epoch: 1,
                member_id: "a".into(),
                topics,
                ..Default::default()
            };
            checks.see_exchange(LEADER, number, &commit.into(), &messages::OffsetCommitResponse::default().into());
        })
    };
    assert_eq!((accepted(false), accepted(true)), (vec![], vec![LateCommitsRefused]));
}

/// A cluster that stays as it is, with high watermark 5.
#[derive(Clone, Copy)]
struct Steady {
    seconds: u64,
    isr: &'static [i32],
    /// The fetch offsets of brokers 2 and 3.
    fetched: [i64; 2],
    responsive: &'static [u32],
    has_controller: bool,
    has_fault: bool,
    third: ProcessState,
}

const HEALTHY: Steady = Steady {
    seconds: 90,
    isr: &[1, 2, 3],
    fetched: [5, 5],
    responsive: &[1, 2, 3],
    has_controller: true,
    has_fault: false,
    third: ProcessState::Serving,
};

impl Steady {
    fn violates(self) -> Vec<Property> {
        self.after(|_| ()).0
    }

    fn after(self, first: impl FnOnce(&mut ExternalChecks)) -> (Vec<Property>, Vec<Excuse>) {
        outcome(|checks| {
            first(checks);
            checks.see_quorum(LEADER, Some((1, 1)));
            BROKERS[1..].iter().zip(self.fetched).for_each(|(node, offset)| checks.see_fetch(*node, ID, offset));
            while checks.now < Time::from_millis(self.seconds * 1_000) {
                for node in self.responsive.iter().copied().map(NodeId) {
                    checks.see_metadata(node, &metadata(1, 1, self.isr));
                    checks.see_offsets(node, ID, 5, None, None);
                    checks.see_quorum(node, (node == LEADER && self.has_controller).then_some((1, 1)));
                }
                checks.look(checks.now + LOOK, &Names::default(), &|_| (!self.has_fault).then_some(Time(0)));
                checks.see_process(NodeId(3), self.third);
            }
        })
    }
}

#[test]
fn a_bound_runs_only_without_faults_and_overload() {
    assert_eq!(HEALTHY.violates(), []);
    for (stuck, property) in [
        (Steady { isr: &[1, 2], ..HEALTHY }, FollowerRejoins),
        (Steady { isr: &[1, 2], fetched: [5, 0], ..HEALTHY }, FollowerRejoins),
        (Steady { fetched: [6, 6], ..HEALTHY }, HighWatermarkAdvances),
        (Steady { fetched: [6, 5], ..HEALTHY }, StalledFollowerLeaves),
        (Steady { has_controller: false, ..HEALTHY }, MajorityElects),
        (Steady { third: ProcessState::Stopping, ..HEALTHY }, NoProgress),
    ] {
        assert_eq!(stuck.violates(), [property]);
        assert_eq!(Steady { seconds: 15, ..stuck }.violates(), [], "{property}");
        assert_eq!(Steady { has_fault: true, ..stuck }.violates(), [], "{property}");
        assert_eq!(Steady { responsive: &[3], ..stuck }.violates(), [], "{property}");
    }
}

#[test]
fn only_an_unclean_leader_begins_below_its_predecessor() {
    let then = |high_watermark, is_unclean: bool| {
        outcome(|checks| {
            poll(checks, 1, &[1], [5, 0, 0]);
            poll(checks, 2, &[1], [high_watermark, 0, 0]);
            checks.note(RunEvent::PossibleLoss(Some(TopicIdPartition { partition: i32::from(!is_unclean), ..ID })));
            checks.compare_leaders();
        })
    };
    assert_eq!([then(5, false).0, then(9, false).0].concat(), []);
    assert_eq!(then(4, true), (vec![], vec![Excuse::PossibleLoss]));
    assert_eq!([then(4, false).0, then(0, false).0], [[LeaderCompleteness]; 2]);
}

#[test]
fn only_the_shutdown_that_began_early_may_hang() {
    let early = |node| {
        Steady { third: ProcessState::Stopping, ..HEALTHY }
            .after(|checks| checks.see_process(NodeId(node), ProcessState::Stopping))
    };
    assert_eq!(early(3), (vec![], vec![Excuse::EarlyShutdown]));
    assert_eq!(early(2).0, [NoProgress]);
}

#[test]
fn a_lasting_fault_excuses_only_the_bounds_that_need_its_broker() {
    let after = |stuck: Steady, node| stuck.after(|checks| checks.note(RunEvent::LastingFault(NodeId(node))));
    let out_of_sync = Steady { isr: &[1, 2], ..HEALTHY };
    for stuck in [out_of_sync, Steady { third: ProcessState::Stopping, ..HEALTHY }] {
        assert_eq!(after(stuck, 3), (vec![], vec![Excuse::LastingFault]));
    }
    assert_eq!(after(out_of_sync, 4).0, [FollowerRejoins]);
}

#[test]
fn a_program_is_a_cause_only_by_its_requests() {
    let noted = |request: tribunal_protocol::RequestBody| {
        let mut noted = Vec::new();
        violated(|checks| {
            checks.expect_program_requests();
            checks.see_program_request(request.api_key(), Some(&request), Time(0));
            noted.extend(checks.results.events.truth().noted().map(|(_, event)| event));
        });
        noted
    };
    let deletion = messages::DeleteTopicsRequest { topic_names: vec!["t".into()], ..Default::default() };
    assert_eq!(noted(deletion.into()), [RunEvent::ProgramChanges(ID.topic)]);
    assert_eq!(noted(messages::ElectLeadersRequest::default().into()), [RunEvent::ProgramAdministers]);
    assert_eq!(noted(messages::CreateTopicsRequest::default().into()), []);
}
