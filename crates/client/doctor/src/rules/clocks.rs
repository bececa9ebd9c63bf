//! Finds the member whose clock is wrong.

use crate::finding::{Findings, Stage};
use crate::report::NodeReport;

/// As in the alert `MusterClockSkew`.
const SKEW_MS_MAX: u64 = 500;

/// Returns the largest difference between the clock of this member and another one, if it is too large.
pub(super) fn excess_skew_ms(told: &NodeReport) -> Option<u64> {
    Some(told.metric("muster_clock_skew_max_milliseconds") as u64).filter(|ms| *ms > SKEW_MS_MAX)
}

pub(super) fn judge(reports: &[&NodeReport], found: &mut Findings) {
    let Some((first, skew_ms)) = reports.iter().find_map(|told| Some((told.id(), excess_skew_ms(told)?))) else {
        return;
    };
    let problem = match reports.iter().find_map(|told| outlier(told)) {
        Some((id, ahead_ms)) => format!(
            "the clock of member {id} is {} ms {} the clocks of the other members: correct its time synchronization",
            ahead_ms.unsigned_abs(),
            if ahead_ms > 0 { "ahead of" } else { "behind" }
        ),
        None => format!(
            "the clocks of member {first} and another member differ by {skew_ms} ms: correct the time synchronization. \
             `muster cluster status` shows each difference"
        ),
    };
    found.add(Stage::Clock, problem);
}

/// Returns the one member that differs from `told` and from a third member, with the time that it is ahead.
fn outlier(told: &NodeReport) -> Option<(u64, i64)> {
    let others = told.members().iter().filter(|member| member.id != told.id());
    let heard = others.filter(|member| member.last_seen_ms.is_some());
    let skews = heard.filter_map(|member| Some((member.id, member.skew_ms?)));
    let (wrong, right): (Vec<_>, Vec<_>) = skews.partition(|(_, ms)| ms.unsigned_abs() > SKEW_MS_MAX);
    match wrong[..] {
        [only] if !right.is_empty() => Some(only),
        _ => None,
    }
}
