//! Measures real brokers in comparison with Apache Kafka's, by the drivers of `tests/interop` and what its installer
//! installed.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::{BenchError, Figure, Goal};
use crate::error::{Failure, Resource};

/// The path of the driver, relative to the root of the checkout.
const DRIVER: &str = "tests/interop/runner/bench.py";
/// The driver that measures scenarios and recordings.
pub(super) const DOCK_DRIVER: &str = "tests/interop/runner/bench_dock.py";
/// The driver that measures starts and shutdowns.
pub(super) const START_DRIVER: &str = "tests/interop/runner/bench_start.py";
/// The Python of the installer, which has the client libraries.
pub(super) const PYTHON: &str = "target/interop/python/bin/python";
/// The stamp of Apache Kafka, which the installer installs last.
const KAFKA: &str = "target/interop/kafka.stamp";

/// A line of the driver's output.
#[derive(Deserialize)]
struct Pair {
    name: String,
    unit: String,
    ours: f64,
    kafka: f64,
    ours_goal: Option<Goal>,
    ratio_goal: Option<Goal>,
}

/// Measures this program's own brokers and Apache Kafka's with the same clients. Reports each figure and their ratio.
/// `parts` names parts of the driver; none means all.
pub(super) fn side_by_side(parts: &[String], tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    for pair in drive::<Pair>(DRIVER, parts, &[PYTHON, KAFKA])? {
        tell(&Figure::new(format!("{}, ours", pair.name), unit(&pair.unit), vec![pair.ours], pair.ours_goal));
        tell(&Figure::new(format!("{}, Kafka 4.1.1", pair.name), unit(&pair.unit), vec![pair.kafka], None));
        tell(&Figure::new(format!("{}, ours/Kafka", pair.name), "x", vec![pair.ours / pair.kafka], pair.ratio_goal));
    }
    Ok(())
}

/// A line of a driver that measures only our brokers.
#[derive(Deserialize)]
struct Rounds {
    name: String,
    unit: String,
    rounds: Vec<f64>,
    goal: Option<Goal>,
}

/// Runs a driver that measures only our brokers.
pub(super) fn ours(driver: &str, rounds: usize, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    for line in drive::<Rounds>(driver, &[rounds.to_string()], &[PYTHON])? {
        tell(&Figure::new(line.name, unit(&line.unit), line.rounds, line.goal));
    }
    Ok(())
}

/// Runs a driver on this program's brokers. Returns the lines that it printed.
fn drive<T: DeserializeOwned>(driver: &str, arguments: &[String], needs: &[&str]) -> Result<Vec<T>, BenchError> {
    let root = checkout(driver, needs)?;
    let me = std::env::current_exe().map_err(|error| Resource::OwnPath.failed(error))?;
    let output = Command::new(root.join(PYTHON))
        .arg(root.join(driver))
        .args(arguments)
        .env("TRIBUNAL", me)
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| Resource::File(driver.into()).failed(error))?;
    if !output.status.success() {
        return Err(Failure::Exited(Resource::File(driver.into()), output.status).into());
    }
    let read = |line: &str| {
        serde_json::from_str(line)
            .map_err(|source| Failure::Output { program: driver.to_owned(), output: line.to_owned(), source }.into())
    };
    String::from_utf8_lossy(&output.stdout).lines().map(read).collect()
}

fn unit(name: &str) -> &'static str {
    match name {
        "MiB a broker" => "MiB/broker",
        "MiB" => "MiB",
        "MB/s" => "MB/s",
        "ms" => "ms",
        "%" => "%",
        "x" => "x",
        "records/s" => "records/s",
        "transactions/s" => "transactions/s",
        _ => "s",
    }
}

/// The root of the checkout, which has this driver and what it needs of the installer.
pub(super) fn checkout(driver: &str, needs: &[&str]) -> Result<PathBuf, BenchError> {
    let here = std::env::current_dir().map_err(|error| Resource::CurrentFolder.failed(error))?;
    let found = here.ancestors().find(|folder| folder.join(driver).is_file()).map(Path::to_owned);
    let root = found.ok_or_else(|| Failure::NoCheckout(driver.to_owned()))?;
    match needs.iter().find(|needed| !root.join(needed).exists()) {
        None => Ok(root),
        Some(missing) => Err(Failure::NotInstalled(missing.to_string()).into()),
    }
}
