//! A scenario file that is being edited.

use toml_edit::{ArrayOfTables, DocumentMut, InlineTable, Item, Value};
use tribunal_explain::remedy::Place;
use tribunal_language::{Diagnostics, Fault, Scenario, Source};

/// The keys of `[expect]` that limit waits.
const OBJECTIVES: [&str; 8] = [
    "availability",
    "consumer_lag",
    "consumer_stall",
    "delivery_latency",
    "latency",
    "longest_outage",
    "objectives",
    "rebalance_time",
];

/// The tables of a scenario as they were written, so that a generated file has only the keys that somebody chose.
#[derive(Clone, Debug, Default)]
pub(crate) struct Draft {
    /// The keys outside any table.
    pub(crate) head: InlineTable,
    pub(crate) cluster: InlineTable,
    pub(crate) topics: Vec<InlineTable>,
    pub(crate) workloads: Vec<InlineTable>,
    pub(crate) faults: Vec<Fault>,
    pub(crate) expect: InlineTable,
}

impl Draft {
    /// The cluster, topics, workloads and expectations of a valid scenario.
    pub(crate) fn of(source: &Source) -> Draft {
        let mut document: DocumentMut = source.text().parse().expect("a valid scenario is TOML");
        let mut tables = |key| match document.remove(key).map(Item::into_value) {
            Some(Ok(Value::Array(all))) => all.iter().filter_map(Value::as_inline_table).cloned().collect(),
            Some(Ok(Value::InlineTable(one))) => vec![one],
            _ => Vec::new(),
        };
        Draft {
            cluster: tables("cluster").pop().unwrap_or_default(),
            topics: tables("topic"),
            workloads: tables("workload"),
            expect: tables("expect").pop().unwrap_or_default(),
            ..Draft::default()
        }
    }

    /// The objectives of single topics and groups.
    pub(crate) fn single_objectives(&self) -> impl Iterator<Item = &InlineTable> {
        let all = self.expect.get("objectives").and_then(Value::as_array);
        all.into_iter().flatten().filter_map(Value::as_inline_table)
    }

    /// Takes out every objective. `available_within` stays, because it defines a figure.
    pub(crate) fn remove_objectives(&mut self) {
        self.expect.retain(|key, _| !OBJECTIVES.contains(&key));
    }

    /// A table inside `[cluster]`.
    pub(crate) fn of_cluster(&mut self, key: &str) -> &mut InlineTable {
        inner(&mut self.cluster, key)
    }

    pub(crate) fn table(&self, place: Place) -> &InlineTable {
        match place {
            Place::Cluster => &self.cluster,
            Place::Topic(at) => &self.topics[at],
            Place::Workload(at) => &self.workloads[at],
        }
    }

    pub(crate) fn table_mut(&mut self, place: Place) -> &mut InlineTable {
        match place {
            Place::Cluster => &mut self.cluster,
            Place::Topic(at) => &mut self.topics[at],
            Place::Workload(at) => &mut self.workloads[at],
        }
    }

    pub(crate) fn text(&self) -> String {
        let one = |table: &InlineTable| Item::Table(table.clone().into_table());
        let many = |tables: &[InlineTable]| {
            Item::ArrayOfTables(ArrayOfTables::from_iter(tables.iter().cloned().map(InlineTable::into_table)))
        };
        let mut document = DocumentMut::from(self.head.clone().into_table());
        document["cluster"] = one(&self.cluster);
        document["topic"] = many(&self.topics);
        document["workload"] = many(&self.workloads);
        document["fault"] = Item::ArrayOfTables(self.faults.iter().map(Fault::to_table).collect());
        if !self.expect.is_empty() {
            document["expect"] = one(&self.expect);
        }
        document.to_string()
    }

    /// `path` is the file's name in messages and printed commands.
    pub(crate) fn parse(&self, path: &str) -> Result<Scenario, Diagnostics> {
        let mut named = self.clone();
        named.head.get_or_insert("name", "drill");
        Scenario::parse(Source::new(path, named.text()))
    }
}

/// An inline table, from `"key" => value` pairs.
macro_rules! table {
    ($($key:expr => $value:expr),* $(,)?) => {
        toml_edit::InlineTable::from_iter([$(($key, toml_edit::Value::from($value))),*])
    };
}
pub(crate) use table;

/// A table inside another one.
pub(crate) fn inner<'t>(table: &'t mut InlineTable, key: &str) -> &'t mut InlineTable {
    table.get_or_insert(key, InlineTable::new()).as_inline_table_mut().expect("a valid scenario has a table here")
}

/// Sets the keys of `keys` in a table.
pub(crate) fn set(table: &mut InlineTable, keys: InlineTable) {
    keys.into_iter().for_each(|(key, value)| _ = table.insert(key, value));
}

pub(crate) fn seconds(seconds: u64) -> String {
    format!("{seconds}s")
}
