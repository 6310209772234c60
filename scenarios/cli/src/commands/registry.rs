//! `tribunal registry`.

use std::fmt;
use std::time::{Duration, Instant};

use tribunal_registry_server::{Access, Running};
use tribunal_security::Connector;

use super::Exit;
use super::output::print_line;
use super::registry_start::{REPLICAS, RegistryError, start};
use super::security::{Security, SecurityError};
use super::serve_args::RegistryArgs;
use super::server_setup::{self, SetupError, check_reach, start_log};
use super::wrong::{Cause, PathError, fail};

/// Starts a registry, and serves until Ctrl-C or SIGTERM.
pub(super) fn registry(args: &RegistryArgs) -> Exit {
    let started = Instant::now();
    if let Err(wrong) = start_log(args.log.as_deref()).and_then(|()| check_reach(args.listen, args.allow_remote)) {
        return fail(Exit::Usage, wrong);
    }
    match server_setup::runtime() {
        Ok(runtime) => runtime.block_on(run(args, started)),
        Err(error) => fail(Exit::Failed, error),
    }
}

/// Starts the registry, says that it is ready, and waits for a signal or for its failure.
async fn run(args: &RegistryArgs, started: Instant) -> Exit {
    let mut signals = match server_setup::signals() {
        Ok(signals) => signals,
        Err(error) => return fail(Exit::Failed, error),
    };
    let security = match load_security(args) {
        Ok(security) => security,
        Err(wrong) => return fail(Exit::Usage, wrong),
    };
    let access = Access::new(security.acceptor.clone(), args.allow_remote);
    let starting =
        start(access, args.listen, args.advertised.clone(), args.bootstrap.clone(), REPLICAS, Duration::ZERO);
    let ready = tokio::select! {
        ready = starting => ready,
        _ = signals.next() => return fail(Exit::Failed, SetupError::Interrupted),
    };
    let registry = match ready {
        Ok(registry) => registry,
        Err(error) => return fail(Exit::Failed, error),
    };
    if let Some(folder) = &args.run_folder
        && let Err(error) = join_run(&registry, folder).await
    {
        return fail(Exit::Failed, error);
    }
    let took = started.elapsed().as_secs_f64();
    print_line(format!("ready: in {took:.2} s, schema.registry.url={}{}", registry.url(), security.summary()));
    tokio::select! {
        _ = signals.next() => Exit::AllHeld,
        why = registry.failed() => fail(Exit::Failed, RegistryError::Ended(why.into())),
    }
}

/// Sets up the registry's own clients from the environment, and loads what its flags require of other clients.
fn load_security(args: &RegistryArgs) -> Result<Security, SecurityError> {
    Connector::from_environment().map_err(SecurityError::unusable)?.install();
    let hosts = args.advertised.iter().map(|own| own.host.clone()).chain([args.listen.ip().to_string()]);
    Security::load(&args.tls, args.users.as_deref(), hosts.collect())
}

/// Does what a simulated run asks of its registry, and tells it that the registry is ready.
async fn join_run(registry: &Running, folder: &std::path::Path) -> Result<(), JoinError> {
    let orders = tribunal_hosts::RegistryOrders::read(folder).map_err(|error| JoinError::Orders(error.into()))?;
    for (subject, id, body) in &orders.schemas {
        let response = registry.register(subject, body).await.unwrap_or_default();
        if !serde_json::from_str::<serde_json::Value>(&response).is_ok_and(|json| json["id"] == *id) {
            return Err(JoinError::OtherId { subject: subject.clone(), id: (*id).into(), response });
        }
    }
    orders.outages.iter().for_each(|(nth, lasts)| registry.outages().plan(*nth, *lasts));
    registry.outages().count_in(folder.join(tribunal_hosts::RegistryOrders::COUNT));
    std::fs::write(folder.join("ready"), "").map_err(|error| JoinError::Ready(PathError::new(folder, error)))
}

/// Why a registry cannot do what its simulated run asks.
#[derive(Debug)]
enum JoinError {
    Orders(Cause),
    OtherId { subject: String, id: i64, response: String },
    Ready(PathError),
}

impl fmt::Display for JoinError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Orders(cause) => write!(f, "{cause}"),
            Self::OtherId { subject, id, response } => {
                write!(f, "the schema of {subject} has not got the id {id}: {response}")
            }
            Self::Ready(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for JoinError {}
