//! Any sequence of requests, failures and failovers of a group with members of both protocols.

use std::collections::{BTreeMap, BTreeSet};

use crate::common::members::{Consumer, Old, Requests, run, settle};
use crate::common::{GROUP, Run, ticket};
use proptest::prelude::*;
use tribunal_groups::{Alarm, ConsumerGroup, Phase};
use tribunal_protocol::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use tribunal_protocol::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use tribunal_protocol::{ErrorCode, Str, Uuid};

#[derive(Clone, Debug)]
enum Step {
    Beat { client: usize, topics: u8, lost: bool, regex: bool },
    Leave { client: usize, away: bool },
    Restart { client: usize },
    Old { client: usize },
    OldLeaves { client: usize },
    Ring(usize),
    Topic { name: usize, partitions: i32 },
    Failover { compacted: bool },
    Refuse(bool),
    Expire,
}

fn steps() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (0..4usize, any::<u8>(), prop::bool::weighted(0.2), prop::bool::weighted(0.2))
            .prop_map(|(client, topics, lost, regex)| Step::Beat { client, topics, lost, regex }),
        2 => (0..4usize, any::<bool>()).prop_map(|(client, away)| Step::Leave { client, away }),
        1 => (0..4usize).prop_map(|client| Step::Restart { client }),
        12 => (0..2usize).prop_map(|client| Step::Old { client }),
        1 => (0..2usize).prop_map(|client| Step::OldLeaves { client }),
        2 => any::<usize>().prop_map(Step::Ring),
        2 => (0..3usize, 0..7i32).prop_map(|(name, partitions)| Step::Topic { name, partitions }),
        2 => any::<bool>().prop_map(|compacted| Step::Failover { compacted }),
        1 => any::<bool>().prop_map(Step::Refuse),
        1 => Just(Step::Expire),
    ]
}

const NAMES: [&str; 3] = ["a", "ab", "b"];

struct Story {
    run: Run,
    new: Vec<Consumer>,
    old: Vec<Old>,
    restarts: u32,
}

impl Story {
    fn take(&mut self, step: Step) {
        let run = &mut self.run;
        match step {
            Step::Beat { client, topics, lost, regex } => {
                let consumer = &mut self.new[client];
                let names: Vec<&str> = NAMES
                    .into_iter()
                    .enumerate()
                    .filter(|(at, _)| topics >> at & 1 == 1)
                    .map(|(_, name)| name)
                    .collect();
                let request = match regex {
                    true => consumer.request(&[], Some("a.*")),
                    false => consumer.request(&names, None),
                };
                let response = run.send(consumer.number, request).expect("it is answered");
                if !lost {
                    consumer.hear(&response);
                }
            }
            Step::Leave { client, away } if self.new[client].epoch > 0 => {
                let consumer = &mut self.new[client];
                let epoch = if away && consumer.instance.is_some() { -2 } else { -1 };
                consumer.owned.clear();
                let request = ConsumerGroupHeartbeatRequest { member_epoch: epoch, ..consumer.request(&[], None) };
                run.send(consumer.number, request);
                consumer.epoch = 0;
            }
            Step::Restart { client } => {
                // The process ends without a word, and another one begins with another member id.
                self.restarts += 1;
                let consumer = &mut self.new[client];
                *consumer = Consumer {
                    id: Str::from(format!("c{}-{}", consumer.number, self.restarts)),
                    instance: consumer.instance.clone(),
                    ..Consumer::new(consumer.number)
                };
            }
            Step::Old { client } => self.old[client].go_on(run, &["a", "b"]),
            Step::OldLeaves { client } if !self.old[client].waits && !self.old[client].id.is_empty() => {
                let old = &mut self.old[client];
                let members = vec![MemberIdentity { member_id: old.id.clone(), ..Default::default() }];
                let request = LeaveGroupRequest { group_id: GROUP.into(), members, ..Default::default() };
                let (cluster, shared) = (run.cluster.clone(), run.groups.is_shared(&GROUP.into()));
                run.step(|groups, cx, out| match shared {
                    true => groups.leave_shared(ticket(old.number), 5, request, &cluster, cx, out),
                    false => groups.leave(ticket(old.number), 5, request, cx, out),
                });
                run.answer(old.number).expect("it is answered");
                *old = Old::new(old.number);
            }
            Step::Ring(choice) if !run.alarms.is_empty() => {
                let alarm = run.alarms.keys().nth(choice % run.alarms.len()).cloned().unwrap();
                run.ring(alarm);
            }
            Step::Topic { name, partitions } => match run.cluster.topics.get(NAMES[name]) {
                Some(_) if partitions == 0 => run.cluster.delete(NAMES[name]),
                Some((_, count)) if partitions <= *count => {}
                _ => run.cluster.set(NAMES[name], partitions.max(1)),
            },
            Step::Failover { compacted } => self.fail_over(compacted),
            Step::Refuse(refuses) => run.refuses = refuses.then_some(ErrorCode::CoordinatorNotAvailable),
            Step::Expire => {
                run.now_ms += 8 * 24 * 3_600_000;
                run.expire();
            }
            _ => {}
        }
        self.check();
    }

    fn fail_over(&mut self, compacted: bool) {
        self.run.step(|groups, _, out| groups.unload(ErrorCode::NotCoordinator, out));
        assert!(self.run.alarms.is_empty(), "{:?}", self.run.alarms);
        self.run.epoch += 1;
        let groups = self.run.again(compacted);
        self.run.groups = groups;
        self.run.step(|groups, cx, out| groups.loaded(cx, out));
    }

    fn check(&self) {
        let known = self.run.groups.consumer_group(&GROUP.into()).map(ConsumerGroup::durable);
        for compacted in [false, true] {
            let read = self.run.again(compacted);
            let read = read.consumer_group(&GROUP.into()).map(ConsumerGroup::durable);
            assert_eq!(read, known, "the log describes the group (compacted: {compacted})");
        }
        let Some(group) = known else { return };
        let mut held = BTreeMap::new();
        for (id, member) in &group.members {
            for (topic, partitions) in member.assigned.iter().chain(&member.revoking) {
                for partition in partitions {
                    assert_eq!(held.insert((*topic, *partition), id), None, "{topic}/{partition} has two owners");
                }
            }
            let alarm = Alarm::Session { group: GROUP.into(), member: id.clone() };
            assert!(self.run.alarms.contains_key(&alarm), "{id} would stay for ever");
        }
        // What members believe to own is what the coordinator thinks of them, or less.
        for consumer in self.new.iter().filter(|it| it.epoch > 0 && group.members.contains_key(&it.id)) {
            for partition in &consumer.owned {
                assert_eq!(held.get(partition), Some(&&consumer.id), "{consumer:?} owns {partition:?}");
            }
        }
    }
}

proptest! {
    #[test]
    fn no_partition_has_two_owners_the_log_describes_the_group_and_everything_settles(
        steps in prop::collection::vec(steps(), 1..80),
    ) {
        let mut run = run(&[("a", 3), ("b", 2)]);
        run.cfg.offsets_retention_ms = 7 * 24 * 3_600_000;
        let instance = |number: u32| number.is_multiple_of(2).then(|| Str::from(format!("i{number}")));
        let new = (1..=4).map(|number| Consumer { instance: instance(number), ..Consumer::new(number) }).collect();
        let mut story = Story { run, new, old: vec![Old::new(11), Old::new(12)], restarts: 0 };
        for step in steps {
            story.take(step);
        }
        // Those that went without a word are put out, and the others go on.
        story.run.refuses = None;
        let Story { run, new, old, .. } = &mut story;
        let live: BTreeSet<Str> = new.iter().map(|it| it.id.clone()).chain(old.iter().map(|it| it.id.clone())).collect();
        let dead: Vec<Alarm> = run.alarms.keys().filter(|alarm| {
            matches!(alarm, Alarm::Session { member, .. } if !live.contains(member))
        }).cloned().collect();
        for alarm in dead {
            if run.alarms.contains_key(&alarm) {
                run.ring(alarm);
            }
        }
        for _ in 0..4 {
            settle(run, old, new, &["a", "b"]);
        }
        let group = run.consumers();
        prop_assert_eq!(group.phase(), Phase::Stable, "{:?}", group);
        let mut all: Vec<(Uuid, i32)> = new.iter().flat_map(|it| it.owned.iter().copied()).collect();
        let of_old = old.iter().flat_map(|it| &it.owned);
        all.extend(of_old.map(|(name, at)| (run.cluster.topics[name].0, *at)));
        all.sort_unstable();
        let topics = ["a", "b"].into_iter().filter_map(|name| run.cluster.topics.get(name));
        let mut expected: Vec<(Uuid, i32)> = topics.flat_map(|(id, count)| (0..*count).map(|at| (*id, at))).collect();
        expected.sort_unstable();
        prop_assert_eq!(all, expected, "every partition has one owner");
    }
}
