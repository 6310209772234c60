//! Measures the schema registry, alone in its process, and the one that the judge `registries` compares with.

mod load;
mod topic;

use std::error::Error;
use std::time::Duration;

use super::process::Process;
use super::{BenchError, Figure, Goal};
use crate::error::{Failure, Resource};
use load::load;

/// The number of schemas that a registry loads at its start.
const SCHEMAS: i32 = 100_000;

/// Figures of a registry under load.
struct Load {
    registered: f64,
    found: f64,
    /// The time in milliseconds within which 99 of 100 lookups are answered.
    p99: f64,
    /// The time from the start of the process to its readiness, in seconds.
    ready: f64,
    /// The resident memory before and after the load, in MiB. Afterwards it depends on the number of schemas.
    at_rest: f64,
    memory: f64,
}

/// Figures of a registry that starts with [`SCHEMAS`] schemas: the time to ready in seconds, and the resident memory in
/// MiB.
struct Start {
    ready: f64,
    memory: f64,
}

/// Measures our registry, and then the other one if `references` is set.
pub(super) fn measure(rounds: usize, references: bool, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let (mut loads, mut starts) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        let broker = Process::broker()?;
        loads.push(under_load(&Process::registry(&broker)?)?);
        starts.push(full_start()?);
    }
    let goals =
        [Goal::AtLeast(500.0), Goal::AtLeast(5_000.0), Goal::AtMost(5.0), Goal::AtMost(0.3), Goal::AtMost(20.0)];
    tell_loads("", &loads, &goals, tell);
    let of = |value: fn(&Start) -> f64| starts.iter().map(value).collect();
    tell(&Figure::new("ready with 100,000 schemas", "s", of(|start| start.ready), Some(Goal::AtMost(2.0))));
    tell(&Figure::new("… memory", "MiB", of(|start| start.memory), None));
    if references {
        let other = under_load(&Process::apicurio()?)?;
        tell_loads("Apicurio: ", &[other], &[], tell);
    }
    Ok(())
}

fn tell_loads(whose: &str, loads: &[Load], goals: &[Goal], tell: &mut dyn FnMut(&Figure)) {
    let of = |value: fn(&Load) -> f64| loads.iter().map(value).collect();
    let figures = [
        ("schemas registered", "1/s", of(|load| load.registered)),
        ("schemas looked up", "1/s", of(|load| load.found)),
        ("… p99", "ms", of(|load| load.p99)),
        ("ready", "s", of(|load| load.ready)),
        ("memory at rest", "MiB", of(|load| load.at_rest)),
        ("… after load", "MiB", of(|load| load.memory)),
    ];
    for (at, (name, unit, rounds)) in figures.into_iter().enumerate() {
        tell(&Figure::new(format!("{whose}{name}"), unit, rounds, goals.get(at).copied()));
    }
}

/// Why the registry, or the broker with its topic, cannot be measured.
#[derive(Debug, thiserror::Error)]
enum RegistryError {
    #[error("it answered nothing")]
    NoResponse,
    #[error("the broker has closed the connection")]
    Disconnected,
    #[error("the broker answers another request")]
    OtherResponse,
    #[error("the broker refuses its records: {error_code}")]
    Refused { error_code: i16 },
}

fn failed(error: impl Into<Box<dyn Error + Send + Sync>>) -> BenchError {
    let error: Box<dyn Error + Send + Sync> = error.into();
    Failure::Of(Resource::Registry, error).into()
}

fn under_load(registry: &Process) -> Result<Load, BenchError> {
    let at_rest = registry.memory()?;
    let registered = load(registry, |client, number| {
        let schema = format!(r#"{{\"type\":\"fixed\",\"name\":\"F\",\"size\":{}}}"#, number * load::CLIENTS + client);
        ("POST", format!("/subjects/s{client}-{number}/versions"), format!(r#"{{"schema":"{schema}"}}"#))
    })?;
    let found = load(registry, |client, number| {
        let id = 1 + (number * load::CLIENTS + client) % registered.len();
        ("GET", format!("/schemas/ids/{id}"), String::new())
    })?;
    let rate = |times: &[Duration]| times.len() as f64 / load::LASTS.as_secs_f64();
    Ok(Load {
        registered: rate(&registered),
        found: rate(&found),
        p99: found[found.len() * 99 / 100].as_secs_f64() * 1e3,
        ready: registry.ready.as_secs_f64(),
        at_rest,
        memory: registry.memory()?,
    })
}

fn full_start() -> Result<Start, BenchError> {
    let broker = Process::broker()?;
    // The first registry creates the topic.
    drop(Process::registry(&broker)?);
    topic::fill(&broker.address, SCHEMAS)?;
    let registry = Process::registry(&broker)?;
    load::ask(&registry, "GET", &format!("/schemas/ids/{SCHEMAS}"), "").map_err(failed)?;
    Ok(Start { ready: registry.ready.as_secs_f64(), memory: registry.memory()? })
}
