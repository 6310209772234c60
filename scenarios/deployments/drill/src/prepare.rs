//! Turns the user's scenario into the one that every row of a drill starts from.

use std::collections::BTreeMap;
use std::path::Path;

use tribunal_language::{Diagnostics, Scenario, Source, Topic, Workload};

use crate::base::Base;
use crate::chosen::Chosen;
use crate::clients::only_zone;
use crate::damage::Lagging;
use crate::draft::{Draft, table};
use crate::origin::Origin;
use crate::{key_use, load, nodes, reduce};

const REPLICATED_EXAMPLE: &str = "replicated-example";

impl Base {
    /// Reads the user's scenario, takes out its faults, and gives every topic a load. Unless `is_whole` is set, a large cluster or
    /// load is reduced, but keeps the `required` topics.
    pub(crate) fn of(source: Source, origin: Origin, is_whole: bool, required: &[String]) -> Result<Base, Diagnostics> {
        let mut base = Base::as_written(&source, origin)?;
        if origin == Origin::Written {
            base.remove_own_faults();
        }
        base.state_sizes();
        base.remove_guesses_and_lag();
        base.note_deployment();
        base.draft.cluster.insert("fault_atlas", false.into());
        base.resolve_paths(Path::new(source.name()).parent().unwrap_or(Path::new("")));
        if !is_whole {
            if base.has_example_topic() {
                base.widen_example_topic();
                base.add_replicated_example();
            }
            reduce::topics(&mut base, origin, required);
        }
        load::add(&mut base, origin, is_whole);
        // The producers' start depends on the resolved settings of the load.
        base.scenario = base.draft.parse(&base.scenario.path)?;
        load::start_after_groups(&mut base);
        base.scenario = base.draft.parse(&base.scenario.path)?;
        Ok(base)
    }

    /// The user's scenario before a drill has changed anything, with notes on the keys that a drill does not follow.
    fn as_written(source: &Source, origin: Origin) -> Result<Base, Diagnostics> {
        // A drill brings its own load, so the file needs no workload. It may have programs, which the draft leaves out.
        let scenario = Scenario::parse_for_apps(source.clone().for_simulated_processes())?;
        let draft = Draft::of(source);
        let mut chosen = Chosen::of(&scenario, origin);
        let are_some_brokers_voters = (1..scenario.cluster.brokers).contains(&scenario.cluster.controllers);
        chosen.has_controllers = are_some_brokers_voters && !draft.cluster.contains_key("controllers");
        Ok(Base {
            name: scenario.name.clone(),
            draft,
            all_topics: scenario.topics.clone(),
            stand_ins: BTreeMap::new(),
            lowered_rates: None,
            budget: scenario.budget.clone(),
            whole: scenario.cluster.clone(),
            chosen,
            lagging: Lagging::of(&scenario.cluster),
            unused_keys: key_use::notes(key_use::Command::Drill, source, &scenario, origin == Origin::Imported),
            notes: Vec::new(),
            scenario,
        })
    }

    /// Gives the example topic a partition for each broker. It stands for all of the user's topics, so no broker may fail without
    /// touching it.
    fn widen_example_topic(&mut self) {
        let brokers = self.scenario.cluster.brokers;
        if self.scenario.topics[0].partitions < brokers {
            self.scenario.topics[0].partitions = brokers;
            self.draft.topics[0].insert("partitions", i64::from(brokers).into());
            let note = "the example topic stands for all your topics, so it gets a partition for each broker";
            self.notes.push(note.to_owned());
        }
    }

    /// Adds a topic with three replicas beside an example topic with one. A default of one replica must not hide what the other
    /// settings do to topics that are created with more.
    fn add_replicated_example(&mut self) {
        let brokers = self.scenario.cluster.brokers;
        if self.scenario.topics[0].replication != 1 || brokers < 3 {
            return;
        }
        let name = REPLICATED_EXAMPLE;
        self.scenario.topics.push(Topic {
            name: name.to_owned(),
            partitions: brokers,
            replication: 3,
            ..Topic::default()
        });
        self.draft.topics.push(table! { "name" => name, "partitions" => i64::from(brokers), "replication" => 3 });
        self.notes.push(format!("the topic {name} is added, and stands for those that you create with three replicas"));
    }

    /// The draft never has the tables of faults, sweeps and programs. `key_use` names all that is left out.
    fn remove_own_faults(&mut self) {
        self.draft.cluster.remove("join_later");
        self.draft.expect.retain(|key, _| !["must", "sometimes", "at_most"].contains(&key));
    }

    /// Writes down the sizes that follow from replica lists, so that a variant can be read before its lists are known.
    fn state_sizes(&mut self) {
        for (topic, table) in self.scenario.topics.iter().zip(&mut self.draft.topics) {
            if self.whole.replicas_of(&topic.name).is_some() {
                table.insert("partitions", i64::from(topic.partitions).into());
                table.insert("replication", i64::from(topic.replication).into());
            }
        }
    }

    /// Takes out of the draft the facts that no run follows. A drill itself tries the guesses, and shortens the replica lists.
    fn remove_guesses_and_lag(&mut self) {
        if self.draft.cluster.contains_key("deployment") {
            self.draft.of_cluster("deployment").retain(|key, _| !["guesses", "out_of_sync"].contains(&key));
        }
    }

    /// Notes how the runs stand for the user's nodes, damage and producers.
    fn note_deployment(&mut self) {
        self.notes.extend(nodes::renumbering(&self.whole));
        if self.lagging.partitions().next().is_some() {
            self.notes.push("in the runs, a partition has only the replicas that are in sync now".to_owned());
        }
        for workload in &self.scenario.workloads {
            if let (Workload::Producer(producer), Some(zone)) = (workload, only_zone(workload)) {
                let topic = &producer.topic;
                self.notes.push(format!(
                    "a producer of {topic} runs only in zone {zone}, and sends nothing while that is away"
                ));
            }
        }
    }

    /// Makes the paths in the draft absolute. They are relative to the user's `folder`, and the rows' files are in another one.
    fn resolve_paths(&mut self, folder: &Path) {
        let Draft { cluster, topics, workloads, .. } = &mut self.draft;
        for table in topics.iter_mut().chain(workloads).chain([cluster]) {
            for key in ["file", "settings_file"] {
                if let Some(path) = table.get(key).and_then(|path| Some(folder.join(path.as_str()?))) {
                    // The files of built-in scenarios are not on the disk.
                    table.insert(key, path.canonicalize().unwrap_or(path).to_string_lossy().as_ref().into());
                }
            }
        }
    }
}
