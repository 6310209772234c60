//! The arguments of `serve`.

use std::ffi::OsString;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

use clap::Args;
use tribunal_clusters::processes::ChildConfig;
use tribunal_common::Bug;
use tribunal_language::{parse_bug, parse_size};
use tribunal_server::admin::NewTopic;

use super::args::MachineArgs;

#[derive(Clone, Debug, Args)]
#[command(group = clap::ArgGroup::new("checked").args(["scenario", "deterministic"]).multiple(true))]
pub(crate) struct ServeArgs {
    /// Brokers in this process, each with its own port, folder and vote in the controller quorum
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u16).range(1..=9))]
    pub(crate) brokers: u16,
    /// Address of the first broker; the others take the next ports. Port 0 takes any free port [default:
    /// 127.0.0.1:9092]
    #[arg(long = "listen", value_name = "HOST:PORT", value_parser = listen_address)]
    pub(crate) listen_flag: Option<SocketAddr>,
    /// The address in effect: that of the flag, else that of the file, else this.
    #[arg(skip = SocketAddr::from(([127, 0, 0, 1], 9092)))]
    pub(crate) listen: SocketAddr,
    /// Address that clients are told to connect to, such as that of a proxy or a mapped port; the other brokers
    /// advertise the next ports [default: where each listens]
    #[arg(long, value_name = "HOST:PORT", value_parser = advertised_address)]
    pub(crate) advertised: Option<Advertised>,
    /// Rack of each broker of this process (broker.rack), in the order of their ids: replicas are spread over racks
    #[arg(long = "rack", value_name = "NAME,…", value_delimiter = ',')]
    pub(crate) racks: Vec<String>,
    /// Allow an address that other machines can reach, and any host name for the registry
    #[arg(long)]
    pub(crate) allow_remote: bool,
    /// Folder for the brokers' data [default: a temporary folder, removed at the end]
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// Let brokers with new folders vote at once, although others have the cluster's metadata: data that only the
    /// lost folders held is lost
    #[arg(long)]
    pub(crate) allow_empty_voters: bool,
    /// Create a topic if it does not exist: NAME:PARTITIONS:REPLICAS, such as orders:3:3; may be given several times
    #[arg(long, value_name = "NAME[:PARTITIONS[:REPLICAS]]")]
    pub(crate) create: Vec<NewTopic>,
    /// Take brokers, topics, faults and expectations from this scenario; its times start when the cluster is ready
    #[arg(long, value_name = "FILE", conflicts_with_all = ["brokers", "racks", "node_id"], help_heading = "Faults")]
    pub(crate) scenario: Option<PathBuf>,
    /// Plant a historical bug in every broker; may be given several times (see `list bugs`)
    #[arg(long = "bug", value_name = "ID", value_parser = parse_bug, requires = "scenario", help_heading = "Faults")]
    pub(crate) bugs: Vec<Bug>,
    /// Also start a console, such as 127.0.0.1:9644: a page that shows the cluster and injects faults, a JSON API for
    /// tests, and /metrics for Prometheus
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address, conflicts_with = "node_id", help_heading = "Faults")]
    pub(crate) console: Option<SocketAddr>,
    /// Also start a schema registry with Confluent's REST API, such as 127.0.0.1:8081; its schemas are in the topic
    /// _schemas
    #[cfg(feature = "registry")]
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address)]
    pub(crate) registry: Option<SocketAddr>,
    /// Parent folder for the run folder of a scenario [default: target/tribunal]
    #[arg(long, value_name = "DIR", requires = "checked", help_heading = "Output")]
    pub(crate) out: Option<PathBuf>,
    /// Do not write report.html, charts and tables into the run folder
    #[arg(long, requires = "checked", help_heading = "Output")]
    pub(crate) no_report: bool,
    /// Record the brokers' inputs, so that `tribunal replay DIR` runs them again without clients, network and
    /// clock, and writes their report
    #[arg(long, value_name = "DIR", help_heading = "Recording")]
    pub(crate) record: Option<PathBuf>,
    /// Maximum size of the recording; the brokers keep running when it is reached
    #[arg(long, value_name = "SIZE", default_value = "4GiB", value_parser = parse_size, requires = "record", help_heading = "Recording")]
    pub(crate) record_limit: u64,
    /// What the recording keeps at its limit
    #[arg(
        long,
        value_enum,
        value_name = "WHAT",
        default_value = "first",
        requires = "record",
        help_heading = "Recording"
    )]
    pub(crate) record_keep: RecordKeep,
    /// What the recording stores of the keys, values and header values of records
    #[arg(
        long,
        value_enum,
        value_name = "WHAT",
        default_value = "all",
        requires = "record",
        help_heading = "Recording"
    )]
    pub(crate) record_values: RecordValues,
    /// A setting of every broker by Kafka's name, such as message.max.bytes=5242880; may be given several times
    #[arg(long = "config", value_name = "NAME=VALUE")]
    pub(crate) settings: Vec<String>,
    /// Read settings from a Kafka server.properties; flags override it
    #[arg(long, value_name = "FILE")]
    pub(crate) config_file: Option<PathBuf>,
    /// Also put the brokers' address in this variable, such as SPRING_KAFKA_BOOTSTRAP_SERVERS; may be given several times
    #[arg(long, value_name = "NAME", value_parser = tribunal_language::variable_name)]
    pub(crate) bootstrap_env: Vec<String>,
    /// Who answers Testcontainers: `stand-in` for the run's brokers and installed servers, or `docker` [default: docker if this
    /// computer has an engine]
    #[arg(long, value_name = "WHO")]
    pub(crate) containers: Option<tribunal_language::Containers>,
    /// What to log to standard error: error, warn, info, debug, trace, or a filter as for RUST_LOG
    #[arg(long, value_name = "FILTER", help_heading = "Output")]
    pub(crate) log: Option<String>,
    #[command(flatten)]
    pub(crate) security: super::security_args::SecurityArgs,
    #[command(flatten)]
    pub(crate) machines: MachineArgs,
    #[command(flatten)]
    pub(crate) world: super::world_args::WorldArgs,
    /// For `--world processes`: what the run tells one of its brokers
    #[arg(long, hide = true, requires = "node_id", value_parser = |text: &str| serde_json::from_str::<ChildConfig>(text))]
    pub(crate) child: Option<ChildConfig>,
    /// For `hunt`: run a trial for each order in this file of JSON lines, or with `-` on standard input
    #[arg(long, hide = true, requires = "scenario")]
    pub(crate) orders: Option<PathBuf>,
    /// Run only this broker in this process; --peers names the others
    #[arg(long, value_name = "ID", requires = "peers", conflicts_with = "brokers", help_heading = "Several processes")]
    pub(crate) node_id: Option<i32>,
    /// All brokers, this one too, and the same in every process: 1@127.0.0.1:9092,2@127.0.0.1:9093,3@127.0.0.1:9094
    #[arg(long, value_name = "ID@HOST:PORT,…", requires = "node_id", help_heading = "Several processes")]
    pub(crate) peers: Option<String>,
    /// The cluster's id, 22 characters of base64 [default: that of the data; a new one; with --peers, one made from
    /// them]
    #[arg(long, value_name = "ID", help_heading = "Several processes")]
    pub(crate) cluster_id: Option<String>,
    /// Run this command once the cluster is ready, and end with it. It finds the brokers in KAFKA_BOOTSTRAP_SERVERS and
    /// TRIBUNAL_BOOTSTRAP
    #[arg(last = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum RecordKeep {
    /// Its beginning: it ends at the limit
    First,
    /// Its end: it drops its oldest part, for which the brokers are restarted in turn
    Last,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum RecordValues {
    /// Their lengths, and which keys are equal
    None,
    /// Their lengths, and which of them are equal
    Hash,
    /// Their bytes, as clients sent them
    All,
}

/// The arguments of `registry`.
#[cfg(feature = "registry")]
#[derive(Debug, Args)]
pub(crate) struct RegistryArgs {
    /// The folder through which a simulated run gives its registry schemas and outages
    #[arg(long, hide = true)]
    pub(crate) run_folder: Option<std::path::PathBuf>,
    /// Brokers of the cluster that keeps the schemas, Tribunal's or Apache Kafka's from 4.1 on
    #[arg(long, value_name = "HOST:PORT,…", default_value = "127.0.0.1:9092", value_delimiter = ',')]
    pub(crate) bootstrap: Vec<String>,
    /// Address of the registry. Port 0 takes any free port
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8081", value_parser = listen_address)]
    pub(crate) listen: SocketAddr,
    /// Address at which other registries reach this one, to forward writes [default: where it listens]
    #[arg(long, value_name = "HOST:PORT", value_parser = advertised_address)]
    pub(crate) advertised: Option<Advertised>,
    /// Allow an address that other machines can reach, and any host name for the registry
    #[arg(long)]
    pub(crate) allow_remote: bool,
    /// What to log to standard error: error, warn, info, debug, trace, or a filter as for RUST_LOG
    #[arg(long, value_name = "FILTER", help_heading = "Output")]
    pub(crate) log: Option<String>,
    #[command(flatten)]
    pub(crate) tls: super::security_args::TlsArgs,
    /// Require basic authentication. The file has a NAME=PASSWORD line for each user
    #[arg(long, value_name = "FILE", help_heading = "Security")]
    pub(crate) users: Option<PathBuf>,
}

/// Parses the address to listen at: an address, or a name that resolves to one.
pub(super) fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let wrong = |why: &dyn std::fmt::Display| format!("{why}; say HOST:PORT, such as 127.0.0.1:9092");
    let mut found = text.to_socket_addrs().map_err(|error| wrong(&error))?;
    found.next().ok_or_else(|| wrong(&"the host has no address"))
}

/// A host name or address for clients, and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Advertised {
    pub(crate) host: String,
    pub(crate) port: u16,
}

/// Parses an advertised address. Only clients must be able to resolve its name.
pub(super) fn advertised_address(text: &str) -> Result<Advertised, String> {
    const FORM: &str = "say HOST:PORT as clients reach it, such as kafka.example.com:19092";
    let (host, port) = text.rsplit_once(':').ok_or(FORM)?;
    let port = port.parse().ok().filter(|port| *port > 0).ok_or_else(|| format!("`{port}` is no port; {FORM}"))?;
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let host = match bare {
        Some(address) => {
            address.parse::<Ipv6Addr>().map(|ip| ip.to_string()).map_err(|error| format!("{error}; {FORM}"))?
        }
        None => host.to_owned(),
    };
    if host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
        return Err(format!("no client can connect to {host}; {FORM}"));
    }
    let sound = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c) || bare.is_some();
    if host.is_empty() || !host.chars().all(sound) {
        return Err(format!("`{host}` is no host; {FORM}"));
    }
    Ok(Advertised { host, port })
}

impl ServeArgs {
    /// Whether this process runs trials for a hunt.
    pub(crate) fn is_trial(&self) -> bool {
        self.orders.is_some()
    }

    /// The value of `--registry`. A build without a registry has none.
    pub(crate) fn registry_address(&self) -> Option<SocketAddr> {
        cfg_select! {
            feature = "registry" => self.registry,
            _ => None,
        }
    }

    /// Whether it asks for nothing but one empty broker.
    pub(crate) fn has_plain_brokers(&self) -> bool {
        let has_files = self.data.is_some() || self.record.is_some() || self.config_file.is_some();
        let has_lists = !self.create.is_empty()
            || !self.bugs.is_empty()
            || !self.settings.is_empty()
            || !self.bootstrap_env.is_empty();
        self.brokers == 1 && !has_files && !has_lists && self.peers.is_none() && self.registry_address().is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_advertised_address_is_one_that_clients_can_reach() {
        let read = |text: &str| advertised_address(text).map(|Advertised { host, port }| (host, port));
        assert_eq!(read("kafka.example.com:19092"), Ok(("kafka.example.com".to_owned(), 19_092)));
        assert_eq!(read("10.0.0.7:1"), Ok(("10.0.0.7".to_owned(), 1)));
        assert_eq!(read("[2001:db8::1]:9092"), Ok(("2001:db8::1".to_owned(), 9_092)));
        for wrong in [
            "",
            "host",
            "host:",
            ":9092",
            "host:0",
            "host:65536",
            "host:-1",
            "host:kafka",
            "0.0.0.0:9092",
            "[::]:9092",
            "2001:db8::1:9092",
            "[host]:9092",
            "PLAINTEXT://host:9092",
            "two hosts:9092",
            "a,b:9092",
        ] {
            let said = read(wrong).expect_err(wrong);
            assert!(said.contains("HOST:PORT"), "{wrong}: {said}");
        }
    }
}
