//! Metrics of the disk.

use muster_runtime::metric;
use prometheus::{Histogram, IntCounter, exponential_buckets, register_histogram, register_int_counter};
use std::sync::LazyLock;

// The buckets double from 50 µs (a fast virtual disk needs 0.13 ms) to 1.6 s.
metric!(pub SYNC_SECONDS: Histogram = register_histogram!(
    "muster_storage_sync_seconds",
    "Duration of one sync of the Raft log, in seconds.",
    exponential_buckets(0.000_05, 2.0, 16).expect("a positive start and a factor above one")
));
// Divided by the number of syncs it gives the entries per sync.
metric!(pub ENTRIES: IntCounter = register_int_counter!(
    "muster_storage_log_entries_total",
    "Entries written to the Raft log."
));
metric!(pub LOG_BYTES: IntCounter = register_int_counter!(
    "muster_storage_log_bytes_total",
    "Bytes written to the Raft log."
));

/// Registers the metrics, so that they are exported as 0 from the start.
pub fn register() {
    LazyLock::force(&SYNC_SECONDS);
    for counter in [&ENTRIES, &LOG_BYTES] {
        LazyLock::force(counter);
    }
}
