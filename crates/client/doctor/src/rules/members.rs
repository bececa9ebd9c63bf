//! Whether the node at each member's address is that member, and has its data.

use super::reasons::of_start;
use super::silence;
use crate::facts::{Failure, FailureKind, Node, Survey};
use crate::finding::{Findings, Stage, members};
use crate::report::NodeReport;
use muster_admin_model::sentences::mentions;
use muster_model::ErrorKind;

pub(super) fn judge(survey: &Survey, found: &mut Findings) {
    for node in &survey.nodes {
        let Node { id, address, .. } = node;
        match &node.told {
            Ok(told) if node.is_foreign(told) => found.add(Stage::Identity, of_stranger(node, told)),
            Ok(told) if told.id() != *id => found.add(
                Stage::Identity,
                format!(
                    "the node at {address} is not member {id}, but has the id {}: keep the data folders as they are. Give each node an \
                     address of its own, and the same one in the setting members of all nodes",
                    told.id()
                ),
            ),
            Ok(told) if told.is_retired() => found.add(
                Stage::Identity,
                format!(
                    "the node at {address} runs on an earlier data folder of member {id}, which another folder has replaced: start member \
                     {id} with its newer folder, and keep this one. Only if the newer folder is lost, start it with an empty folder"
                ),
            ),
            Ok(_) => {}
            Err(failure) => of_failure(node, failure, survey, found),
        }
    }
}

fn of_failure(node: &Node, failure: &Failure, survey: &Survey, found: &mut Findings) {
    let (Node { id, address, .. }, reason) = (node, &failure.reason);
    if !node.is_alive {
        if let Some(refusal) = survey.wrong_node_at(*id) {
            return found.add(Stage::Identity, of_wrong_node(node, failure, &refusal.reason));
        }
        // Its callers name the reason. What answers at its address can be a member of another cluster.
        if survey.nodes.iter().any(|caller| caller.cannot_use(*id)) {
            return;
        }
    }
    let problem = match failure.kind {
        FailureKind::Empty => format!("member {id} runs, but has not joined the cluster: {}", of_start(reason)),
        // Waiting does not help such a node.
        FailureKind::Starting if mentions(reason, ErrorKind::MemberUnusable) => {
            return found.add(Stage::Trust, format!("member {id}: {}", of_start(reason)));
        }
        FailureKind::Starting if mentions(reason, ErrorKind::DiskFull) => format!("member {id}: {}", of_start(reason)),
        FailureKind::Starting => format!(
            "member {id} is starting: wait until it is ready. It says: {}",
            of_start(reason)
        ),
        FailureKind::Stopping => format!("member {id} is stopping: start it again when it has ended"),
        FailureKind::Denied => format!(
            "member {id} refuses the login that the others accept ({reason}): read /health/ready at {address}, which needs no login"
        ),
        // The findings about its links say why.
        FailureKind::Unreported if !node.is_alive && is_called_in_vain(*id, survey) => return,
        FailureKind::Unreported => format!("member {id} runs, but sends no report: {}", of_start(reason)),
        FailureKind::Unexpected | FailureKind::NoUpstream => {
            format!(
                "a program answers at {address}, but member {id} sends no report ({}): look which program listens at that port, and read \
                 the log of member {id}",
                reason.lines().next().unwrap_or_default()
            )
        }
        FailureKind::Silent(obstacle) => silence::of_member(node, obstacle, reason, survey),
    };
    found.add(Stage::Process, problem);
}

/// For a node that sends no report, usually because it has other users.
fn of_wrong_node(node: &Node, failure: &Failure, refusal: &str) -> String {
    let Node { id, address, .. } = node;
    let own_words = match failure.kind {
        FailureKind::Unreported | FailureKind::Starting | FailureKind::Empty => {
            &format!(". It says: {}", of_start(&failure.reason))
        }
        _ => "",
    };
    format!(
        "the node at {address} is not member {id} ({refusal}): keep the data folder that it uses, and start member {id} with its own \
         settings and data folder. Only if that folder is lost, start it with its own settings and a new, empty folder{own_words}"
    )
}

fn is_called_in_vain(id: u64, survey: &Survey) -> bool {
    let mut faults = survey.reports().into_iter().flat_map(|told| &told.status.faults);
    faults.any(|fault| fault.peer == Some(id))
}

fn of_stranger(node: &Node, told: &NodeReport) -> String {
    let Node { id, address, .. } = node;
    let is_alone = told.members().len() <= 1;
    if is_alone && told.id() == *id {
        return format!(
            "the node at {address} is not member {id}, but a cluster of its own. If it is meant to be alone, leave it running, and start \
             member {id} at another address. Otherwise start it with the data folder of member {id} and the setting members. Only if that \
             folder is lost, start it with a new, empty folder, and keep the present one: see \"A node lost its disk\" in the runbook"
        );
    }
    format!(
        "the node at {address} is not member {id}, but member {} of another cluster, which may need it: keep its data folder. Start member \
         {id} with its own data folder, at an address that no other node has",
        told.id()
    )
}

/// Names the members without data, if the other voters are no majority.
pub(super) fn lost_majority(survey: &Survey) -> Option<String> {
    let listed = survey.reports().into_iter().next()?.members();
    let is_voter = |node: &&Node| listed.iter().any(|member| member.id == node.id && member.voter);
    let is_empty = |node: &&Node| matches!(&node.told, Err(failure) if failure.kind == FailureKind::Empty);
    let (empty, others): (Vec<_>, Vec<_>) = survey.nodes.iter().filter(is_voter).partition(is_empty);
    if empty.is_empty() || empty.len() < others.len() {
        return None;
    }
    Some(format!(
        "there is no majority, because the data folder of {empty} is empty, and waiting does not help. The only known copy is at \
         {others}: keep it. Check the setting data_dir and the mounts of {empty}, and start each with the folder that it had. Only if these \
         folders are lost, save the data with `muster snapshot save FILE --without-leader`, and restore that file into a new cluster. See \
         \"A majority of the nodes is lost\" in the runbook",
        empty = members(empty.iter().map(|node| node.id)),
        others = members(others.iter().map(|node| node.id))
    ))
}

/// Returns the words of a member that knows why a running majority elects no leader.
pub(super) fn missing_writes(survey: &Survey) -> Option<String> {
    // Then that member is cut off, together with retired machines. Its advice would make a second leader.
    if survey.has_leader() {
        return None;
    }
    let reports = survey.reports();
    let mut faults = reports.into_iter().flat_map(|told| &told.status.faults);
    let missing = faults.find(|fault| fault.cause == "missing_writes")?;
    Some(missing.text.clone())
}
