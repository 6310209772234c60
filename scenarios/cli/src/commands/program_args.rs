//! The arguments of `hunt` for a hunt in a program.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use tribunal_clusters::deterministic::DeterministicWorld;
use tribunal_language::Containers;
use tribunal_server::admin::NewTopic;

use super::args::parse_budget;
use super::serve_args::listen_address;
use super::simulated_flags;
use super::world_args::first_given;

pub(super) const ANY_PORT: &str = "127.0.0.1:0";

#[derive(Debug, Args)]
#[command(next_help_heading = "Your own program")]
#[command(mut_group("encrypted", |tls| tls.requires("live")), mut_arg("sasl_users", |users| users.requires("live")))]
pub(crate) struct ProgramArgs {
    /// Start each trial from this scenario. One with an app and a delivery needs no command
    #[arg(long, value_name = "FILE", conflicts_with_all = ["brokers", "paths", "racks"])]
    pub(super) scenario: Option<PathBuf>,
    /// Run the trials in real time, with faults only at Kafka requests [default: simulated time, if the program passes in it]
    #[arg(long, conflicts_with_all = ["deterministic", "compose", "requests_only"], requires = "live")]
    pub(super) real_time: bool,
    /// Whether simulated time was chosen only as the default, so that real time may take its place.
    #[arg(skip)]
    pub(super) may_take_real_time: bool,
    /// Number of brokers [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=9), requires = "live")]
    pub(super) brokers: Option<u16>,
    /// Rack of each broker
    #[arg(long = "rack", value_name = "NAME,…", value_delimiter = ',', requires = "live")]
    pub(super) racks: Vec<String>,
    /// Create a topic, such as orders:3:3; may be given several times
    #[arg(long, value_name = "NAME[:PARTITIONS[:REPLICAS]]", value_parser = parse_topic, requires = "live")]
    pub(super) create: Vec<String>,
    /// A broker setting by Kafka's name; may be given several times
    #[arg(long, value_name = "NAME=VALUE", requires = "live")]
    pub(super) config: Vec<String>,
    /// Read broker settings from a Kafka server.properties, except its addresses, folders and secrets
    #[arg(long, value_name = "FILE", requires = "live")]
    pub(super) config_file: Option<PathBuf>,
    /// Also start a schema registry, on a free port unless one is given. Its URL is in SCHEMA_REGISTRY_URL
    #[arg(long, value_name = "HOST:PORT", num_args = 0..=1, default_missing_value = ANY_PORT, value_parser = listen_address, requires = "live")]
    pub(super) registry: Option<SocketAddr>,
    /// Address of the first broker, for a program with a fixed one [default: free ports]
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address, requires = "live")]
    pub(super) listen: Option<SocketAddr>,
    /// Also put the brokers' address in this variable, such as SPRING_KAFKA_BOOTSTRAP_SERVERS; may be given several times
    #[arg(long, value_name = "NAME", value_parser = tribunal_language::variable_name, requires = "live")]
    pub(super) bootstrap_env: Vec<String>,
    /// Who answers Testcontainers: `stand-in` for the run's brokers and installed servers, or `docker` [default: the stand-in; in real
    /// time docker, if this computer has an engine]
    #[arg(long, value_name = "WHO", requires = "live")]
    pub(super) containers: Option<Containers>,
    /// In simulated time: give the command the brokers, topics and databases of this Compose file; may be given several times
    /// [default: that of the working folder, for a command that fails without it]
    #[arg(long, value_name = "FILE", conflicts_with_all = ["scenario", "brokers", "racks"], requires = "live")]
    pub(super) compose: Vec<PathBuf>,
    /// Run the whole command in each trial. In simulated time pytest, Maven, Go and the usual runners of Node.js otherwise run test by test
    #[arg(long, requires = "live")]
    pub(super) whole_suite: bool,
    /// Address that clients are told to connect to, as for `serve`
    #[arg(long, value_name = "HOST:PORT", requires = "listen")]
    pub(super) advertised: Option<String>,
    /// Allow an address that other machines can reach, as for `serve`
    #[arg(long, requires = "live")]
    pub(super) allow_remote: bool,
    /// The cluster's id, as for `serve`
    #[arg(long, value_name = "ID", requires = "live")]
    pub(super) cluster_id: Option<String>,
    /// Time after which a trial counts as hung [default: derived from the runs without faults]
    #[arg(long, value_name = "TIME", value_parser = parse_budget, requires = "live")]
    pub(super) timeout: Option<Duration>,
    /// Longest delay of a response. Delays past a longer client timeout are left out [default: 6s, or in simulated time no
    /// limit]
    #[arg(long, value_name = "TIME", value_parser = parse_budget, requires = "live")]
    pub(super) max_delay: Option<Duration>,
    /// End once each single fault has been tried, without combinations of faults
    #[arg(long, requires = "live")]
    pub(super) single_faults: bool,
    /// Try only the faults at Kafka requests, without those at other calls, deploys, outages and unusual input
    #[arg(long, requires = "live")]
    pub(super) requests_only: bool,
    /// The percentage of the single faults that must be injected. Without --budget the hunt goes on until then. Below it, a hunt that
    /// finds nothing has no verdict [default: 80]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100), requires = "live")]
    pub(super) min_coverage: Option<u8>,
    /// A file of known findings, each with a cause and a reason. They become warnings
    #[arg(long, value_name = "FILE", requires = "live")]
    pub(super) accept: Option<PathBuf>,
    /// Accept the findings with this cause. `error-passed-on` and `fragile-test` together accept every failure that harms no record
    #[arg(long, value_name = "CAUSE,…", value_delimiter = ',', requires = "live")]
    pub(super) allow: Vec<String>,
    /// Continue the hunt of this record: retry its findings, and skip the faults that it has passed. A missing file starts a new hunt
    #[arg(long = "continue", value_name = "RECORD", requires = "live")]
    pub(super) earlier: Option<PathBuf>,
    /// Also inject errors that clients do not retry, faults of admin requests, and faults of a test's own clients
    #[arg(long, requires = "live")]
    pub(super) all_faults: bool,
    /// Aim no fault at this client.id, such as that of a test's set-up code; may be given several times
    #[arg(long, value_name = "ID", requires = "live")]
    pub(super) skip_client: Vec<String>,
    #[command(flatten)]
    pub(super) security: super::security_args::SecurityArgs,
    /// Search for faults that make this command fail. It finds the brokers in KAFKA_BOOTSTRAP_SERVERS
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) command: Vec<OsString>,
}

impl ProgramArgs {
    pub(super) fn is_given(&self) -> bool {
        self.scenario.is_some() || !self.command.is_empty()
    }

    /// The first given flag that cannot be simulated.
    pub(super) fn flag_of_real_time(&self) -> Option<&'static str> {
        let flags = [
            (
                "--listen at another address than 127.0.0.1:9092",
                self.listen.is_some_and(|at| !simulated_flags::can_listen(at)),
            ),
            ("--advertised", self.advertised.is_some()),
            ("--allow-remote", self.allow_remote),
            ("--cluster-id", self.cluster_id.is_some()),
            (simulated_flags::OTHER_REGISTRY, self.registry.is_some_and(|at| !simulated_flags::can_be_registry(at))),
            ("TLS or SASL", !self.security.flags().is_empty()),
        ];
        first_given(&flags)
    }

    /// Why simulated time cannot serve these options on this machine.
    pub(super) fn why_not_simulated(&self) -> Option<String> {
        let wants_docker = self.containers == Some(Containers::Docker);
        match self.flag_of_real_time().or(wants_docker.then_some("--containers docker")) {
            Some(flag) => Some(format!("{flag} cannot be simulated")),
            None => DeterministicWorld::check_platform().err().map(|why| why.to_string()),
        }
    }

    /// Whether a flag has a meaning only in simulated time.
    pub(super) fn needs_simulated_time(&self) -> bool {
        self.requests_only || !self.compose.is_empty()
    }
}

fn parse_topic(text: &str) -> Result<String, String> {
    text.parse::<NewTopic>().map(|_| text.to_owned())
}
