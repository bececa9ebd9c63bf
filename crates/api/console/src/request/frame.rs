//! Fills the frame of a page for its visitor: navigation, search and the state of the cluster.

use super::key::namespace_parameter;
use super::namespace::{finder, listed_namespace, reading};
use super::visit::{Visit, here, may, options, page_name, signed_in, visitor};
use crate::html::comparison::Comparison;
use crate::html::frame::{ClusterStrip, Frame, Section, Visitor};
use muster_auth::Mode;
use muster_config::{Proposal, ProposalState};
use muster_http::endpoint::ADMIN_READ;
use muster_model::{MemberId, NamespaceId, Resource};
use muster_operations::subscribers::whole_ms;

pub(crate) fn frame(call: &Visit, current: Option<Section>) -> Frame {
    let namespace = listed_namespace(call).unwrap_or_else(|_| NamespaceId::public());
    frame_in(call, current, &namespace)
}

/// The frame of a page whose address does not name its namespace.
pub(crate) fn frame_in(call: &Visit, current: Option<Section>, namespace: &NamespaceId) -> Frame {
    let visitor = visitor(call);
    let is_stranger = visitor == Visitor::SignedOut && call.server.config.access == Mode::Enforced;
    let has_finder = !is_stranger && page_name(call) != "sign-in";
    Frame {
        options: options(&call.headers),
        sections: if is_stranger { Vec::new() } else { sections(call) },
        current,
        // Behind a proxy, the address can be an internal one.
        label: if is_stranger {
            call.label.clone()
        } else {
            call.label_or_address()
        },
        namespace: namespace_parameter(namespace.as_str()).1.to_owned(),
        waiting_proposals: if is_stranger { 0 } else { waiting_proposals(call) },
        cluster: (!is_stranger).then(|| cluster(call)),
        finder: has_finder.then(|| finder(call, current, namespace)),
        here: here(call),
        visitor,
    }
}

/// The sections that the visitor may use.
fn sections(call: &Visit) -> Vec<Section> {
    let may_read = may(call, ADMIN_READ, Resource::Cluster);
    let traces = (may_read && call.traces.is_some()).then_some(Section::Traces);
    let nodes = may_read.then_some(Section::Nodes);
    let is_admin = signed_in(call).is_some_and(|caller| caller.permissions.is_admin());
    let access = is_admin.then_some(Section::Access);
    let always = [Section::Services, Section::Configs, Section::Changes, Section::Map].into_iter();
    always.chain(traces).chain(nodes).chain(access).collect()
}

/// The number of proposals that the visitor sees, and that wait for a reviewer.
fn waiting_proposals(call: &Visit) -> usize {
    // Without a protection, there are only drafts.
    if !call.configs.has_protections() {
        return 0;
    }
    let undecided = call.configs.undecided_proposals_of(&reading(call), |_| true);
    let waits = |it: &&Proposal| it.state == ProposalState::Open && !it.reviewers.is_empty();
    undecided.iter().filter(waits).count()
}

/// Compares the ephemeral instances of this node with those of `member`. `None` if that is no other member.
fn comparison_with(call: &Visit, member: MemberId) -> Option<Comparison> {
    let divergence = call.naming.ephemeral().divergence(member)?;
    let changed_at = call.naming.membership().view().since;
    let epoch = call.server.clock.now().saturating_duration_since(changed_at);
    Some(Comparison::of(whole_ms(divergence), whole_ms(epoch)))
}

fn cluster(call: &Visit) -> ClusterStrip {
    let view = call.naming.membership().view();
    let comparisons = view
        .living_peers()
        .filter_map(|member| comparison_with(call, member.id));
    // Equal ephemeral instances say nothing about a member that is behind.
    let is_comparable = view.members.iter().all(|seen| seen.ready || !seen.alive);
    ClusterStrip {
        members: view.members.len(),
        serving: view.members.iter().filter(|seen| seen.alive && seen.ready).count(),
        leader: call.naming.raft_status().leader.map(|id| id.0),
        comparison: comparisons.max().filter(|_| is_comparable),
    }
}
