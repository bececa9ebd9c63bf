//! Applies all checks to a history, whatever its workload. A check without relevant events reports a count of zero.

use muster_history::linearizable::{self, Limits};
use muster_history::lives::{self, Bounds};
use muster_history::{Event, History, Report, agreement, forward, sets};

/// An instance is removed 9 s after its last beat. If its responsible member dies, another one detects this after 3 s and
/// renews the lease. 4 s more are for debug builds on a busy machine.
pub(crate) const DEAD_AFTER_SECONDS: u64 = 16;
/// The guarantee: all nodes list the same instances within 10 s after the last fault.
const HEALS_WITHIN_SECONDS: u64 = 10;

pub(crate) fn judge(history: &History) -> Report {
    let mut report = linearizable::check(history, Limits::default());
    report.checked.extend(sets::check(history).checked);
    if history.events.iter().any(|event| matches!(event, Event::Lives { .. })) {
        let bounds = Bounds {
            dead_after_us: DEAD_AFTER_SECONDS * 1_000_000,
            heals_within_us: HEALS_WITHIN_SECONDS * 1_000_000,
        };
        report.checked.extend(lives::check(history, bounds).checked);
    }
    report.checked.extend(forward::check(history).checked);
    report.checked.extend(agreement::check(history).checked);
    report
}
