//! `--client`: the library through which workloads run.

use std::sync::Arc;

use clap::Args;
use tribunal_language::{Client, Workload};
use tribunal_world::run::{RunRequest, Subject};

#[derive(Clone, Debug, Args)]
pub(crate) struct ClientArgs {
    /// Run workloads through a real library: java, librdkafka, aiokafka, kafkajs, franz-go or sarama, with an optional :VERSION or :./PATH, or
    /// driver:COMMAND. Without --deterministic, the run is then in real time, by default with --world processes
    #[arg(long, value_name = "NAME", help_heading = "World")]
    pub(crate) client: Option<Client>,
}

impl ClientArgs {
    pub(super) fn apply(&self, workloads: &mut [Workload]) {
        self.client.iter().for_each(|client| Workload::use_client(workloads, client));
    }

    pub(super) fn applied_to(&self, mut run: RunRequest) -> RunRequest {
        match &mut run.subject {
            _ if self.client.is_none() => return run,
            Subject::Plan(plan, _) => self.apply(&mut Arc::make_mut(plan).workloads),
            Subject::Seed(scenario, _) => self.apply(&mut Arc::make_mut(scenario).workloads),
        }
        RunRequest { recorded: None, ..run }
    }
}

/// The libraries of a file that is read only as TOML. The scenario's parser also reads its records, which may take long.
pub(super) fn drivers_of(value: &toml::Table) -> Vec<Client> {
    let workloads = value.get("workload").and_then(toml::Value::as_array).into_iter().flatten();
    let named = workloads.filter_map(|workload| workload.get("client")?.as_str()?.parse().ok());
    named.filter(|client| *client != Client::Own).collect()
}
