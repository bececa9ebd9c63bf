//! What a node uses, and how fast that grows.

use anyhow::{Context, Result};
use muster_benches::usage::Usage;
use muster_testkit::Node;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::time::Duration;

pub(super) const MIB: f64 = 1_048_576.0;

pub(super) struct Sample {
    hours: f64,
    usage: Usage,
    open_files: usize,
    disk_bytes: u64,
    log_bytes: usize,
}

impl Sample {
    pub(super) fn of(node: &Node, since_start: Duration) -> Result<Self> {
        let pid = node.pid().context("the node has ended")?;
        Ok(Self {
            hours: since_start.as_secs_f64() / 3_600.0,
            usage: Usage::of(&[pid])?,
            open_files: fs::read_dir(format!("/proc/{pid}/fd"))?.count(),
            disk_bytes: bytes_in(&node.data_dir),
            log_bytes: node.log().len(),
        })
    }
}

/// A file that the node deletes meanwhile counts as empty.
pub(super) fn bytes_in(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_in(&entry.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.len()),
    }
}

/// The median of the last tenth. A single sample can fall into a backup.
pub(super) fn final_mib(samples: &[Sample]) -> f64 {
    let last = &samples[samples.len() * 9 / 10..];
    let mut mib: Vec<f64> = last.iter().map(|sample| sample.usage.resident_mib()).collect();
    mib.sort_by(f64::total_cmp);
    mib[mib.len() / 2]
}

pub(super) fn figures(samples: &[Sample]) -> Value {
    // Caches fill during the first third.
    let settled = &samples[samples.len() / 3..];
    json!({
        "mib": final_mib(samples),
        "peak_mib": samples.last().map(|sample| sample.usage.peak_mib()),
        "mib_per_hour": slope(settled, |sample| sample.usage.resident_mib()),
        "files_per_hour": slope(settled, |sample| sample.open_files as f64),
        "disk_mib_per_hour": slope(settled, |sample| sample.disk_bytes as f64 / MIB),
        "log_mib_per_hour": slope(settled, |sample| sample.log_bytes as f64 / MIB),
    })
}

/// The growth in an hour, by the method of least squares.
fn slope(samples: &[Sample], value: fn(&Sample) -> f64) -> f64 {
    let middle = samples.iter().map(|sample| sample.hours).sum::<f64>() / samples.len() as f64;
    let covariance: f64 = samples
        .iter()
        .map(|sample| (sample.hours - middle) * value(sample))
        .sum();
    let variance: f64 = samples.iter().map(|sample| (sample.hours - middle).powi(2)).sum();
    covariance / variance
}
