//! Counts the instructions of an event, which do not depend on what else the machine does.

use std::fs;
use std::path::Path;
use std::process::Command;

use tribunal_language::Plan;
use tribunal_world::run::World;

use super::BenchError;
use crate::error::Resource;
use crate::scenarios::{OUT, parse, run};

/// The seeds whose events are counted. A run of the seeds before them is subtracted, so the start of the program is left out.
const COUNTED: std::ops::Range<u64> = 1..3;

/// A program that counts the instructions of another one.
#[derive(Clone, Copy)]
enum Counter {
    /// The processor's own counter, which virtual machines often lack.
    Perf,
    Callgrind,
}

impl Counter {
    fn command(self) -> Command {
        let (program, arguments): (_, &[&str]) = match self {
            Counter::Perf => ("perf", &["stat", "-x", ",", "-e", "instructions:u"]),
            Counter::Callgrind => ("valgrind", &["--tool=callgrind", "--callgrind-out-file=callgrind.out"]),
        };
        let mut command = Command::new(program);
        command.args(arguments).current_dir(OUT);
        command
    }

    /// The count in what the counter has written to its standard error.
    fn read(self, said: &str) -> Option<u64> {
        said.lines().find_map(|line| match self {
            Counter::Perf => line.split_once(",,instructions")?.0.parse().ok(),
            Counter::Callgrind => line.split_once("Collected :")?.1.trim().parse().ok(),
        })
    }

    /// The instructions of this program for the seeds below `end`. None if the counter does not work here.
    fn count(self, me: &Path, file: &str, end: u64) -> Option<u64> {
        let mut command = self.command();
        command.arg(me).args(["run", file, "-j", "1", "--no-report", "--seeds", &format!("0..{end}")]);
        let output = command.output().ok().filter(|output| output.status.success())?;
        self.read(&String::from_utf8_lossy(&output.stderr))
    }
}

/// The instructions of an event of this scenario. None if neither perf nor valgrind can count them. Valgrind leaves its
/// profile in `callgrind.out` of the benches' folder.
pub(super) fn of_an_event(source: (&str, &str), world: &dyn World) -> Result<Option<f64>, BenchError> {
    let failed = |error: std::io::Error| Resource::File(OUT.into()).failed(error);
    let (me, file) = (std::env::current_exe().map_err(failed)?, "counted.toml");
    fs::create_dir_all(OUT).and_then(|()| fs::write(Path::new(OUT).join(file), source.1)).map_err(failed)?;
    let (scenario, mut events) = (parse(source), 0);
    for seed in COUNTED {
        events += run(world, &Plan::generate(&scenario, seed), None)?.events;
    }
    let counted = [Counter::Perf, Counter::Callgrind].into_iter().find_map(|counter| {
        let before = counter.count(&me, file, COUNTED.start)?;
        counter.count(&me, file, COUNTED.end)?.checked_sub(before)
    });
    Ok(counted.map(|instructions| instructions as f64 / events as f64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_is_read_and_a_missing_counter_is_none() {
        assert_eq!(Counter::Perf.read("1234,,instructions:u,500,100.00,,\n"), Some(1234));
        assert_eq!(Counter::Perf.read("<not supported>,,instructions:u,0,100.00,,\n"), None);
        assert_eq!(Counter::Callgrind.read("==7== Events    : Ir\n==7== Collected : 987\n"), Some(987));
    }
}
