//! Says how old the scheduled backups are.

use std::collections::BTreeMap;

/// Returns a line for each member that writes backups. `members` has the metrics of those that have answered.
pub(super) fn notes<'a>(
    members: impl Iterator<Item = (u64, &'a BTreeMap<String, f64>)>,
    now_seconds: u64,
) -> Vec<String> {
    let mut notes: Vec<_> = members
        .filter_map(|(id, metrics)| note(id, metrics, now_seconds))
        .collect();
    if notes.is_empty() {
        notes.push("no member reports scheduled backups: see the setting backup.dir".to_owned());
    }
    notes
}

fn note(id: u64, metrics: &BTreeMap<String, f64>, now_seconds: u64) -> Option<String> {
    let metric = |name: &str| metrics.get(name).map(|value| *value as u64).filter(|value| *value > 0);
    let interval = duration(metric("muster_backup_interval_seconds")?);
    let Some(newest) = metric("muster_backup_newest_seconds") else {
        return Some(format!("member {id} has no backup that it has read back"));
    };
    let age = duration(now_seconds.saturating_sub(newest));
    Some(format!(
        "the newest backup of member {id} is {age} old; it looks for changes every {interval}"
    ))
}

fn duration(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}
