//! The replication factors and the replica lists of a variant.

use std::collections::{BTreeMap, BTreeSet};

use toml_edit::Array;
use tribunal_explain::remedy::{Place, Remedy};
use tribunal_language::{Aspect, Cluster, Scenario};

use super::Editor;
use crate::causes;
use crate::chosen::DEFAULT_REPLICAS;
use crate::edit::{Edit, Goal};
use crate::placement::{Flaw, Internal, assign, longest, refit, weak_partitions};
use crate::setting_names::MIN_INSYNC;

impl Goal {
    /// The replication factor and `min.insync.replicas` that reach it, with equally many replicas in each of two zones or more.
    fn replicas(self, zones: u32, [mut replicas, least]: [u32; 2]) -> [u32; 2] {
        let in_one_zone = |replicas: u32| replicas.div_ceil(zones);
        let outside = match self {
            Goal::OutlastZone => least,
            Goal::AcknowledgeInTwoZones if in_one_zone(replicas) < least => return [replicas, least],
            // A write needs one of them, and the other is spare.
            Goal::AcknowledgeInTwoZones => 2,
        };
        while replicas - in_one_zone(replicas) < outside {
            replicas += 1;
        }
        match self {
            Goal::OutlastZone => [replicas, least],
            Goal::AcknowledgeInTwoZones => [replicas, in_one_zone(replicas) + 1],
        }
    }
}

impl Editor<'_> {
    /// Gives the topics at these indexes a replication factor.
    pub(super) fn set_replication(&mut self, topics: &[usize], factor: u32) {
        let base = self.base;
        let whose = self.set_in(topics.iter().copied().map(Place::Topic), "replication", i64::from(factor).into());
        let is_in_force = |name: &str| base.chosen.in_force(name) >= Some(factor);
        let (start, end, is_in_force) = match base.has_example_topic() {
            true => ("default.replication.factor=", "on the brokers", is_in_force(DEFAULT_REPLICAS)),
            false => {
                ("replication factor ", &*whose, topics.iter().all(|at| is_in_force(&base.scenario.topics[*at].name)))
            }
        };
        self.steps.retain(|step| !(step.starts_with(start) && step.ends_with(end)));
        self.steps.extend((!is_in_force).then(|| format!("{start}{factor} {end}")));
    }

    /// Gives an internal topic a replication factor, and the replicas that a write needs.
    pub(super) fn set_internal(&mut self, internal: Internal, [factor, least]: [Option<u32>; 2]) {
        let (base, [of_factor, of_least]) = (self.base, internal.settings());
        let (cluster, name) = (&base.scenario.cluster, internal.name());
        let present = internal.replicas(cluster)[0];
        if let Some(factor) = factor {
            // The setting only creates the topic, and may differ from the lists that it has now.
            if cluster.replicas_of(name).is_some() {
                self.set_on_brokers(of_factor, [factor; 2]);
                self.steps.retain(|step| !step.ends_with(&format!("replicas for {name}, by a reassignment")));
                self.steps
                    .extend((factor != present).then(|| format!("{factor} replicas for {name}, by a reassignment")));
            } else {
                self.set_on_brokers(of_factor, [base.chosen.in_force(of_factor).unwrap_or(present), factor]);
            }
        }
        match (internal, least) {
            (_, None) => {}
            (Internal::Offsets, Some(least)) => {
                self.set("offsets_min_insync", least);
                self.steps.retain(|step| !(step.starts_with(of_least) && step.ends_with(name)));
                self.steps.push(format!("{of_least}={least} for {name}"));
            }
            (Internal::Transactions, Some(least)) => {
                self.set_on_brokers(of_least, [internal.min_insync(&base.whole), least]);
            }
        }
    }

    /// Raises the factors and minimums that miss a goal. None if the cluster has one zone, or lacks brokers that it cannot get.
    pub(super) fn reach(&mut self, goal: Goal) -> Option<()> {
        let Scenario { cluster, topics, .. } = &self.draft.parse("").ok()?;
        let zones = Some(BTreeSet::from_iter(&cluster.racks).len() as u32).filter(|zones| *zones > 1)?;
        let (mut factors, mut minimums) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        let mut most = 0;
        for (at, topic) in topics.iter().enumerate() {
            let [factor, least] = goal.replicas(zones, [topic.replication, topic.min_insync]);
            most = most.max(factor);
            if factor > topic.replication {
                factors.entry(factor).or_default().push(at);
            }
            if least > topic.min_insync {
                minimums.entry(least).or_default().push(Place::Topic(at));
            }
        }
        factors.into_iter().for_each(|(factor, topics)| self.set_replication(&topics, factor));
        for (least, places) in minimums {
            let whose = self.set_in(places.into_iter(), "min_insync", i64::from(least).into());
            self.steps.push(format!("{MIN_INSYNC}={least} {whose}"));
        }
        for internal in Internal::BOTH {
            let present = internal.replicas(cluster);
            let wanted = goal.replicas(zones, present);
            most = most.max(wanted[0]);
            self.set_internal(internal, [0, 1].map(|at| (wanted[at] > present[at]).then_some(wanted[at])));
        }
        self.fill_zones(cluster, most.div_ceil(zones))
    }

    /// Adds brokers until each zone has this many.
    fn fill_zones(&mut self, cluster: &Cluster, each: u32) -> Option<()> {
        let mut racks = Vec::from_iter(cluster.racks.iter().take(cluster.brokers as usize));
        for zone in BTreeSet::from_iter(&cluster.racks) {
            let present = racks.iter().filter(|own| **own == zone).count();
            racks.extend(std::iter::repeat_n(zone, (each as usize).saturating_sub(present)));
        }
        if racks.len() as u32 > self.brokers {
            self.base.may_change(Aspect::Brokers).then_some(())?;
            self.set_brokers(racks.len() as u32, &format!(", at least {each} in each zone"));
            self.draft.cluster.insert("racks", Array::from_iter(racks).into());
        }
        Some(())
    }

    /// Writes the user's lists as these edits leave them. A weak list stays as it is unless an edit repairs it, and each list keeps
    /// its preferred leader, so that a failure hits the same broker in every variant.
    pub(super) fn assign_replicas(&mut self, edits: &[&Edit]) -> Option<()> {
        let (base, before) = (self.base, &self.base.scenario);
        let Some(assignment) = &before.cluster.assignment else { return Some(()) };
        let Scenario { cluster, topics, .. } = &self.draft.parse("").ok()?;
        let mut repaired = BTreeSet::new();
        for one in weak_partitions(&before.cluster, &before.topics) {
            if edits.iter().any(|edit| matches!(edit, Edit::Reassign(own) if *own == one.weakness)) {
                repaired.insert((one.topic, one.index, one.weakness.flaw == Flaw::Short));
            }
        }
        let spreads_all =
            edits.iter().any(|edit| matches!(edit, Edit::Remedy(Remedy::SpreadBrokers) | Edit::ForZones(_)));
        let factor = |name: &str| {
            let internal =
                Internal::BOTH.into_iter().find(|own| own.name() == name).map(|own| own.replicas(cluster)[0]);
            internal.or(topics.iter().find(|topic| topic.name == name).map(|topic| topic.replication))
        };
        let mut moves = false;
        for (name, lists) in assignment.topics() {
            let (full, factor) = (longest(lists), factor(name)?);
            let lists = Vec::from_iter((0..).zip(lists).map(|(index, list)| {
                let [grows, spreads] = [true, false].map(|is_short| repaired.contains(&(name, index, is_short)));
                let length = if grows || list.len() as u32 == full { factor } else { list.len() as u32 };
                let new = refit(cluster, list, if spreads || spreads_all { 1 } else { list.len() }, length);
                moves |= !spreads && list.iter().any(|id| !new.contains(id));
                new
            }));
            assign(&mut self.draft, name, &lists);
        }
        for edit in edits {
            if let Edit::Reassign(weakness) = edit {
                self.steps.push(causes::reassignment(base, *weakness));
            }
        }
        self.steps.extend(moves.then(|| "a reassignment of the partitions over the zones".to_owned()));
        Some(())
    }
}
