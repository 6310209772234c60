//! The consumer protocol (KIP-848): epochs, the target assignment, and each member's way to it.

use std::collections::BTreeSet;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_groups::{ConsumerGroup, ConsumerMember, Partitions};
use tribunal_protocol::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use tribunal_protocol::{RequestBody as R, ResponseBody, Str, Uuid};

use super::step::Step;
use crate::{Finding, View};

type Set = SortedSet<(Uuid, i32)>;

pub(super) fn flat(partitions: &Partitions) -> Set {
    partitions.iter().flat_map(|(topic, all)| all.iter().map(|one| (*topic, *one))).collect()
}

pub(super) fn owned(request: &ConsumerGroupHeartbeatRequest) -> Option<Set> {
    Some(
        request
            .topic_partitions
            .as_ref()?
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|one| (topic.topic_id, *one)))
            .collect(),
    )
}

fn held(member: &ConsumerMember) -> Set {
    flat(&member.assigned).into_iter().chain(flat(&member.revoking)).collect()
}

pub(super) fn check(step: &Step<'_>, target: &mut CheckedTarget) -> Finding {
    let (Some(old), Some(new)) = (&step.old.consumer, &step.new.consumer) else { return Ok(()) };
    if old != new && step.asked.iter().all(|one| one.is_exact) {
        epochs(step, old, new)?;
    }
    let Some((exchange, R::ConsumerGroupHeartbeat(request))) =
        step.only().filter(|one| one.takes_effect()).map(|one| (one, &one.request))
    else {
        return Ok(());
    };
    let id = &request.member_id;
    let Some(member) = new.members.get(id).filter(|_| request.member_epoch >= 0) else {
        require!(
            request.member_epoch == -1 || new.members.get(id).is_some_and(|one| one.epoch == -2),
            "does not keep the place of member {id}"
        );
        return Ok(());
    };
    let before = old.members.get(id);
    let keeps_topics = match &request.subscribed_topic_names {
        Some(names) => SortedSet::from_iter(names).into_iter().eq(&member.topics),
        None => before.is_none_or(|before| before.topics == member.topics),
    };
    require!(
        keeps_topics && [-1, member.rebalance_timeout_ms].contains(&request.rebalance_timeout_ms),
        "does not keep the subscription or the timeout of {id}"
    );
    target.check(step.view, new)?;
    let (goal, assigned, owned) =
        (new.target.get(id).map(|one| flat(one)).unwrap_or_default(), flat(&member.assigned), owned(request));
    let may_own =
        |partitions: &Set| !partitions.is_empty() && owned.as_ref().is_none_or(|owned| !owned.is_disjoint(partitions));
    if let Some(before) = before.filter(|_| request.member_epoch > 0) {
        require!(
            !may_own(&held(before).difference(&held(member)).copied().collect()),
            "frees partitions that {id} has not given up"
        );
        require!(
            member.epoch == before.epoch || member.epoch > before.epoch && member.previous_epoch == before.epoch,
            "takes {id} from epoch {} to {}, and notes {} as the previous one",
            before.epoch,
            member.epoch,
            member.previous_epoch
        );
        // What it has just revoked is free only at its next heartbeat.
        let revoked = flat(&before.revoking);
        let is_taken = |partition| step.new.index.held.count(partition) > 0 || revoked.contains(partition);
        match member.revoking.is_empty() {
            true => require!(
                member.epoch == new.target_epoch
                    && assigned.is_subset(&goal)
                    && goal.difference(&assigned).all(is_taken),
                "does not bring {id} to its target of epoch {}",
                new.target_epoch
            ),
            false => require!(
                may_own(&flat(&member.revoking)) && member.epoch < new.target_epoch,
                "has {id} revoking in epoch {}, although it has nothing to revoke or has the newest epoch",
                member.epoch
            ),
        }
    }
    if let Some(ResponseBody::ConsumerGroupHeartbeat(response)) = &exchange.response {
        let told: Option<Set> = response.assignment.as_ref().map(|all| {
            all.topic_partitions
                .iter()
                .flat_map(|topic| topic.partitions.iter().map(|one| (topic.topic_id, *one)))
                .collect()
        });
        let is_full = request.rebalance_timeout_ms != -1 && request.subscribed_topic_names.is_some() && owned.is_some();
        let known = told.or(before.filter(|_| !is_full).map(|one| flat(&one.assigned)));
        require!(
            response.member_epoch == member.epoch && known == Some(assigned),
            "does not tell {id} its epoch and its assignment"
        );
    }
    Ok(())
}

/// What a member subscribes to, under its instance id or else its member id. `None` if it subscribes to nothing.
fn subscription<'m>(id: &'m Str, member: &'m ConsumerMember) -> Option<(&'m Str, &'m BTreeSet<Str>, Option<&'m Str>)> {
    let pattern = member.pattern.as_ref().filter(|text| !text.is_empty());
    let subscribes = !member.topics.is_empty() || pattern.is_some();
    subscribes.then(|| (member.instance.as_ref().unwrap_or(id), &member.topics, pattern))
}

/// Checks that the group epoch grows when the subscriptions change, and not without a cause.
fn epochs(step: &Step<'_>, old: &ConsumerGroup, new: &ConsumerGroup) -> Finding {
    // Members that have not changed would add the same to both sets.
    let (mut before, mut now) = (SortedSet::new(), SortedSet::new());
    for change in step.new.consumer_changes(step.old) {
        before.extend(change.old.and_then(|member| subscription(change.key, member)));
        now.extend(change.new.and_then(|member| subscription(change.key, member)));
    }
    require!(
        new.epoch > old.epoch || new.epoch == old.epoch && before == now,
        "goes from epoch {} to {}, although members or subscriptions have changed",
        old.epoch,
        new.epoch
    );
    let has_cause = before != now
        || old.members.len() != new.members.len()
        || (old.metadata_hash, &old.patterns) != (new.metadata_hash, &new.patterns);
    require!(new.epoch == old.epoch || has_cause || old.epoch == 0, "begins epoch {} without a cause", new.epoch);
    Ok(())
}

/// The id and the number of partitions of each subscribed topic, by name.
type Subscribed = SortedMap<Str, (Uuid, i32)>;

/// The topics with which the target assignment was found right. `None` if it has to be checked again.
///
/// That result depends only on the epochs, the target, the subscriptions and these topics. So it holds until one of them changes.
#[derive(Clone, Default)]
pub(super) struct CheckedTarget(Option<Subscribed>);

impl CheckedTarget {
    /// Forgets the result if a step has changed the epochs, the target or the subscriptions.
    pub(super) fn forget_if_changed(&mut self, step: &Step<'_>) {
        let (Some(old), Some(new)) = (&step.old.consumer, &step.new.consumer) else { return self.0 = None };
        let has_same_epochs = old.epoch == new.epoch && old.target_epoch == new.target_epoch;
        let has_same_subscriptions = step.new.consumer_changes(step.old).all(|change| {
            change.old.zip(change.new).is_some_and(|(old, new)| old.topics == new.topics && old.pattern == new.pattern)
        });
        if !(has_same_epochs && has_same_subscriptions && old.target == new.target && old.patterns == new.patterns) {
            self.0 = None;
        }
    }

    fn check(&mut self, view: &View<'_>, group: &ConsumerGroup) -> Finding {
        let is_current = |topics: &Subscribed| topics.iter().all(|(name, known)| find_topic(view, name) == *known);
        if !self.0.as_ref().is_some_and(is_current) {
            self.0 = Some(check_target(view, group)?);
        }
        Ok(())
    }
}

/// The id of a topic and the number of its partitions. Both are zero if the broker does not know it.
fn find_topic(view: &View<'_>, name: &Str) -> (Uuid, i32) {
    (view.broker.replicas().and_then(|all| all.topic_id(name)).unwrap_or_default(), view.partitions(name))
}

/// Checks that the target gives each subscribed partition to one subscriber. Returns the subscribed topics.
fn check_target(view: &View<'_>, group: &ConsumerGroup) -> Result<Subscribed, String> {
    let mut subscribed = Subscribed::new();
    // For each partition of a subscribed topic, whether a member has it in its target.
    let mut given: SortedMap<Uuid, Vec<bool>> = SortedMap::new();
    for (id, member) in &group.members {
        let matched = member.pattern.as_ref().and_then(|pattern| group.patterns.get(pattern));
        let mut own_topics = Vec::new();
        for name in member.topics.iter().chain(matched.into_iter().flat_map(|matched| &matched.topics)) {
            let (topic, count) = *subscribed.entry(name.clone()).or_insert_with(|| find_topic(view, name));
            given.entry(topic).or_insert_with(|| vec![false; count as usize]);
            own_topics.push(topic);
        }
        for (topic, partitions) in group.target.get(id).into_iter().flat_map(|target| target.iter()) {
            let flags = if own_topics.contains(topic) { given.get_mut(topic) } else { None };
            require!(
                give(flags.map(Vec::as_mut_slice).unwrap_or_default(), partitions),
                "has a partition in the target of {id} that it does not subscribe to, or that another one gets"
            );
        }
    }
    let count = given.values().map(Vec::len).sum::<usize>();
    let assigned = given.values().flatten().filter(|is_given| **is_given).count();
    require!(
        group.target_epoch == group.epoch && assigned == count,
        "assigns {assigned} of {count} subscribed partitions in epoch {}",
        group.epoch
    );
    Ok(subscribed)
}

/// Sets the flag of each partition. Returns false if one has no flag, or if its flag was set already.
fn give(flags: &mut [bool], partitions: &BTreeSet<i32>) -> bool {
    partitions.iter().all(|&partition| {
        let flag = usize::try_from(partition).ok().and_then(|index| flags.get_mut(index));
        flag.is_some_and(|is_given| !std::mem::replace(is_given, true))
    })
}
