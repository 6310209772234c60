//! The tables of a scenario that a remedy may edit.

use tribunal_language::{Aspect, Cluster, Group, Producer, Scenario, Topic, Workload};
use tribunal_reports::words::list;

use super::edit::Place;

/// How far a remedy moves a timeout or a size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strength {
    /// A timeout is divided by this number, and a size is multiplied by its square.
    Factor(u64),
    /// A timeout gets Kafka's default if it is longer, and else a value that is common where failovers must be quick. Sizes stay.
    Usual,
}

/// The tables that a remedy looks at. A plan and a scenario both have them.
#[derive(Clone, Copy, Debug)]
pub struct Setup<'s> {
    pub(super) cluster: &'s Cluster,
    pub(super) topics: &'s [Topic],
    pub(super) workloads: &'s [Workload],
    /// The topic whose sends were slow. Batches and buffers change only for its producers, or for all if it is `None`.
    pub(super) slow_topic: Option<&'s str>,
    /// The group that is slower than its producers. No other group gets more members.
    pub(super) slow_group: Option<&'s str>,
}

impl<'s> Setup<'s> {
    /// The tables of a scenario.
    pub fn of(Scenario { cluster, topics, workloads, .. }: &'s Scenario) -> Setup<'s> {
        Setup { cluster, topics, workloads, slow_topic: None, slow_group: None }
    }

    /// Whether the user's platform lets a remedy change this part of the deployment.
    pub(super) fn may_change(&self, aspect: Aspect) -> bool {
        self.cluster.deployment.as_ref().is_none_or(|known| !known.unchangeable.contains(&aspect))
    }

    /// The topics that pass a test, if topics may be changed.
    pub(super) fn topics_where(&self, test: impl Fn(&Topic) -> bool) -> Vec<Place> {
        if !self.may_change(Aspect::Topics) {
            return Vec::new();
        }
        (0..self.topics.len()).filter(|index| test(&self.topics[*index])).map(Place::Topic).collect()
    }

    /// The producers that pass a test, if producers may be changed.
    pub(super) fn producers_where(&self, test: impl Fn(&Producer) -> bool) -> Vec<Place> {
        if !self.may_change(Aspect::Producers) {
            return Vec::new();
        }
        self.workloads_where(|workload| matches!(workload, Workload::Producer(producer) if test(producer)))
    }

    pub(super) fn groups_where(&self, test: impl Fn(&Group) -> bool) -> Vec<Place> {
        self.workloads_where(|workload| matches!(workload, Workload::Group(group) if test(group)))
    }

    fn workloads_where(&self, test: impl Fn(&Workload) -> bool) -> Vec<Place> {
        (0..self.workloads.len()).filter(|index| test(&self.workloads[*index])).map(Place::Workload).collect()
    }

    /// The words for some tables: the names of topics, the kinds of clients, or "the cluster".
    pub(super) fn names(&self, places: &[Place]) -> String {
        let mut names = Vec::new();
        for place in places {
            let name = match *place {
                Place::Cluster => return "the cluster".to_owned(),
                Place::Topic(index) => self.topics[index].name.as_str(),
                Place::Workload(index) => clients_of(&self.workloads[index]),
            };
            if !names.contains(&name) {
                names.push(name);
            }
        }
        list(names)
    }
}

/// What the words of a remedy call the clients of a workload.
pub fn clients_of(workload: &Workload) -> &'static str {
    match workload {
        Workload::Producer(_) => "producers",
        Workload::Group(_) => "groups",
        Workload::Consumer(_) | Workload::Registry(_) => "consumers",
    }
}
