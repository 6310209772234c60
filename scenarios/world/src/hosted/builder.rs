//! The description of a cluster in a user's simulation.

use std::path::PathBuf;

use toml::Value;
use tribunal_common::{Bug, Bugs};
use tribunal_language::{Plan, Scenario, Source, parse_bug};

use super::Failure;

/// The brokers and topics of a cluster.
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    name: String,
    brokers: u32,
    /// Lines of `[cluster]`, and the tables after it.
    cluster: String,
    tables: String,
    bugs: Vec<String>,
    pub(super) out: PathBuf,
    pub(super) always_report: bool,
}

impl Builder {
    /// Three brokers. The name is that of the run folder: lower case letters, digits and dashes.
    pub fn new(name: &str) -> Builder {
        let (cluster, tables, bugs) = Default::default();
        let out = PathBuf::from("target/tribunal");
        Builder { name: name.to_owned(), brokers: 3, cluster, tables, bugs, out, always_report: false }
    }

    /// The number of brokers. Their hosts are `b1`, `b2` and so on.
    pub fn brokers(self, brokers: u32) -> Builder {
        Builder { brokers, ..self }
    }

    /// Adds a topic whose `min.insync.replicas` is a majority of its replicas.
    pub fn topic(self, name: &str, partitions: u32, replication: u32) -> Builder {
        let (name, min_insync) = (Value::from(name), replication / 2 + 1);
        self.tables(&format!(
            "[[topic]]\nname = {name}\npartitions = {partitions}\nreplication = {replication}\nmin_insync = {min_insync}"
        ))
    }

    /// Adds keys of a scenario's `[cluster]`, such as `session_timeout = "9s"`.
    pub fn cluster(self, keys: &str) -> Builder {
        Builder { cluster: format!("{}{keys}\n", self.cluster), ..self }
    }

    /// Adds tables of a scenario, such as a `[[topic]]` with more settings, a `[[workload]]` or `[expect]`.
    pub fn tables(self, tables: &str) -> Builder {
        Builder { tables: format!("{}{tables}\n", self.tables), ..self }
    }

    /// Plants a bug from `tribunal list bugs` in every broker. It needs the feature `planted-bugs`.
    pub fn bug(mut self, id: &str) -> Builder {
        self.bugs.push(id.to_owned());
        self
    }

    /// The folder of run folders. The default is `target/tribunal`.
    pub fn out(self, out: impl Into<PathBuf>) -> Builder {
        Builder { out: out.into(), ..self }
    }

    /// Writes the report of a run that holds, too.
    pub fn always_report(self) -> Builder {
        Builder { always_report: true, ..self }
    }

    pub(super) fn plan(&self, seed: u64) -> Result<(Plan, Vec<Bug>), Failure> {
        let Builder { brokers, cluster, tables, .. } = self;
        let text = format!("name = {}\n[cluster]\nbrokers = {brokers}\n{cluster}{tables}", Value::from(&*self.name));
        let scenario = Scenario::parse_for_apps(Source::new("cluster in a test", text)).map_err(Failure::new)?;
        if !scenario.expect.must.is_empty() || !scenario.expect.sometimes.is_empty() {
            return Err(Failure::new("`must` and `sometimes` need the many seeds of `tribunal run`: remove them"));
        }
        if let Some(app) = scenario.apps().into_iter().next() {
            return Err(Failure::new(format!("a fault names the application `{app}`: inject it with the simulator")));
        }
        let bug = |id: &String| match parse_bug(id) {
            Ok(bug) if Bugs::NONE.with(bug).has(bug) => Ok(bug),
            Ok(_) => Err(Failure::new(format!("{id}: enable the cargo feature `planted-bugs`"))),
            Err(why) => Err(Failure::new(format!("{id}: {why}"))),
        };
        let bugs = self.bugs.iter().map(bug).collect::<Result<_, _>>()?;
        Ok((Plan::generate(&scenario, seed), bugs))
    }
}
