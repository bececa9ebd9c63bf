//! `/v3/admin/muster/cluster`: the members, as Raft and the failure detector see them.

use crate::call::Call;
use crate::clients::parse_address;
use crate::failure::Failure;
use crate::member_status::{self, MemberStatus, role_name};
use crate::reply::Reply;
use crate::result::Code;
use hyper::StatusCode;
use muster_consensus::{MemberChangeError, Status};
use muster_membership::View;
use muster_model::{Member, MemberId};
use muster_naming::Error;
use muster_wire::{Form, Refusal};
use serde_json::{Value, json};
use std::num::NonZeroU64;
use std::time::Duration;

/// The time to add or remove a member: a new member may have to fetch the whole state before it votes.
pub(crate) const MEMBER_CHANGE_WAIT: Duration = Duration::from_secs(60);

pub(crate) fn status(call: &Call<'_>) -> Result<Reply, Failure> {
    let (naming, config) = (&call.naming, &call.state.config);
    let (readiness, counts, status) = (call.state.readiness(), naming.counts(), naming.raft_status());
    let view = naming.membership().view();
    let members = member_status::of_cluster(call, &status, &view);
    let own = json!({
        "version": config.version,
        "standalone": config.standalone,
        "ready": readiness.ready,
        "reasons": readiness.reasons,
        "digest": format!("{:016x}", naming.ephemeral().digest()),
        "services": counts.services,
        "ephemeral_instances": counts.ephemeral_instances,
        "persistent_instances": counts.persistent_instances,
        "responsible_instances": counts.responsible_instances,
        "held_instances": counts.held_instances,
        "subscriptions": counts.subscriptions,
    });
    Ok(Reply::json(&extended(node(&status, &view, &members), own)))
}

fn extended(mut value: Value, more: Value) -> Value {
    if let (Value::Object(value), Value::Object(more)) = (&mut value, more) {
        value.extend(more);
    }
    value
}

/// The cluster as this node sees it.
fn node(status: &Status, view: &View, members: &[MemberStatus]) -> Value {
    json!({
        "local": view.local.0,
        "role": role_name(status.role),
        "term": status.term,
        "leader": status.leader.map(|id| id.0),
        "initialized": status.initialized,
        "last_log_index": status.last_log_index,
        "committed_index": status.committed_index,
        "applied_index": status.applied_index,
        "snapshot_index": status.snapshot_index,
        "quorum_silent_ms": status.quorum_silent.map(|silent| silent.as_millis() as u64),
        "fatal": status.fatal,
        "feature_level": {
            "cluster": status.levels.cluster.0,
            "known": status.levels.known.0,
            "outdated_members": status.levels.outdated.iter().map(|id| id.0).collect::<Vec<_>>(),
        },
        "quorum": view.quorum,
        "epoch": view.epoch,
        "members": members,
    })
}

/// Parses the id of a member, which is never 0.
fn member_id(text: &str) -> Result<MemberId, Refusal> {
    let id = text.parse::<NonZeroU64>();
    id.map(|id| MemberId(id.get()))
        .map_err(|_| Refusal::NotANumber(text.to_owned()))
}

fn address(form: &Form<'_>, name: &'static str) -> Result<String, Refusal> {
    let text = form.required(name)?;
    if parse_address(text).is_some_and(|address| address.port > 0) {
        Ok(text.to_owned())
    } else {
        Err(Refusal::Text(format!("{name} is not of the form host:port: {text}")))
    }
}

fn refused(error: MemberChangeError) -> Failure {
    match error {
        MemberChangeError::Propose(error) => Error::Consensus(error).into(),
        MemberChangeError::Refused(text) => Failure::detailed(StatusCode::CONFLICT, Code::Server, text),
    }
}

pub(crate) async fn add_member(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let member = Member {
        id: member_id(form.required("id")?)?,
        client_address: address(form, "client_address")?,
        peer_address: address(form, "peer_address")?,
    };
    let named = format!("{}@{}", member.id.0, member.client_address);
    let mut change = call.naming.audit(&call.context, "add member", named);
    let added = call.naming.consensus().add_member(member, call.context.deadline).await;
    added.map_err(refused)?;
    change.done();
    Ok(Reply::json(&json!({ "ok": true })))
}

pub(crate) async fn remove_member(call: &Call<'_>) -> Result<Reply, Failure> {
    let id = member_id(call.form.required("id")?)?;
    let mut change = call.naming.audit(&call.context, "remove member", id.0);
    let removed = call.naming.consensus().remove_member(id, call.context.deadline).await;
    removed.map_err(refused)?;
    change.done();
    Ok(Reply::json(&json!({ "ok": true })))
}

pub(crate) async fn transfer_leader(call: &Call<'_>) -> Result<Reply, Failure> {
    let to = call.form.optional("to").map(member_id).transpose()?;
    let named = to.map_or_else(String::new, |to| to.0.to_string());
    let mut change = call.naming.audit(&call.context, "transfer leader", named);
    let transferred = call.naming.consensus().transfer_leader(to, call.context.deadline).await;
    let leader = transferred.map_err(refused)?;
    change.done();
    Ok(Reply::json(&json!({ "leader": leader.0 })))
}

pub(crate) async fn finish_upgrade(call: &Call<'_>) -> Result<Reply, Failure> {
    let level = call.naming.finish_upgrade(&call.context).await?;
    Ok(Reply::json(&json!({ "level": level.0 })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_that_the_group_refuses_is_409() {
        let failure = refused(MemberChangeError::Refused("x".to_owned()));
        assert!(matches!(
            failure,
            Failure::Detailed {
                status: StatusCode::CONFLICT,
                ..
            }
        ));
    }
}
