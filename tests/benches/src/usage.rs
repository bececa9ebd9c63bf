//! Reads the CPU time and memory of server processes from `/proc`.

use anyhow::{Context, Result};
use std::time::Duration;

/// CPU time and resident memory of several processes together.
#[derive(Clone, Copy, Default, Debug)]
pub struct Usage {
    /// A tick is 10 ms on all usual Linux systems (`USER_HZ` is 100).
    pub cpu_ticks: u64,
    pub resident_kib: u64,
    /// The highest resident memory of each process.
    pub peak_kib: u64,
}

impl Usage {
    /// # Errors
    /// Fails if one of the processes does not run.
    pub fn of(pids: &[u32]) -> Result<Self> {
        let mut usage = Self::default();
        for pid in pids {
            let stat =
                std::fs::read_to_string(format!("/proc/{pid}/stat")).with_context(|| format!("process {pid}"))?;
            let fields: Vec<&str> = stat.rsplit(") ").next().unwrap_or_default().split(' ').collect();
            usage.cpu_ticks += fields[11].parse::<u64>()? + fields[12].parse::<u64>()?;
            usage.resident_kib += fields[21].parse::<u64>()? * 4;
            usage.peak_kib += number_after(&format!("/proc/{pid}/status"), "VmHWM:")?;
        }
        Ok(usage)
    }

    /// Returns the CPU time since `before`, and the present memory.
    pub fn since(self, before: &Self) -> Self {
        Self {
            cpu_ticks: self.cpu_ticks - before.cpu_ticks,
            ..self
        }
    }

    pub fn resident_mib(&self) -> f64 {
        self.resident_kib as f64 / 1_024.0
    }

    pub fn peak_mib(&self) -> f64 {
        self.peak_kib as f64 / 1_024.0
    }

    /// Returns the percentage of one processor that was used in this time. A tick is a hundredth of a second.
    pub fn cpu_percent(&self, over: Duration) -> f64 {
        self.cpu_ticks as f64 / over.as_secs_f64()
    }

    /// Returns the microseconds of CPU time for each of `count` requests.
    pub fn cpu_us_each(&self, count: u64) -> f64 {
        (self.cpu_ticks * 10_000) as f64 / count.max(1) as f64
    }
}

/// Returns the part of the resident memory that is mapped from files: the program and its libraries.
///
/// # Errors
/// Fails if the process does not run.
pub fn file_backed_mib(pid: u32) -> Result<f64> {
    Ok(number_after(&format!("/proc/{pid}/status"), "RssFile:")? as f64 / 1_024.0)
}

/// Returns the CPU time of the threads with which a JVM compiles its program.
///
/// # Errors
/// Fails if the process does not run.
pub fn compiler_time(pid: u32) -> Result<Duration> {
    let mut ticks = 0;
    for thread in std::fs::read_dir(format!("/proc/{pid}/task"))? {
        // A thread can end meanwhile.
        let stat = std::fs::read_to_string(thread?.path().join("stat")).unwrap_or_default();
        if let Some((_, rest)) = stat.split_once(" CompilerThre) ") {
            let fields: Vec<&str> = rest.split(' ').collect();
            ticks += fields[11].parse::<u64>()? + fields[12].parse::<u64>()?;
        }
    }
    Ok(Duration::from_millis(ticks * 10))
}

/// Returns the bytes that these processes have written to disks.
///
/// # Errors
/// Fails if one of them does not run.
pub fn written_bytes(pids: &[u32]) -> Result<u64> {
    pids.iter()
        .map(|pid| number_after(&format!("/proc/{pid}/io"), "write_bytes:"))
        .sum()
}

/// Returns the bytes that all processes have sent over loopback.
///
/// # Errors
/// Fails on other systems than Linux.
pub fn loopback_bytes() -> Result<u64> {
    number_after("/proc/net/dev", "lo:")
}

fn number_after(file: &str, label: &str) -> Result<u64> {
    let text = std::fs::read_to_string(file).with_context(|| file.to_owned())?;
    let number = text
        .lines()
        .find_map(|line| line.trim().strip_prefix(label)?.split_whitespace().next());
    Ok(number.with_context(|| format!("{file} lacks {label}"))?.parse()?)
}
