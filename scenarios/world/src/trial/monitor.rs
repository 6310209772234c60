//! Watches a long run in wall time: its progress, and the memory of the process.

use std::fs::read_to_string;
use std::path::Path;
use std::sync::{LazyLock, OnceLock};
use std::time::{Duration, Instant};

use tribunal_contract::Span;
use tribunal_language::text::one_line;
use tribunal_language::{Plan, parse_size};

const LOOK: Duration = Duration::from_millis(50);
const REPORT: Duration = Duration::from_secs(10);
const VARIABLE: &str = "TRIBUNAL_MEMORY_LIMIT";
/// Where the system does not report memory: what a run holds for each operation, and its limit.
const ESTIMATES: (u64, u64) = (400, 4 << 30);
/// The simulated time without an operation from which the growth of the trace is extrapolated.
const IDLE: Span = Span::from_secs(1_800);

static PROGRESS: OnceLock<fn(&str)> = OnceLock::new();

/// The bytes that this process and its children can have, where the system says.
pub fn memory_of_machine() -> Option<u64> {
    *PHYSICAL
}

/// The memory of the machine or container. Beyond it the system kills the process.
static PHYSICAL: LazyLock<Option<u64>> = LazyLock::new(|| {
    let group = read_to_string("/proc/self/cgroup").unwrap_or_default();
    let group = group.lines().find_map(|line| line.strip_prefix("0::")).unwrap_or("");
    // The limit of every enclosing group applies.
    let groups = Path::new(group).ancestors().map(|group| format!("/sys/fs/cgroup{}/memory.max", group.display()));
    let files = groups.chain(["/sys/fs/cgroup/memory/memory.limit_in_bytes".to_owned()]);
    files.filter_map(|file| number(&file, "")).chain(number("/proc/meminfo", "MemTotal:").map(|kib| kib << 10)).min()
});

/// The other half of the memory is for growing buffers, the final checks and the report.
static LIMIT: LazyLock<u64> = LazyLock::new(|| {
    let available = [
        *PHYSICAL,
        // The allocator reserves more address space than it uses.
        number("/proc/self/limits", "Max address space").map(|bytes| bytes / 2),
        number("/proc/self/limits", "Max data size").map(|bytes| bytes / 2),
    ];
    let given = std::env::var(VARIABLE).ok().and_then(|size| {
        parse_size(&size).inspect_err(|why| eprintln!("warning: {VARIABLE} is ignored: {}", one_line(why))).ok()
    });
    given.unwrap_or(available.into_iter().flatten().min().map_or(ESTIMATES.1, |bytes| bytes / 2))
});

/// The number after a label in a file of the system.
fn number(path: &str, label: &str) -> Option<u64> {
    read_to_string(path)
        .ok()?
        .lines()
        .find_map(|line| line.strip_prefix(label))?
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

/// Sets the function that shows how far a long run is.
pub fn show_progress(show: fn(&str)) {
    PROGRESS.get_or_init(|| show);
}

/// Calls `end` from another thread when the process is far beyond its memory limit, or about to be killed by the system. A run
/// checks the limit only as simulated time passes: not while it is planned, starts or is judged.
pub fn guard_memory(end: fn() -> !) {
    let watch = move || {
        let most = LIMIT.saturating_mul(2).saturating_add(512 << 20).min(PHYSICAL.unwrap_or(u64::MAX) / 10 * 9);
        while let Some(kib) = number("/proc/self/status", "RssAnon:") {
            if kib << 10 > most {
                end();
            }
            std::thread::sleep(LOOK);
        }
    };
    // Without the thread, runs still check the limit themselves.
    drop(std::thread::Builder::new().spawn(watch));
}

pub(crate) struct Monitor {
    /// The number of operations, with the time and the size of the trace at which it was first seen.
    idle_since: Option<(u64, Span, u64)>,
    looked: Instant,
    reported: Instant,
}

impl Monitor {
    pub(crate) fn new() -> Monitor {
        Monitor { idle_since: None, looked: Instant::now(), reported: Instant::now() }
    }

    /// Returns why an idle run need not go on: by `end`, its heartbeats alone would make the trace several times the limit.
    pub(crate) fn forecast(&mut self, at: Span, end: Span, trace: u64, operations: u64) -> Option<String> {
        self.idle_since.take_if(|(then, _, size)| *then != operations || *size == 0);
        let (_, since, size) = *self.idle_since.get_or_insert((operations, at, trace));
        let idle = Some(at.0 - since.0).filter(|idle| *idle >= IDLE.0)?;
        let needed = trace.saturating_sub(size).saturating_mul(end.0.saturating_sub(at.0) / idle);
        (needed / 4 > *LIMIT).then(|| {
            let (limit, needed) = (*LIMIT >> 20, needed >> 20);
            format!("the memory limit of {limit} MiB: the trace would need about {needed} MiB; lower the duration, or raise {VARIABLE}")
        })
    }

    /// Returns why the run must end, if it must. The report will need the bytes of the `trace` in memory.
    pub(crate) fn look(&mut self, plan: &Plan, at: Span, trace: u64, operations: u64) -> Option<String> {
        if self.looked.elapsed() < LOOK {
            return None;
        }
        self.looked = Instant::now();
        let used = number("/proc/self/status", "VmRSS:").map_or(operations * ESTIMATES.0, |kib| kib << 10).max(trace);
        // A program decides itself when its run ends.
        let reached = match plan.live.supervises() || plan.duration == Span::ZERO {
            true => format!("{:.0} s", at.as_secs_f64()),
            false => format!("{:.0} of {:.0} s", at.min(plan.duration).as_secs_f64(), plan.duration.as_secs_f64()),
        };
        if let Some(show) = PROGRESS.get().filter(|_| self.reported.elapsed() >= REPORT) {
            self.reported = self.looked;
            show(&format!("{} seed {:#x}: {reached}, {} MiB", plan.scenario, plan.seed, used >> 20));
        }
        (used > *LIMIT).then(|| format!("the memory limit of {} MiB, after {reached}; lower the duration, the rate or --jobs, or raise {VARIABLE}", *LIMIT >> 20))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_idle_growth_is_extrapolated() {
        for (operations, periods, ends) in [(7, 1_000, true), (8, 1_000, false), (7, 9, false)] {
            let (mut monitor, end) = (Monitor::new(), Span(IDLE.0 * periods));
            assert_eq!(monitor.forecast(Span::ZERO, end, 1, 7), None);
            assert_eq!(monitor.forecast(IDLE, end, *LIMIT / 10, operations).is_some(), ends);
        }
    }
}
