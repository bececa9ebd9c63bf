//! Decides whether the members must be asked again.

use super::backups;
use super::clocks::excess_skew_ms;
use super::production::{Check, Goal};
use crate::facts::{FailureKind, Node, Survey};
use muster_model::ErrorKind;

/// Whether a fault may have just begun or ended. At its beginning, writes fail at healthy members too, and no member has named the cause
/// yet. After a restart, the members need a moment to notice each other.
pub fn is_unsettled(survey: &Survey, goal: &Goal) -> bool {
    let has_passing_symptom = |node| has_passing_symptom(node, survey);
    let reports = survey.reports();
    let has_majority = reports.iter().any(|told| told.status.quorum);
    let awaits_backup = goal.has(Check::Backups) && reports.iter().any(|told| backups::is_awaited(told));
    let misses_member = survey.addresses.iter().any(|given| {
        let mut answering = survey.nodes.iter().filter(|node| node.told.is_ok());
        given.told.is_err() && answering.any(|node| node.address == given.address)
    });
    let may_change = survey.has_leader() || has_majority;
    awaits_backup || misses_member || may_change && survey.nodes.iter().any(has_passing_symptom)
}

fn has_passing_symptom(node: &Node, survey: &Survey) -> bool {
    let told = match &node.told {
        Ok(told) => told,
        Err(failure) => {
            return node.is_alive
                || matches!(
                    failure.kind,
                    FailureKind::Starting | FailureKind::Empty | FailureKind::Stopping
                );
        }
    };
    let status = &told.status;
    let is_in_trouble = told.write_error.is_some() || !status.quorum || status.leader.is_none();
    if is_in_trouble || told.has_reason(ErrorKind::CaughtUp) || excess_skew_ms(told).is_some() {
        return true;
    }
    let is_silence = |cause: &str| cause == "no_answer" || cause == "no_calls";
    let silences = status.faults.iter().filter(|fault| is_silence(&fault.cause));
    let mut missed = silences.filter_map(|fault| survey.node(fault.peer?));
    missed.any(|peer| peer.told.is_ok())
}
