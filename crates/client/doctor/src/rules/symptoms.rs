//! The problems that one member knows about itself.

use super::addresses::ON_LOOPBACK;
use crate::facts::Facts;
use crate::finding::{Findings, Stage};
use crate::report::NodeReport;
use muster_cli::counted;
use muster_model::ErrorKind;
use std::collections::BTreeSet;

/// Time to renew a certificate, as in the alert `MusterCertificateEnds`.
const CERTIFICATE_DAYS: u64 = 14;
pub(super) const DAY_SECONDS: u64 = 86_400;

/// Metrics that show a problem if they are above 0, with the words before and after the member's id.
const ALARMS: &[(Stage, &str, &str, &str)] = &[
    (
        Stage::Machine,
        "muster_raft_disk_low",
        "the disk of member",
        "is almost full, so it stores no persistent writes: free some space",
    ),
    (
        Stage::Upkeep,
        "muster_raft_diverged_states",
        "member",
        "had other data than the cluster and has reloaded, so writes may be lost: see \"A node had different data\" in the runbook",
    ),
    (
        Stage::Upkeep,
        "muster_raft_unsynced",
        "member",
        "does not sync its log, so that a power loss loses data: remove the setting raft.sync",
    ),
    (
        Stage::Machine,
        "muster_persistent_unknown_commands_total",
        "member",
        "has met a change that only a newer version knows, so its data differs from the others: upgrade it",
    ),
    (
        Stage::Upkeep,
        "muster_persistent_rebuilt_total",
        "the checkpoint of member",
        "was damaged when it started, and was rebuilt: check its disk, and then delete state.damaged in its data folder",
    ),
    (
        Stage::Upkeep,
        "muster_panics_total",
        "member",
        "has had a panic, which is a defect of muster: report the lines of its log",
    ),
];

pub(super) fn judge(facts: &Facts, found: &mut Findings) {
    let reports = facts.survey.reports();
    for told in &reports {
        let id = told.id();
        found.extend(Stage::Identity, on_loopback(told));
        of_raft(told, found);
        for (stage, metric, before, after) in ALARMS {
            if told.metric(metric) > 0.0 {
                found.add(*stage, format!("{before} {id} {after}"));
            }
        }
        own_faults(told, found);
        found.extend(Stage::Upkeep, super::limits::nearly_reached(id, &told.metrics));
        super::limits::judge_memory(told, found);
        found.extend(Stage::Upkeep, missed_events(told));
        let files = told.raised("muster_unusable_files").filter(|_| !told.is_out_of_files());
        found.extend(Stage::Upkeep, files.filter_map(|labels| unusable_file(id, labels)));
    }
    let now_seconds = facts.now_ms / 1_000;
    for (owner, end_seconds) in certificate_ends(facts) {
        // An expired certificate makes connections fail.
        let stage = if end_seconds <= now_seconds {
            Stage::Trust
        } else {
            Stage::Upkeep
        };
        if end_seconds < now_seconds + CERTIFICATE_DAYS * DAY_SECONDS {
            found.add(stage, ending_certificate(&owner, end_seconds, now_seconds));
        }
    }
    of_all(&reports, found);
}

fn of_all(reports: &[&NodeReport], found: &mut Findings) {
    let versions: BTreeSet<_> = reports.iter().map(|told| &*told.status.version).collect();
    if versions.len() > 1 {
        let versions = Vec::from_iter(versions).join(" and ");
        let problem = format!("the nodes run different versions, {versions}: upgrade the older nodes");
        found.add(Stage::Upkeep, problem);
    }
    let Some(guide) = reports.iter().max_by_key(|told| told.authority()) else {
        return;
    };
    if !reports.iter().any(|told| told.is_out_of_files()) {
        found.extend(Stage::Upkeep, muster_cli::key_problems(guide.members()));
    }
    found.note(muster_cli::explain_keys(guide.members()));
    if guide.members().iter().filter(|member| member.voter).count() == 2 {
        found.note(["with two members, writes stop if either fails: add a third".to_owned()]);
    }
    let levels = reports.iter().filter_map(|told| told.status.feature_level.as_ref());
    let highest = levels.max_by_key(|level| (level.cluster, level.known));
    found.note(highest.and_then(muster_cli::explain_level));
}

/// A node that gets the calls of the other members can be on loopback on purpose, behind a tunnel or a sidecar.
fn on_loopback(told: &NodeReport) -> Option<String> {
    let lacks_calls = !told.status.quorum || told.status.leader.is_none() || told.has_fault("no_calls");
    let is_hidden = lacks_calls && told.metric("muster_peer_port_on_loopback") > 0.0;
    is_hidden.then(|| format!("member {} {ON_LOOPBACK}", told.id()))
}

/// Quotes the faults that concern no link.
fn own_faults(told: &NodeReport, found: &mut Findings) {
    for fault in told.status.faults.iter().filter(|fault| fault.peer.is_none()) {
        let stage = match fault.cause.as_str() {
            // These have sentences of their own.
            "disk_full" | "missing_writes" => continue,
            "second_cluster" | "cluster_of_one" | "duplicate" => Stage::Identity,
            "lost_writes" => Stage::Upkeep,
            // The second node does no harm, and this fault stays for ten minutes after the repair.
            "refused_duplicate" => {
                found.note([format!("member {}: {}", told.id(), fault.text)]);
                continue;
            }
            _ => Stage::Machine,
        };
        found.add(stage, format!("member {}: {}", told.id(), fault.text));
    }
}

fn of_raft(told: &NodeReport, found: &mut Findings) {
    let (id, status) = (told.id(), &told.status);
    if told.has_reason(ErrorKind::Stopping) {
        found.add(
            Stage::Process,
            format!("member {id} is stopping: start it again when it has ended"),
        );
    } else if let Some(fatal) = &status.fatal {
        let problem = format!("member {id} has left the Raft group ({fatal}): read its log, and restart it");
        found.add(Stage::Process, problem);
    }
    if told.has_reason(ErrorKind::LogInDoubt) {
        let problem = format!(
            "member {id} may have lost the last writes, and a stopped member may have their only copy: remove none. See \"The log of a \
             node is damaged\" in the runbook"
        );
        found.add(Stage::Machine, problem);
    }
    for outdated in status.feature_level.iter().flat_map(|level| &level.outdated_members) {
        let problem = format!(
            "member {outdated} does not know the feature level of the cluster, so it gets no changes: upgrade it"
        );
        found.add(Stage::Trust, problem);
    }
}

/// `labels` are those of a series of `muster_unusable_files`.
fn unusable_file(id: u64, labels: &str) -> Option<String> {
    const FAILS: &str = "its next start would fail";
    const IS_REFUSED: &str = "after its next start, its peers would refuse it";
    let (cause, file) = labels.strip_prefix("cause=\"")?.split_once("\",file=\"")?;
    let file = file.replace("\\\\", "\\").replace("\\\"", "\"");
    let (what, effect) = match cause {
        "unreadable" => ("cannot be read", FAILS),
        "expired" => ("has an expired certificate", IS_REFUSED),
        "not_yet_valid" => ("has a certificate that is not valid yet", IS_REFUSED),
        "unfit" => ("has a certificate for another name or purpose", IS_REFUSED),
        // The node itself starts, and its peers may have a valid copy of the authority.
        "invalid_authority" => {
            return Some(format!(
                "the file {file} of member {id} has a certificate authority that has expired or is not valid yet, so connections that \
                 depend on that authority can fail: renew it. The node's log has the details"
            ));
        }
        _ => ("has a wrong content", FAILS),
    };
    Some(format!(
        "the file {file} of member {id} {what}. The node keeps what it has read before, but {effect}: repair the file. The node's log \
         has the details"
    ))
}

fn missed_events(told: &NodeReport) -> Option<String> {
    let events = |outcome| told.metric(&format!("muster_webhook_events_total{{outcome=\"{outcome}\"}}"));
    let undelivered = events("refused") + events("lost");
    (undelivered > 0.0).then(|| {
        format!(
            "the webhook has missed up to {} since member {} started: read its log, and check the server of the webhook",
            counted(undelivered, "change"),
            told.id()
        )
    })
}

/// Returns the members and proxies with certificates, and when the first one of each ends.
pub(super) fn certificate_ends(facts: &Facts) -> Vec<(String, u64)> {
    let of_member = |told: &NodeReport| {
        let end_seconds = told.metric("muster_tls_certificate_end_seconds") as u64;
        (end_seconds > 0).then(|| (format!("member {}", told.id()), end_seconds))
    };
    let mut ends: Vec<_> = facts.survey.reports().into_iter().filter_map(of_member).collect();
    let of_proxies = facts.data.proxy_certificates.iter();
    ends.extend(of_proxies.map(|(address, end_seconds)| (format!("the server at {address}"), *end_seconds)));
    ends
}

pub(super) fn ending_certificate(owner: &str, end_seconds: u64, now_seconds: u64) -> String {
    let when = match end_seconds.checked_sub(now_seconds) {
        Some(left) => format!("ends in {}", counted(left / DAY_SECONDS, "day")),
        None => "has expired".to_owned(),
    };
    format!(
        "a certificate of {owner} {when}: replace its file. If it is from `muster cluster init`, run that command with --renew, and \
         follow its steps"
    )
}
