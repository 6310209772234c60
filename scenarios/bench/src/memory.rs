//! The memory of this process.

/// The peak memory of this process, in MiB; none where the system does not report it.
pub(crate) fn peak_mebibytes() -> Option<f64> {
    memory_mebibytes("VmHWM:")
}

/// A line about the memory of this process, in MiB; none where the system does not report it.
pub(crate) fn memory_mebibytes(name: &str) -> Option<f64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    let kibibytes: f64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes / 1024.0)
}
