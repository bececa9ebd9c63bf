//! What the members cannot do. While a cause is known, these findings give no advice.

use super::reasons::is_consequence;
use crate::facts::Survey;
use crate::finding::{Findings, Stage};
use crate::report::NodeReport;
use muster_model::ErrorKind;

/// Nodes have the same ephemeral instances ten seconds after a fault.
const DIVERGENCE_MS_MAX: f64 = 10_000.0;
/// Committed writes that a node may still have to apply: one second of writes at full load.
const LAG_MAX: u64 = 10_000;

pub(super) fn judge(survey: &Survey, found: &mut Findings) {
    let has_cause = found.has_cause_of(Stage::Effect);
    let mut reports = survey.reports();
    reports.retain(|told| !told.is_retired());
    if !survey.has_leader() {
        found.extend(Stage::Effect, without_leader(&reports, has_cause));
    } else if does_full_disk_stop_writes(&reports) {
        let problem =
            "there is a leader, but persistent writes fail at each member that answers: repair the problems above";
        found.add(Stage::Effect, problem.to_owned());
    }
    let has_lost_member = found.has_cause_of(Stage::Machine);
    for told in &reports {
        // A slow machine or network does not make a cluster wait for its restore, and does not keep it from that.
        match told
            .status
            .reasons
            .iter()
            .any(|it| it.contains("`muster snapshot restore"))
        {
            true => found.extend(Stage::Process, not_serving(told, has_lost_member)),
            false => found.extend(Stage::Effect, not_serving(told, has_cause)),
        }
        if !has_cause && survey.has_leader() {
            found.extend(Stage::Effect, unexplained(told));
        }
    }
    found.extend(Stage::Effect, held_instances(&reports));
}

/// Beside other causes, a trial write can fail only because it is slow.
fn does_full_disk_stop_writes(reports: &[&NodeReport]) -> bool {
    let has_full_disk = reports.iter().any(|told| told.metric("muster_raft_disk_low") > 0.0);
    has_full_disk
        && reports
            .iter()
            .all(|told| told.write_error.is_some() && !told.is_partial)
}

fn without_leader(reports: &[&NodeReport], has_cause: bool) -> Vec<String> {
    let advice = match has_cause {
        true => "repair the problems above, and do not restart the nodes that serve",
        false => "all members run, and none knows why. See \"There is no leader\" in the runbook",
    };
    let mut problems = vec![format!(
        "there is no leader, so persistent writes are refused: {advice}"
    )];
    let newest = reports.iter().map(|told| told.status.applied_index).max();
    for status in reports.iter().map(|told| &told.status) {
        if status.ready && Some(status.applied_index) < newest {
            problems.push(format!(
                "member {} serves older data and permissions than another one: send its clients to the other nodes, but leave it \
                 running, because the election needs its vote",
                status.local
            ));
        }
    }
    problems
}

fn not_serving(told: &NodeReport, has_cause: bool) -> Option<String> {
    let (id, status) = (told.id(), &told.status);
    if status.ready {
        return (!status.quorum)
            .then(|| format!("member {id} does not reach a majority of the members, and may serve old data"));
    }
    // Such a member has a finding of its own.
    if told.has_reason(ErrorKind::Stopping) {
        return None;
    }
    let mut reasons = status.reasons.clone();
    reasons.retain(|reason| status.faults.iter().all(|fault| fault.text != *reason));
    reasons.retain(|reason| !(has_cause && is_consequence(reason)));
    let reasons = match reasons.is_empty() {
        true => String::new(),
        false => format!(": {}", reasons.join("; ")),
    };
    let advice = match has_cause {
        true => "Repair the problems above first",
        false => "See \"A node does not become ready\" in the runbook",
    };
    Some(format!("member {id} is not ready{reasons}. {advice}"))
}

/// Returns what each fault of a member or a link also brings about.
fn unexplained(told: &NodeReport) -> Vec<String> {
    let (id, status) = (told.id(), &told.status);
    let mut problems = Vec::new();
    if let Some(error) = &told.write_error {
        problems.push(format!("a persistent write at member {id} has failed: {error}"));
    }
    let lag = status.committed_index.saturating_sub(status.applied_index);
    if lag > LAG_MAX {
        problems.push(format!(
            "member {id} has not applied {lag} writes yet, so its lists are old: look at the load of its machine"
        ));
    }
    let divergence_ms = told.metric("muster_ephemeral_divergence_max_milliseconds");
    if divergence_ms > DIVERGENCE_MS_MAX {
        problems.push(format!(
            "member {id} has had other ephemeral instances than another member for {} s: \"Compare lists\" on the console's page Nodes \
             shows which",
            (divergence_ms / 1_000.0).round()
        ));
    }
    problems
}

fn held_instances(reports: &[&NodeReport]) -> Option<String> {
    let held = reports.iter().map(|told| told.status.held_instances).max()?;
    (held > 0).then(|| {
        format!(
            "{held} instances have become silent at the same time, and their removal is held for up to five minutes: if they run, \
             check the network and the load balancers between the clients and the nodes"
        )
    })
}
