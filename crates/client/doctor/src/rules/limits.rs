//! Finds the limits that are nearly reached.

use crate::finding::{Findings, Stage};
use crate::report::NodeReport;
use std::collections::BTreeMap;

/// The used part of a limit from which operators are warned, as in the alerts `MusterLimitNear` and `MusterMemoryNear`.
pub const LIMIT_WARN_FROM: f64 = 0.8;
const MEMORY_FULL_FROM: f64 = 0.95;

/// Returns a sentence for each limit of member `id` that will soon refuse requests.
pub(super) fn nearly_reached(id: u64, metrics: &BTreeMap<String, f64>) -> Vec<String> {
    let sentence = |(series, ratio): (&String, &f64)| {
        let labels = series.strip_prefix("muster_limit_used_ratio{limit=\"")?;
        let (limit, scope) = labels.strip_suffix("\"}")?.split_once("\",scope=\"")?;
        let percent = (ratio * 100.0).floor();
        // Only the names of settings contain a dot.
        let remedy = if limit.ends_with("connections_max") && is_bound_by_files(metrics) {
            "raise its limit of open files (ulimit -n, or LimitNOFILE in systemd), which lowers that setting"
        } else if limit.contains('.') {
            "raise that setting"
        } else {
            "add nodes"
        };
        Some(match scope {
            "source" => format!(
                "one address uses {percent} % of its share of the limit {limit} at member {id}, whose log names the address: if it is a \
                 proxy, add it to sources.proxies or sources.exempt, or else {remedy}"
            ),
            _ => format!("member {id} uses {percent} % of the limit {limit}, and refuses requests at 100 %: {remedy}"),
        })
    };
    let high = metrics.iter().filter(|(_, ratio)| **ratio >= LIMIT_WARN_FROM);
    high.filter_map(sentence).collect()
}

/// Whether the node allows as many connections as its open files do. It keeps 256 files for other uses, and rounds down.
fn is_bound_by_files(metrics: &BTreeMap<String, f64>) -> bool {
    let is_of_listener = |series: &str| series.starts_with("muster_connections_max{") && series.contains("door=\"\"");
    let limits = metrics.iter().filter(|(series, _)| is_of_listener(series));
    let connections: f64 = limits.map(|(_, max)| max).sum();
    let files = metrics.get("muster_open_files_max");
    files.is_some_and(|files| connections + 258.0 >= *files)
}

/// A node that is close to the memory limit of its cgroup still works. Scripts wait for `doctor` to pass between the restarts that raise
/// the limit, so it is a problem only when the kill is near.
pub(super) fn judge_memory(told: &NodeReport, found: &mut Findings) {
    const MIB: f64 = 1_048_576.0;
    let used = told.metric("muster_memory_used_bytes");
    let limit = told.metric("muster_memory_limit_bytes");
    if limit <= 0.0 || used / limit < LIMIT_WARN_FROM {
        return;
    }
    let sentence = format!(
        "member {} and the other processes in its cgroup use {:.0} MiB of a memory limit of {:.0} MiB, at which the kernel kills one of \
         them: raise the limit, which is resources.limits.memory in Kubernetes, and MemoryMax of the unit or its slice in systemd",
        told.id(),
        used / MIB,
        limit / MIB
    );
    match used / limit >= MEMORY_FULL_FROM {
        true => found.add(Stage::Upkeep, sentence),
        false => found.note([sentence]),
    }
}
