//! An edit of a scenario: one value for one key, in some of its tables.

use tribunal_language::{Plan, Workload};

/// A table of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// `[cluster]`.
    Cluster,
    /// The topic at this index.
    Topic(usize),
    /// The workload at this index.
    Workload(usize),
}

/// Where a table takes a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Key {
    /// A key of the table itself.
    Own(&'static str),
    /// A setting of a producer that has no key. It goes into `settings`, under Kafka's name.
    ProducerSetting(&'static str),
}

/// One value for one key.
#[derive(Clone, Debug)]
pub struct Edit {
    /// The tables that get the value.
    pub places: Vec<Place>,
    /// The key.
    pub key: Key,
    /// The value, in TOML.
    pub value: String,
    /// The edit in Kafka's terms, without its places.
    pub text: String,
}

impl Edit {
    /// An edit of a table's own key.
    pub(super) fn new(places: Vec<Place>, key: &'static str, value: impl ToString, text: impl Into<String>) -> Edit {
        Edit { places, key: Key::Own(key), value: value.to_string(), text: text.into() }
    }

    /// The edit as a user would write it, without its places.
    pub(super) fn as_written(&self) -> String {
        match self.key {
            Key::Own(key) => format!("{key} = {}", self.value),
            Key::ProducerSetting(name) => format!("\"{name}\" = {} in `settings`", self.value),
        }
    }

    /// Makes the edit in a plan. Returns whether every table has taken the value.
    pub(super) fn apply(&self, plan: &mut Plan) -> bool {
        self.places.iter().all(|place| self.apply_at(*place, plan))
    }

    /// Makes the edit in one table of a plan. Returns whether the table has taken the value.
    fn apply_at(&self, place: Place, plan: &mut Plan) -> bool {
        match self.key {
            Key::Own(key) => set_key(plan, place, key, &self.value),
            Key::ProducerSetting(name) => {
                let Place::Workload(index) = place else { return false };
                let Workload::Producer(producer) = &mut plan.workloads[index] else { return false };
                producer.settings.set(name, &self.value);
                true
            }
        }
    }
}

/// Sets a key in one table of a plan to a value in TOML. Returns whether the value is valid for that key.
fn set_key(plan: &mut Plan, place: Place, key: &str, value: &str) -> bool {
    match place {
        Place::Cluster => plan.cluster.set_key(key, value).is_ok(),
        Place::Topic(index) => plan.topics[index].set_key(key, value).is_ok(),
        Place::Workload(index) => match &mut plan.workloads[index] {
            Workload::Consumer(consumer) => consumer.set_key(key, value).is_ok(),
            Workload::Group(group) => group.set_key(key, value).is_ok(),
            Workload::Producer(producer) => producer.set_key(key, value).is_ok(),
            Workload::Registry(_) => true,
        },
    }
}
