//! Whether applications get to the cluster at the addresses that the operator has named.

use crate::facts::{Entrance, Facts, Grpc, Survey};
use crate::finding::{Findings, Stage, members};
use crate::report::NodeReport;
use muster_resolver::split_port;
use std::collections::BTreeSet;

const CLOSES: &str = "the connection is closed";
const HANGS: &str = "no answer on an open connection";
const BEHIND_PROXY: &str =
    "check which servers and ports the proxy calls for gRPC, and the firewalls between the proxy and the nodes";

/// A member that is down, in trouble or full also fails at its addresses. So these rules speak only of a cluster that works.
pub(super) fn judge(facts: &Facts, found: &mut Findings) {
    if found.has_cause_of(Stage::Upkeep) || facts.survey.reports().into_iter().any(is_full) {
        return;
    }
    for entrance in &facts.data.entrances {
        found.extend(Stage::Identity, stranger(entrance, facts));
        match broken_grpc(entrance, facts) {
            Some(problem) => found.add(Stage::Network, problem),
            None => found.note(missing_grpc(entrance)),
        }
    }
}

fn is_full(told: &NodeReport) -> bool {
    let mut metrics = told.metrics.iter();
    metrics
        .any(|(series, used)| series.starts_with("muster_limit_used_ratio") && *used >= super::limits::LIMIT_WARN_FROM)
}

fn stranger(entrance: &Entrance, facts: &Facts) -> Option<String> {
    let members: Vec<_> = facts.survey.nodes.iter().map(|node| &*node.address).collect();
    entrance.has_stranger.then(|| {
        format!(
            "the proxy at {} passes some requests to a node of another cluster, so its clients are refused or see other data: its list of \
             servers must have the members of only one cluster. This command has examined the one with the members {}",
            entrance.address,
            members.join(",")
        )
    })
}

/// Returns a failure that nobody can have intended.
fn broken_grpc(entrance: &Entrance, facts: &Facts) -> Option<String> {
    let address = &entrance.grpc_address;
    let answers = |other: &Entrance| other.member.is_some() && other.grpc == Grpc::Answers;
    let unlike_others = |id: u64, seen: &str| {
        facts.data.entrances.iter().any(answers).then(|| {
            format!(
                "this machine reaches member {id} over HTTP, but not over gRPC at {address} ({seen}), unlike other members: check its \
                 setting grpc.listen, and the firewalls on the way to that port"
            )
        })
    };
    match (&entrance.grpc, entrance.member) {
        (Grpc::Answers, _) => None,
        (Grpc::Unreached(reason), Some(id)) => unlike_others(id, reason),
        (Grpc::Closes, Some(id)) => unlike_others(id, CLOSES),
        (Grpc::Hangs, Some(id)) => unlike_others(id, HANGS),
        (Grpc::Unreached(_), None) => None,
        (Grpc::Hangs, None) => named_proxies(entrance, facts).map(|_| {
            format!("the proxy takes connections at {address}, but no answer comes, so clients with gRPC cannot connect: {BEHIND_PROXY}")
        }),
        (Grpc::Closes, None) => named_proxies(entrance, facts).map(|named| {
            format!(
                "the proxy takes connections at {address}, but no node answers them, so clients with gRPC cannot connect. If \
                 sources.proxies, which is {named}, lacks the address from which the proxy calls, add it on all nodes, and restart them \
                 one by one. Otherwise check which servers and ports the proxy calls for gRPC"
            )
        }),
    }
}

/// Returns `sources.proxies`, if the cluster expects a proxy and this one has the ports of the members. Beside any other port, another
/// program can listen.
fn named_proxies<'a>(entrance: &Entrance, facts: &'a Facts) -> Option<&'a str> {
    let port = |address| split_port(address).map(|(_, port)| port);
    let mut members = facts.survey.nodes.iter();
    let has_their_port = members.any(|node| port(&node.address) == port(&entrance.address));
    let mut reports = facts.survey.reports().into_iter();
    let named = reports.find_map(|told| told.setting("sources.proxies"))?;
    (has_their_port && named != "[]").then_some(named)
}

/// Whether a proxy passes requests to all ready members. It does not if it has kept its old file after a machine was replaced.
pub(super) fn spread(entrance: &Entrance, survey: &Survey) -> Spread {
    let (address, sent) = (&entrance.address, entrance.answered_by.len());
    let answers: Vec<u64> = entrance.answered_by.iter().flatten().copied().collect();
    let called = BTreeSet::from_iter(answers.iter().copied());
    let left_out = members(survey.ready_members().into_iter().filter(|id| !called.contains(id)));
    if sent == 0 || left_out.is_empty() {
        return Spread::Whole;
    }
    // Few answers can miss a member by chance.
    if 2 * answers.len() < sent {
        return Spread::Unknown(format!(
            "only {} of {sent} requests to {address} were answered in time, and none by {left_out}. If that stays so, look for dead \
             machines in the proxy's list of servers",
            answers.len()
        ));
    }
    if called.len() == 1 {
        return Spread::Unknown(format!(
            "all answers at {address} came from {}. That is right for another name of this member, and for a proxy that keeps each \
             client at one node. Any other proxy lacks the addresses of {left_out}",
            members(called)
        ));
    }
    Spread::Partial(format!(
        "none of {sent} requests to the proxy at {address} was answered by {left_out}: give the proxy the addresses of all members, as in \
         the newest nginx.conf of `muster cluster init`, and reload it. If it has them, check the firewalls between the proxy and the nodes"
    ))
}

/// The members to which a proxy passes requests, with what was seen.
pub(super) enum Spread {
    Whole,
    Partial(String),
    Unknown(String),
}

/// Says that an address has no gRPC. That can be on purpose, as with an Ingress.
pub(super) fn missing_grpc(entrance: &Entrance) -> Option<String> {
    let (seen, advice) = match (&entrance.grpc, entrance.member) {
        (Grpc::Answers, _) => return None,
        (Grpc::Unreached(reason), Some(_)) => (&**reason, "open that port in the firewalls"),
        (Grpc::Unreached(reason), None) => (
            &**reason,
            "let the proxy pass that port on, as the block `stream` of nginx.conf does",
        ),
        (Grpc::Closes, None) => (
            CLOSES,
            "check that sources.proxies names the proxy, and which port it calls",
        ),
        (Grpc::Hangs, None) => (HANGS, BEHIND_PROXY),
        (Grpc::Closes, Some(_)) => (CLOSES, "look which program has that port"),
        (Grpc::Hangs, Some(_)) => (HANGS, "look which program has that port"),
    };
    Some(format!(
        "gRPC does not answer this machine at {} ({seen}). If clients from Nacos 2.0 on use {} with their default port for gRPC, {advice}",
        entrance.grpc_address, entrance.address
    ))
}
