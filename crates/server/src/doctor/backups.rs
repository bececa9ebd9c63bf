//! Says how old the scheduled backups are.

use std::collections::BTreeMap;

/// Returns a line for each member, or a single one if none writes backups. `members` has the metrics of those that have answered.
pub(super) fn notes<'a>(
    members: impl Iterator<Item = (u64, &'a BTreeMap<String, f64>)>,
    now_seconds: u64,
) -> Vec<String> {
    let (mut notes, mut without_backups) = (Vec::new(), Vec::new());
    for (id, metrics) in members {
        match note(id, metrics, now_seconds) {
            Some(note) => notes.push(note),
            None => without_backups.push(id),
        }
    }
    if notes.is_empty() {
        return vec!["no member reports scheduled backups: see the setting backup.dir".to_owned()];
    }
    for id in without_backups {
        notes.push(format!(
            "member {id} reports no scheduled backups: see its setting backup.dir"
        ));
    }
    notes
}

/// Returns `None` if the member has no schedule.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_without_backups_is_named_if_another_one_has_them() {
        let scheduled = BTreeMap::from([("muster_backup_interval_seconds".to_owned(), 3_600.0)]);
        assert_eq!(
            notes([(1, &scheduled), (2, &BTreeMap::new())].into_iter(), 0),
            [
                "member 1 has no backup that it has read back",
                "member 2 reports no scheduled backups: see its setting backup.dir"
            ]
        );
    }
}
