//! The tables that only a live cluster has: the user's processes, what they must deliver, and how `serve` starts.

pub(crate) mod circumstance;
pub(crate) mod filter;
pub(crate) mod images;

use std::collections::BTreeMap;
use std::fmt;

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use crate::Workload;
use crate::live::circumstance::Circumstance;
use crate::live::filter::Filter;
use crate::syntax::keys::{Context, Keys, Value, Visitor, defaults, wrong_type};
use crate::syntax::units::{quote, string_value, word_value};
use crate::workload::records::StartDate;

/// The tables that only a live cluster has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Live {
    /// `[serve]`.
    pub serve: Serve,
    /// `[[app]]`.
    pub apps: Vec<App>,
    /// `[[delivery]]`.
    pub deliveries: Vec<Delivery>,
    /// `[[registry_outage]]`.
    pub outages: Vec<RegistryOutage>,
    /// `[[schema]]`.
    pub schemas: Vec<TopicSchema>,
}

/// The Avro or Protobuf schema of a topic's values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicSchema {
    /// The topic.
    pub topic: String,
    /// An `.avsc` or `.proto` file.
    pub file: String,
    /// The Protobuf message, unless it is the file's first.
    pub message: Option<String>,
}

impl Live {
    /// Every command, with the path of its key.
    pub fn commands(&self) -> Vec<(String, &Vec<String>)> {
        let mut all = vec![
            ("serve.command".to_owned(), self.serve.command.as_ref()),
            ("serve.setup".to_owned(), self.serve.setup.as_ref()),
            ("serve.teardown".to_owned(), self.serve.teardown.as_ref()),
        ];
        for (index, app) in self.apps.iter().enumerate() {
            all.push((format!("app[{index}].command"), app.server.is_none().then_some(&app.command)));
            all.push((format!("app[{index}].ready"), app.ready.as_ref()));
            all.push((format!("app[{index}].verify"), app.verify.as_ref()));
        }
        for (index, delivery) in self.deliveries.iter().enumerate() {
            all.push((format!("delivery[{index}].from_command"), delivery.from_command.as_ref()));
            all.push((format!("delivery[{index}].to_command"), delivery.to_command.as_ref()));
        }
        all.extend(
            self.serve
                .images
                .iter()
                .enumerate()
                .map(|(index, image)| (format!("image[{index}].command"), image.command.as_ref())),
        );
        all.into_iter().filter_map(|(path, words)| Some((path, words?))).collect()
    }

    /// The apps that are servers. In simulated time, the registry that other keys ask for is one too.
    pub fn servers(&self) -> Vec<App> {
        let mut all = Vec::from_iter(self.apps.iter().filter(|app| app.server.is_some()).cloned());
        if (self.serve.registry == Some(true) || !self.outages.is_empty())
            && all.iter().all(|app| app.server != Some(Server::Registry))
        {
            all.push(App { name: "tribunal-registry".to_owned(), server: Some(Server::Registry), ..App::default() });
        }
        all
    }

    /// The simulated hosts of the databases that the stand-in for Docker may start. Each is like an app with that `server`.
    pub fn container_hosts(&self) -> Vec<App> {
        let host = |server: Server| {
            Some(App { name: server.container_host()?.to_owned(), server: Some(server), ..App::default() })
        };
        let has_stand_in = self.serve.containers == Some(crate::live::images::Containers::StandIn);
        [Server::MariaDb, Server::Postgres, Server::Redis]
            .into_iter()
            .filter(|_| has_stand_in)
            .filter_map(host)
            .collect()
    }

    /// Whether a run may kill processes, and so must clean up after them.
    pub fn supervises(&self) -> bool {
        !self.commands().is_empty() || self.serve.timeout.is_some()
    }

    /// Whether producer workloads are the input of a service.
    pub fn has_service(&self) -> bool {
        !self.apps.is_empty() || !self.deliveries.is_empty()
    }

    /// Whether a run with these workloads ends with a write to every partition and the final reads.
    pub fn has_final_reads(&self, workloads: &[Workload]) -> bool {
        let feeds = |workload: &Workload| matches!(workload, Workload::Producer(of) if of.outbox.is_none());
        self.serve.final_reads == Some(true) || !workloads.iter().all(|workload| self.has_service() && feeds(workload))
    }

    /// Whether the program is a command, with at most servers beside it.
    pub fn is_only_command(&self) -> bool {
        self.serve.command.is_some() && self.deliveries.is_empty() && self.apps.iter().all(|app| app.server.is_some())
    }

    /// Whether a delivery or a verifier checks the service.
    pub fn has_checks(&self) -> bool {
        !self.deliveries.is_empty() || self.apps.iter().any(|app| app.verify.is_some())
    }
}

/// A text that is no name of an environment variable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("write only a variable's name, such as KAFKA_BROKERS")]
pub struct VariableNameError;

/// Reads the name of an environment variable.
///
/// # Errors
/// If it is none.
pub fn variable_name(text: &str) -> Result<String, VariableNameError> {
    let is_name =
        !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "_.-".contains(letter));
    is_name.then(|| text.to_owned()).ok_or(VariableNameError)
}

/// Flags of `tribunal serve`, so that a file reproduces a run without them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Serve {
    /// Values of `--create`.
    pub create: Option<Vec<String>>,
    /// Values of `--config`.
    pub config: Option<Vec<String>>,
    /// Whether a schema registry starts.
    pub registry: Option<bool>,
    /// Whether test helpers use this cluster.
    pub attach: Option<bool>,
    /// The time after which the command counts as hung.
    pub timeout: Option<Span>,
    /// Values of `--bootstrap-env`.
    pub bootstrap_env: Option<Vec<String>>,
    /// A command that runs before the brokers start.
    pub setup: Option<Vec<String>>,
    /// A command that runs after they have stopped.
    pub teardown: Option<Vec<String>>,
    /// The command after `--`.
    pub command: Option<Vec<String>>,
    /// Whether the run ends with the final reads although no workload needs them.
    pub final_reads: Option<bool>,
    /// Whether the loss of a record that the program has sent with `acks=1` fails the run.
    pub fails_on_lost_write: Option<bool>,
    /// The date at the start of a deterministic run.
    pub date: Option<StartDate>,
    /// The only environment variables that its programs inherit. `None` for all.
    pub variables: Option<Vec<String>>,
    /// The programs whose folders PATH keeps, unless `variables` has PATH.
    pub programs: Option<Vec<String>>,
    /// Whether its programs see the same working folder and user on every computer.
    pub portable: Option<bool>,
    /// The most runs of a saved finding, with other seeds and with its faults at nearby places.
    pub tries: Option<u32>,
    /// Who answers a program that asks Docker for a container.
    pub containers: Option<crate::live::images::Containers>,
    /// `[[image]]`: what the stand-in for Docker runs in place of an image.
    pub images: Vec<crate::live::images::Image>,
    /// For each broker in turn, its further addresses with commas between them.
    pub broker_names: Option<Vec<String>>,
    /// The number of records that the command stores in each topic without faults. `None` turns the check `silent-loss` off.
    pub healthy_records: Option<BTreeMap<String, u32>>,
    /// The number of rows or keys that it then writes to each table.
    pub healthy_writes: Option<BTreeMap<String, u32>>,
    /// Hashes of the errors that its calls to other servers then get.
    pub healthy_errors: Option<Vec<String>>,
    /// Hashes of the SQL statements with which it then changes rows. `None` if they are unknown.
    pub healthy_statements: Option<Vec<String>>,
    /// The time within which it then ends.
    pub healthy_within: Option<Span>,
    /// The topics to which only the test's own code sends.
    pub test_topics: Option<Vec<String>>,
    /// Whether the command may fail, as long as it loses no record in silence.
    pub allows_reported_loss: Option<bool>,
}

/// Processes that Tribunal starts and supervises.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct App {
    /// The name in `app:NAME`.
    pub name: String,
    /// The program and its arguments.
    pub command: Vec<String>,
    /// The number of processes.
    pub instances: u32,
    /// Additional environment variables.
    pub env: BTreeMap<String, String>,
    /// Whether the group sessions of a dead process expire at once.
    pub expire_sessions: bool,
    /// A command that checks the result, once input, faults and processing have ended.
    pub verify: Option<Vec<String>>,
    /// The time without progress after which `verify` runs. `None` is the default of a delivery.
    pub within: Option<Span>,
    /// A command that succeeds once a process is ready for input.
    pub ready: Option<Vec<String>>,
    /// The time that a process has to become ready. `None` is 60 s.
    pub starts_within: Option<Span>,
    /// The installed database server that it is, in place of a command.
    pub server: Option<Server>,
    /// The file whose statements that server runs once, before the other apps start.
    pub init: Option<String>,
    /// The server's settings, each as `NAME=VALUE`.
    pub config: Option<Vec<String>>,
    /// `skip_faults`: what a hunt must not assume to happen to it.
    pub never: Option<Vec<Circumstance>>,
    /// The image whose variables the server reads from `env`.
    pub image: Option<String>,
    /// The files that this image would find in its folder of init scripts.
    pub init_scripts: Option<Vec<String>>,
    /// The apps that must be ready, or have ended, before its first start.
    pub starts_after: Option<Vec<String>>,
    /// A further port of `localhost` that leads to its server.
    pub published_port: Option<u32>,
    /// A command that runs once its server is ready and has had its `init`.
    pub init_command: Option<Vec<String>>,
}

/// A server that Tribunal knows how to start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Server {
    /// MariaDB.
    MariaDb,
    /// PostgreSQL.
    Postgres,
    /// Redis.
    Redis,
    /// Tribunal's own schema registry.
    Registry,
}

impl Server {
    /// The name of the simulated host of its containers.
    pub fn container_host(self) -> Option<&'static str> {
        match self {
            Server::MariaDb => Some("mariadb-container"),
            Server::Postgres => Some("postgres-container"),
            Server::Redis => Some("redis-container"),
            Server::Registry => None,
        }
    }
}

/// What must become of the records of an input topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// Its name in verdicts and in the causes of findings.
    pub name: Option<String>,
    /// The input topic. Empty with `from_command`.
    pub from: String,
    /// A command that gives the service one input, whose identity is in `TRIBUNAL_ID`.
    pub from_command: Option<Vec<String>>,
    /// The number of inputs that the service must accept from that command. `None` is 10.
    pub inputs: Option<u32>,
    /// The output topic. Empty with `to_command`.
    pub to: String,
    /// A command that prints the output, one record per line.
    pub to_command: Option<Vec<String>>,
    /// The input records that must arrive. The others must not.
    pub filter: Filter,
    /// The dead-letter topic, if there is one.
    pub dead_letters: Option<String>,
    /// How often each record must arrive.
    pub guarantee: Guarantee,
    /// Whether the records of one key must arrive in order.
    pub order_per_key: bool,
    /// Whether the output must end with the last record of each key, in place of `guarantee`.
    pub last_value: bool,
    /// What identifies a record.
    pub matched_by: Identity,
    /// What identifies a record in the output topic, if that differs.
    pub output_matched_by: Option<Identity>,
    /// The time without progress after which the check concludes.
    pub within: Span,
    /// Whether the file has that key, which may have the default value.
    has_within: bool,
}

impl Delivery {
    const WITHIN: Span = Span::from_secs(10);

    /// Whether the user has chosen `within`, so that no excuse may lengthen it.
    pub fn has_chosen_within(&self) -> bool {
        self.has_within || self.within != Delivery::WITHIN
    }
}

/// How often an input record must arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarantee {
    /// No record is lost.
    AtLeastOnce,
    /// No record is duplicated.
    AtMostOnce,
    /// Both.
    ExactlyOnce,
}

/// The part of a record that links an output to its input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identity {
    /// The key.
    Key,
    /// The whole value.
    Value,
    /// The last header of this name.
    Header(String),
    /// A field of a JSON value. Dots separate nested fields.
    Json(String),
}

/// A time in which the schema registry responds with status 503.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegistryOutage {
    /// The first HTTP request that fails, from 1.
    pub nth: u32,
    /// The length of the outage.
    pub lasts: Span,
}

defaults! {
    App App { name: String::new(), command: Vec::new(), instances: 1, env: BTreeMap::new(), expire_sessions: true, verify: None, within: None, ready: None, starts_within: None, server: None, init: None, config: None, never: None, image: None, init_scripts: None, starts_after: None, published_port: None, init_command: None };
    Delivery Delivery {
        name: None,
        from: String::new(),
        from_command: None,
        inputs: None,
        to: String::new(),
        to_command: None,
        filter: Filter::default(),
        dead_letters: None,
        guarantee: Guarantee::AtLeastOnce,
        order_per_key: false,
        last_value: false,
        matched_by: Identity::Value,
        output_matched_by: None,
        within: Delivery::WITHIN,
        has_within: false,
    };
    RegistryOutage RegistryOutage { nth: 1, lasts: Span::from_secs(1) };
}

impl Keys for Live {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.table("serve", "Live clusters only: flags of `tribunal serve`, kept in the file.", &mut self.serve);
        v.tables("app", "Live clusters only: your service. Producer workloads feed it.", &mut self.apps);
        v.tables("delivery", "Live clusters only: what must become of a topic's records.", &mut self.deliveries);
        v.tables("registry_outage", "Live clusters only: the schema registry responds 503.", &mut self.outages);
        v.tables("schema", "With --deterministic: the Avro or Protobuf schema of a topic's values.", &mut self.schemas);
        // Reading `[serve]` replaces all of `self.serve`, so this comes after it.
        v.tables("image", "With the stand-in for Docker: what runs in place of an image.", &mut self.serve.images);
    }
}

impl Serve {
    /// Each of `broker_names`: the index of its entry, the name, and the port unless that is wrong.
    pub fn broker_addresses(&self) -> impl Iterator<Item = (u32, &str, Option<u16>)> {
        (0..).zip(self.broker_names.iter().flatten()).flat_map(|(index, all)| {
            all.split(',').map(str::trim).map(move |one| {
                let (name, port) = one.split_once(':').unwrap_or((one, "9092"));
                (index, name, port.parse().ok())
            })
        })
    }
}

impl Keys for Serve {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("create", "Topics as for `--create`, such as [\"orders:3:3\"].", &mut self.create);
        v.key("config", "Broker settings as for `--config`, such as [\"num.partitions=3\"].", &mut self.config);
        v.key("registry", "Whether a schema registry starts; its URL is in SCHEMA_REGISTRY_URL.", &mut self.registry);
        v.key("attach", "Whether the test helpers use this cluster instead of their own.", &mut self.attach);
        v.key("timeout", "Time after which the command or service counts as hung.", &mut self.timeout);
        v.key("bootstrap_env", "More variables that get the brokers' address.", &mut self.bootstrap_env);
        v.key("setup", "A command before each run, such as one that resets a database.", &mut self.setup);
        v.key("teardown", "A command after each run, whatever its result.", &mut self.teardown);
        v.key("command", "The command after `--`, such as [\"pytest\", \"-q\"].", &mut self.command);
        v.key(
            "final_reads",
            "Whether the run ends with a write to every partition and a read of all records; `produce_within` and \
             `consume_within` imply it.",
            &mut self.final_reads,
        );
        v.key(
            "fails_on_lost_write",
            "Whether the loss of a record that the program has sent with acks=1 fails the run; `behaviour = \"kafka\"` \
             implies it, and so does naming `lost-write` in [expect].",
            &mut self.fails_on_lost_write,
        );
        v.key(
            "date",
            "With --deterministic: the date at the start. By default 1 January 2025, or that of newer input.",
            &mut self.date,
        );
        v.key(
            "variables",
            "With --deterministic: the only environment variables that programs inherit.",
            &mut self.variables,
        );
        v.key(
            "programs",
            "With `variables`: the programs whose folders PATH keeps, besides the system's.",
            &mut self.programs,
        );
        v.key(
            "portable",
            "With --deterministic: whether programs see the working folder as /tribunal-work, and the user as nobody.",
            &mut self.portable,
        );
        v.key(
            "tries",
            "With --deterministic: the most runs, with other seeds and nearby faults, before a saved finding passes.",
            &mut self.tries,
        );
        v.key("containers", "Who answers Testcontainers: \"stand-in\" or \"docker\". `serve` and `hunt` choose the stand-in if this computer has no Docker engine.", &mut self.containers);
        v.key("broker_names", "With --deterministic: further addresses of each broker in turn, such as [\"kafka:29092,localhost:19092\"].", &mut self.broker_names);
        v.key(
            "healthy_records",
            "The records that the command stores in each topic without faults, such as { orders = 3 }. It turns on the check `silent-loss`.",
            &mut self.healthy_records,
        );
        v.key(
            "healthy_writes",
            "The rows or keys that it writes to each table without faults.",
            &mut self.healthy_writes,
        );
        v.key(
            "healthy_errors",
            "Hashes of the errors that its calls to other servers get without faults.",
            &mut self.healthy_errors,
        );
        v.key(
            "healthy_statements",
            "Hashes of the SQL statements with which it changes rows without faults. Any other is taken to store a failed send.",
            &mut self.healthy_statements,
        );
        v.key("healthy_within", "The time within which it ends without faults. If it reads on for longer after a refused send, the error has not reached it.", &mut self.healthy_within);
        v.key(
            "test_topics",
            "The topics to which only the test's own code sends. A failed send there is no silent loss.",
            &mut self.test_topics,
        );
        v.key(
            "allows_reported_loss",
            "With `healthy_records`: whether the command may fail, as long as it loses no record in silence.",
            &mut self.allows_reported_loss,
        );
    }
}

impl Keys for App {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("name", "Faults target `app:NAME`, or `app:NAME/0` for one instance.", &mut self.name);
        v.key("command", "Program and arguments, such as [\"python3\", \"worker.py\"].", &mut self.command);
        v.key(
            "server",
            "Instead of `command`: \"postgres\", \"mariadb\", \"redis\" or \"registry\", on an empty data folder.",
            &mut self.server,
        );
        v.key("init", "A file of statements that the server runs before the other apps start.", &mut self.init);
        v.key("config", "The server's settings, such as [\"synchronous_commit=off\"].", &mut self.config);
        v.key(
            "image",
            "The image that the server stands for. It then creates the user and the database that `env` names.",
            &mut self.image,
        );
        v.key(
            "init_scripts",
            "With `image`: .sql, .sql.gz and .sh files that run in that database, in this order.",
            &mut self.init_scripts,
        );
        v.key(
            "starts_after",
            "Earlier apps that it waits for: until their `ready` succeeds, or without one until they end.",
            &mut self.starts_after,
        );
        v.key(
            "published_port",
            "With `server`: a further port of localhost that leads to it.",
            &mut self.published_port,
        );
        v.key(
            "init_command",
            "With `server`: a command, such as a migration, that runs after `init`.",
            &mut self.init_command,
        );
        v.key("instances", "Number of processes; TRIBUNAL_INSTANCE counts them from 0.", &mut self.instances);
        v.key("env", "Variables; `${KAFKA_BOOTSTRAP_SERVERS}` is replaced here and in `command`.", &mut self.env);
        v.key(
            "ready",
            "A command that succeeds once a process is ready; by default its first Fetch shows that.",
            &mut self.ready,
        );
        v.key("starts_within", "Time that a process has to become ready; by default 60s.", &mut self.starts_within);
        v.key("expire_sessions", "Whether a dead process leaves its groups at once. On Kafka it does not, so this is true only with `defaults = \"short\"`.", &mut self.expire_sessions);
        v.key("verify", "A command that checks the result. The file TRIBUNAL_INPUT has the input.", &mut self.verify);
        v.key("within", "Time without progress after which `verify` runs; by default 10s.", &mut self.within);
        v.key(
            "skip_faults", "What a hunt leaves out: \"second-instance\", \"restart\", \"power-loss\", \"pause\", \"unavailable\" and \"no-reply\" for this \
             app; \"burst\", \"hot-key\", \"tombstone\", \"malformed-record\" and \"more-partitions\" for the service's input.",
            &mut self.never);
        let mut never: Option<Vec<Circumstance>> = None;
        v.key("never", "Another name of `skip_faults`.", &mut never);
        never.into_iter().for_each(|more| self.never.get_or_insert_default().extend(more));
    }
}

impl Keys for Delivery {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("name", "Its name in verdicts, and in the causes of a hunt's findings.", &mut self.name);
        v.key("from", "The input topic.", &mut self.from);
        v.key(
            "from_command",
            "Instead of `from`: a command that gives the service the input `${TRIBUNAL_ID}`.",
            &mut self.from_command,
        );
        v.key("inputs", "Number of inputs from that command; by default 10.", &mut self.inputs);
        v.key("to", "The output topic, read as by `read_committed`.", &mut self.to);
        v.key("to_command", "Instead of `to`: a command that prints one identity per line.", &mut self.to_command);
        v.key("filter", "Which inputs must arrive, such as `json:amount >= 100`. Others must not.", &mut self.filter);
        v.key("dead_letters", "A topic in which a record also counts as delivered.", &mut self.dead_letters);
        v.key("guarantee", "\"at-least-once\", \"at-most-once\" or \"exactly-once\".", &mut self.guarantee);
        // The key is written only if it is set, because it rules out `guarantee`.
        let mut last_value = self.last_value.then_some(true);
        v.key(
            "last_value",
            "Instead of `guarantee`: whether the output must end with the last record of each key, and without deleted keys.",
            &mut last_value,
        );
        self.last_value = last_value == Some(true);
        v.key("order_per_key", "Whether the records of a key must first arrive in order.", &mut self.order_per_key);
        v.key("match", "A record's identity: \"key\", \"value\", `header:NAME` or `json:FIELD`.", &mut self.matched_by);
        v.key("match_output", "The same for the output topic, if it differs.", &mut self.output_matched_by);
        let mut within = self.has_chosen_within().then_some(self.within);
        v.key("within", "Time without progress after which the check concludes; by default 10s.", &mut within);
        (self.within, self.has_within) = (within.unwrap_or(Delivery::WITHIN), within == Some(Delivery::WITHIN));
    }
}

impl Keys for TopicSchema {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "topic",
            "The topic. Its producer workloads encode their JSON, and `json:FIELD` reads its fields.",
            &mut self.topic,
        );
        v.required("file", "An .avsc or .proto file. A registry of the run gets it as `TOPIC-value`.", &mut self.file);
        v.key("message", "The Protobuf message; by default the file's first.", &mut self.message);
    }
}

impl Keys for RegistryOutage {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("nth", "The HTTP request at which the outage begins, counted from 1.", &mut self.nth);
        v.key("for", "Length of the outage.", &mut self.lasts);
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Identity::Key => f.write_str("key"),
            Identity::Value => f.write_str("value"),
            Identity::Header(name) => write!(f, "header:{name}"),
            Identity::Json(field) => write!(f, "json:{field}"),
        }
    }
}

/// A text that names no part of a record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("write \"key\", \"value\", \"header:NAME\" or \"json:FIELD\"")]
pub(crate) struct IdentityError;

pub(crate) fn parse_identity(text: &str) -> Result<Identity, IdentityError> {
    match (text, text.split_once(':').filter(|(_, name)| !name.is_empty())) {
        ("key", _) => Ok(Identity::Key),
        ("value", _) => Ok(Identity::Value),
        (_, Some(("header", name))) => Ok(Identity::Header(name.to_owned())),
        (_, Some(("json", field))) => Ok(Identity::Json(field.to_owned())),
        _ => Err(IdentityError),
    }
}

string_value! {
    Identity, "a part of a record, such as \"json:id\"", parse_identity, |identity: &Identity| identity.to_string();
}

word_value! {
    Server, "\"postgres\", \"mariadb\", \"redis\" or \"registry\"", {
        "mariadb" => Server::MariaDb,
        "postgres" => Server::Postgres,
        "redis" => Server::Redis,
        "registry" => Server::Registry,
    };
    Guarantee, "\"at-least-once\", \"at-most-once\" or \"exactly-once\"", {
        "at-least-once" => Guarantee::AtLeastOnce,
        "at-most-once" => Guarantee::AtMostOnce,
        "exactly-once" => Guarantee::ExactlyOnce,
    };
}

impl Value for BTreeMap<String, String> {
    const FORM: &'static str = "a table of texts, such as { LOG_LEVEL = \"debug\" }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Self> {
        let Some(table) = value.get_ref().as_table() else { return wrong_type(cx, value, Self::FORM) };
        table.iter().map(|(name, text)| Some((name.get_ref().to_string(), String::read(cx, path, text)?))).collect()
    }

    fn write(&self) -> Option<String> {
        let pairs: Vec<String> = self.iter().map(|(name, text)| format!("{} = {}", quote(name), quote(text))).collect();
        (!pairs.is_empty()).then(|| format!("{{ {} }}", pairs.join(", ")))
    }
}

impl Value for BTreeMap<String, u32> {
    const FORM: &'static str = "a table of counts, such as { orders = 3 }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Self> {
        let Some(table) = value.get_ref().as_table() else { return wrong_type(cx, value, Self::FORM) };
        table.iter().map(|(name, count)| Some((name.get_ref().to_string(), u32::read(cx, path, count)?))).collect()
    }

    fn write(&self) -> Option<String> {
        let pairs: Vec<String> = self.iter().map(|(name, count)| format!("{} = {count}", quote(name))).collect();
        Some(format!("{{ {} }}", pairs.join(", ")))
    }
}
