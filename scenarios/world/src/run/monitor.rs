//! Watches a long run in wall time: its progress, and the memory of the process.

use std::fs::read_to_string;
use std::sync::{LazyLock, OnceLock};
use std::time::{Duration, Instant};

use tribunal_contract::Span;
use tribunal_language::parse_size;
use tribunal_language::plan::Plan;

const LOOK: Duration = Duration::from_millis(50);
const REPORT: Duration = Duration::from_secs(10);
const VARIABLE: &str = "TRIBUNAL_MEMORY_LIMIT";
/// Where the system does not report memory: what a run holds for each operation, and its limit.
const ESTIMATES: (u64, u64) = (400, 4 << 30);

static PROGRESS: OnceLock<fn(&str)> = OnceLock::new();

/// The other half of the memory is for growing buffers, the final checks and the report.
static LIMIT: LazyLock<u64> = LazyLock::new(|| {
    let group = read_to_string("/proc/self/cgroup").unwrap_or_default();
    let group = group.lines().find_map(|line| line.strip_prefix("0::")).unwrap_or("");
    let available = [
        number("/proc/meminfo", "MemTotal:").map(|kib| kib << 10),
        // The allocator reserves more address space than it uses.
        number("/proc/self/limits", "Max address space").map(|bytes| bytes / 2),
        number("/proc/self/limits", "Max data size").map(|bytes| bytes / 2),
        number(&format!("/sys/fs/cgroup{group}/memory.max"), ""),
        number("/sys/fs/cgroup/memory/memory.limit_in_bytes", ""),
    ];
    let given = std::env::var(VARIABLE)
        .ok()
        .and_then(|size| parse_size(&size).inspect_err(|why| eprintln!("warning: {VARIABLE} is ignored: {why}")).ok());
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

pub(crate) struct Monitor {
    looked: Instant,
    reported: Instant,
}

impl Monitor {
    pub(crate) fn new() -> Monitor {
        Monitor { looked: Instant::now(), reported: Instant::now() }
    }

    /// Returns why the run must end, if it must. The report will need the bytes of the `trace` in memory.
    pub(crate) fn look(&mut self, plan: &Plan, at: Span, trace: u64, operations: u64) -> Option<String> {
        if self.looked.elapsed() < LOOK {
            return None;
        }
        self.looked = Instant::now();
        let used = number("/proc/self/status", "VmRSS:").map_or(operations * ESTIMATES.0, |kib| kib << 10).max(trace);
        let reached = format!("{:.0} of {:.0} s", at.min(plan.duration).as_secs_f64(), plan.duration.as_secs_f64());
        if let Some(show) = PROGRESS.get().filter(|_| self.reported.elapsed() >= REPORT) {
            self.reported = self.looked;
            show(&format!("{} seed {:#x}: {reached}, {} MiB", plan.scenario, plan.seed, used >> 20));
        }
        (used > *LIMIT).then(|| format!("the memory limit of {} MiB, after {reached}; lower the duration, the rate or --jobs, or raise {VARIABLE}", *LIMIT >> 20))
    }
}
