//! `--client`: the library through which workloads run.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use tribunal_language::{Client, Workload};
use tribunal_world::run::{RunRequest, Subject};

use super::args::Command;
use super::select;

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

/// The `--client` of a command, and whether that or each of its files needs real brokers.
pub(super) fn of(command: &Command) -> Result<(Option<Client>, bool), String> {
    let (given, paths) = match command {
        Command::Hunt(args) => (&args.client.client, args.paths.clone()),
        Command::Replay(args) => (&args.client.client, vec![args.what.clone()]),
        Command::Run(args) => (&args.client.client, args.paths.clone()),
        Command::Shrink(args) => (&args.client.client, vec![args.what.clone()]),
        Command::Sweep(args) if args.clients.is_empty() => (&None, args.paths.clone()),
        command => return Ok((None, matches!(command, Command::Sweep(_)))),
    };
    if let Some(client) = given {
        if matches!(client, Client::Local(_, path) if !std::path::Path::new(path).exists()) {
            return Err(format!(
                "--client {client} names no file or folder: a path starts at the working folder, and a version has three numbers"
            ));
        }
        return Ok((given.clone(), *client != Client::Own));
    }
    // The command reports what is wrong with a file.
    let named = |paths: &[PathBuf]| {
        select::files(paths).into_iter().flatten().map(|source| drivers_of(&source.text().parse().unwrap_or_default()))
    };
    let of_runs = Vec::from_iter(paths.iter().map(|path| path.join("plan.toml")).filter(|plan| plan.is_file()));
    // A folder from elsewhere must not choose a command.
    if let Some(client) =
        named(&of_runs).flatten().find(|client| matches!(client, Client::Command(_) | Client::Local(..)))
    {
        return Err(format!("this is a run of {:?}: give that as --client", client.to_string()));
    }
    // A pipe can be read only once.
    if paths.iter().any(|path| path.exists() && !path.is_file() && !path.is_dir()) {
        return Ok((None, false));
    }
    Ok((None, named(&paths).map(|drivers| !drivers.is_empty()).min() == Some(true)))
}

/// The libraries of a file that is read only as TOML. The scenario's parser also reads its records, which may take long.
pub(super) fn drivers_of(value: &toml::Table) -> Vec<Client> {
    let workloads = value.get("workload").and_then(toml::Value::as_array).into_iter().flatten();
    let named = workloads.filter_map(|workload| workload.get("client")?.as_str()?.parse().ok());
    named.filter(|client| *client != Client::Own).collect()
}
