//! Judges the answers of the members: what is wrong with the cluster, and what to do. It does no I/O.

use super::answers::{Failure, FailureKind, Node, NodeReport};
use super::symptoms;
use muster_sdk::answers::Fault;
use std::collections::BTreeSet;

#[cfg(test)]
mod tests;

/// What runs at the address of a member.
#[derive(Clone, Copy)]
enum Standing<'a> {
    Member(&'a NodeReport),
    /// A node of another cluster.
    Stranger,
    /// It runs without the data of the cluster.
    Empty(&'a str),
    /// It runs, but has not answered this command.
    Busy(&'a str),
    Down(&'a str),
}

fn standing(node: &Node) -> Standing<'_> {
    match &node.told {
        Ok(told) if told.status.local != node.id => Standing::Stranger,
        Ok(told) if !node.is_alive && told.has_fault("second_cluster") => Standing::Stranger,
        Ok(told) => Standing::Member(told),
        Err(Failure { kind, reason }) => match kind {
            FailureKind::Empty => Standing::Empty(reason),
            FailureKind::Starting => Standing::Busy(reason),
            FailureKind::Other if node.is_alive => Standing::Busy(reason),
            FailureKind::Other => Standing::Down(reason),
        },
    }
}

/// Returns the report of a member, unless it comes from another node at its address.
pub(super) fn report_of(node: &Node) -> Option<&NodeReport> {
    match standing(node) {
        Standing::Member(told) => Some(told),
        _ => None,
    }
}

/// Whether a fault may have just begun or ended, so that a second look is needed. At its beginning, writes fail at healthy members too,
/// and no member has named the cause yet. After a restart, the members need a moment to notice each other.
pub(super) fn is_unsettled(nodes: &[Node]) -> bool {
    let mut reports = nodes.iter().filter_map(|node| node.told.as_ref().ok());
    let has_leader = reports.any(|told| told.status.leader.is_some());
    has_leader && nodes.iter().any(|node| has_passing_symptom(node, nodes))
}

fn has_passing_symptom(node: &Node, nodes: &[Node]) -> bool {
    let told = match &node.told {
        Ok(told) => told,
        Err(failure) => return node.is_alive || failure.kind != FailureKind::Other,
    };
    if told.write_error.is_some() || !told.status.quorum {
        return true;
    }
    let unanswered = told.status.faults.iter().filter(|fault| fault.cause == "no_answer");
    let mut missed = unanswered.filter_map(|fault| peer_of(fault, nodes));
    missed.any(|peer| peer.told.is_ok())
}

fn peer_of<'a>(fault: &Fault, nodes: &'a [Node]) -> Option<&'a Node> {
    nodes.iter().find(|node| Some(node.id) == fault.peer)
}

/// Returns a sentence for each problem. Those of the whole cluster come first.
pub(super) fn problems(nodes: &[Node], now_seconds: u64) -> Vec<String> {
    // Every other problem follows from this one.
    if let Some(problem) = lost_majority(nodes) {
        return vec![problem];
    }
    let reports: Vec<_> = nodes.iter().filter_map(report_of).collect();
    let mut problems = Vec::new();
    if let Some(id) = common_end(&reports, nodes) {
        problems.push(format!(
            "all links with a fault lead to member {id}: begin with its machine, and its firewall in both directions"
        ));
    }
    if reports.iter().any(|told| told.status.leader.is_some()) {
        problems.extend(reports.iter().filter_map(|told| failed_write(told)));
    } else {
        problems.extend(without_leader(&reports));
    }
    problems.extend(held_instances(&reports));
    problems.extend(mixed_versions(&reports));
    for node in nodes {
        problems.extend(of_node(node, nodes, now_seconds));
    }
    problems
}

/// Names the members without data, if the other voters are no majority.
fn lost_majority(nodes: &[Node]) -> Option<String> {
    let members = &nodes.iter().find_map(report_of)?.status.members;
    let is_voter = |node: &&Node| members.iter().any(|member| member.id == node.id && member.voter);
    let is_empty = |node: &&Node| matches!(standing(node), Standing::Empty(_));
    let (empty, others): (Vec<_>, Vec<_>) = nodes.iter().filter(is_voter).partition(is_empty);
    if empty.is_empty() || empty.len() < others.len() {
        return None;
    }
    Some(format!(
        "the data of {} is gone, so there is no majority, and waiting does not help. The only copy is at {}: keep it, save it \
         with `muster snapshot save FILE --without-leader`, and restore that file into a new cluster. See \"A majority of the \
         nodes is lost\" in the runbook",
        names(&empty),
        names(&others)
    ))
}

fn names(nodes: &[&Node]) -> String {
    let names: Vec<_> = nodes.iter().map(|node| format!("member {}", node.id)).collect();
    names.join(" and ")
}

/// Returns the member that is at one end of all links with a fault, if there are several such links.
fn common_end(reports: &[&NodeReport], nodes: &[Node]) -> Option<u64> {
    let mut links = BTreeSet::new();
    for told in reports {
        for fault in &told.status.faults {
            let is_of_network = fault.cause != "refused" && !is_named_elsewhere(fault, nodes);
            if is_of_network && let Some(peer) = fault.peer {
                links.insert(BTreeSet::from([told.status.local, peer]));
            }
        }
    }
    if links.len() < 2 {
        return None;
    }
    let mut ends = links.first()?.iter().copied();
    ends.find(|end| links.iter().all(|link| link.contains(end)))
}

/// Whether another sentence names `fault`: that about a full disk, or that about a member which is down.
fn is_named_elsewhere(fault: &Fault, nodes: &[Node]) -> bool {
    match fault.cause.as_str() {
        "disk_full" => true,
        "refused" => false,
        _ => peer_of(fault, nodes).is_some_and(|peer| !peer.is_alive && peer.told.is_err()),
    }
}

fn failed_write(told: &NodeReport) -> Option<String> {
    let error = told.write_error.as_ref()?;
    Some(format!(
        "a persistent write at member {} has failed: {error}",
        told.status.local
    ))
}

fn without_leader(reports: &[&NodeReport]) -> Vec<String> {
    let Some(first) = reports.first() else {
        return Vec::new();
    };
    let addresses: Vec<_> = first
        .status
        .members
        .iter()
        .map(|member| &*member.peer_address)
        .collect();
    let mut problems = vec![format!(
        "there is no leader, so persistent writes are refused: start the nodes that do not run, and check that the nodes \
         reach each other at {}",
        addresses.join(", ")
    )];
    let newest = reports.iter().map(|told| told.status.applied_index).max();
    for status in reports.iter().map(|told| &told.status) {
        if status.ready && Some(status.applied_index) < newest {
            problems.push(format!(
                "member {} serves older data and permissions than another one: stop it if the leader does not come back soon",
                status.local
            ));
        }
    }
    problems
}

fn held_instances(reports: &[&NodeReport]) -> Option<String> {
    let held = reports.iter().map(|told| told.status.held_instances).max()?;
    (held > 0).then(|| {
        format!(
            "{held} instances have become silent at the same time, and are removed soon: check the network and the load \
             balancers between the clients and the nodes"
        )
    })
}

fn mixed_versions(reports: &[&NodeReport]) -> Option<String> {
    let versions: BTreeSet<_> = reports.iter().map(|told| &*told.status.version).collect();
    let versions = Vec::from_iter(versions);
    (versions.len() > 1).then(|| {
        format!(
            "the nodes run different versions, {}: finish the upgrade",
            versions.join(" and ")
        )
    })
}

fn of_node(node: &Node, nodes: &[Node], now_seconds: u64) -> Vec<String> {
    let Node { id, address, .. } = node;
    let is_refused = !node.is_alive && nodes.iter().any(|caller| caller.cannot_use(*id));
    let problem = match standing(node) {
        Standing::Stranger => format!(
            "the node at {address} is not member {id}, but belongs to another cluster: stop it. If it is member {id} without its \
             data, move its data folder away, and see \"A node lost its disk\" in the runbook"
        ),
        // Its callers name the reason. What answers at its address can be a member of another cluster.
        _ if is_refused => return Vec::new(),
        Standing::Member(told) => {
            let mut problems = symptoms::of_member(*id, told, now_seconds);
            problems.extend(faults(*id, told, nodes));
            return problems;
        }
        Standing::Empty(reason) => format!("member {id} runs, but has not joined the cluster ({reason})"),
        Standing::Busy(reason) => format!(
            "member {id} runs, but does not answer this command ({reason}): wait until it is ready, or run the command on a \
             machine that reaches {address}"
        ),
        Standing::Down(reason) if may_remove(nodes) => format!(
            "member {id} at {address} does not answer ({reason}): start it, or remove it with `muster cluster remove {id}`"
        ),
        Standing::Down(reason) => format!("member {id} at {address} does not answer ({reason}): start it"),
    };
    vec![problem]
}

/// Returns the faults of member `id` that no other sentence explains.
fn faults(id: u64, told: &NodeReport, nodes: &[Node]) -> Vec<String> {
    let mut problems = Vec::new();
    for fault in &told.status.faults {
        let peer_says_why = fault.cause == "no_calls" && peer_of(fault, nodes).is_some_and(|peer| peer.cannot_use(id));
        if !peer_says_why && !is_named_elsewhere(fault, nodes) {
            problems.push(format!("member {id}: {}", fault.text));
        }
    }
    problems
}

/// A removal needs a leader. While a log is in doubt, the stopped member may have the only copy of some writes.
fn may_remove(nodes: &[Node]) -> bool {
    let reports = || nodes.iter().filter_map(report_of);
    let has_leader = reports().any(|told| told.status.ready && told.status.leader.is_some());
    has_leader && !reports().any(NodeReport::is_in_doubt)
}
