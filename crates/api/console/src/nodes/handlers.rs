//! Handles the page of the members of the cluster, and its forms.

use super::activity::ClusterActivity;
use super::members_view::{NewNode, NodeRemoval};
use super::view::{NodesPage, transfer_leader};
use crate::html::frame::Section;
use crate::html::notice::FormError;
use crate::request::failure::{form_error, not_found, show_again};
use crate::request::forms::Confirmation;
use crate::request::frame::frame;
use crate::request::state::Audience;
use crate::request::visit::{Visit, may, page, see_other};
use hyper::StatusCode;
use muster_auth::Mode;
use muster_http::endpoint::ADMIN_WRITE;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Resource;
use muster_operations::member_status::{MemberStatus, of_cluster};
use muster_operations::verdicts::Outline;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
struct LeaderForm {
    to: u64,
}

#[derive(Deserialize, JsonSchema)]
struct MemberForm {
    id: u64,
}

/// The fields as they were typed, also if they are wrong.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct NewNodeForm {
    id: Option<String>,
    client_address: String,
    peer_address: String,
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let (examination, activity) = tokio::join!(call.findings.latest(audience(&call)), call.members.activity());
    let naming = &call.naming;
    let (status, view) = (naming.raft_status(), naming.membership().view());
    let members = member_statuses(&call, &status, &view);
    let view = NodesPage {
        local: view.local.0,
        leader: status.leader.map(|id| id.0),
        quorum: view.quorum,
        is_examination_current: examination
            .as_ref()
            .is_some_and(|it| it.outline == Outline::of(&status, &view)),
        examination,
        restores: naming.unfinished_restores(&call.context)?,
        now_ms: call.server.clock.wall_ms(),
        cluster: ClusterActivity::new(members, status.leader, &activity),
        may_write: may(&call, ADMIN_WRITE, Resource::Cluster),
    };
    Ok(page(view.render(&frame(&call, Some(Section::Nodes)))))
}

/// A node that is behind may have old permissions.
fn audience(call: &Visit) -> Audience {
    let is_admin = call.server.config.access == Mode::Open || call.context.caller.permissions.is_admin();
    match is_admin && call.naming.conduct().authorizes {
        true => Audience::Administrator,
        false => Audience::Operator,
    }
}

pub(super) async fn ask_leader(call: Visit) -> Result<Reply, Failure> {
    question(&call, None)
}

fn question(call: &Visit, refused: Option<&FormError>) -> Result<Reply, Failure> {
    let LeaderForm { to } = call.form.parse()?;
    let frame = frame(call, Some(Section::Nodes));
    Ok(page(transfer_leader(&frame, to, refused)))
}

pub(super) async fn make_leader(call: Visit) -> Result<Reply, Failure> {
    match muster_operations::members::transfer_leader(&call.naming, &call.context, &call.form).await {
        Ok(_) => Ok(see_other("nodes")),
        Err(failure) => show_again(failure, |refused| question(&call, Some(&refused))),
    }
}

fn members(call: &Visit) -> Vec<MemberStatus> {
    let (status, view) = (call.naming.raft_status(), call.naming.membership().view());
    member_statuses(call, &status, &view)
}

pub(super) async fn ask_add(call: Visit) -> Result<Reply, Failure> {
    new_node(&call, None)
}

fn new_node(call: &Visit, refused: Option<FormError>) -> Result<Reply, Failure> {
    let members = members(call);
    let typed: NewNodeForm = call.form.parse()?;
    let view = NewNode {
        next: members
            .iter()
            .map(|member| member.id)
            .max()
            .unwrap_or(0)
            .saturating_add(1),
        id: typed.id,
        client_address: typed.client_address,
        peer_address: typed.peer_address,
        refused,
    };
    Ok(page(view.render(&frame(call, Some(Section::Nodes)))))
}

/// Adds a member as `muster cluster add` does, or shows the form again with the reason why it was not added.
pub(super) async fn add(call: Visit) -> Result<Reply, Failure> {
    match muster_operations::members::add(&call.naming, &call.context, &call.form).await {
        Ok(_) => Ok(see_other("nodes")),
        Err(failure) => show_again(failure, |refused| new_node(&call, Some(refused))),
    }
}

pub(super) async fn ask_remove(call: Visit) -> Result<Reply, Failure> {
    Ok(show_removal(&call, &removal(&call)?))
}

fn removal(call: &Visit) -> Result<NodeRemoval, Failure> {
    let (MemberForm { id }, members) = (call.form.parse()?, members(call));
    let Some(member) = members.iter().find(|member| member.id == id) else {
        return Err(not_found(format!("the cluster has no member {id}")));
    };
    Ok(NodeRemoval {
        id,
        address: member.client_address.clone(),
        voters: members.iter().filter(|other| other.voter && other.id != id).count(),
        refused: None,
    })
}

fn show_removal(call: &Visit, removal: &NodeRemoval) -> Reply {
    page(removal.render(&frame(call, Some(Section::Nodes))))
}

/// Removes a member as `muster cluster remove` does, if its address was typed and as many nodes stay as the visitor has seen.
pub(super) async fn remove(call: Visit) -> Result<Reply, Failure> {
    let mut removal = removal(&call)?;
    let Confirmation { basis, confirm } = call.form.parse()?;
    let seen: Option<usize> = basis.and_then(|seen| seen.parse().ok());
    let (status, refused) = if seen.is_some_and(|seen| removal.voters < seen) {
        (StatusCode::CONFLICT, FormError::Outdated)
    } else if confirm != removal.address {
        (StatusCode::CONFLICT, FormError::Unconfirmed)
    } else {
        match muster_operations::members::remove(&call.naming, &call.context, &call.form).await {
            Ok(_) => return Ok(see_other("nodes")),
            Err(failure) => form_error(failure)?,
        }
    };
    removal.refused = Some(refused);
    Ok(show_removal(&call, &removal).with_status(status))
}

/// All members, as this node sees them.
fn member_statuses(
    call: &Visit,
    status: &muster_consensus::Status,
    view: &muster_membership::View,
) -> Vec<MemberStatus> {
    let reasons = call.naming.readiness().reasons;
    of_cluster(&call.operations, &call.naming, reasons, status, view)
}
