//! Decides whether the members must be asked again.

use super::backups;
use super::clocks::excess_skew_ms;
use super::production::{Check, Goal};
use crate::facts::{FailureKind, Node, Survey};
use crate::report::NodeReport;
use muster_model::ErrorKind;

/// Whether a fault may have just begun or ended. At its beginning, writes fail at healthy members too, and no member has named the cause
/// yet. After a restart, the members need a moment to notice each other.
pub fn is_unsettled(survey: &Survey, goal: &Goal) -> bool {
    let reports = survey.reports();
    // A new cluster writes its first backup with data a few seconds after it has got its administrator.
    if goal.has(Check::Backups) && reports.iter().copied().any(backups::is_awaited) {
        return true;
    }
    if has_member_missed_once(survey) {
        return true;
    }
    // Without a leader and a majority, some seconds change nothing.
    let has_majority = reports.iter().any(|told| told.status.quorum);
    if !survey.has_leader() && !has_majority {
        return false;
    }
    survey.nodes.iter().any(|node| has_passing_symptom(node, survey))
}

/// Whether a member has sent its report, although its address has not answered a moment before.
fn has_member_missed_once(survey: &Survey) -> bool {
    let mut silent = survey.addresses.iter().filter(|given| given.told.is_err());
    let answering = || survey.nodes.iter().filter(|node| node.told.is_ok());
    silent.any(|given| answering().any(|node| node.address == given.address))
}

fn has_passing_symptom(node: &Node, survey: &Survey) -> bool {
    match node.told.as_ref().map_err(|failure| failure.kind) {
        Ok(told) => is_in_trouble(told) || misses_answering_member(told, survey),
        Err(FailureKind::Starting | FailureKind::Empty | FailureKind::Stopping) => true,
        Err(_) => node.is_alive,
    }
}

fn is_in_trouble(told: &NodeReport) -> bool {
    let symptoms = [
        told.write_error.is_some(),
        !told.status.quorum,
        told.status.leader.is_none(),
        told.has_reason(ErrorKind::CaughtUp),
        // The report has made the node repeat these lookups.
        told.details
            .iter()
            .flat_map(|it| &it.lookups)
            .any(|lookup| lookup.is_of_servers),
        // One late ping looks like a wrong clock.
        excess_skew_ms(told).is_some(),
    ];
    symptoms.contains(&true)
}

fn misses_answering_member(told: &NodeReport, survey: &Survey) -> bool {
    let faults = told.status.faults.iter();
    let silences = faults.filter(|fault| matches!(&*fault.cause, "no_answer" | "no_calls"));
    let mut missed = silences.filter_map(|fault| survey.node(fault.peer?));
    missed.any(|peer| peer.told.is_ok())
}
