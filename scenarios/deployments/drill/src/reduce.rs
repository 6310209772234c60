//! Makes a large cluster small enough to simulate many times.

use std::collections::BTreeSet;

use tribunal_language::{Budget, Topic, Workload};
use tribunal_reports::words::{count, list};

use crate::base::Base;
use crate::load::is_reserved;
use crate::origin::Origin;
use crate::placement::{Placement, assign};

/// A cluster with more partitions is reduced.
const MAX_PARTITIONS: u32 = 100;

/// Keeps one topic of each kind. Topics are of one kind if they have the same replication and settings, and if either both or
/// neither have a partition for every broker. Of topics with replica lists, it keeps a partition for each [`Placement`]
/// of all its replicas and of those in sync. Each of the `required` topics is a kind of its own.
pub(crate) fn topics(base: &mut Base, origin: Origin, required: &[String]) {
    let Base { draft, scenario, notes, whole, lagging, budget, stand_ins, .. } = base;
    let partitions = |topics: &[Topic]| topics.iter().map(|topic| topic.partitions).sum::<u32>();
    let (brokers, before) = (scenario.cluster.brokers, (scenario.topics.len(), partitions(&scenario.topics)));
    if before.1 <= MAX_PARTITIONS {
        return;
    }
    let mut named = BTreeSet::from_iter(scenario.workloads.iter().flat_map(Workload::topics).cloned());
    named.extend(scenario.expect.allow_on.iter().map(|allowed| allowed.topic.clone()));
    named.extend(draft.single_objectives().filter_map(|table| Some(table.get("topic")?.as_str()?.to_owned())));
    named.extend(budget.iter().flat_map(Budget::named_topics).cloned());
    let is_used = |topic: &Topic| named.contains(&topic.name) || is_reserved(&scenario.workloads, &topic.name);
    // A written workload may name a partition by its index.
    let names_partitions =
        |table: &toml_edit::InlineTable| ["partition", "partitions"].iter().any(|key| table.contains_key(key));
    let may_cut_used = origin == Origin::Imported || !draft.workloads.iter().any(names_partitions);
    let may_cut = |topic: &Topic| may_cut_used || !is_used(topic);

    let mut all: Vec<_> = scenario.topics.drain(..).zip(draft.topics.drain(..)).collect();
    let mut kinds = Vec::<(Topic, BTreeSet<[Placement<'_>; 2]>)>::new();
    let mut kept = vec![None; all.len()];
    let mut kind_of = vec![0; all.len()];
    let (used, unused): (Vec<_>, Vec<_>) = (0..all.len()).partition(|at| is_used(&all[*at].0));
    for at in used.into_iter().chain(unused) {
        let (topic, lists) = (&all[at].0, whole.replicas_of(&all[at].0.name).unwrap_or_default());
        let size = if lists.is_empty() { (topic.partitions >= brokers).into() } else { u32::MAX };
        let name = if required.contains(&topic.name) { topic.name.clone() } else { String::new() };
        let kind = Topic { name, partitions: size, ..topic.clone() };
        let known = kinds.iter().position(|(known, _)| *known == kind);
        kinds.extend(known.is_none().then(|| (kind, BTreeSet::new())));
        let (last, stays) = (kinds.len() - 1, known.is_none() || is_used(topic));
        kind_of[at] = known.unwrap_or(last);
        let (placements, mut leaders) = (&mut kinds[kind_of[at]].1, BTreeSet::new());
        let mut own = Vec::from_iter(0..lists.len());
        own.retain(|&index| {
            let list = &lists[index];
            let in_sync = lagging.in_sync(&topic.name, index, list);
            let is_new = placements.insert([Placement::of(whole, list), Placement::of(whole, &in_sync)]);
            // With a partition for each leader, no broker fails without touching this kind of topic.
            let has_new_leader = leaders.insert(list[0]) && known.is_none();
            is_new || has_new_leader || !may_cut(topic)
        });
        // The longest list gives a topic its replication factor.
        let is_longest = |index: &usize| lists[*index].len() as u32 == topic.replication;
        if (stays || !own.is_empty()) && !own.iter().any(is_longest) {
            own.extend((0..lists.len()).find(is_longest));
        }
        kept[at] = (stays || !own.is_empty()).then_some(own);
    }

    for at in (0..all.len()).filter(|at| kept[*at].is_none()) {
        let of_kind = (0..all.len()).filter(|other| kind_of[*other] == kind_of[at] && kept[*other].is_some());
        // A reserved topic gets no producer, and so may have no sends.
        let stand_in =
            of_kind.map(|other| &all[other].0.name).min_by_key(|name| is_reserved(&scenario.workloads, name));
        stand_ins.extend(stand_in.map(|name| (all[at].0.name.clone(), name.clone())));
    }

    let most = (MAX_PARTITIONS / 2 / kept.iter().flatten().count() as u32).max(brokers);
    for ((topic, table), indexes) in all.iter_mut().zip(&kept) {
        let lists = whole.replicas_of(&topic.name).unwrap_or_default();
        lagging.keep(&topic.name, indexes.as_deref().unwrap_or_default());
        let size = match indexes {
            None if !lists.is_empty() => {
                draft.of_cluster("assignment").remove(&topic.name);
                continue;
            }
            Some(indexes) if !indexes.is_empty() => {
                assign(draft, &topic.name, &Vec::from_iter(indexes.iter().map(|index| lists[*index].clone())));
                indexes.len() as u32
            }
            Some(_) if topic.partitions > most && may_cut(topic) => most,
            _ => continue,
        };
        topic.partitions = size;
        table.insert("partitions", i64::from(size).into());
    }
    (scenario.topics, draft.topics) = all.into_iter().zip(kept).filter_map(|(both, kept)| kept.and(Some(both))).unzip();
    if partitions(&scenario.topics) < before.1 {
        let has_lists = scenario.topics.iter().any(|topic| whole.replicas_of(&topic.name).is_some());
        notes.push(format!(
            "{} with {} would take long, so one {} of each kind of placement and settings is kept, with {} in all: {}; {}\
             --whole keeps everything",
            count(before.0 as u64, "topic"),
            count(before.1.into(), "partition"),
            if has_lists { "partition" } else { "topic" },
            count(partitions(&scenario.topics).into(), "partition"),
            list(scenario.topics.iter().map(|topic| &topic.name)),
            if has_lists { "the runs renumber these partitions, and the risks have your numbers; " } else { "" },
        ));
    }
}
