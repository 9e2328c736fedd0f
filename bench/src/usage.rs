//! The resources that a measurement uses.

use std::time::Duration;

/// An allocator that counts allocations.
#[cfg(feature = "allocations")]
#[global_allocator]
static ALLOCATOR: &stats_alloc::StatsAlloc<std::alloc::System> = &stats_alloc::INSTRUMENTED_SYSTEM;

/// Returns the CPU time of this process.
pub(crate) fn cpu() -> Option<Duration> {
    cpu_time::ProcessTime::try_now()
        .ok()
        .map(|time| time.as_duration())
}

/// Returns the CPU time of another process, or `None` if it does not exist or the OS is not Linux.
pub(crate) fn cpu_of(process: u32) -> Option<Duration> {
    #[cfg(target_os = "linux")]
    {
        let process = nix::unistd::Pid::from_raw(i32::try_from(process).ok()?);
        let clock = nix::time::ClockId::pid_cpu_clock_id(process).ok()?;
        clock.now().ok().map(Duration::from)
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = process;
        None
    }
}

/// Minimizes the calling thread's timer slack, which is 50 microseconds by default on Linux.
pub(crate) fn wake_on_time() {
    // On failure, open loops keep the default slack.
    #[cfg(target_os = "linux")]
    let _ = nix::sys::prctl::set_timerslack(1);
}

/// Returns this process's resident memory in bytes, or `None` without `/proc`.
pub(crate) fn memory() -> Option<u64> {
    status("self", "VmRSS:")
}

/// Returns this process's peak memory in bytes, or `None` without `/proc`.
pub(crate) fn peak_memory() -> Option<u64> {
    status("self", "VmHWM:")
}

/// Returns another process's resident memory in bytes, without its code, or `None` without `/proc`.
pub(crate) fn anonymous_memory_of(process: u32) -> Option<u64> {
    status(&process.to_string(), "RssAnon:")
}

fn status(process: &str, name: &str) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status.lines().find(|line| line.starts_with(name))?;
    let kibibytes: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    Some(kibibytes * 1024)
}

/// Returns the number of allocations, if they are counted.
pub(crate) fn allocations() -> Option<usize> {
    #[cfg(feature = "allocations")]
    return Some(ALLOCATOR.stats().allocations);
    #[cfg(not(feature = "allocations"))]
    None
}

/// Returns the number of bytes currently allocated, if they are counted.
pub(crate) fn allocated() -> Option<u64> {
    #[cfg(feature = "allocations")]
    {
        let stats = ALLOCATOR.stats();
        let allocated = stats
            .bytes_allocated
            .saturating_sub(stats.bytes_deallocated);
        u64::try_from(allocated).ok()
    }
    #[cfg(not(feature = "allocations"))]
    None
}

/// Describes the machine.
pub(crate) fn machine() -> String {
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let cpuinfo = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpuinfo
        .lines()
        .find_map(|line| line.strip_prefix("model name"));
    let model = model.map_or("unknown processor", |model| {
        model.trim_start_matches([' ', '\t', ':'])
    });
    format!("{model}, {cores} cores, {}", std::env::consts::OS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_available_by_pid() {
        let own = cpu().expect("all systems tell it");
        if let Some(by_number) = cpu_of(std::process::id()) {
            assert!(by_number >= own);
        }
        assert_eq!(cpu_of(u32::MAX), None);
    }

    /// Linux counts pages approximately, and other tests allocate too, so two readings cannot be
    /// compared exactly.
    #[cfg(target_os = "linux")]
    #[test]
    fn peak_memory_includes_a_freed_buffer() {
        const BUFFER_BYTES: usize = 128 * 1024 * 1024;
        let half = Some(BUFFER_BYTES as u64 / 2);

        let buffer = std::hint::black_box(vec![1_u8; BUFFER_BYTES]);
        assert!(memory() > half);

        drop(buffer);
        assert!(peak_memory() > half);
    }
}
