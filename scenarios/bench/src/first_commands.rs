//! `bench drill`: the CPU time of the first two commands that a user runs. Each is a process of its own, measured once.

use std::process::{Command, Stdio};
use std::{fs, io};

use crate::error::Resource;
use crate::long::cpu_of_children;
use crate::{BenchError, Figure, Goal};

/// Some settings are not Kafka's defaults, as in most clusters, so that the sound cluster needs runs of its own.
const CLUSTER: &str = "name = 'six'\n\
    cluster = { brokers = 6, racks = ['a', 'b', 'c', 'a', 'b', 'c'], settings = { 'min.insync.replicas' = 2, \
    'group.initial.rebalance.delay.ms' = 0, 'log.retention.hours' = 72 } }\n\
    topic = [{ name = 'orders', partitions = 30, replication = 3 }, { name = 'payments', partitions = 20, replication = 3 }]";

/// Measures both commands, and tells each figure.
pub fn measure(tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    for (name, line, goal) in [("demo", "demo", 3.0), ("drill of 6 brokers and 50 partitions", "drill six.toml", 90.0)]
    {
        let seconds = cpu_seconds(line).map_err(|error| Resource::Figure(name.to_string()).failed(error))?;
        tell(&Figure::new(name, "CPU seconds", vec![seconds], Some(Goal::AtMost(goal))));
    }
    Ok(())
}

fn cpu_seconds(line: &str) -> io::Result<f64> {
    let (folder, before) = (tempfile::tempdir()?, cpu_of_children()?);
    fs::write(folder.path().join("six.toml"), CLUSTER)?;
    let mut command = Command::new(std::env::current_exe()?);
    match command.args(line.split(' ')).current_dir(&folder).stdout(Stdio::null()).status()? {
        status if status.success() => Ok(cpu_of_children()? - before),
        status => Err(io::Error::other(status.to_string())),
    }
}
