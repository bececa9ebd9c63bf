//! Whether applications get to the cluster at the addresses that the operator has named.

use crate::facts::{Entrance, Facts, Grpc};
use crate::finding::{Findings, Stage};

/// A member that is down or in trouble also fails at its addresses. So these rules speak only of a cluster that works.
pub(super) fn judge(facts: &Facts, found: &mut Findings) {
    if found.has_cause_of(Stage::Upkeep) {
        return;
    }
    let entrances = &facts.data.entrances;
    for entrance in entrances {
        found.extend(Stage::Identity, stranger(entrance, facts));
        found.extend(Stage::Network, broken_grpc(entrance, entrances));
    }
}

fn stranger(entrance: &Entrance, facts: &Facts) -> Option<String> {
    let members: Vec<_> = facts.survey.nodes.iter().map(|node| &*node.address).collect();
    entrance.has_stranger.then(|| {
        format!(
            "the proxy at {} passes some requests to a node of another cluster, so its clients are refused or see other data: its list of \
             servers must have only the members, {}",
            entrance.address,
            members.join(",")
        )
    })
}

/// Returns a failure that nobody can have intended.
fn broken_grpc(entrance: &Entrance, all: &[Entrance]) -> Option<String> {
    let address = &entrance.grpc_address;
    let does_member_answer = all.iter().any(|it| it.member.is_some() && it.grpc == Grpc::Answers);
    match (&entrance.grpc, entrance.member) {
        (Grpc::Unreached(reason), Some(id)) if does_member_answer => Some(format!(
            "this machine reaches member {id} over HTTP, but not over gRPC at {address} ({reason}), unlike other members: check its \
             setting grpc.listen, and the firewalls on the way to that port"
        )),
        (Grpc::Closes, None) => Some(format!(
            "the proxy takes connections at {address}, but no node answers them, so clients with gRPC cannot connect. If the logs of the \
             nodes say \"the PROXY protocol is refused\", add the address in that line to sources.proxies on all nodes, and restart them \
             one by one. Otherwise check which servers and ports the proxy calls for gRPC"
        )),
        _ => None,
    }
}

/// Returns the addresses without gRPC. An operator can reach the cluster through a tunnel or a proxy that is only for HTTP.
pub(super) fn missing_grpc(all: &[Entrance]) -> Vec<String> {
    let sentence = |entrance: &Entrance| {
        let seen = match &entrance.grpc {
            Grpc::Answers => return None,
            Grpc::Closes => "the connection is closed",
            Grpc::Hangs => "no answer on an open connection",
            Grpc::Unreached(reason) => reason,
        };
        let advice = match entrance.member {
            Some(_) => "open that port in the firewalls",
            None => "let the proxy pass that port on, as the block `stream` of nginx.conf does",
        };
        Some(format!(
            "gRPC does not answer this machine at {} ({seen}). Clients from Nacos 2.0 on need it: if applications use {}, {advice}",
            entrance.grpc_address, entrance.address
        ))
    };
    let open = all.iter().filter(|entrance| broken_grpc(entrance, all).is_none());
    open.filter_map(sentence).collect()
}
