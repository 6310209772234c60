//! `bench long`: what long and large runs cost, report included. Each is a `tribunal run` in a process of its own, measured once.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, io};

use crate::error::Resource;
use crate::{BenchError, Figure, Goal};

/// Records a second, seconds and partitions, with the goals for memory in MiB and disk space in MB.
const LOADS: [([u32; 3], [Option<f64>; 2]); 5] = [
    ([200, 300, 3], [Some(200.0), Some(68.5)]),
    ([200, 3_000, 3], [Some(1_024.0), Some(685.0)]),
    ([200, 30, 30], [None, None]),
    ([200, 30, 300], [Some(200.0), Some(71.0)]),
    ([20_000, 30, 30], [Some(1_024.0), Some(247.0)]),
];

/// Measures every load, and tells each figure.
pub fn measure(tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let mut times = Vec::new();
    for (load @ [rate, seconds, partitions], goals) in LOADS {
        let name = format!("{rate}/s, {seconds} s, {partitions} partitions");
        let [memory, disk, cpu] = run(load).map_err(|error| Resource::Figure(name.to_string()).failed(error))?;
        for (unit, value, goal) in
            [("MiB of memory", memory, goals[0]), ("MB on disk", disk, goals[1]), ("CPU seconds", cpu, None)]
        {
            tell(&Figure::new(&name, unit, vec![value], goal.map(Goal::AtMost)));
        }
        times.push(cpu);
    }
    for (name, ratio) in
        [("ten times the duration", times[1] / times[0]), ("ten times the partitions", times[3] / times[2])]
    {
        tell(&Figure::new(name, "times the CPU", vec![ratio], Some(Goal::AtMost(12.0))));
    }
    Ok(())
}

fn run([rate, seconds, partitions]: [u32; 3]) -> io::Result<[f64; 3]> {
    let (folder, before) = (tempfile::tempdir()?, cpu_of_children()?);
    let scenario = format!(
        "name = 'long'\ncluster = {{ defaults = 'short', fault_atlas = true }}\nseeds = '0..1'\n\
         topic = [{{ name = 'o', partitions = {partitions}, replication = 3, min_insync = 2 }}]\n\
         workload = [{{ kind = 'producer', topic = 'o', rate = '{rate}/s', for = '{seconds}s' }},\n\
         {{ kind = 'group', group = 'g', topics = ['o'] }}]\n\
         fault = [{{ at = '4s', crash = {{ broker = 'leader:o/0' }}, restart_after = '2s' }}]"
    );
    fs::write(folder.path().join("long.toml"), scenario)?;
    let mut child = Command::new(std::env::current_exe()?)
        .args(["run", "long.toml", "--out", "."])
        .current_dir(&folder)
        .stdout(Stdio::null())
        .spawn()?;
    let mut peak_kib = 0.0;
    while child.try_wait()?.is_none() {
        let status = fs::read_to_string(format!("/proc/{}/status", child.id()))?;
        peak_kib = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next()?.parse().ok())
            .unwrap_or(peak_kib);
        std::thread::sleep(Duration::from_millis(10));
    }
    if !child.wait()?.success() {
        return Err(io::Error::other("the run did not pass"));
    }
    Ok([peak_kib / 1_024.0, size(folder.path())? as f64 / 1e6, cpu_of_children()? - before])
}

/// The seconds of all ended child processes. Linux counts them in hundredths.
pub(crate) fn cpu_of_children() -> io::Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat").map_err(|_| io::Error::other("this benchmark needs Linux"))?;
    let fields = stat.rsplit(')').next().unwrap_or("").split_whitespace();
    Ok(fields.skip(13).take(2).filter_map(|ticks| ticks.parse::<f64>().ok()).sum::<f64>() / 100.0)
}

/// The bytes of the files in and below a folder.
fn size(folder: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in walkdir::WalkDir::new(folder) {
        let metadata = entry?.metadata()?;
        if !metadata.is_dir() {
            bytes += metadata.len();
        }
    }
    Ok(bytes)
}
