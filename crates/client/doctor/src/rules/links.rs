//! The faults between two members.

use crate::facts::{FailureKind, Survey};
use crate::finding::{Findings, Stage, members};
use crate::report::NodeReport;
use muster_admin_model::answers::Fault;
use muster_admin_model::details::Obstacle;
use muster_model::ErrorKind;
use std::collections::BTreeSet;

/// A fault that `from` reports about its link to `to`.
struct Link<'a> {
    from: &'a NodeReport,
    to: u64,
    fault: &'a Fault,
}

impl Link<'_> {
    fn obstacle(&self) -> Option<Obstacle> {
        Some(self.from.failed_call(self.to)?.obstacle)
    }

    fn quote(&self) -> String {
        format!("member {}: {}", self.from.id(), self.fault.text)
    }
}

pub(super) fn judge(survey: &Survey, found: &mut Findings) {
    let mut links = Vec::new();
    for from in survey.reports().into_iter().filter(|told| !told.is_retired()) {
        for fault in &from.status.faults {
            links.extend(fault.peer.map(|to| Link { from, to, fault }));
        }
    }
    let (refusals, faults): (Vec<_>, Vec<_>) = links.iter().partition(|link| link.fault.cause == "refused");
    judge_refusals(&refusals, survey, found);

    let is_open = |link: &&Link| {
        does_peer_serve(link, survey) && !is_left_by_restart(link, survey) && !is_told_by_caller(link, &links)
    };
    let faults: Vec<_> = faults.into_iter().filter(is_open).collect();
    let mut problems: Vec<_> = faults.iter().map(|link| of_network(link, survey)).collect();
    if let (Some(id), Some(first)) = (common_end(&faults), problems.first_mut()) {
        *first =
            format!("all links with a fault lead to member {id}, so begin with its machine. One is that of {first}");
    }
    found.extend(Stage::Network, problems);
}

/// A member that is down, starts or is another node has a finding of its own.
fn does_peer_serve(link: &Link, survey: &Survey) -> bool {
    survey.node(link.to).is_some_and(|peer| match &peer.told {
        Ok(_) => peer
            .report()
            .is_some_and(|told| !told.is_retired() && !told.has_reason(ErrorKind::Stopping)),
        Err(failure) => failure.kind == FailureKind::Unreported,
    })
}

/// A node reports the silence of a member for some seconds after it has ended.
fn is_left_by_restart(link: &Link, survey: &Survey) -> bool {
    let peer = survey.node(link.to).and_then(|peer| peer.report());
    let has_restarted = link.from.is_young() || peer.is_some_and(NodeReport::is_young);
    has_restarted && link.from.details.is_some() && link.obstacle().is_none()
}

/// The caller knows why its calls fail, and the receiver only misses them.
fn is_told_by_caller(link: &Link, links: &[Link]) -> bool {
    let mut reverse = links
        .iter()
        .filter(|other| other.from.id() == link.to && other.to == link.from.id());
    link.fault.cause == "no_calls" && reverse.any(|other| other.fault.cause != "no_calls")
}

fn judge_refusals(refusals: &[&Link], survey: &Survey, found: &mut Findings) {
    let open = refusals.iter().copied().filter(|link| !is_explained(link, survey));
    let (untrusted, others): (Vec<_>, Vec<_>) = open.partition(|link| link.obstacle() == Some(Obstacle::Untrusted));
    match common_end(&untrusted) {
        Some(id) => found.add(Stage::Trust, of_outcast(id, &untrusted)),
        None => found.extend(Stage::Trust, untrusted.iter().map(|link| link.quote())),
    }
    found.extend(Stage::Trust, others.iter().map(|link| link.quote()));
}

/// Whether a finding about the other node, or about its `cluster_name`, gives the reason of a refusal.
fn is_explained(link: &Link, survey: &Survey) -> bool {
    let Some(peer) = survey.node(link.to) else {
        return false;
    };
    if peer.told.is_err() {
        return !peer.is_alive && survey.wrong_node_at(peer.id).is_some();
    }
    let Some(told) = peer.report() else {
        return true;
    };
    let names = told.setting("cluster_name").zip(link.from.setting("cluster_name"));
    told.is_retired() || names.is_some_and(|(one, other)| one != other)
}

/// For the one member with which several others have no key or authority in common.
fn of_outcast(id: u64, untrusted: &[&Link]) -> String {
    let ends = untrusted.iter().flat_map(|link| [link.from.id(), link.to]);
    let others = members(ends.filter(|end| *end != id).collect::<BTreeSet<_>>());
    let witness = untrusted.iter().find(|link| link.to == id).unwrap_or(&untrusted[0]);
    if witness.from.setting("peer.proof") == Some("cluster key") {
        return format!(
            "member {id} does not have the cluster key of {others}, so they refuse each other's calls: copy their file \
             peer.cluster_key to member {id}, and restart member {id}"
        );
    }
    format!(
        "member {id} and {others} refuse each other's calls: compare the section [peer] and its files at member {id} with theirs, and \
         restart member {id}. One refusal is that of {}",
        witness.quote()
    )
}

/// For a link to a member that runs.
fn of_network(link: &Link, survey: &Survey) -> String {
    let (from, to) = (link.from.id(), link.to);
    if link.fault.cause != "no_answer" {
        return link.quote();
    }
    let listed = link.from.members().iter().find(|member| member.id == to);
    let address = listed.map_or("its port for members", |member| &member.peer_address);
    let what = match link.from.failed_call(to) {
        Some(call) if call.obstacle == Obstacle::Lookup => format!(
            "because the lookup of that name fails ({}): check its DNS record, and the name servers of member {from}",
            call.reason
        ),
        Some(call) if call.obstacle == Obstacle::Refused => format!(
            "because the connection is refused, although member {to} runs: check that this address leads to its machine and to its \
             peer_listen, and that no firewall blocks this port"
        ),
        _ if survey.is_slow(from) || survey.is_slow(to) => {
            "and this command gets slow answers there too: look at the load of both machines first".to_owned()
        }
        _ => format!(
            "although member {to} runs: check that no firewall blocks this port, and that this address leads to its machine"
        ),
    };
    format!("member {from}: calls to member {to} at {address} fail, {what}")
}

/// Returns the member that is at one end of all links, if there are several.
fn common_end(links: &[&Link]) -> Option<u64> {
    let pairs = links.iter().map(|link| BTreeSet::from([link.from.id(), link.to]));
    let pairs: BTreeSet<_> = pairs.collect();
    if pairs.len() < 2 {
        return None;
    }
    let mut ends = pairs.first()?.iter().copied();
    ends.find(|end| pairs.iter().all(|pair| pair.contains(end)))
}
