//! Says why nothing answers at an address, from the step at which the calls fail.

use crate::facts::{Node, Survey};
use muster_admin_model::details::Obstacle;
use muster_model::ErrorKind;

const CLOSES_PORTS: &str =
    "A node also refuses connections while it is at its limit of open files, and its log says so";

/// `own` is what the examiner has met at the member's address.
pub(super) fn of_member(node: &Node, own: Obstacle, reason: &str, survey: &Survey) -> String {
    let Node { id, address, .. } = node;
    // With a long membership.dead_after_ms, a member counts as alive long after its last answer.
    let reports = survey.reports();
    let is_missed_by_all = !reports.is_empty() && reports.iter().all(|told| told.failed_call(*id).is_some());
    if node.is_alive && !is_missed_by_all {
        return of_living(node, own, reason, survey);
    }
    if node.is_alive && own == Obstacle::NoAnswer {
        return format!(
            "member {id} at {address} does not answer: its machine accepts the connection, but calls of the other members fail too. If \
             the process is stopped or frozen, resume it. If it runs, it takes no new connection: read its log, and compare its open \
             files with its limit"
        );
    }
    // A node closes only its ports for clients.
    let calls = reports.iter().filter_map(|told| told.failed_call(*id));
    let is_peer_port_open = calls.map(|call| call.obstacle).all(|it| it == Obstacle::NoAnswer);
    if node.is_alive && own == Obstacle::Refused && is_peer_port_open {
        return format!(
            "member {id} at {address} does not answer: it refuses the connection, and calls of the other members hang. Read its log, and \
             compare its open files with its limit"
        );
    }
    let (obstacle, seen) = weigh(node, own, reason, survey);
    let removal = match may_remove(survey) {
        true => &format!(". Only if it is gone for good, remove it with `muster cluster remove {id}`"),
        false => "",
    };
    let what = match obstacle {
        Obstacle::Refused => format!(
            "its machine refuses the connection. If the node does not run, start it; if it ends again, the last line of its log says why. \
             If it runs, it listens on another address, as with the packaged settings: restart it with the settings of member \
             {id}. {CLOSES_PORTS}{removal}"
        ),
        Obstacle::NoAnswer => {
            "its machine accepts the connection, but the process hangs: resume it if it is stopped or frozen, or \
                               else kill it and start it again"
                .to_owned()
        }
        Obstacle::ConnectTimeout | Obstacle::NoRoute => format!(
            "nothing comes back from its machine ({seen}). Check that the machine is on, that this is its address, and that the network \
             and firewalls let the other members reach it{removal}"
        ),
        Obstacle::Lookup => format!(
            "the lookup of its host name fails ({seen}): check the DNS record of that name, and the name servers of the other members"
        ),
        _ => format!("{seen}. Look whether it runs, and read its log{removal}"),
    };
    format!("member {id} at {address} does not answer: {what}")
}

/// Returns the failure that says most about a member, with its text.
fn weigh<'a>(node: &Node, own: Obstacle, reason: &'a str, survey: &'a Survey) -> (Obstacle, &'a str) {
    let reports = survey.reports();
    let calls = reports.into_iter().filter_map(|told| told.failed_call(node.id));
    let calls: Vec<_> = calls.map(|call| (call.obstacle, &*call.reason)).collect();
    let of_members = |wanted: &[Obstacle]| calls.iter().find(|(obstacle, _)| wanted.contains(obstacle)).copied();
    // The examiner can be outside of the members' network, so they know better whether the name and the port exist.
    if let Some(decisive) = of_members(&[Obstacle::Refused]).or_else(|| of_members(&[Obstacle::Lookup])) {
        return decisive;
    }
    let lost_packets = of_members(&[Obstacle::ConnectTimeout, Obstacle::NoRoute]);
    match own {
        Obstacle::NoAnswer | Obstacle::Refused => lost_packets.unwrap_or((own, reason)),
        // A call on an old connection gets no answer from a dead machine either, so `NoAnswer` of a member shows no hung process.
        Obstacle::ConnectTimeout | Obstacle::NoRoute => (own, reason),
        _ => lost_packets.unwrap_or((Obstacle::Other, reason)),
    }
}

/// For a member that still answers the pings of the others, which carry its problems.
fn of_living(node: &Node, own: Obstacle, reason: &str, survey: &Survey) -> String {
    let reports = survey.reports();
    let mut views = reports.iter().flat_map(|told| told.members());
    let advice = match views.find(|seen| seen.id == node.id && !seen.reasons.is_empty()) {
        Some(seen) => format!("It tells them: {}", seen.reasons.join("; ")),
        None if matches!(own, Obstacle::NoAnswer | Obstacle::Refused) => {
            "It takes no new connection: read its log, and compare its open files with its limit".to_owned()
        }
        None => "Read its log, and look at the load of its machine".to_owned(),
    };
    format!(
        "member {} runs and answers the other members, but sends no report ({reason}). {advice}",
        node.id
    )
}

/// For an address that the operator has named.
pub(super) fn of_address(address: &str, obstacle: Obstacle, reason: &str, survey: &Survey) -> String {
    let what = match obstacle {
        Obstacle::Lookup => format!(
            "the lookup of its host name fails on this machine ({reason}): check the name, and the name servers of this machine"
        ),
        Obstacle::Refused => format!(
            "its machine refuses the connection, so nothing listens there. Start the node or the proxy, or correct the address. A node \
             with the packaged settings listens only on loopback: restart it with its own settings. {CLOSES_PORTS}"
        ),
        Obstacle::NoAnswer => "its machine accepts the connection, but no answer comes. A proxy may be waiting for its nodes: run this \
                               command with their addresses in --server. If it is no proxy, or they answer, the program there hangs: resume \
                               it if it is stopped or frozen, or else restart it"
            .to_owned(),
        Obstacle::ConnectTimeout | Obstacle::NoRoute => format!(
            "nothing comes back from its machine ({reason}). Check the address, that the machine is on, and that the network and \
             firewalls let this machine reach that port"
        ),
        _ => reason.to_owned(),
    };
    if survey.reports().is_empty() {
        return format!("{address} does not answer this command: {what}");
    }
    // The cluster does not keep the addresses of removed members, so this one can also be a proxy, or another name of a member.
    let members: Vec<_> = survey.nodes.iter().map(|node| &*node.address).collect();
    format!(
        "{address} does not answer this command, and the members are {}. If the address was that of a removed member, take it out of \
         --server, proxies and clients. Otherwise: {what}",
        members.join(",")
    )
}

/// A removal needs a leader. While a log is in doubt, the stopped member may have the only copy of some writes.
fn may_remove(survey: &Survey) -> bool {
    let reports = survey.reports();
    let has_leader = reports
        .iter()
        .any(|told| told.status.ready && told.status.leader.is_some());
    has_leader && !reports.iter().any(|told| told.has_reason(ErrorKind::LogInDoubt))
}
