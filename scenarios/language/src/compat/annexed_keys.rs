//! Copies the keys of the annex from and to the fields of a working form. The lists are those of c53790ad, and the keys
//! that `new --from`, `calibrate --write` and every hunt add to a file: a released program may load what these commands write.

use std::collections::BTreeMap;

use super::annex::{TOPIC, Texts};
use crate::internal::{Action, Cluster, Expect, Fault, Plan, Scenario, ScenarioFault, Topic, Workload};
use crate::key_by_name;
use crate::keys::Keys;

type Names = &'static [&'static str];

const OF_CLUSTER: Names = &[
    "assignment",
    "calibration",
    "controller_racks",
    "dedicated_controllers",
    "defaults",
    "deployment",
    "features",
    "fuzz_clients",
    "ignored_settings",
    "internal_replication",
    "machine_bandwidth",
    "rack_latency",
    "settings",
    "start_time",
    "timing",
];
const OF_EXPECT: Names = &[
    "availability",
    "consumer_lag",
    "delivery_latency",
    "excuse",
    "latency",
    "longest_outage",
    "protocol_rules",
    "rebalance_time",
];
const OF_CLIENT: Names = &["metadata_max_age", "settings"];
const OF_GROUP: Names = &["settings", "transaction_timeout"];

/// The tables that have such keys, each with its path and the keys' names.
pub(super) struct Tables<'t>(Vec<(String, Names, &'t mut dyn Table)>);

impl<'t> Tables<'t> {
    pub(super) fn of_scenario(scenario: &'t mut Scenario) -> Tables<'t> {
        let faults = scenario
            .faults
            .iter_mut()
            .map(|fault| if let ScenarioFault::Once(fault) = fault { Some(fault) } else { None });
        Tables::new(&mut scenario.cluster, &mut scenario.topics, &mut scenario.expect, &mut scenario.workloads, faults)
    }

    pub(super) fn of_plan(plan: &'t mut Plan) -> Tables<'t> {
        Tables::new(
            &mut plan.cluster,
            &mut plan.topics,
            &mut plan.expect,
            &mut plan.workloads,
            plan.faults.iter_mut().map(Some),
        )
    }

    fn new(
        cluster: &'t mut Cluster,
        topics: &'t mut [Topic],
        expect: &'t mut Expect,
        workloads: &'t mut [Workload],
        faults: impl Iterator<Item = Option<&'t mut Fault>>,
    ) -> Tables<'t> {
        let mut all =
            Tables(vec![("cluster".to_owned(), OF_CLUSTER, cluster), ("expect".to_owned(), OF_EXPECT, expect)]);
        for topic in topics {
            all.0.push((format!("{TOPIC}{}", topic.name), &["settings"], topic));
        }
        for (index, workload) in workloads.iter_mut().enumerate() {
            let path = format!("workload[{index}]");
            match workload {
                Workload::Consumer(consumer) => all.0.push((path, OF_CLIENT, consumer)),
                Workload::Group(group) => all.0.push((path, OF_GROUP, group)),
                Workload::Producer(producer) => all.0.push((path, OF_CLIENT, producer)),
                _ => {}
            }
        }
        for (index, fault) in faults.enumerate() {
            if let Some(Fault { action: Action::AlterTopic(alter), .. }) = fault {
                all.0.push((format!("fault[{index}].alter_topic"), &["min_insync"], alter));
            }
        }
        all
    }

    pub(super) fn texts(self) -> Texts {
        self.0.into_iter().map(|(path, names, table)| (path, table.texts(names))).collect()
    }

    pub(super) fn set(self, texts: &Texts) {
        for (path, names, table) in self.0 {
            let given = texts.get(&path).into_iter().flatten().filter(|(key, _)| names.contains(&key.as_str()));
            given.for_each(|(key, text)| table.set(key, text));
        }
    }
}

/// [`Keys`] as a trait object.
trait Table {
    fn texts(&mut self, names: Names) -> BTreeMap<String, String>;
    fn set(&mut self, key: &str, text: &str);
}

impl<T: Keys> Table for T {
    fn texts(&mut self, names: Names) -> BTreeMap<String, String> {
        key_by_name::get(self, names)
    }

    fn set(&mut self, key: &str, text: &str) {
        // As in the release, a wrong value counts as none.
        _ = key_by_name::set(self, key, text);
    }
}
