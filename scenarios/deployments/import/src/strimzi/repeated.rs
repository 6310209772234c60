//! Merges the documents that describe one resource, such as a base and its patch, whatever their order.

use std::cmp::Reverse;

use tribunal_contract::{SortedMap, StableSort};

use super::Resource;
use crate::durability;
use crate::patch;
use crate::remarks::{Remarks, joined};
use crate::yaml::Yaml;

/// Each resource once, by kind and name.
pub(super) fn merged(mut all: Vec<Resource>, remarks: &mut Remarks) -> Vec<Resource> {
    all.stable_sort_by_key(|one| (Reverse(completeness(one)), one.path.clone()));
    let mut named: SortedMap<(&str, &str), Vec<Vec<&Resource>>> = SortedMap::new();
    for one in &all {
        let groups = named.entry((one.kind(), one.name())).or_default();
        let home = |of: &'_ Resource| [of.namespace(), of.cluster()].map(|name| name.map(str::to_owned));
        // A patch often lacks the namespace and the labels of its base.
        let is_base = |base: &Resource| {
            completeness(base) > completeness(one)
                && home(base).iter().zip(&home(one)).all(|(a, b)| a.is_none() || b.is_none() || a == b)
        };
        let bases = Vec::from_iter((0..groups.len()).filter(|at| is_base(groups[*at][0])));
        match (groups.iter().position(|group| home(group[0]) == home(one)), &bases[..]) {
            (Some(at), _) | (None, &[at]) => groups[at].push(one),
            _ => groups.push(vec![one]),
        }
    }
    named.into_values().flatten().filter_map(|group| merge(&group, remarks)).collect()
}

/// How many of the keys of a whole resource it has. A patch has fewer than its base.
fn completeness(resource: &Resource) -> usize {
    let (spec, label) = (&resource.yaml["spec"], &resource.yaml["metadata"]["labels"]["strimzi.io/cluster"]);
    let count = |of: &Yaml, keys: &str| keys.split(' ').filter(|key| of[key].is_set()).count();
    match resource.kind() {
        // A patch may set several of the other keys, but hardly the listeners as well.
        "Kafka" => {
            4 * count(&spec["kafka"], "listeners")
                + count(&spec["kafka"], "config replicas storage version")
                + count(spec, "entityOperator zookeeper")
        }
        _ => usize::from(label.is_set()) + count(spec, "partitions replicas roles storage"),
    }
}

/// None if a patch deletes the resource.
fn merge(group: &[&Resource], remarks: &mut Remarks) -> Option<Resource> {
    let first = group[0];
    if group.iter().all(|one| one.yaml == first.yaml) {
        return Some(first.clone());
    }
    let shown = format!("{} {}", first.kind(), first.name());
    let (bases, patches): (Vec<&Resource>, Vec<_>) =
        group.iter().partition(|one| completeness(one) == completeness(first));
    let mut combined = |peers: &[&Resource]| {
        let mut all = peers.first()?.yaml.clone();
        let mut disputed = Vec::new();
        peers[1..].iter().for_each(|peer| combine(&mut all, &peer.yaml, "", &mut disputed));
        for key in disputed {
            remarks
                .list("repeated resources disagree, so the least durable value is used", format!("{key} of {shown}"));
        }
        Some(all)
    };
    let (mut yaml, changes) = (combined(&bases)?, combined(&patches));
    let path = joined(group.iter().map(|one| &one.path), 5);
    if let Some(changes) = changes {
        if patch::deletes(&changes) {
            remarks.list("resources that a patch deletes", shown);
            return None;
        }
        patch::merge(&mut yaml, &changes);
        remarks.list("resources that are merged from a base and its patches", format!("{shown} ({path})"));
    }
    Some(Resource { path, yaml })
}

/// Adds the keys of a document of equal rank, and lists those on which the two disagree.
fn combine(into: &mut Yaml, other: &Yaml, key: &str, disputed: &mut Vec<String>) {
    if let (Yaml::Map(into), Yaml::Map(other)) = (&mut *into, other) {
        for (key, value) in other {
            combine(into.entry(key.clone()).or_insert_with(|| value.clone()), value, key, disputed);
        }
    } else if into != other {
        disputed.push(key.to_owned());
        let rank = |value: &Yaml| value.text().map(|text| durability::rank(key, text));
        if rank(other) < rank(into) {
            *into = other.clone();
        }
    }
}
