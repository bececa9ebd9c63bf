//! `/v3/admin/muster/cluster`: the members, as Raft and the failure detector see them.

use muster_consensus::Status;
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_membership::View;
use muster_operations::member_status::{MemberStatus, role_name};
use muster_operations::members;
use serde_json::{Value, json};

pub(crate) fn status(call: &Call<'_>) -> Result<Reply, Failure> {
    let (naming, config) = (&call.naming, &call.state.config);
    let (readiness, counts, status) = (call.state.readiness(), naming.counts(), naming.raft_status());
    let view = naming.membership().view();
    let members = call.members(&status, &view);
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

pub(crate) async fn add_member(call: &Call<'_>) -> Result<Reply, Failure> {
    members::add(call.naming, &call.context, &call.form).await?;
    Ok(Reply::json(&json!({ "ok": true })))
}

pub(crate) async fn remove_member(call: &Call<'_>) -> Result<Reply, Failure> {
    members::remove(call.naming, &call.context, &call.form).await?;
    Ok(Reply::json(&json!({ "ok": true })))
}

pub(crate) async fn transfer_leader(call: &Call<'_>) -> Result<Reply, Failure> {
    let leader = members::transfer_leader(call.naming, &call.context, &call.form).await?;
    Ok(Reply::json(&json!({ "leader": leader.0 })))
}

pub(crate) async fn finish_upgrade(call: &Call<'_>) -> Result<Reply, Failure> {
    let level = call.naming.finish_upgrade(&call.context).await?;
    Ok(Reply::json(&json!({ "level": level.0 })))
}
