//! Judges the answers of the members: what is wrong with the cluster, and what to do. It does no I/O.
//!
//! Invariant: no sentence makes the operator give up data or a vote that may be intact. A wrong address, id or folder looks like lost data
//! from here, and the node at a wrong address can be a healthy member of another cluster. So a sentence names the remedy that loses nothing
//! first. A removal or an empty folder follows only behind "only if", and with the condition that makes it the only way.

use super::answers::{Failure, FailureKind, Node, NodeReport};
use super::symptoms;
use muster_sdk::answers::Fault;
use std::collections::BTreeSet;

#[cfg(test)]
mod tests;

/// What runs at the address of a member.
#[derive(Clone, Copy)]
enum Occupant<'a> {
    Member(&'a NodeReport),
    /// A node with another id, which may belong to this cluster.
    OtherMember(u64),
    /// A node of another cluster.
    Stranger(&'a NodeReport),
    /// It runs without the data of the cluster.
    Empty(&'a str),
    /// It runs, but has not answered this command.
    Busy(&'a str),
    Down(&'a str),
}

fn occupant(node: &Node) -> Occupant<'_> {
    match &node.told {
        Ok(told) if is_foreign(node, told) => Occupant::Stranger(told),
        Ok(told) if told.status.local != node.id => Occupant::OtherMember(told.status.local),
        Ok(told) => Occupant::Member(told),
        Err(Failure { kind, reason }) => match kind {
            FailureKind::Empty => Occupant::Empty(reason),
            FailureKind::Starting => Occupant::Busy(reason),
            FailureKind::Other if node.is_alive => Occupant::Busy(reason),
            FailureKind::Other => Occupant::Down(reason),
        },
    }
}

/// Whether `told`, which has come from the address of `node`, is the report of another cluster.
fn is_foreign(node: &Node, told: &NodeReport) -> bool {
    if !node.is_alive && told.has_fault("second_cluster") {
        return true;
    }
    match (node.cluster_id.as_deref(), told.cluster_id()) {
        (Some(own), Some(theirs)) => own != theirs,
        _ => false,
    }
}

/// Returns the reports of the members, without those of other nodes at their addresses.
pub(super) fn reports(nodes: &[Node]) -> Vec<&NodeReport> {
    let report = |node| match occupant(node) {
        Occupant::Member(told) => Some(told),
        _ => None,
    };
    nodes.iter().filter_map(report).collect()
}

/// Whether a fault may have just begun or ended, so that a second look is needed. At its beginning, writes fail at healthy members too,
/// and no member has named the cause yet. After a restart, the members need a moment to notice each other.
pub(super) fn is_unsettled(nodes: &[Node]) -> bool {
    let mut answers = nodes.iter().filter_map(|node| node.told.as_ref().ok());
    let has_leader = answers.any(|told| told.status.leader.is_some());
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
    if let Some(problem) = lost_majority(nodes).or_else(|| missing_writes(nodes)) {
        return vec![problem];
    }
    let reports = reports(nodes);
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
    let members = &reports(nodes).into_iter().next()?.status.members;
    let is_voter = |node: &&Node| members.iter().any(|member| member.id == node.id && member.voter);
    let is_empty = |node: &&Node| matches!(occupant(node), Occupant::Empty(_));
    let (empty, others): (Vec<_>, Vec<_>) = nodes.iter().filter(is_voter).partition(is_empty);
    if empty.is_empty() || empty.len() < others.len() {
        return None;
    }
    Some(format!(
        "there is no majority, because the data folder of {empty} is empty, and waiting does not help. The only known copy is at \
         {others}: keep it. Check the setting data_dir and the mounts of {empty}, and start each with the folder that it had. Only if these \
         folders are lost, save the data with `muster snapshot save FILE --without-leader`, and restore that file into a new cluster. See \
         \"A majority of the nodes is lost\" in the runbook",
        empty = names(&empty),
        others = names(&others)
    ))
}

/// Returns the words of a member that knows why a running majority elects no leader.
fn missing_writes(nodes: &[Node]) -> Option<String> {
    let reports = reports(nodes);
    // Then that member is cut off, together with retired machines. Its advice would make a second leader.
    if reports.iter().any(|told| told.status.leader.is_some()) {
        return None;
    }
    let mut faults = reports.into_iter().flat_map(|told| &told.status.faults);
    let missing = faults.find(|fault| fault.cause == "missing_writes")?;
    Some(missing.text.clone())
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

/// Whether another sentence names `fault`: that about a full disk or missing writes, or that about a member which is down.
fn is_named_elsewhere(fault: &Fault, nodes: &[Node]) -> bool {
    match fault.cause.as_str() {
        "disk_full" | "missing_writes" => true,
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
    let network = format!(
        "start the nodes that do not run, and check that the nodes reach each other at {}",
        addresses.join(", ")
    );
    // A node that reaches a majority has a network that works.
    let is_slowed_by = |cause| reports.iter().any(|told| told.status.quorum && told.has_fault(cause));
    let advice = if reports.iter().any(|told| told.has_fault("refused")) {
        // A node that refuses a call runs, and its network works.
        format!(
            "check the settings data_dir, members and peer of the nodes that refuse calls, and keep their folders. Then {network}"
        )
    } else if is_slowed_by("slow_disk") {
        "a majority of the nodes runs, but slow disks delay the election. Check the disks".to_owned()
    } else if is_slowed_by("cpu_starved") {
        "a majority of the nodes runs, but too little CPU time delays the election. Check the CPU limits".to_owned()
    } else {
        network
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
            "the nodes run different versions, {}: upgrade the older nodes",
            versions.join(" and ")
        )
    })
}

fn of_node(node: &Node, nodes: &[Node], now_seconds: u64) -> Vec<String> {
    let Node { id, address, .. } = node;
    let is_refused = !node.is_alive && nodes.iter().any(|caller| caller.cannot_use(*id));
    let problem = match occupant(node) {
        Occupant::Stranger(told) => of_stranger(node, told),
        Occupant::OtherMember(other) => format!(
            "the node at {address} is not member {id}, but has the id {other}: keep the data folders as they are. Give each node an address \
             of its own, and the same one in the setting members of all nodes"
        ),
        // Its callers name the reason. What answers at its address can be a member of another cluster.
        _ if is_refused => return Vec::new(),
        Occupant::Member(told) => {
            let mut problems = symptoms::of_member(*id, told, now_seconds);
            problems.extend(faults(*id, told, nodes));
            return problems;
        }
        Occupant::Empty(reason) => format!("member {id} runs, but has not joined the cluster ({reason})"),
        Occupant::Busy(reason) => format!(
            "member {id} runs, but does not answer this command ({reason}): wait until it is ready, or run the command on a \
             machine that reaches {address}"
        ),
        Occupant::Down(reason) if may_remove(nodes) => format!(
            "member {id} at {address} does not answer ({reason}): start it. Only if it is gone for good, remove it with \
             `muster cluster remove {id}`"
        ),
        Occupant::Down(reason) => format!("member {id} at {address} does not answer ({reason}): start it"),
    };
    vec![problem]
}

fn of_stranger(node: &Node, told: &NodeReport) -> String {
    let Node { id, address, .. } = node;
    let is_alone = told.status.members.len() <= 1;
    if is_alone && told.status.local == *id {
        return format!(
            "the node at {address} is not member {id}, but a cluster of its own. If it is meant to be alone, leave it running, and start \
             member {id} at another address. Otherwise start it with the data folder of member {id} and the setting members. Only if that \
             folder is lost, start it with a new, empty folder, and keep the present one: see \"A node lost its disk\" in the runbook"
        );
    }
    format!(
        "the node at {address} is not member {id}, but member {} of another cluster, which may need it: keep its data folder. Start member \
         {id} with its own data folder, at an address that no other node has",
        told.status.local
    )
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
    let reports = reports(nodes);
    let has_leader = reports
        .iter()
        .any(|told| told.status.ready && told.status.leader.is_some());
    has_leader && !reports.into_iter().any(NodeReport::is_in_doubt)
}
