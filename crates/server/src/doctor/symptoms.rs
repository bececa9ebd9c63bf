//! The problems that one member knows about itself.

use super::answers::NodeReport;
use crate::next_start::Cause;
use muster_cli::counted;

/// As in the alert `MusterClockSkew`.
const SKEW_MS_MAX: f64 = 500.0;
/// Nodes have the same ephemeral instances ten seconds after a fault.
const DIVERGENCE_MS_MAX: f64 = 10_000.0;
/// Committed writes that a node may still have to apply: one second of writes at full load.
const LAG_MAX: u64 = 10_000;
/// Time to renew a certificate.
const CERTIFICATE_DAYS: u64 = 14;
pub(super) const DAY_SECONDS: u64 = 86_400;

/// Metrics that show a problem if they are above 0, with the words before and after the member's id.
const ALARMS: [(&str, &str, &str); 7] = [
    (
        "muster_raft_disk_low",
        "the disk of member",
        "is almost full, so it stores no persistent writes: free some space",
    ),
    (
        "muster_raft_diverged_states",
        "member",
        "had other data than the cluster and has reloaded, so writes may be lost: see \"A node had different data\" in the runbook",
    ),
    (
        "muster_raft_unsynced",
        "member",
        "does not sync its log, so that a power loss loses data: remove the setting raft.sync",
    ),
    (
        "muster_persistent_unknown_commands_total",
        "member",
        "has met a change that only a newer version knows, so its data differs from the others: upgrade it",
    ),
    (
        "muster_persistent_rebuilt_total",
        "the checkpoint of member",
        "was damaged when it started, and was rebuilt: check its disk, and then delete state.damaged in its data folder",
    ),
    (
        "muster_backup_failing",
        "the backups of member",
        "fail: its log gives the reason",
    ),
    (
        "muster_panics_total",
        "member",
        "has had a panic, which is a defect of muster: report the lines of its log",
    ),
];

/// Returns a sentence for each problem of member `id`, apart from its faults.
pub(super) fn of_member(id: u64, told: &NodeReport, now_seconds: u64) -> Vec<String> {
    let mut problems = of_raft(id, told);
    problems.extend(of_contact(id, told));
    for (metric, before, after) in ALARMS {
        if told.metric(metric) > 0.0 {
            problems.push(format!("{before} {id} {after}"));
        }
    }
    problems.extend(super::limits::nearly_reached(id, &told.metrics));
    problems.extend(plain_backups(id, told));
    problems.extend(missed_events(id, told));
    problems.extend(ending_certificate(id, told, now_seconds));
    for (file, cause) in told.unusable_files() {
        problems.push(unusable_file(id, &file, cause));
    }
    problems
}

fn unusable_file(id: u64, file: &str, cause: Cause) -> String {
    const FAILS: &str = "its next start would fail";
    const IS_REFUSED: &str = "after its next start, its peers would refuse it";
    let (what, effect) = match cause {
        Cause::Unreadable => ("cannot be read", FAILS),
        Cause::WrongContent => ("has a wrong content", FAILS),
        Cause::Expired => ("has an expired certificate", IS_REFUSED),
        Cause::NotYetValid => ("has a certificate that is not valid yet", IS_REFUSED),
        Cause::Unfit => ("has a certificate for another name or purpose", IS_REFUSED),
        // The node itself starts, and its peers may have a valid copy of the authority.
        Cause::InvalidAuthority => {
            return format!(
                "the file {file} of member {id} has a certificate authority that has expired or is not valid yet, so connections that \
                 depend on that authority can fail: renew it. The node's log has the details"
            );
        }
    };
    format!(
        "the file {file} of member {id} {what}. The node keeps what it has read before, but {effect}: repair the file. The node's log \
         has the details"
    )
}

fn of_raft(id: u64, told: &NodeReport) -> Vec<String> {
    let status = &told.status;
    let mut problems = Vec::new();
    if let Some(fatal) = &status.fatal {
        problems.push(format!(
            "member {id} has left the Raft group ({fatal}): read its log, and restart it"
        ));
    }
    if !status.ready {
        // Each fault gets a sentence of its own.
        let mut reasons = status.reasons.clone();
        reasons.retain(|reason| status.faults.iter().all(|fault| fault.text != *reason));
        problems.push(format!(
            "member {id} is not ready: {}. See \"A node does not become ready\" in the runbook",
            reasons.join("; ")
        ));
    }
    if told.is_in_doubt() {
        problems.push(format!(
            "member {id} may have lost the last writes, and a stopped member may have their only copy: remove none. See \"The log \
             of a node is damaged\" in the runbook"
        ));
    }
    for outdated in status.feature_level.iter().flat_map(|level| &level.outdated_members) {
        problems.push(format!(
            "member {outdated} does not know the feature level of the cluster, so it gets no changes: upgrade it"
        ));
    }
    let lag = status.committed_index.saturating_sub(status.applied_index);
    if lag > LAG_MAX {
        problems.push(format!(
            "member {id} has not applied {lag} writes yet, so its lists are old: check the load of its machine"
        ));
    }
    problems
}

/// Returns the problems between this member and the others.
fn of_contact(id: u64, told: &NodeReport) -> Vec<String> {
    let status = &told.status;
    let skew_ms = told.metric("muster_clock_skew_max_milliseconds");
    let divergence_ms = told.metric("muster_ephemeral_divergence_max_milliseconds");
    // Members whose clocks differ that much count each other as dead, although the network works.
    let blames_clocks = skew_ms > muster_runtime::CLOCK_ERROR_MS_MAX as f64;
    let mut problems = Vec::new();
    // A refusal names the cause itself.
    if !status.quorum && !told.has_fault("refused") {
        let own = status.members.iter().find(|member| member.id == id);
        let address = own.map_or("its port for members", |member| &member.peer_address);
        let effect = if status.ready { ", and may serve old data" } else { "" };
        let advice = if blames_clocks {
            "correct the clocks first".to_owned()
        } else {
            format!("check its calls to them, and theirs to {address}")
        };
        problems.push(format!(
            "member {id} does not reach a majority of the members{effect}: {advice}"
        ));
    }
    if skew_ms > SKEW_MS_MAX {
        problems.push(format!(
            "the clocks of member {id} and another member differ by {skew_ms} ms: correct the time synchronization"
        ));
    }
    if divergence_ms > DIVERGENCE_MS_MAX && !blames_clocks {
        problems.push(format!(
            "member {id} has had other ephemeral instances than another member for {} s: check the network between the members",
            (divergence_ms / 1_000.0).round()
        ));
    }
    problems
}

fn plain_backups(id: u64, told: &NodeReport) -> Option<String> {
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

fn missed_events(id: u64, told: &NodeReport) -> Option<String> {
    let events = |outcome| told.metric(&format!("muster_webhook_events_total{{outcome=\"{outcome}\"}}"));
    let undelivered = events("refused") + events("lost");
    (undelivered > 0.0).then(|| {
        format!(
            "the webhook has missed up to {} since member {id} started: read its log, and check the server of the webhook",
            counted(undelivered, "change")
        )
    })
}

fn ending_certificate(id: u64, told: &NodeReport, now_seconds: u64) -> Option<String> {
    let end_seconds = told.metric("muster_tls_certificate_end_seconds") as u64;
    let days = end_seconds.saturating_sub(now_seconds) / DAY_SECONDS;
    let is_soon = end_seconds > 0 && days < CERTIFICATE_DAYS;
    is_soon.then(|| {
        format!(
            "a certificate of member {id} ends in {}: replace its file",
            counted(days, "day")
        )
    })
}
