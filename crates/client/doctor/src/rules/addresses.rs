//! Whether each address that the operator has named leads to a member of the one cluster.

use super::reasons::of_start;
use super::silence;
use crate::facts::{Address, Failure, FailureKind, Survey};
use crate::finding::{Findings, Stage};
use crate::report::NodeReport;
use muster_admin_model::details::Obstacle;
use muster_admin_model::sentences::mentions;
use muster_model::ErrorKind;

/// The mark that the survey puts in place of the reasons of a node on loopback, because those blame the other members.
pub(crate) const ON_LOOPBACK: &str = "listens on loopback, so the other members cannot reach it at its member address: start each \
    node with --listen and an address of its machine, and check peer_listen if it is set. If a tunnel forwards to loopback on purpose, \
    read /health/ready";

const RETIRED: &str = "the cluster has removed or replaced it: shut it down, keep its data folder, and take its address out of \
    --server, proxies and clients";

pub(super) fn judge(survey: &Survey, found: &mut Findings) {
    for Address { address, told } in &survey.addresses {
        let member = survey.nodes.iter().find(|node| node.address == *address);
        match (told, member) {
            // The rules about members and their surroundings have judged this node.
            (Ok(_), Some(_)) => {}
            (Err(_), Some(node)) if node.report().is_none_or(NodeReport::is_out_of_files) => {}
            (Ok(told), None) => found.extend(Stage::Identity, of_outsider(address, told, survey)),
            (Err(failure), Some(node)) => found.add(
                Stage::Process,
                format!("member {} runs, but {}", node.id, of_members_address(address, failure)),
            ),
            (Err(failure), None) => {
                let (stage, problem) = of_failure(address, failure, survey);
                found.add(stage, problem);
            }
        }
    }
}

/// Returns `None` for a proxy, and for another name of a member.
fn of_outsider(address: &str, told: &NodeReport, survey: &Survey) -> Option<String> {
    let id = told.id();
    let addresses: Vec<_> = survey.nodes.iter().map(|node| &*node.address).collect();
    let cluster = addresses.join(",");
    if survey.nodes.first().is_some_and(|node| node.is_foreign(told)) {
        return Some(format!(
            "the node at {address} is member {id} of another cluster than {cluster}, so its clients see other data: keep its data \
             folder, and use only the addresses of one cluster in --server, in proxies and in clients"
        ));
    }
    if let Some(duplicate) = told.status.faults.iter().find(|fault| fault.cause == "duplicate") {
        return Some(format!("the node at {address}: {}", duplicate.text));
    }
    if !told.is_retired() && survey.node(id).is_some() {
        return None;
    }
    let others = match survey.reports().is_empty() {
        true => ". To examine the cluster, name one of its members in --server".to_owned(),
        false => format!(". The members are {cluster}"),
    };
    Some(format!("the node at {address} was member {id}, but {RETIRED}{others}"))
}

fn of_members_address(address: &str, failure: &Failure) -> String {
    let reason = &failure.reason;
    match failure.kind {
        FailureKind::Silent(Obstacle::Lookup) => format!(
            "the lookup of its name in {address} fails on this machine ({reason}): check the name servers of this machine"
        ),
        FailureKind::Silent(Obstacle::NoAnswer) => format!("it does not answer a new connection to {address}"),
        FailureKind::Silent(_) => format!(
            "this machine does not reach it at {address} ({reason}): check that this address leads to its machine, its setting listen, \
             and the firewalls on the way to that port"
        ),
        _ => format!("a direct request to {address} fails: {reason}"),
    }
}

fn of_failure(address: &str, failure: &Failure, survey: &Survey) -> (Stage, String) {
    let reason = &failure.reason;
    let has_cluster = !survey.nodes.is_empty();
    // A cluster of one says itself why the others wait.
    let stage_of_waiting = if has_cluster { Stage::Machine } else { Stage::Effect };
    let advice = match has_cluster {
        true => "",
        false => {
            ". A new cluster waits for all nodes in the setting members: start each, and check that setting on all of them"
        }
    };
    match failure.kind {
        _ if reason == ON_LOOPBACK => (Stage::Identity, format!("this node {ON_LOOPBACK}")),
        _ if mentions(reason, ErrorKind::MemberRemoved) => (
            Stage::Identity,
            format!("the node at {address} was a member, but {RETIRED}"),
        ),
        FailureKind::Silent(obstacle) => (Stage::Process, silence::of_address(address, obstacle, reason, survey)),
        FailureKind::Empty => (
            stage_of_waiting,
            format!(
                "the node at {address} runs, but has not joined a cluster: {}{advice}",
                of_start(reason)
            ),
        ),
        FailureKind::Starting => (
            stage_of_waiting,
            format!("the node at {address} is starting: {}", of_start(reason)),
        ),
        FailureKind::Stopping => (stage_of_waiting, format!("the node at {address} is stopping")),
        FailureKind::NoUpstream => (
            Stage::Process,
            format!(
                "the proxy at {address} gets no answer from the nodes ({reason}): run this command with the addresses of the nodes in \
                 --server. If it then finds no problem, check the proxy: its list of servers, that its machine reaches them, and whether \
                 it trusts the authority of the nodes' certificates"
            ),
        ),
        FailureKind::Denied => (
            Stage::Trust,
            format!(
                "the node at {address} refuses the login ({reason}): read its /health/ready, and check that it belongs to the same \
                 cluster as the other addresses"
            ),
        ),
        FailureKind::Unexpected | FailureKind::Unreported => {
            (Stage::Process, format!("{address} sends no report: {reason}"))
        }
    }
}
