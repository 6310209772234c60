//! A plan with the settings of a corrected scenario.

use std::collections::BTreeMap;

use tribunal_model::Property;

use crate::{Consumer, Diagnostic, Group, Offset, Plan, Producer, Scenario, Source, Workload};

/// Why a plan cannot take the settings of a scenario.
#[derive(Debug, thiserror::Error)]
pub enum UnfitScenario {
    /// The scenario has no client like a workload of the plan.
    #[error("the scenario has no such client of {topic} as workload {workload}")]
    NoSuchClient {
        /// The workload's topic.
        topic: String,
        /// Its number in the plan, from 1.
        workload: usize,
    },
    /// With the settings, the plan has this mistake.
    #[error("{}", .0.message)]
    InvalidPlan(Box<Diagnostic>),
}

impl Plan {
    /// This plan's faults and load, with the cluster, topics, client settings and expectations of a scenario.
    ///
    /// # Errors
    /// If the plan needs something that the scenario lacks, with the reason.
    pub fn with_settings_of(&self, scenario: &Scenario) -> Result<Plan, UnfitScenario> {
        let mut fresh = Plan::generate(scenario, self.seed);
        // With another timing the plan could pass by chance.
        fresh.cluster.timing = self.cluster.timing;
        let mut workloads = Vec::new();
        for (index, own) in self.workloads.iter().enumerate() {
            // Workloads have no names, so of several on one topic the most similar one is meant.
            let alike =
                fresh.workloads.iter().filter_map(|other| Some((distance(own, other), with_load_of(own, other)?)));
            let missing = || UnfitScenario::NoSuchClient { topic: own.topic().to_string(), workload: index + 1 };
            let (_, workload) = alike.min_by_key(|(distance, ..)| *distance).ok_or_else(missing)?;
            workloads.push(workload);
        }
        // A share or a percentile of the few records that shrinking has left says nothing, unless the failure was that one.
        let is_other =
            |property: Property| self.found.as_ref().is_some_and(|found| !found.signature.starts_with(property.name()));
        let objectives = &mut fresh.expect.objectives;
        if is_other(Property::AvailabilityObjective) {
            objectives.remove_limits(|limits| limits.availability = None);
        }
        if is_other(Property::LatencyObjective) {
            objectives.remove_limits(|limits| (limits.latency, limits.delivery_latency) = (None, None));
        }
        let mut clock_offsets = self.clock_offsets.clone();
        clock_offsets.resize(fresh.cluster.brokers as usize, Offset(0));
        let Plan { cluster, topics, expect, tribunal, .. } = fresh;
        let plan = Plan { cluster, clock_offsets, topics, workloads, expect, tribunal, found: None, ..self.clone() };
        let wrong = Plan::parse(Source::new(self.path.clone(), plan.to_toml()))
            .err()
            .and_then(|wrong| wrong.0.into_iter().next());
        wrong.map_or(Ok(plan), |wrong| Err(UnfitScenario::InvalidPlan(Box::new(wrong))))
    }

    /// The lines of this plan's tables that another plan lacks, and the keys that only the other one has.
    pub fn changes_from(&self, other: &Plan) -> Vec<String> {
        let [ours, theirs] = [self, other].map(|plan| {
            let (mut keys, mut table, mut seen) = (BTreeMap::new(), None, BTreeMap::<String, u32>::new());
            for line in plan.to_toml().lines() {
                if line.starts_with('[') {
                    table =
                        Some((line.to_owned(), *seen.entry(line.to_owned()).and_modify(|nth| *nth += 1).or_default()));
                }
                keys.extend(
                    table
                        .clone()
                        .zip(line.split_once(" = "))
                        .map(|(table, (key, _))| ((table, key.to_owned()), line.to_owned())),
                );
            }
            keys
        });
        let changed = ours.iter().filter(|(key, line)| theirs.get(key) != Some(line)).map(|(_, line)| line.clone());
        let mut all: Vec<_> = changed
            .chain(theirs.keys().filter(|key| !ours.contains_key(key)).map(|(_, key)| format!("no {key}")))
            .collect();
        all.dedup();
        all
    }
}

/// The workload `settings` with the clients and records of `load`. `None` if they do different jobs.
fn with_load_of(load: &Workload, settings: &Workload) -> Option<Workload> {
    Some(match (load.clone(), settings.clone()) {
        (Workload::Producer(load), Workload::Producer(settings)) if load.topic == settings.topic => {
            let Producer {
                clients,
                start,
                lasts,
                rate,
                at,
                record_keys,
                value_size,
                null_value,
                file,
                columns,
                file_checksum,
                records,
                ..
            } = load;
            // Shrinking gives each client a workload with its own id.
            let transactional_id = settings.transactional_id.clone().map(|id| load.transactional_id.unwrap_or(id));
            Workload::Producer(Producer {
                clients,
                start,
                lasts,
                rate,
                at,
                record_keys,
                value_size,
                null_value,
                file,
                columns,
                file_checksum,
                records,
                transactional_id,
                ..settings
            })
        }
        (Workload::Consumer(load), Workload::Consumer(settings)) if load.topic == settings.topic => {
            Workload::Consumer(Consumer { start: load.start, ..settings })
        }
        (Workload::Group(load), Workload::Group(settings)) if load.group == settings.group => {
            Workload::Group(Group { start: load.start, ..settings })
        }
        (load @ Workload::Registry(_), Workload::Registry(_)) => load,
        _ => return None,
    })
}

/// The number of values in which two workloads differ.
fn distance(one: &Workload, other: &Workload) -> usize {
    let [one, other] = [one, other].map(|workload| format!("{workload:#?}"));
    let other: std::collections::BTreeSet<&str> = other.lines().collect();
    one.lines().filter(|line| !other.contains(line)).count()
}
