//! The scheduled backups.

use super::symptoms::DAY_SECONDS;
use crate::finding::{Findings, Stage, members};
use crate::report::NodeReport;

pub(super) fn is_scheduled(told: &NodeReport) -> bool {
    told.metric("muster_backup_interval_seconds") > 0.0
}

/// Whether the member is about to write a backup that it lacks.
pub(super) fn is_awaited(told: &NodeReport) -> bool {
    is_scheduled(told) && told.metric("muster_backup_failing") == 0.0 && lacks_data(told)
}

fn lacks_data(told: &NodeReport) -> bool {
    told.metric("muster_backup_newest_seconds") == 0.0 || told.metric("muster_backup_newest_items") == 0.0
}

pub(super) fn judge(reports: &[&NodeReport], now_ms: u64, found: &mut Findings) {
    for told in reports {
        let id = told.id();
        // A backup needs a leader, and a node that is ready and can open files.
        let can_back_up = told.status.ready && told.status.leader.is_some() && !told.is_out_of_files();
        if can_back_up && told.metric("muster_backup_failing") > 0.0 {
            let problem =
                format!("the backups of member {id} fail: the line \"backup failed\" in its log gives the reason");
            found.add(Stage::Upkeep, problem);
        }
        found.extend(Stage::Upkeep, plain_files(told));
    }
    if reports.iter().any(|told| is_scheduled(told)) {
        found.note(reports.iter().map(|told| note(told, now_ms / 1_000)));
    } else {
        found.note(["no member reports scheduled backups: see the setting backup.dir".to_owned()]);
    }
}

/// Returns what the backups lack for production.
pub(super) fn gaps(reports: &[&NodeReport]) -> Vec<String> {
    let (scheduled, others): (Vec<&NodeReport>, Vec<_>) = reports.iter().partition(|told| is_scheduled(told));
    let mut gaps = Vec::new();
    if !others.is_empty() {
        gaps.push(format!(
            "no backups are scheduled at {}: set backup.dir to a folder that is mounted from another machine, or run `muster cluster \
             init` again with --backup-dir. Then restart one node at a time",
            members(others.iter().map(|told| told.id()))
        ));
    }
    for told in scheduled {
        let id = told.id();
        if told.metric("muster_backup_failing") > 0.0 {
            gaps.push(format!("member {id} has no recent backup, because its backups fail"));
        } else if lacks_data(told) {
            gaps.push(format!(
                "member {id} has no backup with data: it writes one some seconds after the cluster has got a user, a configuration or a \
                 persistent instance"
            ));
        } else if told.metric("muster_backup_interval_seconds") as u64 > DAY_SECONDS {
            gaps.push(format!(
                "member {id} writes less than one backup a day: lower backup.interval_ms, and restart it"
            ));
        }
    }
    gaps
}

fn plain_files(told: &NodeReport) -> Option<String> {
    let id = told.id();
    match told.metric("muster_backup_plain_files") as u64 {
        0 => None,
        1 => Some(format!(
            "the oldest backup of member {id} is not encrypted: delete it, and wait five minutes"
        )),
        plain => Some(format!(
            "the oldest {plain} backups of member {id} are not encrypted: delete them, and wait five minutes"
        )),
    }
}

fn note(told: &NodeReport, now_seconds: u64) -> String {
    let id = told.id();
    if !is_scheduled(told) {
        return format!("member {id} reports no scheduled backups: see its setting backup.dir");
    }
    let newest = told.metric("muster_backup_newest_seconds") as u64;
    if newest == 0 {
        return format!("member {id} has no backup that it has read back");
    }
    let age = duration(now_seconds.saturating_sub(newest));
    let interval = duration(told.metric("muster_backup_interval_seconds") as u64);
    let content = if lacks_data(told) { ", and has no data" } else { "" };
    format!("the newest backup of member {id} is {age} old{content}; it looks for changes every {interval}")
}

fn duration(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}
