//! The problems of a migration from Nacos. They come from metrics, because the status of a link can take minutes.

use crate::finding::{Findings, Stage};
use crate::report::NodeReport;

/// Changes usually arrive within a second.
const DELAY_SECONDS_MAX: f64 = 10.0;
/// A client that is refused tries again within this time.
const MISSED_SECONDS_MAX: f64 = 60.0;

pub(super) fn judge(reports: &[&NodeReport], now_ms: u64, found: &mut Findings) {
    let highest = |name: &str| reports.iter().map(|told| told.metric(name)).fold(0.0, f64::max);
    found.extend(Stage::Upkeep, problems(now_ms as f64 / 1_000.0, highest));
}

/// Returns a sentence for each problem. `metric` returns the highest value that a member has.
fn problems(now_s: f64, metric: impl Fn(&str) -> f64) -> Vec<String> {
    let delay = metric("muster_link_delay_seconds");
    let undecided = metric("muster_link_undecided");
    let faulty = metric("muster_link_faulty_servers");
    let mut of_link = Vec::new();
    if delay > DELAY_SECONDS_MAX {
        of_link.push(format!("has stalled for {delay:.0} s"));
    }
    if undecided > 0.0 {
        of_link.push(format!(
            "waits for a decision about {}",
            muster_cli::counted(undecided, "difference")
        ));
    }
    // What waits for a decision differs, too.
    if metric("muster_link_differences") > undecided {
        of_link.push("cannot copy some services or configurations".to_owned());
    }
    if faulty > 0.0 {
        of_link.push(format!(
            "finds {} silent or cut off",
            muster_cli::counted(faulty, "Nacos server")
        ));
    }
    let sentence = |what| format!("the link with Nacos {what}: see `muster migrate status`");
    let mut problems: Vec<_> = of_link.into_iter().map(sentence).collect();
    if metric("muster_auth_unsafe_key_accepted") > 0.0 {
        let end_s = metric("muster_auth_unsafe_key_end_timestamp_seconds");
        let until = match end_s > 0.0 {
            true => format!(
                "for another {:.1} h; keep the setting until then, because clients still have tokens of Nacos",
                (end_s - now_s).max(0.0) / 3_600.0
            ),
            false => "until you finish the migration, and the last token of Nacos has expired".to_owned(),
        };
        problems.push(format!("whoever knows the key in access.unsafe_token_secret_file can read and change services and configurations {until}"));
    }
    let missed_s = metric("muster_auth_unsafe_key_missed_timestamp_seconds");
    if missed_s > 0.0 && now_s - missed_s < MISSED_SECONDS_MAX {
        problems.push("clients still send tokens with Nacos's default key, which a node does not accept: set access.unsafe_token_secret_file on \
             all nodes, or restart those clients".to_owned());
    }
    problems
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_problem_of_a_migration_has_one_sentence() {
        for (raised, words) in [
            ("muster_link_delay_seconds", "stalled for 20 s"),
            (
                "muster_link_undecided muster_link_differences",
                "decision about 20 differences",
            ),
            ("muster_link_differences", "cannot copy"),
            ("muster_link_faulty_servers", "20 Nacos servers"),
            ("muster_auth_unsafe_key_accepted", "finish the migration"),
            (
                "muster_auth_unsafe_key_accepted muster_auth_unsafe_key_end_timestamp_seconds",
                "keep the setting",
            ),
            (
                "muster_auth_unsafe_key_missed_timestamp_seconds",
                "restart those clients",
            ),
        ] {
            let found = super::problems(20.0, |name| if raised.contains(name) { 20.0 } else { 0.0 });
            assert!(matches!(&found[..], [one] if one.contains(words)), "{found:?}");
        }
    }
}
