//! Metrics of the process.

use muster_membership::BackupReport;
use muster_runtime::metric;
use prometheus::{
    Gauge, GaugeVec, IntCounter, IntGauge, IntGaugeVec, Opts, register_gauge, register_gauge_vec, register_int_counter,
    register_int_gauge, register_int_gauge_vec,
};
use std::sync::LazyLock;

metric!(pub(crate) BUILD_INFO: IntGaugeVec = register_int_gauge_vec!(
    "muster_build_info",
    "Always 1. The label is the version of the server",
    &["version"]
));
metric!(pub(crate) START_SECONDS: Gauge = register_gauge!(
    "muster_start_seconds",
    "Seconds from the start of the process until it answered clients, or 0 before that"
));
metric!(pub(crate) PANICS: IntCounter = register_int_counter!(
    "muster_panics_total",
    "Panics in any thread, including those of requests"
));
metric!(pub(crate) LOG_DROPPED: IntCounter = register_int_counter!(
    "muster_log_dropped_lines_total",
    "Lines that are missing in the log, because its reader was too slow or writing failed"
));
metric!(pub(crate) LOG_BLOCKED: IntGauge = register_int_gauge!(
    "muster_log_blocked",
    "1 while no line has reached the reader of the log for 2 s"
));
metric!(pub(crate) NAMES_TROUBLED: IntGauge = register_int_gauge!(
    "muster_lookups_troubled_names",
    "Host names of members and other servers whose lookups fail, take over 1 s, or give a wrong address"
));
metric!(pub(crate) OPEN_FILES_MAX: IntGauge = register_int_gauge!(
    "muster_open_files_max",
    "The limit of open files and sockets of the process"
));
metric!(pub(crate) MEMORY_LIMIT: IntGauge = register_int_gauge!(
    "muster_memory_limit_bytes",
    "The memory limit of the node's cgroup, or of the fullest cgroup above it. 0 without a limit"
));
metric!(pub(crate) MEMORY_USED: IntGauge = register_int_gauge!(
    "muster_memory_used_bytes",
    "What all processes use of that limit, without the caches that the kernel can drop. 0 without a limit"
));
metric!(pub(crate) LIMIT_USED: GaugeVec = register_gauge_vec!(
    "muster_limit_used_ratio",
    "The used part of a limit, by limit (its setting, if it has one) and scope: total, or source for the address that uses most of its share. At 1, requests are refused",
    &["limit", "scope"]
));
metric!(pub(crate) HIDDEN_FROM_MEMBERS: IntGauge = register_int_gauge!(
    "muster_peer_port_on_loopback",
    "1 if the port for members listens on loopback, although the member address of this node is elsewhere"
));
metric!(pub(crate) BACKUP_INTERVAL: IntGauge = register_int_gauge!(
    "muster_backup_interval_seconds",
    "The time between two scheduled backups, or 0 if this node writes none"
));
metric!(pub(crate) BACKUP_NEWEST: IntGauge = register_int_gauge!(
    "muster_backup_newest_seconds",
    "The Unix time of the newest backup of this node, or 0 if it has not read it back. It stays while no data changes"
));
metric!(pub(crate) BACKUP_ITEMS: IntGauge = register_int_gauge!(
    "muster_backup_newest_items",
    "The users, configurations, stored services and persistent instances in the newest backup of this node"
));
metric!(pub(crate) BACKUP_FAILING: IntGauge = register_int_gauge!(
    "muster_backup_failing",
    "1 if the last scheduled backup has failed, or has not ended within five minutes"
));
metric!(pub(crate) BACKUP_PLAIN: IntGauge = register_int_gauge!(
    "muster_backup_plain_files",
    "The backups of this node that are not encrypted, although backup.key_file is set"
));
metric!(pub(crate) AWAITING_RESTART: IntGaugeVec = register_int_gauge_vec!(
    "muster_settings_awaiting_restart",
    "1 for each setting that has another value in the settings file than in the running node",
    &["setting"]
));
metric!(pub(crate) UNUSABLE_FILES: IntGaugeVec = register_int_gauge_vec!(
    "muster_unusable_files",
    "1 for each file that this node has refused or its next start could not use, by cause (unreadable, wrong_content, expired, not_yet_valid, unfit, invalid_authority)",
    &["cause", "file"]
));

/// The configured limit for HTTP and for gRPC, or less if the system does not allow so many open files.
///
/// Queries written for the release 46b4f80 use the label `door`, so each value has two series. Prometheus drops a label that is empty.
/// A vector would take the two for one, because it joins the values of the labels.
pub(crate) static CONNECTIONS_MAX: LazyLock<[[IntGauge; 2]; 2]> = LazyLock::new(|| {
    let series = |(door, listener): (&str, &str)| {
        let options = Opts::new(
            "muster_connections_max",
            "The most open connections, by listener (http, grpc). Further series have the same values with the label door",
        );
        register_int_gauge!(options.const_label("door", door).const_label("listener", listener))
            .expect("the labels are distinct")
    };
    ["http", "grpc"].map(|name| [("", name), (name, "")].map(series))
});

/// Registers the counter of panics, and the metrics of crates that do not register them on their own.
pub(crate) fn register() {
    LazyLock::force(&PANICS);
    LazyLock::force(&LOG_DROPPED);
    for gauge in [&LOG_BLOCKED, &NAMES_TROUBLED, &HIDDEN_FROM_MEMBERS] {
        LazyLock::force(gauge);
    }
    LazyLock::force(&MEMORY_LIMIT);
    LazyLock::force(&MEMORY_USED);
    UNUSABLE_FILES.with_label_values(&["", ""]);
    AWAITING_RESTART.with_label_values(&[""]);
    for gauge in [
        &BACKUP_INTERVAL,
        &BACKUP_NEWEST,
        &BACKUP_ITEMS,
        &BACKUP_FAILING,
        &BACKUP_PLAIN,
    ] {
        LazyLock::force(gauge);
    }
    muster_consensus::metrics::register();
    muster_dns::metrics::register();
    muster_pods::metrics::register();
}

/// Returns what the console shows about the backups of this node. `None` if they are off.
pub(crate) fn backup_report() -> Option<BackupReport> {
    (BACKUP_INTERVAL.get() > 0).then(|| BackupReport {
        newest_ms: Some(BACKUP_NEWEST.get() as u64 * 1_000).filter(|at_ms| *at_ms > 0),
        failing: BACKUP_FAILING.get() > 0,
    })
}
