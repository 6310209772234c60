//! Watches a long run in wall time: its progress, the memory of the process, and what it will need.

use std::fs::read_to_string;
use std::path::Path;
use std::sync::{LazyLock, OnceLock};
use std::time::{Duration, Instant};

use tribunal_contract::Span;
use tribunal_language::text::one_line;
use tribunal_language::{Plan, parse_size};

use super::forecast::{Forecast, Needs, Sample};
use super::load::Load;

const LOOK: Duration = Duration::from_millis(50);
const REPORT: Duration = Duration::from_secs(10);
const VARIABLE: &str = "TRIBUNAL_MEMORY_LIMIT";
/// The advice of a run that lacks memory, before the name of the variable.
const LESS_MEMORY: &str = "lower the duration, the rate or --jobs, or raise";
/// Where the system does not report memory: what a run holds for each operation, and its limit.
const ESTIMATES: (u64, u64) = (400, 4 << 30);
/// The real time after which a run first says what it will need, and the interval at which it works that out again.
const FIRST_FORECAST: Duration = Duration::from_secs(3);
const FORECAST: Duration = Duration::from_secs(1);
/// A run that ends sooner says nothing about its needs.
const LONG: Duration = Duration::from_secs(6);
/// In its first seconds a run grows faster than later, so it is stopped only if it exceeds a limit by this factor.
const EARLY: Duration = Duration::from_secs(30);
const EARLY_MARGIN: f64 = 1.5;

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
    let text = read_to_string(path).ok()?;
    let (_, after_label) = text.split_once(label)?;
    after_label.split_whitespace().next()?.parse().ok()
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

/// What a run tells its monitor.
pub(crate) struct Reading {
    /// The simulated time since the workload's zero. Zero in the warm-up.
    pub(crate) at: Span,
    pub(crate) events: u64,
    pub(crate) operations: u64,
    /// Whether any log has lost records to retention or compaction.
    pub(crate) has_removed: bool,
    /// Whether the run may still keep all its events in memory. It then grows many times faster than it will later.
    pub(crate) keeps_all_events: bool,
}

/// The disk space of a run's folder, in bytes.
pub(crate) struct DiskSpace {
    pub(crate) needed: u64,
    /// `None` if the system does not say.
    pub(crate) free: Option<u64>,
}

/// The watch over one run.
pub(crate) struct Monitor {
    started: Instant,
    looked: Instant,
    reported: Instant,
    /// Made at the first sample, which most runs are too short for.
    forecast: Option<Forecast>,
    next_forecast: Duration,
    /// The needs that the run has last told the user.
    announced: Option<Needs>,
}

impl Monitor {
    pub(crate) fn new() -> Monitor {
        let now = Instant::now();
        Monitor {
            started: now,
            looked: now,
            reported: now,
            forecast: None,
            next_forecast: FIRST_FORECAST,
            announced: None,
        }
    }

    /// Measures the process. `None` if it has just been measured.
    pub(crate) fn sample(&mut self, reading: &Reading) -> Option<Sample> {
        if self.looked.elapsed() < LOOK {
            return None;
        }
        self.looked = Instant::now();
        let memory = number("/proc/self/status", "VmRSS:").map_or(reading.operations * ESTIMATES.0, |kib| kib << 10);
        Some(Sample { wall: self.started.elapsed(), at: reading.at, memory, events: reading.events })
    }

    /// Shows the run's progress when that is due. Returns why the run must end, if its memory is over the limit.
    pub(crate) fn look(&mut self, plan: &Plan, now: Sample) -> Option<String> {
        // A program decides itself when its run ends.
        let reached = if plan.live.supervises() || plan.duration == Span::ZERO {
            format!("{:.0} s", now.at.as_secs_f64())
        } else {
            format!("{:.0} of {:.0} s", now.at.min(plan.duration).as_secs_f64(), plan.duration.as_secs_f64())
        };
        if self.reported.elapsed() >= REPORT {
            self.reported = self.looked;
            show(plan, &format!("{reached}, {} MiB", now.memory >> 20));
        }
        if now.memory <= *LIMIT {
            return None;
        }
        Some(format!("the memory limit of {} MiB, after {reached}; {LESS_MEMORY} {VARIABLE}", *LIMIT >> 20))
    }

    /// Takes in a sample of a run whose workload lasts until `end`. Returns the needs of the whole run, when they are due.
    pub(crate) fn forecast(&mut self, plan: &Plan, end: Span, reading: &Reading, now: Sample) -> Option<Needs> {
        let forecast = self.forecast.get_or_insert_with(|| Forecast::new(Load::of(plan), end));
        if !reading.keeps_all_events {
            forecast.add(now, reading.has_removed);
        }
        if now.wall < self.next_forecast || now.at >= end {
            return None;
        }
        self.next_forecast = now.wall + FORECAST;
        Some(forecast.needs(now))
    }

    /// Tells the user what a long run needs: once from its plan, if it must, and once from its workload.
    pub(crate) fn announce(&mut self, plan: &Plan, needs: Needs, disk: &DiskSpace) {
        let is_news = self.announced.is_none_or(|told| needs.is_measured && !told.is_measured);
        if !is_news || needs.is_measured && needs.wall < LONG {
            return;
        }
        self.announced = Some(needs);
        let (time, memory, disk) = (rough_time(needs.wall), rough_size(needs.memory), rough_size(disk.needed));
        let basis = if needs.is_measured { "" } else { ", by its plan" };
        show(plan, &format!("the run will need about {time}, {memory} of memory and {disk} of disk{basis}"));
    }
}

/// Returns why a run with these needs must end after this real time, if it cannot fit.
pub(crate) fn refusal(needs: Needs, disk: &DiskSpace, wall: Duration) -> Option<String> {
    let margin = if wall < EARLY { EARLY_MARGIN } else { 1.0 };
    let exceeds = |needed: u64, limit: u64| needed as f64 > limit as f64 * margin;
    if exceeds(needs.least_memory, *LIMIT) {
        let (limit, needed) = (*LIMIT >> 20, rough_size(needs.memory));
        return Some(format!(
            "the memory limit of {limit} MiB: the run would need about {needed}; {LESS_MEMORY} {VARIABLE}"
        ));
    }
    let free = disk.free.filter(|free| exceeds(disk.needed, *free))?;
    let (free, needed) = (rough_size(free), rough_size(disk.needed));
    Some(format!(
        "the free disk space of {free}: the run would need about {needed}; lower the duration, or choose another --out"
    ))
}

/// Shows a line about the run of a plan, if the command shows progress.
fn show(plan: &Plan, text: &str) {
    if let Some(show) = PROGRESS.get() {
        show(&format!("{} seed {:#x}: {text}", plan.scenario, plan.seed));
    }
}

fn rough_time(time: Duration) -> String {
    match time.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    }
}

fn rough_size(bytes: u64) -> String {
    const MIB: u64 = 1 << 20;
    const GIB: u64 = 1 << 30;
    if bytes < GIB { format!("{} MiB", bytes.div_ceil(MIB)) } else { format!("{:.1} GiB", bytes as f64 / GIB as f64) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_run_that_cannot_fit_is_refused() {
        let needs = |least_memory| Needs { wall: LONG, memory: *LIMIT * 4, least_memory, events: 0, is_measured: true };
        let disk = |needed| DiskSpace { needed, free: Some(1 << 30) };
        let slightly_over = needs(*LIMIT + 1);
        assert_eq!(refusal(slightly_over, &disk(1 << 30), FIRST_FORECAST), None);
        assert!(refusal(slightly_over, &disk(0), EARLY).unwrap().starts_with("the memory limit"));
        assert!(refusal(needs(*LIMIT * 2), &disk(0), FIRST_FORECAST).is_some());
        assert!(
            refusal(needs(0), &disk(2 << 30), FIRST_FORECAST).unwrap().starts_with("the free disk space of 1.0 GiB")
        );
    }
}
